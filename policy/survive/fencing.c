/* Keeps the agent's list of tenures up to date, and knows what the agent has confirmed. */
#include "policy/survive/internal.h"

/* Without a watchdog nothing bounds how long a host that hangs runs its guests. This outlasts the
 * stalls from which hosts usually recover. */
#define LEASE_UNWATCHED_TENURES 10
#define LEASE_MARGIN            (100 * VI_MSEC)

/* From the end of a tenure, the agent has this long to pause the guest. */
static vi_time grace(vi_time tenure)
{
    return tenure / 2;
}

vi_time survive_lease(vi_time tenure, bool watchdog)
{
    /* The owner's clock may run at 0.9 of the true rate, and the witness's at 1.1. */
    return watchdog ? (tenure + grace(tenure)) * 11 / 9 + LEASE_MARGIN
                    : LEASE_UNWATCHED_TENURES * tenure;
}

/* The tenure of a guest that is off runs out at the agent, which then needs no watchdog for it. */
static vi_time tenure_of(const struct stake *k)
{
    if (is_owner(k) && !k->note.free && k->note.off)
        return 0;
    return (is_owner(k) && !k->note.free) || k->note.role == SURVIVE_EVICTED ? k->until : UNFENCED;
}

unsigned survive_tenures(const struct survive *s, struct survive_tenure *out)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_stakes; i++) {
        const struct stake *k = s->stake[i];
        vi_time until = tenure_of(k);
        if (until != UNFENCED)
            out[n++] = (struct survive_tenure){k->note.entry.guest, until,
                                               until ? until + grace(s->cfg.tenure) : 0};
    }
    return n;
}

void fencing_tend(struct survive *s)
{
    for (unsigned i = 0; i < s->n_stakes; i++)
        s->fence.changed |= tenure_of(s->stake[i]) != s->stake[i]->told;
    if (s->fence.asking || !s->fence.changed || !is_due(s, s->fence.not_before) ||
        !outbox_effect(s, SURVIVE_FX_FENCE))
        return;
    for (unsigned i = 0; i < s->n_stakes; i++)
        s->stake[i]->told = tenure_of(s->stake[i]);
    s->fence.asking = true;
    s->fence.changed = false;
    if (s->fence.waits_since == VI_NEVER)
        s->fence.waits_since = s->now;
}

void fencing_answered(struct survive *s, int err, bool watchdog)
{
    s->fence.asking = false;
    for (unsigned i = 0; i < s->n_stakes; i++)
        s->stake[i]->fenced = err ? FENCE_UNSURE : s->stake[i]->told;
    if (err) {
        s->fence.changed = true;
        s->fence.not_before = s->now + s->retry;
        return;
    }
    s->fence.known = true;
    s->fence.watchdog = watchdog;
    s->fence.waits_since = VI_NEVER;
}

bool fencing_lets_run(const struct survive *s, const struct stake *k)
{
    return k->role_saved && k->told > s->now && k->fenced > s->now;
}

bool fencing_holds(const struct survive *s, const struct stake *k)
{
    return fencing_lets_run(s, k) || (k->note.off && k->role_saved && !k->told && !k->fenced);
}

bool fencing_hangs(const struct survive *s)
{
    return s->fence.waits_since < s->now - s->cfg.tenure;
}
