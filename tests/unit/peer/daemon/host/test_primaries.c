/* The list of primary copies that two hosts compare. */
#include "peer/daemon/host/primaries.h"
#include "tests/unit/unit.h"

#include <string.h>

#include "peer/base/rng.h"

#define ROUNDS 200

static struct primary_copies sent, got;
static uint8_t bytes[PRIMARY_COPIES_MAX];

static void draw(struct vi_rng *rng, unsigned n)
{
    memset(&sent, 0, sizeof sent);
    for (; sent.n < n; sent.n++) {
        vi_rng_id(rng, &sent.copy[sent.n].disk);
        sent.copy[sent.n].since = UINT64_MAX >> vi_rng_below(rng, 2) * 33;
        sent.copy[sent.n].is_missing = vi_rng_below(rng, 2);
    }
}

static void all_copies_of_a_host_fit(void **state)
{
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 1);
    draw(&rng, DISKS_MAX);
    for (unsigned i = 0; i < sent.n; i++)
        sent.copy[i].since = UINT64_MAX;

    assert_true(encode_as(primary_copies, &sent, bytes, sizeof bytes) > 0);
}

static void lists_come_whole_or_are_refused(void **state)
{
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 2);

    for (unsigned round = 0; round < ROUNDS; round++) {
        draw(&rng, vi_rng_below(&rng, 40));
        int len = encode_as(primary_copies, &sent, bytes, sizeof bytes);
        assert_true(len > 0);

        assert_int_equal(decode_as(primary_copies, &got, bytes, (size_t)len), 0);
        assert_memory_equal(&got, &sent, sizeof sent);
        assert_true(decode_as(primary_copies, &got, bytes, vi_rng_below(&rng, (uint32_t)len)) < 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_copies_of_a_host_fit),
        cmocka_unit_test(lists_come_whole_or_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
