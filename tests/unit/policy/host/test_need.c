/* Memory for guests that have a page cache, an OOM killer and the agent. Most cases run with guests
 * of 2 GiB and of 256 GiB. Guests with the shell script show what MemAvailable alone leads to. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/balance/linux_host.h"
#include "tests/unit/unit.h"

static struct linux_host h;
static uint64_t unit; /* MiB; an eighth of a usual guest */

static int small(void **unused)
{
    (void)unused;
    unit = 256;
    return 0;
}

static int large(void **unused)
{
    (void)unused;
    unit = 32768;
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    lh_close(&h);
    return h.overcommitted;
}

static uint64_t kb(double units)
{
    return (uint64_t)(units * (double)unit) * PH_MIB;
}

static struct sim_guest *guest(uint64_t min, uint64_t size, uint64_t max)
{
    return lh_guest(&h, min * unit, size * unit, max * unit, unit);
}

static struct sim_guest *warm(struct sim_guest *g, double working_set)
{
    g->cfg.load.working_set_kb = kb(working_set);
    g->cfg.load.reads_kb_s = kb(working_set) / 30;
    g->kernel.hot_kb = g->kernel.known_kb = (double)kb(working_set);
    return g;
}

static double cached(const struct sim_guest *g)
{
    return g->kernel.hot_kb / (double)g->cfg.load.working_set_kb;
}

static void minutes(unsigned n)
{
    lh_run(&h, n * VI_MIN);
}

/* Until the job has its memory, or is killed. */
static bool lives(struct sim_guest *g, double units)
{
    uint64_t kills = g->kernel.kills;

    g->cfg.load.used_kb = kb(units);
    do
        lh_run(&h, VI_SEC / 10);
    while (g->kernel.used_kb < (double)g->cfg.load.used_kb);
    return g->kernel.kills == kills;
}

/* ---- programs ---- */

static void growth_begins_in_time(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g = guest(0, 2, 12);
    minutes(1);

    g->cfg.load.used_kb = kb(7);
    while (g->kernel.used_kb < (double)kb(1.5))
        lh_run(&h, SIM_KERNEL_STEP);
    lh_run(&h, 300 * VI_MSEC);
    assert_true(g->target_kb > kb(2));
    assert_true(lives(g, 11));
}

static void a_lender_with_the_script_loses_its_job(void **unused)
{
    (void)unused;
    lh_open(&h, 160 * unit);
    struct sim_guest *old = guest(1, 8, 8), *new = guest(1, 8, 8);
    old->cfg.load.reporter = SIM_REPORTS;
    guest(0, 144, 144);
    minutes(20);

    assert_true(old->current_kb < kb(2) && new->current_kb < kb(2));
    assert_true(lives(new, 5));
    assert_false(lives(old, 5));
}

static void guests_peak_in_turn(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g[] = {guest(0, 2, 16), guest(0, 2, 16), guest(0, 2, 16)};
    minutes(1);

    for (unsigned i = 0; i < 6; i++) {
        assert_true(lives(g[i % 3], 9));
        g[i % 3]->cfg.load.used_kb = kb(1);
        g[i % 3]->cfg.load.scans_kb_s = kb(i * 100); /* its cache fills what the job has left */
    }
}

static void a_burst_gets_a_lenders_cold_cache(void **unused)
{
    (void)unused;
    lh_open(&h, 10 * unit);
    struct sim_guest *lender = guest(1, 8, 8), *g = guest(0, 2, 8);
    lender->kernel.cold_kb = (double)kb(7);
    minutes(1);
    assert_true(lives(g, 6));
}

static void a_burst_does_not_wait_for_a_deaf_balloon(void **unused)
{
    (void)unused;
    lh_open(&h, 30 * unit);
    struct sim_guest *deaf = guest(1, 20, 20), *g = guest(0, 2, 8);
    guest(1, 8, 8);
    minutes(1);
    deaf->cfg.load.reporter = SIM_IS_OUTSIDE;
    assert_true(lives(g, 6));
}

static void a_burst_that_is_over_moves_nobody(void **unused)
{
    (void)unused;
    lh_open(&h, 10 * unit);
    struct sim_guest *g = guest(0, 2, 64);
    guest(0, 2, 2);
    ph_peer(&h.ph, 16000, 0);
    minutes(1);
    assert_true(lives(g, 6) && lives(g, 1));
    minutes(2);
    assert_int_equal(h.ph.t.probes, 0);
}

static void nobody_is_held_in_vain_and_a_kill_is_told(void **unused)
{
    (void)unused;
    lh_open(&h, 8 * unit);
    struct sim_guest *g[] = {guest(0, 4, 4), guest(0, 4, 8)};
    minutes(1);

    for (unsigned i = 0; i < 2; i++) {
        for (g[i]->cfg.load.used_kb = kb(5); !g[i]->kernel.kills; lh_run(&h, SIM_KERNEL_STEP))
            assert_int_equal(g[i]->kernel.watch.hold_kb, 0);
        minutes(1);
        assert_int_equal(h.ph.t.of_kind[POLICY_KILLED], i + 1);
        assert_int_equal(ph_view(&h.ph, i).too_small, i == 0);
    }
}

static void a_hold_ends_if_the_host_is_silent(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g = guest(0, 2, 8);
    minutes(1);

    g->cfg.load.used_kb = kb(1.95);
    sim_model_advance(h.model, h.ph.now + VI_SEC);
    assert_true(g->kernel.watch.hold_kb);
    sim_model_advance(h.model, h.ph.now + VI_SEC + WATCH_PATIENCE);
    assert_int_equal(g->kernel.used_kb, kb(1.95));
}

static void mode_observe_holds_nobody(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g = guest(0, 2, 8);
    minutes(1);
    policy_set_automatic(h.ph.p, false);
    minutes(1);
    assert_int_equal(g->kernel.watch.limit_kb, 0);
    assert_false(lives(g, 3));
}

static void balancing_gives_way_to_any_burst(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g = guest(0, 2, 8);
    g->cfg.load.cpu = guest(0, 2, 2)->cfg.load.cpu = 80;
    h.ph.s.cpus = 1;
    h.ph.guest[1].movable = false;
    ph_peer(&h.ph, 16000, 0);
    for (unsigned i = 0; i < 600 && !h.ph.t.probes; i++)
        lh_run(&h, VI_SEC);
    ph_answer(&h.ph, 0, true);
    assert_int_equal(h.ph.t.moves, 1);

    sim_model_send(g);
    h.ph.guest[0].frozen = true;
    minutes(1);
    assert_true(lives(g, 1.2) && g->sending);

    g->cfg.load.used_kb = kb(6);
    for (unsigned i = 0; i < 500 && g->sending; i++)
        lh_run(&h, SIM_KERNEL_STEP);
    h.ph.guest[0].frozen = false;
    ph_moved(&h.ph, 0, 0, VI_EAGAIN);
    assert_true(lives(g, 6) && !g->sending && !g->kernel.kills);
}

static void a_migration_gives_way_to_a_burst(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *g = guest(1, 2, 8);
    sim_model_send(g);
    h.ph.guest[0].own_kb = kb(3); /* it has lent, so any migration gives way */
    minutes(1);
    assert_true(lives(g, 1.2) && g->sending);
    assert_true(g->kernel.watch.limit_kb > g->current_kb); /* so it is held until then */
    assert_true(lives(g, 6) && !g->sending);
}

/* ---- the page cache ---- */

static void a_database_lends_only_what_it_does_not_read(void **unused)
{
    (void)unused;
    lh_open(&h, 10 * unit);
    struct sim_guest *db = warm(guest(1, 8, 8), 4), *needy = guest(0, 2, 16);
    db->kernel.cold_kb = (double)kb(1);
    minutes(1);

    assert_true(lives(needy, 4.4));
    for (unsigned i = 0; i < 60; i++, minutes(1))
        assert_true(cached(db) > 0.9);
    assert_true(db->current_kb < kb(6) && cached(db) > 0.98);
}

/* Linux may evict cache while some memory is free, and stall on few refaults. */
static void suffers_a_little(struct policy_host *ph)
{
    struct pressure *p = &ph->guest[0].pressure;

    for (unsigned i = 0; i < 2; i++) {
        ph->guest[i].sequence = (uint64_t)(ph->now / VI_MSEC);
        ph->guest[i].pressure.known = true;
    }
    p->free_kb = kb(0.45);
    p->refault_kb += 200;
    p->stall_ms += 150;
}

static void who_asks_for_memory_gives_none(void **unused)
{
    (void)unused;
    lh_open(&h, 10 * unit);
    struct sim_guest *db = guest(1, 8, 16);
    guest(0, 2, 16);
    h.ph.twist = suffers_a_little;
    ph_run(&h.ph, 5);

    h.ph.used_kb[1] = kb(1.7);
    ph_run(&h.ph, 5);
    assert_int_equal(db->target_kb, kb(8));
}

static void a_database_with_the_script_loses_its_cache(void **unused)
{
    (void)unused;
    lh_open(&h, 160 * unit);
    struct sim_guest *old = warm(guest(1, 8, 8), 4), *new = warm(guest(1, 8, 8), 4);
    old->cfg.load.reporter = SIM_REPORTS;
    guest(0, 144, 144);
    minutes(30);
    assert_true(cached(old) < 0.25 && cached(new) > 0.98);
}

static void a_working_set_grows_its_guest_and_a_scan_does_not(void **unused)
{
    (void)unused;
    lh_open(&h, 16 * unit);
    struct sim_guest *db = warm(guest(0, 2, 8), 4), *scans = guest(0, 2, 8),
                     *tight = warm(guest(0, 2, 2), 4);
    scans->cfg.load.scans_kb_s = kb(1);
    minutes(30);

    assert_true(cached(db) > 0.98 && cached(tight) < 0.3);
    assert_int_equal(scans->current_kb, kb(2));
    assert_true(!ph_view(&h.ph, 0).too_small && ph_view(&h.ph, 2).too_small);
    assert_true(ph_view(&h.ph, 2).stall_pct > 10);
}

/* ---- shares and headroom ---- */

/* An endless working set looks like any lie about refaults. */
static void who_always_suffers_keeps_only_its_share(void **unused)
{
    (void)unused;
    lh_open(&h, 40 * unit);
    struct sim_guest *liar = warm(guest(0, 2, 64), 1000), *honest = guest(0, 2, 64);
    h.ph.env[1].shares = 300;
    minutes(15);
    assert_in_range(liar->current_kb, kb(33), kb(34)); /* the rest is headroom */

    warm(honest, 50);
    minutes(15);
    assert_in_range(liar->current_kb, kb(2 + 7), kb(2 + 9));
    assert_true(honest->current_kb > kb(2 + 22));
}

static void a_visitor_gives_back_its_cache(void **unused)
{
    (void)unused;
    lh_open(&h, 40 * unit);
    struct sim_guest *visitor = warm(guest(0, 2, 64), 1000), *own = guest(0, 2, 64);
    h.ph.env[0].foreign = true;
    h.ph.env[0].shares = 1000;
    h.ph.env[0].priority = 100;
    minutes(15);
    assert_in_range(visitor->current_kb, kb(33), kb(34));

    warm(own, 50);
    minutes(15);
    assert_in_range(visitor->current_kb, kb(2), kb(3));
    assert_true(own->current_kb > kb(32));
}

static void priority_and_shares_come_to_rest(void **unused)
{
    (void)unused;
    lh_open(&h, 40 * unit);
    warm(guest(0, 2, 64), 100);
    h.ph.env[0].priority = 90;
    minutes(10);
    warm(guest(0, 2, 64), 100);
    minutes(5);

    unsigned changes = h.ph.t.memories;
    minutes(30);
    assert_int_equal(h.ph.t.memories, changes);
}

static void low_headroom_takes_no_guest_and_sends_one_away(void **unused)
{
    char why[POLICY_REASON];
    (void)unused;
    lh_open(&h, 40 * unit);
    struct sim_guest *g = guest(0, 8, 64);
    guest(0, 20, 20);
    guest(0, 6, 6);
    ph_peer(&h.ph, 16000, 0);
    minutes(2);

    assert_int_equal(policy_headroom(h.ph.p).kept_kb, h.ph.s.total_kb / 10);
    assert_false(policy_take_beyond(h.ph.p, &(struct policy_needs){.kb = kb(1)}, 0, why));
    assert_true(policy_take_beyond(h.ph.p, &(struct policy_needs){.kb = kb(3)}, 0, why));
    assert_int_equal(h.ph.t.probes, 0);

    assert_true(lives(g, 10.4));
    for (unsigned i = 0; i < 60 && !h.ph.t.probes; i++)
        lh_run(&h, VI_SEC);
    ph_answer(&h.ph, 0, true);
    assert_int_equal(h.ph.t.moves, 1);
    assert_int_equal(h.ph.t.move.domid, 3);
    assert_true(ph_view(&h.ph, 0).memory_utilisation < h.ph.cfg.range_high);
}

/* Whatever guests do, each keeps its guarantee, and nothing is given twice. */
static void random_days(void **unused)
{
    const char *seed = getenv("SEED") ? getenv("SEED") : "1";
    struct sim_guest *g[6];
    struct vi_rng rng;
    (void)unused;
    printf("SEED=%s\n", seed);
    vi_rng_seed(&rng, strtoull(seed, NULL, 10));
    lh_open(&h, 32 * unit);
    for (unsigned i = 0; i < 6; i++)
        g[i] = guest(i % 2 * 2, 4, 16);
    g[5]->cfg.load.reporter = SIM_REPORTS;

    for (unsigned n = 0; n < 600; n++) {
        struct sim_load *l = &g[vi_rng_u64(&rng) % 6]->cfg.load;
        l->used_kb = kb(1) + vi_rng_u64(&rng) % kb(n % 3 ? 1 : 12);
        l->reads_kb_s = l->working_set_kb = vi_rng_u64(&rng) % kb(6);
        lh_run(&h, (vi_time)(vi_rng_u64(&rng) % (n % 2 ? VI_SEC : 20 * VI_SEC)));
        for (unsigned i = 0; i < 6; i++)
            assert_true(g[i]->target_kb >= kb(i % 2 ? 2 : 4));
    }
}

#define SMALL(f) cmocka_unit_test_setup_teardown(f, small, tear_down)
#define BOTH(f)  SMALL(f), cmocka_unit_test_setup_teardown(f, large, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(growth_begins_in_time),
        SMALL(a_lender_with_the_script_loses_its_job),
        BOTH(guests_peak_in_turn),
        BOTH(a_burst_gets_a_lenders_cold_cache),
        BOTH(nobody_is_held_in_vain_and_a_kill_is_told),
        SMALL(a_hold_ends_if_the_host_is_silent),
        SMALL(mode_observe_holds_nobody),
        BOTH(a_migration_gives_way_to_a_burst),
        cmocka_unit_test_setup_teardown(balancing_gives_way_to_any_burst, small, tear_down),
        BOTH(a_database_lends_only_what_it_does_not_read),
        SMALL(a_database_with_the_script_loses_its_cache),
        BOTH(a_working_set_grows_its_guest_and_a_scan_does_not),
        SMALL(who_always_suffers_keeps_only_its_share),
        SMALL(low_headroom_takes_no_guest_and_sends_one_away),
        SMALL(a_burst_does_not_wait_for_a_deaf_balloon),
        SMALL(a_burst_that_is_over_moves_nobody),
        SMALL(a_visitor_gives_back_its_cache),
        SMALL(priority_and_shares_come_to_rest),
        SMALL(who_asks_for_memory_gives_none),
        BOTH(random_days),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
