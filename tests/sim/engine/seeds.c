/* Seeds and their tally. See seeds.h. */
#include "tests/sim/engine/seeds.h"

#include <stdarg.h>
#include <stdlib.h>

#include "tests/sim/engine/tools.h"

#define FAILURES_SHOWN 20

static unsigned passes, failures;

unsigned play_seeds(unsigned otherwise, unsigned twice, uint64_t (*play)(unsigned seed))
{
    unsigned first = setting("SEED", 1), n = setting("SEEDS", getenv("SEED") ? 1 : otherwise);

    for (unsigned seed = first; seed < first + n; seed++) {
        uint64_t hash = play(seed);

        if (seed - first < twice)
            tally(play(seed) == hash, "SEED=%u: the same seed makes another run", seed);
    }
    return n;
}

bool tally(bool passed, const char *format, ...)
{
    va_list args;

    passes += passed;
    if (passed || ++failures > FAILURES_SHOWN)
        return passed;
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
    return false;
}

int tally_end(const char *name)
{
    printf("%s: %u passed, %u failed\n", name, passes, failures);
    return failures > 0;
}
