/* Keeps the books of the host's memory, and gives more to guests that need it and have no agent.
 * grow.c serves the others, and lend.c finds the memory. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "policy/host/internal.h"

#define AHEAD     VI_MIN /* memory for a guest's growth is reserved this long in advance */
#define FOLLOW    12     /* a balloon is stuck after this many evaluations without progress */
#define STUCK_FOR (10 * VI_MIN)
/* if the hypervisor doesn't accept a target, it is set again after this time */
#define ASK_AGAIN VI_MIN
#define CRAMPED   0.95 /* of its maximum */
#define MIB(kb)   ((double)(kb) / 1024.0)

static uint64_t charged(const struct guest_state *g)
{
    return vi_greater(vi_greater(g->in.current_kb, g->in.target_kb), g->reached_kb);
}

uint64_t policy_peak_kb(const struct guest_state *g)
{
    uint64_t m = g->used_kb;
    for (unsigned i = 0; i < g->peaks; i++)
        if (g->peak[i] > m)
            m = g->peak[i];
    return m;
}

/* Returns how many evaluations ago the first one that counts was out of range, this one
 * included. */
static double evaluations_since(const struct policy *p, uint32_t bits)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->cfg.of; i++)
        if (bits >> i & 1U)
            n = i + 1;
    return n;
}

/* The same target was set a short while ago, but the hypervisor still has another one: it refuses
 * this one. */
static bool in_vain(const struct policy *p, const struct guest_state *g, vi_time now, uint64_t kb)
{
    bool bursts = policy_has_agent(g) && (g->in.pressure.rise_kb > STEP_KB || p->awaits_memory);
    return g->asked_kb == kb && g->in.target_kb != kb && g->asked_at &&
           now - g->asked_at < (bursts ? VI_SEC : ASK_AGAIN);
}

static void say_target(struct policy *p, vi_time now, struct guest_state *g, uint64_t kb,
                       const char *why)
{
    uint64_t from = g->said_kb ? g->said_kb : g->in.target_kb;
    enum policy_decision_kind kind = kb > from ? POLICY_GROW : POLICY_SHRINK;
    uint64_t has = policy_has_agent(g) ? g->in.target_kb : g->in.current_kb;
    double u = has ? (double)g->used_kb / (double)has : 0;
    struct policy_decision *d;
    char uses[64] = "";
    g->said_kb = 0;
    if (kb == from)
        return;
    if (g->report_good)
        snprintf(uses, sizeof uses, ", it uses %.0f MiB (%.0f %%)", MIB(g->used_kb), u * 100);
    d = policy_decide(p, now, g, kind, "%s: memory %.0f → %.0f MiB%s%s", g->in.name, MIB(from),
                      MIB(kb), uses, why);
    if (d) {
        policy_number(d, "before_mib", MIB(from));
        policy_number(d, "after_mib", MIB(kb));
        policy_number(d, "used_mib", MIB(g->used_kb));
        policy_number(d, "peak_mib", MIB(policy_peak_kb(g)));
        policy_number(d, "utilisation", u);
        policy_number(d, "maximum_mib", MIB(g->in.max_kb));
        policy_number(d, "evaluations", evaluations_since(p, g->mem_above));
        policy_say(p, d);
    }
}

/* A burst takes many steps. The first is told at once, and the others as one. */
static void say_the_rest(struct policy *p, vi_time now, struct guest_state *g)
{
    if (g->said_kb)
        say_target(p, now, g, g->asked_kb, g->unsaid);
}

void policy_set_target(struct policy *p, vi_time now, struct guest_state *g, uint64_t kb,
                       const char *why)
{
    if (in_vain(p, g, now, kb))
        return;

    /* It comes first, because a decision is written to the disk. */
    struct policy_effect *fx = policy_acts(p) ? policy_push(p, POLICY_FX_MEMORY) : NULL;
    bool goes_on =
        g->asked_at > p->evaluated_at && (kb < g->in.target_kb) == (g->shrunk_at == g->asked_at);
    if (fx && goes_on && policy_has_agent(g)) {
        g->said_kb = g->said_kb ? g->said_kb : g->in.target_kb;
        g->unsaid = why;
    } else {
        say_the_rest(p, now, g);
        say_target(p, now, g, kb, why);
    }
    if (!fx)
        return;
    fx->guest = g->in.uuid;
    fx->domid = g->in.domid;
    fx->kb = kb;
    g->asked_kb = kb;
    g->asked_at = now;
    if (g->in.current_kb <= g->in.target_kb + STEP_KB)
        g->gave_at = now;
    if (g->in.target_kb > vi_greater(kb, g->in.current_kb + STEP_KB)) {
        g->reached_kb = charged(g);
        g->lowered_at = now;
    }
    if (kb <= g->in.target_kb)
        g->shrunk_at = now;
    g->in.target_kb = kb;
}

/* A guest that needed more gives nothing up for a whole window. */
static void grow_to(struct policy *p, vi_time now, struct guest_state *g, uint64_t kb)
{
    policy_set_target(p, now, g, kb, "");
    if (g->in.target_kb != kb)
        return;
    g->mem_above = 0;
    g->n_rising = 0; /* or one jump would pass for a trend, and have as much again reclaimed */
    g->grown_at = now;
}

/* ---- balloons that don't follow ---- */

/* Notices a balloon after FOLLOW evaluations without progress toward the same target. That is
 * reported once. The guest gets no new target until STUCK_FOR is over. Meanwhile it is charged for
 * memory beyond its target, and also for memory that it was given and didn't take, so neither
 * counts as free. */
static void watch_balloon(struct policy *p, vi_time now, struct guest_state *g)
{
    uint64_t has = g->in.current_kb, target = g->in.target_kb,
             behind = has > target ? has - target : target - has;
    uint64_t near = target / 32 > 2 * STEP_KB ? target / 32 : 2 * STEP_KB;
    struct policy_decision *d;
    if (behind <= near || g->in.frozen || !g->in.running || target != g->follow_kb ||
        (g->stuck && now - g->stuck_at >= STUCK_FOR)) {
        g->stuck = g->stuck && behind > near && now - g->stuck_at < STUCK_FOR;
        g->follow_kb = target;
        g->behind_kb = behind;
        g->follow_since = 0;
        return;
    }
    if (behind + STEP_KB <= g->behind_kb) {
        g->behind_kb = behind;
        g->follow_since = 0;
        g->stuck = false;
        return;
    }
    if (g->stuck || ++g->follow_since < FOLLOW)
        return;
    g->stuck = true;
    g->stuck_at = now;
    d = policy_decide(p, now, g, POLICY_STUCK,
                      "%s: its balloon does not follow: it has %.0f MiB, and should have %.0f",
                      g->in.name, MIB(has), MIB(target));
    if (!d)
        return;
    policy_number(d, "has_mib", MIB(has));
    policy_number(d, "target_mib", MIB(target));
    policy_number(d, "evaluations", g->follow_since);
    policy_say(p, d);
}

/* If the guest swaps while its balloon still gives memory back, it keeps what it has left. */
static void stop_shrinking(struct policy *p, vi_time now, struct guest_state *g)
{
    bool swaps = g->in.report && !policy_has_agent(g) && g->in.swap_kb > g->swap_was_kb;
    g->swap_was_kb = g->in.swap_kb;
    if (!swaps || g->in.frozen || g->stuck || g->in.target_kb + STEP_KB > g->in.current_kb ||
        !g->shrunk_at)
        return;
    p->undoing = policy_undoes(p) && g->in.target_kb == g->asked_kb;
    grow_to(p, now, g, g->in.current_kb);
    p->undoing = false;
}

/* ---- growing ---- */

static uint64_t next_size(const struct guest_state *g)
{
    uint64_t want = 2 * g->in.current_kb;
    return want < g->in.max_kb ? want : g->in.max_kb;
}

static void remember_rise(struct guest_state *g)
{
    if (!g->report_good)
        return;
    memmove(g->rising + 1, g->rising, sizeof g->rising - sizeof g->rising[0]);
    g->rising[0] = g->used_kb;
    if (g->n_rising < RISING)
        g->n_rising++;
}

/* Returns the memory that the guest will use after AHEAD if its use goes on growing. It extends the
 * line through the oldest and the latest of RISING evaluations. */
static double expected_use(const struct policy *p, const struct guest_state *g)
{
    double was, is = (double)g->used_kb, span;
    if (g->n_rising < 2)
        return is;
    was = (double)g->rising[g->n_rising - 1];
    span = (double)(g->n_rising - 1) * (double)p->cfg.period;
    return is > was ? is + (is - was) * (double)AHEAD / span : is;
}

/* Returns how much a guest will soon need: its next growth, if one evaluation found it above its
 * range, or if it will be there within AHEAD. This memory isn't offered to balancing and
 * leases, but the guests that are here may have it. */
static uint64_t growth_ahead(const struct policy *p, const struct guest_state *g)
{
    uint64_t want = next_size(g);
    if (!g->used || !g->in.running || !g->report_good || g->in.frozen || g->stuck ||
        policy_has_agent(g) || want <= g->in.target_kb)
        return 0;

    bool will_be_above = evidence_of_need(p, p->evaluated_at, g) &&
                         expected_use(p, g) > p->cfg.range_high * (double)g->in.target_kb;
    return g->mem_above & 1U || will_be_above ? want - g->in.target_kb : 0;
}

/* Returns the least growth that brings the guest back into its range. It has priority over other
 * guests' doubling. */
static uint64_t least_more(const struct policy *p, const struct guest_state *g)
{
    uint64_t kb = (uint64_t)((double)g->used_kb / p->cfg.range_high) + 1, want = next_size(g);
    kb = kb < want ? kb : want;
    return kb > g->in.target_kb ? kb - g->in.target_kb : 0;
}

struct hungry {
    struct guest_state *g;
    uint32_t priority;
};

static bool has_lent(const struct guest_state *g)
{
    return g->in.target_kb + STEP_KB < g->in.own_kb;
}

/* Guests that have lent come first. Then it sorts by priority, the higher first, and then by
 * utilisation, the higher first. */
static int by_need(const void *a, const void *b)
{
    const struct hungry *s = a, *t = b;
    const struct guest_state *x = s->g, *y = t->g;
    double ux = (double)x->used_kb / (double)x->in.current_kb,
           uy = (double)y->used_kb / (double)y->in.current_kb;
    if (has_lent(x) != has_lent(y))
        return has_lent(x) ? -1 : 1;
    if (s->priority != t->priority)
        return s->priority > t->priority ? -1 : 1;
    return ux > uy ? -1 : ux < uy ? 1 : vi_id_compare(&x->in.uuid, &y->in.uuid);
}

static uint64_t positive(int64_t kb)
{
    return kb > 0 ? (uint64_t)kb : 0;
}

static uint64_t charged_in_all(const struct policy *p, const struct policy_snapshot *s)
{
    uint64_t kb = s->dom0_kb + s->held_kb;
    for (unsigned i = 0; i < p->top; i++)
        kb += p->guests[i].seen ? charged(&p->guests[i]) : 0;
    return kb;
}

static int64_t free_by_book(const struct policy *p, const struct policy_snapshot *s)
{
    return (int64_t)(s->total_kb - charged_in_all(p, s));
}

static int64_t free_in_fact(const struct policy *p, const struct policy_snapshot *s)
{
    int64_t kb = (int64_t)(s->free_kb - s->held_kb);
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        if (g->seen)
            kb -= (int64_t)(charged(g) - g->in.current_kb); /* given, but not taken yet */
    return kb;
}

/* Returns what may be given; less than 0 if more is promised than there is. */
static int64_t spare(const struct policy *p, const struct policy_snapshot *s)
{
    int64_t book = free_by_book(p, s), real = free_in_fact(p, s);
    return (book < real ? book : real) - (int64_t)(p->cfg.reserve_kb + s->reserved_kb);
}

/* Growth leaves the page tables of guests that come, or it would be taken back at once. */
static int64_t spare_for_growth(const struct policy *p, const struct policy_snapshot *s)
{
    return spare(p, s) - (int64_t)s->reserved_kb / TABLES;
}

/* A dying domain is in no list, but its pages aren't free yet. */
static void note_teardown(struct policy *p, const struct policy_snapshot *s)
{
    uint64_t missing = s->held_kb ? positive(free_by_book(p, s) - free_in_fact(p, s)) : 0;
    p->teardown_kb = (int64_t)(missing < s->held_kb ? missing : s->held_kb);
}

void policy_say_short(struct policy *p, vi_time now, struct guest_state *g)
{
    struct policy_decision *d =
        policy_decide(p, now, g, POLICY_SHORT, "%s wants %.0f MiB more than this host has left",
                      g->in.name, MIB(g->short_kb));
    if (!d)
        return;
    policy_number(d, "short_mib", MIB(g->short_kb));
    policy_number(d, "used_mib", MIB(g->used_kb));
    policy_number(d, "has_mib", MIB(g->in.current_kb));
    policy_number(d, "desired_mib", MIB(g->desired_kb));
    policy_say(p, d);
}

/* Returns what the guest should have had when it was above its range and the host could only give a
 * part. That part doesn't end the shortage. Otherwise the guest would soon be short again, with no
 * time left to help it. It ends when the guest uses so little that its memory of that time would
 * put it in the middle of the range, or when its use has become steady. */
static uint64_t still_wanted(const struct policy *p, vi_time now, struct guest_state *g)
{
    double mid = (p->cfg.range_low + p->cfg.range_high) / 2;
    if (g->wanted_kb <= g->in.target_kb + STEP_KB || !evidence_of_need(p, now, g) ||
        (double)g->used_kb < mid * (double)g->wanted_kb / 2)
        g->wanted_kb = 0;
    return g->wanted_kb;
}

/* Returns what the guest should have now: its next size if it is above its range, and at least what
 * it didn't get earlier. */
static uint64_t wanted(const struct policy *p, const struct guest_state *g)
{
    uint64_t want = policy_k_of_n(p, g->mem_above) ? next_size(g) : 0;
    if (want < g->wanted_kb)
        want = g->wanted_kb;
    return want < g->in.max_kb ? want : g->in.max_kb;
}

/* Gives memory to guests above their range, in this order. Each gets all that it wants, except what
 * is needed to bring the following ones back into their ranges. */
static void grow(struct policy *p, vi_time now, struct hungry *over, unsigned n, uint64_t left)
{
    uint64_t later = 0, kept = failover_kept_kb(p, now);
    for (unsigned i = 0; i < n; i++)
        later += least_more(p, over[i].g);
    for (unsigned i = 0; i < n; i++) {
        struct guest_state *g = over[i].g;
        uint64_t want = wanted(p, g), least = least_more(p, g), had = g->in.target_kb, more, may;
        later -= least;
        if (want <= g->in.target_kb + STEP_KB)
            continue; /* it is growing already, or has its maximum */
        uint64_t lent = vi_lesser(vi_excess(g->in.own_kb, had), left);
        uint64_t most = vi_greater(lent, vi_excess(left, kept));
        may = vi_greater(vi_excess(most, later), vi_lesser(least, most));
        g->desired_kb = want;
        more = want - g->in.target_kb;
        if (more > may) {
            g->short_kb = more - may;
            g->wanted_kb = want;
            more = may;
        }
        if (more < STEP_KB)
            continue;
        left -= more;
        grow_to(p, now, g, had + more);
    }
}

/* ---- the host ---- */

/* What the guests without an agent lack, or will soon. */
static uint64_t needed_without_agent(const struct policy *p)
{
    uint64_t kb = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        uint64_t ahead = p->cfg.automatic ? growth_ahead(p, g) : 0;
        uint64_t lacks =
            g->in.running && !g->in.frozen && g->wanted_kb && !g->stuck && g->report_good
                ? positive((int64_t)(g->desired_kb - g->in.target_kb))
                : 0;
        kb += ahead > lacks ? ahead : lacks;
    }
    return kb;
}

/* A page cache grows only beside the headroom, and any guest only beside a failover's memory. */
static int64_t needed_here(const struct policy *p, vi_time now)
{
    uint64_t kb = 0;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        kb += g->need.lacks_kb;
    kb = needed_without_agent(p) + (kb < STEP_KB ? 0 : kb + p->headroom.wanted_kb);
    return kb ? (int64_t)(kb + failover_kept_kb(p, now)) : 0;
}

/* A guest isn't short of what others are giving up for it, so nobody migrates for that. */
static uint64_t name_shortages(struct policy *p, vi_time now, const struct hungry *over, unsigned n,
                               uint64_t comes)
{
    for (unsigned i = 0; i < n; i++) {
        struct guest_state *g = over[i].g;
        uint64_t covered = g->short_kb < comes ? g->short_kb : comes;
        comes -= covered;
        g->short_kb -= covered;
        if (g->short_kb)
            policy_say_short(p, now, g);
    }
    return comes;
}

/* A guarantee that this host can't keep is a reason to migrate. `lacks` is for all of them. */
static void name_debts(struct policy *p, vi_time now, uint64_t lacks)
{
    for (struct guest_state *g = p->guests; g < p->guests + p->top && lacks > STEP_KB; g++) {
        uint64_t due = policy_guaranteed_kb(p, g);
        if (!g->in.running || g->in.frozen || g->stuck || g->short_kb ||
            due <= g->in.target_kb + STEP_KB)
            continue;

        g->desired_kb = due;
        g->short_kb = due - g->in.target_kb < lacks ? due - g->in.target_kb : lacks;
        lacks -= g->short_kb;
        policy_say_short(p, now, g);
    }
}

static uint64_t reclaimable(const struct policy *p, vi_time now)
{
    uint64_t kb = (uint64_t)policy_releasing_kb(p);
    for (unsigned i = 0; i < p->top; i++)
        kb += policy_for_growth_kb(p, now, &p->guests[i]);
    return kb;
}

static void count_memory(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    int64_t left = spare(p, s) - policy_owed_kb(p);

    p->headroom.kept_kb =
        vi_lesser(vi_excess(positive(left), failover_kept_kb(p, now)), p->headroom.wanted_kb);
    p->headroom.withheld_kb = p->reclaimable_kb = 0;
    if (p->cfg.automatic) {
        p->reclaimable_kb = (uint64_t)policy_releasing_kb(p);
        for (unsigned i = 0; i < p->top; i++)
            p->reclaimable_kb += policy_for_start_kb(p, now, &p->guests[i]);

        uint64_t of_use = p->reclaimable_kb - reclaimable(p, now);
        p->headroom.withheld_kb = p->headroom.wanted_kb + of_use + needed_without_agent(p);
    }
    p->load.charged_kb = charged_in_all(p, s) - p->reclaimable_kb;
    p->load.free_kb = positive(left + (int64_t)p->reclaimable_kb);
}

static bool is_cramped(const struct guest_state *g)
{
    return g->report_good && g->in.target_kb + STEP_KB >= g->in.max_kb &&
           (g->need.starves & 3 || (double)g->used_kb > CRAMPED * (double)g->in.max_kb);
}

void policy_plan_memory(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    struct hungry over[POLICY_GUESTS];
    unsigned n = 0;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (!g->used || !g->in.running)
            continue;
        g->short_kb = 0;
        g->short_ahead = false;
        g->desired_kb = g->in.target_kb;
        g->cramped = is_cramped(g) ? g->cramped + 1 : 0;
        say_the_rest(p, now, g);
        policy_say_kills(p, now, g);
        watch_balloon(p, now, g);
        remember_rise(g);
        stop_shrinking(p, now, g);
        if (policy_has_agent(g))
            g->wanted_kb = 0;
        else if (g->report_good && !g->in.frozen && !g->stuck && g->in.current_kb &&
                 (policy_k_of_n(p, g->mem_above) || still_wanted(p, now, g)))
            over[n++] = (struct hungry){.g = g, .priority = policy_priority_of(p, g)};
    }
    qsort(over, n, sizeof *over, by_need);

    p->load.total_kb = s->total_kb;
    note_teardown(p, s);
    policy_keep_guarantees(p, now, spare(p, s));
    failover_measure(p, now, s, spare(p, s) - policy_owed_kb(p));
    policy_reclaim_for_failover(p, now, spare(p, s) - policy_owed_kb(p));
    policy_grow_agents(p, now, spare_for_growth(p, s) - policy_called_in_kb(p),
                       needed_without_agent(p), true);
    grow(p, now, over, n, positive(spare_for_growth(p, s) - policy_owed_kb(p)));
    if (p->cfg.automatic)
        borrowed_take_back(p, now);
    policy_lend(p, now, spare(p, s), needed_here(p, now));

    int64_t left = spare(p, s) + p->teardown_kb - policy_owed_kb(p);
    int64_t comes = (int64_t)reclaimable(p, now) + (left < 0 ? left : 0);
    int64_t to_borrow = left - (int64_t)p->failovers.kb;
    uint64_t for_growth = positive((int64_t)reclaimable(p, now) + (to_borrow < 0 ? to_borrow : 0));
    policy_name_needs(p, now, to_borrow,
                      name_shortages(p, now, over, n, for_growth) + positive(to_borrow));
    policy_tell_limits(p, now, left, true);
    name_debts(p, now, positive(-comes - (int64_t)p->cfg.reserve_kb));
    count_memory(p, now, s);
}

void policy_count_room(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    for (unsigned i = 0; i < p->top; i++)
        p->guests[i].seen = p->guests[i].awaited;
    for (unsigned i = 0; i < s->n_guests; i++) {
        const struct policy_guest *in = &s->guests[i];
        struct guest_state *g = policy_guest_find(p, &in->uuid);
        if (!g)
            continue;
        g->seen = true;
        policy_set_frozen(g, in->frozen);
        g->in.waits = in->waits;
        policy_measure_memory(p, now, g, in);
    }
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (g->used && !g->seen)
            g->in.running = false; /* it is gone, and the next full evaluation forgets it */
    }
    policy_sum_demand(p);
    p->snapshot_reserved_kb = s->reserved_kb;
    p->load.guests = s->n_guests;
    p->load.total_kb = s->total_kb;
    note_teardown(p, s);
    policy_grow_agents(p, now, spare_for_growth(p, s) - policy_called_in_kb(p),
                       needed_without_agent(p), false);
    policy_tell_limits(p, now, spare(p, s) - policy_owed_kb(p), false);
    if (spare(p, s) < 0)
        policy_lend(p, now, spare(p, s), needed_here(p, now));
    count_memory(p, now, s);
}
