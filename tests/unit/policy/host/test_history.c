/* A guest's history follows it from host to host, and keeps it from returning by a detour. */
#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/host/internal.h"
#include "tests/sim/balance/policy_host.h"
#include "tests/unit/unit.h"

#define HOSTS 3
static struct policy_host host[HOSTS];
static struct vi_id guest;
static uint8_t told[POLICY_HISTORY];

/* The guest has been on host 0 for ten minutes, at 20 and 60 % in turn. The clocks differ. */
static int set_up(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < HOSTS; i++) {
        ph_init(&host[i]);
        host[i].now += i * VI_HOUR;
        ph_guest(&host[i], 256, 128, 256);
        ph_open(&host[i]);
    }
    guest = host[0].guest[0].uuid;
    for (unsigned k = 0; k <= 120; k++) {
        host[0].pct[0] = k % 2 ? 20 : 60;
        ph_evaluate(&host[0]);
    }
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < HOSTS; i++)
        ph_close(&host[i]);
    return 0;
}

static int tell(unsigned from)
{
    uint8_t question[POLICY_HISTORY];
    int n = policy_history_ask(&guest, question);
    return policy_history_tell(host[from].p, host[from].now, question, (size_t)n, told);
}

static int hear(unsigned to, unsigned from, int len)
{
    struct vi_id source = ph_id('p', from);
    return policy_history_heard(host[to].p, host[to].now, &guest, &source, told, (size_t)len);
}

/* The question comes when the old host has dropped the guest already. */
static void migrate(unsigned from, unsigned to)
{
    ph_moved(&host[from], 0, to, 0);
    host[from].s.n_guests = 0;
    ph_evaluate(&host[from]);
    host[to].s.n_guests = 1;
    ph_arrived(&host[to], 0, from);
    assert_int_equal(hear(to, from, tell(from)), 0);
}

static void test_forecast_follows(void **unused)
{
    double spread = policy_own_load(host[0].p)->spread_pct;
    (void)unused;
    migrate(0, 1);
    assert_true(fabs(policy_own_load(host[1].p)->spread_pct - spread) < 0.1);
    ph_run(&host[1], 2); /* it is idle there */
    assert_true(fabs(ph_view(&host[1], 0).forecast_pct - 40) < 1);
    assert_int_equal(ph_view(&host[1], 0).watched, 605 * VI_SEC);
}

static void test_no_return_by_a_detour(void **unused)
{
    struct policy_host *last = &host[2];
    (void)unused;
    migrate(0, 1);
    ph_run(&host[1], 120);
    migrate(1, 2);
    ph_peer(last, 12000, 0);
    ph_peer(last, 12000, 0);
    last->s.cpus = 1;
    last->pct[0] = last->steal[0] = 75;
    ph_run(last, 238); /* nearly half an hour since it left host 0 */
    assert_int_equal(last->t.probes, 0);
    assert_string_equal(ph_choice(last, 0, 0), "it came from there a while ago");
    ph_run(last, 3);
    assert_true(ph_probed(last, 0) && !ph_probed(last, 1));
}

static void test_longest_history_fits(void **unused)
{
    (void)unused;
    for (unsigned k = 0; k < 9 * HOSTS; k++) {
        host[k % HOSTS].now += 1000 * VI_HOUR;
        migrate(k % HOSTS, (k + 1) % HOSTS);
        ph_evaluate(&host[(k + 1) % HOSTS]);
    }
    assert_int_equal(policy_guest_find(host[0].p, &guest)->history.n_left, DEPARTURES);
}

static void test_wrong_answers_change_nothing(void **unused)
{
    int n;
    (void)unused;
    assert_int_equal(tell(2), VI_ENOTFOUND);
    n = tell(0);
    assert_int_equal(hear(1, 0, n), VI_ENOTFOUND);
    ph_arrived(&host[1], 0, 0);
    assert_int_equal(hear(1, 2, n), VI_ENOTFOUND);
    for (int len = 0; len < n; len++)
        assert_int_equal(hear(1, 0, len), VI_EPROTO);
    assert_int_equal(hear(1, 0, n + 1), VI_EPROTO);
    assert_int_equal(ph_view(&host[1], 0).watched, 0);
}

/* Whatever is told, no more is expected of the guest than its two CPUs, and it doesn't go back. */
static void test_damaged_answers(void **unused)
{
    struct vi_id source = ph_id('p', 1);
    struct policy_host *last = &host[2];
    (void)unused;
    migrate(0, 1);
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct vi_rng rng;
        int n = tell(1);
        uint32_t at;
        vi_rng_seed(&rng, seed);
        at = vi_rng_below(&rng, (uint32_t)n);
        told[at] = (uint8_t)vi_rng_below(&rng, 256);
        ph_arrived(last, 0, 1);
        (void)hear(2, 1, n);
        last->s.n_guests = 1;
        ph_run(last, 2);
        if (!(ph_view(last, 0).forecast_pct <= 201 && policy_own_load(last->p)->spread_pct < 250) ||
            !policy_would_return(last->p, last->now, policy_guest_find(last->p, &guest), &source))
            fail_msg("seed %u", (unsigned)seed);
        last->s.n_guests = 0;
        ph_evaluate(last);
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(test_forecast_follows),     T(test_no_return_by_a_detour),
        T(test_longest_history_fits), T(test_wrong_answers_change_nothing),
        T(test_damaged_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
