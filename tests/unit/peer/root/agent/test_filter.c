/* Which command lets guests' frames pass the host's packet filter, for the filters that people
 * have. tests/net/test_meddling.py shows that such a command helps. */
#include <stdio.h>
#include <sched.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/root/agent/bridges/filter.h"
#include "tests/unit/unit.h"

#define BRIDGE "vi-11223344"
#define CALLS  "/proc/sys/net/bridge/bridge-nf-call-iptables"

static const struct {
    const char *rules, *remedy, *also; /* also: if the program iptables is installed */
    bool ipv6;
} filters[] = {
    {"table ip filter { chain DOCKER-USER { }; chain FORWARD { type filter hook forward priority "
     "0; "
     "policy drop; jump DOCKER-USER; }; }",
     "nft insert rule ip filter DOCKER-USER iifname \"vi-*\" oifname \"vi-*\" accept",
     "iptables -I DOCKER-USER -i vi-+ -o vi-+ -j ACCEPT", false},
    {"table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }",
     "nft insert rule ip filter FORWARD iifname \"vi-*\" oifname \"vi-*\" accept",
     "iptables -I FORWARD -i vi-+ -o vi-+ -j ACCEPT", false},
    {"table inet firewalld { chain filter_FORWARD { type filter hook forward priority 10; reject; "
     "}; }",
     "firewall-cmd --permanent --zone=trusted --add-interface=vi-+; firewall-cmd --reload", "",
     false},
    {"table inet firewalld { chain filter_FORWARD { type filter hook forward priority 10; reject; "
     "}; }",
     "firewall-cmd --permanent --zone=trusted --add-interface=vi-+; sed -i '/^IPv6_rpf/s/=.*/=no/' "
     "/etc/firewalld/firewalld.conf; firewall-cmd --reload",
     "", true},
    {"table inet own { chain f { type filter hook forward priority 0; drop; }; }",
     "nft insert rule inet own f iifname \"vi-*\" oifname \"vi-*\" accept", "", false},
    {"table ip own { chain f { type nat hook prerouting priority 0; }; }",
     "sysctl net.bridge.bridge-nf-call-iptables=0", "", false},
};

static void remedy_fits_the_filter(void **state)
{
    char command[400], out[155]; /* as much as a warning has room for */
    (void)state;
    assert_false(agent_filter_sees(BRIDGE));
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++) {
        snprintf(command, sizeof command, "nft '%s'", filters[i].rules);
        assert_int_equal(system(command), 0);
        assert_true(agent_filter_sees(BRIDGE));
        agent_filter_remedy(BRIDGE, true, filters[i].ipv6, out, sizeof out);
        if (strcmp(out, filters[i].also) != 0)
            assert_string_equal(out, filters[i].remedy);
        assert_int_equal(system("nft flush ruleset"), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(remedy_fits_the_filter)};
    if (geteuid() != 0 || unshare(CLONE_NEWNET) || access(CALLS, R_OK) ||
        system("echo 1 >" CALLS) != 0) {
        printf("test_filter needs root and br_netfilter: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
