/* The operator of the domain: makes an environment and its guests with `xl create`, migrates them,
 * starts those that run nowhere any more, and does what warnings say. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/envs/envs.h"
#include "peer/daemon/net/net.h"
#include "tests/sim/machines/week.h"

#define ACTS_AFTER (3 * VI_MIN) /* awake, after he sees something */

/* ---- guests ---- */

/* Makes the guest if the environment's bridge is there. */
static bool xl_create(struct week *w, struct machine *m, const struct week_guest *g)
{
    uint32_t domid;
    struct env *e;
    if (!machine_is_up(m))
        return false;
    w->all->here = m;
    e = envs_by_id(m->p->d, &w->env);
    w->all->here = NULL;
    if (!e || !e->open || sim_model_create(m->guests, &g->is, &domid))
        return false;
    week_say(w, "the operator starts %s on %s", g->is.name, m->name);
    return true;
}

void week_guests(struct week *w)
{
    struct rpc_answer a;
    struct env *e = NULL;
    week_pass(w, VI_MIN);
    machine_command(&w->all->m[0], &a, "env.create", "name", "lab", NULL);
    week_pass(w, VI_MIN);
    if (machine_is_up(&w->all->m[0]))
        e = envs_by_name(w->all->m[0].p->d, "lab");
    if (!a.there || a.code || !e) {
        week_fail(w, "the environment can't be made: %s", a.text);
        return;
    }
    w->env = e->def.id;
    rpc_answer_free(&a);
    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        struct sim_guest_config *c = &w->guest[i].is;
        *c = (struct sim_guest_config){.type = HV_PVH,
                                       .vcpus = 1,
                                       .memory_kb = 512 << 10,
                                       .max_kb = 1024 << 10,
                                       .n_vifs = 1,
                                       .movable = true,
                                       .on_poweroff = HV_ACT_DESTROY,
                                       .on_reboot = HV_ACT_RESTART,
                                       .load = {.cpu = 20, .used_kb = 200 << 10}};
        vi_rng_id(&w->all->keys, &c->uuid);
        snprintf(c->name, sizeof c->name, "g%u", i + 1);
        memcpy(c->vifs[0].mac, (uint8_t[]){0, 0x16, 0x3e, 0, 0, (uint8_t)(i + 1)}, 6);
        sim_bridge_name(&w->env, c->vifs[0].bridge);
        (void)xl_create(w, &w->all->m[i % w->hosts], &w->guest[i]);
    }
}

/* A guest that no host has any more was on one that is off, or was made with `xl` before a reboot.
 * The operator waits a while, and starts it on another host. */
static void look_for(struct week *w, struct week_guest *g)
{
    bool there = false;
    for (unsigned i = 0; i < w->all->n; i++)
        there |= machine_guest(&w->all->m[i], &g->is.uuid) != NULL;
    if (there || g->stopped || !w->env.b[0])
        g->missing = 0;
    else if (!g->missing)
        g->missing = w->awake;
    else if (w->awake - g->missing > ACTS_AFTER && xl_create(w, week_any(w, true), g))
        g->missing = 0;
}

static void migrate(struct week *w)
{
    struct machine *from = week_any(w, true), *to = week_any(w, true);
    const struct week_guest *g = &w->guest[vi_rng_below(&w->rng, WEEK_GUESTS)];
    if (!from || !to || from == to || !machine_guest(from, &g->is.uuid) || !machine_is_up(from))
        return;
    week_say(w, "the operator migrates %s from %s to %s", g->is.name, from->name, to->name);
    rpc_answer_free(&w->migrating);
    machine_command(from, &w->migrating, "migrate", "guest", g->is.name, "host", to->name, NULL);
    w->migrated++;
}

/* ---- advice ---- */

static void follow(struct week *w, struct machine *m)
{
    struct week_host *h = &w->host[m->n];
    if (!machine_is_up(m) || !net_is_copy(m->p->d)) {
        h->copy_since = 0;
        return;
    }
    if (!h->copy_since)
        h->copy_since = w->awake;
    if (w->awake - h->copy_since < ACTS_AFTER || !week_can_join(w, m))
        return;
    week_say(w, "%s says that it is a copy: `violin join --new` there", m->name);
    h->copy_since = 0;
    machine_kill(m);
    week_join(w, m);
    machine_start(m);
    week_disturbed_all(w);
}

/* "If they were replaced, run `violin join TOKEN` here." */
static void introduce(struct week *w, struct machine *m)
{
    const struct machine *by = NULL;
    struct seed s;
    char why[300];
    if (!machine_is_up(m) || !week_is_settled(w, m) || !week_is_alone(m) ||
        w->all->names != NAMES_WORK || w->parted_until || week_acquainted(w, m) != 1U << m->n)
        return;
    for (unsigned i = 0; i < w->all->n; i++) {
        const struct machine *o = &w->all->m[i];
        if (o != m && machine_is_up(o) && !net_is_copy(o->p->d) && week_is_settled(w, o) &&
            (!by || week_is_alone(by)))
            by = o;
    }
    if (!by)
        return;
    week_say(w, "%s knows none of today's members: `violin join` there", m->name);
    week_disturbed(w, m);
    week_seed(by, &s);
    if (identity_add_seeds(m->dir, &s, 1, why, sizeof why))
        week_fail(w, "%s", why);
}

/* "Destroy the one that you don't need", or "if it is gone for good, `xl unpause`": the operator
 * knows which hosts are off. */
static void look_at_paused(struct week *w, struct week_guest *g)
{
    struct machine *paused = NULL;
    bool runs = false;
    for (unsigned i = 0; i < w->all->n; i++) {
        struct machine *m = &w->all->m[i];
        const struct sim_guest *is = machine_guest(m, &g->is.uuid);
        runs |= is && is->state != HV_PAUSED;
        if (is && is->state == HV_PAUSED && !is->incoming)
            paused = m;
    }
    if (!paused || !g->still) {
        g->still = paused ? w->awake : 0;
        return;
    }
    if (w->awake - g->still < ACTS_AFTER)
        return;
    week_say(w, "the operator %s the paused %s on %s", runs ? "destroys" : "unpauses", g->is.name,
             paused->name);
    if (runs)
        sim_model_destroy(paused->guests, machine_guest(paused, &g->is.uuid));
    else
        (void)sim_model_unpause(paused->guests, machine_guest(paused, &g->is.uuid));
    g->still = 0;
}

bool week_has_work(const struct week *w)
{
    bool any = false;
    for (unsigned i = 0; i < w->all->n; i++)
        any |= w->host[i].copy_since != 0;
    for (unsigned i = 0; i < WEEK_GUESTS; i++)
        any |= w->guest[i].missing || w->guest[i].still || w->guest[i].twice;
    return any;
}

void week_operate(struct week *w)
{
    for (unsigned i = 0; i < w->all->n; i++) {
        follow(w, &w->all->m[i]);
        introduce(w, &w->all->m[i]);
        week_follow_lapse(w, &w->all->m[i]);
        week_follow_absence(w, &w->all->m[i]);
    }
    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        look_for(w, &w->guest[i]);
        look_at_paused(w, &w->guest[i]);
    }
    if (week_chance(w, .01))
        migrate(w);
}
