/* Answers what-if questions. See plan.h. */
#include "policy/plan.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/amount.h"
#include "policy/host/host.h"
#include "policy/place/served.h"

#define USUAL_DEPARTURES 2 /* of a host that doesn't tell its own number */

/* ---- hosts as the policy sees them ---- */

static struct place_host after_moves(const struct plan_host *h)
{
    struct place_host x = h->is;

    x.load.lasting_pct += h->pct_after - h->is.load.demand_pct;
    x.load.demand_pct = h->pct_after;
    x.load.free_kb = h->free_after_kb > 0 ? (uint64_t)h->free_after_kb : 0;
    x.load.disk_free_kb = h->disk_after_kb;
    x.load.draining |= h->without;
    x.age = h->known ? 0 : VI_NEVER;
    return x;
}

static struct policy_needs needs_of(const struct plan_guest *g)
{
    return (struct policy_needs){
        .kb = g->extra_kb + (g->changed || g->kb > g->size_kb ? g->kb : g->size_kb), .pct = g->pct};
}

static double cost_of(const struct policy *p, const struct plan_guest *g)
{
    struct policy_pace pace = policy_pace(p, &g->uuid, NULL);

    return (policy_pace_seconds(&pace, g->size_kb, 0) * 0.5 + pace.pause_s) * (g->pct / 100 + 0.05);
}

/* ---- rules of environments ---- */

static struct policy_rules rules_of(const struct policy *p, const struct policy_plan *plan)
{
    if (plan->rules)
        return (struct policy_rules){.rule = plan->rules->rule,
                                     .n = plan->rules->n,
                                     .place = plan->place,
                                     .n_places = plan->n_guests};
    struct policy_rules r = {.place = plan->place, .n_places = plan->n_guests};
    r.rule = policy_rules_now(p, &r.n);
    return r;
}

static void take_place(struct policy_plan *plan, const struct plan_guest *g)
{
    static const struct vi_id elsewhere;
    struct policy_place *at = &plan->place[g - plan->guest];
    at->env = g->env;
    at->guest = g->uuid;
    at->host = g->host < PLAN_HOSTS ? plan->host[g->host].is.id : elsewhere;
    policy_rule_tag(&g->uuid, at->tag);
}

/* Describes a guest for the matcher, as its own host would. */
static struct place_guest describe(const struct policy *p, struct policy_plan *plan,
                                   const struct plan_guest *g)
{
    unsigned at = (unsigned)(g - plan->guest);
    struct place_guest asks = g->asks;

    asks.kb = needs_of(g).kb;
    asks.pct = g->pct;
    asks.env = g->env;
    memcpy(asks.tag, plan->place[at].tag, sizeof asks.tag);
    asks.rules = rules_of(p, plan);
    policy_add_limits(p, plan->host[g->host].is.load.capacity_pct, &asks);
    if (plan->exclusions)
        asks.n_exclusions = plan->exclusions(plan, at, &asks.exclusion);
    return asks;
}

/* Returns NULL, or why the guest stays where it is. */
static const char *kept_here(const struct policy *p, const struct policy_plan *plan,
                             const struct plan_guest *g, char text[POLICY_RULE_TEXT])
{
    struct policy_rules r = rules_of(p, plan);
    const struct policy_rule *rule;
    if (!g->movable || !g->running)
        return g->why[0] ? g->why : "it does not run";
    rule =
        policy_rule_pins(&r, &g->env, plan->place[g - plan->guest].tag, &plan->host[g->host].is.id);
    return rule ? policy_rule_text(rule, text) : NULL;
}

/* The guests that one evaluation of a drained host sends away, at most one to each host. They
 * arrive before the next. */
struct departures {
    unsigned n;
    struct plan_guest *guest[PLAN_HOSTS];
    unsigned to[PLAN_HOSTS];
};

/* Chooses another host as a drain does. `sent` is NULL if the guest's host isn't drained. */
static struct place_choice destination(const struct policy *p, struct policy_plan *plan,
                                       const struct plan_guest *g, bool crowds,
                                       const struct departures *sent)
{
    struct place_guest asks = describe(p, plan, g);

    asks.crowds = crowds;
    for (unsigned i = 0; i < plan->n_hosts; i++) {
        plan->after[i] = after_moves(&plan->host[i]);
        plan->after[i].load.draining |= i == g->host;
        if (sent) /* guests that are arriving now are there by the next evaluation */
            plan->after[i].load.arrivals = 0;
    }
    for (unsigned i = 0; sent && i < sent->n; i++) {
        plan->after[sent->to[i]].load.demand_pct += sent->guest[i]->pct;
        plan->after[sent->to[i]].load.arrivals = asks.arrivals_max;
    }
    return place_for_drain(&asks, plan->after, plan->n_hosts, true);
}

static void leave(struct policy_plan *plan, struct plan_guest *g)
{
    struct plan_host *from = &plan->host[g->host];
    from->free_after_kb += (int64_t)g->charged_kb;
    from->pct_after -= g->pct;
    from->guests_after--;
}

/* This host has measured only its own lines. Others are taken to be like the best of these. */
static struct policy_pace pace_of(const struct policy *p, const struct policy_plan *plan,
                                  const struct plan_guest *g, unsigned to)
{
    const struct vi_id *a = &plan->host[g->host].is.id, *b = &plan->host[to].is.id;
    const struct vi_id *other = vi_id_equal(a, &plan->self)   ? b
                                : vi_id_equal(b, &plan->self) ? a
                                                              : NULL;
    struct policy_pace pace = policy_pace(p, &g->uuid, other);

    pace.speed_measured &= other != NULL;
    return pace;
}

static bool move(const struct policy *p, struct policy_plan *plan, struct plan_guest *g,
                 unsigned to, bool makes_room)
{
    struct plan_host *there = &plan->host[to];
    struct policy_pace pace = pace_of(p, plan, g, to);
    struct plan_move *m;
    if (plan->n_moves >= PLAN_MOVES) {
        plan->cut = true;
        return false;
    }
    m = &plan->move[plan->n_moves++];
    *m = (struct plan_move){
        .guest = (unsigned)(g - plan->guest),
        .from = g->host,
        .to = to,
        .cost_s = cost_of(p, g),
        .carry_s = policy_pace_seconds(&pace, g->size_kb, g->disk_kb),
        .pace = pace,
        .makes_room = makes_room,
        .crowds = !served_fits(there->is.load.capacity_pct, there->pct_after, g->pct)};
    leave(plan, g);
    g->charged_kb = needs_of(g).kb;
    there->free_after_kb -= (int64_t)g->charged_kb;
    there->pct_after += g->pct;
    there->guests_after++;
    if (!vi_id_equal(&g->asks.standby, &there->is.id))
        there->disk_after_kb = vi_excess(there->disk_after_kb, g->asks.disk_kb);
    g->host = to;
    take_place(plan, g);
    return true;
}

static void stay(struct plan_guest *g, const char *why)
{
    g->stuck = true;
    if (why != g->why)
        snprintf(g->why, sizeof g->why, "%s", why);
}

/* Notes that the guest finds no place: for the obstacle if there is one, and else for `why`. */
static void no_place(struct plan_guest *g, const char *why, struct place_verdict obstacle)
{
    g->stuck = true;
    if (obstacle.rule)
        snprintf(g->why, sizeof g->why, "%.78s keeps it from where there is room",
                 RULE_TEXT_OF(obstacle.rule));
    else
        snprintf(g->why, sizeof g->why, "%s", obstacle.reason ? PLACE_TEXT_OF(obstacle) : why);
}

/* ---- an environment goes to another domain ---- */

static void send_away(struct policy_plan *plan)
{
    for (unsigned i = 0; i < plan->n_guests; i++) {
        struct plan_guest *g = &plan->guest[i];
        if (!g->leaves)
            continue;
        if (!g->movable || !g->running) {
            plan->pinned++;
            continue;
        }
        plan->leaving++;
        plan->leaving_kb += needs_of(g).kb;
        plan->leaving_pct += g->pct;
        leave(plan, g);
        g->host = PLAN_HOSTS;
        take_place(plan, g);
    }
}

/* ---- a host is short: one guest's going must solve it, the cheapest that has a place ---- */

static double unserved(double pct, double capacity)
{
    return pct > capacity ? pct - capacity : 0;
}

static bool solves(const struct plan_host *h, const struct plan_guest *g)
{
    uint64_t short_kb = h->free_after_kb < 0 ? (uint64_t)-h->free_after_kb : 0;
    if (g->charged_kb < short_kb)
        return false;
    return unserved(h->pct_after - g->pct, h->is.load.capacity_pct) <=
           unserved(h->pct_after, h->is.load.capacity_pct) * 0.5;
}

static bool is_short(const struct plan_host *h)
{
    return h->free_after_kb < 0 || h->pct_after > h->is.load.capacity_pct;
}

static void relieve(const struct policy *p, struct policy_plan *plan, struct plan_guest *hungry)
{
    unsigned at = hungry->host;
    struct plan_guest *best = NULL;
    unsigned to = PLAN_NOBODY;
    if (at >= PLAN_HOSTS || plan->host[at].without || !is_short(&plan->host[at]))
        return;
    for (unsigned i = 0; i < plan->n_guests; i++) {
        struct plan_guest *g = &plan->guest[i];
        char text[POLICY_RULE_TEXT];
        if (g->host != at || g->by_order || kept_here(p, plan, g, text) ||
            !solves(&plan->host[at], g) || (best && cost_of(p, g) >= cost_of(p, best)))
            continue;

        const struct place_host *there = destination(p, plan, g, false, NULL).host;
        if (there) {
            best = g;
            to = (unsigned)(there - plan->after);
        }
    }
    if (!best) {
        no_place(hungry,
                 "its host has no room for that, and migrating another guest would not help",
                 destination(p, plan, hungry, false, NULL).obstacle);
        return;
    }
    snprintf(best->why, sizeof best->why, "%s",
             best == hungry ? "its host has no room for that"
                            : "it makes room for the guest that grows");
    move(p, plan, best, to, false);
}

static void resize(const struct policy *p, struct policy_plan *plan)
{
    for (unsigned i = 0; i < plan->n_guests; i++)
        if (plan->guest[i].changed)
            relieve(p, plan, &plan->guest[i]);
}

/* ---- a host goes: as drain.c does it, some in each turn ---- */

static struct plan_guest *largest(struct policy_plan *plan, unsigned host, const bool *seen)
{
    struct plan_guest *best = NULL;
    for (unsigned i = 0; i < plan->n_guests; i++) {
        struct plan_guest *g = &plan->guest[i];
        if (g->host == host && !g->stuck && !seen[i] && (!best || g->size_kb > best->size_kb))
            best = g;
    }
    return best;
}

/* Plays one evaluation of a host that is drained. Returns false if no guest leaves. */
static bool evaluate(const struct policy *p, struct policy_plan *plan, unsigned host)
{
    bool seen[PLAN_GUESTS] = {false};
    struct departures sent = {0};
    unsigned told = plan->host[host].departures_most, most = told ? told : USUAL_DEPARTURES;
    struct plan_guest *g;

    while (sent.n < most && sent.n < PLAN_HOSTS && (g = largest(plan, host, seen))) {
        char text[POLICY_RULE_TEXT];
        const char *kept = kept_here(p, plan, g, text);

        seen[g - plan->guest] = true;
        if (kept) {
            stay(g, kept);
            continue;
        }

        struct place_choice c = destination(p, plan, g, false, &sent);
        bool crowds = !c.host && !c.busy;
        if (crowds)
            c = destination(p, plan, g, true, &sent);
        if (!c.host && !c.busy)
            no_place(g, "no other host has room for it", c.obstacle);
        if (!c.host)
            continue;

        snprintf(g->why, sizeof g->why, "its host is to be empty%s",
                 crowds ? ", and no host has free CPUs for it" : "");
        sent.guest[sent.n] = g;
        sent.to[sent.n++] = (unsigned)(c.host - plan->after);
    }

    for (unsigned i = 0; i < sent.n; i++)
        if (!move(p, plan, sent.guest[i], sent.to[i], false))
            return false;
    return sent.n > 0;
}

static void empty(const struct policy *p, struct policy_plan *plan)
{
    bool more = true;
    while (more) {
        more = false;
        for (unsigned i = 0; i < plan->n_hosts; i++)
            if (plan->host[i].without && plan->host[i].known)
                more |= evaluate(p, plan, i);
    }
}

/* ---- what would help who is stuck: small guests moved first, as envmove_plan() finds them ---- */

static unsigned bins_of(const struct policy *p, const struct policy_plan *plan,
                        struct envmove_bin *bins, unsigned *of)
{
    unsigned n = 0;
    for (unsigned i = 0; i < plan->n_hosts && n < ENVMOVE_HOSTS; i++) {
        const struct plan_host *h = &plan->host[i];
        struct envmove_bin *b = &bins[n];
        if (!h->known || h->without || h->is.load.draining)
            continue;
        memset(b, 0, sizeof *b);
        b->is = after_moves(h);
        b->arrivals = ENVMOVE_GUESTS;
        for (unsigned k = 0; k < plan->n_guests && b->n < ENVMOVE_SEEN; k++) {
            const struct plan_guest *g = &plan->guest[k];
            char text[POLICY_RULE_TEXT];
            if (g->host == i) /* guests that stay count for rules that keep guests apart */
                b->guest[b->n++] =
                    (struct envmove_guest){.uuid = g->uuid,
                                           .env = g->env,
                                           .kb = needs_of(g).kb,
                                           .size_kb = g->size_kb,
                                           .pct = g->pct,
                                           .movable = !g->changed && !kept_here(p, plan, g, text),
                                           .running = g->running};
        }
        of[n++] = i;
    }
    return n;
}

static struct plan_guest *guest_of(struct policy_plan *plan, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < plan->n_guests; i++)
        if (vi_id_equal(&plan->guest[i].uuid, uuid))
            return &plan->guest[i];
    return NULL;
}

/* A host tells the planner only of ENVMOVE_SEEN guests. Is each step allowed by the rules if its
 * other guests count, too? */
static bool allowed(const struct policy *p, struct policy_plan *plan,
                    const struct envmove_plan *found, struct plan_guest *const *of, unsigned n,
                    const unsigned *host_of)
{
    static struct policy_place before[PLAN_GUESTS];
    bool all = true;
    memcpy(before, plan->place, plan->n_guests * sizeof before[0]);
    for (unsigned i = 0; i < found->n_shifts + n; i++) {
        const struct plan_guest *g =
            i < found->n_shifts ? guest_of(plan, &found->shift[i].guest) : of[i - found->n_shifts];
        unsigned to =
            host_of[i < found->n_shifts ? found->shift[i].to : found->place[i - found->n_shifts]];
        if (!g)
            continue;

        struct place_guest asks = describe(p, plan, g);
        all &= !place_permits(&asks, &plan->host[to].is).reason;
        plan->place[g - plan->guest].host = plan->host[to].is.id;
    }
    memcpy(plan->place, before, plan->n_guests * sizeof before[0]);
    return all;
}

/* Returns whether the host wouldn't take the guest even if other guests made room. */
static bool is_excluded(struct place_guest asks, const struct place_host *h)
{
    asks.kb = 0;
    asks.crowds = true;
    asks.rules.n = 0; /* envmove_plan() applies them to the places that it finds */
    return place_is_lasting(place_filter(&asks, h).reason);
}

static void make_room(const struct policy *p, struct policy_plan *plan)
{
    static struct envmove_bin bins[ENVMOVE_HOSTS];
    static struct envmove_plan found;
    struct envmove_item items[ENVMOVE_GUESTS];
    struct plan_guest *of[ENVMOVE_GUESTS];
    struct policy_rules rules = rules_of(p, plan);
    unsigned host_of[ENVMOVE_HOSTS], n = 0, n_bins = bins_of(p, plan, bins, host_of);
    char why[ENVMOVE_WHY];
    for (unsigned i = 0; i < plan->n_guests; i++) {
        struct plan_guest *g = &plan->guest[i];
        char text[POLICY_RULE_TEXT];
        if (!g->stuck || kept_here(p, plan, g, text) || g->host >= PLAN_HOSTS ||
            !plan->host[g->host].without)
            continue;
        if (n == ENVMOVE_GUESTS)
            return;
        of[n] = g;
        items[n] = (struct envmove_item){g->uuid, g->env, needs_of(g).kb, .crowds = true};

        const struct place_guest asks = describe(p, plan, g);
        for (unsigned b = 0; b < n_bins; b++)
            items[n].is_barred[b] = is_excluded(asks, &bins[b].is);
        n++;
    }
    if (n == 0 || n_bins == 0 ||
        envmove_plan(&found, bins, n_bins, items, n, 8, &rules, why, sizeof why) ||
        !allowed(p, plan, &found, of, n, host_of))
        return;
    for (unsigned i = 0; i < found.n_shifts; i++) {
        struct plan_guest *g = guest_of(plan, &found.shift[i].guest);
        if (g && !move(p, plan, g, host_of[found.shift[i].to], true))
            return;
    }
    for (unsigned i = 0; i < n; i++)
        if (move(p, plan, of[i], host_of[found.place[i]], true))
            snprintf(of[i]->why, sizeof of[i]->why,
                     "there is room for it only after other guests have migrated");
}

/* ---- all together ---- */

/* If the question makes a guest larger, its host must provide that. */
static void take_in(struct policy_plan *plan, struct plan_guest *g)
{
    struct plan_host *h = &plan->host[g->host];
    take_place(plan, g);
    g->stuck = false;
    if (g->movable)
        g->why[0] = 0;
    g->charged_kb = g->size_kb;
    if (!g->changed)
        return;
    g->charged_kb = g->kb;
    h->free_after_kb += (int64_t)g->size_kb - (int64_t)g->kb;
    h->pct_after += g->pct - g->was_pct;
}

void policy_plan(const struct policy *p, struct policy_plan *plan)
{
    plan->n_moves = plan->leaving = plan->pinned = 0;
    plan->leaving_kb = 0;
    plan->leaving_pct = 0;
    plan->cut = false;
    for (unsigned i = 0; i < plan->n_hosts; i++) {
        plan->host[i].free_after_kb = (int64_t)plan->host[i].is.load.free_kb;
        plan->host[i].pct_after = plan->host[i].is.load.demand_pct;
        plan->host[i].disk_after_kb = plan->host[i].is.load.disk_free_kb;
        plan->host[i].guests_after = plan->host[i].is.load.guests;
    }
    for (unsigned i = 0; i < plan->n_guests; i++)
        take_in(plan, &plan->guest[i]);
    send_away(plan);
    resize(p, plan);
    empty(p, plan);
    make_room(p, plan);
}
