/* See waits.h. */
#include "policy/waits.h"

#include <math.h>

#include "peer/base/amount.h"

#define SPAN_LEAST_MS 2000 /* urgent reports follow each other too closely for a rate */

static double percent(uint64_t part_ms, uint64_t span_ms)
{
    return fmin(100 * (double)part_ms / (double)span_ms, 100);
}

static void measure_span(struct guest_waits *w, vi_time now, uint64_t span_ms,
                         const struct pressure *is)
{
    const struct pressure *was = &w->was;
    bool agent_is_new = is->holds < was->holds || is->held_ms < was->held_ms;
    uint64_t holds = is->holds - (agent_is_new ? 0 : was->holds);
    uint64_t held_ms = is->held_ms - (agent_is_new ? 0 : was->held_ms);

    w->measured = true;
    w->held_pct = percent(held_ms, span_ms);
    w->io_stall_pct = percent(vi_excess(is->io_stall_ms, was->io_stall_ms), span_ms);
    w->capped_kb_s = (double)vi_excess(is->capped_kb, was->capped_kb) * 1000 / (double)span_ms;

    w->untold.count += holds;
    w->untold.ms += held_ms;
    if (holds || held_ms)
        w->held_at = now;
}

void guest_waits_measure(struct guest_waits *w, vi_time now, uint64_t ms, const struct pressure *is)
{
    bool both_count = is->known && w->was.known;

    if (!both_count || ms < w->was_ms)
        w->measured = false;
    else if (ms - w->was_ms >= SPAN_LEAST_MS)
        measure_span(w, now, ms - w->was_ms, is);
    else
        return;
    w->was = *is;
    w->was_ms = ms;
}

bool guest_waits_take_holds(struct guest_waits *w, vi_time now, struct guest_holds *out)
{
    if (!w->untold.count && !w->untold.ms)
        return false;

    /* One event should tell a whole burst, so it waits for the end of that, but not for ever. */
    bool goes_on = w->measured && w->held_pct > 0;
    if (!w->untold_since)
        w->untold_since = now;
    if (now < w->tells_after || (goes_on && now - w->untold_since < WAITS_BURST_MOST))
        return false;

    *out = w->untold;
    out->count = vi_greater(out->count, 1); /* the rest of one that had begun earlier */
    w->untold = (struct guest_holds){0};
    w->untold_since = 0;
    w->tells_after = now + WAITS_TOLD_EVERY;
    return true;
}
