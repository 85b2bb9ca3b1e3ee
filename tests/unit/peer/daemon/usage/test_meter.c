/* The meter's arithmetic, and the formats of usage. */
#include "tests/unit/unit.h"

#include <string.h>

#include "peer/base/rng.h"
#include "peer/base/store.h"
#include "peer/daemon/usage/wire.h"

#define NS UINT64_C(1000000000)

static struct usage_meter m;

static struct usage_amount sample(struct meter_sample *s, vi_time later)
{
    s->at += later;
    s->wall += later;

    struct usage_amount used = meter_used(&m, s, s->guest);
    meter_advance(&m, s);
    return used;
}

static void counters_begin_anew_with_each_domain(void **state)
{
    struct hv_guest g = {
        .domid = 1, .vcpus = 128, .current_kb = 256 << 20, .cpu_time_ns = 9000 * NS};
    struct meter_sample s = {.boot = {{1}}, .n = 1, .guest = &g};
    (void)state;

    assert_int_equal(sample(&s, VI_HOUR).cpu_s, 0); /* from before anybody counted */
    g.cpu_time_ns += 500 * NS;
    assert_int_equal(sample(&s, VI_MIN).cpu_s, 500);
    s.wall += USAGE_DAY; /* the clock is set */
    assert_int_equal(sample(&s, VI_MIN).memory_mib_s, 60 * 256 * 1024);

    g.domid++;
    g.cpu_time_ns = 7 * NS;
    assert_int_equal(sample(&s, VI_SEC).cpu_s, 7);
    s.boot.b[0]++;
    g.cpu_time_ns = 9 * NS;
    assert_int_equal(sample(&s, VI_MIN).cpu_s, 9);
    g.incoming = true;
    assert_int_equal(sample(&s, VI_MIN).memory_mib_s, 0);
}

static void idle_vcpus_count_but_not_twice_in_a_migration(void **state)
{
    struct hv_guest g = {.domid = 1, .vcpus = 4, .current_kb = 1 << 20};
    struct meter_sample s = {.boot = {{9}}, .n = 1, .guest = &g};
    (void)state;

    (void)sample(&s, VI_SEC);
    struct usage_amount used = sample(&s, VI_MIN);
    assert_true(used.vcpu_s == 240 && used.cpu_s == 0 && !usage_lacks_vcpus(&used));
    g.vcpus = 2;
    assert_int_equal(sample(&s, VI_MIN).vcpu_s, 120);
    g.incoming = true;
    assert_int_equal(sample(&s, VI_MIN).vcpu_s, 0);
}

static void a_guest_without_its_cpus_pays_only_for_memory(void **state)
{
    struct hv_guest g = {.domid = 1, .vcpus = 4, .current_kb = 1 << 20, .parked = true};
    struct meter_sample s = {.boot = {{8}}, .n = 1, .guest = &g};
    (void)state;

    (void)sample(&s, VI_SEC);
    struct usage_amount used = sample(&s, VI_MIN);
    assert_true(used.vcpu_s == 0 && used.memory_mib_s == 60 * 1024 && !usage_lacks_vcpus(&used));

    g.parked = false;
    assert_int_equal(sample(&s, VI_MIN).vcpu_s, 240);
    for (g.state = HV_PAUSED; g.state <= HV_SHUTDOWN; g.state++)
        assert_int_equal(sample(&s, VI_MIN).vcpu_s, 0);
}

static void a_stored_row_may_lack_vcpus(void **state)
{
    /* An id, three names, 1 s of CPU, 10 MiB s of memory, and no disk. */
    static const uint8_t stored[] = "\x97\xc4\x10ghijklmnopqrstuv\xa1n\xa1h\xa0"
                                    "\xce\x00\x0f\x42\x40\x64\x00";
    const struct usage_amount later = {.memory_mib_s = 1e9, .vcpu_s = 5, .with_vcpus_mib_s = 1e9};
    struct usage_amount copy = {0};
    struct usage_row row;
    uint8_t b[USAGE_ROW_MAX];
    (void)state;

    assert_int_equal(decode_as(usage_row, &row, stored, sizeof stored - 1), 0);
    assert_true(row.used.cpu_s == 1 && usage_lacks_vcpus(&row.used));

    usage_add(&row.used, &later, 1);
    int n = encode_as(usage_row, &row, b, sizeof b);
    assert_int_equal(decode_as(usage_row, &row, b, (size_t)n), 0);
    assert_true(row.used.vcpu_s == 5 && usage_lacks_vcpus(&row.used));

    assert_true(usage_raise(&copy, &later) && copy.vcpu_s == 5 && !usage_lacks_vcpus(&copy));
    assert_false(usage_lacks_vcpus(&(struct usage_amount){.disk_mib_s = 1e9}));
}

static void a_span_is_divided_at_midnight(void **state)
{
    static const int hours[] = {0, 2, 24, 6, 0};
    uint32_t day;
    (void)state;

    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(32 * meter_part_of_day(3 * USAGE_DAY + 6 * VI_HOUR, 32 * VI_HOUR, i),
                         hours[i]);
    assert_true(usage_parse_day("2026-12-01", &day) && day == 20788);
    assert_false(usage_parse_day("2026-02-30", &day) || usage_parse_day("1969-12-31", &day) ||
                 usage_parse_day("2026-12-01x", &day));
}

static void the_largest_records_fit_and_damaged_ones_do_no_harm(void **state)
{
    struct usage_row row = {.used = {4e12, 4e17, 4e17, 4e14, 4e17}}, again;
    uint8_t b[STORE_RECORD_MAX];
    struct vi_rng rng;
    (void)state;

    memset(m.guest, 0xff, sizeof m.guest);
    m.n = HV_GUESTS_MAX;
    assert_true(encode_as(usage_meter, &m, b, sizeof b) > 0);

    memset(row.name, 'n', sizeof row.name - 1);
    memset(row.home, 'h', sizeof row.home - 1);
    memset(row.owner, 'o', sizeof row.owner - 1);
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 2000; i++) {
        int n = encode_as(usage_row, &row, b, USAGE_ROW_MAX);
        assert_true(n > 0 && !decode_as(usage_row, &again, b, (size_t)n));
        assert_true(usage_same_account(&row, &again));

        b[vi_rng_below(&rng, (uint32_t)n)] = (uint8_t)vi_rng_u64(&rng);
        if (!decode_as(usage_row, &again, b, (size_t)n))
            assert_true(again.used.cpu_s >= 0 &&
                        encode_as(usage_row, &again, b, USAGE_ROW_MAX) > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counters_begin_anew_with_each_domain),
        cmocka_unit_test(idle_vcpus_count_but_not_twice_in_a_migration),
        cmocka_unit_test(a_guest_without_its_cpus_pays_only_for_memory),
        cmocka_unit_test(a_stored_row_may_lack_vcpus),
        cmocka_unit_test(a_span_is_divided_at_midnight),
        cmocka_unit_test(the_largest_records_fit_and_damaged_ones_do_no_harm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
