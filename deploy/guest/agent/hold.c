/* Holds a guest's programs back while memory arrives, since several of them fill it faster than the
 * balloon's one thread adds it.
 *
 * A real-time thread for each CPU keeps them from running, and the kernel's threads are raised
 * above these. Unlike a signal or the freezer, programs can't tell that from a busy host, and it
 * ends if this process dies. */
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

enum priority { ORDINARY, SPINNER, KERNEL, WATCHER };

#define KERNEL_THREADS "/proc/2/task/2/children"
#define KTHREADD       2
#define THROTTLE       "/proc/sys/kernel/sched_rt_runtime_us"
#define RAISE_EVERY    (100 * VI_MSEC) /* the kernel starts workers as it needs them */
#define STACK          (32 * 1024)

static struct {
    atomic_bool on;
    sem_t start;
    unsigned spinners;
    vi_time raised_at;
    int throttle;            /* THROTTLE, or -1 */
    char runtime[16];        /* what it was before the hold */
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
    char path[32], name[32];

    snprintf(path, sizeof path, "/proc/%d/comm", thread);
    (void)figures_file(path, name, sizeof name);
    if (!strcmp(name, "xen-balloon\n") || !strcmp(name, "xenwatch\n") || !strcmp(name, "xenbus\n"))
        (void)setpriority(PRIO_PROCESS, (id_t)thread, PRIO_MIN);
}

/* Linux gives ordinary programs 50 ms of each second, in which they could take what is left. Since
 * 6.12 its fair server does that, whatever this setting is. */
static int open_throttle(void)
{
    struct utsname u;
    return uname(&u) || strverscmp(u.release, "6.12") >= 0 ? -1 : open(THROTTLE, O_RDWR);
}

static void lift_throttle(bool lifted)
{
    const char *text = lifted ? "-1" : hold.runtime;

    if (lifted)
        (void)figures_text(hold.throttle, hold.runtime, sizeof hold.runtime);
    if (hold.runtime[0] && pwrite(hold.throttle, text, strlen(text), 0) < 0 && !lifted)
        perror("violin-report: " THROTTLE);
}

bool hold_open(void)
{
    char name[32];
    bool listed =
        !strcmp(figures_file("/proc/2/comm", name, sizeof name), "kthreadd\n") && list_threads();

    if (listed) {
        each_thread(lower_thread); /* in case an agent was killed in a hold */
        each_thread(favour_balloon);
    }
    hold.throttle = open_throttle();
    (void)setpriority(PRIO_PROCESS, 0, PRIO_MIN);
    return schedule(0, WATCHER) && listed && !sem_init(&hold.start, 0, 0);
}

static void *spin(void *arg)
{
    while (schedule(0, SPINNER)) {
        (void)sem_wait(&hold.start);
        while (hold.on)
            sched_yield();
    }
    return arg;
}

void hold_prepare(unsigned cpus)
{
    pthread_attr_t attr;
    pthread_t thread;

    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK);
    while (hold.spinners < cpus && !pthread_create(&thread, &attr, spin, NULL))
        hold.spinners++;
    pthread_attr_destroy(&attr);
}

void hold_programs(bool on, vi_time now)
{
    bool was = atomic_exchange(&hold.on, on);

    for (unsigned i = 0; on && !was && i < hold.spinners; i++)
        sem_post(&hold.start);

    if (on && (!was || now - hold.raised_at >= RAISE_EVERY) && list_threads()) {
        each_thread(raise_thread);
        hold.raised_at = now;
    } else if (!on && was) {
        each_thread(lower_thread);
    }
    if (on != was)
        lift_throttle(on);
}
