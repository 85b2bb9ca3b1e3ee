/* See steal.h. */
#include "xen/libxl/steal.h"

#define COUNTS 30
/* For each vCPU. More would even out more noise, but hide the beginning of a shortage for longer.
 */
#define ERROR_MOST_NS INT64_C(2000000000)
/* A sample says nothing about a longer time, as when the agent has stood still. */
#define HOLDS (5 * VI_SEC)

void steal_count(struct steal *s, vi_time now, uint64_t cpu_ns, unsigned vcpus)
{
    if (s->at && now - s->at <= HOLDS && cpu_ns >= s->cpu_ns) {
        s->error_ns += (int64_t)(cpu_ns - s->cpu_ns) - (now - s->at) * 1000 * s->runnable;
        if (s->error_ns < 0 && s->counts)
            s->ns += (uint64_t)-s->error_ns;
        if (s->error_ns < 0)
            s->error_ns = 0;
        if (s->error_ns > ERROR_MOST_NS * vcpus)
            s->error_ns = ERROR_MOST_NS * vcpus;
    }
    s->at = now;
    s->cpu_ns = cpu_ns;
}

void steal_sample(struct steal *s, unsigned runnable, unsigned running)
{
    s->runnable = runnable;
    if (runnable > running)
        s->counts = COUNTS;
    else if (s->counts)
        s->counts--;
}
