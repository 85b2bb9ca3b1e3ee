/* Several hosts ask one inviter for admission, which handles only one at a time. test_mesh.c admits
 * a single host. */
#include <string.h>

#include "tests/sim/membership/mesh_world.h"

static const uint8_t psk[32] = {7};

static bool lookup(void *arg, const struct vi_id *token, uint8_t secret[32])
{
    (void)arg;
    memcpy(secret, psk, sizeof psk);
    return token->b[0] == 9;
}

/* R is the inviter, and all others ask it. */
static void all_ask(uint32_t places)
{
    struct mesh_event ev = {.kind = MESH_EV_JOIN};
    R->cfg.lookup_psk = lookup;
    R->cfg.max_admissions = places;
    restart(R);
    ev.join.x = R->x_pk;
    ev.join.addr = R->addr;
    ev.join.peer = R->id;
    ev.join.token.b[0] = 9;
    ev.join.psk = psk;
    ev.join.trust = &R->trust;
    ev.join.request = (const uint8_t *)"please";
    ev.join.len = 6;
    for (struct node *n = A; n <= S; n++)
        assert_int_equal(step(n, &ev), 0);
}

static void reply(void)
{
    struct mesh_event ev = {.kind = MESH_EV_ADMISSION_REPLY};
    ev.admission_reply.admission = R->admission;
    ev.admission_reply.data = (const uint8_t *)"welcome";
    ev.admission_reply.len = 7;
    assert_int_equal(step(R, &ev), 0);
}

static unsigned answered(void)
{
    return A->answers + B->answers + S->answers;
}

/* The next host gets the place soon after the previous one has its answer, and not only when that
 * one's time is over. */
static void test_one_place(void **state)
{
    (void)state;
    all_ask(1);
    for (unsigned k = 1; k <= 3; k++) {
        run(5 * VI_SEC);
        assert_int_equal(R->requests, k);
        reply();
        run(VI_SEC);
        assert_int_equal(answered(), k);
    }
    assert_true(A->err == 0 && B->err == 0 && S->err == 0);
    assert_true(mesh_counters(R->m)->admissions_full > 0);
}

/* A host that has proved to know the secret keeps its place until it has its answer. */
static void test_waiting_is_kept(void **state)
{
    (void)state;
    all_ask(1);
    run(20 * VI_SEC);
    assert_int_equal(R->requests, 1);
    reply();
    run(VI_SEC);
    assert_int_equal(answered(), 1);
}

/* A host asks again for a lost answer and gets it, while others wait for the place. */
static void test_lost_answers(void **state)
{
    (void)state;
    all_ask(1);
    for (unsigned k = 1; k <= 2; k++) {
        run(6 * VI_SEC);
        assert_int_equal(R->requests, k);
        w.loss = 100;
        reply();
        run(VI_SEC);
        assert_int_equal(answered(), k - 1);
        w.loss = 0;
        run(3 * VI_SEC / 2);
        assert_int_equal(answered(), k);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_place, mesh_world_up, mesh_world_down),
        cmocka_unit_test_setup_teardown(test_waiting_is_kept, mesh_world_up, mesh_world_down),
        cmocka_unit_test_setup_teardown(test_lost_answers, mesh_world_up, mesh_world_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
