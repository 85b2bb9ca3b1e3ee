#include "overlay/pack/effort.h"

#include <math.h>

#include "peer/base/array.h"

#define FAR         (2 * VI_MSEC) /* with such a round trip, a line is probably slow */
#define SLOW_LIMIT  50e6
#define SLOW_LEVEL  (EFFORT_STRONG + 1)
#define QUICK_LOOK  (15 * VI_MSEC) /* below EFFORT_STRONG, where a mistake costs most */
#define STEADY_LOOK (100 * VI_MSEC)
#define LASTING     (1 * VI_SEC) /* of spare time, before a level above SLOW_LEVEL is taken */
#define FAST_LEAVES 0.43         /* of a guest's memory */
/* shares of the time */
#define LINE_IS_FULL 0.05
#define MUCH         0.3
#define SPARE        0.9
#define RATE_FADES   0.8
/* A line that isn't full any more may have become faster. It is assumed to double in so many
 * seconds, and the longer it was full, the more slowly. */
#define DOUBLES_LEAST 0.5
#define DOUBLES_MOST  8.0
#define TRUST         50 /* more seconds, for each in which it was full */
#define MUCH_FASTER   2  /* such a rate ends that trust */

/* cost: the sender's time for a byte of a guest's memory, with its cipher. */
static const struct {
    enum pack_method method;
    int strength;
    double cost;
} levels[] = {{PACK_STORED, 0, 1}, {PACK_LZ4, 3, 3},   {PACK_ZSTD, 1, 6},
              {PACK_ZSTD, 3, 8},   {PACK_ZSTD, 6, 17}, {PACK_ZSTD, 9, 25}};

void effort_init(struct effort *e, vi_time now, vi_time round_trip, double limit)
{
    bool slow = round_trip >= FAR || (limit > 0 && limit < SLOW_LIMIT);
    *e = (struct effort){.level = slow ? SLOW_LEVEL : EFFORT_RAW,
                         .round_trip = round_trip,
                         .starving = slow,
                         .doubles = DOUBLES_LEAST,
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

static double faded(double before, double now)
{
    return RATE_FADES * before + (1 - RATE_FADES) * now;
}

static void measure(struct effort *e, double seconds, double busy, double full)
{
    double rate = (double)e->delivered / seconds;

    if (rate > e->rate)
        e->rate = rate;
    else if (busy + full > MUCH)
        e->rate = faded(e->rate, rate);

    if (rate > MUCH_FASTER * e->line) {
        e->doubles = DOUBLES_LEAST;
        e->line = e->line > 0 ? rate : 0;
    }
    if (full > LINE_IS_FULL) {
        e->line = e->line > 0 ? faded(e->line, rate) : e->rate;
        e->doubles = fmin(e->doubles + TRUST * full * seconds, DOUBLES_MOST);
    } else {
        e->line *= 1 + busy * seconds / e->doubles;
    }

    double stream = (double)e->packed / seconds;
    e->stream = e->stream > 0 ? faded(e->stream, stream) : stream;
}

/* The highest level with which the sender would be no slower, even if it saved nothing. */
static unsigned affordable(const struct effort *e, double busy, double full)
{
    double most = levels[e->level].cost * SPARE * (busy + full);
    unsigned level = e->level;

    while (full > MUCH && level + 1 < ARRAY_SIZE(levels) && levels[level + 1].cost * busy < most)
        level++;
    return level;
}

/* The highest levels save little and cost much. TCP's slow start is no reason for them, nor are a
 * few pages that can't be packed. */
static void raise_level(struct effort *e, unsigned most, vi_time span)
{
    e->spare = most > e->level && e->level >= SLOW_LEVEL ? e->spare + span : 0;
    if (e->level < SLOW_LEVEL) {
        e->level = most < SLOW_LEVEL ? most : SLOW_LEVEL;
    } else if (e->spare >= LASTING) {
        e->level++;
        e->spare = 0;
    }
}

/* Below this level, the line would carry less of the stream than it does now. */
static unsigned lowest_useful(const struct effort *e)
{
    if (e->line <= 0 || e->stream <= e->line)
        return EFFORT_RAW;
    return e->stream * FAST_LEAVES > e->line ? EFFORT_STRONG : EFFORT_FAST;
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

    unsigned before = e->level;
    raise_level(e, affordable(e, busy, full), span);
    if (full < LINE_IS_FULL && busy > MUCH && e->level > lowest_useful(e))
        e->level--;
    if (e->level != before)
        e->stream = 0;

    e->since = now;
    e->for_line = e->for_input = 0;
    e->packed = e->delivered = 0;
}

enum pack_method effort_method(const struct effort *e, int *strength)
{
    *strength = levels[e->level].strength;
    return levels[e->level].method;
}
