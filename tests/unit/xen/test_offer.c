/* Offers of memory: their text, and when a host writes them. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/offer_keeper.h"

#define WITHDRAWN "0 until_ms=0"
#define NOTHING   "" /* is written */

static struct vi_rng rng;
static struct offer_keeper k;
static char node[MEMORY_OFFER_MAX];

static const char *written(void)
{
    if (!offer_keeper_step(&k))
        return NOTHING;

    memory_offer_format(&k.node, node);
    return node;
}

static const char *report(vi_time now, uint64_t seq, enum hold_scope scope)
{
    struct hv_report r = {.sequence = seq, .pressure = {.known = true, .hold_scope = scope}};

    offer_keeper_report(&k, now, &r);
    return written();
}

static int offer_900(void **unused)
{
    (void)unused;
    k = (struct offer_keeper){0};
    assert_string_equal(report(0, 1000, HOLD_CGROUPS), NOTHING);
    offer_keeper_set(&k, 900);
    assert_string_equal(written(), "900 until_ms=6000");
    return 0;
}

static void texts_are_worth_what_they_say(void **unused)
{
    static const struct {
        const char *text;
        uint64_t kb;
    } cases[] = {
        {"900", 900},
        {"900 until_ms=8000", 900},
        {"900 until_ms=7999", 0},
        {"900 new=1 until_ms=8000 more", 900},
        {"900 until_ms=", 0},
        {"900 until_ms=-1", 0},
        {"900k", 0},
        {"-900", 0},
        {"99999999999999999999", 0},
        {"", 0},
        {WITHDRAWN, 0},
    };
    (void)unused;

    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        struct memory_offer offer = memory_offer_parse(cases[i].text, strlen(cases[i].text));
        assert_int_equal(memory_offer_kb(&offer, 10000, 1000), cases[i].kb);
    }
}

static void the_agent_reads_what_was_written(void **unused)
{
    (void)unused;
    for (unsigned n = 0; n < 1000; n++) {
        struct memory_offer sent = {.kb = vi_rng_u64(&rng) >> (28 + n % 35), .expires = n % 2};
        char text[MEMORY_OFFER_MAX];

        sent.until_ms = sent.expires ? vi_rng_u64(&rng) >> (10 + n % 53) : 0;
        memory_offer_format(&sent, text);
        struct memory_offer got = memory_offer_parse(text, strlen(text));
        assert_true(got.kb == sent.kb && got.expires == sent.expires &&
                    got.until_ms == sent.until_ms);
    }
}

/* The agent reads the node after each report, and always before the host has seen that one. */
static void an_offer_never_lapses_at_any_period(void **unused)
{
    static const uint32_t periods_ms[] = {100, 1000, 1900, 5000, 60000, 3600000};

    for (unsigned i = 0; i < ARRAY_SIZE(periods_ms); i++) {
        uint64_t seq = 1000, writes = 0;

        offer_900(unused);
        for (unsigned n = 0; n < 2000; n++) {
            struct memory_offer read = k.node;
            bool is_urgent = vi_rng_below(&rng, 4) == 0;

            writes += *report((vi_time)seq * VI_MSEC, seq, HOLD_CGROUPS) != '\0';
            seq += is_urgent ? vi_rng_below(&rng, periods_ms[i])
                             : periods_ms[i] + vi_rng_below(&rng, 1000);
            assert_int_equal(memory_offer_kb(&read, seq, periods_ms[i]), 900);
        }
        assert_true(writes <= seq / 2000);
    }
}

static void no_guest_causes_many_writes(void **unused)
{
    unsigned writes = 0;
    (void)unused;

    for (vi_time now = 0; now < VI_MIN; now += 20 * VI_MSEC)
        writes += *report(now, vi_rng_u64(&rng) >> 11, HOLD_CGROUPS) != '\0';
    assert_int_equal(writes, VI_MIN / OFFER_RENEWAL_GAP);
    assert_string_equal(report(VI_MIN, 7, HOLD_CGROUPS), "900 until_ms=5007");
}

static void a_migration_withdraws_it(void **unused)
{
    (void)unused;
    offer_keeper_leaving(&k, 0);
    assert_string_equal(written(), NOTHING); /* the policy decides for a hold of cgroups */
    assert_string_equal(report(VI_SEC, 2000, HOLD_GUEST), WITHDRAWN);
    assert_string_equal(report(HV_LEAVING_LASTS, 4000, HOLD_GUEST), "900 until_ms=9000");

    offer_keeper_sending(&k, true);
    assert_string_equal(written(), WITHDRAWN);
    offer_keeper_set(&k, 800);
    assert_string_equal(written(), WITHDRAWN);
    assert_string_equal(report(VI_MIN, 60000, HOLD_GUEST), NOTHING);
    offer_keeper_sending(&k, false);
    assert_string_equal(written(), "800 until_ms=65000");
}

static void it_needs_the_peer_that_made_it(void **unused)
{
    (void)unused;
    offer_keeper_peer(&k, HV_PEER_SILENT);
    assert_string_equal(written(), WITHDRAWN);
    offer_keeper_peer(&k, HV_PEER_ACTS);
    assert_string_equal(written(), "900 until_ms=6000");

    offer_keeper_peer(&k, HV_PEER_GONE);
    assert_string_equal(written(), WITHDRAWN);
    offer_keeper_set(&k, 800);
    assert_string_equal(written(), WITHDRAWN);
    assert_string_equal(report(VI_MIN, 60000, HOLD_CGROUPS), NOTHING);

    offer_keeper_peer(&k, HV_PEER_ACTS);
    assert_string_equal(report(VI_HOUR, 70000, HOLD_CGROUPS), NOTHING);
    assert_string_equal(report(VI_HOUR + OFFER_ORPHAN_LASTS, 80000, HOLD_CGROUPS), "0");
}

static void a_predecessors_offer_is_withdrawn(void **unused)
{
    (void)unused;
    k = (struct offer_keeper){0};
    offer_keeper_inherit(&k, "900", 3);
    assert_string_equal(written(), WITHDRAWN);

    offer_keeper_set(&k, 0);
    assert_string_equal(written(), "0");
    offer_keeper_peer(&k, HV_PEER_GONE);
    assert_string_equal(written(), NOTHING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts_are_worth_what_they_say),
        cmocka_unit_test(the_agent_reads_what_was_written),
        cmocka_unit_test(an_offer_never_lapses_at_any_period),
        cmocka_unit_test_setup(no_guest_causes_many_writes, offer_900),
        cmocka_unit_test_setup(a_migration_withdraws_it, offer_900),
        cmocka_unit_test_setup(it_needs_the_peer_that_made_it, offer_900),
        cmocka_unit_test(a_predecessors_offer_is_withdrawn),
    };
    const char *given = getenv("SEED");
    unsigned long long seed = given ? strtoull(given, NULL, 10) : 1;

    print_message("SEED=%llu\n", seed);
    vi_rng_seed(&rng, seed);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
