/* trace: balancers on made-up days with few hosts: Violin overloads at most half as many hosts as
 * without moves, in the mean of the days no more than Xen Orchestra's rules (and a margin for so
 * few hosts), never sends a guest back, needs fewer moves; the same seed makes the same run.
 *
 *   trace           three days
 *   SEED=n trace    that one only, without the mean */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <sodium.h>

#include "tests/sim/engine/seeds.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/trace/systems.h"

#define GUESTS 200
#define DAYS   3
#define MARGIN                                                                                     \
    0.25 /* points, of the mean: with ten hosts one more that is overloaded for five minutes of a  \
            day is 0.03 */

static double more[2]; /* by how much Violin's overload is above Orchestra's, over all days */

static void check(unsigned seed, double mean, bool ok, const char *what)
{
    tally(ok, "SEED=%u: mean %.2f: %s", seed, mean, what);
}

static struct tw_tally play(const struct trace *t, double mean, uint64_t seed, ts_play *system)
{
    struct tw_tally y;
    struct tw w;

    if (!tw_open_mean(&w, t, mean))
        abort();
    system(&w, &(struct ts_config){.seed = seed});
    y = w.tally;
    tw_close(&w);
    return y;
}

static double overload(const struct tw_tally *y)
{
    return 100.0 * (double)y->overloaded / (double)y->host_steps;
}

/* Returns by how much Violin's overload is above Orchestra's. */
static double compare(const struct trace *t, unsigned seed, double mean)
{
    struct tw_tally idle = play(t, mean, seed, ts_static), xo = play(t, mean, seed, ts_orchestra),
                    violin = play(t, mean, seed, ts_violin), again = play(t, mean, seed, ts_violin),
                    past = play(t, mean, seed, ts_knows_past),
                    day = play(t, mean, seed, ts_knows_day);

    printf(
        "seed %u, mean %.2f: overload static %.2f, orchestra %.2f, violin %.2f %%; moves %" PRIu64
        ", %" PRIu64 "\n",
        seed, mean, overload(&idle), overload(&xo), overload(&violin), xo.moves, violin.moves);
    check(seed, mean, idle.moves == 0 && xo.moves > 0, "static moves, or orchestra doesn't");
    check(seed, mean, violin.overloaded * 2 <= idle.overloaded,
          "violin is little better than nothing");
    check(seed, mean, violin.moves < xo.moves, "violin needs more moves");
    check(seed, mean, past.overloaded < idle.overloaded && day.overloaded <= past.overloaded,
          "a planner that knows more does no better");
    check(seed, mean, violin.returns == 0, "violin sends a guest back");
    check(seed, mean, !memcmp(&violin, &again, sizeof again), "the same seed makes another run");
    return overload(&violin) - overload(&xo);
}

static void play_day(unsigned seed)
{
    struct trace t;

    trace_generate(&t, GUESTS, seed);
    more[0] += compare(&t, seed, 0.5);
    more[1] += compare(&t, seed, 0.6);
    trace_free(&t);
}

int main(void)
{
    unsigned first = setting("SEED", 1), days = getenv("SEED") ? 1 : DAYS;

    if (sodium_init() < 0)
        return 1;
    for (unsigned seed = first; seed < first + days; seed++)
        play_day(seed);
    for (unsigned k = 0; k < 2 && days == DAYS; k++) {
        printf("mean %s: violin's overload %+.2f points beside orchestra's, mean of the days\n",
               k ? "0.60" : "0.50", more[k] / days);
        tally(more[k] / days <= MARGIN, "FAILED: that is too much");
    }
    return tally_end("trace");
}
