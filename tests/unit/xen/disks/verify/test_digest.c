/* Questions for digests, and their answers. */
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/disks/verify/digest.h"

static void a_question_stays_inside_the_disk(void **unused)
{
    const uint64_t size = 2 * DIGEST_SPAN + DISK_SECTOR;
    uint8_t sector[DISK_SECTOR];
    struct digest_question got;
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 20000; i++) {
        const int64_t at = ((int64_t)vi_rng_below(&rng, 1200) - 50) * (DISK_BLOCK / 2);
        const struct digest_question q = {.at = (uint64_t)at,
                                          .length = vi_rng_below(&rng, 5000) * (DISK_SECTOR / 2)};
        bool is_inside = at >= 0 && q.at + q.length <= size;
        bool is_aligned = q.at % DISK_BLOCK == 0 && q.length % DISK_SECTOR == 0;

        digest_question_encode(&q, sector);
        assert_int_equal(digest_question_decode(&got, sector, size),
                         is_inside && is_aligned && q.length && q.length <= DIGEST_SPAN);
        assert_true(got.at == q.at && got.length == q.length);
    }
}

static void a_changed_bit_shows_in_its_part(void **unused)
{
    uint8_t data[3 * DIGEST_CHUNK];
    uint8_t sector[DISK_SECTOR];
    struct digest before, after, sent;
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 2);
    for (unsigned i = 0; i < 200; i++) {
        const struct digest_question q = {
            .length = (1 + vi_rng_below(&rng, sizeof data / DISK_SECTOR)) * DISK_SECTOR};
        const uint32_t changed = vi_rng_below(&rng, q.length);

        assert_true(digest_of_bytes(&before, &q, data));
        data[changed] ^= 1;
        assert_true(digest_of_bytes(&after, &q, data));
        digest_encode(&after, sector);
        assert_true(digest_decode(&sent, sector));
        assert_int_equal(digest_differences(&before, &sent), 1U << changed / digest_part_bytes(&q));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_question_stays_inside_the_disk),
        cmocka_unit_test(a_changed_bit_shows_in_its_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
