/* Changed pages of a PV guest are found by their hashes. */
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "tests/unit/xen/libxl/tracked_guest.h"
#include "xen/libxl/internal.h"

static void change_each_word(uint8_t fill)
{
    struct machine *m = machine_open(1, true);

    memset(m->frames[USED - 1], fill, TRACKER_PAGE);
    send_page(m, PAGES - 1, false);
    for (unsigned word = 0; word < TRACKER_WORDS; word++) {
        uint8_t *byte = &m->frames[USED - 1][word * 8 + word / 8 % 8];

        *byte ^= (uint8_t)(1U << word % 8);
        assert_int_equal(scan_machine(m, TRACKER_RUNNING).marked, 1);
        *byte = fill;
    }
    assert_int_equal(scan_machine(m, TRACKER_RUNNING).marked, 0);
    assert_int_equal(m->maps, 3);
    machine_close(m);
}

static void test_each_word_counts(void **unused)
{
    (void)unused;

    change_each_word(0);
    change_each_word(0x5a);
}

static void test_the_last_round(void **unused)
{
    struct machine *m = machine_open(3, false);
    struct tracker_count count;
    (void)unused;

    m->types[4] = 0x9; /* a pinned page table */
    count = scan_machine(m, TRACKER_RUNNING);
    assert_true(count.marked == 0 && count.tables == 1 && m->maps == m->unmaps);
    assert_false(tracker_complete(m->tracker));

    assert_int_equal(scan_machine(m, TRACKER_FINAL).marked, PAGES - USED + 2);
    for (unsigned pfn = 0; pfn < PAGES; pfn++)
        if (pfn != 4 * APART)
            send_page(m, pfn, false);
    assert_false(tracker_complete(m->tracker));
    send_marked(m);
    assert_true(tracker_complete(m->tracker));

    m->fails = true;
    assert_false(tracker_scan(m->tracker, TRACKER_FINAL, &count));
    assert_false(tracker_complete(m->tracker));
    machine_close(m);
}

static void test_records_of_another_form(void **unused)
{
    struct machine *m = machine_open(1, true);
    uint64_t count = 1, entry = 0;
    struct iovec copy,
        parts[6] = {[PART_HEAD] = {&count, 8}, {&entry, 8}, {m->frames, TRACKER_PAGE}};
    (void)unused;

    for (size_t n = 0; n <= 6; n++)
        assert_int_equal(tracker_sent(m->tracker, parts, n, &copy), n == 5);
    for (size_t i = PART_HEAD; i <= PART_PAGES; i++) {
        parts[i].iov_len *= 2;
        assert_false(tracker_sent(m->tracker, parts, 5, &copy));
        parts[i].iov_len /= 2;
    }
    entry = PAGES;
    assert_false(tracker_sent(m->tracker, parts, 5, &copy));
    machine_close(m);
}

static void test_sizes_that_a_guest_claims(void **unused)
{
    const uint64_t gib = 1 << 20, pages = 256 * gib / 4;
    (void)unused;

    assert_int_equal(backend_scanning_size(pages, 256 * gib, 3 * gib), HV_LIVE);
    assert_int_equal(backend_scanning_size(pages, 256 * gib, 2 * gib), HV_NOT_LIVE_DOM0);
    assert_int_equal(backend_scanning_size(pages, gib, 64 * gib), HV_NOT_LIVE_SIZE);
    assert_int_equal(backend_scanning_size(0, gib, gib), HV_NOT_LIVE_SIZE);
    assert_int_equal(backend_scanning_size(UINT64_C(1) << 62, gib, gib), HV_NOT_LIVE_SIZE);
    assert_null(tracker_open(&(struct tracker_guest){.pages = TRACKER_PAGES_MAX + 1}));
}

static void test_any_guest_arrives_whole(void **unused)
{
    (void)unused;

    for (unsigned seed = 0; seed < 200; seed++) {
        struct vi_rng rng;
        uint8_t acts[300];

        vi_rng_seed(&rng, seed);
        vi_rng_bytes(&rng, acts, sizeof acts);
        if (!arrives_whole(acts, vi_rng_below(&rng, sizeof acts)))
            fail_msg("seed %u loses a page", seed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_word_counts),
                                       cmocka_unit_test(test_the_last_round),
                                       cmocka_unit_test(test_records_of_another_form),
                                       cmocka_unit_test(test_sizes_that_a_guest_claims),
                                       cmocka_unit_test(test_any_guest_arrives_whole)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
