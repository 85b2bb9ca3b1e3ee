/* The filter's reasons, and requests that let another host judge as the filter does. */
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/rng.h"
#include "policy/place/domain.h"
#include "policy/place/request.h"
#include "tests/unit/unit.h"

#define GIB   ((uint64_t)1 << 20)
#define HOSTS 200

static struct place_host host[HOSTS];
static struct place_guest guest[PLACE_GUESTS];
static struct place_allocation offer[HOSTS];
static struct policy_rule rule[PLACE_GUESTS];
static struct place_exclusion exclusion[HOSTS];
static unsigned n_rules, n_exclusions;
static struct place_request request;

static int set_up(void **unused)
{
    (void)unused;
    n_rules = n_exclusions = 0;
    for (unsigned i = 0; i < HOSTS; i++) {
        host[i] = (struct place_host){
            {{(uint8_t)i, 1}},
            .load = {800, .total_kb = 16 * GIB, .free_kb = 16 * GIB, .cpu = 1 + i % 3}};
        offer[i] =
            (struct place_allocation){&host[i], .cpus = 8, .kb = 16 * GIB, .most = PLACE_GUESTS};
    }
    for (unsigned i = 0; i < PLACE_GUESTS; i++)
        guest[i] = (struct place_guest){GIB, 2, .crowds = true, .tag = {(uint8_t)i}};
    return 0;
}

static void add_rule(enum policy_rule_kind kind, unsigned first, unsigned guests, unsigned on)
{
    struct policy_rule *r = &rule[n_rules++];

    *r = (struct policy_rule){.number = n_rules, .kind = kind, .host = host[on].id, .n = guests};
    for (unsigned i = 0; i < guests; i++)
        r->guest[i][0] = (uint8_t)(first + i);
}

/* Makes the request, and sends it. */
static void describe(unsigned guests, unsigned hosts, size_t bytes)
{
    uint8_t sent[PLACE_REQUEST_MAX];

    for (unsigned i = 0; i < guests; i++) {
        guest[i].rules = (struct policy_rules){.rule = rule, .n = n_rules};
        guest[i].exclusion = exclusion;
        guest[i].n_exclusions = n_exclusions;
    }
    place_request_of(&request, guest, guests, host, hosts, bytes);

    int len = encode_as(place_request, &request, sent, sizeof sent);
    assert_in_range(len, 1, bytes);
    assert_int_equal(decode_as(place_request, &request, sent, (size_t)len), 0);
}

static void the_filter_names_each_reason(void **unused)
{
    struct place_guest g = {4 * GIB, 4, .disk_kb = GIB, .pct = 400, .arrivals_max = 1};
    struct place_host *h = host;
    (void)unused;

    assert_true(place_fits(&g, h));
    h->load.arrivals = 1;
    assert_int_equal(place_filter(&g, h).reason, PLACE_ARRIVALS);
    h->load.disk_known = true;
    assert_int_equal(place_filter(&g, h).reason, PLACE_DISK);
    g.standby = h->id; /* which has the disks already */
    assert_int_equal(place_filter(&g, h).reason, PLACE_ARRIVALS);
    add_rule(POLICY_RULE_NEVER, 0, 1, 0);
    g.rules = (struct policy_rules){.rule = rule, .n = 1};
    assert_non_null(strstr(PLACE_TEXT_OF(place_filter(&g, h)), "rule 1 (never"));
    h->load.demand_pct = 200;
    h->load.pool_cpus = 4;
    assert_int_equal(place_filter(&g, h).reason, PLACE_CPU);
    assert_int_equal(place_whole_cpus(&h->load, 200), 2);
    h->planned = 4;
    assert_int_equal(place_filter(&g, h).reason, PLACE_MEMORY);
    h->load.draining = true;
    assert_int_equal(place_filter(&g, h).reason, PLACE_DRAINING);
    assert_string_equal(place_reason_text(PLACE_DRAINING), "it is being drained");
    h->age = POLICY_FRESH + 1;
    assert_int_equal(place_filter(&g, h).reason, PLACE_STALE);
}

static void guests_in_other_cpu_pools_take_nothing_of_the_first(void **unused)
{
    const struct place_guest g = {GIB, 4, .pct = 400};
    struct policy_load *l = &host->load;
    uint8_t sent[POLICY_SUMMARY];
    (void)unused;

    l->pool_cpus = 4;
    l->demand_pct = 410;
    assert_int_equal(place_filter(&g, host).reason, PLACE_CPU);

    l->other_pools_pct = 400;
    int len = policy_summary_encode(l, sent, sizeof sent);
    assert_int_equal(policy_summary_decode(l, sent, (size_t)len), 0);
    assert_true(place_fits(&g, host) && place_pace(&g, host, false) > 0.95);
    assert_int_equal(place_whole_cpus(l, place_claimed_pct(l)), 4);
}

static void a_lender_refuses_beyond_any_limit(void **unused)
{
    const struct place_limits most = {2, GIB, 200};
    const struct place_limits beyond[] = {{3, GIB, 200}, {2, GIB + 1, 200}, {2, GIB, 201}};
    (void)unused;

    assert_int_equal(place_filter_lender(&most, &most), PLACE_FITS);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(place_filter_lender(&most, &beyond[i]), PLACE_LENDER);
}

static void a_failed_host_and_the_replicas_come_last(void **unused)
{
    (void)unused;
    host[0].load.has_failed = true;
    guest->receiver = host[1].id;
    host[2].load.demand_pct = 800;

    for (unsigned n = 1; n <= 3; n++)
        assert_ptr_equal(place_choose(guest, host, n, place_by_pace).host, &host[n - 1]);
}

static void a_summary_never_tells_too_little_disk_space(void **unused)
{
    struct policy_load told,
        l = {800, .disk_known = true, .has_failed = true, .pool_cpus = 6, .is_outdated = true};
    uint8_t b[POLICY_SUMMARY];
    (void)unused;

    for (l.disk_free_kb = 1024; l.disk_free_kb < GIB << 20; l.disk_free_kb += l.disk_free_kb / 7) {
        int len = policy_summary_encode(&l, b, sizeof b);

        assert_int_equal(policy_summary_decode(&told, b, (size_t)len), 0);
        assert_true(told.disk_known && told.has_failed && told.pool_cpus == 6 && told.is_outdated);
        assert_in_range(told.disk_free_kb, l.disk_free_kb, l.disk_free_kb + l.disk_free_kb / 10);
    }
}

static void one_entry_excludes_all_hosts_with_one_xen(void **unused)
{
    (void)unused;
    exclusion[n_exclusions++] = (struct place_exclusion){.cpu = 2, .reason = PLACE_XEN};
    describe(4, 10, PLACE_REQUEST_LEAST);

    assert_int_equal(request.n_entries, 1);
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(place_request_filter(&request, &host[i]),
                         i % 3 == 1 ? PLACE_XEN : PLACE_FITS);
}

static void one_large_node_leaves_room_for_small_ones(void **unused)
{
    (void)unused;
    guest[2].kb = 9 * GIB;
    describe(4, 0, PLACE_REQUEST_LEAST);
    assert_true(place_assign(&request, offer, 1));

    offer[0].kb = 3 * GIB;
    offer[1].kb = 9 * GIB;
    assert_false(place_assign(&request, offer, 1));
    assert_true(place_assign(&request, offer, 2));
    assert_true(offer[0].guests == 3 && offer[1].guests == 1);
}

static void pins_and_spreads_are_kept(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < 20; i++)
        add_rule(POLICY_RULE_PIN, i, 1, 10 + i / 2);
    add_rule(POLICY_RULE_SPREAD, 20, 3, 0);
    describe(23, 30, PLACE_REQUEST_MAX);

    assert_true(place_assign(&request, offer, 30));
    for (unsigned i = 0; i < 30; i++)
        assert_int_equal(offer[i].guests, i < 3 ? 1 : i >= 10 && i < 20 ? 2 : 0);
    assert_false(place_assign(&request, offer, 19));
}

static void guests_that_are_there_need_no_disk_space(void **unused)
{
    (void)unused;
    guest[0].disk_kb = guest[1].disk_kb = GIB;
    host->load.disk_known = true;
    describe(2, 1, PLACE_REQUEST_LEAST);

    assert_int_equal(place_request_filter(&request, host), PLACE_DISK);
    offer->present = 1;
    assert_int_equal(place_slots(&request, offer), 1);
    host->load.disk_free_kb = GIB;
    assert_true(place_assign(&request, offer, 1));
}

/* However many the exclusions and the kinds of guests are, and however short the request is. */
static void no_limit_drops_an_exclusion(void **unused)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct vi_rng rng;

        vi_rng_seed(&rng, seed);
        set_up(unused);
        unsigned guests = 1 + vi_rng_below(&rng, 24), one_in = 2 + vi_rng_below(&rng, 20);
        for (unsigned i = 0; i < HOSTS; i++)
            if (!vi_rng_below(&rng, one_in))
                exclusion[n_exclusions++] =
                    (struct place_exclusion){host[i].id, .reason = PLACE_FAILED};
        for (unsigned i = 0; i < guests; i++) {
            guest[i].kb = (UINT64_C(1) << 33) + (seed % 2 ? i : 0);
            if (!vi_rng_below(&rng, 4))
                add_rule(POLICY_RULE_NEVER, i, 1, vi_rng_below(&rng, HOSTS));
        }
        describe(guests, HOSTS, PLACE_REQUEST_LEAST + 9 + vi_rng_below(&rng, 500));

        unsigned usable = 0;
        for (unsigned i = 0; i < HOSTS; i++) {
            unsigned permitted = 0;

            for (unsigned k = 0; k < guests; k++)
                permitted += !place_permits(&guest[k], &host[i]).reason;
            offer[i].cpus = 128;
            offer[i].kb = UINT64_MAX / 2;
            if (place_slots(&request, &offer[i]) > permitted)
                fail_msg("seed %u: host %u takes an excluded guest", (unsigned)seed, i);
            usable += place_slots(&request, &offer[i]) > 0;
        }
        assert_true(usable > 0);
    }
}

static void any_decoded_request_is_safe_to_use(void **unused)
{
    uint8_t valid[PLACE_REQUEST_MAX], sent[PLACE_REQUEST_MAX];
    struct vi_rng rng;

    pins_and_spreads_are_kept(unused);
    size_t len = codec_encode_fitting(&place_request_codec, &request, valid, sizeof valid);
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 3000; i++) {
        memcpy(sent, valid, len);
        for (unsigned k = 0; k < 2; k++)
            sent[vi_rng_below(&rng, (unsigned)len)] = (uint8_t)vi_rng_below(&rng, 128);
        if (decode_as(place_request, &request, sent, len))
            continue;

        (void)place_assign(&request, offer, 20);
        assert_true(place_request_filter(&request, host) < PLACE_REASONS);
        assert_true(offer->guests <= PLACE_GUESTS && place_slots(&request, offer) >= offer->guests);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_filter_names_each_reason, set_up),
        cmocka_unit_test_setup(guests_in_other_cpu_pools_take_nothing_of_the_first, set_up),
        cmocka_unit_test(a_lender_refuses_beyond_any_limit),
        cmocka_unit_test_setup(a_failed_host_and_the_replicas_come_last, set_up),
        cmocka_unit_test_setup(a_summary_never_tells_too_little_disk_space, set_up),
        cmocka_unit_test_setup(one_entry_excludes_all_hosts_with_one_xen, set_up),
        cmocka_unit_test_setup(one_large_node_leaves_room_for_small_ones, set_up),
        cmocka_unit_test_setup(pins_and_spreads_are_kept, set_up),
        cmocka_unit_test_setup(guests_that_are_there_need_no_disk_space, set_up),
        cmocka_unit_test_setup(no_limit_drops_an_exclusion, set_up),
        cmocka_unit_test_setup(any_decoded_request_is_safe_to_use, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
