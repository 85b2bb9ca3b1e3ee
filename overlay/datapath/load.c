/* Asks the kernel how busy the threads are. */
#include <stdio.h>
#include <time.h>

#include "overlay/datapath/internal.h"
#include "peer/base/file.h"

/* Returns 0 if the kernel doesn't count that (Documentation/scheduler/sched-stats.rst). */
static vi_time waited(const struct worker *w)
{
    unsigned long long ns;
    char times[64];

    (void)file_read_text(PATH_OF("/proc/self/task/%d/schedstat", (int)atomic_load(&w->tid)), times,
                         sizeof times);
    return sscanf(times, "%*u %llu", &ns) == 1 ? (vi_time)(ns / 1000) : 0;
}

static vi_time ran(const struct worker *w)
{
    struct timespec t;
    clockid_t clock;

    if (pthread_getcpuclockid(w->thread, &clock) || clock_gettime(clock, &t))
        return 0;
    return t.tv_sec * VI_SEC + t.tv_nsec / 1000;
}

void datapath_load(struct datapath *d, struct datapath_load *out)
{
    *out = (struct datapath_load){.threads = d->threads};
    for (unsigned i = 0; i < d->threads; i++) {
        out->ran[i] = ran(d->worker[i]);
        out->waited[i] = waited(d->worker[i]);
    }
}
