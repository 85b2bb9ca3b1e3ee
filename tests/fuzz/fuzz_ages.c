/* The record of the guests' ages, from a store that may be damaged. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/host/ages_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct vi_id boot = {{0}};
    struct host_ages a = {0}, again = {0};
    uint8_t b[AGES_RECORD_MAX];
    if (ages_decode(&a, &boot, data, size)) {
        if (a.n)
            abort();
    } else if (ages_decode(&again, &boot, b, ages_encode(&a, &boot, b)) || again.n != a.n ||
               memcmp(a.guest, again.guest, a.n * sizeof *a.guest) != 0) {
        abort();
    }
    return 0;
}
