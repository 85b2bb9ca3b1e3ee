/* While one guest leaves, no second one is sent away for the memory that it will free. */
#include "tests/unit/policy/host/one_host.h"

static unsigned hungry, other;

/* A full host: one guest wants more memory, and one of another environment is suspended to leave.
 */
static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    hungry = hungry_guest();
    other = ph_guest(&h, 768, 480, 768);
    h.s.total_kb += 768 * PH_MIB;
    ph_peer(&h, 9000, 0);
    h.env[h.s.n_envs++] = (struct policy_env){.id = ph_id('e', 1), .shares = 100};
    h.guest[other].env = h.env[1].id;
    h.guest[other].frozen = true;
    ph_open(&h);
    ph_run(&h, 5);
    h.guest[other].running = false;
    ph_evaluate(&h);
    assert_int_equal(h.t.probes, 0);
    return 0;
}

static void test_waits_for_the_memory_of_one_that_leaves(void **unused)
{
    (void)unused;
    ph_moved(&h, other, 0, 0);
    h.guest[other].frozen = false;
    for (int running = 0; running <= 1; running++) { /* in a list from before its end */
        h.guest[other].running = running;
        ph_evaluate(&h);
        assert_int_equal(h.t.probes, 0);
    }

    h.s.n_guests--;
    ph_run(&h, 30);
    assert_int_equal(h.t.probes, 0);
    assert_true(h.guest[hungry].target_kb > 768 * PH_MIB);
}

/* Xen doesn't list a domain whose memory it frees. */
static void test_waits_while_its_domain_is_destroyed(void **unused)
{
    (void)unused;
    h.s.n_guests--;
    h.free_fixed = true;
    ph_run(&h, 3);
    assert_int_equal(h.t.probes, 0);

    ph_moved(&h, other, 0, 0);
    ph_evaluate(&h); /* it wasn't enough */
    assert_int_equal(h.t.probes, 1);
}

static void test_an_undecided_handover_is_not_waited_for(void **unused)
{
    (void)unused;
    ph_run(&h, 30);
    assert_true(h.t.probes > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_waits_for_the_memory_of_one_that_leaves, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_waits_while_its_domain_is_destroyed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_an_undecided_handover_is_not_waited_for, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
