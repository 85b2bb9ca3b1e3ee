/* Which source ports are used, and how a full link is shared: on virtual time. */
#include <string.h>

#include "overlay/datapath/shares.h"
#include "overlay/datapath/spread.h"
#include "overlay/datapath/urgency.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define ALL UINT32_C(0x1fffe)
#define ODD UINT32_C(0x0aaaa)

static struct spread s;
static vi_time now;

static int begin(void **state)
{
    (void)state;
    now = VI_SEC;
    spread_reset(&s, DATAPATH_PORTS);
    return 0;
}

/* The probes of the ports `arrive` are answered at once. Returns how many were sent. */
static unsigned play(vi_time lasts, uint32_t used, uint32_t arrive, bool unchanged)
{
    unsigned probes = 0, port;
    uint32_t id;

    for (vi_time end = now + lasts; now < end;) {
        spread_used(&s, used & s.working);
        for (; spread_poll(&s, now, &port, &id); probes++) {
            assert_int_equal(spread_asker(&s, id), port);
            if (arrive & spread_bit(port))
                spread_answered(&s, now, port, unchanged);
        }
        vi_time next = spread_deadline(&s, now);
        assert_true(next > now);
        now = next < end ? next : end;
    }
    return probes;
}

static void only_used_ports_are_probed_again(void **state)
{
    (void)state;
    assert_int_equal(spread_choose(s.working, s.n, 1), SPREAD_MAIN);
    assert_int_equal(play(VI_MIN, 0, ALL, true), DATAPATH_PORTS);
    assert_int_equal(s.working, ALL);
    assert_int_equal(play(VI_MIN, spread_bit(3), ALL, true), VI_MIN / SPREAD_CONFIRM);
}

/* The flow on port 1 must not have to find out about each of the others. */
static void a_dead_link_loses_all_its_ports_and_gets_them_back(void **state)
{
    (void)state;
    play(VI_SEC, 0, ALL, true);
    play(SPREAD_CONFIRM + (SPREAD_TRIES + 1) * SPREAD_TIMEOUT, spread_bit(1), ~ODD, true);
    assert_int_equal(s.working, ALL & ~ODD);

    play(VI_HOUR, 0, ~ODD, true);
    play(SPREAD_RARELY + VI_SEC, 0, ALL, true);
    assert_int_equal(s.working, ALL);
}

static void some_lost_probes_change_nothing(void **state)
{
    (void)state;
    play(VI_SEC, ALL, ALL, true);
    for (int i = 0; i < 100; i++) {
        play((SPREAD_TRIES - 1) * SPREAD_TIMEOUT, ALL, 0, true);
        assert_int_equal(s.working, ALL);
        play(SPREAD_CONFIRM, ALL, ALL, true);
    }
}

/* Each probe of the ports `bad` is lost with this chance. */
static void play_lossy(vi_time lasts, uint32_t bad, unsigned pct)
{
    struct vi_rng rng;

    vi_rng_seed(&rng, 1);
    for (vi_time end = now + lasts; now < end;) {
        uint32_t arrive = ALL;
        for (unsigned port = 1; port <= DATAPATH_PORTS; port++)
            arrive &= vi_rng_below(&rng, 100) < pct ? ~(bad & spread_bit(port)) : ALL;
        play(SPREAD_TIMEOUT, ALL, arrive, true);
    }
}

static void a_lossy_link_is_left_until_it_is_well(void **state)
{
    (void)state;
    play_lossy(30 * VI_SEC, ODD, 30);
    assert_int_equal(s.working, ALL & ~ODD);
    assert_in_range(spread_loss_pct(&s), 20, 70);

    play(2 * VI_MIN, ALL, ALL, true);
    assert_int_equal(s.working, ALL);
    assert_int_equal(spread_loss_pct(&s), 0);

    play_lossy(VI_MIN, ALL, 5);
    assert_true(__builtin_popcount(s.working) >= DATAPATH_PORTS * 3 / 4);
}

static void a_slight_loss_is_left_too(void **state)
{
    (void)state;
    play(VI_HOUR, ALL, ALL, true);
    play_lossy(2 * VI_MIN, ODD, 10);
    assert_int_equal(s.working, ALL & ~ODD);
    assert_in_range(spread_loss_pct(&s), 5, 30);

    play(30 * VI_MIN, ALL, ALL, true);
    assert_int_equal(s.working, ALL);
    play_lossy(10 * VI_MIN, spread_bit(7), 3);
    assert_int_equal(s.lossy, spread_bit(7));

    play(30 * VI_MIN, ALL, ALL, true);
    play_lossy(VI_HOUR, ALL, 1);
    assert_true(__builtin_popcount(s.lossy) <= 1);
}

static void behind_a_nat_or_a_firewall_none_is_used(void **state)
{
    const unsigned rarely = DATAPATH_PORTS * (VI_HOUR / SPREAD_RARELY + 6);

    assert_true(play(VI_HOUR, ALL, ALL, false) <= rarely);
    assert_int_equal(s.working, 0);
    begin(state);
    assert_true(play(VI_HOUR, ALL, 0, true) <= rarely * SPREAD_TRIES);
    assert_int_equal(s.working, 0);
}

static void an_answer_from_the_former_path_counts_for_nothing(void **state)
{
    unsigned port;
    uint32_t id;

    assert_true(spread_poll(&s, now, &port, &id));
    begin(state);
    play(1, 0, 0, true);
    assert_int_equal(spread_asker(&s, id), SPREAD_MAIN);
    assert_int_equal(spread_asker(&s, 0), SPREAD_MAIN);
}

static void only_the_flows_of_a_dead_port_move(void **state)
{
    unsigned flows[DATAPATH_PORTS + 1] = {0};
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 1);
    for (int i = 0; i < 8000; i++) {
        uint64_t flow = vi_rng_u64(&rng);
        unsigned before = spread_choose(ALL, DATAPATH_PORTS, flow);
        unsigned after = spread_choose(ODD, DATAPATH_PORTS, flow);

        assert_true(after == before || !(ODD & spread_bit(before)));
        assert_int_equal(spread_choose(spread_bit(5), DATAPATH_PORTS, flow), 5);
        assert_in_range(spread_choose(0xe, 3, flow), 1, 3);
        flows[after]++;
    }
    for (unsigned port = 0; port <= DATAPATH_PORTS; port++)
        assert_in_range(flows[port], port % 2 * 850, port % 2 * 1150);
}

/* ---- shares ---- */

#define BATCH   65536
#define SENDERS 3

/* A link of 1 Gb/s whose queue is first in, first out. Each environment has `window` batches under
 * way if it may. */
static void share_link(const unsigned window[SENDERS], unsigned sent[SENDERS])
{
    unsigned queue[1024], head = 0, tail = 0, queued[SENDERS] = {0};
    struct shares shares = {0};
    struct recent path = {0};

    memset(sent, 0, SENDERS * sizeof *sent);
    for (unsigned tick = 0; tick < 10000; tick++, now += BATCH / 125) {
        for (unsigned env = SENDERS; env-- > 0;)
            while (queued[env] < window[env]) {
                bool may = (tail - head) * BATCH <= shares_allowance(&shares, now, env, &path);

                shares_count(&shares, now, env, may ? BATCH : 0);
                if (!may)
                    break;
                recent_add(&path, now, BATCH);
                queue[tail++ % 1024] = env;
                queued[env]++;
            }

        assert_true(tail > head); /* the link is never idle */
        queued[queue[head % 1024]]--;
        sent[queue[head++ % 1024]]++;
    }
}

static void a_full_link_is_shared_equally(void **state)
{
    unsigned sent[SENDERS];
    (void)state;

    share_link((unsigned[]){5, 0, 80}, sent);
    assert_in_range(sent[0], 4500, 5500);
    share_link((unsigned[]){5, 20, 80}, sent);
    for (unsigned env = 0; env < SENDERS; env++)
        assert_in_range(sent[env], 2800, 3900);
}

static void a_lone_environment_never_waits(void **state)
{
    struct shares shares = {0};
    struct recent path = {0};
    (void)state;

    for (unsigned env = 1; env < 3 * SHARES_ENVS; env++)
        shares_count(&shares, now++, env, 100);
    shares_count(&shares, now, 0, BATCH);
    assert_int_equal(shares_allowance(&shares, now, 0, &path), SHARES_LEAST);
    assert_true(shares_allowance(&shares, now + SHARES_ACTIVE, 0, &path) == SHARES_ANY);
}

/* ---- urgency ---- */

/* A thread wants so many microseconds of each millisecond, and gets a third of a CPU while it isn't
 * urgent. Returns for how many of 10,000 milliseconds it was urgent. */
static unsigned urgent_ms(vi_time wants)
{
    struct urgency u = {.share = URGENCY_SHARE};
    unsigned urgent = 0;
    vi_time ran = 0;

    for (unsigned ms = 0; ms < 10000; ms++, now += VI_MSEC) {
        if (urgency_is_due(&u, now))
            urgency_look(&u, now, ran);
        ran += u.is_urgent || wants < VI_MSEC / 3 ? wants : VI_MSEC / 3;
        urgent += u.is_urgent;
    }
    return urgent;
}

static void only_light_traffic_stays_urgent(void **state)
{
    (void)state;
    assert_int_equal(urgent_ms(VI_MSEC / 4), 10000);
    assert_in_range(urgent_ms(VI_MSEC), 0, 500);
}

static void a_refused_priority_is_seldom_asked_for(void **state)
{
    struct urgency u = {.share = URGENCY_SHARE};
    (void)state;

    urgency_look(&u, now += URGENCY_RESTS, 0);
    assert_true(urgency_asks(&u));
    urgency_look(&u, now += URGENCY_LOOK, 0);
    assert_false(urgency_asks(&u));
    urgency_look(&u, now += URGENCY_ASKS, 0);
    assert_true(urgency_asks(&u));

    /* One that was given up in a flood is asked for again right after the rest. */
    urgency_look(&u, now += URGENCY_LOOK, URGENCY_LOOK);
    assert_false(urgency_asks(&u));
    urgency_look(&u, now += URGENCY_RESTS, URGENCY_LOOK);
    assert_true(urgency_asks(&u));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(only_used_ports_are_probed_again, begin),
        cmocka_unit_test_setup(a_dead_link_loses_all_its_ports_and_gets_them_back, begin),
        cmocka_unit_test_setup(some_lost_probes_change_nothing, begin),
        cmocka_unit_test_setup(a_lossy_link_is_left_until_it_is_well, begin),
        cmocka_unit_test_setup(a_slight_loss_is_left_too, begin),
        cmocka_unit_test_setup(behind_a_nat_or_a_firewall_none_is_used, begin),
        cmocka_unit_test_setup(an_answer_from_the_former_path_counts_for_nothing, begin),
        cmocka_unit_test_setup(only_the_flows_of_a_dead_port_move, begin),
        cmocka_unit_test_setup(only_light_traffic_stays_urgent, begin),
        cmocka_unit_test_setup(a_refused_priority_is_seldom_asked_for, begin),
        cmocka_unit_test_setup(a_full_link_is_shared_equally, begin),
        cmocka_unit_test_setup(a_lone_environment_never_waits, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
