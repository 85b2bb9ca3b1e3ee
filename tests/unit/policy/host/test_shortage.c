/* What a copy is expected to take, shortages that last, and those that can't be relieved. */
#include "peer/base/err.h"
#include "tests/unit/policy/host/one_host.h"

#define MINUTES 12 /* evaluations */

static struct policy_shortage told;

/* A full host, whose first guest needs more memory. */
static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    ph_guest(&h, 768, 750, 1536);
    ph_guest(&h, 256, 100, 256);
    h.s.total_kb = (512 + 128 + 768 + 256) * PH_MIB;
    h.guest[1].movable = false;
    return 0;
}

static double mib_s(const struct vi_id *to)
{
    assert_true(policy_configure(h.p, &h.cfg));
    ph_evaluate(&h);
    return policy_pace(h.p, &h.guest[0].uuid, to).disk_kb_s / 1024;
}

static void the_slowest_part_sets_the_speed(void **unused)
{
    struct place_host *slow = &h.peer[ph_peer(&h, 0, 0)];
    (void)unused;
    ph_open(&h);
    assert_int_equal(mib_s(NULL), 50);
    h.s.io.uplink_bytes_s = 2000 << 20;
    assert_int_equal(mib_s(&slow->id), 600);
    slow->load.io.uplink_bytes_s = 10 << 20;
    assert_int_equal(mib_s(&slow->id), 8);
    h.cfg.bandwidth_limit_kbps = 200 << 10;
    assert_int_equal(mib_s(NULL), 200);
    h.cfg.disk_bytes_s = 100 << 20;
    assert_int_equal(mib_s(NULL), 100);
}

static void use(unsigned mib, unsigned evaluations)
{
    h.used_kb[0] = mib * PH_MIB;
    ph_run(&h, evaluations);
}

static void a_short_break_does_not_end_a_shortage(void **unused)
{
    (void)unused;
    ph_peer(&h, 9000, 0);
    h.guest[0].disk_kb = 50 * PH_MIB * 3600; /* an hour */
    ph_open(&h);
    use(750, 50 * MINUTES);
    assert_true(policy_unrelieved(h.p, &told) && told.obstacle == POLICY_COSTLY);
    use(100, 11 * MINUTES);
    assert_false(policy_unrelieved(h.p, &told));

    use(750, 50 * MINUTES);
    use(100, 2 * MINUTES);
    assert_int_equal(h.t.probes, 0);
    use(750, 20 * MINUTES);
    assert_true(h.t.probes > 0);
}

static void the_reason_is_told_in_mode_auto(void **unused)
{
    (void)unused;
    h.guest[0].movable = false;
    snprintf(h.guest[0].why_not, sizeof h.guest[0].why_not, "it is pinned");
    ph_open(&h);
    ph_run(&h, MINUTES);
    assert_false(policy_unrelieved(h.p, &told));
    ph_run(&h, MINUTES + 3);
    for (unsigned i = 0; i < 20 * MINUTES; i++) {
        ph_evaluate(&h);
        assert_true(policy_unrelieved(h.p, &told));
        assert_string_equal(told.of, "memory");
        assert_string_equal(told.why, "it is pinned");
    }
    policy_set_automatic(h.p, false);
    assert_false(policy_unrelieved(h.p, &told));
}

static void a_long_copy_and_its_failure_are_told(void **unused)
{
    (void)unused;
    ph_peer(&h, 9000, 0);
    h.s.cpus = 1;
    h.steal[0] = h.steal[1] = 100;
    h.guest[0].frozen = true;
    ph_open(&h);
    ph_run(&h, 9 * MINUTES);
    assert_false(policy_unrelieved(h.p, &told));
    ph_run(&h, 2 * MINUTES);
    assert_true(policy_unrelieved(h.p, &told) && told.obstacle == POLICY_COPYING);

    h.guest[0].frozen = false;
    ph_moved(&h, 0, 0, VI_EIO);
    ph_evaluate(&h);
    assert_true(policy_unrelieved(h.p, &told) && told.obstacle == POLICY_FAILING);
}

static void cpu_is_relieved_although_memory_cannot_be(void **unused)
{
    (void)unused;
    ph_peer(&h, 9000, 0);
    h.s.cpus = 2;
    for (unsigned i = 0; i < 2; i++) {
        h.guest[i].movable = i == 1;
        h.pct[i] = 20;
    }
    ph_open(&h);
    ph_run(&h, MINUTES);
    assert_int_equal(h.t.probes, 0);
    h.steal[0] = h.steal[1] = 150;
    ph_run(&h, MINUTES);
    assert_true(h.t.probes > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_slowest_part_sets_the_speed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_short_break_does_not_end_a_shortage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_reason_is_told_in_mode_auto, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_copy_and_its_failure_are_told, set_up, tear_down),
        cmocka_unit_test_setup_teardown(cpu_is_relieved_although_memory_cannot_be, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
