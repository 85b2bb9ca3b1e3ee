/* Whole daemons through days and weeks in which hosts lose power, get other addresses, are off for
 * long, have wrong clocks and full disks, and are copied, restored and installed anew; the network
 * is parted, and names aren't found. All the time this must hold:
 *
 *   members   hosts that have reached each other for some minutes are members for each other
 *   copies    of two machines with the same keys exactly one is silent
 *   guests    no guest runs on two hosts that reach each other
 *   stopped   a guest that was shut down stays off, and starts when the operator says so
 *   warnings  each has a remedy; once all is well again, and the remedies were followed, there are
 *             none, but of a host that is still off
 *   keys      over years, all hosts keep valid certificates, and a delegate its rights
 *
 * An hour before these checks `violin usage`; PART=usage plays only that.
 * YEARS=2 lets every seed go on for years.
 * SEEDS=10, SEED=1 (the first), DAYS=1. A failure prints its seed and all that had happened. One
 * seed, with the logs of all hosts: SEED=n TRACE=1. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/sim/weeks/week.h"

#define DAY         (24 * VI_HOUR)
#define CALM_MOST   (2 * VI_HOUR)
#define WARNS_MOST  (20 * VI_MIN)
#define DAEMON_TICK (50 * VI_MSEC) /* Both ticks are long, to save CPU time. */
#define TIMER_TICK  (190 * VI_MSEC)
#define YEARS_EVERY 10 /* in long runs, one of so many seeds goes on for years */

/* SQLite is a shared library, so its calls get past the stand-ins. Nobody needs these files after a
 * power cut of the real machine. */
int fsync(int fd)
{
    (void)fd;
    return 0;
}

int fdatasync(int fd)
{
    (void)fd;
    return 0;
}

static double number(const char *name, double otherwise)
{
    const char *v = getenv(name);
    return v ? strtod(v, NULL) : otherwise;
}

static bool is_calm(const struct week *w)
{
    bool calm = !week_pending(w) && !week_has_work(w);
    for (unsigned i = 0; i < MACHINES; i++)
        calm &= !machines[i].host->has_power || week_is_settled(w, &machines[i]);
    return calm;
}

/* Everything gets well again, and then no host warns any more. */
static void settle(struct week *w)
{
    vi_time since = w->awake, calm = 0;
    const struct machine *by;
    const char *warning = NULL;
    while (!w->failed[0] && (!is_calm(w) || (warning = week_warning(w, &by)))) {
        calm = !is_calm(w) ? 0 : calm ? calm : w->awake;
        if (calm && w->awake - calm > WARNS_MOST)
            week_fail(w, "%s still warns, though all is well: %s", by->name, warning);
        if (w->awake - since > CALM_MOST)
            week_fail(w, "something still goes on after two hours");
        week_pass(w, 30 * VI_SEC);
    }
    if (!w->failed[0])
        week_look_settled(w);
}

static void play(struct week *w, vi_time end)
{
    while (lab_now() < end && !w->failed[0]) {
        for (unsigned n = 1 + vi_rng_below(&w->rng, 3); n > 0 && !w->failed[0]; n--) {
            week_event(w);
            week_pass(w, week_between(w, 0, 2 * VI_MIN));
        }
        settle(w);
        if (!w->failed[0])
            week_stop_or_start(w);
        if (!w->failed[0])
            week_sleep(w, week_between(w, VI_MIN, 5 * VI_HOUR));
    }
}

/* The same with weeks between the events. At the end the site is off for over a year. */
static void play_years(struct week *w, vi_time span)
{
    vi_time end = lab_now() + span;
    unsigned lapses;
    while (lab_now() < end && !w->failed[0]) {
        week_keep_authority(w);
        week_sleep(w, week_between(w, 20 * DAY, 50 * DAY));
        week_event(w);
        settle(w);
        week_look_at_keys(w);
    }

    lapses = w->lapses;
    week_site_off(w);
    week_pass(w, 2 * VI_MIN);
    settle(w);
    week_look_at_keys(w);
    if (w->lapses != lapses)
        week_fail(w, "the site hasn't come back by itself");
}

static void print_events(const struct week *w)
{
    for (unsigned i = 0; i < w->events; i++)
        printf("  %9.3f h  %s\n", (double)w->event[i].at / (double)VI_HOUR, w->event[i].text);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

static void play_week(struct week *w, unsigned seed)
{
    vi_time span = (vi_time)(number("DAYS", 1) * (double)DAY);

    if (span > DAY) /* they take a quarter of the time */
        invariants_every = 31;
    play(w, span);
    if ((span > DAY && seed % YEARS_EVERY == 1) || getenv("YEARS"))
        play_years(w, (vi_time)(number("YEARS", 2) * 365 * (double)DAY));
    settle(w);
    if (!w->failed[0])
        week_leave_with_wrong_clock(w);
    settle(w);

    if (w->failed[0])
        print_events(w);
    printf(
        "seed %u: %u things happened, %u migrations, awake for %.1f h, twice %.0f s, hash %llx\n",
        seed, w->events, w->migrated, (double)w->awake / (double)VI_HOUR,
        in_seconds(w->longest_twice), (unsigned long long)world_hash(lab.world));
}

struct run {
    unsigned seed;
    bool is_usage;
    char dir[32];
};

static void *operate(void *run)
{
    const struct run *r = run;
    struct week *w = &the_week;

    week_begin(w, r->seed, r->dir);
    if (r->is_usage)
        week_play_usage(w);
    else
        play_week(w, r->seed);
    if (!machines_close())
        week_fail(w, "Violin doesn't stop");
    return NULL;
}

static void log_line(void *unused, enum vi_level level, const char *area, const char *text)
{
    const struct host *h = process_here()->host;

    (void)unused;
    if (the_week.is_traced && process_here()->role != ROLE_COMMAND)
        printf("%12.3f %-4s %u %s: %s\n", in_seconds(lab_now()), h ? h->name : "", level, area,
               text);
}

/* Returns the exit status of the run's process. */
static int play_in_lab(struct run *r)
{
    the_week.is_traced = getenv("TRACE") != NULL;
    vi_log_level(the_week.is_traced ? "debug" : "error");
    vi_log_sink(log_line, NULL);
    if (!lab_open(r->seed))
        return 1;
    lab.daemon_tick = DAEMON_TICK;
    lab.timer_tick = TIMER_TICK;
    lab.longest_delay = 5 * VI_MSEC;

    const struct task *week = task_begin(&lab.self, operate, r);
    while (!week->has_ended && world_step(lab.world, VI_NEVER))
        ;
    if (!week->has_ended)
        week_fail(&the_week, "the operator waits for ever");
    if (the_week.failed[0])
        printf("SEED=%u: after %.3f h: %s\n", r->seed, (double)lab_now() / (double)VI_HOUR,
               the_week.failed);
    return the_week.failed[0] != 0;
}

/* A process has only one lab, so each run gets a process. */
static void play_run(unsigned seed, bool is_usage)
{
    struct run r = {seed, is_usage, "/tmp/violin-weeks-XXXXXX"};
    __typeof__(fork) __real_fork;
    int status = -1;

    pid_t child = mkdtemp(r.dir) ? __real_fork() : -1;
    if (child == 0)
        exit(play_in_lab(&r));
    if (child > 0)
        (void)waitpid(child, &status, 0);
    tally(status == 0, "SEED=%u%s has failed", seed, is_usage ? " PART=usage" : "");
    (void)nftw(r.dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static uint64_t play_seed(unsigned seed)
{
    play_run(seed, false);
    return 0;
}

int main(void)
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    play_run(setting("SEED", 1), true);
    if (!getenv("PART"))
        play_seeds(sample_of(10), 0, play_seed);
    return tally_end("weeks");
}
