/* See job.h. */
#include "policy/host/job/job.h"

#include <math.h>

#include "policy/host/job/capacity.h"
#include "policy/place/served.h"
#include "policy/host/visitors.h"

#define BUSY    0.5
#define WAITING 0.2 /* of its vCPUs; a guest that wants less isn't taken for a rank that waits */
/* Ranks that are parted wait longer for each message, however small it is. */
#define LEAST_PARTING_LOSS 0.01
#define ETHERNET_BYTES_S   400e6 /* between two hosts (`make bench-overlay`) */

bool job_is_busy(const struct guest_state *g)
{
    return g->demand_pct >= BUSY * 100 * g->in.vcpus;
}

static bool runs(const struct guest_state *g)
{
    return g->used && g->in.running;
}

static bool is_sibling(const struct guest_state *o, const struct guest_state *g)
{
    return runs(o) && vi_id_equal(&o->in.env, &g->in.env);
}

/* ---- the environment's other hosts ---- */

struct elsewhere {
    double slowest;   /* INFINITY: no host is known */
    unsigned as_slow; /* guests on hosts that serve no better than this one */
};

static struct elsewhere look_elsewhere(const struct policy *p, const struct guest_state *g,
                                       double here)
{
    const struct vi_id *env = &g->in.env;
    struct elsewhere e = {.slowest = INFINITY};
    struct place_host q;

    for (const struct policy_place *at = p->places; at < p->places + p->n_places; at++) {
        if (!p->cfg.peer || !vi_id_equal(&at->env, env) || vi_id_equal(&at->host, &p->self) ||
            !p->cfg.peer(p->cfg.peers_arg, p->room_at, &at->host, &q))
            continue;

        double part = visitors_served_now(g, q.load.capacity_pct, &q.load);
        e.slowest = fmin(e.slowest, part);
        e.as_slow += SERVED_ENOUGH * part <= here;
    }
    return e;
}

static bool is_first_of_its_env(const struct policy *p, const struct guest_state *g)
{
    for (const struct guest_state *o = p->guests; o < g; o++)
        if (is_sibling(o, g))
            return false;
    return runs(g);
}

/* ---- measuring ---- */

/* Pairs are only counted while they are apart. Of the others the interfaces tell an upper bound: a
 * guest exchanges no more with its busy neighbours than these send and receive. Returns how many
 * of the environment's guests here are ranks. */
static unsigned find_ranks(struct policy *p, struct guest_state *first)
{
    double all_uncounted = 0;
    unsigned ranks = 0;

    for (struct guest_state *g = first; g < p->guests + p->top; g++)
        if (is_sibling(g, first) && job_is_busy(g))
            all_uncounted += g->job.traffic.all - g->job.traffic.with_guests;

    for (struct guest_state *g = first; g < p->guests + p->top; g++) {
        if (!is_sibling(g, first))
            continue;

        double own = job_is_busy(g) ? g->job.traffic.all - g->job.traffic.with_guests : 0;
        g->job.talk_here = policy_talk_with(p, g, &p->self) + fmin(own, all_uncounted - own);
        g->job.is_rank =
            job_is_busy(g) && fmax(g->job.traffic.with_guests, g->job.talk_here) >= JOB_TALKS;
        ranks += g->job.is_rank;
    }
    return ranks;
}

/* The job gains when all its slowest ranks do, so each of them earns a part of the others' gain. */
static void measure_env(struct policy *p, struct guest_state *first)
{
    unsigned ranks = find_ranks(p, first), others_here = 0;
    if (!ranks)
        return;

    double here = visitors_served_now(first, capacity_obtainable(p), &p->load);
    struct elsewhere e = look_elsewhere(p, first, here);
    for (const struct guest_state *g = first; g < p->guests + p->top; g++)
        others_here += is_sibling(g, first) && !g->job.is_rank;

    unsigned guests =
        (unsigned)fmax(ranks, (double)policy_guests_of(p, &first->in.env) - others_here);
    bool holds_it_back = here < SERVED_ENOUGH && e.slowest >= SERVED_ENOUGH * here;
    for (struct guest_state *g = first; g < p->guests + p->top; g++)
        if (is_sibling(g, first) && g->job.is_rank) {
            g->job.guests = guests;
            g->job.slowest_elsewhere = e.slowest;
            g->job.leverage = holds_it_back ? fmax(1, (double)guests / (ranks + e.as_slow)) : 1;
        }
}

void job_measure(struct policy *p)
{
    bool any_talk = false;

    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        g->job = (struct guest_job){.guests = 1, .leverage = 1, .slowest_elsewhere = INFINITY};
        if (runs(g))
            g->job.traffic = policy_traffic_of(p, g);
        any_talk |= g->job.traffic.all > 0;
    }
    for (struct guest_state *g = p->guests; any_talk && g < p->guests + p->top; g++)
        if (is_first_of_its_env(p, g))
            measure_env(p, g);
}

/* ---- questions ---- */

double job_talk_here(const struct guest_state *g)
{
    return g->job.talk_here;
}

/* A guest that has come since the last full evaluation has only zeros. */
unsigned job_guests(const struct guest_state *g)
{
    return g->job.is_rank ? g->job.guests : 1;
}

double job_leverage(const struct guest_state *g)
{
    return g->job.is_rank ? g->job.leverage : 1;
}

double job_slowest_elsewhere(const struct guest_state *g)
{
    return g->job.is_rank ? g->job.slowest_elsewhere : INFINITY;
}

/* Sending and receiving go on at the same time. */
static double time_on_the_network(double bytes_s)
{
    return fmin(1, bytes_s / 2 / ETHERNET_BYTES_S);
}

/* A host's ranks wait for all that crosses its link. */
double job_network_loss(const struct policy *p, const struct guest_state *g)
{
    double bytes_s = 0;

    for (const struct guest_state *o = p->guests; g->job.is_rank && o < p->guests + p->top; o++)
        if (is_sibling(o, g))
            bytes_s += o->job.traffic.with_guests - policy_talk_with(p, o, &p->self);
    return time_on_the_network(bytes_s);
}

double job_parting_loss(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host)
{
    double more = g->job.is_rank ? g->job.talk_here - policy_talk_with(p, g, host) : 0;

    return more < JOB_TALKS ? 0 : fmax(LEAST_PARTING_LOSS, time_on_the_network(more));
}

static double held_back_pct(const struct policy *p, const struct guest_state *first)
{
    double slowest = fmin(1, look_elsewhere(p, first, 0).slowest), sum = 0;

    for (const struct guest_state *g = first; g < p->guests + p->top; g++) {
        double most_pct = policy_capped(100.0 * g->in.vcpus, g->in.cap);

        if (is_sibling(g, first) && g->demand_pct >= WAITING * most_pct && g->demand_pct < most_pct)
            sum += fmin(most_pct, g->demand_pct / slowest) - g->demand_pct;
    }
    return sum;
}

double job_held_back_pct(const struct policy *p)
{
    double sum = 0;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        sum += is_first_of_its_env(p, g) ? held_back_pct(p, g) : 0;
    return sum;
}

/* A cluster's head is idle beside its nodes. */
bool job_is_mostly_busy(const struct policy *p, const struct vi_id *env)
{
    unsigned guests = 0, busy = 0;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        if (runs(g) && vi_id_equal(&g->in.env, env)) {
            guests++;
            busy += job_is_busy(g);
        }
    return busy && 2 * busy >= guests;
}
