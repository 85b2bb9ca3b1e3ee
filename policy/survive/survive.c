/* Takes the events of the survive core, and gives every stake its turn at a tick. See survive.h. */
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
    /* a standby or an heir */
    "survive.joined", "survive.inherits", "survive.taken", "survive.started", "survive.dismissed",
    "survive.gate.opened", NULL};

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
    for (unsigned i = 0; i < s->n_stakes; i++)
        free(s->stake[i]);
    for (unsigned i = 0; i < s->n_witnessed; i++)
        free(s->witnessed[i]);
    free(s);
}

static void tend(struct survive *s, struct stake *k)
{
    migration_tend(s, k);
    switch (k->note.role) {
    case SURVIVE_STANDBY: register_tend(s, k); break;
    case SURVIVE_TAKING:
    case SURVIVE_OWNER: owner_tend(s, k); break;
    case SURVIVE_EVICTED:
        if (!migration_is_open(k))
            stake_work(s, k, SURVIVE_FX_EVICT);
        break;
    case SURVIVE_DISMISSED:
        if (k->role_saved)
            stake_work(s, k, SURVIVE_FX_DISCARD);
        break;
    }
}

static void tick(struct survive *s)
{
    s->next = s->n_stakes || s->stay == STAY_STOPPING ? next_beat(s) : VI_NEVER;
    if (s->booted) {
        for (unsigned i = 0; i < s->n_stakes; i++)
            if (!s->stake[i]->over)
                tend(s, s->stake[i]);
        fencing_tend(s);
    }
    outbox_flush(s, records_save(s));
}

/* A guest that ran when this host went down is started again, if it is still this host's. */
static void booted(struct survive *s, const struct vi_id *boot)
{
    s->booted = true;
    s->boot = *boot;
    for (unsigned i = 0; i < s->n_stakes; i++) {
        struct stake *k = s->stake[i];
        k->seen_at = s->now;
        if (k->note.role == SURVIVE_OWNER && !k->note.free && !k->note.off &&
            !vi_id_equal(&k->note.boot, boot))
            stake_enter(s, k, SURVIVE_TAKING, SURVIVE_WATCHING);
    }
}

static int release(struct survive *s, struct stake *k)
{
    if (k->phase != SURVIVE_WATCHING || (!is_owner(k) && k->note.role != SURVIVE_STANDBY))
        return VI_ESTATE;
    if (!is_owner(k)) {
        stake_enter(s, k, SURVIVE_DISMISSED, SURVIVE_WATCHING);
        return 0;
    }
    k->released = k->note.free = k->dirty = k->mirror_left = true;
    memset(k->invited, 0, sizeof k->invited);
    return 0;
}

static int found_elsewhere(struct survive *s, struct stake *k, const struct vi_id *host)
{
    if (!is_owner(k) || k->phase != SURVIVE_WATCHING || k->note.free || k->until > s->now ||
        migration_awaits(s, k, host))
        return VI_ESTATE;
    k->note.entry.owner = (struct survive_copy){.host = *host};
    k->note.entry.epoch++;
    stake_enter(s, k, SURVIVE_EVICTED, SURVIVE_WATCHING);
    return 0;
}

static int rehearse(const struct survive *s, struct stake *k)
{
    if (k->note.role != SURVIVE_OWNER || k->lack != SURVIVE_LACKS_NOTHING || k->note.off ||
        migration_is_open(k))
        return VI_ESTATE;
    k->resigns_until = s->now + 2 * k->note.entry.lease;
    return 0;
}

static int on_guest(struct survive *s, const struct survive_event *ev)
{
    struct stake *k = stake_of_guest(s, &ev->id);
    if (!k)
        return VI_ENOTFOUND;
    switch (ev->kind) {
    case SURVIVE_EV_DONE: stake_worked(s, k, ev->err, ev->why); return 0;
    case SURVIVE_EV_REHEARSE: return rehearse(s, k);
    case SURVIVE_EV_RELEASE: return release(s, k);
    case SURVIVE_EV_ELSEWHERE: return found_elsewhere(s, k, &ev->peer);
    case SURVIVE_EV_TAKE: return off_order(s, k, ev->force);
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
    case SURVIVE_EV_FENCED: fencing_answered(s, ev->err, ev->watchdog); return 0;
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
    const struct stake *k = stake_of_guest(s, guest);
    return !k || (k->note.role == SURVIVE_OWNER &&
                  (k->note.free || (k->fenced > now && !k->mirror_left && !migration_is_open(k))));
}

bool survive_is_counted_on(const struct survive *s)
{
    const struct survive_entry *e;
    vi_time lease_until;
    unsigned pos = 0;
    while ((e = survive_witnessed(s, &pos, &lease_until)))
        if (!is_self(s, &e->owner.host) && lease_until > s->now)
            return true;
    for (unsigned i = 0; i < s->n_stakes; i++)
        if (s->stake[i]->note.role == SURVIVE_STANDBY)
            return true;
    return false;
}

bool survive_stopped(const struct survive *s)
{
    for (unsigned i = 0; i < s->n_stakes; i++) {
        const struct stake *k = s->stake[i];
        if (is_owner(k) && k->note.entry.n_seats && (k->dirty || !off_rests(k)) &&
            (!k->note.free || k->dirty || k->fenced != UNFENCED || standbys_mirrored(k)))
            return false;
    }
    return s->now - s->stopped_at >= 2 * s->beat || !survive_is_counted_on(s);
}
