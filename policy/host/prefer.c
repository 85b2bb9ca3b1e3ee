/* What is preferred if several choices are equally good: which guest migrates when a host is short,
 * to which host, and who migrates to be near guests that it talks with. Costs and loads that are
 * about equal count as equal. Then the environments' rules, their priorities and their guests'
 * traffic decide.
 *
 * Traffic is measured on the environment's Ethernet, as VNET does (Sundararaj, Gupta, Dinda,
 * "Increasing Application Performance in Virtual Environments through Run-Time Inference and
 * Adaptation", HPDC 2005). It decides between hosts whose utilisations are about equal.
 * It is a reason to migrate only if nothing is short and no rule is broken. The destination must be
 * about as utilised with the guest as this host, or less. And over the horizon it must save SAVES
 * times the bytes that the migration carries:
 *
 *     (bytes/s with guests there − bytes/s with guests here) × horizon > SAVES × (memory + disks)
 *
 * The conditions of other migrations apply, too: cool-down, no return, the environment's budget. Of
 * two guests that talk, the one with the lower id migrates, so that they never change places. The
 * other one does if the first hasn't come for 32 evaluations. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "policy/host/job/compare.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/payoff.h"

#define EQUAL_COST   1.5 /* costs up to this many times the least count as equal */
#define SAVES        3.0
#define GATHER_EVERY VI_MIN

/* ---- who talks with whom ---- */

void policy_take_talks(struct policy *p, const struct policy_snapshot *s)
{
    p->n_talks = s->n_talks < POLICY_TALKS ? s->n_talks : POLICY_TALKS;
    if (p->n_talks)
        memcpy(p->talks, s->talks, p->n_talks * sizeof p->talks[0]);
}

static const struct vi_id *other_of(const struct policy_talk *t, const struct guest_state *g)
{
    return vi_id_equal(&t->a, &g->in.uuid) ? &t->b : vi_id_equal(&t->b, &g->in.uuid) ? &t->a : NULL;
}

struct policy_traffic policy_traffic_of(const struct policy *p, const struct guest_state *g)
{
    struct policy_traffic t = {0};

    for (unsigned i = 0; i < p->n_talks; i++)
        if (other_of(&p->talks[i], g))
            t.with_guests += p->talks[i].bytes_s;
    t.all = fmax(t.with_guests, g->io.rate[IO_SENT] + g->io.rate[IO_RECEIVED]);
    return t;
}

struct policy_traffic policy_traffic(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    return g ? policy_traffic_of(p, g) : (struct policy_traffic){0};
}

double policy_talk_with(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host)
{
    double sum = 0;
    for (unsigned i = 0; i < p->n_talks; i++) {
        const struct policy_talk *t = &p->talks[i];
        const struct vi_id *with = other_of(t, g);
        const struct policy_place *q = with ? policy_place_of(p, with) : NULL;
        if (q && vi_id_equal(&q->host, host))
            sum += t->bytes_s;
    }
    return sum;
}

/* ---- which guest goes ---- */

/* Sorts guests whose migrations cost about the same. First comes the lower priority, then the guest
 * that leaves fewer companions behind, then the one that talks less with guests here, then the
 * cheaper one. */
static bool goes_before(const struct policy *p, const struct policy_candidate *a,
                        const struct policy_candidate *b)
{
    uint32_t pa = policy_priority_of(p, a->g), pb = policy_priority_of(p, b->g);
    unsigned ca = policy_companions(p, a->g, &p->self), cb = policy_companions(p, b->g, &p->self);
    double ta = job_talk_here(a->g), tb = job_talk_here(b->g);
    if (pa != pb)
        return pa < pb;
    if (ca != cb)
        return ca < cb;
    if (fabs(ta - tb) > JOB_TALKS)
        return ta < tb;
    return a->cost < b->cost;
}

struct guest_state *policy_pick(const struct policy *p, const struct policy_candidate *of,
                                unsigned n)
{
    const struct policy_candidate *best = NULL;
    double least = INFINITY;
    for (unsigned i = 0; i < n; i++)
        least = fmin(least, of[i].cost);
    for (unsigned i = 0; i < n; i++)
        if (of[i].cost <= EQUAL_COST * least && (!best || goes_before(p, &of[i], best)))
            best = &of[i];
    return best ? best->g : NULL;
}

/* ---- which host ---- */

unsigned policy_ask_first(const struct policy *p, const struct guest_state *g, const unsigned *fit,
                          unsigned n)
{
    unsigned best = n, companions = 0;
    double talk = JOB_TALKS;
    for (unsigned i = 0; i < n; i++) {
        const struct vi_id *host = &p->peers[fit[i]].id;
        unsigned c = policy_companions(p, g, host);
        double t = policy_talk_with(p, g, host);
        if (c < companions || (c == companions && t <= talk))
            continue;
        best = i;
        companions = c;
        talk = t > JOB_TALKS ? t : JOB_TALKS;
    }
    return best;
}

int policy_best_place(const struct choosing *c, char why[POLICY_RULE_TEXT])
{
    const struct place_best_offer best = place_best_offer(c->offer, c->n);
    if (!best.offer)
        return -1;

    bool talks = best.offer->talk >= JOB_TALKS;
    if (best.offer->companions)
        snprintf(why, POLICY_RULE_TEXT, "chosen: others that it should be together with are there");
    else if (talks && !best.is_least_utilised)
        snprintf(why, POLICY_RULE_TEXT, "chosen: the guest exchanges %.1f MB/s with guests there",
                 best.offer->talk / 1e6);
    else
        snprintf(why, POLICY_RULE_TEXT, "chosen: the least utilised of those asked%s",
                 talks ? ", and it talks with guests there" : "");
    return (int)(best.offer - c->offer);
}

/* ---- moved to whom it talks with ---- */

/* Is this the guest's strongest connection, and is it this guest that migrates for it? That is the
 * one with the lower id. */
static bool is_the_one(const struct policy *p, const struct guest_state *g,
                       const struct vi_id *host)
{
    const struct vi_id *with = NULL;
    double most = 0;
    for (unsigned i = 0; i < p->n_talks; i++) {
        const struct policy_talk *t = &p->talks[i];
        const struct vi_id *o = other_of(t, g);
        const struct policy_place *q = o ? policy_place_of(p, o) : NULL;
        if (q && vi_id_equal(&q->host, host) && t->bytes_s > most) {
            most = t->bytes_s;
            with = o;
        }
    }
    return with && vi_id_compare(&g->in.uuid, with) < 0;
}

static double saved(const struct policy *p, const struct guest_state *g, const struct vi_id *host)
{
    return (policy_talk_with(p, g, host) - job_talk_here(g)) * (double)p->cfg.horizon / 1e6;
}

static bool no_worse_there(const struct policy *p, const struct guest_state *g,
                           const struct place_host *q)
{
    struct policy_needs needs;
    policy_needs_of(g, &needs);
    return compare_pace(p, g, &q->load) >= SERVED_ENOUGH &&
           place_utilisation(&q->load, needs.kb, needs.pct) <=
               place_utilisation(&p->load, 0, 0) + PLACE_BAND;
}

/* Returns the host with guests that it talks with where most traffic would be saved, or NULL if it
 * isn't enough. */
static const struct place_host *better_place(struct policy *p, vi_time now,
                                             const struct guest_state *g, double *saves)
{
    const struct place_host *best = NULL, *peer;
    *saves = SAVES * 1024.0 * (double)(g->in.current_kb + payoff_copied_kb(g, NULL));
    for (unsigned i = 0; i < p->n_talks; i++) {
        const struct vi_id *with = other_of(&p->talks[i], g);
        const struct policy_place *q = with ? policy_place_of(p, with) : NULL;
        double s = q && !vi_id_equal(&q->host, &p->self) ? saved(p, g, &q->host) : 0;
        if (s <= *saves)
            continue;
        peer = policy_look_at(p, now, &q->host);
        if (!peer || !no_worse_there(p, g, peer) ||
            (g->in.has_standby && !policy_swaps(g, &peer->id)))
            continue;
        best = peer;
        *saves = s;
    }
    return best;
}

/* One of the two guests migrates. The other does only if the first hasn't come for so long that it
 * probably can't, for example because it is pinned. */
static bool its_turn(const struct policy *p, const struct guest_state *g,
                     const struct place_host *to)
{
    return is_the_one(p, g, &to->id) ? policy_k_of_n(p, g->apart) : g->apart == UINT32_MAX;
}

void policy_consider_gather(struct policy *p, vi_time now)
{
    struct guest_state *who = NULL;
    struct vi_id to = {{0}};
    double most = 0;
    char text[POLICY_RULE_TEXT];
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        const struct place_host *best;
        double saves;
        if (!g->used || !g->in.running)
            continue;
        best = better_place(p, now, g, &saves);
        g->apart = (g->apart << 1) | (best != NULL);
        if (best && its_turn(p, g, best) && saves > most && !policy_rather_stays(p, now, g)) {
            most = saves;
            who = g;
            to = best->id;
        }
    }
    if (!who || (p->gathered_at && now - p->gathered_at < GATHER_EVERY))
        return;
    p->gathered_at = now;
    snprintf(text, sizeof text, "its traffic: %.1f MB/s with guests there",
             policy_talk_with(p, who, &to) / 1e6);
    policy_probe(p, now, who, NULL, &to, MOVE_FOR_TRAFFIC, text);
}
