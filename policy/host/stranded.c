/* See stranded.h. */
#include "policy/host/stranded.h"

#include <math.h>
#include <stdio.h>

#include "policy/place/served.h"

/* In evaluations. The agent spreads busy vCPUs sooner than that, and a short peak is over. */
#define PATIENCE 12
/* In percent of one CPU. With less idle, the host is simply full. Shorter waits may be noise. */
#define LEAST_IDLE_PCT 75.0
#define LEAST_WAIT_PCT 10.0

static bool runs(const struct guest_state *g)
{
    return g->used && g->in.running && g->measured;
}

static double wait_pct(const struct guest_state *g)
{
    return g->demand_pct - g->used_pct;
}

bool stranded_is(const struct guest_state *g)
{
    return runs(g) && g->waited >= PATIENCE;
}

bool stranded_by_itself(const struct guest_state *g)
{
    return stranded_is(g) && g->in.cpus && !g->in.has_whole_pool &&
           g->used_pct >= SERVED_ENOUGH * 100 * g->in.cpus;
}

/* Guests with as many CPUs are taken to have the same ones. */
static bool has_too_few_cpus(const struct policy *p, const struct guest_state *g)
{
    double demand_pct = 0;

    for (const struct guest_state *o = p->guests; o < p->guests + p->top; o++)
        demand_pct += runs(o) && o->in.cpus == g->in.cpus ? o->demand_pct : 0;
    return g->in.cpus && SERVED_ENOUGH * demand_pct > 100.0 * g->in.cpus;
}

/* A migration takes CPUs by itself, so it proves nothing. One evaluation may miss a wait. */
static void count_wait(const struct policy *p, struct guest_state *g)
{
    bool has_idle_cpus = p->used_pct + LEAST_IDLE_PCT <= policy_capacity(p);
    bool waits = wait_pct(g) > fmax(LEAST_WAIT_PCT, (1 - SERVED_ENOUGH) * g->demand_pct);

    if (!runs(g) || !has_idle_cpus || !waits)
        g->waited = g->waited > PATIENCE ? PATIENCE : g->waited / 2;
    else if (!p->dom0.migrating && g->waited <= PATIENCE)
        g->waited++;
}

void stranded_watch(struct policy *p)
{
    struct stranded *s = &p->stranded;
    const struct guest_state *named = policy_guest_find(p, &s->guest), *worst = NULL;
    bool may_hit_others = false;

    s->wait_pct = 0;
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        count_wait(p, g);
        if (!stranded_is(g))
            continue;

        g->short_cpu = true;
        g->lacking = fmax(g->lacking, 1 - served_part(g->used_pct, g->demand_pct));
        s->wait_pct += fmax(0, wait_pct(g));
        may_hit_others |= !g->in.cpus || g->in.has_whole_pool || !has_too_few_cpus(p, g);
        worst = !worst || g->lacking > worst->lacking ? g : worst;
    }
    s->barred_pct = may_hit_others ? fmax(0, policy_capacity(p) - p->used_pct) : 0;

    /* The guest and the figure stay, because each new text of a warning is an event. */
    if (worst && !(named && stranded_is(named))) {
        s->guest = worst->in.uuid;
        s->served = 1 - worst->lacking;
    }
}

double stranded_relief_pct(const struct policy *p, const struct guest_state *g)
{
    return stranded_is(g) ? fmin(g->demand_pct, p->stranded.wait_pct) : 0;
}

double policy_barred_pct(const struct policy *p)
{
    return p->stranded.barred_pct;
}

bool policy_stranded(const struct policy *p, const struct vi_id *guest, struct policy_stranded *out)
{
    const struct guest_state *g = policy_guest_find(p, guest ? guest : &p->stranded.guest);
    if (!g || !stranded_is(g))
        return false;

    out->guest = g->in.name;
    out->served = guest ? 1 - g->lacking : p->stranded.served;
    if (has_too_few_cpus(p, g)) {
        snprintf(out->cause, sizeof out->cause, "its %s only %u CPU%s",
                 g->in.has_whole_pool ? "CPU pool has" : "affinity allows", g->in.cpus,
                 g->in.cpus == 1 ? "" : "s");
        out->remedy = g->in.has_whole_pool ? "use `xl cpupool-migrate` or `xl cpupool-cpu-add`"
                                           : "widen its `cpus`, `xl vcpu-pin` or `vm.cpumask`";
    } else if (p->has_runqueues) {
        snprintf(out->cause, sizeof out->cause, "Xen fills its runqueues unevenly");
        out->remedy = p->cfg.automatic
                          ? "put all busy guests into environments, and don't pin their vCPUs"
                          : "use `violin mode auto`, which spreads busy vCPUs";
    } else {
        snprintf(out->cause, sizeof out->cause, "other vCPUs want the same CPUs");
        out->remedy = "see `xl vcpu-list`, or migrate a guest";
    }
    return true;
}
