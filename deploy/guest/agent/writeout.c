/* See writeout.h. */
#include "deploy/guest/agent/writeout.h"

#define QUICK_MS 500
#define SLOW_MS  5000 /* it leaves the host four of the freeze's nine seconds */
#define FEW_KB   1024

void writeout_passed(struct writeout *w, int64_t took_ms, uint64_t found_kb)
{
    *w = (struct writeout){.passes = w->passes + 1, .took_ms = took_ms, .found_kb = found_kb};
}

/* What is dirty after a first pass may be for a slower disk than what that pass has found. Only a
 * later one shows a writer that is steady. */
bool writeout_suffices(const struct writeout *w, uint64_t dirty_kb)
{
    bool has_grown = dirty_kb > w->found_kb + w->found_kb / 4 + FEW_KB;

    return w->passes && !has_grown && w->took_ms <= (w->passes == 1 ? QUICK_MS : SLOW_MS);
}

/* A quick pass costs little, and notices a disk that has stalled meanwhile. */
bool writeout_lasts(const struct writeout *w, uint64_t dirty_kb)
{
    return w->took_ms > QUICK_MS && writeout_suffices(w, dirty_kb);
}
