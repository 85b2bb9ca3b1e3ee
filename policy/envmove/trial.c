/* Trials: before GO, each host tries its guests' migrations as far as their admission, at the
 * places that the room has leased. So a move is refused for whatever would make a migration fail.
 *
 * The lead names the places in its GRANT. The host answers TRYING until all its guests have passed,
 * and only then GRANTED. It repeats a trial that fails, and says UNFIT each time. The lead passes
 * that on, and the room bars the place (bars.c) and plans again. */
#include "policy/envmove/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

#define AT_ONCE 16
/* A trial may fail for so long before that counts. Two hosts may not have heard of each other yet,
 * or still be clearing up after an earlier migration. */
#define SILENT_FOR  (20 * VI_SEC)
#define REFUSED_FOR (2 * VI_SEC)

void envmove_trials_take(struct envmove_grant *g, const struct envmove_places *p)
{
    bool is_new = false;

    for (unsigned i = 0; i < p->n; i++)
        is_new |= !vi_id_equal(&g->g[i].trial.to, &p->g[i].to);
    /* A new plan has new leases, and these keep no space for disks yet. */
    for (unsigned i = 0; is_new && i < p->n; i++)
        g->g[i].trial = (struct envmove_trial){.to = p->g[i].to};
}

static bool is_open(const struct envmoves *s, const struct envmove_grant *g, unsigned i)
{
    const struct envmove_trial *t = &g->g[i].trial;

    return vi_id_equal(&g->plan.g[i].from, &s->cfg.self) && !vi_id_is_zero(&t->to) &&
           !t->has_passed;
}

bool envmove_trials_passed(const struct envmoves *s, const struct envmove_grant *g)
{
    for (unsigned i = 0; i < g->plan.n; i++)
        if (is_open(s, g, i))
            return false;
    return true;
}

void envmove_trials_tick(struct envmoves *s, vi_time now, struct envmove_grant *g)
{
    unsigned running = 0;

    for (unsigned i = 0; i < g->plan.n; i++)
        running += g->g[i].trial.runs;
    for (unsigned i = 0; i < g->plan.n && running < AT_ONCE; i++) {
        struct envmove_trial *t = &g->g[i].trial;
        bool is_due = is_open(s, g, i) && !t->runs && now >= t->next;
        struct envmove_effect *fx = is_due ? envmove_push(s, ENVMOVE_FX_TRY) : NULL;
        if (!fx)
            continue;

        fx->id = g->move;
        fx->env = g->plan.env;
        fx->guest = g->plan.g[i].uuid;
        fx->peer = t->to;
        fx->ordered = envmove_is_ordered(g->ballot) && !envmove_is_marked(&g->move, &g->plan.env);
        t->runs = true;
        running++;
    }
}

static vi_time patience(const struct envmove_event *ev)
{
    if (ev->obstacle == ENVMOVE_OF_CPU || ev->obstacle == ENVMOVE_OF_RETURN)
        return 0;

    bool passes =
        ev->err == VI_EAGAIN || ev->err == VI_ETIMEDOUT || ev->obstacle == ENVMOVE_OF_GUEST;
    return passes ? SILENT_FOR : REFUSED_FOR;
}

static void failed(struct envmoves *s, vi_time now, const struct envmove_grant *g,
                   struct envmove_trial *t, const struct envmove_event *ev)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_UNFIT,
                            .move = g->move,
                            .n = g->ballot,
                            .guest = ev->guest,
                            .peer = ev->peer,
                            .obstacle = ev->obstacle};

    t->next = now + ENVMOVE_AGAIN;
    if (!t->fails_since || ev->on)
        t->fails_since = now;
    if (now - t->fails_since < patience(ev))
        return;

    snprintf(m.why, sizeof m.why, "%s", ev->why);
    envmove_send(s, now, &g->plan.lead, &m);
}

bool envmove_trial_over(struct envmoves *s, vi_time now, struct envmove_grant *g,
                        const struct envmove_event *ev)
{
    for (unsigned i = 0; i < g->plan.n; i++) {
        struct envmove_trial *t = &g->g[i].trial;
        bool busy;
        if (!t->runs || !vi_id_equal(&g->plan.g[i].uuid, &ev->guest) ||
            !vi_id_equal(&t->to, &ev->peer))
            continue;

        /* A guest that has ended keeps no other from leaving. */
        t->has_passed = !ev->err || !s->cfg.hooks.guest(s->cfg.hooks.arg, &ev->guest, &busy);
        t->runs = false;
        if (!t->has_passed)
            failed(s, now, g, t, ev);
        return envmove_trials_passed(s, g);
    }
    return false;
}
