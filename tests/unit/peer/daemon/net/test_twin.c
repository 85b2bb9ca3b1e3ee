/* Machines with the same keys find each other: one of them remains, and recorded or foreign
 * datagrams prove nothing. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/net/twin.h"
#include "tests/unit/unit.h"

#define MACHINES 3
#define FLYING   256
#define STEP     (10 * VI_MSEC)

static struct machine {
    struct twin t;
    struct mesh_addr at;
    bool off;
} m[MACHINES];

/* Datagrams on their way, and the latest one that was sent. */
static struct {
    vi_time at;
    unsigned from, to;
    uint8_t data[TWIN_DATAGRAM];
} flying[FLYING], recorded;
static unsigned sent, lose; /* lose: one of so many; 0: none */
static struct vi_rng rng;
static unsigned runs; /* each has other random numbers */
static vi_time now;

static void on_send(void *arg, const struct mesh_addr *to, const uint8_t data[TWIN_DATAGRAM])
{
    const struct machine *x = arg;
    for (unsigned i = 0; i < MACHINES; i++)
        for (unsigned twice = 0; twice < 1 + vi_rng_below(&rng, 5) / 4; twice++) {
            unsigned k = sent % FLYING;
            if (!mesh_addr_equal(&m[i].at, to) || (lose && !vi_rng_below(&rng, lose)))
                continue;
            sent++;
            flying[k].at = now + (vi_time)(1 + vi_rng_below(&rng, 50)) * VI_MSEC;
            flying[k].from = (unsigned)(x - m);
            flying[k].to = i;
            memcpy(flying[k].data, data, TWIN_DATAGRAM);
            recorded = flying[k];
        }
}

/* What a machine does once it knows of another one. */
static void judge(struct machine *x)
{
    if (x->t.heard && twin_compare(&x->t.me, &x->t.other) > 0)
        x->t.me.copy = true;
}

static void run(vi_time most)
{
    for (vi_time end = now + most; now < end; now += STEP) {
        for (unsigned k = 0; k < FLYING; k++) {
            struct machine *to = &m[flying[k].to];
            if (!flying[k].at || flying[k].at > now)
                continue;
            flying[k].at = 0;
            if (!to->off &&
                twin_datagram(&to->t, now, &m[flying[k].from].at, flying[k].data, TWIN_DATAGRAM))
                judge(to);
        }
        for (unsigned i = 0; i < MACHINES; i++)
            if (!m[i].off)
                twin_tick(&m[i].t, now);
    }
}

static int set_up(void **unused)
{
    static const uint8_t secret[32] = {7};
    (void)unused;
    vi_rng_seed(&rng, ++runs);
    memset(flying, 0, sizeof flying);
    now = VI_HOUR;
    lose = sent = 0;
    for (unsigned i = 0; i < MACHINES; i++) {
        m[i].off = false;
        m[i].at = (struct mesh_addr){.family = 4, .port = 7411, .ip = {10, 0, 0, (uint8_t)i}};
        twin_init(&m[i].t, secret, &rng);
        m[i].t.arg = &m[i];
        m[i].t.send = on_send;
        m[i].t.me.since = 100 + i;
    }
    return 0;
}

static void one_remains(void **unused)
{
    (void)unused;
    for (unsigned seed = 1; seed <= 200; seed++) {
        unsigned first = seed % MACHINES, left = 0;
        set_up(NULL);
        lose = seed % 4 ? 0 : 3;
        m[first].t.me.since = 1;
        for (unsigned i = 0; i < MACHINES; i++)
            for (unsigned k = 0; k < MACHINES; k++)
                if (i != k)
                    twin_ask(&m[i].t, now, &m[k].at);
        run(2 * VI_SEC);
        for (unsigned i = 0; i < MACHINES; i++)
            left += !m[i].t.me.copy;
        assert_int_equal(left, 1);
        assert_false(m[first].t.me.copy);
    }
}

static void copy_asks_before_it_speaks(void **unused)
{
    (void)unused;
    m[2].off = true;
    twin_ask(&m[1].t, now, &m[0].at);
    run(VI_SEC);
    assert_true(m[1].t.me.copy);
    assert_false(m[0].t.me.copy);
    assert_true(m[0].t.heard && mesh_addr_equal(&m[0].t.other_at, &m[1].at));
    assert_int_equal(twin_deadline(&m[1].t), VI_NEVER); /* it has its answer */
}

static void nobody_answers_a_host_that_moved(void **unused)
{
    (void)unused;
    m[0].off = true;
    twin_ask(&m[1].t, now, &m[0].at);
    run(5 * VI_SEC);
    assert_int_equal(sent, TWIN_TRIES);
    assert_false(m[1].t.me.copy || m[1].t.heard);
}

static void recorded_ones_prove_nothing(void **unused)
{
    uint8_t old[TWIN_DATAGRAM];
    (void)unused;
    twin_ask(&m[1].t, now, &m[0].at);
    run(VI_SEC);
    memcpy(old, recorded.data, sizeof old);
    set_up(NULL); /* all have started again */
    assert_false(twin_datagram(&m[0].t, now, &m[2].at, old, sizeof old));
    assert_int_equal(m[0].t.heard, 0);
    /* whoever sends them gets no more answers than datagrams, and not many */
    for (unsigned i = 0; i < 1000; i++)
        (void)twin_datagram(&m[0].t, now, &m[2].at, old, sizeof old);
    assert_in_range(sent, 0, 2 * TWIN_ANSWERS);
    /* our own ones are no twin's */
    twin_ask(&m[0].t, now, &m[1].at);
    twin_tick(&m[0].t, now);
    assert_false(twin_datagram(&m[0].t, now, &m[1].at, recorded.data, TWIN_DATAGRAM));
}

static void strangers_are_not_understood(void **unused)
{
    static const uint8_t other[32] = {8};
    struct twin stranger;
    (void)unused;
    twin_init(&stranger, other, &rng);
    stranger.arg = &m[2];
    stranger.send = on_send;
    twin_ask(&stranger, now, &m[0].at);
    twin_tick(&stranger, now);
    assert_false(twin_datagram(&m[0].t, now, &m[2].at, recorded.data, TWIN_DATAGRAM));
    twin_ask(&m[1].t, now, &m[0].at);
    twin_tick(&m[1].t, now);
    for (unsigned i = 0; i < TWIN_DATAGRAM; i++) {
        uint8_t bad[TWIN_DATAGRAM];
        unsigned before = sent;
        memcpy(bad, recorded.data, sizeof bad);
        bad[i] ^= 1;
        assert_false(twin_datagram(&m[0].t, now, &m[1].at, bad, sizeof bad));
        assert_false(twin_datagram(&m[0].t, now, &m[1].at, recorded.data, i));
        assert_int_equal(sent, before);
    }
}

static void who_is_the_original(void **unused)
{
    struct twin_facts a = {.since = 5}, b = {.since = 9};
    (void)unused;
    assert_true(twin_compare(&a, &b) < 0 && twin_compare(&b, &a) > 0);
    b.settled = true; /* the disk has moved to another machine long ago, and the old one is back */
    a.fresh = true;
    assert_true(twin_compare(&a, &b) > 0 && twin_compare(&b, &a) < 0);
    a.fresh = false; /* both have been with others: a copy that was cut off */
    assert_true(twin_compare(&a, &b) < 0 && twin_compare(&b, &a) > 0);
    a.copy = true;
    assert_true(twin_compare(&a, &b) > 0 && twin_compare(&b, &a) < 0);
}

static void copy_with_a_wrong_clock(void **unused)
{
    struct twin_facts original = {.since = 1000, .fresh = true}, copy = {.fresh = true};
    (void)unused;
    copy.since = twin_since(original.since, 1); /* it has the original's store */
    assert_true(twin_compare(&original, &copy) < 0);
    assert_int_equal(twin_since(original.since, 2000), 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(one_remains, set_up),
        cmocka_unit_test_setup(copy_asks_before_it_speaks, set_up),
        cmocka_unit_test_setup(nobody_answers_a_host_that_moved, set_up),
        cmocka_unit_test_setup(recorded_ones_prove_nothing, set_up),
        cmocka_unit_test_setup(strangers_are_not_understood, set_up),
        cmocka_unit_test_setup(who_is_the_original, set_up),
        cmocka_unit_test_setup(copy_with_a_wrong_clock, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
