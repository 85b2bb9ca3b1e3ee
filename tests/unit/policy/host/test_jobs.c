/* Guests that use all their vCPUs, on hosts of 8 CPUs whose dom0 uses some, too. */
#include "tests/unit/policy/host/one_host.h"

#define MINUTE 12 /* evaluations */

static double dom0_pct, talks_bytes_s[8];
static bool is_idle[8];

/* Xen divides what dom0 leaves among the vCPUs. */
static void serve(struct policy_host *host)
{
    double seconds = (double)host->cfg.period / VI_SEC, wanted = 0;

    host->s.dom0_cpu_ns += (uint64_t)(dom0_pct / 100 * seconds * 1e9);
    for (unsigned i = 0; i < host->s.n_guests; i++)
        wanted += is_idle[i] ? 0 : 100.0 * host->guest[i].vcpus;
    for (unsigned i = 0; i < host->s.n_guests; i++) {
        double wants = is_idle[i] ? 0 : 100.0 * host->guest[i].vcpus;

        host->pct[i] = wants * served_part(100.0 * host->s.cpus - dom0_pct, wanted);
        host->steal[i] = wants - host->pct[i];
        host->guest[i].io_bytes[IO_SENT] += (uint64_t)(talks_bytes_s[i] * seconds);
    }
}

static int set_up(void **unused)
{
    set_up_empty(unused);
    h.s.cpus = 8;
    h.s.speed = 2000;
    h.s.self = ph_id('p', 99);
    h.s.rules.place = place;
    h.s.io.uplink_bytes_s = 1250000000;
    h.twist = serve;
    dom0_pct = 10;
    memset(talks_bytes_s, 0, sizeof talks_bytes_s);
    memset(is_idle, 0, sizeof is_idle);
    return 0;
}

static void busy(unsigned guests, uint32_t vcpus)
{
    while (guests--)
        h.guest[ph_guest(&h, 512, 256, 512)].vcpus = vcpus;
}

static unsigned peer(double demand_pct, uint32_t speed)
{
    unsigned n = ph_peer(&h, 8000, demand_pct);

    h.peer[n].load.capacity_pct = 790;
    h.peer[n].load.speed = speed;
    return n;
}

static void assert_all_is_well(void)
{
    struct policy_shortage shortage;

    assert_int_equal(run_answering(30 * MINUTE), 0);
    assert_false(policy_unrelieved(h.p, &shortage));
    assert_false(ph_view(&h, 0).short_of_cpu);
}

static void dom0_counts_as_it_is_measured(void **unused)
{
    (void)unused;
    dom0_pct = 150;
    ph_open(&h);
    ph_run(&h, 2 * MINUTE);
    assert_in_range(policy_own_load(h.p)->capacity_pct, 650, 680);

    h.s.arrivals = 1;
    dom0_pct = 350;
    ph_run(&h, 2 * MINUTE);
    assert_in_range(policy_own_load(h.p)->capacity_pct, 650, 680);
}

static void a_whole_host_guest_goes_to_an_empty_host(void **unused)
{
    static const double settings[] = {0, 25, 400};

    for (unsigned i = 0; i < 3; i++) {
        tear_down(unused);
        set_up(unused);
        h.cfg.dom0_pct = settings[i];
        h.peer[peer(2, 2000)].load.capacity_pct = 800 - fmax(10, settings[i]);
        dom0_pct = fmax(10, settings[i]);
        busy(2, 8);
        ph_open(&h);
        assert_int_equal(run_answering(MINUTE), 1);

        struct policy_outlook outlook = h.t.decision[POLICY_MOVE].outlook;
        assert_true(outlook.expected > 1.8 * outlook.before);
    }
}

static void it_goes_where_it_gets_more_though_not_all(void **unused)
{
    unsigned full = peer(1200, 2000), half = peer(500, 2000);
    (void)unused;

    busy(3, 4);
    ph_open(&h);
    assert_int_equal(run_answering(MINUTE), 1);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[half].id) && h.t.move.needs.crowds);
    assert_false(ph_probed(&h, full));
}

static void it_stays_if_the_others_would_lose_as_much(void **unused)
{
    (void)unused;
    peer(800, 2000);
    busy(6, 2);
    ph_open(&h);
    assert_int_equal(run_answering(5 * MINUTE), 0);
}

static void guests_that_get_all_they_can_use_stay_together(void **unused)
{
    (void)unused;
    h.cfg.dom0_pct = 25;
    peer(0, 2000);
    busy(4, 2);
    memset(is_idle, true, sizeof is_idle);
    ph_open(&h);
    ph_run(&h, 10 * MINUTE); /* so their demand has varied much */
    memset(is_idle, false, sizeof is_idle);
    assert_all_is_well();
}

static void a_lone_guest_is_not_short_of_what_dom0_needs(void **unused)
{
    (void)unused;
    h.s.cpus = 1;
    dom0_pct = 20;
    h.peer[peer(0, 2000)].load.capacity_pct = 98;
    busy(1, 1);
    ph_open(&h);
    assert_all_is_well();
}

static void the_silent_guest_leaves(void **unused)
{
    (void)unused;
    peer(0, 2000);
    busy(3, 4);
    h.guest[2].current_kb = h.guest[2].target_kb = h.guest[2].own_kb = h.guest[2].max_kb *= 2;
    talks_bytes_s[0] = talks_bytes_s[1] = 20e6;
    ph_open(&h);
    assert_int_equal(run_answering(MINUTE), 1);
    assert_true(goes_to(2, 0));
}

static double cost_of_a_rank_beside(unsigned others)
{
    tear_down(NULL);
    set_up(NULL);
    peer(0, 2000);
    busy(3, 4);
    for (unsigned i = 0; i < others; i++)
        guest_at(ph_id('x', i), &h.peer[0].id);
    talks_bytes_s[0] = talks_bytes_s[1] = talks_bytes_s[2] = 1e6;
    ph_open(&h);
    assert_int_equal(run_answering(MINUTE), 1);

    const struct policy_decision *d = &h.t.decision[POLICY_MOVE];
    for (unsigned i = 0; i < d->n; i++)
        if (!strcmp(d->numbers[i].name, "cost_cpu_s"))
            return d->numbers[i].value;
    return NAN;
}

static void the_whole_job_pays_for_a_pause(void **unused)
{
    (void)unused;
    assert_true(cost_of_a_rank_beside(12) > 4 * cost_of_a_rank_beside(0));
}

static void a_large_job_gains_with_its_slowest_ranks(void **unused)
{
    (void)unused;
    h.s.io.uplink_bytes_s = 125000000;
    peer(0, 2000);
    peer(790, 2000);
    busy(3, 4);
    for (unsigned i = 0; i < 3; i++) {
        h.guest[i].current_kb = h.guest[i].target_kb = h.guest[i].own_kb = h.guest[i].max_kb *= 8;
        talks_bytes_s[i] = 1e6;
    }
    for (unsigned i = 0; i < 29; i++)
        guest_at(ph_id('x', i), &h.peer[1].id);
    ph_open(&h);
    assert_int_equal(run_answering(MINUTE), 1);
}

static void a_silent_guest_goes_to_a_host_that_sends_much(void **unused)
{
    (void)unused;
    h.peer[peer(10, 2000)].load.io =
        (struct policy_io){true, {[IO_SENT] = true}, {[IO_SENT] = 1}, 1e9};
    busy(2, 8);
    talks_bytes_s[0] = talks_bytes_s[1] = 1e6;
    ph_open(&h);
    assert_int_equal(run_answering(5 * MINUTE), 0);

    talks_bytes_s[0] = talks_bytes_s[1] = 0;
    assert_int_equal(run_answering(5 * MINUTE), 1);
}

static void a_small_lack_sends_nobody_to_a_slow_host(void **unused)
{
    (void)unused;
    peer(0, 1200);
    busy(3, 3);
    ph_open(&h);
    assert_int_equal(run_answering(5 * MINUTE), 0);
}

static void a_busy_guest_goes_to_a_much_faster_host(void **unused)
{
    (void)unused;
    peer(0, 2200);
    peer(0, 0); /* its speed isn't known */
    busy(1, 4);
    ph_open(&h);
    assert_int_equal(run_answering(10 * MINUTE), 0);

    unsigned fast = peer(0, 3000);
    assert_int_equal(run_answering(MINUTE), 1);
    assert_true(goes_to(0, fast));
}

static void no_rank_goes_for_speed_unless_all_can(void **unused)
{
    (void)unused;
    peer(300, 3000);
    busy(2, 4);
    talks_bytes_s[0] = talks_bytes_s[1] = 1e6;
    ph_open(&h);
    assert_int_equal(run_answering(10 * MINUTE), 0);

    h.peer[0].load.demand_pct = 0;
    assert_int_equal(run_answering(MINUTE), 1);
}

static void a_job_that_talks_much_meets_on_one_host(void **unused)
{
    struct policy_talk talk;
    (void)unused;

    peer(400, 2000);
    busy(1, 2);
    h.guest[0].current_kb = h.guest[0].target_kb = h.guest[0].own_kb = h.guest[0].max_kb *= 4;
    talk = (struct policy_talk){h.guest[0].uuid, guest_at(ph_id('x', 0), &h.peer[0].id), 4e6};
    h.s.talks = &talk;
    h.s.n_talks = 1;
    ph_open(&h);
    assert_int_equal(run_answering(5 * MINUTE), 0);

    talk.bytes_s = 64e6;
    h.peer[0].load.cores = 4; /* the ranks would share cores there */
    assert_int_equal(run_answering(5 * MINUTE), 0);

    h.peer[0].load.cores = 8;
    assert_int_equal(run_answering(MINUTE), 1);
}

static void only_a_job_has_a_larger_budget(void **unused)
{
    (void)unused;
    peer(0, 2000);
    busy(2, 2);
    for (unsigned i = 0; i < 30; i++)
        guest_at(ph_id('x', i), &h.peer[0].id);
    ph_open(&h);
    ph_run(&h, 3);
    assert_int_equal(policy_moves_left(h.p, h.now, &h.env[0].id), 48);

    is_idle[0] = true; /* as a head */
    ph_run(&h, 3);
    assert_int_equal(policy_moves_left(h.p, h.now, &h.env[0].id), 48);

    is_idle[1] = true;
    ph_run(&h, 3);
    assert_int_equal(policy_moves_left(h.p, h.now, &h.env[0].id), 12);
}

static void a_guest_that_has_just_started_claims_its_vcpus(void **unused)
{
    struct policy_load told;
    (void)unused;

    memset(is_idle, true, sizeof is_idle);
    busy(1, 8); /* it ran before the peer */
    ph_open(&h);
    ph_run(&h, 2);
    busy(1, 4);
    ph_run(&h, 2);
    assert_int_equal(policy_summary_decode(&told, h.t.summary.data, h.t.summary.len), 0);
    assert_in_range(place_claimed_pct(&told), 400, 450);
    assert_in_range(told.speed, 1950, 2050);

    ph_run(&h, 11 * MINUTE);
    assert_in_range(place_claimed_pct(policy_own_load(h.p)), 10, 50);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(dom0_counts_as_it_is_measured),
        TEST(a_whole_host_guest_goes_to_an_empty_host),
        TEST(it_goes_where_it_gets_more_though_not_all),
        TEST(it_stays_if_the_others_would_lose_as_much),
        TEST(guests_that_get_all_they_can_use_stay_together),
        TEST(a_lone_guest_is_not_short_of_what_dom0_needs),
        TEST(the_silent_guest_leaves),
        TEST(the_whole_job_pays_for_a_pause),
        TEST(a_large_job_gains_with_its_slowest_ranks),
        TEST(a_silent_guest_goes_to_a_host_that_sends_much),
        TEST(a_small_lack_sends_nobody_to_a_slow_host),
        TEST(a_busy_guest_goes_to_a_much_faster_host),
        TEST(no_rank_goes_for_speed_unless_all_can),
        TEST(a_job_that_talks_much_meets_on_one_host),
        TEST(only_a_job_has_a_larger_budget),
        TEST(a_guest_that_has_just_started_claims_its_vcpus),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
