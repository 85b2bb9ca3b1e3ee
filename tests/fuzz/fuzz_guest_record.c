/* The rows of guests' records, from a store that may be damaged. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/record.h"

/* What is read is written as a row that reads and is written the same again. */
static void try_row(enum guest_row row, const uint8_t *data, size_t size)
{
    uint8_t once[GUEST_ROW_MAX], twice[GUEST_ROW_MAX];
    struct vi_id key = {{0}};
    struct guest_record g;
    int n;
    size_t uuid_at = row == ROW_GUEST ? 7 : 5;
    if (size > uuid_at + sizeof key.b)
        memcpy(key.b, data + uuid_at, sizeof key.b);
    if (guest_row_decode(row, &key, &g, data, size))
        return;

    n = guest_row_encode(row, &g, once, sizeof once);
    if (n < 0 || guest_row_decode(row, &key, &g, once, (size_t)n) ||
        guest_row_encode(row, &g, twice, sizeof twice) != n || memcmp(once, twice, (size_t)n) != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *exact = malloc(size ? size : 1);
    if (!exact)
        return 0;

    memcpy(exact, data, size);
    for (unsigned row = 0; row < GUEST_ROWS; row++)
        try_row(row, exact, size);
    free(exact);
    return 0;
}
