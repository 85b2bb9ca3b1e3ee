/* violin-report, the agent inside a guest: watches its memory, and tells the host. See
 * ../README.md.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

#define USAGE                                                                                      \
    "usage: violin-report [SECONDS]\n"                                                             \
    "Tells the Xen host about this guest's memory every SECONDS (5; from 0.1 to 3600),\n"          \
    "and at once when programs take or free much of it.\n"
#define AUTO_ONLINE "/sys/devices/system/memory/auto_online_blocks"

struct agent {
    struct figures figures;
    struct store store;
    struct memory_watch watch;
    bool hotplug, may_hold, may_grow;
    bool overcommits; /* this has changed OVERCOMMIT */
    bool urged;       /* in this period, which therefore doesn't show what a look costs */
    unsigned cpus, looks;
    vi_time period, due;
    vi_time cpu_time, look_cost; /* of this thread, when `looks` was 0; and for each */
};

static volatile sig_atomic_t ends;

static void on_signal(int number)
{
    ends = number;
}

static vi_time time_of(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return t.tv_sec * VI_SEC + t.tv_nsec / 1000;
}

static void set(const char *path, const char *text)
{
    FILE *f = fopen(path, "r+e");

    if (f) {
        fputs(text, f);
        fclose(f);
    }
}

/* Debian's kernels leave added memory unused unless they are told otherwise. */
static bool enable_hotplug(void)
{
    char text[sizeof "online"];

    if (access("/proc/sys/xen/balloon/hotplug_unpopulated", F_OK))
        return false;
    if (strcmp(figures_file(AUTO_ONLINE, text, sizeof text), "online") != 0)
        set(AUTO_ONLINE, "online");
    return !strcmp(figures_file(AUTO_ONLINE, text, sizeof text), "online");
}

/* By default Linux refuses an allocation that is larger than its present memory, and the guest
 * would never get to grow for it. */
static void overcommit(struct agent *a, bool on)
{
    char text[4];

    if (on == a->may_grow)
        return;

    bool changes = (on || a->overcommits) &&
                   figures_text(a->figures.overcommit, text, sizeof text)[0] == (on ? '0' : '1');
    if (changes)
        set(OVERCOMMIT, on ? "1" : "0");
    a->overcommits = on && changes;
    a->may_grow = on;
}

static void report(struct agent *a, bool urgent)
{
    const struct memory_watch *w = &a->watch;
    struct hv_report r = {.sequence = (uint64_t)(w->last.at / VI_MSEC),
                          .total_kb = w->last.total_kb,
                          .available_kb = w->last.available_kb,
                          .pressure = {.rise_kb = w->rise_kb, .limit_kb = w->limit_kb},
                          .urgent = urgent,
                          .hotplug = a->hotplug};

    a->urged |= urgent;
    figures_report(&a->figures, &r);
    if (store_report(&a->store, &r))
        memory_watch_reported(&a->watch);
}

static void begin_period(struct agent *a, vi_time now)
{
    vi_time cpu_time = time_of(CLOCK_THREAD_CPUTIME_ID);

    if (a->due && !a->urged)
        a->look_cost = (cpu_time - a->cpu_time) / a->looks;
    a->urged = false;
    a->cpu_time = cpu_time;
    a->looks = 0;
    a->due = now + a->period;
    a->cpus = (unsigned)get_nprocs();
    if (a->may_hold)
        hold_prepare(a->cpus);
}

/* False: xenstore is gone. */
static bool look_and_rest(struct agent *a)
{
    struct memory_look look = {.at = time_of(CLOCK_MONOTONIC)};
    struct pollfd answers = {.fd = a->store.fd, .events = POLLIN};

    figures_look(&a->figures, &look);
    a->looks++;
    bool urgent = memory_watch_look(&a->watch, &look);
    hold_programs(a->may_hold && a->watch.hold_kb, look.at);
    /* A host that has nothing just now may have enough when the memory is touched. */
    overcommit(a, memory_watch_may_grow(&a->watch, &look) || (a->may_grow && a->watch.limit_kb));
    if (urgent || look.at >= a->due)
        report(a, urgent);
    if (look.at >= a->due)
        begin_period(a, look.at);

    vi_time rest = memory_watch_rest(&a->watch, a->cpus, a->look_cost);
    return poll(&answers, 1, (int)(rest / VI_MSEC)) <= 0 ||
           store_listen(&a->store, look.at, &a->watch.limit_kb);
}

static int fail(const char *why)
{
    fprintf(stderr, "violin-report: %s\n", why);
    return 1;
}

int main(int argc, char **argv)
{
    struct agent a = {0};
    char *end = NULL;
    double seconds = argc > 1 ? strtod(argv[1], &end) : 5;

    if (argc > 2 || (end && *end && strcmp(end, "s") != 0) ||
        !(seconds >= 0.1 && seconds <= 3600)) {
        bool asked = !strcmp(argv[1], "--help") || !strcmp(argv[1], "-h");
        fputs(USAGE, asked ? stdout : stderr);
        return asked ? 0 : 2;
    }
    if (!figures_open(&a.figures))
        return fail("/proc/meminfo has no MemAvailable: mount /proc, on Linux 3.14 or later");
    if (!store_open(&a.store))
        return fail("/dev/xen/xenbus can't be opened: run this as root in a Xen guest");

    a.period = (vi_time)(seconds * VI_SEC);
    a.hotplug = enable_hotplug();
    a.may_hold = hold_open();
    if (!a.may_hold)
        (void)fail("programs can't be held back here, so a sudden job may outrun the balloon");
    set("/proc/self/oom_score_adj", "-1000");
    (void)mlockall(MCL_CURRENT | MCL_FUTURE);
    signal(SIGTERM, on_signal);
    signal(SIGINT, on_signal);

    while (!ends && look_and_rest(&a))
        ;
    hold_programs(false, 0);
    overcommit(&a, false);
    return ends ? 0 : fail("xenstore no longer answers");
}
