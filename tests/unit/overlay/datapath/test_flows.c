/* Light and heavy flows. */
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/flows.h"
#include "peer/base/bytes.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define TCP     6
#define UDP     17
#define HEADERS 54
#define KEY     7

static struct flows all;
static vi_time now;
static uint32_t next_seq;
static uint8_t frame[HEADERS + 65536];
static struct vnet_frame layers;

static int clean(void **state)
{
    (void)state;
    memset(&all, 0, sizeof all);
    now = VI_SEC;
    next_seq = UINT32_MAX - 100000; /* it wraps in each test */
    return 0;
}

static size_t make(uint8_t proto, size_t payload, uint32_t seq, uint32_t ack)
{
    static const uint8_t start[HEADERS] = {
        [0] = 2,  [5] = 2,   [6] = 2,  [11] = 1, [12] = 8, [14] = 0x45, [26] = 10,
        [29] = 1, [30] = 10, [33] = 2, [35] = 5, [37] = 9, [46] = 0x50, [47] = 0x10};

    memcpy(frame, start, sizeof start);
    frame[23] = proto;
    put_be(frame + 16, 2, 40 + payload);
    put_be(frame + 38, 4, seq);
    put_be(frame + 42, 4, ack);
    vnet_layers(&layers, frame, HEADERS + payload);
    return HEADERS + payload;
}

/* Returns whether the frame is heavy. `behind`: bytes that wait behind it. */
static bool send_before(uint8_t proto, size_t payload, size_t behind)
{
    size_t len = make(proto, payload, next_seq, 0);
    struct flow *x = flows_get(&all, now, KEY);
    bool is_heavy = flow_is_heavy(x, now, &layers, len + behind);

    flow_sends(x, now, frame, len, &layers, len + behind);
    assert_int_equal(x->heavy, is_heavy);
    next_seq += (uint32_t)payload;
    return is_heavy;
}

static bool sends_heavy(uint8_t proto, size_t payload)
{
    return send_before(proto, payload, 0);
}

static void answer(uint8_t proto, uint32_t ack)
{
    make(proto, 0, 0, ack);
    flows_hear(&all, KEY, frame, &layers);
}

static void a_ping_is_light(void **state)
{
    (void)state;
    for (int i = 0; i < 10000; i++, now += VI_MSEC)
        assert_false(sends_heavy(1, 44));
}

static void a_conversation_is_light_at_any_rate(void **state)
{
    for (size_t size = 64; size <= 65536; size *= 4)
        for (uint8_t proto = TCP; proto <= (size < FLOW_BURST ? UDP : TCP); proto += UDP - TCP) {
            clean(state);
            for (int i = 0; i < 1000; i++, now += 10) {
                assert_false(sends_heavy(proto, size / 2));
                assert_false(sends_heavy(proto, size / 2));
                answer(proto, next_seq);
            }
        }
}

/* What comes back acknowledges new bytes each time, as with streams in both directions. */
static void a_stream_is_heavy_however_slow(void **state)
{
    for (vi_time every = 10; every <= 100 * VI_MSEC; every *= 10) {
        clean(state);
        for (size_t sent = 0; sent < 1000000; sent += 1448, now += every) {
            assert_int_equal(sends_heavy(TCP, 1448), sent + 1448 + HEADERS > FLOW_BURST_TCP);
            answer(TCP, next_seq - 1448);
        }
    }
}

static void a_flood_without_answers_is_heavy(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++, now += 2 * VI_MSEC) /* 6 Mb/s */
        assert_false(sends_heavy(UDP, 1400));
    for (int i = 0; i < 1000; i++, now += 100)
        assert_true(sends_heavy(UDP, 1400) || i < 30);

    answer(UDP, 0); /* it doesn't say that all has arrived */
    assert_true(sends_heavy(UDP, 10));
    now += FLOW_REST + 1;
    assert_false(sends_heavy(UDP, 1400));
}

static void large_messages_are_heavy_from_their_start(void **state)
{
    (void)state;
    assert_true(send_before(TCP, 60000, 60000));
    answer(TCP, next_seq);
    assert_false(sends_heavy(TCP, 100));
    answer(TCP, next_seq);
    assert_true(sends_heavy(TCP, 60000));

    answer(TCP, next_seq);
    now += FLOW_REST + 1;
    assert_false(sends_heavy(TCP, 60000));
}

/* No light frame follows a heavy one that may still be under way. */
static void none_overtakes(void **state)
{
    uint64_t seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
    uint32_t heavy_end = next_seq, acked = next_seq;
    vi_time heavy_at = 0;
    unsigned changes = 0;
    struct vi_rng rng;
    bool was = false;
    (void)state;

    print_message("SEED=%llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    for (int i = 0; i < 200000; i++) {
        now += vi_rng_below(&rng, vi_rng_below(&rng, 100) ? 3000 : 500000);
        if (vi_rng_below(&rng, 3) == 0) {
            acked = vi_rng_below(&rng, 2) ? next_seq : acked + (next_seq - acked) / 2;
            answer(TCP, acked);
            continue;
        }

        bool is_heavy = sends_heavy(TCP, 1 + vi_rng_below(&rng, 40000));
        assert_true(is_heavy || (int32_t)(acked - heavy_end) >= 0 || now - heavy_at > FLOW_REST);
        changes += is_heavy != was;
        was = is_heavy;
        if (is_heavy) {
            heavy_end = next_seq;
            heavy_at = now;
        }
    }
    assert_true(changes > 1000);
}

static void a_forgotten_flow_stays_heavy(void **state)
{
    (void)state;
    assert_true(send_before(UDP, 1400, FLOW_BURST));
    for (uint64_t other = KEY + 1; other <= KEY + FLOW_WAYS; other++) {
        now++;
        flow_sends(flows_get(&all, now, other), now, frame, 100, &layers, 100);
    }
    assert_true(sends_heavy(UDP, 10));
}

static uint64_t key_of(const uint8_t *f, size_t len)
{
    struct vnet_frame v;

    vnet_layers(&v, f, len);
    return flows_key(1, f, len, &v);
}

static void swap(uint8_t *a, size_t len)
{
    uint8_t first[6];

    memcpy(first, a, len);
    memcpy(a, a + len, len);
    memcpy(a + len, first, len);
}

static void keys_tell_flows_apart(void **state)
{
    static const unsigned matter[] = {5, 11, 23, 26, 33, 34, 37}, others[] = {17, 18, 24, 38, 50};
    uint8_t v6[80] = {[12] = 0x86, [13] = 0xdd};
    uint64_t key = key_of(frame, make(TCP, 0, 0, 0));
    (void)state;

    assert_true(key != flows_key(2, frame, HEADERS, &layers));
    for (unsigned i = 0; i < sizeof matter / sizeof *matter; i++) {
        make(TCP, 0, 0, 0);
        frame[matter[i]] ^= 1;
        assert_true(key != key_of(frame, HEADERS));
    }
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++) {
        make(TCP, 0, 0, 0);
        frame[others[i]] ^= 1;
        assert_true(key == key_of(frame, HEADERS));
    }

    swap(frame + 34, 2);
    assert_true(key != key_of(frame, HEADERS));
    swap(frame, 6);
    swap(frame + 26, 4);
    assert_true(key == key_of(frame, HEADERS)); /* its other direction */

    key = key_of(v6, sizeof v6);
    v6[60] = 1; /* without ports nothing behind the addresses matters */
    assert_true(key == key_of(v6, sizeof v6));
    v6[53] = 1;
    assert_true(key != key_of(v6, sizeof v6));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_ping_is_light, clean),
        cmocka_unit_test_setup(a_conversation_is_light_at_any_rate, clean),
        cmocka_unit_test_setup(a_stream_is_heavy_however_slow, clean),
        cmocka_unit_test_setup(a_flood_without_answers_is_heavy, clean),
        cmocka_unit_test_setup(large_messages_are_heavy_from_their_start, clean),
        cmocka_unit_test_setup(none_overtakes, clean),
        cmocka_unit_test_setup(a_forgotten_flow_stays_heavy, clean),
        cmocka_unit_test_setup(keys_tell_flows_apart, clean),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
