/* A host's past load in the store. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/details/load_day.h"

static void go_on(struct load_day *day)
{
    struct load_step sample = {.number = day->n ? day->step[day->n / 2].number + 100 : 7};
    uint8_t out[LOAD_DAY_BYTES];
    struct load_day again;
    load_day_add(day, &sample);
    if (load_day_decode(&again, out, load_day_encode(day, out)) || again.n != day->n)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct load_day day;

    if (!load_day_decode(&day, data, size))
        go_on(&day);
    return 0;
}
