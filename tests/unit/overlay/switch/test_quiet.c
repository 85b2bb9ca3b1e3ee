/* Environments that don't change cost no more packets for being many, and still heal. */
#include "tests/unit/overlay/switch/switch_world.h"

#include "overlay/switch/internal.h"

#define MEASURED (100 * VI_SEC)

/* Hosts 0 and 1 take part in n environments. Host 0 has a guest in `env`. */
static void quiet_world(unsigned n)
{
    world(2);
    local(0, mac1, 1, true);
    for (unsigned k = 1; k < n; k++) {
        const struct vi_id other = {{0xee, (uint8_t)k, (uint8_t)(k >> 8)}};

        for (unsigned i = 0; i < 2; i++) {
            switch_step(h[i].s, now,
                        &(struct switch_event){SWITCH_EV_ENV, .env = other, .on = true});
            switch_step(h[i].s, now,
                        &(struct switch_event){SWITCH_EV_PARTICIPANTS, .env = other,
                                               .peers = &h[1 - i].id, .n = 1});
        }
        settle();
    }
    pass((REFRESHES + 1) * REFRESH);
}

/* The session gets new keys meanwhile, as it does every two minutes. */
static unsigned packets_with(unsigned n)
{
    quiet_world(n);
    h[0].sent = 0;
    switch_step(h[0].s, now, &(struct switch_event){SWITCH_EV_PEER_UP, .peer = h[1].id});
    pass(MEASURED);
    return h[0].sent;
}

static void packets_do_not_grow(void **state)
{
    unsigned few = packets_with(30);

    (void)tear_down(state);
    assert_in_range(packets_with(150), 1, few * 3 / 2);
}

static void a_host_that_takes_no_part_is_silent(void **state)
{
    (void)state;
    quiet_world(1);
    switch_step(h[1].s, now, &(struct switch_event){SWITCH_EV_AWAY, .env = env, .on = true});
    switch_step(h[0].s, now, &(struct switch_event){SWITCH_EV_PARTICIPANTS, .env = env});
    settle();

    h[1].sent = 0;
    pass(MEASURED);
    assert_int_equal(h[1].sent, 0);
}

static void a_forgotten_statement_is_asked_for(void **state)
{
    (void)state;
    quiet_world(150);

    switch_step(h[1].s, now, &(struct switch_event){SWITCH_EV_PEER_GONE, .peer = h[0].id});
    settle();
    assert_int_equal(where(1, mac1), -1);
    pass(REFRESH + 3 * AGAIN);
    assert_int_equal(where(1, mac1), 0);

    switch_step(h[1].s, now, &(struct switch_event){SWITCH_EV_PEER_GONE, .peer = h[0].id});
    switch_step(h[1].s, now, &(struct switch_event){SWITCH_EV_PEER_UP, .peer = h[0].id});
    settle();
    assert_int_equal(where(1, mac1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(packets_do_not_grow, tear_down),
        cmocka_unit_test_teardown(a_host_that_takes_no_part_is_silent, tear_down),
        cmocka_unit_test_teardown(a_forgotten_statement_is_asked_for, tear_down)};
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
