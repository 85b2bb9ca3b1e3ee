/* Judges from an agent's reports what a guest needs, whether it suffers, and what it can spare. */
#include <math.h>

#include "policy/host/internal.h"

#define RISE_LASTS   (2 * VI_SEC)
#define HIDDEN_PARTS 16 /* of its maximum; a kernel rarely hides more */
/* Programs are in danger if they use more than this part, or have less than this left. earlyoom
 * kills from 0.9 on. */
#define BARE_PART 0.89
#define BARE_KB   (64 * 1024)
#define SAFE_PART 0.85
#define SAFE_KB   (96 * 1024)
/* Refaults and swap-ins up to this rate, and as much again for each GiB, do no harm. */
#define HARMLESS_KB_S 12.0
/* A sign of harm is that they exceed it by so many seconds' worth. */
#define HARM_S 24
/* A guest suffers from so many times that rate, or if its tasks stall so much with any more. */
#define SUFFERS   6
#define STALL_PCT 2.0
/* A backup that reads the same files each night refaults, too, but stalls less than this. */
#define STARVES_PCT 5.0
/* If less than one in so many parts of its reads are refaults, it reads files once. */
#define SCAN_PARTS 16
/* Parts of its memory: less that is free counts as none; so much stays free; steps of cache. */
#define FULL_PARTS        16
#define MARGIN_PARTS      32
#define FIRST_STEP_PARTS  128
#define STEP_PARTS        64
#define DANGER_STEP_PARTS 16
#define STEP_SHOWS        VI_SEC /* harm can't be seen sooner */
#define STEP_BLAMED       VI_MIN
#define BACK_OFFS         4 /* the time for which its cache is spared doubles so often */

bool policy_has_agent(const struct guest_state *g)
{
    return g->report_good && g->in.pressure.known;
}

static uint64_t reported_size(const struct guest_state *g)
{
    return g->in.total_kb + g->need.hidden_kb;
}

/* What will be free once its balloon has arrived. */
static uint64_t free_at_target(const struct guest_state *g)
{
    return vi_excess(vi_lesser(g->in.pressure.free_kb, g->in.available_kb) + g->in.target_kb,
                     reported_size(g));
}

double policy_harmless_kb_s(const struct guest_state *g)
{
    return HARMLESS_KB_S * (1 + (double)g->in.target_kb / 1048576);
}

static bool is_harmed(const struct guest_state *g)
{
    return g->need.harm_kb > HARM_S * policy_harmless_kb_s(g);
}

/* ---- measuring ---- */

static void spare_cache(const struct policy *p, vi_time now, struct guest_need *n)
{
    n->spared_until = now + (p->cfg.shrink_window << n->back_offs);
    n->step_kb = 0;
}

static void measure_harm(const struct policy *p, vi_time now, struct guest_state *g)
{
    const struct pressure *is = &g->in.pressure;
    struct guest_need *n = &g->need;
    double kb =
        (double)vi_excess(is->refault_kb + is->swap_in_kb, n->last.refault_kb + n->last.swap_in_kb);
    double seconds = (double)(g->in.sequence - n->last_ms) / 1000,
           harmless = policy_harmless_kb_s(g);

    n->harm_kb = fmin(fmax(n->harm_kb + kb - harmless * seconds, 0), 2 * HARM_S * harmless);
    if (n->step_kb && now - n->stepped_at > STEP_BLAMED)
        n->step_kb = n->back_offs = 0;
    if (!n->step_kb || !is_harmed(g))
        return;

    n->cache_to_kb = g->in.target_kb + 2 * n->step_kb + g->in.target_kb / MARGIN_PARTS;
    spare_cache(p, now, n);
    n->back_offs += n->back_offs < BACK_OFFS;
}

/* Stalls alone prove nothing: they include the time in which kswapd clears up behind a scan. */
static void measure_suffering(const struct policy *p, vi_time now, struct guest_state *g)
{
    const struct pressure *is = &g->in.pressure;
    struct guest_need *n = &g->need;
    double seconds = (double)(g->in.sequence - n->was_ms) / 1000;
    double reads = (double)vi_excess(is->read_kb, n->was.read_kb) / seconds;

    n->refault_kb_s = (double)vi_excess(is->refault_kb, n->was.refault_kb) / seconds;
    n->swap_in_kb_s = (double)vi_excess(is->swap_in_kb, n->was.swap_in_kb) / seconds;
    n->stall_pct = fmin((double)vi_excess(is->stall_ms, n->was.stall_ms) / seconds / 10, 100);
    n->was = *is;
    n->was_ms = g->in.sequence;

    double again = n->swap_in_kb_s + (n->refault_kb_s * SCAN_PARTS < reads ? 0 : n->refault_kb_s);
    bool full = free_at_target(g) < g->in.target_kb / FULL_PARTS;
    n->suffers = n->suffers << 1 | (full && again > policy_harmless_kb_s(g) *
                                                        (n->stall_pct < STALL_PCT ? SUFFERS : 1));
    n->starves = n->starves << 1 | (n->suffers & (n->stall_pct >= STARVES_PCT || !is->stall_ms));
    trial_measure(g, seconds, reads, is->free_kb < reported_size(g) / FULL_PARTS);
    trial_judge(p, now, g);
    if ((n->suffers & 3) == 3 && (g->in.target_kb < g->in.own_kb || trial_allows_growth(now, g))) {
        n->cache_to_kb = g->in.target_kb + g->in.target_kb / 2;
        n->caches = true;
        spare_cache(p, now, n);
    }
}

void policy_need_measure(const struct policy *p, vi_time now, struct guest_state *g, bool at_rest)
{
    const struct policy_guest *in = &g->in;
    struct guest_need *n = &g->need;

    if (at_rest || !n->known)
        n->hidden_kb = vi_excess(in->current_kb, in->total_kb);
    if (!n->known) /* this report may be from before it grew */
        n->hidden_kb = vi_lesser(n->hidden_kb, in->max_kb / HIDDEN_PARTS);
    g->used_kb =
        vi_lesser(reported_size(g) - in->available_kb, vi_greater(in->current_kb, in->target_kb));

    if (!n->known || in->sequence < n->last_ms) {
        n->last = n->was = in->pressure;
        n->last_ms = n->was_ms = in->sequence;
    }
    if (!n->known) /* it may have borrowed for its cache before a restart, or on another host */
        n->caches = n->trial.inherited = trial_working_set_kb(g) > in->own_kb;
    n->known = true;
    measure_harm(p, now, g);
    if (in->sequence - n->was_ms > (uint64_t)(p->cfg.period / 2 / VI_MSEC))
        measure_suffering(p, now, g);
    if (!trial_allows_growth(now, g))
        n->cache_to_kb = vi_lesser(n->cache_to_kb, in->own_kb);
    if (in->target_kb + STEP_KB >= n->cache_to_kb || !(is_harmed(g) || n->suffers & 1))
        n->cache_to_kb = 0;

    n->caches &= now < n->spared_until || in->target_kb > in->own_kb;
    if (in->pressure.kills > n->last.kills)
        n->killed_with_kb = (double)policy_peak_kb(g) > p->cfg.range_high * (double)in->target_kb
                                ? in->target_kb
                                : 0;
    n->new_kills += vi_excess(in->pressure.kills, n->last.kills);
    n->last = in->pressure;
    n->last_ms = in->sequence;
}

void policy_say_kills(struct policy *p, vi_time now, struct guest_state *g)
{
    uint64_t kills = g->need.new_kills;
    if (!kills)
        return;

    g->need.killed_at = now;
    struct policy_decision *d = policy_decide(
        p, now, g, POLICY_KILLED,
        "%s: its kernel has killed %llu process%s for lack of memory; it has %llu of at most %llu "
        "MiB",
        g->in.name, (unsigned long long)kills, kills == 1 ? "" : "es",
        (unsigned long long)g->in.current_kb / 1024, (unsigned long long)g->in.max_kb / 1024);
    if (!d)
        return;

    g->need.new_kills = 0;
    d->done = true;
    policy_number(d, "kills", (double)kills);
    policy_number(d, "has_mib", (double)g->in.current_kb / 1024);
    policy_number(d, "maximum_mib", (double)g->in.max_kb / 1024);
    policy_say(p, d);
}

/* ---- judging ---- */

uint64_t policy_need_kb(const struct guest_state *g, vi_time now, double part)
{
    uint64_t rise = now - g->report_at < RISE_LASTS ? g->in.pressure.rise_kb : 0;
    return (uint64_t)((double)(g->used_kb + vi_lesser(rise, g->used_kb)) / part);
}

uint64_t policy_bare_size(uint64_t used_kb)
{
    return vi_greater((uint64_t)((double)used_kb / BARE_PART), used_kb + BARE_KB);
}

uint64_t policy_safe_size(uint64_t used_kb)
{
    return vi_greater((uint64_t)((double)used_kb / SAFE_PART), used_kb + SAFE_KB);
}

uint64_t policy_bare_kb(const struct guest_state *g, vi_time now)
{
    return policy_bare_size(policy_need_kb(g, now, 1));
}

uint64_t policy_free_kb(const struct guest_state *g)
{
    /* A guest that was harmed is about to fill it. */
    bool refills = is_harmed(g) || g->report_at < g->need.spared_until;
    uint64_t margin = g->in.target_kb / (refills ? FULL_PARTS / 2 : MARGIN_PARTS);

    return g->need.cache_to_kb ? 0 : vi_excess(free_at_target(g), margin);
}

/* Linux keeps cache active for as long as nothing presses, so some of that may be cold, too. */
uint64_t policy_cold_kb(const struct guest_state *g, vi_time now)
{
    const struct pressure *is = &g->in.pressure;

    if (now < g->need.spared_until || g->need.cache_to_kb || is_harmed(g))
        return 0;
    return vi_greater(vi_excess(is->cache_kb, is->active_kb), is->cache_kb / 4);
}

uint64_t policy_cache_step_kb(const struct guest_state *g, vi_time now, bool danger)
{
    uint64_t size = g->in.target_kb;
    uint64_t step = vi_lesser(vi_greater(2 * g->need.step_kb, size / FIRST_STEP_PARTS),
                              size / (danger ? DANGER_STEP_PARTS : STEP_PARTS));

    if (g->report_at - g->shrunk_at < STEP_SHOWS || reported_size(g) > size + 2 * STEP_KB ||
        policy_free_kb(g) > size / MARGIN_PARTS || (!danger && g->need.harm_kb > 0))
        return 0;
    return vi_lesser(vi_greater(step, 3 * STEP_KB), policy_cold_kb(g, now));
}
