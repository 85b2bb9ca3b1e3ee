/* The index of ids, beside a plain search of the array. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/index/id_index.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define IDS 1500 /* fewer than the places, so that some have several */

struct array {
    struct id_index index;
    unsigned number[ID_INDEX_PLACES]; /* of each place's id; 0: it has none */
};

static struct vi_id id_of(unsigned number)
{
    return (struct vi_id){{(uint8_t)number, (uint8_t)(number >> 8)}};
}

static void assert_finds(const struct array *a, unsigned number)
{
    const struct vi_id id = id_of(number);
    unsigned found = id_index_find(&a->index, &id);

    for (unsigned place = 0; place < ID_INDEX_PLACES; place++) {
        if (a->number[place] != number)
            continue;
        assert_int_equal(found, place);
        found = id_index_next(&a->index, found);
    }
    assert_int_equal(found, ID_INDEX_NONE);
}

static void it_finds_what_a_search_finds(void **state)
{
    struct array *a = calloc(1, sizeof *a);
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 1);
    for (unsigned round = 1; round <= 30000; round++) {
        unsigned place = vi_rng_below(&rng, ID_INDEX_PLACES), former = a->number[place];
        unsigned number = 1 + vi_rng_below(&rng, IDS);
        const struct vi_id id = id_of(number);

        a->number[place] = round % 4 ? number : 0;
        if (a->number[place])
            id_index_put(&a->index, place, &id);
        else
            id_index_drop(&a->index, place);
        assert_finds(a, number);
        assert_finds(a, former ? former : IDS + 1);

        if (round % 10000 == 0) {
            id_index_clear(&a->index);
            memset(a->number, 0, sizeof a->number);
        }
    }
    free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_finds_what_a_search_finds)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
