/* Data paths whose peer is reached through a relay: packets are left for the owner and taken from
 * it. The test is the mesh and the relay between two of them; their sockets reach nobody. */
#include "tests/unit/overlay/datapath/datapath_pair.h"

static unsigned carried;
static size_t longest;

static struct mesh_keys keys_to(const struct side *to, uint32_t local, uint32_t remote, bool via)
{
    struct mesh_keys k = keys_for(to, local, remote, 1);
    k.addr.port = to->port;
    if (via) {
        k.addr = (struct mesh_addr){.family = MESH_VIA, .to = to->id};
        memset(k.addr.ip, 9, 16);
    }
    return k;
}

static void set_keys(bool via)
{
    struct mesh_keys k = keys_to(&b, 100, 200, via);
    datapath_set_keys(a.d, &k);
    k = keys_to(&a, 200, 100, via);
    datapath_set_keys(b.d, &k);
}

static int set_up_relayed(void **state)
{
    (void)state;
    found_out = true;
    open_sides();
    carried = 0;
    longest = 0;
    set_keys(true);
    return 0;
}

/* ---- the relay ---- */

static void to_a(void *arg, uint32_t local, const uint8_t *data, size_t len)
{
    (void)arg;
    assert_int_equal(local, 200);
    carried++;
    longest = len > longest ? len : longest;
    datapath_inject(a.d, data, len);
}

static void to_b(void *arg, uint32_t local, const uint8_t *data, size_t len)
{
    (void)arg;
    assert_int_equal(local, 100);
    carried++;
    longest = len > longest ? len : longest;
    datapath_inject(b.d, data, len);
}

static void carry(void)
{
    datapath_collect_relayed(a.d, to_b, NULL);
    datapath_collect_relayed(b.d, to_a, NULL);
}

/* ---- frames ---- */

static size_t make_frame(const struct side *from, const struct side *to, uint8_t *out, size_t len,
                         uint8_t mark)
{
    memset(out, 0, DATAPATH_VNET_HDR);
    memcpy(out + DATAPATH_VNET_HDR, to->mac, 6);
    memcpy(out + DATAPATH_VNET_HDR + 6, from->mac, 6);
    out[DATAPATH_VNET_HDR + 12] = 0x88; /* a local experiment's */
    out[DATAPATH_VNET_HDR + 13] = 0xb5;
    memset(out + DATAPATH_VNET_HDR + 14, mark, len - 14);
    return len + DATAPATH_VNET_HDR;
}

static bool reads(struct side *s, const uint8_t *frame, size_t len)
{
    uint8_t got[9300];
    ssize_t n = read(s->tap, got, sizeof got);
    return n == (ssize_t)len &&
           !memcmp(got + DATAPATH_VNET_HDR, frame + DATAPATH_VNET_HDR, len - DATAPATH_VNET_HDR);
}

static bool comes(struct side *s, const uint8_t *frame, size_t len)
{
    for (int i = 0; i < SOON; i += 5) {
        carry();
        if (readable(s->tap, 5))
            return reads(s, frame, len);
    }
    return false;
}

static void exchange(size_t len, uint8_t mark)
{
    uint8_t f[9300];
    size_t n = make_frame(&a, &b, f, len, mark);
    assert_int_equal(write(a.tap, f, n), n);
    assert_true(comes(&b, f, n));
    n = make_frame(&b, &a, f, len, mark);
    assert_int_equal(write(b.tap, f, n), n);
    assert_true(comes(&a, f, n));
}

/* ---- tests ---- */

static void frames_pass(void **state)
{
    struct datapath_counters c;
    (void)state;
    exchange(60, 1);
    exchange(1300, 2);
    exchange(1514, 3); /* in two parts */
    exchange(9014, 4);
    assert_true(carried >= 2 + 2 + 4 + 14);
    assert_true(longest <=
                MESH_INNER_MAX -
                    MESH_VIA_OVERHEAD); /* with the relay's around it, it passes an Ethernet */
    assert_true(atomic_load(&a.wakes) > 0 && atomic_load(&b.wakes) > 0);
    datapath_counters(a.d, &c);
    assert_true(c.tx_relayed >= 11 && c.rx_relayed >= 11);
    assert_int_equal(c.tx_errors, 0);
    assert_int_equal(c.rx_auth + c.rx_replay, 0);
}

/* Direct, relayed, direct: the same session and its counters, and no frame lost between. */
static void ways_change(void **state)
{
    (void)state;
    for (uint8_t i = 0; i < 20; i++) {
        unsigned before = carried;
        set_keys(i % 2);
        exchange(200 + i, i);
        if (i % 2)
            assert_true(carried >= before + 2);
    }
}

static uint8_t kept[MESH_INNER_MAX];
static size_t kept_len;

static void keep(void *arg, uint32_t local, const uint8_t *data, size_t len)
{
    (void)arg;
    (void)local;
    if (len != 100 + DATAPATH_OVERHEAD)
        return; /* a probe of the path's size */
    memcpy(kept, data, len);
    kept_len = len;
}

static void replays_and_forgeries(void **state)
{
    struct datapath_counters c;
    uint8_t f[300];
    size_t n = make_frame(&a, &b, f, 100, 7);
    (void)state;
    assert_int_equal(write(a.tap, f, n), n);
    for (int i = 0; i < SOON && kept_len == 0; i++) {
        datapath_collect_relayed(a.d, keep, NULL);
        usleep(1000);
    }
    assert_true(kept_len > 100);
    kept[kept_len - 1] ^= 1;
    datapath_inject(b.d, kept, kept_len); /* bent */
    kept[kept_len - 1] ^= 1;
    datapath_inject(b.d, kept, kept_len);
    datapath_inject(b.d, kept, kept_len); /* twice */
    datapath_inject(b.d, kept, 10);       /* cut */
    kept[0] = MESH_CONTROL;
    datapath_inject(b.d, kept, kept_len); /* not the data path's */
    kept[0] = MESH_DATA;
    kept[2] = kept[3] = 0;
    datapath_inject(b.d, kept, kept_len); /* of no queue */
    assert_true(
        readable(b.tap, SOON) &&
        reads(&b, f, n)); /* a probe of the path's size, carried now, would be counted, too */
    for (int i = 0; i < SOON; i++) {
        datapath_counters(b.d, &c);
        if (c.rx_auth && c.rx_replay)
            break;
        usleep(1000);
    }
    assert_int_equal(c.rx_auth, 1);
    assert_int_equal(c.rx_replay, 1);
    assert_int_equal(c.rx_frames, 1);
    assert_int_equal(c.rx_relayed, 3);
    kept_len = 0;
}

/* Nobody collects: so many are kept, the rest is counted. */
static void bounded(void **state)
{
    struct datapath_counters c;
    uint8_t f[300];
    size_t n = make_frame(&a, &b, f, 100, 9);
    unsigned sent = 0;
    (void)state;
    while (sent < DATAPATH_RELAYED + 100)
        if (write(a.tap, f, n) == (ssize_t)n)
            sent++;
        else
            usleep(1000);
    for (int i = 0; i < SOON; i++) {
        datapath_counters(a.d, &c);
        if (c.tx_relayed + c.tx_relay_full >= sent)
            break;
        usleep(1000);
    }
    assert_int_equal(c.tx_relayed, DATAPATH_RELAYED);
    assert_true(c.tx_relay_full >= 100);
    carry();
    assert_true(carried >= DATAPATH_RELAYED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(frames_pass, set_up_relayed, tear_down),
        cmocka_unit_test_setup_teardown(ways_change, set_up_relayed, tear_down),
        cmocka_unit_test_setup_teardown(replays_and_forgeries, set_up_relayed, tear_down),
        cmocka_unit_test_setup_teardown(bounded, set_up_relayed, tear_down),
    };
    if (sodium_init() < 0)
        return 2;
    own_namespace = make_namespace();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
