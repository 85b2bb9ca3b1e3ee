/* Time. The unit is everywhere microseconds in a signed 64-bit integer.
 *
 * Cores never read a clock; their caller passes them `now`. The daemon's clock is CLOCK_BOOTTIME,
 * which goes on while the machine sleeps and which nobody can set. The simulator's is virtual. */
#ifndef PEER_BASE_CLOCK_H
#define PEER_BASE_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

typedef int64_t vi_time; /* microseconds since an arbitrary start, or a duration */

#define VI_USEC  ((vi_time)1)
#define VI_MSEC  ((vi_time)1000)
#define VI_SEC   ((vi_time)1000000)
#define VI_MIN   (60 * VI_SEC)
#define VI_HOUR  (60 * VI_MIN)
#define VI_NEVER INT64_MAX /* a deadline that never comes */

static inline vi_time vi_earlier(vi_time a, vi_time b)
{
    return a < b ? a : b;
}

/* The pause after a periodic job that took `took`, so that the job fills about one part in `parts`
 * of the time, but no shorter than `least` and no longer than `most`. A dom0 that is short of CPU,
 * or has hundreds of guests, then keeps its time for their traffic and migrations. */
static inline vi_time vi_rest(vi_time took, int parts, vi_time least, vi_time most)
{
    vi_time rest = took > most / parts ? most : took * parts;
    return rest > least ? rest : least;
}

/* The pause between two looks at work that has been awaited for `waited`. Short work is seen to end
 * at once, and long work costs one look in `most`. */
static inline vi_time vi_poll_rest(vi_time waited, vi_time most)
{
    return vi_rest(waited / 2, 1, 10 * VI_MSEC, most);
}

/* The wait after one more failure: `first` if there was none, else twice the last, up to `most`. */
static inline vi_time vi_backoff_next(vi_time last, vi_time first, vi_time most)
{
    if (last <= 0)
        return first;
    return last > most / 2 ? most : 2 * last;
}

/* The same for who counts failures: `first`, doubled for each earlier one. */
static inline vi_time vi_backoff(unsigned earlier, vi_time first, vi_time most)
{
    vi_time wait = first;
    for (; earlier > 0 && wait < most; earlier--)
        wait = vi_backoff_next(wait, first, most);
    return wait;
}

/* CLOCK_BOOTTIME in microseconds. Only for peer/ and the files that need Linux, never for a
 * core. */
vi_time vi_clock_boottime(void);

/* Wall clock in microseconds since 1970. For display and for the validity of certificates. */
vi_time vi_clock_wall(void);

/* Seconds since 1970 in the local zone, as strftime() writes them, or "?". The text lasts until the
 * end of its block. */
#define LOCAL_TIME_OF(seconds, format)                                                             \
    vi_local_time((char[VI_TIME_TEXT]){""}, (int64_t)(seconds), format)
#define VI_TIME_TEXT 64
const char *vi_local_time(char out[VI_TIME_TEXT], int64_t seconds, const char *format);

/* Does NTP or another source keep the wall clock right? */
bool vi_clock_kept(void);

#endif
