/* A host whose uplink or disk carries 100 MB/s, so that MB/s are percent. */
#include <math.h>
#include <string.h>

#include "tests/sim/balance/policy_host.h"
#include "tests/unit/unit.h"

static struct policy_host h;
static struct policy_io *const there = &h.peer[0].load.io;
static unsigned kind;
static uint64_t of_host, of_guest[2];

static void count(struct policy_host *host)
{
    uint64_t us = (uint64_t)host->cfg.period;
    host->s.io.at_us += us;
    host->s.io.bytes[kind] += of_host * us;
    host->s.io.busy_us[kind] += of_host * us / 100;
    for (unsigned i = 0; i < 2; i++)
        host->guest[i].io_bytes[kind] += of_guest[i] * us;
}

static void begin(unsigned k, uint64_t host, uint64_t first, uint64_t second)
{
    ph_close(&h);
    ph_init(&h);
    ph_open(&h);
    ph_guest(&h, 256, 150, 256);
    ph_guest(&h, 256, 150, 256);
    ph_peer(&h, 8192, 0);
    *there = (struct policy_io){.known = true, .uplink_bytes_s = 1e8};
    h.twist = count;
    kind = k;
    of_host = host;
    of_guest[0] = first;
    of_guest[1] = second;
}

/* Returns the guest that leaves within so many evaluations, or -1. */
static int leaves(unsigned evaluations)
{
    h.t.probes = h.t.moves = 0;
    while (evaluations-- && !h.t.probes)
        ph_evaluate(&h);
    if (h.t.probes)
        ph_answer(&h, 0, true);
    return h.t.moves ? vi_id_equal(&h.t.move.guest, &h.guest[1].uuid) : -1;
}

static bool saturated(void)
{
    return policy_saturated(policy_own_load(h.p));
}

static void one_guest_leaves_when_it_lasts(void **state)
{
    const struct policy_needs little = {0};
    char why[POLICY_REASON];
    (void)state;
    for (unsigned k = 0; k < IO_KINDS; k++) {
        const char *says = k == IO_DISK ? "disk is saturated" : "uplink is saturated";
        begin(k, 100, 40, 60);
        assert_int_equal(leaves(12), -1);
        assert_true(policy_take_beyond(h.p, &little, 0, why) && strstr(why, says));
        assert_int_equal(leaves(5), 1);
        assert_non_null(strstr(h.t.decision[POLICY_MOVE].text, says));
        ph_moved(&h, 1, 0, 0);
        h.s.n_guests = 1;
        assert_int_equal(leaves(10), -1);
    }
}

static void a_guest_that_fills_any_host_stays(void **state)
{
    (void)state;
    begin(IO_SENT, 100, 88, 12);
    assert_int_equal(leaves(30), 1);
    assert_non_null(strstr(ph_choice(&h, 0, 0), "would be too busy"));
    begin(IO_DISK, 100, 100, 0);
    assert_int_equal(leaves(30), -1);
    begin(IO_SENT, 100, 100, 0);
    there->uplink_bytes_s = 1e9;
    assert_int_equal(leaves(30), 0);
}

static void other_traffic_moves_nobody(void **state)
{
    (void)state;
    begin(IO_DISK, 100, 2, 2); /* dom0's */
    assert_true(leaves(30) < 0 && saturated());
    begin(IO_SENT, 100, 100, 50); /* the second talks with the first */
    assert_true(leaves(30) < 0 && saturated());
    begin(IO_RECEIVED, 100, 20, 20); /* a migration's */
    h.s.arrivals = 1;
    assert_true(leaves(30) < 0 && !saturated());
    begin(IO_SENT, 50, 20, 30); /* the agent begins again and again */
    for (unsigned k = 0; k < 10; k++) {
        memset(h.s.io.busy_us, 0, sizeof h.s.io.busy_us);
        of_host--;
        assert_true(leaves(1) < 0 && !saturated());
    }
}

static void a_large_guest_waits_longer(void **state)
{
    (void)state;
    begin(IO_DISK, 100, 60, 0);
    h.guest[0].disk_kb = 10240 * PH_MIB;
    assert_int_equal(leaves(40), -1);
    assert_int_equal(leaves(10), 0);

    struct policy_shortage told;
    begin(IO_DISK, 100, 60, 0);
    h.guest[0].disk_kb = 102400 * PH_MIB; /* beyond the horizon */
    assert_true(leaves(100) < 0 && !policy_unrelieved(h.p, &told));
    assert_true(leaves(300) < 0 && policy_unrelieved(h.p, &told));
    assert_int_equal(leaves(20), 0);
}

static void a_busy_host_is_no_destination(void **state)
{
    (void)state;
    begin(IO_SENT, 100, 50, 50);
    there->used[IO_SENT] = .4;
    assert_int_equal(leaves(30), -1);
    *there = (struct policy_io){0};
    assert_int_equal(leaves(30), -1);
    begin(IO_SENT, 0, 0, 0);
    h.s.cpus = 3;
    h.pct[0] = h.pct[1] = 150;
    h.steal[0] = h.steal[1] = 50;
    there->saturated[IO_DISK] = true;
    assert_int_equal(leaves(30), -1);
    assert_string_equal(ph_choice(&h, 0, 0), "its disk is saturated");
    there->saturated[IO_DISK] = false;
    assert_true(leaves(30) >= 0);
}

static void a_drain_goes_there_last(void **state)
{
    (void)state;
    for (unsigned others = 0; others < 2; others++) {
        begin(IO_SENT, 0, 0, 0);
        h.s.n_guests = 1;
        there->saturated[IO_SENT] = true;
        if (others)
            ph_peer(&h, 1024, 300);
        policy_set_draining(h.p, h.now, true);
        ph_run(&h, 2);
        assert_true(vi_id_equal(&h.t.move.peer, &h.peer[others].id));
    }
}

static void settings_count(void **state)
{
    (void)state;
    begin(IO_SENT, 10, 5, 5);
    h.cfg.uplink_bytes_s = 1e7;
    policy_configure(h.p, &h.cfg);
    assert_true(leaves(6) < 0 && saturated());
    h.cfg.saturation = 0;
    policy_configure(h.p, &h.cfg);
    assert_true(leaves(30) < 0 && !saturated());
}

static void the_largest_summary_carries_it(void **state)
{
    struct policy_load l = {.capacity_pct = 1e5,
                            .demand_pct = 1e5,
                            .entitled_pct = 1e5,
                            .guests = 256,
                            .cpu = UINT64_MAX,
                            .tsc = UINT64_MAX},
                       got;
    uint8_t b[POLICY_SUMMARY];
    (void)state;
    l.total_kb = l.free_kb = l.charged_kb = UINT64_C(1) << 36;
    for (unsigned n = 0; n < 1000; n++) {
        unsigned k = n % IO_KINDS;
        l.io = (struct policy_io){.known = true,
                                  .uplink_bytes_s = exp2(20 + 20 * vi_rng_unit(&h.rng))};
        l.io.used[k] = vi_rng_unit(&h.rng);
        l.io.saturated[k] = n % 2;
        assert_int_equal(
            policy_summary_decode(&got, b, (size_t)policy_summary_encode(&l, b, sizeof b)), 0);
        assert_memory_equal(got.io.saturated, l.io.saturated, sizeof l.io.saturated);
        assert_true(fabs(got.io.used[k] - l.io.used[k]) < .0051);
        assert_true(fabs(got.io.uplink_bytes_s / l.io.uplink_bytes_s - 1) < .05);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_guest_leaves_when_it_lasts),
                                       cmocka_unit_test(a_guest_that_fills_any_host_stays),
                                       cmocka_unit_test(other_traffic_moves_nobody),
                                       cmocka_unit_test(a_large_guest_waits_longer),
                                       cmocka_unit_test(a_busy_host_is_no_destination),
                                       cmocka_unit_test(a_drain_goes_there_last),
                                       cmocka_unit_test(settings_count),
                                       cmocka_unit_test(the_largest_summary_carries_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
