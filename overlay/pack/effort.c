#include "overlay/pack/effort.h"

#include "peer/base/array.h"

#define FAR         (2 * VI_MSEC) /* with such a round trip, a line is probably slow */
#define SLOW_LIMIT  50e6
#define SLOW_LEVEL  (EFFORT_STRONG + 1)
#define QUICK_LOOK  (15 * VI_MSEC) /* below EFFORT_STRONG, where a mistake costs most */
#define STEADY_LOOK (100 * VI_MSEC)
/* shares of the time */
#define LINE_IS_FULL 0.05
#define MUCH         0.3
#define SPARE        0.9
#define RATE_FADES   0.8
#define LINE_DOUBLES (500 * VI_MSEC) /* a line that isn't full any more may have become faster */

/* cost: the sender's time for a byte of a guest's memory, with its cipher. */
static const struct {
    enum pack_method method;
    int strength;
    double cost;
} levels[] = {{PACK_STORED, 0, 1}, {PACK_LZ4, 1, 3},   {PACK_ZSTD, 1, 6},
              {PACK_ZSTD, 3, 8},   {PACK_ZSTD, 6, 17}, {PACK_ZSTD, 9, 25}};

void effort_init(struct effort *e, vi_time now, vi_time round_trip, double limit)
{
    bool slow = round_trip >= FAR || (limit > 0 && limit < SLOW_LIMIT);
    *e = (struct effort){.level = slow ? SLOW_LEVEL : EFFORT_RAW,
                         .round_trip = round_trip,
                         .starving = slow,
                         .since = now};
}

void effort_waited(struct effort *e, vi_time span, bool for_line)
{
    *(for_line ? &e->for_line : &e->for_input) += span;
}

void effort_delivered(struct effort *e, uint64_t bytes, double starving)
{
    e->delivered += bytes;
    e->starving = starving;
}

static void measure(struct effort *e, double seconds, double busy, double full)
{
    double rate = (double)e->delivered / seconds;

    if (rate > e->rate)
        e->rate = rate;
    else if (busy + full > MUCH)
        e->rate = RATE_FADES * e->rate + (1 - RATE_FADES) * rate;

    if (full > LINE_IS_FULL)
        e->line = e->rate;
    else
        e->line *= 1 + busy * seconds * VI_SEC / LINE_DOUBLES;
}

/* A level is taken if the sender would be no slower with it, even if it saved nothing. */
static void raise_level(struct effort *e, double busy, double full)
{
    double most = levels[e->level].cost * SPARE * (busy + full);

    while (e->level + 1 < ARRAY_SIZE(levels) && levels[e->level + 1].cost * busy < most)
        e->level++;
}

void effort_packed(struct effort *e, vi_time now, size_t bytes)
{
    vi_time span = now - e->since;

    e->packed += bytes;
    if (span < (e->level < EFFORT_STRONG ? QUICK_LOOK : STEADY_LOOK))
        return;

    double seconds = (double)span / VI_SEC, full = (double)e->for_line / (double)span,
           busy = 1 - full - (double)e->for_input / (double)span;
    if (full > e->starving)
        full = e->starving;
    measure(e, seconds, busy, full);

    bool beats_raw = (double)e->packed / seconds > e->line && e->line > 0;
    if (full > MUCH)
        raise_level(e, busy, full);
    else if (full < LINE_IS_FULL && busy > MUCH &&
             e->level > (beats_raw ? EFFORT_FAST : EFFORT_RAW))
        e->level--;

    e->since = now;
    e->for_line = e->for_input = 0;
    e->packed = e->delivered = 0;
}

enum pack_method effort_method(const struct effort *e, int *strength)
{
    *strength = levels[e->level].strength;
    return levels[e->level].method;
}
