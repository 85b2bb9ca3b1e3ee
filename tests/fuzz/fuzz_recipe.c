/* What a protected guest is started from, as its owner tells a standby, and the question for it. */
#include <stdint.h>
#include <string.h>

#include "peer/daemon/protect/recipe.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct recipe_question q;
    struct recipe r, back;
    uint8_t out[RECIPE_MAX];
    int n;
    if (!recipe_question_decode(&q, data, size) && q.offset > RECIPE_MAX)
        __builtin_trap();
    if (recipe_decode(&r, data, size))
        return 0;
    n = recipe_encode(&r, out);
    if (n < 0 || recipe_decode(&back, out, (size_t)n) || back.kb != r.kb ||
        memcmp(r.disk, back.disk, sizeof r.disk) != 0)
        __builtin_trap(); /* what was believed can be said */
    return 0;
}
