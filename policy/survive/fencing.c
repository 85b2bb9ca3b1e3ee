/* Keeps the agent's list of tenures up to date, and knows what the agent has confirmed. */
#include "policy/survive/internal.h"

/* Without a watchdog nothing bounds how long a host that hangs runs its guests. This outlasts the
 * stalls from which hosts usually recover. */
#define LEASE_UNWATCHED_TENURES 10
#define LEASE_MARGIN            (100 * VI_MSEC)
/* The rates of clocks, in tenths of the true one. */
#define FASTEST_CLOCK 11
#define SLOWEST_CLOCK 9

/* From the end of a tenure, the agent has this long to pause the guest. */
static vi_time grace(vi_time tenure)
{
    return tenure / 2;
}

vi_time survive_lease(vi_time tenure, bool watchdog)
{
    /* The owner may have the slowest clock, and the witness the fastest. */
    return watchdog ? (tenure + grace(tenure)) * FASTEST_CLOCK / SLOWEST_CLOCK + LEASE_MARGIN
                    : LEASE_UNWATCHED_TENURES * tenure;
}

/* The tenure of a guest that is off runs out at the agent, which then needs no watchdog for it. */
static vi_time tenure_of(const struct replica *r)
{
    if (is_owner(r) && !r->note.free && r->note.off)
        return 0;
    if (is_owner(r))
        return r->note.free ? UNFENCED : r->until;

    /* A source that is the standby now has its domain until the handover ends. */
    return r->note.role == SURVIVE_EVICTED || !vi_id_is_zero(&r->note.target.id) ? r->until
                                                                                 : UNFENCED;
}

unsigned survive_tenures(const struct survive *s, struct survive_tenure *out)
{
    unsigned n = 0;

    for (unsigned i = 0; i < s->n_replicas; i++) {
        const struct replica *r = s->replica[i];
        vi_time until = tenure_of(r);
        if (until != UNFENCED)
            out[n++] = (struct survive_tenure){r->note.entry.guest, until,
                                               until ? until + grace(s->cfg.tenure) : 0};
    }
    return n;
}

void fencing_tend(struct survive *s)
{
    for (unsigned i = 0; i < s->n_replicas; i++)
        s->fence.changed |= tenure_of(s->replica[i]) != s->replica[i]->told;
    if (s->fence.asking || !s->fence.changed || !is_due(s, s->fence.not_before) ||
        !outbox_effect(s, SURVIVE_FX_FENCE))
        return;

    for (unsigned i = 0; i < s->n_replicas; i++)
        s->replica[i]->told = tenure_of(s->replica[i]);
    s->fence.asking = true;
    s->fence.changed = false;
    if (s->fence.waits_since == VI_NEVER)
        s->fence.waits_since = s->now;
}

void fencing_answered(struct survive *s, const struct survive_event *ev)
{
    s->fence.asking = false;
    for (unsigned i = 0; i < s->n_replicas; i++)
        s->replica[i]->fenced = ev->err ? FENCE_UNSURE : s->replica[i]->told;
    if (ev->err) {
        s->fence.changed = true;
        s->fence.not_before = s->now + s->retry;
        return;
    }

    s->fence.known = true;
    s->fence.watchdog = ev->watchdog;
    s->fence.watchdog_fails = ev->watchdog_fails;
    s->fence.waits_since = VI_NEVER;
}

bool fencing_lets_run(const struct survive *s, const struct replica *r)
{
    return r->role_saved && r->told > s->now && r->fenced > s->now;
}

bool fencing_holds(const struct survive *s, const struct replica *r)
{
    return fencing_lets_run(s, r) || (r->note.off && r->role_saved && !r->told && !r->fenced);
}

bool fencing_hangs(const struct survive *s)
{
    return s->fence.waits_since < s->now - s->cfg.tenure;
}
