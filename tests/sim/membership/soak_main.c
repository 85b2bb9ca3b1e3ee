/* soak: random mixed faults, and what must hold after them; many seeds, each once, some twice.
 *
 *   soak            100 seeds, and those that once failed
 *   SEEDS=n soak    n seeds
 *   SEED=n soak     that one only
 *   VERBOSE=1 soak  a line a run */
#include "tests/sim/membership/soak.h"

#include <stdlib.h>

#include "peer/base/array.h"
#include "tests/sim/engine/seeds.h"

#define TWICE 3 /* so many of them: the same seed makes the same run */

/* A member that had left, one that had lost its disk, was there again, and whoever held it for gone
 * took nothing from it; a summary forged with the very number of the true one stayed. */
static const unsigned once_failed[] = {5442, 41227, 20345, 22118};

static uint64_t play(unsigned seed)
{
    char failure[FAILURE_TEXT];
    uint64_t hash = soak_one(seed, getenv("VERBOSE"), failure);

    tally(!failure[0], "SEED=%u: %s", seed, failure);
    return hash;
}

int main(void)
{
    play_seeds(sample_of(100), TWICE, play);
    for (unsigned k = 0; !getenv("SEED") && !getenv("SEEDS") && k < ARRAY_SIZE(once_failed); k++)
        play(once_failed[k]);
    return tally_end("soak");
}
