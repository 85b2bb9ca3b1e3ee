/* Which of a host's addresses the others are told: not a VPN's, and not that of Docker's bridge. */
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "peer/daemon/net/interfaces.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

#define UP (IFF_UP | IFF_RUNNING)

static void test_rank(void **unused)
{
    char root[] = "/tmp/violin-interfaces-XXXXXX";
    (void)unused;
    assert_non_null(mkdtemp(root));
    folder_put(root, "eth0/device/", NULL);
    folder_put(root, "veth1/", NULL);
    folder_put(root, "br0/brif/veth1", "");
    folder_put(root, "br0/brif/eth0", "");
    folder_put(root, "docker0/brif/veth1", "");
    folder_put(root, "bond0/lower_eth0", "");
    folder_put(root, "br1/brif/bond0", "");
    folder_put(root, "tun0/tun_flags", "0x1001\n");
    folder_put(root, "wg0/uevent", "DEVTYPE=wireguard\nINTERFACE=wg0\n");
    assert_int_equal(interface_rank(root, "eth0", UP), INTERFACE_OUTWARD);
    assert_int_equal(interface_rank(root, "br0", UP), INTERFACE_OUTWARD);
    assert_int_equal(interface_rank(root, "br1", UP), INTERFACE_OUTWARD);
    assert_int_equal(interface_rank(root, "docker0", UP), INTERFACE_INWARD);
    assert_int_equal(interface_rank(root, "docker0", IFF_UP), INTERFACE_DOWN);
    assert_int_equal(interface_rank(root, "tun0", UP), INTERFACE_INWARD);
    assert_int_equal(interface_rank(root, "wg0", UP), INTERFACE_INWARD);
    assert_int_equal(interface_rank(root, "ppp0", UP | IFF_POINTOPOINT), INTERFACE_INWARD);
    assert_int_equal(interface_rank(root, "vpn0", UP), INTERFACE_INWARD);
    assert_int_equal(interface_rank(root, "eth0", IFF_RUNNING), INTERFACE_NEVER);
    assert_int_equal(interface_rank(root, "lo", UP | IFF_LOOPBACK), INTERFACE_OUTWARD);
    assert_int_equal(interface_rank(root, "vi-1a2b3c4d", UP), INTERFACE_NEVER);
    folder_remove(root);
}

static struct mesh_addr ip(const char *text)
{
    struct mesh_addr a;
    assert_int_equal(mesh_addr_parse(&a, text), 0);
    a.port = 0;
    return a;
}

static void test_network(void **unused)
{
    struct interface_address a = {.addr = ip("10.77.20.1:1"), .prefix = 20};
    struct mesh_addr in = ip("10.77.31.9:1"), out = ip("10.77.32.9:1"), v6 = ip("[fd00::1]:1");
    (void)unused;
    assert_true(interface_on_link(&a, &in));
    assert_false(interface_on_link(&a, &out));
    assert_false(interface_on_link(&a, &v6));
    a = (struct interface_address){.addr = v6, .prefix = 128};
    assert_true(interface_on_link(&a, &v6));
}

/* What is chosen of the two addresses; each time something else is known. */
static void test_choice(void **unused)
{
    struct interface_address a[2] = {{.addr = ip("10.8.0.2:1"), .rank = INTERFACE_INWARD},
                                     {.addr = ip("10.77.0.1:1"), .rank = INTERFACE_OUTWARD}};
    struct mesh_addr none = {0}, vpn = a[0].addr, lan = a[1].addr, gone = ip("10.77.0.9:1");
    (void)unused;
    assert_null(interfaces_choose(a, 0, &none, &none));
    /* The VPN has the default route. */
    assert_ptr_equal(interfaces_choose(a, 2, &none, &vpn), &a[1]);
    assert_ptr_equal(interfaces_choose(a, 1, &none, &vpn), &a[0]);
    a[0].far = 5;
    assert_ptr_equal(interfaces_choose(a, 2, &lan, &vpn), &a[1]);
    assert_ptr_equal(interfaces_choose(a, 2, &gone, &vpn), &a[1]);
    /* The members are in the VPN: it is the hosts' network. */
    a[0].near = 2;
    assert_ptr_equal(interfaces_choose(a, 2, &lan, &lan), &a[0]);
    /* Members are in both networks: the address stays. */
    a[1].near = 1;
    assert_ptr_equal(interfaces_choose(a, 2, &lan, &lan), &a[1]);
    assert_ptr_equal(interfaces_choose(a, 2, &vpn, &lan), &a[0]);
    /* Its cable is pulled. */
    a[1].rank = INTERFACE_DOWN;
    assert_ptr_equal(interfaces_choose(a, 2, &lan, &lan), &a[0]);
    /* The system still has the routes to the members there, and none in the other network. */
    a[0].near = 0;
    assert_ptr_equal(interfaces_choose(a, 2, &lan, &lan), &a[0]);
    /* Two uplinks: the default route's. */
    a[0] = (struct interface_address){.addr = vpn, .rank = INTERFACE_OUTWARD};
    a[1] = (struct interface_address){.addr = lan, .rank = INTERFACE_OUTWARD};
    assert_ptr_equal(interfaces_choose(a, 2, &none, &lan), &a[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rank),
        cmocka_unit_test(test_network),
        cmocka_unit_test(test_choice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
