/* A host shuts down. Its guests migrate over a link that may be unlike the policy's estimate. */
#include "peer/base/err.h"
#include "tests/unit/policy/host/one_host.h"

#define GIB     (1024 * PH_MIB)
#define SECONDS 145
#define HIGH    1 /* the environment with a high priority */

static struct world {
    bool shared; /* its 1 GiB/s is for all migrations together; otherwise for each */
    bool counts_arrivals;
    bool scans_one; /* the last guest waits while another is sent */
    unsigned called_off;
    struct copy {
        bool goes_on, stalls, ended;
        uint64_t kb;
        unsigned to;
    } copy[PH_GUESTS];
} w;

/* The link is thought to be so many times as fast as it is. */
static const double errors[] = {0.02, 0.3, 1, 3, 50};
#define WORLDS 10 /* each error, with both kinds of link */

static unsigned number_of(const struct vi_id *guest)
{
    unsigned g = 0;
    while (!vi_id_equal(&h.guest[g].uuid, guest))
        g++;
    return g;
}

static bool unsent(void *arg, const struct vi_id *guest, uint64_t *kb)
{
    const struct copy *c = &w.copy[number_of(guest)];
    (void)arg;
    *kb = c->kb;
    return c->goes_on;
}

static void begin(unsigned g, unsigned to)
{
    w.copy[g] = (struct copy){true, .kb = h.guest[g].current_kb + h.guest[g].disk_kb, .to = to};
    h.guest[g].frozen = true;
    assert_true(h.peer[to].load.free_kb >= h.guest[g].current_kb);
    h.peer[to].load.free_kb -= h.guest[g].current_kb;
    h.peer[to].load.arrivals += w.counts_arrivals;
}

static void perform(struct policy_host *host, const struct policy_effect *fx)
{
    if (fx->kind == POLICY_FX_MOVE)
        begin(number_of(&fx->guest), vi_id_equal(&fx->peer, &host->peer[1].id));
    if (fx->kind == POLICY_FX_GIVE_WAY) {
        w.copy[number_of(&fx->guest)].ended = true;
        w.called_off++;
    }
}

static void set_up_world(unsigned i)
{
    ph_close(&h);
    ph_init(&h);
    w = (struct world){.shared = i % 2};
    h.cfg.automatic = false;
    h.cfg.period = VI_SEC;
    h.cfg.bandwidth_kbps = errors[i / 2] * GIB;
    h.cfg.unsent = unsent;
    h.perform = perform;
    h.s.total_kb = 8192 * GIB;
    h.env[HIGH] = (struct policy_env){ph_id('e', HIGH), .shares = 100, .priority = 90};
    h.s.n_envs = 2;
    for (unsigned k = 0; k < 2; k++)
        h.peer[ph_peer(&h, 0, 0)].load.free_kb = 4096 * GIB;
    h.peer[0].load.total_kb = h.peer[1].load.total_kb = 4096 * GIB;
}

static void guests(unsigned n, uint64_t gib, uint64_t disk_gib, unsigned env)
{
    while (n--) {
        struct policy_guest *g = &h.guest[ph_guest(&h, gib * 1024, gib * 512, gib * 1024)];
        g->disk_kb = disk_gib * GIB;
        g->env = h.env[env].id;
    }
}

static void copy_for_a_second(void)
{
    unsigned streams = 0;
    for (unsigned g = 0; g < h.s.n_guests; g++)
        streams += w.copy[g].goes_on;
    assert_true(streams <= (h.cfg.departures_max ? h.cfg.departures_max : 2));
    if (w.scans_one) {
        h.guest[h.s.n_guests - 1].movable = !streams;
        h.guest[h.s.n_guests - 1].movable_soon = streams;
    }

    uint64_t kb = w.shared && streams ? GIB / streams : GIB;
    for (unsigned g = 0; g < h.s.n_guests; g++) {
        struct copy *c = &w.copy[g];
        if (c->goes_on && !c->stalls && !c->ended)
            c->kb -= kb < c->kb ? kb : c->kb;
        if (!c->goes_on || (c->kb && !c->ended))
            continue;

        c->goes_on = h.guest[g].frozen = false;
        h.guest[g].running = c->ended;
        h.peer[c->to].load.free_kb += c->ended ? h.guest[g].current_kb : 0;
        h.peer[c->to].load.arrivals -= w.counts_arrivals;
        ph_moved(&h, g, c->to, c->ended ? VI_ECANCELED : 0);
    }
}

static unsigned gone(unsigned first, unsigned n)
{
    unsigned count = 0;
    for (unsigned g = first; g < first + n; g++)
        count += !h.guest[g].running;
    return count;
}

/* Returns how many guests get away. */
static unsigned shut_down_within(unsigned seconds)
{
    ph_open(&h);
    policy_rush(h.p, h.now, h.now + (seconds + 1) * VI_SEC);
    while (seconds--) {
        ph_evaluate(&h);
        copy_for_a_second();
    }
    return gone(0, h.s.n_guests);
}

static unsigned shut_down(void)
{
    return shut_down_within(SECONDS);
}

static void test_large_memory_and_disks_hold_nobody_up(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WORLDS; i++)
        for (unsigned env = 0; env <= HIGH; env++) {
            set_up_world(i);
            guests(20, 4, 0, 0);
            guests(5, 256, 0, env);
            guests(5, 1, 4096, env);
            assert_int_equal(shut_down(), 20);
        }
}

static void test_any_number_of_lanes_saves_the_small_guests(void **unused)
{
    (void)unused;
    for (unsigned lanes = 1; lanes <= 16; lanes *= 2)
        for (unsigned i = 0; i < 2 * WORLDS; i++) {
            set_up_world(i % WORLDS);
            h.cfg.departures_max = h.cfg.arrivals_max = lanes;
            guests(20, 4, 0, 0);
            guests(16, 256, 0, i / WORLDS);
            unsigned saved = shut_down();
            if (saved != 20)
                fail_msg("%u lanes save %u guests in world %u", lanes, saved, i);
        }
}

static void test_lanes_without_a_destination_lend_no_speed(void **unused)
{
    (void)unused;
    set_up_world(4);
    w.counts_arrivals = true;
    h.cfg.departures_max = 8;
    h.cfg.arrivals_max = 2;
    h.peer[1].load.free_kb = PH_MIB;
    for (unsigned k = 0; k < 2; k++)
        ph_peer(&h, 1, 0);

    guests(20, 4, 0, 0);
    guests(2, SECONDS + 30, 0, HIGH);
    begin(20, 0);
    begin(21, 0);
    assert_int_equal(shut_down(), 20);
}

static void test_a_hopeless_scan_gives_way_to_the_next(void **unused)
{
    (void)unused;
    set_up_world(4);
    w.scans_one = true;
    guests(1, 512, 0, 0);
    guests(1, 32, 0, 0);
    begin(0, 0);
    copy_for_a_second();
    assert_int_equal(shut_down(), 1);
}

static void test_a_thousand_guests(void **unused)
{
    (void)unused;
    set_up_world(0);
    guests(999, 1, 0, 0);
    guests(1, 256, 16384, 0);
    assert_in_range(shut_down(), 2 * SECONDS - 10, 2 * SECONDS);
}

static void test_priority_comes_before_numbers(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WORLDS; i++) {
        if (errors[i / 2] < 0.25)
            continue; /* they seem to have no chance */
        set_up_world(i);
        guests(2, 60, 0, HIGH);
        guests(100, 4, 0, 0);
        assert_true(shut_down() > 2);
        assert_int_equal(gone(0, 2), 2);
    }
}

static void random_guests(unsigned seed)
{
    struct vi_rng rng;
    vi_rng_seed(&rng, seed);
    for (uint64_t n = 2 + vi_rng_u64(&rng) % 12; n > 0; n--) {
        uint64_t most = vi_rng_u64(&rng) % 4 ? 16 : 256;
        guests(1, 1 + vi_rng_u64(&rng) % most, 0, 0);
    }
}

static void test_all_leave_if_a_plain_drain_has_the_time(void **unused)
{
    (void)unused;
    for (unsigned seed = 0; seed < 400; seed++) {
        unsigned seconds = 0;
        set_up_world(seed % WORLDS);
        random_guests(seed);
        ph_open(&h);
        policy_set_draining(h.p, h.now, true);
        for (; gone(0, h.s.n_guests) < h.s.n_guests; seconds++) {
            ph_evaluate(&h);
            copy_for_a_second();
        }

        set_up_world(seed % WORLDS);
        random_guests(seed);
        /* This world rounds each migration up to whole seconds. */
        if (shut_down_within(seconds + h.s.n_guests) < h.s.n_guests)
            fail_msg("seed %u leaves a guest behind", seed);
    }
}

static void test_migrations_under_way_give_way(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WORLDS; i++)
        for (unsigned stalls = 0; stalls < 2; stalls++) {
            set_up_world(i);
            guests(2, 8, 2048, 0);
            guests(10, 2, 0, 0);
            for (unsigned g = 0; g < 2; g++) {
                begin(g, g);
                w.copy[g].stalls = stalls;
            }
            assert_int_equal(shut_down(), 10);
            assert_non_null(strstr(policy_rush_why(h.p, &h.guest[0].uuid), "gave way"));
        }
}

static void test_nearly_finished_migrations_go_on(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WORLDS; i++) {
        set_up_world(i);
        guests(2, 8, 2048, 0);
        guests(10, 4, 0, 0);
        for (unsigned g = 0; g < 2; g++) {
            begin(g, g);
            w.copy[g].kb = 40 * GIB;
        }
        assert_int_equal(shut_down(), 12);
        assert_int_equal(w.called_off, 0);
    }
}

static void test_one_that_fits_gives_way_to_many(void **unused)
{
    (void)unused;
    set_up_world(0);
    guests(1, 140, 0, 0);
    guests(50, 5, 0, 0);
    begin(0, 0);
    assert_int_equal(shut_down(), 50);
}

static void test_a_shared_link_saves_one_of_two(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WORLDS; i++) {
        set_up_world(i);
        guests(1, 100, 0, 0);
        guests(1, 110, 0, HIGH);
        assert_int_equal(shut_down(), w.shared ? 1 : 2);
        assert_int_equal(gone(1, 1), 1);
    }
}

static void test_small_guests_leave_memory_for_large_ones(void **unused)
{
    (void)unused;
    set_up_world(0);
    guests(2, 30, 0, 0);
    guests(4, 4, 0, 0);
    h.peer[0].load.free_kb = 60 * GIB;
    h.peer[1].load.free_kb = 16 * GIB;
    assert_int_equal(shut_down(), 6);
}

static void test_frozen_guests_without_a_copy_take_no_lane(void **unused)
{
    (void)unused;
    set_up_world(0);
    guests(4, 4, 0, 0);
    h.guest[0].frozen = h.guest[1].frozen = true; /* as in an undecided handover */
    assert_int_equal(shut_down(), 2);
    assert_false(policy_rush_needs_link(h.p, h.now));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_large_memory_and_disks_hold_nobody_up),
        cmocka_unit_test(test_any_number_of_lanes_saves_the_small_guests),
        cmocka_unit_test(test_lanes_without_a_destination_lend_no_speed),
        cmocka_unit_test(test_a_hopeless_scan_gives_way_to_the_next),
        cmocka_unit_test(test_a_thousand_guests),
        cmocka_unit_test(test_priority_comes_before_numbers),
        cmocka_unit_test(test_all_leave_if_a_plain_drain_has_the_time),
        cmocka_unit_test(test_migrations_under_way_give_way),
        cmocka_unit_test(test_nearly_finished_migrations_go_on),
        cmocka_unit_test(test_one_that_fits_gives_way_to_many),
        cmocka_unit_test(test_a_shared_link_saves_one_of_two),
        cmocka_unit_test(test_small_guests_leave_memory_for_large_ones),
        cmocka_unit_test(test_frozen_guests_without_a_copy_take_no_lane),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
