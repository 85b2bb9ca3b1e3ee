/* Takes the events of the survive core, and tends every replica at a tick. See survive.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/survive/internal.h"

#define BEATS_A_TENURE 6
#define RETRIES_A_BEAT 4
#define BEAT_MOST      (4 * VI_SEC) /* a witness that is stopped stays for two */

const char *const survive_fault_points[] = {
    /* a witness, before it stores; any host, after it has stored */
    "survive.witness.promised", "survive.witness.written", "survive.saved",
    /* a register */
    "survive.prepared", "survive.proposed", "survive.chosen",
    /* an owner */
    "survive.fenced", "survive.freed", "survive.standby.invited", "survive.standby.mirrored",
    "survive.standby.whole", "survive.standby.doomed", "survive.unmirrored", "survive.evicted",
    /* a standby or a target */
    "survive.joined", "survive.inherits", "survive.taken", "survive.started", "survive.dismissed",
    "survive.gate.opened",
    /* a migration's source that is the standby now, and the new owner when its mirror holds */
    "survive.stayed", "survive.swapped",
    /* an owner that replaces the standby of disks */
    "survive.destination.named", "survive.successor.mirrored", "survive.successor.frozen",
    "survive.successor.listed", "survive.successor.switched", NULL};

struct survive *survive_new(const struct survive_config *cfg, struct vi_rng *rng)
{
    struct survive *s = calloc(1, sizeof *s);

    if (!s)
        return NULL;

    s->cfg = *cfg;
    s->rng = rng;
    s->beat = cfg->tenure / BEATS_A_TENURE;
    if (s->beat > BEAT_MOST)
        s->beat = BEAT_MOST;
    s->retry = s->beat / RETRIES_A_BEAT;
    s->next = s->fence.waits_since = VI_NEVER;
    s->fence.changed = true;
    TAILQ_INIT(&s->outbox);
    TAILQ_INIT(&s->effects);
    return s;
}

void survive_free(struct survive *s)
{
    struct survive_effect unused;

    if (!s)
        return;

    TAILQ_CONCAT(&s->effects, &s->outbox, link);
    while (survive_effect(s, &unused))
        continue;
    for (unsigned i = 0; i < s->n_replicas; i++)
        free(s->replica[i]);
    for (unsigned i = 0; i < s->n_witnessed; i++)
        free(s->witnessed[i]);
    free(s);
}

static void tend(struct survive *s, struct replica *r)
{
    migration_tend(s, r);
    switch (r->note.role) {
    case SURVIVE_STANDBY: register_tend(s, r); break;
    case SURVIVE_TAKING:
    case SURVIVE_OWNER: owner_tend(s, r); break;
    case SURVIVE_EVICTED:
        if (swap_is_due(s, r))
            replica_work(s, r, SURVIVE_FX_STAY);
        else if (!migration_is_open(r))
            replica_work(s, r, SURVIVE_FX_EVICT);
        else if (r->mirror_left) /* the handover can't destroy a domain whose writes wait */
            replica_work(s, r, SURVIVE_FX_UNMIRROR);
        break;
    case SURVIVE_DISMISSED:
        if (r->role_saved)
            replica_work(s, r, SURVIVE_FX_DISCARD);
        break;
    }
}

static void tick(struct survive *s)
{
    s->next = s->n_replicas || s->stay == STAY_STOPPING ? next_beat(s) : VI_NEVER;
    if (s->booted) {
        for (unsigned i = 0; i < s->n_replicas; i++)
            if (!s->replica[i]->over)
                tend(s, s->replica[i]);
        fencing_tend(s);
    }
    outbox_flush(s, records_save(s));
}

/* A guest that ran when this host went down is started again, if it is still this host's. */
static void booted(struct survive *s, const struct vi_id *boot)
{
    s->booted = true;
    s->boot = *boot;
    for (unsigned i = 0; i < s->n_replicas; i++) {
        struct replica *r = s->replica[i];
        r->seen_at = s->now;
        if (r->note.role == SURVIVE_OWNER && !r->note.free && !r->note.off &&
            !vi_id_equal(&r->note.boot, boot))
            replica_enter(s, r, SURVIVE_TAKING, SURVIVE_WATCHING);
    }
}

static int release(struct survive *s, struct replica *r)
{
    if (r->phase != SURVIVE_WATCHING || (!is_owner(r) && r->note.role != SURVIVE_STANDBY))
        return VI_ESTATE;
    if (!is_owner(r)) {
        replica_enter(s, r, SURVIVE_DISMISSED, SURVIVE_WATCHING);
        return 0;
    }

    r->released = r->note.free = r->dirty = r->mirror_left = true;
    memset(r->invited, 0, sizeof r->invited);
    return 0;
}

static int found_elsewhere(struct survive *s, struct replica *r, const struct vi_id *host)
{
    if (!is_owner(r) || r->phase != SURVIVE_WATCHING || r->note.free || r->until > s->now ||
        migration_awaits(s, r, host))
        return VI_ESTATE;
    r->note.entry.owner = (struct survive_copy){.host = *host};
    r->note.entry.epoch++;
    replica_enter(s, r, SURVIVE_EVICTED, SURVIVE_WATCHING);
    return 0;
}

static int rehearse(const struct survive *s, struct replica *r)
{
    if (r->note.role != SURVIVE_OWNER || r->lack != SURVIVE_LACKS_NOTHING || r->note.off ||
        migration_is_open(r) || s->fence.watchdog_fails)
        return VI_ESTATE;
    r->resigns_until = s->now + RESIGNED_LEASES * r->note.entry.lease;
    return 0;
}

static int on_guest(struct survive *s, const struct survive_event *ev)
{
    struct replica *r = replica_of_guest(s, &ev->id);

    if (!r)
        return VI_ENOTFOUND;

    switch (ev->kind) {
    case SURVIVE_EV_DONE: replica_worked(s, r, ev->err, ev->why); return 0;
    case SURVIVE_EV_REHEARSE: return rehearse(s, r);
    case SURVIVE_EV_RELEASE: return release(s, r);
    case SURVIVE_EV_ELSEWHERE: return found_elsewhere(s, r, &ev->peer);
    case SURVIVE_EV_TAKE: return off_order(s, r, ev->force);
    default: return VI_EINVAL;
    }
}

static void set_stay(struct survive *s, enum survive_stay stay)
{
    if (s->stay == STAY_STOPPING)
        return;
    s->stay = stay;
    s->stopped_at = s->now;
}

static void leave(struct survive *s)
{
    s->leaving = true;
    s->left_at = s->now;
}

int survive_step(struct survive *s, vi_time now, const struct survive_event *ev)
{
    s->now = now;
    wake_at(s, now);
    switch (ev->kind) {
    case SURVIVE_EV_TICK: tick(s); return 0;
    case SURVIVE_EV_RECORD: return records_load(s, ev);
    case SURVIVE_EV_BOOTED: booted(s, &ev->id); return 0;
    case SURVIVE_EV_MESSAGE: return outbox_deliver(s, &ev->id, ev->data, ev->len);
    case SURVIVE_EV_PROTECT: return owner_protect(s, &ev->id);
    case SURVIVE_EV_FENCED: fencing_answered(s, ev); return 0;
    case SURVIVE_EV_DRAINED: set_stay(s, ev->drained ? STAY_DRAINED : STAY_ON); return 0;
    case SURVIVE_EV_AILS: s->ails = ev->ails; return 0;
    case SURVIVE_EV_LEAVE: leave(s); return 0;
    case SURVIVE_EV_STOP: set_stay(s, STAY_STOPPING); return 0;
    default: return on_guest(s, ev);
    }
}

vi_time survive_deadline(const struct survive *s)
{
    return s->next;
}

bool survive_may_start(const struct survive *s, vi_time now, const struct vi_id *guest)
{
    const struct replica *r = replica_of_guest(s, guest);
    return !r || (r->note.role == SURVIVE_OWNER &&
                  (r->note.free || (r->fenced > now && !r->mirror_left && !migration_is_open(r) &&
                                    !swap_holds_guest(r))));
}

bool survive_is_counted_on(const struct survive *s)
{
    const struct survive_entry *e;
    vi_time lease_until;
    unsigned pos = 0;

    while ((e = survive_witnessed(s, &pos, &lease_until)))
        if (!is_self(s, &e->owner.host) && lease_until > s->now)
            return true;

    for (unsigned i = 0; i < s->n_replicas; i++)
        if (s->replica[i]->note.role == SURVIVE_STANDBY)
            return true;
    return false;
}

bool survive_stopped(const struct survive *s)
{
    for (unsigned i = 0; i < s->n_replicas; i++) {
        const struct replica *r = s->replica[i];
        if (is_owner(r) && r->note.entry.n_voters && (r->dirty || !off_rests(r)) &&
            (!r->note.free || r->dirty || r->fenced != UNFENCED || standbys_mirrored(r)))
            return false;
    }
    return s->now - s->stopped_at >= HEARD_BEATS * s->beat || !survive_is_counted_on(s);
}
