/* A peer under a flood of first messages. Stated rates (mesh.h): with a good mac1, `load_threshold`
 * of them cost public-key work in the first second, and then only those of sources that have proved
 * their address with a cookie, `source_limit` per second and source; with a bad one none. Meanwhile
 * no session is lost, what a member sends arrives, and who has no session yet gets one. */
#include <sodium.h>
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/membership/mesh_world.h"

#define THRESHOLD 50
#define SOURCE    5

static struct packet kept;                     /* the first INIT that passed */
static uint8_t cookie_reply[MESH_COOKIE_SIZE]; /* the newest that went to a stranger */
static unsigned strangers_got;                 /* bytes */

#define STRANGERS 172 /* the first byte of their addresses */

static bool passes(const struct node *from, const struct mesh_effect *fx)
{
    (void)from;
    if (fx->addr.ip[0] == STRANGERS) {
        strangers_got += (unsigned)fx->len;
        if (fx->len == MESH_COOKIE_SIZE)
            memcpy(cookie_reply, fx->data, fx->len);
        return false;
    }

    if (fx->data[0] == MESH_INIT && !kept.len) {
        kept.len = fx->len;
        memcpy(kept.data, fx->data, fx->len);
    }
    return true;
}

static int set_up(void **state)
{
    mesh_world_up(state);
    w.passes = passes;
    kept.len = 0;
    strangers_got = 0;
    for (struct node *n = A; n <= S; n++) {
        n->cfg.load_threshold = THRESHOLD;
        n->cfg.source_limit = SOURCE;
        restart(n);
    }
    return 0;
}

/* What somebody can make who knows B's public key: all but the Noise message. */
static void forge(uint8_t out[MESH_INIT_SIZE], bool good_mac1, const uint8_t *cookie)
{
    uint8_t key[32];
    vi_rng_bytes(&w.rng, out, MESH_INIT_SIZE);
    out[0] = MESH_INIT;
    out[1] = MESH_WIRE;
    out[2] = MESH_KIND_MEMBER;
    out[3] = NOISE_CHACHAPOLY;
    memset(out + MESH_INIT_SIZE - MESH_MAC, 0, MESH_MAC);
    mesh_label_key("violin mac1", B->x_pk, key);
    if (good_mac1)
        mesh_mac(out, MESH_INIT_SIZE - 2 * MESH_MAC, key, sizeof key,
                 out + MESH_INIT_SIZE - 2 * MESH_MAC);
    if (cookie)
        mesh_mac(out, MESH_INIT_SIZE - MESH_MAC, cookie, MESH_MAC, out + MESH_INIT_SIZE - MESH_MAC);
}

static struct mesh_addr somewhere(void)
{
    struct mesh_addr a = {.family = 4, .port = (uint16_t)(1 + vi_rng_below(&w.rng, 65535))};
    vi_rng_bytes(&w.rng, a.ip, 4);
    a.ip[0] = STRANGERS;
    return a;
}

static uint64_t computed(void)
{
    return mesh_counters(B->m)->init_computed;
}

/* 20,000 a second, from everywhere. */
static void flood(vi_time span, bool good_mac1)
{
    uint8_t init[MESH_INIT_SIZE];
    for (vi_time end = w.now + span; w.now < end;) {
        for (int i = 0; i < 20; i++) {
            struct mesh_addr from = somewhere();
            forge(init, good_mac1, NULL);
            feed(B, &from, init, sizeof init);
        }
        run(VI_MSEC);
    }
}

static void test_forged(void **unused)
{
    uint64_t before;
    unsigned bytes;
    (void)unused;
    connect_to(A, B);
    run(VI_SEC);
    assert_int_equal(A->ups + B->ups, 2);
    before = computed();
    flood(2 * VI_SEC, false);
    assert_int_equal(computed(), before); /* no mac1, no work, no answer */
    assert_int_equal(strangers_got, 0);
    before = computed();
    flood(VI_SEC, true);
    assert_in_range(computed() - before, 1, THRESHOLD);
    before = computed();
    bytes = strangers_got;
    flood(5 * VI_SEC, true);
    assert_int_equal(computed(), before); /* from the second second on: cookies only */
    assert_true(mesh_counters(B->m)->rx_cookie_asked > 90000);
    assert_true(strangers_got - bytes <= 100000 * MESH_COOKIE_SIZE); /* a twelfth of what came */
    /* the session lives, and carries */
    assert_int_equal(A->downs + B->downs, 0);
    assert_int_equal(send_to(A, B), 0);
    assert_int_equal(send_to(B, A), 0);
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
    assert_int_equal(B->delivered, 1);
}

/* Five minutes in which the session must be renewed twice, and a newcomer comes. */
static void test_members_get_through(void **unused)
{
    uint8_t init[MESH_INIT_SIZE];
    unsigned said = 0;
    (void)unused;
    connect_to(A, B);
    run(VI_SEC);
    for (int ms = 0; ms < 300000; ms++) {
        struct mesh_addr from = somewhere();
        forge(init, true, NULL);
        feed(B, &from, init, sizeof init); /* 1,000 a second: twenty times the threshold */
        run(VI_MSEC);
        if (ms % 1000 == 0) {
            said += !send_to(A, B);
            if (ms > 100000)
                said += !send_to(S, B);
        }
        if (ms == 100000)
            connect_to(S, B);
    }
    run(VI_SEC);
    assert_int_equal(said, 300 + 199);
    assert_int_equal(B->delivered, said);
    assert_int_equal(A->downs + B->downs + S->downs, 0);
    assert_int_equal(S->ups, 1);
    assert_true(mesh_counters(A->m)->rekeys >= 2);
    /* first second, and then the members' own handshakes */
    assert_in_range(computed(), 1, THRESHOLD + 1 + 20);
}

/* Who answers cookies from one address is held to the source's rate. */
static void test_proved_source(void **unused)
{
    struct mesh_addr evil = {.family = 4, .port = 9, .ip = {STRANGERS, 1, 1, 1}};
    uint8_t init[MESH_INIT_SIZE], key[32], cookie[MESH_MAC];
    uint64_t before;
    (void)unused;
    flood(2 * VI_SEC, true);
    forge(init, true, NULL);
    feed(B, &evil, init, sizeof init);
    mesh_label_key("violin cookie", B->x_pk, key);
    assert_int_equal(crypto_aead_xchacha20poly1305_ietf_decrypt(
                         cookie, NULL, NULL, cookie_reply + 32, 32,
                         init + MESH_INIT_SIZE - 2 * MESH_MAC, MESH_MAC, cookie_reply + 8, key),
                     0);
    before = computed();
    for (int ms = 0; ms < 3000; ms++) {
        for (int i = 0; i < 5; i++) {
            forge(init, true, cookie);
            feed(B, &evil, init, sizeof init);
        }
        run(VI_MSEC);
    }
    assert_in_range(computed() - before, SOURCE,
                    4 * SOURCE); /* three seconds touch four of the meter's */
    assert_true(mesh_counters(B->m)->rx_source_limit > 10000);
    before = computed();
    evil.port++; /* the cookie is of another address */
    for (int i = 0; i < 100; i++) {
        forge(init, true, cookie);
        feed(B, &evil, init, sizeof init);
    }
    assert_int_equal(computed(), before);
    assert_true(mesh_counters(B->m)->rx_cookie_bad >= 100);
}

/* A member's own first message, recorded and sent again and again, from its address and from
 * others. */
static void test_replayed(void **unused)
{
    struct mesh_peer_info info;
    struct mesh_addr where;
    uint64_t before, done;
    (void)unused;
    connect_to(A, B);
    run(VI_SEC);
    assert_int_equal(kept.len, MESH_INIT_SIZE);
    assert_true(mesh_peer_find(B->m, &A->id, &info));
    where = info.addr;
    before = computed();
    done = mesh_counters(B->m)->handshakes_done;
    for (int ms = 0; ms < 20000; ms++) {
        struct mesh_addr from = ms % 3 ? somewhere() : A->addr;
        feed(B, &from, kept.data, kept.len);
        run(VI_MSEC);
        if (ms % 500 == 0)
            assert_int_equal(send_to(A, B), 0);
    }
    run(VI_SEC);
    assert_true(mesh_peer_find(B->m, &A->id, &info));
    assert_true(info.up && mesh_addr_equal(&info.addr, &where));
    assert_int_equal(mesh_counters(B->m)->handshakes_done, done); /* nothing came of any */
    assert_int_equal(B->delivered, 40);
    assert_int_equal(A->downs + B->downs, 0);
    assert_int_equal(B->withdrawn, 0);
    assert_in_range(computed() - before, 1, THRESHOLD);
    assert_int_equal(send_to(B, A), 0);
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
}

static bool refuse(void *arg, const struct vi_id *peer, const struct cert *c)
{
    const bool *on = arg;
    (void)c;
    return *on && vi_id_equal(peer, &A->id);
}

/* Who is refused comes again, but not with every message that it has. */
static void test_refused(void **unused)
{
    static bool on;
    (void)unused;
    on = true;
    B->cfg.arg = &on;
    B->cfg.refuse = refuse;
    restart(B);
    connect_to(A, B);
    for (int ms = 0; ms < 300000; ms++) {
        run(VI_MSEC);
        if (ms % 10 == 0)
            (void)send_to(A, B);
    }
    assert_int_equal(A->ups + B->ups, 0);
    assert_in_range(computed(), 10, 16); /* 5 in half a minute, then one in 30 s */
    assert_in_range(A->downs, 10, 16);
    assert_int_equal(send_to(A, B), VI_EREFUSED);
    on = false; /* let in again: at the next attempt */
    for (int ms = 0; ms < 31000; ms++) {
        run(VI_MSEC);
        if (ms % 10 == 0)
            (void)send_to(A, B);
    }
    assert_int_equal(A->ups, 1);
    assert_int_equal(send_to(A, B), 0);
    /* refused once more; a new certificate is tried at once */
    on = true;
    assert_int_equal(
        mesh_step(A->m, w.now,
                  &(struct mesh_event){.kind = MESH_EV_CLOSE, .close = {.peer = B->id}}),
        0);
    connect_to(A, B);
    run(VI_SEC / 2);
    assert_int_equal(send_to(A, B), VI_EREFUSED);
    on = false;
    assert_int_equal(mesh_set_cert(A->m, &A->cfg.cert), 0);
    assert_int_equal(send_to(A, B), 0);
    run(VI_SEC / 2);
    assert_int_equal(A->ups, 2);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, set_up, mesh_world_down)
    const struct CMUnitTest tests[] = {T(test_forged), T(test_members_get_through),
                                       T(test_proved_source), T(test_replayed), T(test_refused)};
    if (sodium_init() < 0)
        return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
