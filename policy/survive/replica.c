/* The table of this host's replicas: their roles, and the work that is done on their guests. */
#include <stdio.h>
#include <stdlib.h>

#include "peer/base/err.h"
#include "policy/survive/internal.h"

struct replica *replica_of_guest(const struct survive *s, const struct vi_id *guest)
{
    for (unsigned i = 0; i < s->n_replicas; i++)
        if (vi_id_equal(&s->replica[i]->note.entry.guest, guest))
            return s->replica[i];
    return NULL;
}

struct replica *replica_named(const struct survive *s, const struct vi_id *name)
{
    for (unsigned i = 0; i < s->n_replicas; i++)
        if (vi_id_equal(&s->replica[i]->note.name, name))
            return s->replica[i];
    return NULL;
}

struct replica *replica_add(struct survive *s, const struct survive_note *note)
{
    struct replica *r = s->n_replicas < SURVIVE_REPLICAS ? calloc(1, sizeof *r) : NULL;

    if (!r)
        return NULL;

    r->note = *note;
    r->note.life = s->cfg.life;
    r->dirty = true;
    r->told = r->fenced = UNFENCED;
    r->open_at = VI_NEVER;
    r->seen_at = r->stands_since = r->since = r->owner_heard = r->off_since = s->now;
    r->lack = SURVIVE_LACKS_ENTRY;
    register_new_round(s, r);
    s->replica[s->n_replicas++] = r;
    return r;
}

void replica_enter(struct survive *s, struct replica *r, enum survive_role role,
                   enum survive_phase phase)
{
    static const char *const points[] = {[SURVIVE_STANDBY] = "survive.stayed",
                                         [SURVIVE_TAKING] = "survive.taken",
                                         [SURVIVE_OWNER] = "survive.started",
                                         [SURVIVE_EVICTED] = "survive.evicted",
                                         [SURVIVE_DISMISSED] = "survive.dismissed"};

    if (s->cfg.hooks.changed)
        s->cfg.hooks.changed(s->cfg.hooks.arg, r->note.role, r->phase, role, phase);
    wake_at(s, s->now);

    if (phase != r->phase) {
        r->phase = phase;
        r->open_at = VI_NEVER;
        register_new_round(s, r);
    }
    if (role == r->note.role)
        return;

    /* A restart fences the guest for either role of an owner. */
    r->role_saved &= is_owner(r) && role != SURVIVE_EVICTED;
    r->mirror_left |= role == SURVIVE_EVICTED && standbys_mirrored(r);
    r->note.role = role;
    r->note.off = r->note.unfenced = false;
    r->note.whole_at = r->order.until = 0;
    r->dirty = true;
    r->failures = 0;
    r->seen_at = r->stands_since = r->since = r->work_at = s->now;
    r->why[0] = '\0';
    reach(s, points[role]);
}

void replica_work(struct survive *s, struct replica *r, enum survive_effect_kind work)
{
    struct survive_effect *fx =
        r->working || !is_due(s, r->work_at) ? NULL : outbox_effect(s, work);

    if (!fx)
        return;

    fx->guest = r->note.entry.guest;
    fx->peer = r->note.role == SURVIVE_EVICTED ? r->note.entry.owner.host : r->note.before;
    fx->copy = work == SURVIVE_FX_STAY || work == SURVIVE_FX_SWITCH ? r->note.entry.standby[0].id
                                                                    : r->note.entry.owner.id;
    fx->equal = vi_id_equal(&r->note.boot, &s->boot); /* else what wasn't flushed may be lost */
    fx->epoch = r->note.entry.epoch;
    r->working = true;
    r->work = work;
}

void replica_worked(struct survive *s, struct replica *r, int err, const char *why)
{
    if (!r->working)
        return;

    r->working = false;
    if (r->work == SURVIVE_FX_SWITCH) {
        successor_switched(s, r, err);
        return;
    }

    r->failures = err ? r->failures + 1 : 0;
    if (r->work == SURVIVE_FX_STAY && err == VI_EREFUSED) {
        r->cannot_stay = true;
    } else if (err) {
        r->work_at = s->now + s->beat;
        snprintf(r->why, sizeof r->why, "%s", why && why[0] ? why : vi_strerror(err));
    } else if (r->work == SURVIVE_FX_UNMIRROR) {
        r->mirror_left = false;
        reach(s, "survive.unmirrored");
    } else if (r->work == SURVIVE_FX_STAY) {
        swap_stayed(s, r);
    } else if (r->work != SURVIVE_FX_START) {
        r->over = true;
    } else if (r->note.role == SURVIVE_TAKING) {
        r->note.boot = s->boot;
        replica_enter(s, r, SURVIVE_OWNER, r->phase);
    }
}

void replica_view(const struct survive *s, const struct replica *r, struct survive_view *out)
{
    const struct invitation *best = r->failures ? NULL : standbys_best(r);
    const struct invitation *partner = r->lack ? NULL : standbys_holder(r);
    bool standby = r->note.role == SURVIVE_STANDBY;

    *out = (struct survive_view){
        .role = r->note.role,
        .phase = r->phase,
        .entry = &r->note.entry,
        .copy = r->note.copy,
        .claiming = standby && (r->phase == SURVIVE_PREPARING || r->phase == SURVIVE_HOLDING),
        .orphaned = standby && r->open_at != VI_NEVER && r->note.entry.state != SURVIVE_KEPT &&
                    !r->note.unfenced,
        .free = r->note.free,
        .resigned = r->resigned,
        .until = r->until,
        .swaps_with = partner ? partner->copy.host : (struct vi_id){0},
        .recipe_has_spread = r->chosen && standbys_know_entry(r),
        .lack = r->lack,
        .since = r->since,
        .answering = voters_answering(s, r, STAY_STOPPING),
        .ailing = voters_ailing(s, r),
        .invited = best ? best->copy : (struct survive_copy){.host = r->refused_by},
        .why = best ? best->why : r->why};
    off_view(s, r, out);
}

bool survive_find(const struct survive *s, const struct vi_id *guest, struct survive_view *out)
{
    const struct replica *r = replica_of_guest(s, guest);
    if (r)
        replica_view(s, r, out);
    return r != NULL;
}

bool survive_next(const struct survive *s, unsigned *pos, struct survive_view *out)
{
    if (*pos >= s->n_replicas)
        return false;
    replica_view(s, s->replica[(*pos)++], out);
    return true;
}
