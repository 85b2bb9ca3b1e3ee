/* Host 1 takes a protected guest over from host 0, which signs nothing. Host 2 looks on. */
#include "tests/unit/overlay/switch/switch_world.h"

static void protect(unsigned i, bool on)
{
    struct switch_event ev = {
        .kind = SWITCH_EV_ENV, .env = env, .on = true, .strict = true, .takeovers = on};
    switch_step(h[i].s, now, &ev);
}

static void begin(bool on)
{
    world(3);
    for (unsigned i = 0; i < HOSTS; i++)
        protect(i, on);
    has_guest(0, SWITCH_EV_LOCAL, 1, false);
}

static void take_over(void)
{
    has_guest(1, SWITCH_EV_TAKEN, 2, false);
}

static void all_agree(int host)
{
    for (unsigned i = 0; i < HOSTS; i++) {
        assert_int_equal(where(i, mac1), host);
        assert_int_equal(h[i].conflicts, 0);
    }
}

/* What host 2 does with the guest's broadcast if it comes from that host. */
static enum forward_to frame_from(unsigned i)
{
    uint8_t frame[60] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    memcpy(frame + 6, mac1, 6);
    return forward_from_peer(h[2].table->envs[0], &h[i].id, false, frame, sizeof frame).to;
}

static void from_a_living_host(void **state)
{
    (void)state;
    begin(true);
    take_over();
    all_agree(1);
    assert_int_equal(h[1].announced, 1);
    assert_int_equal(h[0].yielded, 1);
    assert_int_equal(frame_from(1), FORWARD_LOCAL);
    assert_int_equal(frame_from(0), FORWARD_DROP);
    local(0, mac1, 1, true); /* its paused guest is still in its list */
    pass(40 * VI_SEC);
    all_agree(1);
}

static void from_a_dead_host_that_returns(void **state)
{
    struct switch_event gone = {.kind = SWITCH_EV_PEER_GONE};
    (void)state;
    begin(true);
    has_guest(0, SWITCH_EV_LOCAL, 1, true);
    h[0].deaf = h[0].mute = true;
    gone.peer = h[0].id;
    switch_step(h[1].s, now, &gone);
    switch_step(h[2].s, now, &gone);
    take_over();
    assert_int_equal(where(2, mac1), 1);
    h[0].mute = false;
    pass(90 * VI_SEC);
    assert_int_equal(where(0, mac1), 0);
    assert_int_equal(where(2, mac1), 1);
    h[0].deaf = false;
    pass(VI_SEC);
    all_agree(1);
}

static void by_a_host_that_took_no_part(void **state)
{
    (void)state;
    begin(true);
    participants(0, 1, &h[2].id);
    participants(2, 1, &h[0].id);
    starts_again(1);
    protect(1, true);
    settle();
    assert_int_equal(where(1, mac1), -1);
    take_over();
    all_agree(1);
    for (unsigned i = 0; i < 2; i++) /* it can send to both */
        assert_int_not_equal(h[1].table->envs[0]->number[i], 0);
}

static void restarted_peers_hear_the_former_host_first(void **state)
{
    (void)state;
    begin(true);
    h[0].deaf = true;
    take_over();
    for (unsigned i = 1; i < HOSTS; i++) {
        starts_again(i);
        protect(i, true);
    }
    pass(11 * VI_SEC);
    assert_int_equal(where(2, mac1), 0);
    h[0].deaf = false;
    has_guest(1, SWITCH_EV_LOCAL, 2, false);
    all_agree(1);
}

static void the_guest_migrates_on(void **state)
{
    (void)state;
    begin(true);
    h[0].deaf = true;
    take_over();
    moves(1, 2, 3);
    pass(20 * VI_SEC);
    h[0].deaf = false;
    pass(VI_SEC);
    all_agree(2);
    moves(2, 0, 4);
    all_agree(0);
}

static void is_refused(void)
{
    assert_int_equal(where(2, mac1), 0);
    assert_int_equal(h[2].conflicts, 1);
}

static void unprotected_waits_for_the_former_host(void **state)
{
    (void)state;
    begin(false);
    take_over();
    is_refused();
    local(0, mac1, 1, false);
    pass(VI_SEC);
    assert_int_equal(where(2, mac1), 1);
}

static void not_by_or_from_a_foreign_host(void **state)
{
    for (unsigned i = 0; i < 2; i++) {
        begin(true);
        h[i].foreign = true;
        protect(i, false);
        take_over();
        is_refused();
        tear_down(state);
    }
}

static void not_for_another_guest(void **state)
{
    (void)state;
    begin(true);
    guest.b[0]++;
    take_over();
    is_refused();
}

static void not_with_the_same_epoch(void **state)
{
    (void)state;
    begin(true);
    starts_again(1);
    has_guest(1, SWITCH_EV_TAKEN, 1, false);
    is_refused();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(from_a_living_host, tear_down),
        cmocka_unit_test_teardown(from_a_dead_host_that_returns, tear_down),
        cmocka_unit_test_teardown(by_a_host_that_took_no_part, tear_down),
        cmocka_unit_test_teardown(restarted_peers_hear_the_former_host_first, tear_down),
        cmocka_unit_test_teardown(the_guest_migrates_on, tear_down),
        cmocka_unit_test_teardown(unprotected_waits_for_the_former_host, tear_down),
        cmocka_unit_test_teardown(not_by_or_from_a_foreign_host, tear_down),
        cmocka_unit_test_teardown(not_for_another_guest, tear_down),
        cmocka_unit_test_teardown(not_with_the_same_epoch, tear_down),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
