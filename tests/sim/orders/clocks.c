/* The clocks of each host, and sleeping. */
#include <time.h>
#include <unistd.h>

#include "tests/sim/orders/orders.h"

#define YEAR_2026 ((vi_time)1767225600 * VI_SEC)
#define FIRMWARE  (40 * VI_SEC) /* from power on until Violin starts, on the host's own clock */

/* What the clock shows beyond the lab's time. */
static vi_time ahead(clockid_t clock)
{
    const struct host *h = process_here()->host;

    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
        return YEAR_2026 + (h ? h->clock_error : 0);
    return h ? FIRMWARE - h->booted : 0;
}

vi_time host_wall(const struct host *h)
{
    return YEAR_2026 + lab_now() + h->clock_error;
}

static vi_time span_of(const struct timespec *t)
{
    return t->tv_sec * VI_SEC + (t->tv_nsec + 999) / 1000;
}

vi_time clock_to_lab(clockid_t clock, const struct timespec *t)
{
    return span_of(t) - ahead(clock);
}

STAND_IN(int, clock_gettime, clockid_t clock, struct timespec *t)
{
    bool counts_cpu = clock == CLOCK_THREAD_CPUTIME_ID || clock == CLOCK_PROCESS_CPUTIME_ID;
    vi_time now = counts_cpu || !lab.world ? 0 : lab_now() + ahead(clock);

    *t = (struct timespec){now / VI_SEC, now % VI_SEC * 1000};
    return 0;
}

STAND_IN(time_t, time, time_t *out)
{
    time_t now = (lab_now() + ahead(CLOCK_REALTIME)) / VI_SEC;

    if (out)
        *out = now;
    return now;
}

STAND_IN(bool, vi_clock_kept, void)
{
    return !process_here()->host->clock_error;
}

STAND_IN(int, nanosleep, const struct timespec *span, struct timespec *left)
{
    (void)left;
    task_sleep(span_of(span));
    return 0;
}

STAND_IN(int, usleep, useconds_t span)
{
    task_sleep(span);
    return 0;
}

STAND_IN(unsigned, sleep, unsigned seconds)
{
    task_sleep(seconds * VI_SEC);
    return 0;
}
