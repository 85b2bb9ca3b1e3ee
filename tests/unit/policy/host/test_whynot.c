/* Why not there: all reasons of both sides, and the place among the hosts that fit. */
#include "tests/unit/policy/host/one_host.h"

static char why[8][POLICY_REASON];

/* One host of 4 CPUs and 4 GiB with one guest of 512 MiB. */
static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    h.s.total_kb = 4096 * PH_MIB;
    h.s.dom0_kb = 256 * PH_MIB;
    h.s.free_kb = 3000 * PH_MIB;
    h.free_fixed = true;
    h.cfg.automatic = false;
    ph_guest(&h, 512, 0, 1024);
    h.guest[0].report = false;
    h.pct[0] = 10;
    ph_open(&h);
    return 0;
}

static void test_there(void **unused)
{
    struct policy_needs needs = {.kb = 512 * PH_MIB, .pct = 50};
    (void)unused;
    assert_int_equal(policy_take_reasons(h.p, &needs, 0, 0, 0, why, 8),
                     1); /* it knows nothing yet */
    h.pct[0] = 50;       /* an idle host would take any demand */
    ph_run(&h, 2);
    assert_int_equal(policy_take_reasons(h.p, &needs, 0, 0, 0, why, 8), 0);
    needs = (struct policy_needs){.kb = 9000 * PH_MIB, .pct = 1000};
    assert_int_equal(policy_take_reasons(h.p, &needs, 0, 0, 2, why, 8), 3);
    assert_non_null(strstr(why[0], "arriving"));
    assert_non_null(strstr(why[1], "9000 MiB"));
    assert_non_null(strstr(why[2], "1000 %"));
    assert_int_equal(policy_take_reasons(h.p, &needs, 0, 0, 2, why, 2),
                     2); /* no more than there is place for */
    needs = (struct policy_needs){.kb = 512 * PH_MIB, .pct = 50};
    assert_int_equal(policy_take_reasons(h.p, &needs, 3000 * PH_MIB, 0, 0, why, 8),
                     1); /* promised to others */
    needs = (struct policy_needs){.pct = 10};
    assert_false(policy_take_beyond(h.p, &needs, 0, why[0]));
    assert_true(policy_take_beyond(h.p, &needs, 10000, why[0])); /* promised to others */
    assert_non_null(strstr(why[0], "beyond its range"));
    policy_set_draining(h.p, h.now + VI_SEC, true);
    assert_int_equal(policy_take_reasons(h.p, &needs, 0, 0, 2, why, 8), 1);
    assert_non_null(strstr(why[0], "drained"));
}

static void test_here(void **unused)
{
    const struct vi_id guest = h.guest[0].uuid, peer = {{7}}, other = {{8}}, nobody = {{9}};
    struct policy_event came = {.kind = POLICY_EV_ARRIVED, .guest = guest, .peer = peer};
    unsigned n;
    (void)unused;
    ph_run(&h, 5);
    assert_int_equal(policy_send_reasons(h.p, h.now + VI_SEC, &guest, &peer, why, 8), 0);
    assert_int_equal(policy_send_reasons(h.p, h.now + VI_SEC, &nobody, &peer, why, 8), 0);
    policy_step(h.p, h.now + VI_SEC, &came);
    n = policy_send_reasons(h.p, h.now + 2 * VI_SEC, &guest, &peer, why, 8);
    assert_int_equal(n, 2); /* the cool-down, and where it came from */
    assert_non_null(strstr(why[1], "came from there"));
    assert_int_equal(policy_send_reasons(h.p, h.now + 2 * VI_SEC, &guest, &other, why, 8), 1);
    h.guest[0].movable = false;
    strcpy(h.guest[0].why_not, "passed-through");
    ph_evaluate(&h);
    n = policy_send_reasons(h.p, h.now + VI_SEC, &guest, &other, why, 8);
    assert_int_equal(n, 1);
    assert_string_equal(why[0], "passed-through");
}

static struct place_host peer_of(uint8_t id, double demand, uint64_t free_mib)
{
    struct place_host x = {.id = {{id}}};
    x.load = (struct policy_load){.capacity_pct = 400,
                                  .demand_pct = demand,
                                  .total_kb = 4096 * PH_MIB,
                                  .free_kb = free_mib * PH_MIB};
    return x;
}

static void test_rank(void **unused)
{
    struct place_host peers[] = {peer_of(7, 100, 2000), peer_of(8, 10, 3000), peer_of(9, 300, 2500),
                                 peer_of(10, 0, 10)};
    struct policy_needs needs = {.kb = 512 * PH_MIB, .pct = 50};
    double u;
    unsigned of;
    (void)unused;
    memcpy(h.peer, peers, sizeof peers);
    h.n_peers = 4;
    ph_evaluate(&h);
    assert_int_equal(policy_rank(h.p, h.now, &peers[0].id, &peers[0].load, &needs, &u, &of), 2);
    assert_int_equal(of, 3);           /* the fourth has no room */
    assert_true(u > 0.63 && u < 0.64); /* its memory: (4096 - 2000 + 512) ÷ 4096 */
    assert_int_equal(policy_rank(h.p, h.now, &peers[1].id, &peers[1].load, &needs, &u, &of), 1);
    assert_int_equal(policy_rank(h.p, h.now, &peers[2].id, &peers[2].load, &needs, &u, &of), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_there, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_here, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_rank, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
