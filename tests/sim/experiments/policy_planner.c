/* A central planner of whole jobs, which knows hosts' speeds and what communication costs.
 *
 * It tries each job anew in each domain, plays all jobs to their ends without further arrivals, and
 * takes what shortens the sum of their times. Like Violin, it expects a job to need as much work
 * again as it has done, leaves it alone for a minute, and pays for its migrations. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/balance/policy_talk.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/experiments/policy_run.h"

#define LEAST_WORK_S  60.0  /* that a running job is expected to have left */
#define NEW_WORK_S    600.0 /* the same for a new job */
#define LEAST_GAIN_S  5.0
#define MOVES_AT_ONCE 4
#define LOOK_AGAIN    (30 * VI_SEC) /* if nothing has happened */
#define NOTHING       1e-6

struct planner {
    struct pw_world *w;
    unsigned *now, *then, *best; /* the host of each guest */
    double *load;                /* of each host */
    unsigned new_job;            /* that is being placed; else PW_NOWHERE */
};

static double demand_of(const struct planner *p, unsigned e)
{
    return p->w->s->env[e].stage[p->w->env[e].stage].demand;
}

static double share(const struct planner *p, unsigned host, double load)
{
    return fmin(1, pw_capacity(p->w, host) / load) * pw_speed(p->w, host);
}

/* ---- playing ---- */

static void expect_work(const struct planner *p, double *left_s)
{
    for (unsigned e = 0; e < p->w->s->n_envs; e++) {
        const struct pw_env_state *s = &p->w->env[e];

        left_s[e] = e == p->new_job       ? NEW_WORK_S
                    : s->state == PW_RUNS ? fmax(LEAST_WORK_S, s->done / demand_of(p, e))
                                          : 0;
    }
}

static void add_loads(struct planner *p, const unsigned *host, const double *left_s)
{
    memset(p->load, 0, p->w->s->n_hosts * sizeof *p->load);
    for (unsigned e = 0; e < p->w->s->n_envs; e++)
        for (unsigned k = 0; left_s[e] > 0 && k < p->w->s->env[e].guests; k++)
            p->load[host[p->w->env[e].first + k]] += demand_of(p, e);
}

static double rate_of(const struct planner *p, unsigned e, const unsigned *host)
{
    const unsigned *its = host + p->w->env[e].first;
    double rate = 1;

    for (unsigned k = 0; k < p->w->s->env[e].guests; k++)
        rate = fmin(rate, share(p, its[k], p->load[its[k]]));
    return 1 / (1 / rate + pw_waiting_s(p->w, e, its));
}

/* `then` holds from `copy_s` seconds on. */
static double sum_of_times(struct planner *p, double copy_s)
{
    double left_s[PW_FILE_ENVS], rate[PW_FILE_ENVS], t = 0, sum = 0;

    for (expect_work(p, left_s);;) {
        const unsigned *host = t < copy_s - NOTHING ? p->now : p->then;
        double step = host == p->now ? copy_s - t : INFINITY;
        unsigned running = 0;

        add_loads(p, host, left_s);
        for (unsigned e = 0; e < p->w->s->n_envs; e++) {
            rate[e] = left_s[e] > 0 ? rate_of(p, e, host) : 0;
            step = rate[e] > 0 ? fmin(step, left_s[e] / rate[e]) : step;
            running += rate[e] > 0;
        }
        if (!running)
            return sum;

        for (unsigned e = 0; e < p->w->s->n_envs; e++) {
            left_s[e] -= rate[e] * step;
            left_s[e] = left_s[e] < NOTHING ? 0 : left_s[e];
        }
        t += step;
        sum += running * step;
    }
}

/* ---- trying one job in one domain ---- */

struct attempt {
    unsigned job, domain;
    bool is_close; /* of equal hosts it prefers those that get some of its guests already */
};

/* Finds how many guests each host gets. False: they don't fit. */
static bool deal(struct planner *p, const struct attempt *a, unsigned *gets)
{
    const struct pw_domain *d = &p->w->s->domain[a->domain];
    const struct pw_env *job = &p->w->s->env[a->job];
    double left_s[PW_FILE_ENVS];
    unsigned has[PW_FILE_HOSTS] = {0};

    expect_work(p, left_s);
    left_s[a->job] = 0;
    add_loads(p, p->now, left_s);
    for (unsigned k = 0; a->job != p->new_job && k < job->guests; k++)
        has[p->now[p->w->env[a->job].first + k]]++;

    for (unsigned k = 0; k < job->guests; k++) {
        unsigned best = PW_NOWHERE;
        double most = -1;

        for (unsigned h = d->first; h < d->first + d->hosts; h++) {
            /* Each further term only decides between hosts that are equal in those before. */
            double score = share(p, h, p->load[h] + demand_of(p, a->job)) +
                           1e-2 * (a->is_close && gets[h]) + 1e-4 * (gets[h] < has[h]) -
                           1e-7 * p->load[h];

            if (score > most && pw_free_kb(p->w, h) + has[h] * job->kb >= (gets[h] + 1) * job->kb) {
                most = score;
                best = h;
            }
        }
        if (best == PW_NOWHERE)
            return false;
        gets[best]++;
        p->load[best] += demand_of(p, a->job);
    }
    return true;
}

/* Fills p->then, where as many guests stay as can. Returns how many streams share the fullest link.
 */
static unsigned assign(struct planner *p, const struct attempt *a, unsigned *gets)
{
    unsigned first = p->w->env[a->job].first, end = first + p->w->s->env[a->job].guests;
    unsigned streams[PW_FILE_HOSTS] = {0}, most = 0, h = 0;

    memcpy(p->then, p->now, p->w->n_guests * sizeof *p->now);
    for (unsigned g = first; g < end; g++)
        if (p->now[g] != PW_NOWHERE && gets[p->now[g]])
            gets[p->now[g]]--;
        else
            p->then[g] = PW_NOWHERE;

    for (unsigned g = first; g < end; g++) {
        if (p->then[g] != PW_NOWHERE)
            continue;
        while (!gets[h])
            h++;
        gets[h]--;
        p->then[g] = h;
        if (p->now[g] == PW_NOWHERE)
            continue;
        if (p->w->host[p->now[g]].domain != a->domain)
            most++;
        else
            most = (unsigned)fmax(most, fmax(++streams[h], ++streams[p->now[g]]));
    }
    return most;
}

/* Returns the sum of all jobs' times. */
static double try_job(struct planner *p, const struct attempt *a)
{
    const struct pw_env *job = &p->w->s->env[a->job];
    unsigned gets[PW_FILE_HOSTS] = {0}, first = p->w->env[a->job].first, streams;
    double kb = (double)(job->kb + job->disk_kb), copy_s = 0, round_s = 0, kbps;

    if (!deal(p, a, gets))
        return INFINITY;
    streams = assign(p, a, gets);
    if (a->job == p->new_job)
        return sum_of_times(p, 0);
    if (!streams)
        return INFINITY;

    kbps = pw_link_kbps(p->w, p->now[first], p->then[first]) / streams;
    for (unsigned k = 0; k <= PW_ROUNDS; k++) {
        round_s = kb / kbps;
        copy_s += round_s;
        kb = fmin((double)job->kb, round_s * job->dirty_kbps);
    }
    /* The last round is the pause. The job is also split for a small part of the copy. */
    return sum_of_times(p, copy_s) + round_s + 0.1 + 0.05 * copy_s;
}

/* Keeps the best of its attempts in p->best if that is below *least. Its home comes first. */
static bool try_everywhere(struct planner *p, unsigned job, unsigned domains, double *least)
{
    bool found = false;

    for (unsigned k = 0; k < 2 * domains; k++) {
        const struct attempt a = {job, (p->w->s->env[job].domain + k / 2) % p->w->s->n_domains,
                                  k % 2 == 0};
        double sum = try_job(p, &a);

        if (sum < *least - NOTHING) {
            *least = sum;
            found = true;
            memcpy(p->best, p->then, p->w->n_guests * sizeof *p->best);
        }
    }
    return found;
}

/* ---- deciding ---- */

static void look(struct planner *p)
{
    struct pw_world *w = p->w;

    for (unsigned e = 0; e < w->s->n_envs; e++)
        pw_settle_env(w, e);
    for (unsigned g = 0; g < w->n_guests; g++)
        p->now[g] = p->then[g] = w->guest[g].streaming ? w->guest[g].to : w->guest[g].host;
}

static bool place(void *arg, unsigned job, unsigned host[PW_GUESTS])
{
    struct planner *p = arg;
    const struct pw_env *e = &p->w->s->env[job];
    double least = INFINITY;

    look(p);
    p->new_job = job;
    bool found = try_everywhere(p, job, e->anywhere ? p->w->s->n_domains : 1, &least);
    p->new_job = PW_NOWHERE;
    memcpy(host, p->best + p->w->env[job].first, e->guests * sizeof *host);
    return found;
}

static bool may_move(const struct pw_world *w, unsigned e)
{
    for (unsigned k = 0; k < w->s->env[e].guests; k++)
        if (w->guest[w->env[e].first + k].streaming)
            return false;
    return w->env[e].state == PW_RUNS && w->now - w->env[e].created >= VI_MIN;
}

static bool improve(struct planner *p)
{
    struct pw_world *w = p->w;
    bool found = false;

    look(p);
    double least = sum_of_times(p, 0) - LEAST_GAIN_S;
    for (unsigned e = 0; e < w->s->n_envs; e++)
        found |= may_move(w, e) && try_everywhere(p, e, w->s->n_domains, &least);

    for (unsigned g = 0; found && g < w->n_guests; g++)
        if (p->best[g] != p->now[g]) {
            w->host[p->best[g]].reserved_kb += w->guest[g].kb;
            pw_stream(w, g, p->best[g], 0, 0);
        }
    return found;
}

static void end_streams(struct pw_world *w)
{
    for (unsigned h = 0; h < w->s->n_hosts; h++)
        w->host[h].reserved_kb = 0;
    for (unsigned g = 0; g < w->n_guests; g++)
        if (w->guest[g].streamed)
            pw_activate(w, g);
        else if (w->guest[g].streaming)
            w->host[w->guest[g].to].reserved_kb += w->guest[g].kb;
}

static void play(struct planner *p)
{
    struct pw_world *w = p->w;
    vi_time next = 0, again = 0;
    unsigned seen = 0;

    pw_create_due(w);
    while (w->now < w->s->length && !pw_over(w)) {
        pw_advance(w, sooner(sooner(pw_next(w), next), w->s->length));
        end_streams(w);
        if (w->now < next)
            continue;
        next += 2 * w->s->period;
        if (seen == w->n_notes && w->now < again)
            continue;

        seen = w->n_notes;
        again = w->now + LOOK_AGAIN;
        for (unsigned k = 0; k < MOVES_AT_ONCE && improve(p); k++)
            continue;
    }
}

void policy_planner_play(struct pw_world *w)
{
    struct planner p = {.w = w,
                        .now = zeroed(w->n_guests, sizeof *p.now),
                        .then = zeroed(w->n_guests, sizeof *p.then),
                        .best = zeroed(w->n_guests, sizeof *p.best),
                        .load = zeroed(w->s->n_hosts, sizeof *p.load),
                        .new_job = PW_NOWHERE};

    if (w->s->systems_place)
        w->placer = (struct pw_placer){place, &p};
    play(&p);
    w->placer = (struct pw_placer){0};
    free(p.now);
    free(p.then);
    free(p.best);
    free(p.load);
}
