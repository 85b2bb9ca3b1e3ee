/* violin-sim soak: one seed after the other, in as many processes as asked for.
 *
 * What a process is at lies in memory that all share, so that the seed that killed one can be
 * named. */
#include "tests/sim/command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/membership/soak.h"

#define JOBS_MAX 64

struct job {
    uint64_t seed, done, failed;
};

struct options {
    uint64_t first;
    unsigned seeds; /* 0: as time allows */
    vi_time length;
    unsigned jobs;
    bool verbose;
};

static void failed(uint64_t seed, const char *why)
{
    printf("FAILED: seed %" PRIu64 ": %s; violin-sim soak --seed %" PRIu64
           " --seeds 1 replays it\n",
           seed, why, seed);
    fflush(stdout);
}

static void work(const struct options *o, struct job *j, unsigned index, vi_time end)
{
    for (uint64_t k = index; o->seeds ? k < o->seeds : vi_clock_boottime() < end; k += o->jobs) {
        char why[FAILURE_TEXT];

        j->seed = o->first + k;
        soak_one(j->seed, o->verbose, why);
        if (why[0]) {
            failed(j->seed, why);
            j->failed++;
        }
        j->done++;
    }
    fflush(stdout);
}

/* false: it didn't end by itself; its seed is named. */
static bool wait_for(pid_t pid, const struct job *j)
{
    char why[60];
    int status;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return false;
    if (WIFEXITED(status) && !WEXITSTATUS(status))
        return true;
    if (WIFSIGNALED(status))
        snprintf(why, sizeof why, "signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
    else
        snprintf(why, sizeof why, "the process ended with %d", WEXITSTATUS(status));
    failed(j->seed, why);
    return false;
}

int command_soak(int argc, char **argv)
{
    uint64_t done = 0, wrong = 0;
    pid_t pid[JOBS_MAX];
    struct options o = {.first = 1, .length = VI_MIN, .jobs = 1};
    const struct command_option options[] = {
        {"--verbose", .flag = &o.verbose},
        {"--seconds", .seconds = &o.length},
        {"--seed", .seed = &o.first, .shown = "FIRST"},
        {"--seeds", .whole = &o.seeds, .least = 1},
        {"--jobs", .whole = &o.jobs, .least = 1, .most = JOBS_MAX},
        {0}};
    struct job *job;
    vi_time began = vi_clock_boottime();

    if (command_options(argc, argv, options, NULL, 0))
        return command_usage("soak", options);
    job = mmap(NULL, JOBS_MAX * sizeof *job, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
               0);
    if (job == MAP_FAILED) {
        fprintf(stderr, "violin-sim: %s\n", strerror(errno));
        return 2;
    }
    fflush(stdout);
    for (unsigned k = 0; k < o.jobs; k++) {
        pid[k] = fork();
        if (!pid[k]) {
            work(&o, &job[k], k, began + o.length);
            _exit(0);
        }
    }
    for (unsigned k = 0; k < o.jobs; k++) {
        if (pid[k] < 0)
            fprintf(stderr, "violin-sim: %s\n", strerror(errno));
        wrong += pid[k] < 0 || !wait_for(pid[k], &job[k]);
        wrong += job[k].failed; /* once it has ended */
        done += job[k].done;
    }
    printf("soak: %" PRIu64 " seeds from %" PRIu64 " on in %.0f s, %" PRIu64 " failed\n", done,
           o.first, in_seconds(vi_clock_boottime() - began), wrong);
    munmap(job, JOBS_MAX * sizeof *job);
    return wrong ? 1 : 0;
}
