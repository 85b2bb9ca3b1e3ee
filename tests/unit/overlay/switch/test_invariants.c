/* Each statement about the switch core's state, broken by hand. */
#include "tests/unit/overlay/switch/switch_world.h"

#include "overlay/switch/internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/gossip/breakage.h"

static struct vi_id env2; /* differs from env in its first byte */

static const char *broken(void)
{
    return switch_broken(h[0].s);
}

static void address(uint8_t last)
{
    struct switch_event ev = {.kind = SWITCH_EV_ADDRESS, .env = env, .ip = {10}};

    memcpy(ev.mac, mac1, sizeof ev.mac);
    ev.ip[IP_BYTES - 1] = last;
    switch_step(h[0].s, now, &ev);
}

/* Host 0 has mac1 with two addresses and has learned 3; host 1 has mac2 and has learned 4. */
static struct senv *full_world(void)
{
    struct switch_event open = {.kind = SWITCH_EV_ENV, .on = true};

    world(HOSTS);
    env2 = env;
    env2.b[0] = 1;
    open.env = env2;
    switch_step(h[0].s, now, &open);
    local(0, mac1, 1, true);
    guest.b[0]++;
    local(1, mac2, 1, true);
    address(1);
    address(2);
    heard(0, (uint8_t[6]){0, 0x16, 0x3e, 0, 0, 3});
    heard(1, (uint8_t[6]){0, 0x16, 0x3e, 0, 0, 4});
    pass(VI_SEC);
    return switch_env(h[0].s, &env);
}

static void each_statement_fails(void **state)
{
    static const uint8_t mac5[6] = {0, 0x16, 0x3e, 0, 0, 5};
    struct senv *e = full_world();
    struct stated *gone = switch_find_stated(e, mac5, true);
    struct switch_event nothing = {.kind = SWITCH_EV_PEER_UP};

    (void)state;
    assert_true(e->n_local == 1 && e->n_own == 1 && e->n_learned == 1 && gone->gone);
    gone->peer = h[0].id;
    e->disputes[0].used = true; /* of the MAC and the host that are all zeros, as the next one is */
    for (unsigned i = 0; i <= SWITCH_CHAIN; i++) {
        e->kept[i].used = i < SWITCH_CHAIN;
        e->kept[i].t.env = e->id;
    }
    e->n_kept = SWITCH_CHAIN + 1;
    e->others[1].peer = e->others[0].peer;
    e->others[1].peer.b[0]++;
    switch_changed(h[0].s, e);
    switch_step(h[0].s, now, &nothing);

    const struct breakage all[] = {
        {"the next tick is later than statements are to be repeated", SET(h[0].s->next, VI_NEVER)},
        {"more than one table waits, or too many effects",
         SET(h[0].s->effects.ring.count, EFFECTS + 1)},
        {"an environment has more hosts or MACs than it may", SET(e->n_others, SWITCH_PEERS + 1)},
        {"an environment is open twice", SET(switch_env(h[0].s, &env2)->id.b[0], env.b[0])},
        {"an environment's counter is beyond the core's", SET(h[0].s->counter, 0)},
        {"a host takes part twice, or this one is its own partner",
         SET(e->others[1].peer.b[0], e->others[0].peer.b[0])},
        {"the data path's table isn't what the switch knows",
         SET(e->table->n_peers, e->n_others - 1)},
        {"a host acknowledged a statement that was never made",
         SET(e->others[0].acked, e->counter + 1)},
        {"a host known by a transfer only is kept too long", SET(e->others[0].until, VI_NEVER - 1)},
        {"a MAC is in two places", SET(e->own[0].mac[5], 1)},
        {"a MAC is in two places", SET(e->learned[0].mac[5], 2)},
        {"a MAC is in two places", SET(e->local[0].mac[5], 2)},
        {"a MAC that others state has two entries", SET(gone->mac[5], 2)},
        {"another host's MAC is said to be here", SET(gone->gone, false)},
        {"a guest's MAC has an address twice, or too many",
         SET(e->local[0].says.ip[1][IP_BYTES - 1], 1)},
        {"a guest's MAC has an address twice, or too many",
         SET(e->local[0].says.n, SWITCH_MAC_IPS + 1)},
        {"too many transfers of a guest are kept, or another environment's",
         SET(e->kept[SWITCH_CHAIN].used, true)},
        {"too many transfers of a guest are kept, or another environment's",
         SET(e->kept[0].t.env.b[3], 0)},
        {"a conflict is shown twice", SET(e->disputes[1].used, true)},
    };
    break_each(all, sizeof all / sizeof all[0], broken);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(each_statement_fails, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
