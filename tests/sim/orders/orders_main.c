/* The random operator on virtual time. README.md has its variables. */
#include <ftw.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "tests/sim/engine/invariants.h"
#include "tests/sim/engine/seeds.h"
#include "tests/sim/orders/orders.h"

#define WATCH_EVERY  (100 * VI_MSEC)
#define STUCK_AFTER  (30 * VI_MIN) /* without a new command */
#define MISHAPS_MOST 4

static char dir[] = "/dev/shm/violin-orders-XXXXXX";
static struct counts all_seeds;
static unsigned last_counted; /* a seed that is played twice counts once */

static char replay[100]; /* the line that plays the present seed again */

/* An assertion of the product or of the models has failed. */
static void on_crash(int number)
{
    if (write(STDOUT_FILENO, replay, strlen(replay)) < 0 || write(STDOUT_FILENO, "\n", 1) < 0)
        _exit(1);
    signal(number, SIG_DFL);
    raise(number);
}

static int remove_within(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type;
    return at->level ? remove(path) : 0;
}

static unsigned sum(const unsigned by_verb[VERBS])
{
    unsigned n = 0;

    for (unsigned i = 0; i < VERBS; i++)
        n += by_verb[i];
    return n;
}

static void watch(struct lab *lab)
{
    world_run_for(lab->all->w, WATCH_EVERY);
    if (!lab_is_calm(lab))
        lab->troubled_at = lab_now(lab);
    if (truth_has_two_moves(lab))
        lab->two_moves_at = lab_now(lab);

    for (struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++)
        if (m->ended_with) {
            lab_fail(lab, "the daemon of %s has ended with %d", m->name, m->ended_with);
            m->ended_with = 0;
        }
}

/* False: a command hangs, so its task can't be freed. */
static bool await_tasks(struct lab *lab, struct task **tasks, unsigned n)
{
    vi_time progress_at = lab_now(lab);

    for (unsigned ended = 0, commands = 0; ended < n; watch(lab)) {
        while (ended < n && task_has_ended(tasks[ended]))
            task_join(tasks[ended++]);
        if (lab->commands > commands)
            progress_at = lab_now(lab);
        commands = lab->commands;
        if (lab_now(lab) - progress_at > STUCK_AFTER)
            return false;
    }
    return true;
}

static bool play(struct lab *lab)
{
    struct lane lanes[LANES_MOST];
    struct task *tasks[LANES_MOST + MISHAPS_MOST];
    unsigned n = 0;

    for (; n < setting("LANES", 12) && n < LANES_MOST; n++) {
        lanes[n] = (struct lane){lab, .letter = (char)('a' + n)};
        vi_rng_seed(&lanes[n].dice, vi_rng_u64(&lab->dice));
        tasks[n] = task_begin(lane_play, &lanes[n]);
    }
    for (unsigned i = 0; i < lab->plan.mishaps && i < MISHAPS_MOST; i++)
        tasks[n++] = task_begin(mishaps_cause, lab);
    return await_tasks(lab, tasks, n);
}

static void report(const struct lab *lab, clock_t cpu)
{
    const struct plan *p = &lab->plan;

    printf("seed %u: %u and %u hosts, %u ms, %u %% lost, %u mishaps at once, %s settings: "
           "%u commands, %u succeeded, %.0f s in %.1f s of CPU\n",
           lab->seed, p->hosts[HOME], p->hosts[AWAY], p->delay_ms, p->loss_pct, p->mishaps,
           p->has_own_config ? "own" : "default", sum(lab->counts.given),
           sum(lab->counts.succeeded), in_seconds(lab_now(lab)), (double)cpu / CLOCKS_PER_SEC);

    for (unsigned i = 0; lab->seed != last_counted && i < VERBS; i++) {
        all_seeds.given[i] += lab->counts.given[i];
        all_seeds.succeeded[i] += lab->counts.succeeded[i];
    }
    last_counted = lab->seed;
}

static uint64_t play_seed(unsigned seed)
{
    clock_t began = clock();
    struct lab lab;
    uint64_t transcript;
    unsigned quota = setting("COMMANDS", 300);

    snprintf(replay, sizeof replay, "replay it with: make check-orders SEED=%u COMMANDS=%u SHOW=1",
             seed, quota);
    lab_open(&lab, seed, dir);
    lab.quota = quota;
    bool has_ended = play(&lab);
    if (!has_ended)
        lab_fail(&lab, "a command doesn't end");
    report(&lab, clock() - began);
    tally(!lab.failures, "%s", replay);

    memcpy(&transcript, lab.transcript.b, sizeof transcript);
    transcript ^= world_hash(lab.all->w);
    lab_close(&lab);
    (void)nftw(dir, remove_within, 16, FTW_DEPTH | FTW_PHYS);
    if (has_ended)
        return transcript;

    (void)remove(dir);
    exit(tally_end("orders"));
}

/* Else a command that always fails for some cause would pass. */
static void judge_counts(void)
{
    unsigned given = sum(all_seeds.given);

    for (unsigned i = 0; i < VERBS; i++) {
        printf("%-14s %6u given %6u succeeded\n", verb_names[i], all_seeds.given[i],
               all_seeds.succeeded[i]);
        tally(all_seeds.succeeded[i] || !all_seeds.given[i], "no `%s` has succeeded",
              verb_names[i]);
    }
    tally(2 * sum(all_seeds.succeeded) > given, "most commands have failed");
}

int main(void)
{
    if (!mkdtemp(dir) || !freopen("/dev/null", "r", stdin))
        return 1;

    signal(SIGABRT, on_crash);
    signal(SIGSEGV, on_crash);
    setvbuf(stdout, NULL, _IOLBF, 0);
    vi_log_level(getenv("TRACE") ? "debug" : "info");
    invariants_every = 31;
    (void)play_seeds(3, setting("TWICE", getenv("SEED") ? 0 : 1), play_seed);
    judge_counts();
    (void)remove(dir);
    return tally_end("orders");
}
