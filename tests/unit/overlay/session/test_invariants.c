/* Each statement about the mesh core's state, broken by hand. */
#include "tests/unit/gossip/breakage.h"

#include <stdlib.h>

#include "overlay/session/mesh_internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/overlay/members.h"

static struct mesh *m[MEMBERS];
static vi_time now = VI_SEC;

static bool lookup(void *arg, const struct vi_id *token, uint8_t psk[32])
{
    (void)arg, (void)token;
    memset(psk, 1, 32);
    return true;
}

/* Delivers all datagrams, or (init) first messages only: the rest is lost. */
static void deliver(bool init)
{
    uint8_t data[1500];

    for (unsigned i = 0, quiet = 0; quiet < MEMBERS; i = (i + 1) % MEMBERS) {
        const struct mesh_effect *fx = mesh_effect(m[i]);
        struct mesh_event ev = {.kind = MESH_EV_DATAGRAM,
                                .datagram = {.from = address_of(i), .data = data}};

        quiet = fx ? 0 : quiet + 1;
        if (!fx || fx->kind != MESH_FX_DATAGRAM || (init && fx->data[0] != MESH_INIT))
            continue;
        memcpy(data, fx->data, fx->len);
        ev.datagram.len = fx->len;
        assert_int_equal(mesh_step(m[fx->addr.ip[3]], now, &ev), 0);
    }
}

static void join(unsigned i, unsigned at)
{
    static const uint8_t psk[32] = {1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1,
                                    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1};
    struct mesh_event ev = {.kind = MESH_EV_JOIN,
                            .join = {.x = x[at],
                                     .addr = address_of(at),
                                     .psk = psk,
                                     .trust = &trust,
                                     .request = psk,
                                     .len = 1}};

    assert_int_equal(mesh_step(m[i], now, &ev), 0);
}

/* Host 1 has three sessions with host 0, a message for host 2 that waits for a handshake, a request
 * of host 2 to join, and one of its own. */
static void full_world(void)
{
    struct mesh_event connect = {.kind = MESH_EV_CONNECT,
                                 .connect = {.peer = id[1], .x = x[1], .addr = address_of(1)}};
    struct mesh_event send = {.kind = MESH_EV_SEND,
                              .send = {.peer = id[2], .channel = 1, .data = x[0], .len = 5}};

    assert_int_equal(mesh_step(m[0], now, &connect), 0);
    deliver(false);
    for (unsigned k = 0; k < 2; k++) {
        now += VI_SEC;
        mesh_half_begin(m[0], mesh_peer_get(m[0], &id[1]), now);
        deliver(k == 1);
    }
    join(2, 1);
    deliver(false);
    connect.connect.peer = id[2];
    connect.connect.x = x[2];
    connect.connect.addr = address_of(2);
    assert_int_equal(mesh_step(m[1], now, &connect), 0);
    assert_int_equal(mesh_step(m[1], now, &send), 0);
    join(1, 0);
    while (mesh_effect(m[1]))
        ;
    m[1]->pairs = calloc(MESH_PAIRS, sizeof *m[1]->pairs);
    assert_non_null(m[1]->pairs);
}

static const char *broken(void)
{
    return mesh_broken(m[1]);
}

static void each_statement_fails(void **state)
{
    struct mesh *t = m[1];
    struct mesh_peer *p, *q;

    (void)state;
    full_world();
    p = mesh_peer_get(t, &id[0]);
    q = mesh_peer_get(t, &id[2]);
    assert_true(p && p->prev && p->cur && p->next && q && q->head && t->adm[0] && t->join);
    /* one byte away from what must not be */
    t->id = p->id;
    t->id.b[0] ^= 1;
    memcpy(p->prev->tx, p->prev->rx, sizeof p->prev->tx);
    p->prev->tx[0] ^= 1;

    const struct breakage all[] = {
        {"a peer is not found by its id", SET(p->at, q->at)},
        {"a peer is not found by its id", SET(p->id.b[0], ~p->id.b[0])},
        {"this peer is a peer of its own", SET(t->id.b[0], p->id.b[0])},
        {"a peer is up without a session, or down with one", SET(p->up, false)},
        {"a peer is up without a session, or down with one", SET(p->cur, 0)},
        {"a session's index is not its peer's", SET(p->next->local, p->cur->local + 1)},
        {"a session's index is not its peer's", SET(q->half.on, false)},
        {"a session has no keys, or the same ones both ways", SET(p->prev->tx[0], p->prev->rx[0])},
        {"a peer's sessions are not in the order of their generations",
         SET(p->cur->generation, p->next->generation)},
        {"the data path lacks a session's keys, or has unproven ones", SET(p->cur->told, false)},
        {"the data path lacks a session's keys, or has unproven ones", SET(p->next->told, true)},
        {"messages wait, but for no handshake, or they are too many", SET(q->queued, 0)},
        {"messages wait, but for no handshake, or they are too many", SET(t->cfg.queue_bytes, 1)},
        {"a peer has a timer before it is due", SET(p->due, VI_NEVER)},
        {"a peer has a timer before it is due", SET(q->half.next, 0)},
        {"a peer is due before the core's deadline", SET(t->due, VI_NEVER)},
        {"a peer is its own relay, or its way leads to another", SET(p->addr.family, MESH_VIA)},
        {"there are more peers than may be", SET(t->cfg.max_peers, 1)},
        {"an index belongs to no session and no handshake", SET(t->slots[t->nslots - 1].index, 1)},
        {"a host that wants to join has no session, or an answer unasked",
         SET(t->adm[0]->answered, true)},
        {"joining, this host neither shakes hands nor asks", SET(t->join->half.on, false)},
        {"the effects that wait differ from their number", SET(t->waiting, 1)},
        {"the effects that wait differ from their number", SET(t->spares, 0)},
        {"more may be passed on between two peers than in a second",
         SET(t->pairs[0].bytes, t->cfg.relay_bytes + 1)},
    };
    break_each(all, sizeof all / sizeof all[0], broken);
}

static int set_up(void **state)
{
    static struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    make_members(0, 0);
    for (unsigned i = 0; i < MEMBERS; i++) {
        cfg[i].lookup_psk = lookup;
        m[i] = mesh_new(&cfg[i], &rng, now);
        if (!m[i])
            return -1;
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (unsigned i = 0; i < MEMBERS; i++)
        mesh_free(m[i]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_statement_fails, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
