/* Batch queues. A job gets CPUs of its own in one domain, on the fastest and fewest hosts, and
 * keeps them until it ends. None is killed for overrunning its `run-time`.
 *
 * Later jobs may pass the first one that waits unless they would delay it, by their run times: EASY
 * backfill (Lifka, "The ANL/IBM SP scheduling system", 1995). The queue knows all hosts, their
 * speeds and what communication costs, and decides in no time. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/balance/policy_talk.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/experiments/policy_run.h"

struct cpus {
    int of[PW_FILE_HOSTS];
};

struct queue {
    struct pw_world *w;
    enum pw_system system;
    unsigned starting; /* the job that `at` is for; else PW_NOWHERE */
    unsigned at[PW_GUESTS];
};

/* ---- places ---- */

static void take(const struct pw_env *e, const unsigned *at, struct cpus *free)
{
    for (unsigned k = 0; k < e->guests; k++)
        free->of[at[k]] -= (int)e->vcpus;
}

/* The fullest host that takes all that are left, or else the emptiest. */
static bool pack(const struct pw_world *w, const struct pw_env *e, const struct pw_domain *d,
                 struct cpus free, double speed, unsigned *at)
{
    int room[PW_FILE_HOSTS];

    for (unsigned k = 0; k < d->hosts; k++)
        room[k] = pw_speed(w, d->first + k) < speed
                      ? 0
                      : (int)fmin(free.of[d->first + k] / (int)e->vcpus,
                                  (double)(pw_free_kb(w, d->first + k) / e->kb));

    for (int left = (int)e->guests; left > 0;) {
        unsigned best = 0;

        for (unsigned k = 1; k < d->hosts; k++)
            if (room[best] < left ? room[k] > room[best] : room[k] >= left && room[k] < room[best])
                best = k;
        if (room[best] <= 0)
            return false;
        for (; room[best] > 0 && left > 0; room[best]--)
            at[(int)e->guests - left--] = d->first + best;
    }
    return true;
}

static double pace_at(const struct pw_world *w, unsigned env, const unsigned *at)
{
    double speed = 1;

    for (unsigned k = 0; k < w->s->env[env].guests; k++)
        speed = fmin(speed, pw_speed(w, at[k]));
    return 1 / (1 / speed + pw_waiting_s(w, env, at));
}

static bool find_place(const struct queue *q, unsigned env, const struct cpus *free, unsigned *at)
{
    const struct pw_scenario *s = q->w->s;
    const struct pw_env *e = &s->env[env];
    unsigned domains = q->system == PW_QUEUE_SITE || !e->anywhere ? 1 : s->n_domains;
    unsigned there[PW_GUESTS];
    double best = 0;

    for (unsigned k = 0; k < domains; k++) {
        const struct pw_domain *d = &s->domain[(e->domain + k) % s->n_domains];
        bool fits = pack(q->w, e, d, *free, 1, there) || pack(q->w, e, d, *free, 0, there);

        if (fits && pace_at(q->w, env, there) > best) {
            best = pace_at(q->w, env, there);
            memcpy(at, there, sizeof there);
        }
    }
    return best > 0;
}

/* ---- the order ---- */

static bool is_in_queue(const struct queue *q, unsigned env, unsigned site)
{
    return q->system != PW_QUEUE_SITE || q->w->s->env[env].domain == site;
}

static vi_time key_of(const struct queue *q, unsigned env)
{
    const struct pw_env *e = &q->w->s->env[env];

    if (q->w->env[env].state == PW_RUNS)
        return q->w->env[env].created + e->run_time;
    return q->system == PW_QUEUE_SHORTEST ? e->run_time : e->start;
}

/* Lists the jobs that wait in their order, or those that run by their expected ends. */
static unsigned list_jobs(const struct queue *q, enum pw_state state, unsigned site, unsigned *out)
{
    unsigned n = 0;

    for (unsigned e = 0; e < q->w->s->n_envs; e++) {
        if (q->w->env[e].state != state || q->w->s->env[e].start > q->w->now ||
            !is_in_queue(q, e, site))
            continue;

        unsigned at = n++;
        for (; at > 0 && key_of(q, e) < key_of(q, out[at - 1]); at--)
            out[at] = out[at - 1];
        out[at] = e;
    }
    return n;
}

/* Returns when the job is expected to start. `then` has the CPUs that are free beside it. */
static vi_time reserve(const struct queue *q, unsigned env, unsigned site, struct cpus *then)
{
    const struct pw_world *w = q->w;
    unsigned running[PW_FILE_ENVS], at[PW_GUESTS];
    unsigned n = list_jobs(q, PW_RUNS, site, running);

    for (const unsigned *e = running; e < running + n; e++) {
        for (unsigned k = 0; k < w->s->env[*e].guests; k++)
            then->of[w->guest[w->env[*e].first + k].host] += (int)w->s->env[*e].vcpus;
        if (find_place(q, env, then, at)) {
            take(&w->s->env[env], at, then);
            return key_of(q, *e);
        }
    }
    return VI_NEVER;
}

static struct cpus free_cpus(const struct pw_world *w)
{
    struct cpus free = {0};

    for (unsigned h = 0; h < w->s->n_hosts; h++) {
        free.of[h] = (int)w->s->domain[w->host[h].domain].cpus;
        for (unsigned k = 0; k < w->host[h].n; k++)
            free.of[h] -= (int)w->s->env[w->guest[w->host[h].guest[k]].env].vcpus;
    }
    return free;
}

static void schedule(struct queue *q, unsigned site)
{
    struct pw_world *w = q->w;
    unsigned waiting[PW_FILE_ENVS];
    unsigned n = list_jobs(q, PW_WAITS, site, waiting);
    struct cpus free = free_cpus(w), then = free;
    vi_time reserved_for = VI_NEVER;
    bool has_reserved = false;

    for (const unsigned *env = waiting; env < waiting + n; env++) {
        const struct pw_env *e = &w->s->env[*env];
        bool lasts_too_long = has_reserved && w->now + e->run_time > reserved_for;
        struct cpus usable = free;

        for (unsigned h = 0; lasts_too_long && h < w->s->n_hosts; h++)
            usable.of[h] = free.of[h] < then.of[h] ? free.of[h] : then.of[h];

        if (find_place(q, *env, &usable, q->at)) {
            take(e, q->at, &free);
            if (lasts_too_long)
                take(e, q->at, &then);
            q->starting = *env;
            pw_create_due(w);
            q->starting = PW_NOWHERE;
        } else if (!has_reserved) {
            then = free;
            reserved_for = reserve(q, *env, site, &then);
            has_reserved = true;
        }
    }
}

static bool place(void *arg, unsigned env, unsigned host[PW_GUESTS])
{
    const struct queue *q = arg;

    memcpy(host, q->at, sizeof q->at);
    return env == q->starting;
}

void policy_queue_play(struct pw_world *w, enum pw_system system)
{
    struct queue q = {w, system, .starting = PW_NOWHERE};

    w->placer = (struct pw_placer){place, &q};
    while (w->now < w->s->length && !pw_over(w)) {
        for (unsigned site = 0; site < (system == PW_QUEUE_SITE ? w->s->n_domains : 1); site++)
            schedule(&q, site);
        pw_advance(w, sooner(pw_next(w), w->s->length));
    }
    w->placer = (struct pw_placer){0};
}
