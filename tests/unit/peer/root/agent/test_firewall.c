/* The firewall chain that keeps guests from their host's own addresses, tested in a network
 * namespace of its own. tests/net/test_isolation.py shows that nothing passes it. */
#include <stdio.h>
#include <net/if.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/root/agent/bridges/firewall.h"
#include "peer/root/agent/bridges/tap.h"
#include "tests/unit/unit.h"

#define BRIDGE "vi-11223344"

static char why[200];

static int bridge_there(void **state)
{
    (void)state;
    return agent_bridge_open(BRIDGE, 1400, why, sizeof why);
}

static int bridge_gone(void **state)
{
    (void)state;
    return agent_bridge_remove(BRIDGE, why, sizeof why);
}

static void stands_once_set(void **state)
{
    (void)state;
    assert_false(agent_guard_stands(BRIDGE));
    why[0] = '\0';
    for (int i = 0; i < 3; i++) { /* again, which replaces the previous one */
        assert_int_equal(agent_guard_set(BRIDGE, why, sizeof why), 0);
        assert_true(agent_guard_stands(BRIDGE));
    }
    assert_string_equal(why, "");
    assert_false(agent_guard_stands("vi-55667788"));
    assert_int_equal(system("nft 'add chain netdev " BRIDGE " to-host { policy accept; }'"), 0);
    assert_false(agent_guard_stands(BRIDGE)); /* the chain exists, but accepts everything */
    agent_guard_remove(BRIDGE);
    assert_false(agent_guard_stands(BRIDGE));
    agent_guard_remove(BRIDGE); /* none: nothing */
}

/* If somebody removes a bridge, a table without a device stays behind. The next bridge of the same
 * name must be guarded nevertheless. */
static void goes_with_its_bridge(void **state)
{
    (void)state;
    assert_int_equal(agent_guard_set(BRIDGE, why, sizeof why), 0);
    assert_int_equal(bridge_gone(NULL), 0);
    assert_int_equal(if_nametoindex(BRIDGE), 0);
    assert_false(agent_guard_stands(BRIDGE));
    assert_int_equal(bridge_there(NULL), 0);
    assert_int_equal(agent_guard_set(BRIDGE, why, sizeof why), 0);
    assert_int_equal(system("ip link del " BRIDGE), 0);
    assert_int_equal(bridge_there(NULL), 0);
    assert_int_equal(agent_guard_set(BRIDGE, why, sizeof why), 0);
    assert_true(agent_guard_stands(BRIDGE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(stands_once_set, bridge_there, bridge_gone),
        cmocka_unit_test_setup_teardown(goes_with_its_bridge, bridge_there, bridge_gone),
    };
    if (geteuid() != 0 || unshare(CLONE_NEWNET)) {
        printf("test_peer_agent_guard needs root: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
