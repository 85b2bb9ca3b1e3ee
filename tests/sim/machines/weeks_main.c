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
#include <unistd.h>

#include "peer/base/log.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/sim/machines/week.h"

#define DAY         (24 * VI_HOUR)
#define CALM_MOST   (2 * VI_HOUR)
#define WARNS_MOST  (20 * VI_MIN)
#define YEARS_EVERY 10 /* in long runs, one of so many seeds goes on for years */

/* The disks of simulated machines are files that nobody needs after a power cut of this one. SQLite
 * calls these, too. */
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

static char dir[] = "/tmp/violin-weeks-XXXXXX";

static double number(const char *name, double otherwise)
{
    const char *v = getenv(name);
    return v ? strtod(v, NULL) : otherwise;
}

static bool is_calm(const struct week *w)
{
    bool calm = !week_pending(w) && !week_has_work(w);
    for (unsigned i = 0; i < w->all->n; i++)
        calm &= !w->all->m[i].powered || week_is_settled(w, &w->all->m[i]);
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
    while (world_now(w->all->w) < end && !w->failed[0]) {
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
    vi_time end = world_now(w->all->w) + span;
    unsigned lapses;
    while (world_now(w->all->w) < end && !w->failed[0]) {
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

static uint64_t play_seed(unsigned seed)
{
    struct week *w = zeroed(1, sizeof *w);
    vi_time span = (vi_time)(number("DAYS", 1) * (double)DAY);
    uint64_t hash;

    if (span > DAY) /* they take a quarter of the time */
        invariants_every = 31;
    week_begin(w, seed, dir);
    play(w, span);
    if ((span > DAY && seed % YEARS_EVERY == 1) || getenv("YEARS"))
        play_years(w, (vi_time)(number("YEARS", 2) * 365 * (double)DAY));
    settle(w);
    if (!w->failed[0])
        week_leave_with_wrong_clock(w);
    settle(w);

    if (w->failed[0])
        print_events(w);
    tally(!w->failed[0], "SEED=%u: after %.3f h: %s", seed,
          (double)world_now(w->all->w) / (double)VI_HOUR, w->failed);
    hash = world_hash(w->all->w);
    printf(
        "seed %u: %u things happened, %u migrations, awake for %.1f h, twice %.0f s, hash %llx\n",
        seed, w->events, w->migrated, (double)w->awake / (double)VI_HOUR,
        in_seconds(w->longest_twice), (unsigned long long)hash);
    week_end(w);
    free(w);
    return hash;
}

static void play_usage(unsigned seed)
{
    struct week *w = zeroed(1, sizeof *w);

    week_begin(w, seed, dir);
    week_play_usage(w);
    tally(!w->failed[0], "SEED=%u PART=usage: %s", seed, w->failed);
    week_end(w);
    free(w);
}

int main(void)
{
    if (!mkdtemp(dir))
        return 1;
    setvbuf(stdout, NULL, _IOLBF, 0);
    vi_log_level(getenv("TRACE") ? "debug" : "error");
    play_usage((unsigned)number("SEED", 1));
    if (!getenv("PART"))
        play_seeds(sample_of(10), 0, play_seed);
    (void)nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    return tally_end("weeks");
}
