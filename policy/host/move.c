/* Decides which guest should leave when the host can't give its guests what they need. */
#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/host/cores.h"
#include "policy/host/job/gather.h"
#include "policy/host/job/speed.h"
#include "policy/host/payoff.h"
#include "policy/host/stranded.h"
#include "policy/host/visitors.h"

#define SOON (8 * VI_SEC) /* after a refusal that is no failure */
/* A host that shuts down has only minutes. */
#define RUSH_BACK_OFF (1 * VI_SEC)
/* A drain tries a guest that is too busy only rarely, because each try slows it for long. */
#define TOO_BUSY_BACK_OFF (5 * VI_MIN)
#define LEAVING_MOST      3 /* at the same time, if a shortage can't wait */
/* The longest wait for a leaving guest's memory. An undecided handover may hold it for hours. */
#define LINGERS_MOST VI_MIN
#define LEAST_PART   0.02 /* of a shortage; to solve less isn't worth a migration */
/* A host that uses less than this part of its CPU takes no precaution: its work may have ended. */
#define QUIET 0.5

/* ---- who may go ---- */

/* Does another guest of this environment leave already? An environment's migrations are counted one
 * by one (budget.c), and after each one it is decided whether another is needed. */
static bool another_leaves(const struct policy *p, const struct guest_state *g)
{
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && &p->guests[i] != g && p->guests[i].in.frozen &&
            vi_id_equal(&p->guests[i].in.env, &g->in.env))
            return true;
    return false;
}

const char *policy_stays(struct policy *p, vi_time now, const struct guest_state *g)
{
    const char *rule = policy_ruled_here(p, g);
    if (g->in.frozen)
        return "it is being moved";
    if (!g->in.movable || g->in.by_order)
        return g->in.why_not;
    if (rule)
        return rule;
    if (g->in.has_turn && !g->short_kb)
        return "its job takes turns, and only moves as a whole: see `violin queue`";
    if (g->in.pause_s > (double)(g->in.max_pause ? g->in.max_pause : p->cfg.max_pause) / 1e6)
        return "it would stand still for longer than `max-pause`";
    if (!g->measured)
        return "it has not been measured yet";
    if ((g->moved_at && now - g->moved_at < p->cfg.cooldown) ||
        (g->came_at && now - g->came_at < p->cfg.cooldown))
        return "it was moved a short while ago";
    if (now - g->seen_at < p->cfg.settle)
        return "it was started a short while ago";
    if (policy_pace(p, &g->in.uuid, NULL).too_busy)
        return "its last migration was given up less than an hour ago, because it would have stood "
               "still for too long";
    if (now < g->back_off_until)
        return g->asked_in_vain ? "the hosts that were asked had no room for it a short while ago"
                                : POLICY_HAS_FAILED;
    if (another_leaves(p, g))
        return "another guest of its environment is migrating";
    return policy_budget_refuses(p, now, &g->in.env);
}

bool policy_swaps(const struct guest_state *g, const struct vi_id *host)
{
    return !vi_id_is_zero(&g->in.swaps_with) && (!host || vi_id_equal(host, &g->in.swaps_with));
}

bool policy_receives(const struct guest_state *g, const struct vi_id *host)
{
    return !vi_id_is_zero(&g->in.receiver) && vi_id_equal(host, &g->in.receiver);
}

const struct vi_id *policy_only_to(const struct guest_state *g)
{
    return g->in.has_standby ? &g->in.swaps_with : NULL;
}

const char *policy_rather_stays(struct policy *p, vi_time now, const struct guest_state *g)
{
    const char *why = policy_stays(p, now, g);
    if (!why && g->in.has_standby && !policy_swaps(g, NULL))
        why = "it is protected, and its disks would have no standby copy while it migrates";
    if (!why && !g->short_kb && stranded_by_itself(g))
        why = "its own affinity holds it back";
    if (!why && payoff_disks_too_slow(p, g, NULL))
        why = POLICY_TOO_LONG;
    return why;
}

void policy_needs_of(const struct guest_state *g, struct policy_needs *n)
{
    n->kb = g->short_kb ? g->desired_kb : g->in.target_kb;
    if (n->kb < g->in.current_kb)
        n->kb = g->in.current_kb;
    if (n->kb < policy_minimum_kb(g))
        n->kb = policy_minimum_kb(g);
    n->kb += g->in.extra_kb;
    n->pct = g->demand_pct;
    n->crowds = false;
}

int policy_needs(const struct policy *p, const struct vi_id *guest, struct policy_needs *needs)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (!g)
        return VI_ENOTFOUND;
    if (g->awaited) { /* its memory wasn't measured here yet, so the caller's figure stays */
        needs->pct = g->demand_pct;
        return 0;
    }
    policy_needs_of(g, needs);
    return 0;
}

/* ---- which guest ---- */

static bool is_hungrier(const struct guest_state *g, const struct guest_state *than)
{
    if (g->is_visitor != than->is_visitor && g->short_ahead == than->short_ahead)
        return than->is_visitor;
    return g->short_ahead == than->short_ahead ? g->short_kb > than->short_kb : than->short_ahead;
}

struct guest_state *policy_hungriest(struct policy *p)
{
    struct guest_state *best = NULL;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (g->used && g->in.running && g->short_kb && (!best || is_hungrier(g, best)))
            best = g;
    }
    return best;
}

/* Returns how much a guest's leaving should relieve: everything that is unserved. If no single
 * guest is that large, it is what the largest relieves, to make few migrations rather than many. */
static double enough(struct policy *p, vi_time now, bool visitors)
{
    double most = 0;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && p->guests[i].in.running && p->guests[i].is_visitor == visitors &&
            !policy_rather_stays(p, now, &p->guests[i]))
            most = fmax(most, payoff_relief(p, &p->guests[i]));
    return most * 0.95;
}

/* Returns the part of the shortage that the guest's leaving solves, 0 … 1. */
static double solves(const struct policy *p, const struct guest_state *g,
                     const struct guest_state *hungry, double least)
{
    if (hungry)
        return payoff_memory_relief(g, hungry);
    return payoff_relief(p, g) > 0 ? payoff_relief(p, g) / fmax(payoff_relief(p, g), least) : 0;
}

void policy_refuse(struct policy *p, vi_time now, struct guest_state *g, const char *why)
{
    struct policy_decision *d =
        policy_decide(p, now, g, POLICY_REFUSE, "%s stays: %s", g->in.name, why);
    policy_note_obstacle(p, now, g, why);
    if (!d)
        return;
    policy_number(d, "short_mib", (double)g->short_kb / 1024);
    policy_number(d, "demand_pct", g->demand_pct);
    policy_number(d, "host_demand_pct", p->load.demand_pct);
    policy_number(d, "host_capacity_pct", policy_capacity(p));
    policy_say(p, d);
}

/* No host had room for it a moment ago, so other guests are tried first. */
static bool in_vain(const struct guest_state *g, vi_time now)
{
    return now < g->no_place_until;
}

static unsigned with_hope(struct policy_candidate *may, unsigned n, vi_time now)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < n; i++)
        if (!in_vain(may[i].g, now))
            kept++;
    if (kept == 0)
        return n;
    kept = 0;
    for (unsigned i = 0; i < n; i++)
        if (!in_vain(may[i].g, now))
            may[kept++] = may[i];
    return kept;
}

/* Returns the visitor, or else the own guest, that solves the shortage at the least cost, and for
 * which a migration pays. If the shortage lasts, a part of the solution will do: large guests may
 * fit nowhere. */
static struct guest_state *cheapest_of(struct policy *p, vi_time now, struct guest_state *hungry,
                                       bool visitors)
{
    struct policy_candidate may[POLICY_GUESTS];
    unsigned n = 0;
    double relieves = hungry ? 0 : enough(p, now, visitors);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        const char *why;
        bool is_asked = g->used && g->in.running && g->is_visitor == visitors;
        double c, part = is_asked ? solves(p, g, hungry, relieves) : 0;
        if (part < (policy_shortage_lasts(p) ? LEAST_PART : 1))
            continue;
        why = policy_rather_stays(p, now, g);
        c = payoff_cost(p, g);
        if (!why && payoff_gain(p, g, hungry) <= c)
            why = POLICY_TOO_DEAR;
        if (why) {
            if (g == hungry || (!hungry && g->short_cpu))
                policy_refuse(p, now, g, why);
            else
                policy_note_obstacle(p, now, g, why);
            continue;
        }
        may[n++] = (struct policy_candidate){g, c / part};
    }
    return policy_pick(p, may, with_hope(may, n, now));
}

static bool only_visitors_lack_cpu(const struct policy *p)
{
    bool any = false;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->used || !g->in.running || !g->short_cpu)
            continue;
        if (!g->is_visitor)
            return false;
        any = true;
    }
    return any;
}

/* An own guest never leaves for a visitor's sake. Visitors free memory first. They take next to no
 * CPU from own guests, so those that lack some have the first choice of other hosts. */
static struct guest_state *cheapest(struct policy *p, vi_time now, struct guest_state *hungry)
{
    bool is_for_visitors = hungry ? hungry->is_visitor : only_visitors_lack_cpu(p);
    bool visitors_first = hungry || is_for_visitors;
    struct guest_state *first = cheapest_of(p, now, hungry, visitors_first);

    if ((first && !in_vain(first, now)) || is_for_visitors)
        return first;

    struct guest_state *second = cheapest_of(p, now, hungry, !visitors_first);
    return second && (!first || !in_vain(second, now)) ? second : first;
}

/* Chooses a guest before there is a shortage. Of those for which a migration pays, it takes the one
 * with the greatest gain beyond its cost. So one guest goes, and not several after
 * each other that are each just enough for the moment. */
static struct guest_state *to_relieve(struct policy *p, vi_time now)
{
    struct guest_state *best = NULL;
    double most = 0, at_stake = payoff_at_stake(p);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        double net;
        if (!g->used || !g->in.running || at_stake <= payoff_precaution_cost(p, g))
            continue;
        net = payoff_precaution_gain(p, g) - payoff_precaution_cost(p, g);
        if (net > 0 && !policy_rather_stays(p, now, g) &&
            (!best || in_vain(g, now) < in_vain(best, now) ||
             (in_vain(g, now) == in_vain(best, now) && net > most))) {
            most = net;
            best = g;
        }
    }
    return best;
}

/* Looks for a host for the guest whose leaving pays most by the forecast. Returns whether hosts
 * were asked. */
static bool take_precaution(struct policy *p, vi_time now)
{
    struct guest_state *g =
        p->load.demand_pct < QUIET * policy_capacity(p) ? NULL : to_relieve(p, now);
    if (!g)
        return false;
    policy_probe_ahead(p, now, g);
    return p->choosing.active;
}

/* ---- when ---- */

static bool is_recent(vi_time at, vi_time now)
{
    return at && now - at < LINGERS_MOST;
}

/* A migrating guest holds its memory while it is suspended and while its domain is destroyed. And
 * the list may still have it when its migration has ended. */
static bool memory_comes_free(const struct policy *p, vi_time now)
{
    for (unsigned i = 0; i < p->top; i++) {
        const struct guest_state *g = &p->guests[i];
        if (g->used && g->in.frozen && is_recent(g->stopped_at, now))
            return true;
        if (g->used && g->moved_at > g->came_at && is_recent(g->moved_at, now))
            return true;
    }
    return is_recent(p->dying_since, now);
}

void policy_consider_move(struct policy *p, vi_time now)
{
    struct guest_state *hungry = policy_hungriest(p), *g;
    unsigned leaving = 0;
    bool cpu_short = policy_short_of_cpu(p);
    if (p->choosing.active) {
        if (now < p->choosing.until)
            return;
        policy_decide_move(p, now); /* decide with the answers that came */
        return;
    }
    p->leaving_pct = p->leaving_yields_pct = 0;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && p->guests[i].in.running) {
            leaving += p->guests[i].in.frozen;
            p->leaving_pct += p->guests[i].in.frozen ? p->guests[i].demand_pct : 0;
            p->leaving_yields_pct +=
                p->guests[i].in.frozen ? visitors_yielding_pct(&p->guests[i]) : 0;
        }
    if (p->emptying && !hungry && !cpu_short) {
        policy_consider_pack(p, now);
        return;
    }
    /* Wait for it, because its leaving may be enough. Only a quick move passes a long copy. */
    bool passes = leaving == 1 && p->leaving_for > p->cfg.horizon && hungry &&
                  !hungry->short_ahead && !hungry->in.frozen;
    if ((leaving && !passes) || (hungry && memory_comes_free(p, now))) {
        if (leaving >= LEAVING_MOST || !cpu_short || !policy_presses(p))
            return;
        hungry = NULL;
    }
    p->relieves = passes                          ? SHORTAGE_KINDS
                  : hungry && hungry->short_ahead ? SHORT_OF_HEADROOM
                                                  : SHORT_OF_MEMORY;
    g = hungry ? cheapest(p, now, hungry) : NULL;
    /* Memory that no migration frees must not keep the host from its other tasks. */
    if (hungry && !passes && (!g || in_vain(g, now)) && (cpu_short || hungry->short_ahead))
        hungry = NULL;
    if (!hungry) {
        p->relieves = cpu_short ? SHORT_OF_CPU : SHORT_OF_IO;
        g = cpu_short ? cheapest(p, now, NULL) : NULL;
    }
    /* The host isn't full yet, or no single guest solves the shortage now. */
    if (!g && !hungry && !leaving && !p->cfg.pack && take_precaution(p, now))
        return;
    if (g)
        policy_probe(p, now, g, hungry, policy_only_to(g), MOVE_FOR_SHORTAGE, "");
    else if (!hungry && !cpu_short) {
        policy_consider_mend(p, now);
        if (!p->choosing.active)
            policy_consider_io(p, now);
        if (!p->cfg.pack && !p->choosing.active)
            cores_consider(p, now);
        if (!p->cfg.pack && !p->choosing.active)
            speed_consider(p, now);
        if (!p->choosing.active)
            gather_consider(p, now);
        if (!p->choosing.active)
            policy_consider_gather(p, now);
        if (p->cfg.pack && !p->choosing.active)
            policy_consider_pack(p, now);
    }
}

void policy_set_frozen(struct guest_state *g, bool frozen)
{
    g->in.frozen = frozen;
    if (!frozen)
        g->going_to = g->drained_to = (struct vi_id){0};
}

void policy_moved(struct policy *p, vi_time now, const struct policy_event *ev)
{
    struct guest_state *g = policy_guest_find(p, &ev->guest);
    if (!g)
        return;
    policy_set_frozen(g, false);
    if (!ev->err) {
        g->moved_at = now;
        g->failures = 0;
        policy_budget_spent(p, now, &g->in.env, now);
        return;
    }
    if (g->failures < 8 && !ev->soon)
        g->failures++;
    vi_time rest =
        vi_backoff(g->failures, p->rush.until ? RUSH_BACK_OFF : POLICY_BACK_OFF, VI_NEVER);
    g->too_busy = ev->too_busy && p->load.draining && !p->rush.until;
    g->failed_limit = g->in.max_pause;
    if (g->too_busy)
        rest = vi_backoff(g->failures, TOO_BUSY_BACK_OFF, VI_HOUR);
    g->back_off_until = now + (ev->soon ? SOON : rest);
    g->asked_in_vain = false;
    struct policy_decision *d = policy_decide(p, now, g, POLICY_FAILED, "%s did not migrate: %s",
                                              g->in.name, ev->why ? ev->why : vi_strerror(ev->err));
    if (d) {
        policy_number(d, "failures", g->failures);
        policy_number(d, "again_in_s", (double)(g->back_off_until - now) / 1e6);
        if (!ev->told)
            policy_say(p, d);
    }
}
