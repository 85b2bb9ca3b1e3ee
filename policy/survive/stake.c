/* The table of this host's stakes: their roles, and the work that is done on their guests. */
#include <stdio.h>
#include <stdlib.h>

#include "peer/base/err.h"
#include "policy/survive/internal.h"

struct stake *stake_of_guest(const struct survive *s, const struct vi_id *guest)
{
    for (unsigned i = 0; i < s->n_stakes; i++)
        if (vi_id_equal(&s->stake[i]->note.entry.guest, guest))
            return s->stake[i];
    return NULL;
}

struct stake *stake_named(const struct survive *s, const struct vi_id *name)
{
    for (unsigned i = 0; i < s->n_stakes; i++)
        if (vi_id_equal(&s->stake[i]->note.name, name))
            return s->stake[i];
    return NULL;
}

struct stake *stake_add(struct survive *s, const struct survive_note *note)
{
    struct stake *k = s->n_stakes < SURVIVE_STAKES ? calloc(1, sizeof *k) : NULL;
    if (!k)
        return NULL;
    k->note = *note;
    k->note.life = s->cfg.life;
    k->dirty = true;
    k->told = k->fenced = UNFENCED;
    k->open_at = VI_NEVER;
    k->seen_at = k->stands_since = k->since = k->owner_heard = k->off_since = s->now;
    k->lack = SURVIVE_LACKS_ENTRY;
    register_new_round(s, k);
    s->stake[s->n_stakes++] = k;
    return k;
}

void stake_enter(struct survive *s, struct stake *k, enum survive_role role,
                 enum survive_phase phase)
{
    static const char *const points[] = {[SURVIVE_TAKING] = "survive.taken",
                                         [SURVIVE_OWNER] = "survive.started",
                                         [SURVIVE_EVICTED] = "survive.evicted",
                                         [SURVIVE_DISMISSED] = "survive.dismissed"};
    if (s->cfg.hooks.changed)
        s->cfg.hooks.changed(s->cfg.hooks.arg, k->note.role, k->phase, role, phase);
    wake_at(s, s->now);
    if (phase != k->phase) {
        k->phase = phase;
        k->open_at = VI_NEVER;
        register_new_round(s, k);
    }
    if (role == k->note.role)
        return;
    /* A restart fences the guest for either role of an owner. */
    k->role_saved &= is_owner(k) && role != SURVIVE_EVICTED;
    k->note.role = role;
    k->note.off = false;
    k->note.whole_at = k->order.until = 0;
    k->dirty = true;
    k->failures = 0;
    k->seen_at = k->stands_since = k->since = k->work_at = s->now;
    k->why[0] = '\0';
    reach(s, points[role]);
}

void stake_work(struct survive *s, struct stake *k, enum survive_effect_kind work)
{
    struct survive_effect *fx =
        k->working || !is_due(s, k->work_at) ? NULL : outbox_effect(s, work);
    if (!fx)
        return;
    fx->guest = k->note.entry.guest;
    fx->peer = work == SURVIVE_FX_EVICT ? k->note.entry.owner.host : k->note.before;
    fx->copy = k->note.entry.owner.id;
    fx->epoch = k->note.entry.epoch;
    k->working = true;
    k->work = work;
}

void stake_worked(struct survive *s, struct stake *k, int err, const char *why)
{
    if (!k->working)
        return;
    k->working = false;
    k->failures = err ? k->failures + 1 : 0;
    if (err) {
        k->work_at = s->now + s->beat;
        snprintf(k->why, sizeof k->why, "%s", why && why[0] ? why : vi_strerror(err));
    } else if (k->work == SURVIVE_FX_UNMIRROR) {
        k->mirror_left = false;
        reach(s, "survive.unmirrored");
    } else if (k->work != SURVIVE_FX_START) {
        k->over = true;
    } else if (k->note.role == SURVIVE_TAKING) {
        k->note.boot = s->boot;
        stake_enter(s, k, SURVIVE_OWNER, k->phase);
    }
}

void stake_view(const struct survive *s, const struct stake *k, struct survive_view *out)
{
    const struct invitation *best = k->failures ? NULL : standbys_best(k);
    bool standby = k->note.role == SURVIVE_STANDBY;
    *out = (struct survive_view){
        .role = k->note.role,
        .phase = k->phase,
        .entry = &k->note.entry,
        .copy = k->note.copy,
        .claiming = standby && (k->phase == SURVIVE_PREPARING || k->phase == SURVIVE_HOLDING),
        .orphaned = standby && k->open_at != VI_NEVER && k->note.entry.state != SURVIVE_KEPT,
        .free = k->note.free,
        .resigned = k->resigned,
        .until = k->until,
        .lack = k->lack,
        .since = k->since,
        .answering = seats_answering(s, k, STAY_STOPPING),
        .ailing = seats_ailing(s, k),
        .invited = best ? best->copy : (struct survive_copy){.host = k->refused_by},
        .why = best ? best->why : k->why};
    off_view(s, k, out);
}

bool survive_find(const struct survive *s, const struct vi_id *guest, struct survive_view *out)
{
    const struct stake *k = stake_of_guest(s, guest);
    if (k)
        stake_view(s, k, out);
    return k != NULL;
}

bool survive_next(const struct survive *s, unsigned *pos, struct survive_view *out)
{
    if (*pos >= s->n_stakes)
        return false;
    stake_view(s, s->stake[(*pos)++], out);
    return true;
}
