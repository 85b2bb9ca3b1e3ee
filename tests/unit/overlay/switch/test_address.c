/* The addresses that guests say they have: two hosts wired together. */
#include "tests/unit/overlay/switch/switch_world.h"

static void ip_of(uint8_t out[IP_BYTES], uint8_t last)
{
    memset(out, 0, IP_BYTES);
    out[10] = out[11] = 0xff;
    out[12] = 10;
    out[15] = last;
}

static void says(unsigned i, uint8_t last)
{
    struct switch_event ev = {.kind = SWITCH_EV_ADDRESS, .env = env, .guest = guest};
    memcpy(ev.mac, mac1, 6);
    ip_of(ev.ip, last);
    switch_step(h[i].s, now, &ev);
}

/* Does i's table have this address? 0: no; 1: of a guest here; 2: of one there. */
static int has(unsigned i, uint8_t last)
{
    uint8_t ip[IP_BYTES];
    const struct switch_ip *p;
    ip_of(ip, last);
    p = h[i].table && h[i].table->envs[0] ? switch_table_find_ip(h[i].table->envs[0], ip) : NULL;
    return p ? p->local ? 1 : 2 : 0;
}

static int set_up(void **state)
{
    (void)state;
    world(2);
    starts_again(0); /* so that it counts from more than host 1 */
    participants(0, 1, &h[1].id);
    local(0, mac1, 1, true);
    settle();
    return 0;
}

static void told(void **state)
{
    struct switch_place p;
    unsigned pos = 0;
    (void)state;
    says(0, 1);
    pass(VI_SEC);
    assert_int_equal(has(0, 1), 1);
    assert_int_equal(has(1, 1), 2);
    assert_int_equal(has(1, 2), 0);
    assert_true(switch_place_next(h[1].s, &env, &pos, &p));
    assert_int_equal(p.n_ips, 1);
    assert_int_equal(p.ips[0][15], 1);
    local(0, mac1, 1, false); /* the guest is gone */
    settle();
    assert_int_equal(has(1, 1), 0);
}

static void told_again_when_lost(void **state)
{
    (void)state;
    h[1].deaf = true;
    says(0, 1);
    pass(VI_SEC);
    assert_int_equal(has(1, 1), 0);
    h[1].deaf = false;
    pass(12 * VI_SEC);
    assert_int_equal(has(1, 1), 2);
}

static void oldest_makes_room(void **state)
{
    (void)state;
    for (uint8_t i = 1; i <= SWITCH_MAC_IPS + 1; i++) {
        says(0, i);
        pass(VI_SEC);
    }
    assert_int_equal(has(1, 1), 0);
    for (uint8_t i = 2; i <= SWITCH_MAC_IPS + 1; i++)
        assert_int_equal(has(1, i), 2);
}

static void forgotten_when_silent(void **state)
{
    (void)state;
    says(0, 1);
    says(0, 2);
    pass(15 * 60 * VI_SEC);
    says(0, 2);
    pass(10 * 60 * VI_SEC);
    assert_int_equal(has(0, 1), 0);
    assert_int_equal(has(1, 1), 0);
    assert_int_equal(has(0, 2), 1);
    assert_int_equal(has(1, 2), 2);
}

static void kept_with_another_epoch(void **state)
{
    (void)state;
    says(0, 1);
    pass(VI_SEC);
    local(0, mac1, 2, true);
    settle();
    assert_int_equal(has(0, 1), 1);
}

static void moves_with_its_guest(void **state)
{
    uint8_t b[TRANSFER_MAX];
    size_t n = transfer(0, 1, 0, 2, b);
    (void)state;
    says(0, 1);
    pass(VI_SEC);
    given(0, b, n);
    assert_int_equal(has(0, 1), 1);
    settle();
    assert_int_equal(has(0, 1), 2); /* at once, and nobody has said anything since */
    activate(1, b, n);
    settle();
    assert_int_equal(has(1, 1), 1);
    assert_int_equal(has(0, 1), 2);
    says(1, 2); /* the new host counts for itself, from less than the old one */
    pass(VI_SEC);
    assert_int_equal(has(0, 2), 2);
}

static size_t forged(uint8_t *out, size_t cap, const uint8_t m[6], size_t bytes)
{
    uint8_t ips[SWITCH_MAC_IPS * IP_BYTES + 16] = {0};
    struct vi_writer w;
    vi_writer_init(&w, out, cap);
    vi_write_array(&w, 4);
    vi_write_uint(&w, 5);
    vi_write_id(&w, &env);
    vi_write_uint(&w, UINT64_MAX);
    vi_write_array(&w, 2);
    vi_write_bin(&w, m, 6);
    ip_of(ips, 66);
    vi_write_bin(&w, ips, bytes);
    return w.len;
}

static void only_of_what_it_states(void **state)
{
    const uint8_t unstated[6] = {2, 0, 0, 0, 0, 7};
    uint8_t b[400];
    size_t n;
    (void)state;
    say(1, &h[0].id, b, forged(b, sizeof b, unstated, IP_BYTES));
    say(0, &h[1].id, b, forged(b, sizeof b, mac1, IP_BYTES)); /* of a guest of the receiver's own */
    say(1, &h[0].id, b, forged(b, sizeof b, mac1, IP_BYTES - 1));
    say(1, &h[0].id, b, forged(b, sizeof b, mac1, (SWITCH_MAC_IPS + 1) * IP_BYTES));
    n = forged(b, sizeof b, mac1, IP_BYTES);
    for (size_t i = 0; i < n; i++)
        say(1, &h[0].id, b, i);
    pass(VI_SEC);
    assert_int_equal(has(1, 66), 0);
    assert_int_equal(has(0, 66), 0);
    say(1, &h[0].id, b, n);
    pass(VI_SEC);
    assert_int_equal(has(1, 66), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(told, set_up, tear_down),
        cmocka_unit_test_setup_teardown(told_again_when_lost, set_up, tear_down),
        cmocka_unit_test_setup_teardown(oldest_makes_room, set_up, tear_down),
        cmocka_unit_test_setup_teardown(forgotten_when_silent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(kept_with_another_epoch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(moves_with_its_guest, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_of_what_it_states, set_up, tear_down),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
