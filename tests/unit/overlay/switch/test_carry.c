/* Who carries a LAN to the hosts that lack it: never a loop, and always a carrier in the end. */
#include <string.h>

#include "overlay/switch/carry.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define HOSTS     4
#define UNDER_WAY 64

static struct carry c[HOSTS];
static struct letter {
    unsigned from, to;
    size_t len;
    uint8_t bytes[CARRY_MESSAGE_MAX];
} wire[UNDER_WAY];
static unsigned n_wire;
static struct vi_rng rng;
static vi_time now;

static struct vi_id id(unsigned i)
{
    return (struct vi_id){.b = {(uint8_t)(i + 1)}};
}

static void start(uint64_t seed)
{
    memset(c, 0, sizeof c);
    n_wire = 0;
    now = VI_MIN;
    vi_rng_seed(&rng, seed);
}

static void become(unsigned i, enum carry_place place)
{
    carry_become(&c[i], now, place, vi_rng_u64(&rng) | 1);
}

static void say(unsigned from, unsigned to)
{
    struct letter l = {.from = from, .to = to};
    struct vi_id whom = id(to);
    struct carry_message m;
    if (from == to || !carry_say(&c[from], &whom, &m))
        return;
    assert_int_equal(carry_encode(&m, l.bytes, &l.len), 0);
    wire[n_wire < UNDER_WAY ? n_wire++ : vi_rng_below(&rng, UNDER_WAY)] = l;
}

static void deliver(struct letter l)
{
    struct vi_id from = id(l.from);
    struct carry_message m;
    assert_int_equal(carry_decode(&m, l.bytes, l.len), 0);
    if (carry_heard(&c[l.to], now, &from, &m))
        say(l.to, l.from);
}

static void tick(void)
{
    now += CARRY_EVERY / 4;
    for (unsigned i = 0; i < HOSTS; i++)
        if (carry_tick(&c[i], now))
            for (unsigned k = 0; k < HOSTS; k++)
                say(i, k);
}

/* On a good network, on which the hosts in the mask `dead` say nothing. */
static void pass(vi_time t, unsigned dead)
{
    for (vi_time end = now + t; now < end;) {
        tick();
        while (n_wire) {
            struct letter l = wire[0];
            memmove(wire, wire + 1, --n_wire * sizeof *wire);
            if (!(dead & (1U << l.from | 1U << l.to)))
                deliver(l);
        }
    }
}

static bool is_open(unsigned at, unsigned to)
{
    struct vi_id peers[SWITCH_PEERS], whom = id(to);
    struct switch_event ev = carry_view(&c[at], peers);
    for (unsigned i = 0; i < ev.n; i++)
        if (vi_id_equal(&peers[i], &whom))
            return true;
    return false;
}

static bool passes(unsigned a, unsigned b)
{
    return is_open(a, b) && is_open(b, a);
}

static unsigned carriers_of(unsigned far)
{
    unsigned mask = 0;
    for (unsigned i = 0; i < HOSTS; i++)
        mask |= (unsigned)(c[i].place != CARRY_FAR && passes(far, i)) << i;
    return mask;
}

static void check_no_loop(uint64_t seed)
{
    for (unsigned i = 0; i < HOSTS; i++)
        if (c[i].place != CARRY_FAR && carriers_of(i))
            fail_msg("seed %llu: host %u sends from LAN to LAN", (unsigned long long)seed, i);
}

/* Messages are lost, repeated and late, and hosts restart, get the LAN and lose it. */
static void upset(void)
{
    unsigned i = vi_rng_below(&rng, HOSTS), at = vi_rng_below(&rng, UNDER_WAY);
    unsigned what = vi_rng_below(&rng, 40);
    if (what == 0)
        memset(&c[i], 0, sizeof c[i]);
    else if (what < 4)
        become(i, c[i].place == CARRY_FAR ? CARRY_NEAR : CARRY_FAR);
    else if (what < 5)
        c[i].cable = !c[i].cable;
    else if (what < 10)
        tick();
    else if (at < n_wire)
        deliver(wire[at]);
}

static void never_a_loop(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        start(seed);
        for (unsigned step = 0; step < 1000; step++) {
            upset();
            check_no_loop(seed);
        }

        for (unsigned i = 0; i < HOSTS; i++)
            if (c[i].place == CARRY_UNKNOWN || i == 0)
                become(i, CARRY_NEAR);
        pass(CARRY_SILENT + 2 * CARRY_EVERY, 0);
        check_no_loop(seed);
        for (unsigned i = 0; i < HOSTS; i++)
            for (unsigned k = 0; c[i].place == CARRY_FAR && k < HOSTS; k++)
                assert_true(__builtin_popcount(carriers_of(i)) == 1 &&
                            (k == i || c[k].place != CARRY_FAR || passes(i, k)));
    }
}

static void a_spare_takes_over_and_stays(void **state)
{
    unsigned first;
    (void)state;
    start(1);
    for (unsigned i = 0; i < HOSTS; i++) {
        become(i, i < 2 ? CARRY_NEAR : CARRY_FAR);
        c[i].cable = true;
    }
    pass(CARRY_EVERY, 0);
    first = carriers_of(2);
    assert_true(first == 1 || first == 2);

    pass(CARRY_SILENT + 2 * CARRY_EVERY, first);
    assert_int_equal(carriers_of(2), first ^ 3);
    pass(CARRY_FORGET, 0);
    assert_int_equal(carriers_of(2), first ^ 3);

    c[first == 1].cable = false;
    pass(2 * CARRY_EVERY, 0);
    assert_int_equal(carriers_of(2), first);
}

static void damaged_messages(void **state)
{
    struct carry_message m = {CARRY_HAVE, id(1), UINT64_MAX, true}, got;
    uint8_t good[CARRY_MESSAGE_MAX], b[CARRY_MESSAGE_MAX];
    size_t len;
    (void)state;
    start(2);
    assert_int_equal(carry_encode(&m, good, &len), 0);
    for (size_t cut = 0; cut < len; cut++)
        assert_int_not_equal(carry_decode(&got, good, cut), 0);
    for (unsigned i = 0; i < 5000; i++) {
        memcpy(b, good, len);
        b[vi_rng_below(&rng, (uint32_t)len)] = (uint8_t)vi_rng_u64(&rng);
        if (!carry_decode(&got, b, len))
            assert_in_range(got.kind, CARRY_LACK, CARRY_ASK);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(never_a_loop),
                                       cmocka_unit_test(a_spare_takes_over_and_stays),
                                       cmocka_unit_test(damaged_messages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
