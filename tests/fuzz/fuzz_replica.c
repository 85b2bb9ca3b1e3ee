/* A round's records and calls, what a receiver stores and finds in its pool, a guest's doubts, and
 * `--keep`. */
#include <stdlib.h>

#include "tests/unit/peer/daemon/replicas/parsers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!replica_parsers_are_sound(data, size))
        abort();
    return 0;
}
