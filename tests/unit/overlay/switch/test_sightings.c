/* A MAC address that nobody states, and that is heard at one host after another. */
#include "tests/unit/overlay/switch/switch_world.h"

#include "overlay/switch/internal.h"

static const uint8_t shared[6] = {0, 0, 0x5e, 0, 1, 10}, box[6] = {2, 0x42, 0, 0, 0, 1};

static void all_find(const uint8_t mac[6], int at)
{
    for (unsigned i = 0; i < HOSTS; i++)
        if (where(i, mac) != at)
            fail_msg("host %u finds it at %d, not %d", i, where(i, mac), at);
}

static uint32_t turn_at(unsigned i, const uint8_t mac[6])
{
    struct senv *e = switch_env(h[i].s, &env);
    const struct learned *l = switch_find_learned(e->own, e->n_own, mac);
    return l ? l->turn : 0;
}

static void told(unsigned to, unsigned by, const uint8_t mac[6], uint32_t turn)
{
    uint8_t m[64];
    struct vi_writer w;
    vi_writer_init(&w, m, sizeof m);
    vi_write_array(&w, 3);
    vi_write_uint(&w, 9);
    vi_write_id(&w, &env);
    vi_write_array(&w, 2);
    vi_write_bin(&w, mac, 6);
    vi_write_uint(&w, turn);
    say(to, &h[by].id, m, w.len);
}

/* As keepalived's virtual address goes from guest to guest. */
static void the_last_one_has_it_at_once(void **state)
{
    (void)state;
    world(3);
    for (unsigned n = 0; n < 6; n++) {
        heard(n % 3, shared);
        pass(200 * VI_MSEC);
        all_find(shared, (int)(n % 3));
        assert_int_equal(turn_at(n % 3, shared), n + 1);
        pass(10 * VI_SEC);
        all_find(shared, (int)(n % 3));
    }
}

static void a_late_message_changes_nothing(void **state)
{
    (void)state;
    world(3);
    heard(0, shared);
    pass(VI_SEC);
    heard(1, shared);
    pass(VI_SEC);
    told(2, 0, shared, 1);
    told(1, 0, shared, 1);
    pass(VI_SEC);
    all_find(shared, 1);
    told(2, 0, shared, 0); /* no turn at all */
    assert_int_equal(where(2, shared), 1);
}

/* Both hear it before they have heard of each other. */
static void two_at_the_same_time(void **state)
{
    unsigned low = 0;
    (void)state;
    world(3);
    if (vi_id_compare(&h[1].id, &h[0].id) < 0)
        low = 1;
    heard(0, shared);
    heard(1, shared);
    pass(VI_SEC);
    all_find(shared, (int)low);
    heard(!low, shared); /* it is there after all */
    pass(VI_SEC);
    all_find(shared, (int)!low);
}

/* One address at two places, for good: others aren't told of it thousands of times. */
static void it_does_not_change_for_ever(void **state)
{
    unsigned before;
    (void)state;
    world(3);
    heard(0, shared);
    pass(VI_SEC);
    before = h[0].sent + h[1].sent;
    for (unsigned i = 0; i < 100; i++) {
        heard(i % 2, shared);
        pass(100 * VI_MSEC);
    }
    assert_true(turn_at(0, shared) + turn_at(1, shared) <= 20);
    assert_true(h[0].sent + h[1].sent < before + 300);
}

/* A guest leaves with what is behind it. What is still here speaks, or is found again. */
static void what_left_with_a_guest_is_forgotten(void **state)
{
    (void)state;
    world(3);
    local(0, mac1, 1, true);
    heard(0, box);
    heard(0, shared);
    pass(40 * VI_SEC);
    all_find(box, 0);
    local(0, mac1, 1, false);
    settle();
    assert_int_equal(where(0, box), 0); /* for a moment */
    heard(0, shared);
    pass(500 * VI_MSEC);
    all_find(box, -1);
    all_find(shared, 0);
    heard(1, box);
    pass(200 * VI_MSEC);
    all_find(box, 1);
}

static void cut_messages_change_nothing(void **state)
{
    uint8_t m[64];
    struct vi_writer w;
    (void)state;
    world(2);
    vi_writer_init(&w, m, sizeof m);
    vi_write_array(&w, 3);
    vi_write_uint(&w, 9);
    vi_write_id(&w, &env);
    vi_write_array(&w, 2);
    vi_write_bin(&w, shared, 6);
    vi_write_uint(&w, 7);
    for (size_t len = 0; len < w.len; len++)
        say(1, &h[0].id, m, len);
    m[w.len] = 0;
    say(1, &h[0].id, m, w.len + 1);
    pass(VI_SEC);
    assert_int_equal(where(1, shared), -1);
    say(1, &h[0].id, m, w.len);
    pass(50 * VI_MSEC);
    assert_int_equal(where(1, shared), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_last_one_has_it_at_once, tear_down),
        cmocka_unit_test_teardown(a_late_message_changes_nothing, tear_down),
        cmocka_unit_test_teardown(two_at_the_same_time, tear_down),
        cmocka_unit_test_teardown(it_does_not_change_for_ever, tear_down),
        cmocka_unit_test_teardown(what_left_with_a_guest_is_forgotten, tear_down),
        cmocka_unit_test_teardown(cut_messages_change_nothing, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
