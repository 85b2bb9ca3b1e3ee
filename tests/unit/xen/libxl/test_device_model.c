/* Which HVM guests can't migrate because their device model is restricted. */
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

static bool stays(const char *vdev, bool cdrom, bool ahci, const char *restricted)
{
    char name[8], why[160] = "";
    libxl_device_disk k = {.vdev = name, .is_cdrom = cdrom};
    libxl_domain_config c = {.disks = &k, .num_disks = vdev != NULL};
    bool is;

    libxl_defbool_unset(&c.b_info.dm_restrict);
    if (restricted[0])
        libxl_defbool_set(&c.b_info.dm_restrict, restricted[0] == 'y');
    c.b_info.u.hvm.hdtype = ahci ? LIBXL_HDTYPE_AHCI : LIBXL_HDTYPE_IDE;
    snprintf(name, sizeof name, "%s", vdev ? vdev : "");
    is = backend_dm_stays(&c, why, sizeof why);
    if (is)
        assert_non_null(strstr(why, name));
    return is;
}

static void test_restricted(void **unused)
{
    static const struct {
        const char *vdev;
        bool cdrom, ide, ahci; /* is it emulated by each controller? */
    } disks[] = {
        {"xvda", false, true, true}, {"xvdd", false, true, true},   {"xvde", false, false, true},
        {"hdb", false, true, true},  {"xvdg", false, false, false}, {"xvdaa", false, false, false},
        {"sda", false, true, true},  {"sdab", false, true, true},   {"xvdz", true, true, true},
        {"c0d0", false, true, true}, {"xvde1", false, false, true},
    };
    (void)unused;
    for (unsigned i = 0; i < sizeof disks / sizeof *disks; i++) {
        assert_int_equal(stays(disks[i].vdev, disks[i].cdrom, false, "yes"), disks[i].ide);
        assert_int_equal(stays(disks[i].vdev, disks[i].cdrom, true, "yes"), disks[i].ahci);
        assert_false(stays(disks[i].vdev, disks[i].cdrom, false, "no"));
        assert_false(stays(disks[i].vdev, disks[i].cdrom, false, ""));
    }
    assert_false(stays(NULL, false, false, "yes"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_restricted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
