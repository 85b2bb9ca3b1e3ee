/* The ranges in which a disk differs from its standby copy, and when it is compared. */
#include "peer/base/rng.h"
#include "peer/daemon/disks/verify/ledger.h"
#include "tests/unit/unit.h"

#define SECTORS_MOST 1000

static void note_random_piece(struct vi_rng *rng, struct verify_ledger *l, bool *differs,
                              unsigned n)
{
    struct verify_result r = {.sectors = 1 + vi_rng_below(rng, VERIFY_FINDINGS)};
    const uint64_t first = vi_rng_below(rng, n - VERIFY_FINDINGS);

    for (uint64_t at = first; at < first + r.sectors; at++) {
        bool is_found = vi_rng_below(rng, 2), is_repaired = !vi_rng_below(rng, 4);

        differs[at] = is_found && !is_repaired;
        if (is_found)
            r.found[r.n++] = (struct verify_finding){
                .range = {at, 1}, .repaired = is_repaired ? VERIFY_STANDBY : VERIFY_NEITHER};
    }
    verify_ledger_note(l, first, &r);
}

static unsigned ranges_with(const struct verify_ranges *r, uint64_t sector)
{
    unsigned n = 0;

    for (unsigned i = 0; i < r->n; i++)
        n += sector - r->at[i].range.first < r->at[i].range.sectors;
    return n;
}

static void play(unsigned sectors, bool is_exact)
{
    bool differs[SECTORS_MOST] = {false};
    uint8_t bytes[VERIFY_RECORD_MAX];
    struct verify_ledger l = {0};
    struct vi_rng rng;

    vi_rng_seed(&rng, sectors);
    for (unsigned round = 0; round < 200; round++) {
        note_random_piece(&rng, &l, differs, sectors);
        size_t len = codec_encode_fitting(&verify_ledger_codec, &l, bytes, sizeof bytes);
        assert_int_equal(decode_as(verify_ledger, &l, bytes, len), 0);

        for (unsigned at = 0; at < sectors; at++)
            assert_in_range(ranges_with(&l.differences, at), differs[at], differs[at] || !is_exact);
    }
}

static void few_ranges_are_exact_and_many_lose_nothing(void **unused)
{
    (void)unused;
    play(2 * VERIFY_RANGES, true);
    play(SECTORS_MOST, false);
}

static void passes_are_due_and_paced(void **unused)
{
    const vi_time day = 24 * VI_HOUR, now = 100 * day;
    struct verify_ledger l = {.since = now};

    (void)unused;
    assert_int_equal(verify_ledger_due(&l, 30 * day, now), now + day);
    l.passed_at = now;
    assert_int_equal(verify_ledger_due(&l, 30 * day, now), now + 30 * day);
    assert_int_equal(verify_ledger_due(&l, 30 * day, day), 0);
    l.position = VERIFY_BLOCK;
    assert_int_equal(verify_ledger_due(&l, 30 * day, now), 0);

    assert_int_equal(verify_rest(&(struct verify_result){.sectors = 8192}, 4), VI_SEC);
    assert_int_equal(verify_rest(&(struct verify_result){.sectors = 8192}, 0), 0);
    assert_true(verify_rest(&(struct verify_result){.sectors = 8, .stopped = true}, 0) > 0);
}

static void united_and_limited_ranges_lose_nothing(void **unused)
{
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    for (int round = 0; round < 200; round++) {
        struct verify_ranges r = {0};
        bool differs[SECTORS_MOST] = {false};

        for (int i = 0; i < 20; i++) {
            const struct disk_range range = {vi_rng_below(&rng, SECTORS_MOST - 30),
                                             1 + vi_rng_below(&rng, 30)};

            for (uint64_t at = 0; at < range.sectors; at++)
                differs[range.first + at] = true;
            verify_ranges_unite(&r, range);
        }

        verify_ranges_limit(&r, 6);
        assert_in_range(r.n, 1, 6);
        for (unsigned at = 0; at < SECTORS_MOST; at++)
            assert_in_range(ranges_with(&r, at), differs[at], 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_ranges_are_exact_and_many_lose_nothing),
        cmocka_unit_test(united_and_limited_ranges_lose_nothing),
        cmocka_unit_test(passes_are_due_and_paced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
