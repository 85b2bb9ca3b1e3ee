/* With how much memory a guest starts again, what is kept for that, and when a balloon is at rest.
 */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/libxl/guest_memory.h"

#define MIB 1024

static void kept_text_there_and_back(void **unused)
{
    const struct guest_memory m = {
        .domid = UINT32_MAX, .boot_kb = (uint64_t)1 << 40, .target_kb = 98304};
    struct guest_memory back;
    char text[GUEST_MEMORY_TEXT];
    (void)unused;
    guest_memory_format(&m, text);
    assert_true(strlen(text) < GUEST_MEMORY_TEXT - 1);
    assert_int_equal(guest_memory_parse(&back, text), 0);
    assert_int_equal(back.domid, m.domid);
    assert_int_equal(back.boot_kb, m.boot_kb);
    assert_int_equal(back.target_kb, m.target_kb);
}

static void other_text_is_refused(void **unused)
{
    static const char *const bad[] = {"",
                                      " ",
                                      "1",
                                      "1 2",
                                      "1 2 ",
                                      "1 2 3 ",
                                      " 1 2 3",
                                      "1  2 3",
                                      "1 2 3 4",
                                      "1 -2 3",
                                      "1 2 3\n",
                                      "4294967296 2 3",
                                      "1 1099511627777 3",
                                      "1 2 99999999999999999999",
                                      "a b c",
                                      "0x1 2 3"};
    struct guest_memory m;
    uint64_t wanted, held;
    (void)unused;
    assert_int_equal(guest_memory_parse(&m, NULL), VI_EPROTO);
    assert_int_equal(guest_pair_parse(NULL, &wanted, &held), VI_EPROTO);
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++) {
        m.boot_kb = 7;
        assert_int_equal(guest_memory_parse(&m, bad[i]), VI_EPROTO);
        assert_int_equal(m.boot_kb, 0);
    }
    assert_int_equal(guest_pair_parse("294912 122944", &wanted, &held), 0);
    assert_int_equal(wanted, 294912);
    assert_int_equal(held, 122944);
    assert_int_equal(guest_pair_parse("294912 122944 1", &wanted, &held), VI_EPROTO);
    assert_int_equal(wanted, 0);
}

/* What is read is written the same, whatever bytes there are. */
static void any_bytes(void **unused)
{
    static const char some[] = "0123456789  -x";
    struct vi_rng rng;
    unsigned good = 0;
    (void)unused;
    vi_rng_seed(&rng, 5);
    for (unsigned round = 0; round < 200000; round++) {
        char text[GUEST_MEMORY_TEXT], again[GUEST_MEMORY_TEXT];
        size_t n = (size_t)vi_rng_below(&rng, 12);
        struct guest_memory m;
        for (size_t i = 0; i < n; i++)
            text[i] = some[vi_rng_below(&rng, sizeof some - 1)];
        text[n] = '\0';
        if (guest_memory_parse(&m, text))
            continue;
        good++;
        guest_memory_format(&m, again);
        assert_true(strlen(again) <= n); /* without zeros in front */
        assert_int_equal(guest_memory_parse(&m, again), 0);
    }
    assert_true(good > 1000);
}

static void started_by_others(void **unused)
{
    const struct guest_memory m = {.domid = 4, .boot_kb = 256 * MIB, .target_kb = 96 * MIB};
    (void)unused;
    assert_true(guest_memory_started_small(&m, 96 * MIB));
    assert_true(guest_memory_started_small(&m, 95 * MIB)); /* HVM: libxl keeps 1 MiB back */
    assert_false(guest_memory_started_small(&m, 94 * MIB));
    assert_false(
        guest_memory_started_small(&m, 128 * MIB)); /* somebody wrote another configuration */
    assert_false(guest_memory_started_small(
        &(struct guest_memory){.boot_kb = 96 * MIB, .target_kb = 96 * MIB}, 96 * MIB));
}

/* A guest that was shrunk to 96 of 512 MiB starts with the 256 that it was configured with. */
static void starts_as_configured(void **unused)
{
    struct start_memory g = {.boot_kb = 256 * MIB, .max_kb = 512 * MIB, .last_kb = 96 * MIB};
    (void)unused;
    assert_int_equal(guest_start_with(&g, 1024 * MIB, true, false), 256 * MIB);
    g.last_kb = 400 * MIB; /* it had grown: it keeps that */
    assert_int_equal(guest_start_with(&g, 1024 * MIB, true, false), 400 * MIB);
    g = (struct start_memory){
        .boot_kb = 256 * MIB, .max_kb = 512 * MIB, .last_kb = 256 * MIB, .died_young = true};
    assert_int_equal(guest_start_with(&g, 1024 * MIB, true, false), 512 * MIB);
}

/* Then it may have been shrunk, if it reports, and starts with all that it may have; else nobody
 * took anything from it. */
static void configured_size_not_known(void **unused)
{
    struct start_memory g = {.max_kb = 512 * MIB, .last_kb = 96 * MIB, .reports = true};
    (void)unused;
    assert_int_equal(guest_start_with(&g, 1024 * MIB, true, false), 512 * MIB);
    g.reports = false;
    assert_int_equal(guest_start_with(&g, 1024 * MIB, true, false), 96 * MIB);
}

/* At first it waits, for the memory of its last domain comes back only now. Then it takes what
 * there is, and tries with what it had last if that isn't enough, or the hypervisor couldn't make
 * it with more: it never waits for ever. */
static void where_memory_is_short(void **unused)
{
    struct start_memory g = {.boot_kb = 256 * MIB, .max_kb = 512 * MIB, .last_kb = 96 * MIB};
    (void)unused;
    for (unsigned young = 0; young < 2; young++) {
        g.died_young = young;
        assert_int_equal(guest_start_with(&g, 200 * MIB, true, false), 0);
        assert_int_equal(guest_start_with(&g, 200 * MIB + 7, false, false), 200 * MIB);
        assert_int_equal(guest_start_with(&g, 95 * MIB, false, false), 96 * MIB);
        assert_int_equal(guest_start_with(&g, 0, false, false), 96 * MIB);
        assert_int_equal(guest_start_with(&g, 1024 * MIB, false, true), 96 * MIB);
    }
}

static void balloons(void **unused)
{
    struct balloon_watch b = {.kb = 0};
    vi_time now = 5 * VI_SEC;
    (void)unused;
    assert_false(balloon_at_rest(&b, now, 115 * MIB));
    for (unsigned i = 0; i < 20; i++, now += VI_SEC / 2) { /* it grows */
        balloon_seen(&b, now, (96 + i) * MIB);
        assert_false(balloon_at_rest(&b, now, 115 * MIB));
    }
    balloon_seen(&b, now, 115 * MIB);
    assert_false(balloon_at_rest(&b, now, 115 * MIB));
    now += BALLOON_REST;
    balloon_seen(&b, now, 115 * MIB);
    assert_true(balloon_at_rest(&b, now, 115 * MIB));
    assert_false(balloon_at_rest(&b, now, balloon_stop(115 * MIB))); /* it hasn't noticed yet */
    assert_true(balloon_at_rest(&b, now + BALLOON_DEAF - BALLOON_REST,
                                balloon_stop(115 * MIB))); /* it never will */
    balloon_seen(&b, now, 115 * MIB + 4);
    assert_false(balloon_at_rest(&b, now, 115 * MIB));
    assert_true(balloon_arrived(96 * MIB + 64, 96 * MIB));
    assert_true(balloon_arrived(96 * MIB - 64, 96 * MIB));
    assert_false(balloon_arrived(96 * MIB, 98 * MIB));
    assert_false(balloon_arrived(98 * MIB, 96 * MIB));
    assert_true(balloon_stop(96 * MIB) + BALLOON_NEAR <
                96 * MIB); /* what Xen lets it have is less than it has */
    assert_int_equal(balloon_stop(3 * MIB), 3 * MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(kept_text_there_and_back),
                                       cmocka_unit_test(other_text_is_refused),
                                       cmocka_unit_test(any_bytes),
                                       cmocka_unit_test(started_by_others),
                                       cmocka_unit_test(starts_as_configured),
                                       cmocka_unit_test(configured_size_not_known),
                                       cmocka_unit_test(where_memory_is_short),
                                       cmocka_unit_test(balloons)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
