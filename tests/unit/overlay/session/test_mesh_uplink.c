/* Hosts with an address at each of two uplinks, on virtual time. */
#include <string.h>

#include "tests/sim/membership/mesh_world.h"

static void second_uplink(struct node *n)
{
    n->second = (struct mesh_addr){.family = 4, .port = 7411, .ip = {11, 0, (uint8_t)(n - w.n), 1}};
    tell_self(n);
}

static bool leaves_from(struct node *n, const struct mesh_addr *own)
{
    return !memcmp(n->keys.addr.at, own->ip, sizeof own->ip);
}

/* A asks B at its second address, which B's routes wouldn't choose. */
static void answers_from_where_it_was_asked(void **state)
{
    struct mesh_event routes = {.kind = MESH_EV_ROUTES};
    (void)state;
    second_uplink(B);
    assert_int_equal(
        step(A, &(struct mesh_event){.kind = MESH_EV_CONNECT,
                                     .connect = {.peer = B->id, .x = B->x_pk, .addr = B->second}}),
        0);
    run(VI_SEC);
    assert_true(at(A, B, &B->second));
    assert_true(leaves_from(B, &B->second));
    talk(A, B, 10 * VI_SEC);
    assert_true(at(A, B, &B->second));
    assert_false(mesh_behind_nat(B->m)); /* others see an address that it has */
    /* B's routes change: its next datagrams show A the address that they leave from now */
    assert_int_equal(step(B, &routes), 0);
    assert_false(mesh_addr_at(&B->keys.addr));
    talk(A, B, VI_SEC);
    assert_true(at(A, B, &B->addr));
    assert_true(leaves_from(B, &B->addr));
}

/* Both lose their first network, and no other host could relay. */
static void uses_the_other_network(void **state)
{
    (void)state;
    second_uplink(A);
    second_uplink(B);
    connect_to(A, B);
    talk(A, B, 5 * VI_SEC);
    assert_true(at(A, B, &B->addr) && at(B, A, &A->addr));
    w.no_first = true;
    talk(A, B, 10 * VI_SEC);
    assert_true(at(A, B, &B->second) && at(B, A, &A->second));
    assert_int_equal(path(A, B).kind, MESH_PATH_DIRECT);
    assert_int_equal(A->downs + B->downs, 0);
    B->delivered = 0;
    send_to(A, B);
    run(VI_SEC);
    assert_int_equal(B->delivered, 1);
}

/* Datagrams that are still under way in the other network don't undo the return. */
static void returns_to_the_preferred_network(void **state)
{
    struct mesh_event prefer = {.kind = MESH_EV_PREFER, .set_addr = {B->id, B->addr}};

    uses_the_other_network(state);
    w.jitter = 20 * VI_MSEC;
    for (unsigned outage = 0; outage < 10; outage++) {
        w.no_first = true;
        talk(A, B, 15 * VI_SEC);
        assert_int_equal(step(A, &prefer), 0);
        talk(A, B, VI_SEC);
        assert_true(at(A, B, &B->second) && at(B, A, &A->second));

        w.no_first = false;
        assert_int_equal(step(A, &prefer), 0);
        talk(A, B, 5 * VI_SEC);
        assert_true(at(A, B, &B->addr) && at(B, A, &A->addr));
    }
    assert_int_equal(A->downs + B->downs, 0);
}

/* The session was lost meanwhile: a handshake finds the other address, too. */
static void new_session_in_the_other_network(void **state)
{
    (void)state;
    second_uplink(A);
    second_uplink(B);
    connect_to(A, B);
    talk(A, B, 5 * VI_SEC);
    run(200 * VI_SEC);
    assert_int_equal(path(A, B).kind, MESH_PATH_NONE);
    w.no_first = true;
    assert_int_equal(send_to(A, B), 0);
    run(10 * VI_SEC);
    assert_true(at(A, B, &B->second));
}

/* A relay told A where B is before B did, which looks like a way through a NAT until B says so. */
static void no_nat_if_the_peer_tells_it(void **state)
{
    (void)state;
    connect_to(A, B);
    talk(A, B, 5 * VI_SEC);
    mesh_peer_get(A->m, &B->id)->path.punched = true;
    assert_int_equal(path(A, B).kind, MESH_PATH_PUNCHED);
    second_uplink(B);
    talk(A, B, 5 * VI_SEC);
    assert_int_equal(path(A, B).kind, MESH_PATH_DIRECT);
}

/* Hosts of another domain aren't told how the networks here are made. */
static void other_domains_are_not_told(void **state)
{
    struct mesh_trust both[2] = {A->trust, A->trust};
    (void)state;
    strcpy(both[1].domain, "other");
    strcpy(A->cfg.cert.domain, "other");
    assert_int_equal(cert_issue(&A->cfg.cert, w.auth_sk), 0);
    for (struct node *n = A; n <= B; n++) {
        n->cfg.trust = both;
        n->cfg.trusts = 2;
        restart(n);
        second_uplink(n);
    }
    connect_to(A, B);
    talk(A, B, 5 * VI_SEC);
    assert_int_equal(path(A, B).kind, MESH_PATH_DIRECT);
    assert_int_equal(mesh_peer_get(A->m, &B->id)->also[0].family, 0);
    assert_int_equal(mesh_peer_get(B->m, &A->id)->also[0].family, 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, mesh_world_up, mesh_world_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(answers_from_where_it_was_asked),  T(uses_the_other_network),
        T(new_session_in_the_other_network), T(no_nat_if_the_peer_tells_it),
        T(other_domains_are_not_told),       T(returns_to_the_preferred_network),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
