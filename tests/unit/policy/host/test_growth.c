/* Growth needs evidence, and is undone. Most cases run with guests of 1 GiB and of 32 GiB. */
#include "tests/sim/balance/linux_host.h"
#include "tests/unit/unit.h"

#define WINDOW_MIN 2

static struct linux_host h;
static uint64_t own_mib;

static int tiny(void **unused)
{
    (void)unused;
    own_mib = 512;
    return 0;
}

static int small(void **unused)
{
    (void)unused;
    own_mib = 1024;
    return 0;
}

static int large(void **unused)
{
    (void)unused;
    own_mib = 32768;
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    lh_close(&h);
    return h.overcommitted;
}

/* All sizes are multiples of a guest's configured memory. */
static uint64_t kb(double times)
{
    return (uint64_t)(times * (double)own_mib) * PH_MIB;
}

static void minutes(unsigned n)
{
    lh_run(&h, n * VI_MIN);
}

static void restart_policy(void)
{
    ph_close(&h.ph);
    ph_open(&h.ph);
}

/* The guest has been running for long. */
static struct sim_guest *host_with_guest(double host, double used, enum sim_reporter reporter)
{
    lh_open(&h, kb(host) / PH_MIB);
    h.ph.cfg.shrink_window = WINDOW_MIN * VI_MIN;
    restart_policy();
    ph_peer(&h.ph, 1000000, 0);

    struct sim_guest *g = lh_guest(&h, 0, own_mib, 4 * own_mib, kb(used) / PH_MIB);
    g->cfg.load.reporter = reporter;
    g->cpu_time_ns = (uint64_t)VI_HOUR * 1000;
    minutes(1);
    return g;
}

static void use(struct sim_guest *g, double times)
{
    g->cfg.load.used_kb = kb(times);
    do
        lh_run(&h, VI_SEC);
    while (g->kernel.used_kb < (double)g->cfg.load.used_kb);
}

static void assert_rests(void)
{
    unsigned changes = h.ph.t.memories;

    minutes(3 * WINDOW_MIN);
    assert_int_equal(h.ph.t.memories, changes);
}

/* ---- programs ---- */

static void sits_steadily(enum sim_reporter reporter)
{
    struct sim_guest *g = host_with_guest(8, 0.88, reporter);

    for (unsigned i = 0; i < 60; i++, lh_run(&h, 5 * VI_SEC))
        use(g, i % 2 ? 0.87 : 0.875);
    restart_policy();
    minutes(1);

    restart_policy();
    ph_arrived(&h.ph, 0, 0);
    g->cpu_time_ns = 0;
    minutes(1);
    assert_int_equal(h.ph.t.memories + h.ph.t.probes, 0);
}

static void steady_use_is_no_need(void **unused)
{
    (void)unused;
    sits_steadily(SIM_HAS_AGENT);
}

static void steady_use_is_no_need_without_the_agent(void **unused)
{
    (void)unused;
    sits_steadily(SIM_REPORTS);
}

static void a_guest_that_came_to_grow_does(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.88, SIM_REPORTS);
    struct policy_event came = {.kind = POLICY_EV_ARRIVED, .guest = g->cfg.uuid, .needs.kb = kb(2)};

    restart_policy();
    policy_step(h.ph.p, h.ph.now, &came);
    minutes(1);
    assert_int_equal(g->target_kb, kb(2));
}

static void growth_is_undone_but_not_into_earlyoom(void **unused)
{
    static const double uses[] = {0.88, 0.92, 1.6, 0.3}, ends[] = {1, 1.1, 1.9, 1};
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);
    g->cfg.load.scans_kb_s = kb(0.01);

    for (unsigned i = 0; i < 4; i++) {
        use(g, uses[i]);
        lh_run(&h, WINDOW_MIN * VI_MIN + 40 * VI_SEC);
        assert_in_range(g->target_kb, kb(uses[i] / 0.9), kb(ends[i]));
        assert_rests();
    }
    assert_int_equal(g->kernel.kills, 0);
}

static void leaks_slowly(enum sim_reporter reporter)
{
    struct sim_guest *g = host_with_guest(8, 0.85, reporter);

    g->cfg.load.rate_kb_s = kb(0.01) / 60;
    for (g->cfg.load.used_kb = kb(2); g->kernel.used_kb < (double)kb(1.1); lh_run(&h, VI_SEC))
        assert_true(g->kernel.used_kb < 0.9 * (double)g->current_kb);
    assert_in_range(h.ph.t.memories, 1, 12);
}

static void a_slow_leak_grows_in_time(void **unused)
{
    (void)unused;
    leaks_slowly(SIM_HAS_AGENT);
}

static void a_slow_leak_grows_in_time_without_the_agent(void **unused)
{
    (void)unused;
    leaks_slowly(SIM_REPORTS);
}

static void recurring_jobs_keep_their_memory(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);
    g->cfg.load.rate_kb_s = kb(0.02);

    for (unsigned i = 0; i < 10; i++, minutes(1)) {
        use(g, 0.88);
        use(g, 0.2);
    }
    assert_int_equal(h.ph.t.of_kind[POLICY_SHRINK], 0);
}

static void a_start_gets_unused_memory_at_once(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(1.5, 0.2, SIM_HAS_AGENT);
    g->cfg.load.scans_kb_s = kb(1);

    use(g, 0.92);
    lh_run(&h, 10 * VI_SEC);
    assert_true(g->target_kb > kb(1.2));
    assert_int_equal(policy_own_load(h.ph.p)->free_kb, kb(0.5));

    h.ph.s.reserved_kb = kb(0.5);
    lh_run(&h, h.ph.cfg.period + VI_SEC);
    assert_int_equal(g->target_kb, kb(1));
    assert_rests();
    assert_int_equal(h.ph.t.probes, 0);
}

/* ---- the page cache ---- */

static void data_that_is_read_in_cycles_gets_its_cache(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.4, SIM_HAS_AGENT);

    g->cfg.load.cyclic = true;
    g->cfg.load.reads_kb_s = g->cfg.load.working_set_kb = kb(2);
    minutes(25);
    double refault_kb = g->kernel.refault_kb;
    assert_in_range(g->target_kb, kb(2.4), kb(3));

    restart_policy();
    assert_rests();
    assert_true(g->kernel.refault_kb <= refault_kb);
}

static void borrowed_cache_does_not_block_a_drain(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.4, SIM_HAS_AGENT);

    g->cfg.load.reads_kb_s = g->cfg.load.working_set_kb = kb(2);
    minutes(2);
    assert_true(g->target_kb > kb(2));

    h.ph.peer[0].load.free_kb = kb(1.2);
    policy_set_draining(h.ph.p, h.ph.now, true);
    for (unsigned i = 0; i < 120 && !h.ph.t.moves; i++)
        lh_run(&h, VI_SEC);
    assert_int_equal(h.ph.t.moves, 1);
}

static void a_drain_takes_only_what_lets_a_guest_leave(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);

    h.ph.peer[0].load.free_kb = kb(0.9);
    policy_set_draining(h.ph.p, h.ph.now, true);
    use(g, 0.92);
    minutes(1);
    assert_int_equal(h.ph.t.of_kind[POLICY_SHRINK], 0);

    h.ph.peer[0].load.free_kb = kb(1.15);
    lh_run(&h, 20 * VI_SEC);
    assert_true(h.ph.t.moves > 0);
    assert_in_range(g->target_kb, kb(0.92 / 0.89), kb(1.15));
}

static void a_drain_takes_nothing_during_a_rise(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);

    g->cfg.load.rate_kb_s = kb(0.01);
    use(g, 0.8);
    h.ph.peer[0].load.free_kb = kb(1.15);
    policy_set_draining(h.ph.p, h.ph.now, true);
    use(g, 1.5);
    assert_int_equal(h.ph.t.of_kind[POLICY_SHRINK], 0);
}

static void only_active_cache_is_inherited(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.88, SIM_HAS_AGENT);

    for (unsigned active = 0; active < 2; active++) {
        assert_int_equal(sim_model_set_memory(h.model, g, kb(2)), 0);
        g->cfg.load.scans_kb_s = kb(1);
        g->cfg.load.reads_kb_s = g->cfg.load.working_set_kb = kb(0.2 * active);
        restart_policy();
        minutes(1);

        restart_policy();
        minutes(WINDOW_MIN + 1);
        assert_in_range(g->target_kb, kb(active ? 1.08 : 1), kb(active ? 1.25 : 1));
    }
}

static void a_trial_ends_when_the_host_has_no_more(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(2, 0.4, SIM_HAS_AGENT);

    g->cfg.load.cyclic = true;
    g->cfg.load.reads_kb_s = g->cfg.load.working_set_kb = kb(2);
    minutes(2);
    assert_true(g->target_kb > kb(1.4));
    minutes(2 * WINDOW_MIN);
    assert_int_equal(g->target_kb, kb(1));
}

static void thrashes_at_its_limit(uint64_t refaults_kb_s, uint64_t backup_kb_s)
{
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);

    g->kernel.cold_kb = (double)kb(1);
    g->cfg.load.capped_kb_s = refaults_kb_s;
    g->cfg.load.scans_kb_s = backup_kb_s;
    minutes(WINDOW_MIN);
    assert_int_equal(g->target_kb, kb(1.5));
    minutes(1);
    assert_int_equal(g->target_kb, kb(1));
    assert_true(ph_view(&h.ph, 0).grew_in_vain);

    minutes(150);
    assert_int_equal(h.ph.t.memories, 4); /* it was tried once more */
    assert_int_equal(h.ph.t.probes, 0);
}

static void a_container_beside_a_backup_gains_nothing(void **unused)
{
    (void)unused;
    thrashes_at_its_limit(2000, 16000);
}

static void a_container_that_reads_most_gains_nothing(void **unused)
{
    (void)unused;
    thrashes_at_its_limit(50000, 16000);
}

static void a_backup_does_not_pass_for_the_container(void **unused)
{
    (void)unused;
    thrashes_at_its_limit(18000, 16000);
}

/* ---- failovers ---- */

static struct policy_failover guests[4];

/* The worst failure needs a guest's size. The last guest wouldn't fit anyway. */
static void stand_by(void)
{
    guests[0] = guests[2] = (struct policy_failover){ph_id('p', 0), kb(0.5)};
    guests[1] = (struct policy_failover){ph_id('p', 1), kb(0.6)};
    guests[3] = (struct policy_failover){ph_id('p', 1), kb(9)};
    h.ph.s.failovers = guests;
    h.ph.s.n_failovers = 4;
    lh_run(&h, 10 * VI_SEC);
}

static void growth_leaves_what_a_failover_needs(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(2.5, 0.2, SIM_HAS_AGENT);

    stand_by();
    assert_false(ph_view(&h.ph, 0).yields_to_failover);
    use(g, 1.4);
    minutes(1);
    assert_in_range(g->target_kb, kb(1.45), kb(1.5));
    assert_true(g->kernel.watch.limit_kb <= g->target_kb);
    assert_true(ph_view(&h.ph, 0).yields_to_failover);
    assert_rests();

    h.ph.s.n_failovers = 0;
    minutes(1);
    assert_true(g->target_kb > kb(1.6));
}

static void a_new_standby_takes_back_what_is_unused(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(2, 0.2, SIM_HAS_AGENT);

    use(g, 0.88);
    assert_true(g->target_kb > kb(1.2));
    stand_by();
    assert_int_equal(g->target_kb, kb(1));
}

static void a_lender_gets_its_own_memory_before_a_failover(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(2, 0.2, SIM_HAS_AGENT);

    stand_by();
    h.ph.guest[0].min_kb = kb(1);
    h.ph.guest[0].own_kb = kb(2);
    use(g, 1.9);
    assert_int_equal(g->kernel.kills, 0);
}

static void a_failover_does_not_wait_for_a_lender(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(5.1, 0.2, SIM_HAS_AGENT);

    lh_guest(&h, own_mib, 3 * own_mib, 3 * own_mib, own_mib / 4);
    stand_by();
    minutes(WINDOW_MIN + 1);
    use(g, 1.8);
    minutes(2 * WINDOW_MIN);
    assert_int_equal(g->kernel.kills, 0);
    assert_rests();

    restart_policy();
    lh_run(&h, 10 * VI_SEC);
    assert_true(policy_own_load(h.ph.p)->free_kb >= kb(1));
}

/* ---- offers ---- */

static void a_guest_that_migrates_is_offered_nothing(void **unused)
{
    (void)unused;
    struct sim_guest *g = host_with_guest(8, 0.2, SIM_HAS_AGENT);

    sim_model_send(g);
    minutes(1);
    assert_true(g->kernel.watch.limit_kb <= kb(1));

    g->cfg.load.rate_kb_s = kb(0.05);
    use(g, 2);
    assert_true(!g->sending && !g->kernel.kills);
    assert_int_equal(g->kernel.watch.limit_kb, kb(4));
}

#define SMALL(f) cmocka_unit_test_setup_teardown(f, small, tear_down)
#define BOTH(f)  SMALL(f), cmocka_unit_test_setup_teardown(f, large, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(steady_use_is_no_need),
        BOTH(steady_use_is_no_need_without_the_agent),
        SMALL(a_guest_that_came_to_grow_does),
        BOTH(growth_is_undone_but_not_into_earlyoom),
        BOTH(a_slow_leak_grows_in_time),
        BOTH(a_slow_leak_grows_in_time_without_the_agent),
        SMALL(recurring_jobs_keep_their_memory),
        BOTH(a_start_gets_unused_memory_at_once),
        BOTH(data_that_is_read_in_cycles_gets_its_cache),
        cmocka_unit_test_setup_teardown(data_that_is_read_in_cycles_gets_its_cache, tiny,
                                        tear_down),
        SMALL(borrowed_cache_does_not_block_a_drain),
        SMALL(a_drain_takes_only_what_lets_a_guest_leave),
        SMALL(a_drain_takes_nothing_during_a_rise),
        SMALL(only_active_cache_is_inherited),
        SMALL(a_trial_ends_when_the_host_has_no_more),
        SMALL(a_backup_does_not_pass_for_the_container),
        SMALL(a_container_beside_a_backup_gains_nothing),
        SMALL(a_container_that_reads_most_gains_nothing),
        BOTH(growth_leaves_what_a_failover_needs),
        BOTH(a_new_standby_takes_back_what_is_unused),
        SMALL(a_lender_gets_its_own_memory_before_a_failover),
        SMALL(a_failover_does_not_wait_for_a_lender),
        SMALL(a_guest_that_migrates_is_offered_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
