/* Fuzz target: the file in which an agent leaves its fence to the next one. */
#include <stdlib.h>

#include "peer/root/agent/tenures.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct tenures t;
static uint8_t again[TENURES_RECORD_MAX];

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!tenures_decode(&t, data, size) && tenures_decode(&t, again, tenures_encode(&t, again)))
        abort();
    return 0;
}
