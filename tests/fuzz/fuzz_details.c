/* What one host tells another of its past load and its guests, and that load in the store. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/details/wire.h"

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
    uint8_t *exact = malloc(size ? size : 1), out[sizeof(struct details_page)];
    struct details_question q, q_again;
    struct details_page p, again;
    struct load_day day;
    int n;
    if (!exact)
        return 0;

    memcpy(exact, data, size);
    if (!decode_as(details_question, &q, exact, size)) {
        n = encode_as(details_question, &q, out, sizeof out);
        if (n < 0 || decode_as(details_question, &q_again, out, (size_t)n) ||
            q.place != q_again.place)
            abort();
    }
    if (!decode_as(details_page, &p, exact, size)) {
        n = details_page_encode(&p, 0, out, sizeof out);
        if (n < 0 || decode_as(details_page, &again, out, (size_t)n) ||
            again.n_steps != p.n_steps || again.n_guests != p.n_guests)
            abort();
    }
    if (!load_day_decode(&day, exact, size))
        go_on(&day);
    free(exact);
    return 0;
}
