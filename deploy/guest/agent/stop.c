/* Stops all of a guest's programs while memory arrives. That is --hold=guest, for guests whose
 * programs are in no cgroup.
 *
 * A real-time thread for each CPU keeps them from running, and the kernel's threads are raised
 * above these. Unlike a signal or the freezer, programs can't tell that from a busy host, and it
 * ends if this process dies. */
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

enum priority { ORDINARY, SPINNER, KERNEL, WATCHER };

#define KERNEL_THREADS "/proc/2/task/2/children"
#define KTHREADD       2
#define THROTTLE       "/proc/sys/kernel/sched_rt_runtime_us"
#define RAISE_EVERY    (100 * VI_MSEC) /* the kernel starts workers as it needs them */
#define UNWATCHED_S    3
#define STACK          (32 * 1024)

static struct {
    atomic_bool on;
    _Atomic time_t until;
    sem_t start;
    unsigned spinners;
    vi_time raised_at;
    bool lifts_throttle;
    char threads[64 * 1024]; /* the kernel's, as KERNEL_THREADS lists them */
} hold;

static bool schedule(pid_t thread, enum priority priority)
{
    return !sched_setscheduler(thread, priority ? SCHED_RR : SCHED_OTHER,
                               &(struct sched_param){(int)priority});
}

/* False: the kernel doesn't list them, so a hold would stop the balloon, too. */
static bool list_threads(void)
{
    FILE *f = fopen(KERNEL_THREADS, "re");
    size_t n = f ? fread(hold.threads, 1, sizeof hold.threads - 1, f) : 0;

    if (f)
        fclose(f);
    while (n && hold.threads[n - 1] != ' ')
        n--;
    if (n)
        hold.threads[n] = '\0';
    return n > 0;
}

static void each_thread(void (*act)(pid_t thread))
{
    char *at = hold.threads;

    for (pid_t thread = KTHREADD; thread; thread = (pid_t)strtol(at, &at, 10))
        act(thread);
}

static void raise_thread(pid_t thread)
{
    if (sched_getscheduler(thread) == SCHED_OTHER)
        (void)schedule(thread, KERNEL);
}

static void lower_thread(pid_t thread)
{
    struct sched_param p;

    if (sched_getscheduler(thread) == SCHED_RR && !sched_getparam(thread, &p) &&
        p.sched_priority == KERNEL)
        (void)schedule(thread, ORDINARY);
}

/* With these ahead of busy programs, most bursts need no hold. */
static void favour_balloon(pid_t thread)
{
    char path[32], name[32], setting[SETTING_MAX];

    snprintf(path, sizeof path, "/proc/%d/comm", thread);
    (void)figures_file(path, name, sizeof name);
    bool adds_memory =
        !strcmp(name, "xen-balloon\n") || !strcmp(name, "xenwatch\n") || !strcmp(name, "xenbus\n");

    snprintf(setting, sizeof setting, NICE_OF "%d", thread);
    if (adds_memory && getpriority(PRIO_PROCESS, (id_t)thread) == 0)
        (void)changes_make(setting, "-20", "the balloon needs this thread of the kernel");
}

/* In a container, process 2 is another. */
static bool sees_threads(void)
{
    char name[32];
    return !strcmp(figures_file("/proc/2/comm", name, sizeof name), "kthreadd\n") && list_threads();
}

void stop_favour_balloon(void)
{
    if (sees_threads())
        each_thread(favour_balloon);
}

/* It doesn't become real-time: with CONFIG_RT_GROUP_SCHED, that keeps cgroup v2's cpu controller
 * from being enabled. Without that controller, Linux may divide the CPU among sessions first. */
void stop_favour_agent(void)
{
    FILE *session = getsid(0) == getpid() ? fopen("/proc/self/autogroup", "r+e") : NULL;

    (void)setpriority(PRIO_PROCESS, 0, PRIO_MIN);
    if (session) {
        fprintf(session, "%d", PRIO_MIN);
        fclose(session);
    }
}

bool stop_open(void)
{
    struct utsname u;

    /* Linux gives ordinary programs 50 ms of each second, in which they could take what is left.
     * Since 6.12 its fair server does that, whatever THROTTLE is. */
    hold.lifts_throttle = !uname(&u) && strverscmp(u.release, "6.12") < 0;
    return sees_threads() && !sem_init(&hold.start, 0, 0) && schedule(0, WATCHER);
}

/* The spinners' own clock, so that a hold ends even if the watching thread is blocked. */
static time_t seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec;
}

static void *spin(void *arg)
{
    while (schedule(0, SPINNER)) {
        (void)sem_wait(&hold.start);
        while (hold.on && seconds() < hold.until)
            sched_yield();
    }
    return arg;
}

void stop_prepare(unsigned cpus)
{
    pthread_attr_t attr;
    pthread_t thread;

    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK);
    while (hold.spinners < cpus && !pthread_create(&thread, &attr, spin, NULL))
        hold.spinners++;
    pthread_attr_destroy(&attr);
}

void stop_undo(void)
{
    if (!changes_are_raised())
        return;

    (void)list_threads(); /* if that fails, the last list serves */
    each_thread(lower_thread);
    changes_note_raised(false);
    changes_undo(THROTTLE);
    agent_log("programs run again, and the kernel's threads have their usual priority");
}

void stop_programs(bool on, vi_time now)
{
    hold.until = seconds() + UNWATCHED_S;
    bool was = atomic_exchange(&hold.on, on);

    if (on && !was) {
        changes_note_raised(true);
        for (unsigned i = 0; i < hold.spinners; i++)
            sem_post(&hold.start);
    }
    if (on && (!was || now - hold.raised_at >= RAISE_EVERY) && list_threads()) {
        each_thread(raise_thread);
        hold.raised_at = now;
    }

    if (on && !was) {
        if (hold.lifts_throttle)
            (void)changes_make(THROTTLE, "-1", "no program may run during a hold");
        agent_log("stopped all programs, and raised the kernel's threads, until memory arrives");
    } else if (!on && was) {
        stop_undo();
    }
}
