/* See bottleneck.h. */
#include "peer/daemon/ethernet/bottleneck.h"

/* Parts of the time. A thread is busy if it runs or waits for a CPU. One that mostly waits has
 * little to do, however late it does that. */
#define BUSY       0.8
#define RUNS_LEAST 0.15
#define STARVED    0.3
#define FEW_DROPS  10 /* in one look */

static enum bottleneck_kind kind_between(const struct bottleneck_look *a,
                                         const struct bottleneck_look *b)
{
    double time = (double)(b->at - a->at);
    unsigned threads = b->load.threads, busy = 0, starved = 0;
    double stolen = (double)(b->stolen - a->stolen), worked = (double)(b->worked - a->worked);
    double stolen_part = stolen > 0 ? stolen / (stolen + worked) : 0;

    for (unsigned i = 0; i < threads; i++) {
        double ran = (double)(b->load.ran[i] - a->load.ran[i]) / time;
        double waited = (double)(b->load.waited[i] - a->load.waited[i]) / time;
        bool is_busy = ran >= RUNS_LEAST && ran + waited >= BUSY;

        busy += is_busy;
        starved += is_busy && waited + ran * stolen_part >= STARVED;
    }

    if (!busy)
        return b->dropped - a->dropped > FEW_DROPS ? BOTTLENECK_LINK : BOTTLENECK_NONE;
    if (starved)
        return BOTTLENECK_CPUS;
    if (busy < threads)
        return BOTTLENECK_FLOWS;
    if (threads == DATAPATH_THREADS)
        return BOTTLENECK_MOST;
    return threads < b->cpus ? BOTTLENECK_THREADS : BOTTLENECK_CPUS;
}

void bottleneck_step(struct bottleneck *b, const struct bottleneck_look *now)
{
    if (b->last.at && now->at > b->last.at) {
        enum bottleneck_kind found = kind_between(&b->last, now);

        b->against = found == b->kind ? 0 : b->against + 1;
        if (b->against == BOTTLENECK_LOOKS) {
            b->kind = found;
            b->against = 0;
        }
    }
    b->last = *now;
}

const char *bottleneck_text(enum bottleneck_kind kind)
{
    switch (kind) {
    case BOTTLENECK_NONE: break;
    case BOTTLENECK_THREADS:
    case BOTTLENECK_MOST: return "all its threads are busy";
    case BOTTLENECK_FLOWS: return "a few connections keep some of its threads busy";
    case BOTTLENECK_CPUS: return "its threads get too little CPU time";
    case BOTTLENECK_LINK: return "it drops frames, because the link takes less than guests send";
    }
    return NULL;
}

const char *bottleneck_remedy(enum bottleneck_kind kind)
{
    switch (kind) {
    case BOTTLENECK_NONE: break;
    case BOTTLENECK_THREADS:
        return "Raise `overlay-threads`, and restart the root process and the peer";
    case BOTTLENECK_FLOWS:
        return "Each connection has one thread, so use more connections, or keep their guests on "
               "one host";
    case BOTTLENECK_CPUS:
        return "Give dom0 more vCPUs, and CPUs of its own: `dom0_max_vcpus` and `dom0_vcpus_pin` "
               "on Xen's command line, and `vm.cpumask` in xl.conf";
    case BOTTLENECK_MOST: return "Keep guests that talk much on one host, or use more hosts";
    case BOTTLENECK_LINK:
        return "Use a faster link or a bond, or limit an environment with `violin env limit`";
    }
    return NULL;
}
