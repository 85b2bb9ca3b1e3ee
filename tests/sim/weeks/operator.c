/* The operator of the domain: makes an environment and its guests with `xl create`, migrates them,
 * starts those that run nowhere any more, and does what warnings say. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/envs/envs.h"
#include "peer/daemon/net/net.h"
#include "tests/sim/weeks/week.h"

#define ACTS_AFTER (3 * VI_MIN) /* awake, after he sees something */

/* ---- guests ---- */

/* Makes the guest if the environment's bridge is there. */
static bool xl_create(struct week *w, struct machine *m, const struct week_guest *g)
{
    const struct env *e = machine_is_up(m) ? envs_by_id(m->d, &w->env) : NULL;
    char uuid[VI_ID_TEXT], bridge[16];

    sim_bridge_name(&w->env, bridge);
    if (!e || !e->open ||
        !machine_xl(m,
                    "create name=%s uuid=%s memory=512 maxmem=1024 used=200 vcpus=1 cpu=20 "
                    "mac=00:16:3e:00:00:%02tx bridge=%s",
                    g->name, vi_id_format(&g->uuid, uuid), g - w->guest + 1, bridge))
        return false;
    week_say(w, "the operator starts %s on %s", g->name, m->name);
    return true;
}

void week_guests(struct week *w)
{
    char said[MACHINE_OUTPUT];

    week_pass(w, VI_MIN);
    if (!machine_violin(&machines[0], said, "env create lab")) {
        week_fail(w, "the environment can't be made: %s", said);
        return;
    }
    w->env = envs_by_name(machines[0].d, "lab")->def.id;
    week_pass(w, VI_MIN);

    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        struct week_guest *g = &w->guest[i];

        vi_rng_id(&w->rng, &g->uuid);
        snprintf(g->name, sizeof g->name, "g%u", i + 1);
        if (!xl_create(w, &machines[i % w->hosts], g))
            week_fail(w, "%s can't be made", g->name);
    }
}

/* A guest that no host has any more was on one that is off, or was made with `xl` before a reboot.
 * The operator waits a while, and starts it on another host. */
static void look_for(struct week *w, struct week_guest *g)
{
    bool there = false;
    for (unsigned i = 0; i < MACHINES; i++)
        there |= machine_guest(&machines[i], &g->uuid) != NULL;
    if (there || g->stopped || !w->env.b[0])
        g->missing = 0;
    else if (!g->missing)
        g->missing = w->awake;
    else if (w->awake - g->missing > ACTS_AFTER && xl_create(w, week_any(w, true), g))
        g->missing = 0;
}

struct migration {
    struct machine *from;
    const char *guest, *to;
};

static void *await_migration(void *migration)
{
    struct migration m = *(struct migration *)migration;

    free(migration);
    the_week.migrated += machine_violin(m.from, NULL, "migrate %s %s", m.guest, m.to);
    return NULL;
}

void week_migrate(struct machine *from, const struct week_guest *g, const struct machine *to)
{
    struct migration *m = zeroed(1, sizeof *m);

    *m = (struct migration){from, g->name, to->name};
    (void)task_begin(&lab.self, await_migration, m);
}

static void migrate(struct week *w)
{
    struct machine *from = week_any(w, true), *to = week_any(w, true);
    const struct week_guest *g = &w->guest[vi_rng_below(&w->rng, WEEK_GUESTS)];
    if (!from || !to || from == to || !machine_guest(from, &g->uuid) || !machine_is_up(from))
        return;
    week_say(w, "the operator migrates %s from %s to %s", g->name, from->name, to->name);
    week_migrate(from, g, to);
}

/* ---- advice ---- */

static void follow(struct week *w, struct machine *m)
{
    struct week_host *h = &w->host[m->n];
    if (!machine_is_up(m) || !net_is_copy(m->d)) {
        h->copy_since = 0;
        return;
    }
    if (!h->copy_since)
        h->copy_since = w->awake;
    if (w->awake - h->copy_since < ACTS_AFTER || !week_can_join(w, m))
        return;
    week_say(w, "%s says that it is a copy: `violin join --new` there", m->name);
    h->copy_since = 0;
    host_kill_daemon(m->host);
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
        lab.names != NAMES_WORK || w->parted_until || week_acquainted(w, m) != 1U << m->n)
        return;
    for (unsigned i = 0; i < MACHINES; i++) {
        const struct machine *o = &machines[i];
        if (o != m && machine_is_up(o) && !net_is_copy(o->d) && week_is_settled(w, o) &&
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
    for (unsigned i = 0; i < MACHINES; i++) {
        struct machine *m = &machines[i];
        const struct sim_guest *is = machine_guest(m, &g->uuid);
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
    week_say(w, "the operator %s the paused %s on %s", runs ? "destroys" : "unpauses", g->name,
             paused->name);
    (void)machine_xl(paused, "%s %s", runs ? "destroy" : "unpause", g->name);
    g->still = 0;
}

bool week_has_work(const struct week *w)
{
    bool any = false;
    for (unsigned i = 0; i < MACHINES; i++)
        any |= w->host[i].copy_since != 0;
    for (unsigned i = 0; i < WEEK_GUESTS; i++)
        any |= w->guest[i].missing || w->guest[i].still || w->guest[i].twice;
    return any;
}

void week_operate(struct week *w)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        follow(w, &machines[i]);
        introduce(w, &machines[i]);
        week_follow_lapse(w, &machines[i]);
        week_follow_absence(w, &machines[i]);
    }
    for (unsigned i = 0; i < WEEK_GUESTS; i++) {
        look_for(w, &w->guest[i]);
        look_at_paused(w, &w->guest[i]);
    }
    if (week_chance(w, .01))
        migrate(w);
}
