/* violin-report, the agent inside a guest: watches its memory, and tells the host. See
 * ../README.md.
 */
#include <linux/oom.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"
#include "peer/base/amount.h"
#include "peer/base/array.h"

#define AUTO_ONLINE "/sys/devices/system/memory/auto_online_blocks"

struct agent {
    struct options may;
    struct figures figures;
    struct store store;
    struct memory_watch watch;
    struct cgroups cgroups;
    struct survey_plan surveys;
    struct overcommit overcommit;
    struct oversized oversized;
    struct rereads uncapped; /* as last reported */
    bool hotplug;
    uint64_t vmcoreinfo;

    bool in_hold;
    vi_time held_at; /* the latest look of this hold, once something is held; else 0 */
    vi_time held_for;
    uint64_t holds;

    bool urged; /* in this period, which therefore doesn't show what a look costs */
    unsigned cpus, looks;
    vi_time due;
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

/* ---- each look ---- */

static void survey(struct agent *a)
{
    vi_time began = time_of(CLOCK_THREAD_CPUTIME_ID);

    cgroups_survey(&a->cgroups, a->in_hold);
    vi_time cost = time_of(CLOCK_THREAD_CPUTIME_ID) - began;
    survey_plan_done(&a->surveys, &a->watch, cost);
    a->cpu_time += cost; /* it is no part of what a look costs */
}

/* Returns whether any cgroup is held. */
static bool hold_cgroups(struct agent *a, bool was_in_hold)
{
    if (was_in_hold && !a->in_hold)
        slow_end(&a->cgroups);
    if (!survey_plan_for_growth(&a->surveys, &a->watch))
        return a->in_hold && a->held_at;

    survey(a);
    return a->in_hold && slow_growers(&a->cgroups, &a->watch,
                                      figures_number(a->figures.memory, "SwapTotal:") > 0);
}

static void hold(struct agent *a, vi_time now)
{
    bool was_in_hold = a->in_hold, holds_any = false;

    a->in_hold = a->watch.hold_kb > 0;
    if (a->may.hold == HOLD_CGROUPS) {
        holds_any = hold_cgroups(a, was_in_hold);
    } else if (a->may.hold == HOLD_GUEST) {
        stop_programs(a->in_hold, now);
        holds_any = a->in_hold;
    }

    if (a->held_at)
        a->held_for += now - a->held_at;
    else if (holds_any)
        a->holds++;
    a->held_at = holds_any ? now : 0;
}

static void allow_large_allocations(struct agent *a, const struct memory_look *look)
{
    const char *meminfo = a->figures.memory;
    const uint64_t swap_kb = figures_number(meminfo, "SwapTotal:");
    const uint64_t swap_free_kb = figures_number(meminfo, "SwapFree:");
    const struct oversized_look l = {.at = look->at,
                                     .committed_kb = figures_number(meminfo, "Committed_AS:"),
                                     .used_kb = look->total_kb - look->available_kb +
                                                vi_excess(swap_kb, swap_free_kb),
                                     .swap_free_kb = swap_free_kb};

    overcommit_follow(&a->overcommit, &a->watch, &a->store.offer);
    uint64_t reach_kb = vi_greater(a->overcommit.most_kb, look->total_kb) + swap_kb;
    oversized_watch(&a->oversized, &l, a->overcommit.is_ours ? reach_kb : 0);
    oversized_defend(&a->oversized, &l, &a->watch);
}

/* A larger guest wouldn't help a cgroup that is at its own limit, so its rereads are told apart. */
static void subtract_capped(struct agent *a, struct pressure *p, bool urgent)
{
    struct rereads whole = {p->refault_kb, p->swap_in_kb};

    if (survey_plan_for_report(&a->surveys, &a->watch, &whole, urgent) || !a->cgroups.n)
        survey(a);

    bool is_current = a->surveys.at == a->watch.last.at;
    if (is_current || !a->cgroups.any_capped)
        rereads_subtract(&a->uncapped, &whole, &a->cgroups.capped);
    p->refault_kb = a->uncapped.refault_kb;
    p->swap_in_kb = a->uncapped.swap_in_kb;
    p->capped_kb = a->cgroups.capped.refault_kb + a->cgroups.capped.swap_in_kb;
}

static bool lacks_cgroups(const struct agent *a)
{
    return a->may.hold == HOLD_CGROUPS && !a->cgroups.holdable;
}

static void report(struct agent *a, bool urgent)
{
    const struct memory_watch *w = &a->watch;
    struct hv_report r = {.sequence = (uint64_t)(w->last.at / VI_MSEC),
                          .total_kb = w->last.total_kb,
                          .available_kb = w->last.available_kb,
                          .pressure = {.rise_kb = w->rise_kb,
                                       .limit_kb = w->limit_kb,
                                       .holds = a->holds,
                                       .held_ms = (uint64_t)(a->held_for / VI_MSEC)},
                          .urgent = urgent,
                          .hotplug = a->hotplug,
                          .vmcoreinfo = a->vmcoreinfo};

    a->urged |= urgent;
    figures_report(&a->figures, &r);
    r.pressure.kills += a->oversized.kills;
    subtract_capped(a, &r.pressure, urgent);
    r.pressure.hold_scope = lacks_cgroups(a) ? HOLD_NOTHING : a->may.hold;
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
    a->due = now + a->may.period;
    a->cpus = (unsigned)get_nprocs();
    overcommit_listen(&a->overcommit);
    if (a->may.hold == HOLD_GUEST)
        stop_prepare(a->cpus);
    if (a->may.hold == HOLD_CGROUPS && !a->in_hold)
        changes_undo(CGROUPS); /* in case that failed at the end of a hold */
}

/* False: xenstore is gone. */
static bool rest(struct agent *a)
{
    enum { ANSWERS, WRITES };
    struct pollfd events[] = {[ANSWERS] = {.fd = a->store.fd, .events = POLLIN},
                              [WRITES] = {.fd = a->overcommit.writes.inotify, .events = POLLIN}};
    vi_time longest = memory_watch_rest(&a->watch, a->cpus, a->look_cost);

    (void)poll(events, ARRAY_SIZE(events), (int)(longest / VI_MSEC));
    if (events[WRITES].revents)
        overcommit_listen(&a->overcommit);
    return !events[ANSWERS].revents || store_listen(&a->store);
}

static void take_look(struct agent *a)
{
    struct memory_look look = {.at = time_of(CLOCK_MONOTONIC)};

    figures_look(&a->figures, &look);
    a->looks++;
    a->watch.limit_kb = memory_offer_kb(&a->store.offer, (uint64_t)(look.at / VI_MSEC),
                                        (uint64_t)(a->may.period / VI_MSEC));
    bool urgent = memory_watch_look(&a->watch, &look);

    hold(a, look.at);
    if (a->may.overcommit)
        allow_large_allocations(a, &look);
    if (urgent || look.at >= a->due)
        report(a, urgent);
    if (look.at >= a->due)
        begin_period(a, look.at);
}

/* ---- the start and the end ---- */

/* Returns the frame of the kernel's note about its own layout, or 0. */
static uint64_t find_vmcoreinfo(void)
{
    char text[64];

    return strtoull(figures_file("/sys/kernel/vmcoreinfo", text, sizeof text), NULL, 16) / 4096;
}

/* Debian's kernels leave added memory unused unless they are told otherwise. */
static bool enable_hotplug(bool may_change)
{
    char text[sizeof "online"]; /* the beginning of online_movable and online_kernel, too */

    if (access("/proc/sys/xen/balloon/hotplug_unpopulated", F_OK))
        return false;
    if (!strcmp(figures_file(AUTO_ONLINE, text, sizeof text), "online"))
        return true;
    return may_change && !figures_booted_with("memhp_default_state=") &&
           changes_make(AUTO_ONLINE, "online", "the guest can grow beyond its first maximum");
}

void agent_set_oom_score(int score)
{
    FILE *f = fopen("/proc/self/oom_score_adj", "r+e");

    if (f) {
        fprintf(f, "%d", score);
        fclose(f);
    }
}

void agent_escape_oom_killer(void)
{
    agent_set_oom_score(OOM_SCORE_ADJ_MIN);
}

static void prepare(struct agent *a)
{
    struct options *may = &a->may;

    agent_escape_oom_killer(); /* the guard inherits that */
    if (may->hold != HOLD_NOTHING || may->overcommit || may->hotplug || may->priority)
        changes_guard();
    a->hotplug = enable_hotplug(may->hotplug);
    a->vmcoreinfo = find_vmcoreinfo();
    if (may->overcommit)
        overcommit_open(&a->overcommit);
    if (may->priority) {
        stop_favour_balloon();
        stop_favour_agent();
    }

    if (may->hold == HOLD_GUEST && !stop_open()) {
        agent_log("--hold=guest needs real-time priority and CONFIG_PROC_CHILDREN, so only "
                  "cgroups are held");
        may->hold = HOLD_CGROUPS;
    }
    cgroups_survey(&a->cgroups, false);
    if (lacks_cgroups(a))
        agent_log("no cgroup has the memory controller of cgroup v2, so a sudden job may outrun "
                  "the balloon; --hold=guest stops all programs for it");
    (void)mlockall(MCL_CURRENT | MCL_FUTURE);
}

static void undo_all(void)
{
    changes_undo(CGROUPS); /* first, because programs wait */
    stop_undo();
    overcommit_undo();
    changes_undo("");
}

static int fail(const char *why)
{
    agent_log("%s", why);
    return 1;
}

int main(int argc, char **argv)
{
    struct agent a = {.may = options_parse(argc, argv), .overcommit.writes = {-1, -1, 0}};

    if (a.may.only_thaws)
        return freeze_undo();
    if (a.may.freezes)
        return freeze_serve();

    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, on_signal);
    signal(SIGINT, on_signal);

    const char *no_journal = changes_open();
    if (!no_journal)
        undo_all(); /* of a predecessor that was killed */
    if (a.may.only_undoes)
        return no_journal ? fail(no_journal) : 0;
    if (!figures_open(&a.figures))
        return fail("/proc/meminfo has no MemAvailable: mount /proc, on Linux 3.14 or later");
    if (!store_open(&a.store))
        return fail("/dev/xen/xenbus can't be opened: run this as root in a Xen guest");
    if (no_journal) {
        agent_log("%s, so this agent only reports", no_journal);
        a.may = (struct options){.period = a.may.period, .hold = HOLD_NOTHING};
    }

    prepare(&a);
    do
        take_look(&a);
    while (rest(&a) && !ends);

    if (!no_journal) {
        stop_programs(false, 0);
        overcommit_listen(&a.overcommit);
        undo_all();
        changes_close();
    }
    return ends ? 0 : fail("xenstore no longer answers");
}
