/* Guests that the operator has shut down: no host starts them, whatever happens to it meanwhile,
 * and the host that keeps one starts it when he says so. */
#include "peer/common/keeper/keeper.h"
#include "policy/handover/handover.h"
#include "tests/sim/machines/week.h"

static struct machine *running_on(struct week *w, const struct week_guest *g)
{
    for (unsigned i = 0; i < w->all->n; i++) {
        struct machine *m = &w->all->m[i];
        const struct sim_guest *is = machine_guest(m, &g->is.uuid);
        if (is && is->state == HV_RUNNING)
            return m;
    }
    return NULL;
}

static struct machine *kept_on(struct week *w, const struct week_guest *g)
{
    for (unsigned i = 0; i < w->all->n; i++) {
        struct machine *m = &w->all->m[i];
        if (machine_is_up(m) && keeper_kept(m->p->d->keeper, &g->is.uuid, ORIGIN_MIGRATED))
            return m;
    }
    return NULL;
}

/* A host that is away may still think that it must start the guest. */
static bool all_are_up(const struct week *w)
{
    for (unsigned i = 0; i < w->hosts; i++)
        if (!machine_is_up(&w->all->m[i]))
            return false;
    return true;
}

static bool is_migrating(const struct machine *m, const struct week_guest *g)
{
    return !machine_is_up(m) || handover_has_guest(m->p->d->handovers, &g->is.uuid);
}

static void stop(struct week *w, struct week_guest *g)
{
    struct machine *m = running_on(w, g);
    if (!m || !all_are_up(w) || is_migrating(m, g))
        return;

    week_say(w, "the operator shuts %s down on %s", g->is.name, m->name);
    sim_model_destroy(m->guests, machine_guest(m, &g->is.uuid));
    g->stopped = true;
    g->stale = false;
    week_pass(w, VI_MIN);
}

/* One that no host keeps is missed from now on, and started with `xl create`. */
static void start(struct week *w, struct week_guest *g)
{
    struct machine *m = kept_on(w, g);
    struct rpc_answer a;
    g->stopped = false;
    if (!m || running_on(w, g))
        return;

    week_say(w, "the operator has %s start %s", m->name, g->is.name);
    machine_command(m, &a, "guest.start", "guest", g->is.name, NULL);
    week_pass(w, 2 * VI_MIN);
    if (!a.there || a.code || !running_on(w, g))
        week_fail(w, "%s keeps %s, and doesn't start it: %s", m->name, g->is.name, a.text);
    rpc_answer_free(&a);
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
        week_fail(w, "%s was shut down, and %s has started it", g->is.name, runs_on->name);
    g->stopped = false;
}
