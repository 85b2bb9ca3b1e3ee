/* The daemon's clocks. See clock.h. */
#include "peer/base/clock.h"

#include <stdlib.h>
#include <sys/timex.h>
#include <time.h>

static vi_time read_clock(clockid_t id)
{
    struct timespec t = {0};
    clock_gettime(id, &t);
    return (vi_time)t.tv_sec * VI_SEC + t.tv_nsec / 1000;
}

vi_time vi_clock_boottime(void)
{
    return read_clock(CLOCK_BOOTTIME);
}

vi_time vi_clock_wall(void)
{
#ifdef VIOLIN_FAULTS /* for tests: makes the clock wrong by this many seconds */
    const char *wrong = getenv("VIOLIN_CLOCK");
    return read_clock(CLOCK_REALTIME) + (wrong ? strtoll(wrong, NULL, 10) * VI_SEC : 0);
#else
    return read_clock(CLOCK_REALTIME);
#endif
}

/* The kernel lets the greatest possible error grow until somebody corrects the clock. STA_UNSYNC
 * doesn't count, as some programs set it for other reasons. */
bool vi_clock_kept(void)
{
    struct timex t = {0};
#ifdef VIOLIN_FAULTS /* for tests, which run on machines whose clock nobody keeps */
    const char *wrong = getenv("VIOLIN_CLOCK");
    if (wrong)
        return strtoll(wrong, NULL, 10) == 0;
#endif
    return adjtimex(&t) >= 0 && t.maxerror < 16000000;
}

const char *vi_local_time(char out[VI_TIME_TEXT], int64_t seconds, const char *format)
{
    struct tm tm;

    return localtime_r(&(time_t){seconds}, &tm) && strftime(out, VI_TIME_TEXT, format, &tm) ? out
                                                                                            : "?";
}
