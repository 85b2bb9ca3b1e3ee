/* A host's past load, jobs and lost guests in the store. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/details/job_day.h"
#include "peer/daemon/answers/details/load_day.h"
#include "peer/daemon/answers/details/lost_guests.h"

static void go_on(struct load_day *day)
{
    struct load_step sample = {.number = day->n ? day->step[day->n / 2].number + 100 : 7};
    uint8_t out[LOAD_DAY_BYTES];
    struct load_day again;
    load_day_add(day, &sample);
    if (load_day_decode(&again, out, load_day_encode(day, out)) || again.n != day->n)
        abort();
}

static void go_on_with_jobs(const uint8_t *data, size_t size)
{
    struct job_day *day = calloc(1, sizeof *day);
    uint8_t out[JOB_PAGE_BYTES];

    if (day && !job_day_decode(day, 0, data, size) && day->span[0].to) {
        struct job_span sample = day->span[0];

        job_day_add(day, sample.to, &sample, 1);
        if (job_day_decode(day, 0, out, job_day_encode(day, 0, out)))
            abort();
    }
    free(day);
}

static void go_on_with_guests(const uint8_t *data, size_t size)
{
    static const struct lost_guests running = {1, {{.name = "a"}}};
    struct lost_guests all;
    uint8_t out[LOST_BYTES];
    if (decode_as(lost_guests, &all, data, size))
        return;

    (void)lost_guests_update(&all, &running, true, 7);
    if (encode_as(lost_guests, &all, out, sizeof out) < 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct load_day day;

    if (!load_day_decode(&day, data, size))
        go_on(&day);
    go_on_with_jobs(data, size);
    go_on_with_guests(data, size);
    return 0;
}
