/* The simulated peers count a fixed number of bytes for a session. Real mesh cores must not need
 * more for one that carries a single probe, as most do in a large domain. */
#include "tests/sim/membership/mesh_world.h"
#include "tests/sim/peers/violin.h"

#define KNOWN   1000                     /* peers in the table, which make probes of paths rarer */
#define MESSAGE (28 + MESH_OVERHEAD + 6) /* of send_to() */

static void a_session_costs_what_is_counted(void **state)
{
    struct vi_id id;
    size_t bytes;
    (void)state;
    for (unsigned k = 0; k < KNOWN; k++) {
        vi_rng_id(&w.rng, &id);
        assert_true(mesh_peer_make(A->m, &id) && mesh_peer_make(B->m, &id));
    }
    connect_to(A, B);
    send_to(A, B);
    run(100 * VI_MSEC);
    send_to(B, A);
    run(10 * VI_MIN);
    assert_int_equal(A->delivered + B->delivered, 2);
    bytes = w.bytes - 2 * MESSAGE + CERT_DELEG_MAX; /* most certificates are a delegate's */
    print_message("%zu bytes\n", bytes);
    assert_in_range(bytes, VIOLIN_SESSION_BYTES * 9 / 10, VIOLIN_SESSION_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
        a_session_costs_what_is_counted, mesh_world_up, mesh_world_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
