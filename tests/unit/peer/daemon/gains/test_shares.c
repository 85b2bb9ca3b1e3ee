/* The slowest guest of a host, from its guests' counters. */
#include <math.h>
#include <string.h>

#include "peer/daemon/gains/shares.h"
#include "tests/unit/unit.h"

#define GUESTS 3
#define SPAN   (30 * VI_SEC)

static struct cpu_shares shares;
static struct cpu_sample counters[GUESTS];
static vi_time now;

struct load {
    double used, waited; /* CPUs */
};

static int reset(void **unused)
{
    (void)unused;
    memset(&shares, 0, sizeof shares);
    memset(counters, 0, sizeof counters);
    now = VI_HOUR;
    return 0;
}

static void run(vi_time span, vi_time step, unsigned n, const struct load *load)
{
    for (vi_time end = now + span; now < end;) {
        now += step;
        for (unsigned i = 0; i < n; i++) {
            counters[i].at = now;
            counters[i].used_ns += (uint64_t)(load[i].used * 1000 * (double)step);
            counters[i].waited_ns += (uint64_t)(load[i].waited * 1000 * (double)step);
            shares_note(&shares, i + 1, counters[i]);
        }
        shares_forget_others(&shares, now);
    }
}

static struct gain_reading read_all(unsigned n, vi_time span)
{
    static const char *const names[GUESTS] = {"a", "b\n", "c"};
    struct gain_reading r = {0};

    for (unsigned i = 0; i < n; i++)
        shares_read(&shares, i + 1, names[i], span, &r);
    return r;
}

#define assert_share(r, is) assert_true(fabs((r).share - (is)) < 0.001)

static void the_slowest_counts_unless_it_is_idle(void **unused)
{
    (void)unused;
    run(VI_MIN, VI_SEC, 3, (struct load[]){{2, 0}, {1, 3}, {0.001, 0.05}});

    struct gain_reading r = read_all(3, SPAN);
    assert_share(r, 0.25);
    assert_string_equal(r.guest, "b?");
    assert_true(r.running && !r.young);

    run(VI_MIN, VI_SEC, 3, (struct load[]){{0, 0}, {0.02, 0.02}, {0, 0}});
    r = read_all(3, SPAN);
    assert_true(r.running && r.share <= 0);
}

static void a_guest_that_gets_nothing_has_a_share(void **unused)
{
    (void)unused;
    run(VI_MIN, VI_SEC, 2, (struct load[]){{1, 0}, {0, 1}});
    assert_true(read_all(2, SPAN).share == GAIN_SHARE_LEAST);
}

static void only_the_span_counts_however_often_guests_are_listed(void **unused)
{
    static const vi_time steps[] = {50 * VI_MSEC, 900 * VI_MSEC, VI_SEC, 5 * VI_SEC};

    for (unsigned i = 0; i < sizeof steps / sizeof *steps; i++) {
        reset(unused);
        run(VI_MIN, steps[i], 1, &(struct load){0, 1});
        run(17 * VI_SEC, steps[i], 1, &(struct load){0.5, 0.5});
        run(15 * VI_SEC, steps[i], 1, &(struct load){1, 0});
        assert_true(fabs(read_all(1, SPAN).share - 0.75) < 0.02);
        assert_share(read_all(1, 10 * VI_SEC), 1);
    }
}

static void lists_may_be_rarer_than_the_span(void **unused)
{
    (void)unused;
    run(VI_MIN, 12 * VI_SEC, 1, &(struct load){1, 1});
    assert_share(read_all(1, 10 * VI_SEC), 0.5);
}

static void a_new_or_restarted_guest_is_young(void **unused)
{
    (void)unused;
    assert_true(read_all(1, SPAN).young);
    run(10 * VI_SEC, VI_SEC, 1, &(struct load){1, 1});
    assert_true(read_all(1, SPAN).young && read_all(1, SPAN).share <= 0);
    run(10 * VI_SEC, VI_SEC, 1, &(struct load){1, 1});
    assert_false(read_all(1, SPAN).young);

    counters[0].waited_ns = 0;
    run(2 * VI_SEC, VI_SEC, 1, &(struct load){1, 0});
    assert_true(read_all(1, SPAN).young);
    run(SPAN, VI_SEC, 1, &(struct load){1, 0});
    assert_share(read_all(1, SPAN), 1);
}

static void guests_that_are_gone_are_forgotten(void **unused)
{
    (void)unused;
    run(VI_MIN, VI_SEC, 3, (struct load[]){{1, 1}, {1, 3}, {1, 3}});
    run(VI_SEC, VI_SEC, 1, &(struct load){1, 1});
    assert_int_equal(shares.n, 1);
    assert_share(read_all(1, SPAN), 0.5);

    for (uint32_t domid = 1; domid < 2 * SHARES_GUESTS; domid++)
        shares_note(&shares, domid, (struct cpu_sample){.at = now});
    assert_int_equal(shares.n, SHARES_GUESTS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_slowest_counts_unless_it_is_idle, reset),
        cmocka_unit_test_setup(a_guest_that_gets_nothing_has_a_share, reset),
        cmocka_unit_test_setup(only_the_span_counts_however_often_guests_are_listed, reset),
        cmocka_unit_test_setup(lists_may_be_rarer_than_the_span, reset),
        cmocka_unit_test_setup(a_new_or_restarted_guest_is_young, reset),
        cmocka_unit_test_setup(guests_that_are_gone_are_forgotten, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
