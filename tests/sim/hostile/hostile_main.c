/* A hostile environment in an honest domain, 100 seeds of it, three hours each. Always:
 *
 *   moves     no environment's guests move more in any hour than its budget, over all hosts
 *             together
 *   memory    no honest guest lends so much that it is above its range, or loses borrowed
 *             memory that it uses; none is shrunk below its guarantee;
 *             no host gives more than it has, or what it has promised
 *   CPU       over every ten minutes honest guests get what is their due by their environments'
 *             shares, or what they want
 *
 * SEEDS=100, SEED=1 (the first), HOURS=3; one seed, with what is decided: SEED=n TRACE=1. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/engine/seeds.h"
#include "tests/sim/hostile/world.h"

#define SPAN  (10 * VI_MIN)
#define LEAST 0.90 /* of its due: what a change of demand costs until weights follow */

static unsigned moves, most, refused;
static double least = 1;

static void look_at_cpu(struct hw *w)
{
    for (unsigned i = 0; i < w->all.n_guests; i++) {
        struct hw_guest *g = &w->guest[i];
        double part = g->fair_s > 1 ? g->got_s / g->fair_s : 1;
        /* A guest keeps its weight while it migrates. */
        bool whole = g->moved_at < w->all.now - SPAN && !g->in->frozen;
        if (!g->hostile && whole && part < least)
            least = part;
        if (!g->hostile && whole && part < LEAST)
            fail_once(w->failure, "%s got %.0f CPU seconds of the %.0f that are its due",
                      g->in->name, g->got_s, g->fair_s);
        g->fair_s = g->got_s = 0;
    }
}

static uint64_t play(unsigned seed)
{
    struct hw *w = hw_new(seed);
    vi_time end = w->all.now + setting("HOURS", 3) * VI_HOUR;

    while (w->all.now < end && !w->failure[0]) {
        hw_second(w);
        if ((w->all.now - w->begun) % SPAN == 0)
            look_at_cpu(w);
    }
    tally(!w->failure[0], "SEED=%u: after %.0f s: %s", seed, in_seconds(w->all.now - w->begun),
          w->failure);

    moves += w->n_moves;
    refused += w->all.refused;
    most = w->most_in_hour > most ? w->most_in_hour : most;
    hw_free(w);
    return 0;
}

int main(void)
{
    if (sodium_init() < 0)
        return 1;
    play_seeds(sample_of(100), 0, play);
    printf("%u moves, at most %u of an environment in an hour, %u refused, at least %.0f %% of its "
           "due for an honest guest\n",
           moves, most, refused, least * 100);
    return tally_end("hostile");
}
