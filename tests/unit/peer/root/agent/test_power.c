/* Which commands an agent runs for hosts that sleep, and which card it arms. The agents need root,
 * and are skipped without. */
#include "peer/root/agent/card.h"
#include "peer/common/config/config.h"
#include "tests/unit/peer/root/agent/agent_world.h"

/* host NULL: this one shall sleep. */
static int power(struct host *h, const char *host)
{
    struct result r = {.done = false};
    return ASK(r, host ? agent_power_on(h->client, host, on_done, &r)
                       : agent_power_off(h->client, on_done, &r));
}

static void only_configured_commands_run(void **state)
{
    static const char *const bad[] = {"", "a b", "a;b", "$a", "-a", "..", "a/b", "*"};
    (void)state;
    assert_int_equal(power(&hosts[0], NULL), VI_EREFUSED);
    assert_int_equal(power(&hosts[0], "north"), VI_EREFUSED);
    assert_int_equal(power(&hosts[1], "north"), 0);
    assert_int_equal(power(&hosts[1], "south"), VI_EIO);
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(power(&hosts[1], bad[i]), VI_EPROTO);
}

static void any_guest_keeps_the_host_on(void **state)
{
    char answer[80];
    (void)state;
    assert_int_equal(power(&hosts[1], NULL), 0);
    sim(&hosts[1],
        "create name=own uuid=" UUID
        " memory=64 maxmem=64 vcpus=1 mac=00:16:3e:00:00:02 bridge=xenbr0 cpu=0 used=1 dirty=0",
        answer, sizeof answer);
    assert_int_equal(power(&hosts[1], NULL), VI_ESTATE);
}

static int parse(struct config *c, const char *text)
{
    char why[300];
    return config_parse(c, text, strlen(text), "test", why, sizeof why);
}

/* This only reads settings; no agent gets them. */
static void only_xen_hosts_have_defaults(void **state)
{
    struct config c;
    uint8_t mac[6];
    (void)state;
    assert_int_equal(parse(&c, "sleep = poweroff\nhypervisor = simulated"), 0);
    assert_false(config_power_off(&c) || config_arms_card(&c));
    assert_int_equal(parse(&c, "power-off = true"), 0);
    assert_false(config_power_off(&c) || config_arms_card(&c));
    assert_int_equal(parse(&c, "sleep = suspend"), 0);
    assert_true(strstr(config_power_off(&c), " suspend") && config_arms_card(&c));
    assert_int_equal(parse(&c, "wake-on-lan = 3C-EC-EF-01-02-0b"), 0);
    assert_true(config_wake_mac(&c, mac) && mac[0] == 0x3c && mac[5] == 11);
    assert_int_equal(parse(&c, "wake-on-lan = off"), 0);
    assert_int_equal(parse(&c, "wake-on-lan = 3c:ec:ef:01:02"), VI_EINVAL);
    assert_int_equal(parse(&c, "wake-on-lan = ff:ff:ff:ff:ff:ff"), VI_EINVAL);
}

static bool only_eno2(const char *name, uint8_t mac[6])
{
    mac[5] = 2;
    return !strcmp(name, "eno2");
}

static void the_card_is_found_below_bridge_and_bond(void **state)
{
    uint8_t mac[6];
    (void)state;
    assert_int_equal(command("cd %s && mkdir -p xenbr0/lower_vif1.0 xenbr0/lower_bond0 "
                             "bond0/lower_eno1 bond0/lower_eno2 ring/lower_ring ring/upper_eno2",
                             base),
                     0);
    assert_true(agent_card_find(base, "xenbr0", only_eno2, mac));
    assert_false(agent_card_find(base, "ring", only_eno2, mac));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_configured_commands_run),
        cmocka_unit_test(any_guest_keeps_the_host_on),
        cmocka_unit_test(only_xen_hosts_have_defaults),
        cmocka_unit_test(the_card_is_found_below_bridge_and_bond),
    };
    hosts[1].power_off = "true";
    hosts[1].power_on = "test $VIOLIN_HOST = north";
    if (geteuid() == 0)
        return cmocka_run_group_tests(tests, setup, teardown);
    printf("test_power needs root: skipped\n");
    return 0;
}
