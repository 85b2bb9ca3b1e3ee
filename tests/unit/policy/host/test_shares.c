/* The policy's weights on a host that gives each vCPU its domain's weight, as Xen does. */
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/policy/host/one_host.h"

static struct policy_unmanaged other;
static double wants[POLICY_GUESTS], other_gets;

static int set_up(void **unused)
{
    set_up_empty(unused);
    h.s.total_kb = 512 * 1024 * PH_MIB;
    h.s.dom0_weight = h.s.dom0_own_weight = 256;
    h.s.unmanaged = &other;
    for (h.s.n_envs = 0; h.s.n_envs < 4; h.s.n_envs++)
        h.env[h.s.n_envs] = (struct policy_env){.id = ph_id('e', h.s.n_envs), .shares = 100};
    return 0;
}

static unsigned busy(unsigned env, uint32_t vcpus, uint32_t weight)
{
    unsigned g = ph_guest(&h, 256, 128, 256);
    h.guest[g].env = h.env[env].id;
    h.guest[g].vcpus = vcpus;
    h.guest[g].weight = h.guest[g].own_weight = weight;
    h.guest[g].report = false;
    wants[g] = 100.0 * vcpus;
    return g;
}

static void run(unsigned evaluations)
{
    double claims[POLICY_GUESTS] = {0}, gets[POLICY_GUESTS];
    unsigned n = h.s.n_guests;
    if (!h.p)
        ph_open(&h);
    while (evaluations--) {
        for (unsigned i = 0; i < n; i++)
            claims[i] = h.guest[i].weight * ceil(wants[i] / 100);
        if (h.s.n_unmanaged) {
            wants[n] = other.runnable_pct;
            claims[n] = other.weight * wants[n] / 100;
        }
        policy_divide(100.0 * h.s.cpus, n + h.s.n_unmanaged, wants, claims, gets);
        for (unsigned i = 0; i < n; i++) {
            h.pct[i] = gets[i];
            h.steal[i] = wants[i] - gets[i];
        }
        h.s.unmanaged_pct = other_gets = h.s.n_unmanaged ? gets[n] : 0;
        ph_evaluate(&h);
        assert_null(policy_broken(h.p));
    }
}

static void shares_count_and_vcpus_do_not(void **unused)
{
    (void)unused;
    h.s.cpus = 1;
    busy(0, 1, 256);
    busy(1, 4, 256);
    run(4);
    assert_float_equal(h.pct[0], 50, 0.5);
    assert_float_equal(ph_view(&h, 0).entitlement_pct, 50, 0.5);

    wants[1] = 100; /* its idle vCPUs claim nothing */
    run(14);
    assert_float_equal(h.pct[0], 50, 0.5);
}

static void any_guests_get_what_is_named(void **unused)
{
    (void)unused;
    struct vi_rng rng;
    vi_rng_seed(&rng, 5);
    for (unsigned round = 0; round < 200; round++) {
        ph_close(&h);
        set_up(NULL);
        h.s.cpus = 1 + vi_rng_below(&rng, 128);
        for (unsigned e = 0; e < 4; e++)
            h.env[e].shares = 50 + vi_rng_below(&rng, 300);
        for (unsigned n = 2 + vi_rng_below(&rng, 20); n > 0; n--) {
            unsigned env = vi_rng_below(&rng, 4), vcpus = 1 + vi_rng_below(&rng, 32);
            busy(env, vcpus, 128 + vi_rng_below(&rng, 1000));
        }
        other = (struct policy_unmanaged){.weight = 512, .runnable_pct = 800};
        h.s.n_unmanaged = round % 2;
        run(1);
        double had = other_gets;

        run(4);
        assert_true(fabs(other_gets - had) <= 0.06 * had);
        for (unsigned g = 0; g < h.s.n_guests; g++)
            assert_true(fabs(h.pct[g] / ph_view(&h, g).entitlement_pct - 1) < 0.08);
    }
}

static void own_weights_keep_their_ratios(void **unused)
{
    (void)unused;
    h.s.cpus = 1;
    busy(0, 1, 1000);
    busy(1, 1, 250);
    other = (struct policy_unmanaged){.weight = 500, .runnable_pct = 100};
    h.s.n_unmanaged = 1;
    run(4);
    assert_int_equal(h.t.of_kind[POLICY_WEIGHT], 0);

    busy(0, 1, 2000);
    run(4);
    assert_true(h.guest[0].weight < 1000);
    assert_true(fabs(h.pct[2] / h.pct[0] - 2) < 0.01);
    assert_true(fabs(other_gets - 100.0 * 500 / 3750) < 0.5);
}

/* Returns the environment, which is that domain's from now on. */
static unsigned from_domain(unsigned env, unsigned domain, uint32_t shares, double part)
{
    h.env[env] = (struct policy_env){.id = ph_id('e', env),
                                     .shares = shares,
                                     .priority = 100,
                                     .foreign = true,
                                     .home = ph_id('d', domain),
                                     .home_part = part};
    h.s.n_envs = env < h.s.n_envs ? h.s.n_envs : env + 1;
    return env;
}

static void no_visitors_slow_an_own_job(void **unused)
{
    (void)unused;
    const unsigned seed = 85;
    struct vi_rng rng;

    print_message("seed %u\n", seed);
    vi_rng_seed(&rng, seed);
    for (unsigned round = 0; round < 200; round++) {
        ph_close(&h);
        set_up(NULL);
        h.s.cpus = 1 + vi_rng_below(&rng, 64);
        h.env[0].shares = 1 + vi_rng_below(&rng, 200);

        unsigned own = busy(0, 1 + vi_rng_below(&rng, h.s.cpus), 16 + vi_rng_below(&rng, 1000));
        for (unsigned e = 1 + vi_rng_below(&rng, 30); e > 0; e--) {
            from_domain(e, vi_rng_below(&rng, 8), 1 + vi_rng_below(&rng, 1000), 0);
            busy(e, 1 + vi_rng_below(&rng, 64), 1 + vi_rng_below(&rng, 65535));
            if (vi_rng_below(&rng, 4) == 0)
                busy(e, 1, 1);
        }
        run(4);
        if (1.1 * h.pct[own] < wants[own])
            fail_msg("round %u: it gets %.0f of %.0f %%", round, h.pct[own], wants[own]);
    }
}

static void visitors_get_what_is_left(void **unused)
{
    (void)unused;
    unsigned visitor = busy(from_domain(1, 0, 1000, 0), 4, 65535);
    run(4);
    assert_float_equal(h.pct[visitor], 400, 1);

    unsigned own = busy(0, 3, 256);
    run(1); /* before the policy has seen it */
    assert_float_equal(h.pct[own], 300, 1);
    assert_float_equal(h.pct[visitor], 100, 1);
    run(3);
    assert_float_equal(ph_view(&h, visitor).entitlement_pct, 100, 1);
}

static void a_visitor_that_wakes_gains_nothing(void **unused)
{
    (void)unused;
    unsigned own = busy(0, 4, 256), visitor = busy(from_domain(1, 0, 100, 0), 32, 256);
    wants[visitor] = 20;
    run(14);

    wants[visitor] = 3200;
    run(1);
    assert_true(h.pct[own] > 380);
}

static void guests_in_no_environment_come_first(void **unused)
{
    (void)unused;
    other = (struct policy_unmanaged){.weight = 256, .runnable_pct = 400};
    h.s.n_unmanaged = 1;
    busy(from_domain(1, 0, 1000, 0), 32, 256);
    run(4);
    assert_true(other_gets > 380);
}

static void weights_rise_only_while_those_lose_nothing(void **unused)
{
    (void)unused;
    other = (struct policy_unmanaged){.weight = 256, .runnable_pct = 100};
    h.s.n_unmanaged = 1;
    busy(0, 3, 256);
    busy(from_domain(1, 0, 100, 0), 64, 256);
    run(4);
    assert_int_equal(h.guest[0].weight, 256);
    assert_true(other_gets > 92);
}

static void a_partner_keeps_what_it_was_promised(void **unused)
{
    (void)unused;
    unsigned own = busy(0, 4, 256), stranger = busy(from_domain(3, 1, 1000, 0), 4, 256);
    unsigned large = busy(from_domain(1, 0, 300, 0.4), 4, 256);
    unsigned small = busy(from_domain(2, 0, 100, 0.4), 4, 256);
    run(4);
    assert_float_equal(h.pct[large], 120, 2);
    assert_float_equal(h.pct[small], 40, 2);
    assert_true(h.pct[stranger] > 0 && h.pct[stranger] < 12);
    assert_true(h.pct[own] > 228);

    h.cfg.foreign_part = 0.1;
    assert_true(policy_configure(h.p, &h.cfg));
    run(4);
    assert_float_equal(h.pct[own], 360, 4);
}

static void visitors_give_way_in_mode_observe(void **unused)
{
    (void)unused;
    h.cfg.automatic = false;
    unsigned own = busy(0, 4, 256);
    busy(from_domain(1, 0, 1000, 0), 8, 65535);
    run(4);
    assert_true(h.pct[own] > 380);
    assert_int_equal(h.guest[own].weight, 256);
    assert_int_equal(h.s.dom0_weight, 256);
}

static void who_was_started_here_is_no_visitor(void **unused)
{
    (void)unused;
    unsigned own = busy(0, 4, 256), ours = busy(from_domain(1, 0, 1000, 0), 4, 256);
    h.guest[ours].hosts_own = true;
    busy(1, 4, 256);
    run(4);
    assert_float_equal(h.pct[own], 194, 2);
    assert_float_equal(h.pct[ours], 194, 2);
}

static void busy_guests_do_not_starve_a_migration(void **unused)
{
    (void)unused;
    h.s.cpus = 1;
    for (unsigned i = 0; i < 4; i++)
        busy(i % 2, 1, 256);
    run(4);
    assert_int_equal(h.s.dom0_weight, 256);

    h.guest[0].frozen = true;
    run(1);
    assert_true(h.s.dom0_weight >= 4 * (4 * 256));
    h.guest[0].frozen = false;
    run(1);
    assert_int_equal(h.s.dom0_weight, 256);
}

static void dom0_is_served_on_the_fullest_host(void **unused)
{
    (void)unused;
    double claims = 0;
    h.s.cpus = 128;
    for (unsigned i = 0; i < POLICY_GUESTS; i++)
        busy(i % 4 == 0, 4, 512);
    run(2);
    assert_in_range(h.t.weights, 1, 100); /* the agent takes no flood */

    run(20);
    for (unsigned i = 0; i < POLICY_GUESTS; i++) {
        assert_true(fabs(h.pct[i] / ph_view(&h, i).entitlement_pct - 1) < 0.01);
        assert_true(h.guest[i].weight <= h.s.dom0_weight);
        claims += 4.0 * h.guest[i].weight;
    }
    assert_true(12800.0 * h.s.dom0_weight / (claims + h.s.dom0_weight) > 24.5);
}

static void leaving_auto_restores_and_a_pause_does_not(void **unused)
{
    (void)unused;
    h.s.cpus = 1;
    busy(0, 1, 300);
    busy(1, 4, 300);
    run(4);
    policy_set_automatic(h.p, false);
    policy_set_paused(h.p, h.now, true);
    run(4);
    assert_int_equal(h.guest[0].weight, 750);
    assert_int_equal(h.s.dom0_weight, 750);

    policy_set_paused(h.p, h.now, false);
    run(1);
    assert_true(h.t.decision[POLICY_WEIGHT].done);
    run(20);
    assert_true(h.guest[0].weight == 300 && h.guest[1].weight == 300 && h.s.dom0_weight == 256);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(shares_count_and_vcpus_do_not, set_up, tear_down),
        cmocka_unit_test_setup_teardown(any_guests_get_what_is_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(own_weights_keep_their_ratios, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_visitors_slow_an_own_job, set_up, tear_down),
        cmocka_unit_test_setup_teardown(visitors_get_what_is_left, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_visitor_that_wakes_gains_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(guests_in_no_environment_come_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(weights_rise_only_while_those_lose_nothing, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_partner_keeps_what_it_was_promised, set_up, tear_down),
        cmocka_unit_test_setup_teardown(visitors_give_way_in_mode_observe, set_up, tear_down),
        cmocka_unit_test_setup_teardown(who_was_started_here_is_no_visitor, set_up, tear_down),
        cmocka_unit_test_setup_teardown(busy_guests_do_not_starve_a_migration, set_up, tear_down),
        cmocka_unit_test_setup_teardown(dom0_is_served_on_the_fullest_host, set_up, tear_down),
        cmocka_unit_test_setup_teardown(leaving_auto_restores_and_a_pause_does_not, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
