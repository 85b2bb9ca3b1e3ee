/* Sessions between mesh cores on virtual time, over a network that loses, duplicates and reorders
 * packets. */
#include <sodium.h>
#include <string.h>

#include "overlay/session/token.h"
#include "peer/base/err.h"
#include "tests/sim/membership/mesh_world.h"

static bool cut;
static struct packet kept[8]; /* the first packets of a type, for replays */
static unsigned nkept, keep_type;
static bool token_known;

static bool lookup(void *arg, const struct vi_id *token, uint8_t psk[32])
{
    (void)arg;
    memset(psk, 7, 32);
    return token_known && token->b[0] == 9;
}

static void make_cert(struct node *n, const uint8_t auth_sk[64], const char *host)
{
    strcpy(n->cfg.cert.host, host);
    assert_int_equal(cert_issue(&n->cfg.cert, auth_sk), 0);
    n->cfg.has_cert = true;
}

static bool passes(const struct node *from, const struct mesh_effect *fx)
{
    (void)from;
    assert_true(fx->len <= 1400);
    if (nkept < 8 && fx->len && fx->data[0] == keep_type) {
        kept[nkept].len = fx->len;
        memcpy(kept[nkept++].data, fx->data, fx->len);
    }
    return !cut;
}

static int set_up(void **state)
{
    mesh_world_up(state);
    w.passes = passes;
    cut = false;
    nkept = keep_type = 0;
    token_known = true;
    for (struct node *n = A; n <= S; n++) {
        n->cfg.lookup_psk = lookup;
        restart(n);
    }
    return 0;
}

static int tear_down(void **state)
{
    assert_int_equal(A->datas + B->datas + S->datas, 0); /* nothing is relayed here */
    return mesh_world_down(state);
}

static void test_connect_and_send(void **state)
{
    struct mesh_peer_info info;
    uint8_t k1[32], k2[32];

    (void)state;
    connect_to(A, B);
    for (int i = 0; i < 5; i++)
        assert_int_equal(send_text(A, B, "hello"), 0); /* waits for the handshake */
    run(VI_SEC);
    assert_int_equal(A->ups, 1);
    assert_int_equal(B->ups, 1);
    assert_int_equal(B->delivered, 5);
    assert_memory_equal(B->last, "hello", 5);
    assert_int_equal(send_text(B, A, "back"), 0);
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
    /* the data path's keys agree, and differ by queue and direction */
    assert_int_equal(A->keys.local, B->keys.remote);
    assert_int_equal(B->keys.local, A->keys.remote);
    assert_true(A->keys.send && B->keys.send);
    mesh_queue_key(A->keys.tx_base, A->keys.cipher, 1, k1);
    mesh_queue_key(B->keys.rx_base, B->keys.cipher, 1, k2);
    assert_memory_equal(k1, k2, 32);
    mesh_queue_key(B->keys.rx_base, B->keys.cipher, 2, k2);
    assert_memory_not_equal(k1, k2, 32);
    mesh_queue_key(A->keys.rx_base, A->keys.cipher, 1, k2);
    assert_memory_not_equal(k1, k2, 32);
    assert_true(mesh_peer_find(A->m, &B->id, &info));
    assert_true(info.up && info.has_cert);
    assert_string_equal(info.cert->host, "host");
    assert_int_equal(send_text(A, S, "x"), VI_ENOTFOUND);
}

static void test_bad_network(void **state)
{
    unsigned sent = 0;

    (void)state;
    w.loss = 20;
    w.dup = 20;
    w.jitter = 200 * VI_MSEC;
    connect_to(A, B);
    run(10 * VI_SEC);
    assert_int_equal(A->ups, 1);
    for (int i = 0; i < 3000; i++) {
        sent += !send_text(A, B, "m");
        run(100 * VI_MSEC);
    }
    run(VI_SEC);
    assert_int_equal(sent, 3000);
    assert_in_range(B->delivered, 3000 * 70 / 100, 3000); /* copies aren't delivered twice */
    assert_true(mesh_counters(B->m)->rx_replay > 100);
    assert_true(mesh_counters(A->m)->handshakes_done >= 2); /* 300 s: rekeyed */
    assert_int_equal(A->downs + B->downs, 0);
}

static void test_rekey_without_loss(void **state)
{
    (void)state;
    connect_to(A, B);
    run(VI_SEC);
    for (int i = 0; i < 10000; i++) {
        assert_int_equal(send_text(i % 2 ? A : B, i % 2 ? B : A, "m"), 0);
        run(50 * VI_MSEC);
    }
    run(VI_SEC);
    assert_int_equal(A->delivered + B->delivered, 10000);
    assert_in_range(mesh_counters(A->m)->handshakes_done, 4, 7);
    assert_int_equal(A->downs + B->downs, 0);
    assert_true(A->withdrawn >= 2 && B->withdrawn >= 2);
    assert_int_equal(A->keys.local, B->keys.remote);
}

/* Handshakes cross, and follow each other before the first is confirmed. */
static void test_frames_always_have_a_session(void **state)
{
    (void)state;
    A->cfg.rekey_after = B->cfg.rekey_after = VI_SEC;
    restart(A);
    restart(B);
    connect_to(A, B);
    run(VI_SEC / 2);

    w.loss = 5;
    w.jitter = 400 * VI_MSEC;
    talk(A, B, 10 * VI_MIN);
    assert_true(mesh_counters(A->m)->handshakes_done > 100);
    assert_int_equal(A->downs + B->downs, 0);
    assert_int_equal(A->gaps + B->gaps, 0);
}

static void test_rekey_by_count(void **state)
{
    (void)state;
    A->cfg.rekey_messages = 100;
    restart(A);
    connect_to(A, B);
    run(VI_SEC);
    for (int i = 0; i < 350; i++) {
        send_text(A, B, "m");
        run(10 * VI_MSEC);
    }
    assert_int_equal(B->delivered, 350);
    assert_in_range(mesh_counters(A->m)->handshakes_done, 4, 5);
    step(A, &(struct mesh_event){.kind = MESH_EV_USED,
                                 .used = {.local = A->keys.local, .sent = 1000}});
    run(VI_SEC);
    assert_in_range(mesh_counters(A->m)->handshakes_done, 5, 6);
}

static void test_simultaneous(void **state)
{
    (void)state;
    connect_to(A, B);
    connect_to(B, A);
    send_text(A, B, "a");
    send_text(B, A, "b");
    run(5 * VI_SEC);
    assert_int_equal(A->ups, 1);
    assert_int_equal(B->ups, 1);
    assert_int_equal(A->delivered, 1);
    assert_int_equal(B->delivered, 1);
    assert_int_equal(A->keys.local, B->keys.remote);
    assert_int_equal(mesh_counters(A->m)->handshakes_done, 1);
    assert_int_equal(mesh_counters(B->m)->handshakes_done, 1);
}

/* Tells a peer A's address, as its store would, without a session yet. */
static void told_of(struct node *who, struct node *a)
{
    cut = true;
    connect_to(who, a);
    run(0);
    cut = false;
}

static void test_a_welcome_peer_hears_that_its_session_is_closed(void **state)
{
    (void)state;
    connect_to(A, B);
    send_text(A, B, "x");
    run(5 * VI_SEC);
    step(B, &(struct mesh_event){.kind = MESH_EV_CLOSE, .close = {A->id, .is_welcome = true}});

    send_text(A, B, "lost");
    run(VI_SEC);
    send_text(A, B, "y");
    run(VI_SEC);
    assert_int_equal(B->delivered, 2);
}

static void test_restart_heals(void **state)
{
    vi_time began;
    unsigned before;

    (void)state;
    connect_to(A, B);
    send_text(A, B, "x");
    run(30 * VI_SEC);
    restart(B); /* it knows nobody, and is silent until it is told where the members are */
    send_text(A, B, "y");
    run(VI_SEC);
    assert_int_equal(mesh_counters(B->m)->hints_sent, 0);
    assert_true(mesh_counters(B->m)->rx_unknown_index > 0);
    told_of(B, A);
    before = B->delivered;
    began = w.now;
    while (B->delivered == before && w.now - began < 20 * VI_SEC) {
        send_text(A, B, "y");
        run(500 * VI_MSEC);
    }
    assert_true(w.now - began <= 2 * VI_SEC);
    assert_int_equal(mesh_counters(A->m)->hints_heeded, 1);
    assert_int_equal(A->downs, 0);
    /* the restarted host may begin the handshake, too */
    restart(B);
    connect_to(B, A);
    send_text(B, A, "z");
    before = A->delivered;
    run(VI_SEC);
    assert_int_equal(A->delivered, before + 1);
}

static void test_silent_restart(void **state)
{
    (void)state;
    connect_to(A, B);
    send_text(A, B, "x");
    run(VI_SEC);
    cut = true;
    send_text(A, B, "lost");
    run(60 * VI_SEC);
    assert_int_equal(A->downs, 1);
    assert_int_equal(A->why, MESH_DOWN_TIMEOUT);
    cut = false;
    assert_int_equal(send_text(A, B, "again"), 0); /* the key and the address are still known */
    run(2 * VI_SEC);
    assert_int_equal(A->ups, 2);
    assert_int_equal(B->delivered, 2);
}

static void test_idle_and_keepalive(void **state)
{
    uint64_t tx;

    (void)state;
    connect_to(A, B);
    send_text(A, B, "x");
    run(30 * VI_SEC);
    tx = mesh_counters(A->m)->control_tx;
    run(300 * VI_SEC);
    assert_int_equal(mesh_counters(A->m)->control_tx, tx);
    assert_int_equal(A->downs, 1);
    assert_int_equal(A->why, MESH_DOWN_IDLE);
    assert_int_equal(B->downs, 1);
    assert_true(A->withdrawn && B->withdrawn);
    assert_int_equal(mesh_counters(A->m)->handshakes_started, 1);
    assert_int_equal(mesh_counters(B->m)->handshakes_started, 0);
    assert_int_equal(send_text(B, A, "x"), 0);
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
}

/* A peer's clock was ahead once. That must not bar its later handshakes while a session is in use,
 * which may be one with a copy of it. */
static void test_clock_was_ahead(void **state)
{
    unsigned before;

    (void)state;
    mesh_set_wall(A->m, WALL + 10 * VI_MIN);
    connect_to(A, B);
    send_text(A, B, "x");
    run(VI_SEC);
    restart(A);
    before = B->delivered;
    connect_to(A, B);
    send_text(A, B, "y");
    run(VI_SEC);
    assert_int_equal(mesh_counters(B->m)->rx_stale_init, 0);
    assert_int_equal(B->delivered, before + 1);
}

static void test_replay(void **state)
{
    uint64_t done;
    struct mesh_addr evil = {.family = 4, .port = 1, .ip = {6, 6, 6, 6}};

    (void)state;
    keep_type = MESH_INIT;
    connect_to(A, B);
    run(VI_SEC);
    send_text(A, B, "x");
    run(VI_SEC);
    assert_true(nkept >= 1);
    done = mesh_counters(B->m)->handshakes_done;
    feed(B, &evil, kept[0].data, kept[0].len);
    assert_int_equal(mesh_counters(B->m)->rx_stale_init, 1);
    run(30 * VI_SEC);
    feed(B, &evil, kept[0].data, kept[0].len); /* there may be an answer, but no session */
    run(20 * VI_SEC);
    assert_int_equal(mesh_counters(B->m)->handshakes_done, done);
    send_text(B, A, "still to A");
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
    assert_int_equal(A->keys.local, B->keys.remote);
    /* to a peer that has restarted and forgotten everything */
    restart(B);
    cut = true;
    feed(B, &evil, kept[0].data, kept[0].len);
    run(20 * VI_SEC);
    assert_int_equal(B->ups, 1);
}

static void test_replayed_transport(void **state)
{
    (void)state;
    connect_to(A, B);
    run(VI_SEC);
    keep_type = MESH_CONTROL;
    nkept = 0;
    send_text(A, B, "x");
    run(VI_SEC);
    feed(B, &A->addr, kept[0].data, kept[0].len);
    assert_int_equal(B->delivered, 1);
    assert_true(mesh_counters(B->m)->rx_replay >= 1);
    kept[0].data[8] ^= 0x40;
    feed(B, &A->addr, kept[0].data, kept[0].len);
    assert_int_equal(mesh_counters(B->m)->rx_auth, 1);
}

static void refused(int err)
{
    connect_to(A, B);
    send_text(A, B, "x");
    run(30 * VI_SEC);
    assert_int_equal(A->ups + B->ups, 0);
    assert_int_equal(A->downs, 1);
    assert_int_equal(A->why, MESH_DOWN_REFUSED);
    assert_int_equal(A->err, err);
    assert_int_equal(B->delivered, 0);
}

static void test_wrong_domain(void **state)
{
    uint8_t pk[32], sk[64];

    (void)state;
    crypto_sign_seed_keypair(pk, sk, (const uint8_t *)"another authority, not ours, 32.");
    make_cert(A, sk, "stranger");
    restart(A);
    refused(VI_EAUTH);
    assert_int_equal(mesh_counters(B->m)->rx_cert_bad, 1);
}

static void test_expired(void **state)
{
    (void)state;
    A->cfg.cert.not_after = WALL - 2 * VI_HOUR;
    A->cfg.cert.not_before = WALL - 3 * VI_HOUR;
    cert_issue(&A->cfg.cert, w.auth_sk);
    restart(A);
    refused(VI_EEXPIRED);
}

static void test_wrong_peer(void **state)
{
    struct mesh_event ev = {.kind = MESH_EV_CONNECT,
                            .connect = {.peer = S->id, .x = B->x_pk, .addr = B->addr}};

    (void)state;
    assert_int_equal(step(A, &ev), 0);
    run(2 * VI_SEC);
    assert_int_equal(A->ups, 0);
    assert_int_equal(A->why, MESH_DOWN_REFUSED);
    assert_int_equal(mesh_counters(A->m)->rx_wrong_peer, 1);
}

static void test_roaming(void **state)
{
    (void)state;
    connect_to(A, B);
    run(VI_SEC);
    A->addr.ip[3] = 77;
    send_text(A, B, "from elsewhere");
    run(VI_SEC);
    assert_int_equal(mesh_counters(B->m)->roamed, 1);
    assert_int_equal(B->keys.addr.ip[3], 77);
    send_text(B, A, "there");
    run(VI_SEC);
    assert_int_equal(A->delivered, 1);
}

static void test_load_asks_cookie(void **state)
{
    (void)state;
    B->cfg.load_threshold = 1;
    restart(B);
    connect_to(S, B);
    connect_to(A, B);
    run(5 * VI_SEC);
    assert_int_equal(A->ups + S->ups, 2);
    assert_true(mesh_counters(B->m)->rx_cookie_asked >= 1);
}

static void test_garbage(void **state)
{
    uint8_t buf[1500];
    struct packet p;

    (void)state;
    connect_to(A, B);
    run(VI_SEC);
    keep_type = MESH_INIT;
    nkept = 0;
    connect_to(S, B);
    p = kept[0];
    for (int i = 0; i < 20000; i++) {
        size_t len = vi_rng_below(&w.rng, sizeof buf);

        vi_rng_bytes(&w.rng, buf, len);
        if (len && i % 2)
            buf[0] = (uint8_t)(1 + i / 2 % 6);
        feed(B, &S->addr, buf, len);
        w.flying = 0;
    }
    for (size_t i = 0; i < p.len; i += 3) { /* a real INIT with one wrong bit makes no session */
        w.now += 100 * VI_MSEC;
        p.data[i] ^= 4;
        feed(B, &S->addr, p.data, p.len);
        p.data[i] ^= 4;
    }
    w.flying = 0;
    assert_int_equal(B->ups, 1);
    assert_true(mesh_counters(B->m)->rx_mac1 > 200);
    assert_true(mesh_counters(B->m)->rx_garbage > 1000);
    send_text(A, B, "still here");
    run(VI_SEC);
    assert_memory_equal(B->last, "still here", 10);
}

static void test_no_amplification(void **state)
{
    (void)state;
    keep_type = MESH_INIT;
    connect_to(A, B);
    w.flying = 0;
    keep_type = MESH_RESPONSE;
    feed(B, &A->addr, kept[0].data, kept[0].len);
    assert_int_equal(nkept, 2);
    assert_true(kept[1].len <= kept[0].len);
}

static void test_queue_bound(void **state)
{
    int err = 0, n = 0;

    (void)state;
    cut = true;
    connect_to(A, B);
    while (!err && n < 10000) {
        err = send_text(A, B, "0123456789");
        n++;
    }
    assert_int_equal(err, VI_EFULL);
    assert_true(mesh_counters(A->m)->tx_queue_full == 1);
    assert_int_equal(step(A, &(struct mesh_event){.kind = MESH_EV_CLOSE, .close = {.peer = B->id}}),
                     0);
    assert_int_equal(A->why, MESH_DOWN_CLOSED);
}

static struct mesh_event join_event(const uint8_t *psk)
{
    struct mesh_event ev = {.kind = MESH_EV_JOIN};

    ev.join.x = B->x_pk;
    ev.join.addr = B->addr;
    ev.join.peer = B->id;
    ev.join.token.b[0] = 9;
    ev.join.psk = psk;
    ev.join.trust = &B->trust;
    ev.join.request = (const uint8_t *)"please";
    ev.join.len = 6;
    return ev;
}

static void test_admission(void **state)
{
    uint8_t psk[32];
    struct mesh_event ev;

    (void)state;
    memset(psk, 7, sizeof psk);
    A->cfg.has_cert = false;
    restart(A);
    w.loss = 30;
    w.dup = 30;
    ev = join_event(psk);
    assert_int_equal(step(A, &ev), 0);
    assert_int_equal(step(A, &ev), VI_EEXIST);
    run(15 * VI_SEC);
    assert_true(B->requests >= 1);
    assert_memory_equal(B->last, "please", 6);
    assert_int_equal(
        step(B, &(struct mesh_event){.kind = MESH_EV_ADMISSION_REPLY,
                                     .admission_reply = {.admission = B->admission,
                                                         .data = (const uint8_t *)"welcome",
                                                         .len = 7}}),
        0);
    run(14 * VI_SEC);
    assert_int_equal(A->answers, 1);
    assert_int_equal(A->err, 0);
    assert_memory_equal(A->last, "welcome", 7);
    assert_int_equal(A->ups + B->ups, 0);
    /* with its certificate the host is a member */
    make_cert(A, w.auth_sk, "new");
    assert_int_equal(mesh_set_cert(A->m, &A->cfg.cert), 0);
    w.loss = 0;
    connect_to(A, B);
    run(3 * VI_SEC);
    assert_int_equal(A->ups, 1);
}

static void test_admission_refused(void **state)
{
    uint8_t psk[32];
    struct mesh_event ev;

    (void)state;
    memset(psk, 8, sizeof psk); /* the wrong secret */
    ev = join_event(psk);
    step(A, &ev);
    run(40 * VI_SEC);
    assert_int_equal(B->requests, 0);
    assert_int_equal(A->answers, 1);
    assert_int_equal(A->err, VI_ETIMEDOUT);
    memset(psk, 7, sizeof psk);
    token_known = false;
    step(A, &ev);
    run(40 * VI_SEC);
    assert_int_equal(A->answers, 2);
    assert_true(mesh_counters(B->m)->rx_no_token > 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_connect_and_send),
        T(test_bad_network),
        T(test_rekey_without_loss),
        T(test_frames_always_have_a_session),
        T(test_rekey_by_count),
        T(test_simultaneous),
        T(test_restart_heals),
        T(test_a_welcome_peer_hears_that_its_session_is_closed),
        T(test_silent_restart),
        T(test_idle_and_keepalive),
        T(test_clock_was_ahead),
        T(test_replay),
        T(test_replayed_transport),
        T(test_wrong_domain),
        T(test_expired),
        T(test_wrong_peer),
        T(test_roaming),
        T(test_load_asks_cookie),
        T(test_garbage),
        T(test_no_amplification),
        T(test_queue_bound),
        T(test_admission),
        T(test_admission_refused),
    };

    if (sodium_init() < 0)
        return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
