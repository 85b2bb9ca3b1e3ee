/* What libxl would refuse is found before a start, and nothing else is. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "peer/base/text.h"
#include "tests/unit/unit.h"
#include "xen/libxl/cfg/cfg.h"
#include "xen/start_rules.h"

static struct cfg_guest guest;
static struct start_fault fault;

static bool holds(const char *type, const char *more)
{
    struct objections found = {.n = 0};
    char text[XL_FILE_SIZE];

    snprintf(text, sizeof text, "name='a'; type='%s'; memory=64; %s", type, more);
    if (!cfg_read(&guest, text, 4, &found))
        fail_msg("%s: %s", more, found.refusal);
    return start_rules_hold(&guest.is, &fault);
}

static void each_rule_refuses_only_its_fault(void **unused)
{
    static const struct {
        const char *type, *bad, *good, *setting;
    } rules[] = {
        {"pv", "disk=['/a,,vdb']", "disk=['/a,,xvdb']", "disk"},
        {"pv", "disk=['/a,,hde']", "disk=['/a,,hdd63']", "disk"},
        {"pv", "disk=['/a,,sda16']", "disk=['/a,,sdp15']", "disk"},
        {"pv", "disk=['/a,,xvda01']", "disk=['/a,,xvdaa255']", "disk"},
        {"pv", "disk=['/a,,xvdb2','/b,,d1p2']", "disk=['/a,,xvda2','/b,,xvda1']", "disk"},
        {"hvm", "disk=['/a,,xvda','/b,,hda']", "disk=['/a,,xvda','/b,,sda']", "disk"},
        {"hvm", "disk=['/a,,xvdc','/b,,hdc,cdrom']", "disk=['/a,,xvdc','/b,,hdd,cdrom']", "disk"},
        {"hvm", "disk=['/a,,xvde,cdrom']", "disk=['/a,,xvdf,cdrom']", "disk"},
        {"hvm", "disk=['/a,,xvdd,r']", "disk=['/a,,xvde,r']", "disk"},
        {"hvm", "hdtype='ahci'; disk=['/a,,xvdf,r']", "hdtype='ahci'; disk=['/a,,xvdg,r']", "disk"},
        {"pvh", "vif=['type=ioemu']", "vif=['type=vif']", "vif"},
        {"pvh", "vif=['devid=1','devid=1']", "vif=['devid=1','']", "vif"},
        {"pvh", "vif=['vifname=vm-a','vifname=vm-a']", "vif=['vifname=vm-a','vifname=vm-b']",
         "vif"},
        {"hvm", "videoram=4", "videoram=4; vga='none'", "videoram"},
        {"hvm", "videoram=8; vga='stdvga'", "videoram=8", "videoram"},
        {"hvm", "videoram=64", "videoram=32", "memory"},
        {"hvm", "usbversion=2; usbdevice=['tablet']", "usbversion=2; usb=0", "usbversion"},
        {"hvm", "boot='cdc'", "boot='dc'", "boot"},
        {"hvm", "mmio_hole=128", "mmio_hole=256", "mmio_hole"},
        {"hvm", "viridian=['freq']", "viridian=['base','freq']", "viridian"},
        {"hvm", "viridian=['defaults','!base']", "viridian=['defaults','!freq']", "viridian"},
        {"hvm", "nestedhvm=1; altp2m='mixed'", "nestedhvm=0; altp2m='mixed'", "nestedhvm"},
        {"pvh", "nestedhvm=1; hap=0", "nestedhvm=1", "nestedhvm"},
        {"pv", "max_grant_frames=0", "max_grant_frames=1", "max_grant_frames"},
        {"pv", "bootloader='pygrub'", "bootloader='pygrub'; disk=['/a,,xvda']", "bootloader"}};

    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
        if (holds(rules[i].type, rules[i].bad))
            fail_msg("accepted: %s", rules[i].bad);
        assert_string_equal(fault.setting, rules[i].setting);
        if (!holds(rules[i].type, rules[i].good))
            fail_msg("%s: %s", rules[i].good, fault.text);
    }
}

static void a_new_interface_comes_after_a_gap(void **unused)
{
    (void)unused;
    assert_true(holds("pvh", "vif=['devid=1','','']"));
    assert_int_equal(start_devid_of(&guest.is, 0), 1);
    assert_int_equal(start_devid_of(&guest.is, 1), 3);
    assert_int_equal(start_devid_of(&guest.is, 2), 2);
}

static void no_two_interfaces_get_one_devid(void **unused)
{
    struct vi_rng rng;

    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        struct hv_description d = {.n_vifs = 1 + (unsigned)vi_rng_below(&rng, HV_VIFS_MAX)};
        uint64_t taken = 0;

        for (unsigned i = 0; i < d.n_vifs; i++)
            if (vi_rng_below(&rng, 2))
                vi_text_add(d.options, sizeof d.options, "vif%u.devid=%u\n", i,
                            (unsigned)vi_rng_below(&rng, round % 2 ? 64 : 10));
        for (unsigned i = 0; start_rules_hold(&d, &fault) && i < d.n_vifs; i++) {
            unsigned devid = start_devid_of(&d, i);

            assert_true(devid < 64 && !(taken >> devid & 1));
            taken |= UINT64_C(1) << devid;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_rule_refuses_only_its_fault),
                                       cmocka_unit_test(a_new_interface_comes_after_a_gap),
                                       cmocka_unit_test(no_two_interfaces_get_one_devid)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
