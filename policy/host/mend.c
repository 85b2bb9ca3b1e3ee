/* The environments' rules, as far as this host is concerned. It takes them from each snapshot,
 * answers questions about them, and mends rules that are broken, for example because a guest was
 * started by hand on the wrong host.
 *
 * A rule is mended when nothing is short, and if it was broken in k of n evaluations. Each host
 * migrates one guest a minute for this. The conditions of any other migration apply: settling time,
 * cool-down, the environment's budget, and room at the destination. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "policy/host/internal.h"

#define MEND_EVERY VI_MIN
/* An idle host takes any guest, unless it has less than this part of the present host's CPUs. */
#define SMALLER 0.9

static void view_of(const struct policy *p, struct policy_rules *v)
{
    v->rule = p->rules;
    v->n = p->n_rules;
    v->place = p->places;
    v->n_places = p->n_places;
}

/* If a guest is reported in two places, the one that was reported first comes first. */
static int by_guest(const void *x, const void *y)
{
    const struct policy_place *a = *(const struct policy_place *const *)x,
                              *b = *(const struct policy_place *const *)y;
    int c = vi_id_compare(&a->guest, &b->guest);
    return c ? c : a < b ? -1 : a > b;
}

static void sort_places(struct policy *p)
{
    for (unsigned i = 0; i < p->n_places; i++)
        p->by_guest[i] = &p->places[i];
    if (p->n_places)
        qsort(p->by_guest, p->n_places, sizeof p->by_guest[0], by_guest);
}

const struct policy_place *policy_place_of(const struct policy *p, const struct vi_id *guest)
{
    unsigned low = 0, high = p->n_places;
    while (low < high) { /* find the first that isn't before it */
        unsigned mid = low + (high - low) / 2;
        if (vi_id_compare(&p->by_guest[mid]->guest, guest) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low < p->n_places && vi_id_equal(&p->by_guest[low]->guest, guest) ? p->by_guest[low]
                                                                             : NULL;
}

unsigned policy_guests_of(const struct policy *p, const struct vi_id *env)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->n_places; i++)
        n += vi_id_equal(&p->places[i].env, env);
    return n;
}

void policy_take_rules(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    struct policy_rules v;
    policy_take_talks(p, s);
    policy_budget_watch(p, now, &s->rules);
    p->self = s->self;
    p->n_rules = s->rules.n < POLICY_RULES ? s->rules.n : POLICY_RULES;
    if (p->n_rules)
        memcpy(p->rules, s->rules.rule, p->n_rules * sizeof p->rules[0]);
    p->n_places = s->rules.n_places < POLICY_PLACES ? s->rules.n_places : POLICY_PLACES;
    if (p->n_places)
        memcpy(p->places, s->rules.place, p->n_places * sizeof p->places[0]);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        struct policy_place *here = &p->places[p->n_places];
        if (!g->used || g->awaited)
            continue;
        memset(here, 0, sizeof *here);
        here->env = g->in.env;
        here->guest = g->in.uuid;
        here->host = p->self;
        memcpy(here->tag, g->tag, sizeof here->tag);
        p->n_places++;
    }
    sort_places(p);
    view_of(p, &v);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        struct vi_id to;
        g->broken <<= 1;
        if (g->used && p->n_rules)
            g->broken |= policy_rule_broken(&v, &g->in.env, g->tag, &p->self, &to) != NULL;
    }
}

void policy_add_limits(const struct policy *p, double capacity_pct, struct place_guest *g)
{
    g->least_pct = fmin(g->pct, SMALLER * capacity_pct);
    g->arrivals_max = p->cfg.arrivals_max;
}

struct place_guest policy_describe(const struct policy *p, const struct guest_state *g,
                                   const struct policy_needs *needs)
{
    struct place_guest asks = {.kb = needs->kb,
                               .vcpus = g->in.vcpus,
                               .disk_kb = g->in.space_kb,
                               .pct = needs->pct,
                               .lasting_pct = g->lasting_pct,
                               .variance = g->lasting_var,
                               .crowds = needs->crowds,
                               .is_visitor = g->is_visitor,
                               .standby = g->in.swaps_with,
                               .receiver = g->in.receiver,
                               .env = g->in.env};

    policy_add_limits(p, policy_capacity(p), &asks);
    memcpy(asks.tag, g->tag, sizeof asks.tag);
    view_of(p, &asks.rules);
    if (p->cfg.exclusions)
        asks.n_exclusions = p->cfg.exclusions(p->cfg.peers_arg, &g->in.uuid, &asks.exclusion);
    return asks;
}

struct place_guest policy_asks(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    struct policy_needs needs;
    if (!g)
        return (struct place_guest){0};

    policy_needs_of(g, &needs);
    return policy_describe(p, g, &needs);
}

const char *policy_ruled_here(struct policy *p, const struct guest_state *g)
{
    const struct policy_rule *rule;
    struct policy_rules v;
    view_of(p, &v);
    rule = policy_rule_pins(&v, &g->in.env, g->tag, &p->self);
    return rule ? policy_rule_text(rule, p->rule_text) : NULL;
}

unsigned policy_companions(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host)
{
    struct policy_rules v;
    view_of(p, &v);
    return policy_rule_companions(&v, &g->in.env, g->tag, host);
}

/* Returns the smallest guest that may go, because it costs least. */
static struct guest_state *to_mend(struct policy *p, vi_time now)
{
    struct guest_state *best = NULL;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        const char *why;
        if (!g->used || !g->in.running || !policy_k_of_n(p, g->broken))
            continue;
        why = policy_stays(p, now, g);
        if (why)
            policy_refuse(p, now, g, why);
        else if (!best || g->in.current_kb + g->in.disk_kb < best->in.current_kb + best->in.disk_kb)
            best = g;
    }
    return best;
}

void policy_consider_mend(struct policy *p, vi_time now)
{
    const struct policy_rule *rule;
    struct guest_state *g;
    struct policy_rules v;
    struct vi_id to;
    if (p->n_rules == 0 || (p->mended_at && now - p->mended_at < MEND_EVERY))
        return;
    g = to_mend(p, now);
    if (!g)
        return;
    view_of(p, &v);
    rule = policy_rule_broken(&v, &g->in.env, g->tag, &p->self, &to);
    if (!rule)
        return; /* the rule isn't broken at this moment */
    p->mended_at = now;
    policy_probe(p, now, g, NULL, vi_id_is_zero(&to) ? NULL : &to,
                 rule->kind == POLICY_RULE_TOGETHER ? MOVE_FOR_TOGETHER : MOVE_FOR_RULE,
                 RULE_TEXT_OF(rule));
}
