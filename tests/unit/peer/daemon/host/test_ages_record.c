/* The record of the guests' ages: what goes out comes back, in the same boot and only whole. */
#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/daemon/host/ages_record.h"
#include "tests/unit/unit.h"

#define SEED 14

static const struct vi_id boot = {{1}}, next_boot = {{2}};

static size_t sample(struct vi_rng *rng, unsigned n, struct host_ages *a, uint8_t *record)
{
    a->n = n;
    for (unsigned i = 0; i < n; i++) {
        vi_rng_id(rng, &a->guest[i].uuid);
        a->guest[i].since = (vi_time)(vi_rng_u64(rng) >> 1);
    }
    return ages_encode(a, &boot, record);
}

static void test_comes_back(void **unused)
{
    struct host_ages a, back;
    uint8_t b[AGES_RECORD_MAX];
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, SEED);
    for (unsigned n = 0; n <= HV_GUESTS_MAX; n++) {
        size_t len = sample(&rng, n, &a, b);
        assert_int_equal(ages_decode(&back, &boot, b, len), 0);
        assert_int_equal(back.n, n);
        assert_memory_equal(a.guest, back.guest, n * sizeof *a.guest);
        assert_int_equal(ages_decode(&back, &next_boot, b, len), 0);
        assert_int_equal(back.n, 0);
    }
}

static void test_only_whole(void **unused)
{
    struct host_ages a;
    uint8_t b[AGES_RECORD_MAX] = {0};
    struct vi_rng rng;
    size_t len;
    (void)unused;
    vi_rng_seed(&rng, SEED);
    len = sample(&rng, 3, &a, b);
    for (size_t part = 0; part <= len + 1; part++) {
        assert_int_equal(ages_decode(&a, &boot, b, part), part == len ? 0 : VI_EPROTO);
        assert_int_equal(a.n, part == len ? 3 : 0);
    }
    b[0]--; /* the array is one field shorter than what follows */
    assert_int_equal(ages_decode(&a, &boot, b, len), VI_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_comes_back),
                                       cmocka_unit_test(test_only_whole)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
