/* Rates and events from an agent's counters of holds and waits. */
#include "policy/waits.h"
#include "tests/unit/unit.h"

static struct guest_waits w;
static struct pressure is;
static struct guest_holds told;

static bool report(unsigned second)
{
    guest_waits_measure(&w, second * VI_SEC, second * UINT64_C(1000), &is);
    return guest_waits_take_holds(&w, second * VI_SEC, &told);
}

/* What it counted on another host, or before Violin started, is no news. */
static int arrive(void **unused)
{
    (void)unused;
    w = (struct guest_waits){0};
    is = (struct pressure){.known = true, .hold_scope = HOLD_CGROUPS, .holds = 7, .held_ms = 900};
    assert_false(report(100) || w.measured);
    return 0;
}

static void a_burst_is_one_event(void **unused)
{
    (void)unused;
    is.holds += 2;
    is.held_ms += 1000;
    is.io_stall_ms += 99000;
    is.capped_kb += 4400;
    assert_false(report(101) || w.measured);
    assert_false(report(105));
    assert_true(w.held_pct == 20 && w.io_stall_pct == 100 && w.capped_kb_s == 880);

    is.held_ms += 500;
    assert_false(report(110));
    assert_true(report(115) && told.count == 2 && told.ms == 1500);
    assert_false(report(5000));
}

static void endless_holds_are_rare_events_and_none_is_lost(void **unused)
{
    uint64_t events = 0, holds = 0;
    (void)unused;

    for (unsigned second = 105; second <= 3700; second += 5) {
        is.holds++;
        is.held_ms += 10;
        if (report(second)) {
            events++;
            holds += told.count;
        }
    }
    assert_int_equal(events, VI_HOUR / WAITS_TOLD_EVERY);
    assert_true(report(5000));
    assert_int_equal(holds + told.count, 720);
}

static void counters_begin_anew(void **unused)
{
    (void)unused;
    is.holds = 1;
    is.held_ms = 50;
    assert_false(report(105));
    assert_true(report(110) && told.count == 1 && told.ms == 50);

    guest_waits_measure(&w, 200 * VI_SEC, 3000, &is); /* it has rebooted */
    assert_false(w.measured);
    is = (struct pressure){0}; /* its agent is gone */
    assert_false(report(300) || w.measured);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_burst_is_one_event, arrive),
        cmocka_unit_test_setup(endless_holds_are_rare_events_and_none_is_lost, arrive),
        cmocka_unit_test_setup(counters_begin_anew, arrive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
