/* Which bridge a network card is on, and which bridge and script it gets on another host. */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

static void is_on(const char *bridge, const char *script, const char *expected)
{
    struct backend_static st = {0};
    libxl_device_nic nic = {.bridge = (char *)(uintptr_t)bridge,
                            .script = (char *)(uintptr_t)script};
    libxl_domain_config c = {.nics = &nic, .num_nics = 1};
    memset(&st, 0, sizeof st);
    backend_nics_read(&c, &st);
    assert_string_equal(st.vifs[0].bridge, expected);
}

static void test_read(void **unused)
{
    (void)unused;
    is_on(NULL, NULL, "xenbr0");
    is_on("ovsbr0.102", "vif-openvswitch", "ovsbr0.102");
    is_on("long-bridge0.1021", "vif-openvswitch", "long-bridge0.1~");
    is_on("xenbr0", "vif-route", "");
    is_on(NULL, "/etc/xen/scripts/vif-nat", "");
}

static void gets(const char *had, const char *chosen, bool ovs, const char *bridge,
                 const char *script)
{
    static struct backend lx;
    struct hv_description d = {.n_vifs = 1, .vifs = {{.environment = {{0xab}}, .ovs = ovs}}};
    libxl_device_nic nic = {.script = had ? strdup(had) : NULL};
    libxl_domain_config c = {.nics = &nic, .num_nics = 1};
    char why[200];
    strcpy(d.vifs[0].bridge, chosen);
    assert_int_equal(backend_nics_build(&lx, &d, &c, BACKEND_CREATE, why, sizeof why), 0);
    assert_string_equal(nic.bridge, bridge);
    assert_string_equal(nic.script ? nic.script : "", script);
    free(nic.bridge);
    free(nic.script);
}

static void test_build(void **unused)
{
    (void)unused;
    gets(NULL, "", false, "vi-ab000000", "");
    gets("vif-openvswitch", "", false, "vi-ab000000", "");
    gets("vif-openvswitch", "br0", false, "br0", "");
    gets(NULL, "ovsbr0.102", true, "ovsbr0.102", "vif-openvswitch");
    gets("vif-own", "ovsbr0", true, "ovsbr0", "vif-own");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_read), cmocka_unit_test(test_build)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
