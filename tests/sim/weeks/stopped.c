/* Guests that the operator has shut down: no host starts them, whatever happens to it meanwhile,
 * and the host that keeps one starts it when he says so. */
#include "peer/common/keeper/keeper.h"
#include "policy/handover/handover.h"
#include "tests/sim/weeks/week.h"

static struct machine *running_on(const struct week_guest *g)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &machines[i];
        const struct sim_guest *is = machine_guest(m, &g->uuid);
        if (is && is->state == HV_RUNNING)
            return m;
    }
    return NULL;
}

static struct machine *kept_on(const struct week_guest *g)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &machines[i];
        if (machine_is_up(m) && keeper_kept(m->d->keeper, &g->uuid, ORIGIN_MIGRATED))
            return m;
    }
    return NULL;
}

/* A host that is away may still think that it must start the guest. */
static bool all_are_up(const struct week *w)
{
    for (unsigned i = 0; i < w->hosts; i++)
        if (!machine_is_up(&machines[i]))
            return false;
    return true;
}

static bool is_migrating(const struct machine *m, const struct week_guest *g)
{
    return !machine_is_up(m) || handover_has_guest(m->d->handovers, &g->uuid);
}

static void stop(struct week *w, struct week_guest *g)
{
    struct machine *m = running_on(g);
    if (!m || !all_are_up(w) || is_migrating(m, g))
        return;

    week_say(w, "the operator shuts %s down on %s", g->name, m->name);
    (void)machine_xl(m, "destroy %s", g->name);
    g->stopped = true;
    g->stale = false;
    week_pass(w, VI_MIN);
}

/* One that no host keeps is missed from now on, and started with `xl create`. */
static void start(struct week *w, struct week_guest *g)
{
    struct machine *m = kept_on(g);
    char said[MACHINE_OUTPUT];
    g->stopped = false;
    if (!m || running_on(g))
        return;

    week_say(w, "the operator has %s start %s", m->name, g->name);
    bool is_accepted = machine_violin(m, said, "guest start %s", g->name);
    week_pass(w, 2 * VI_MIN);
    if (!is_accepted || !running_on(g))
        week_fail(w, "%s keeps %s, and doesn't start it: %s", m->name, g->name, said);
}

void week_stop_or_start(struct week *w)
{
    struct week_guest *g = &w->guest[vi_rng_below(&w->rng, WEEK_GUESTS)];
    if (g->stopped)
        start(w, g);
    else if (week_chance(w, .5))
        stop(w, g);
}

void week_old_disk_used(struct week *w)
{
    for (unsigned i = 0; i < WEEK_GUESTS; i++)
        w->guest[i].stale = true;
}

/* A backup from before the shutdown can't know of it. */
void week_look_at_stopped(struct week *w, struct week_guest *g, const struct machine *runs_on)
{
    if (!g->stopped || !runs_on)
        return;

    if (!g->stale)
        week_fail(w, "%s was shut down, and %s has started it", g->name, runs_on->name);
    g->stopped = false;
}
