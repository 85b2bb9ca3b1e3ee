/* Which disks are recognised as on shared storage, in a folder that looks like a host's root. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/unit.h"
#include "xen/libxl/storage.h"

static char root[] = "/tmp/violin-storage-XXXXXX";

/* `device NAME PLACE BELOW…` makes a block device. */
static const char host[] =
    "set -e; cd \"$HOST_ROOT\"; mkdir -p proc dev/vg sys/class/block\n"
    "printf '%s rw 0 0\\n' 'a / ext4' 'a /srv autofs' 'a /srv nfs4' 'a /srv/own xfs' "
    "'a /my\\040disks ocfs2' >proc/mounts\n"
    "device() { d=devices/$2/block/$1; mkdir -p sys/$d/slaves; touch dev/$1\n"
    "  ln -s ../../$d sys/class/block; shift 2; for s; do touch sys/$d/slaves/$s; done; }\n"
    "device sda pci0/ata1/host0/target0:0:0; device sdb platform/host3/session1/target3:0:0\n"
    "device sdc pci0/host4/rport-4:0-1/target4:0:0; device drbd0 virtual sda\n"
    "device dm-0 virtual sdb; device dm-1 virtual sda dm-0; device dm-2 virtual sda\n"
    "device dm-3 virtual dm-3; ln -s ../dm-1 dev/vg/far; ln -s ../dm-2 dev/vg/near";

static int make_host(void **unused)
{
    (void)unused;
    return !mkdtemp(root) || setenv("HOST_ROOT", root, 1) || system(host);
}

static int remove_host(void **unused)
{
    (void)unused;
    return system("rm -r \"$HOST_ROOT\"");
}

static void test_shared(void **unused)
{
    static const char *const disks[][2] = {
        {"/srv/a.img", "NFS"},    {"/srv/owner/a.img", "NFS"},   {"/my disks/a.img", "OCFS2"},
        {"/dev/sdb", "iSCSI"},    {"/dev/sdc", "Fibre Channel"}, {"/dev/drbd0", "DRBD"},
        {"/dev/vg/far", "iSCSI"}, {"rbd:pool/a", "Ceph"},
    };
    (void)unused;
    for (unsigned i = 0; i < sizeof disks / sizeof *disks; i++) {
        const char *name = storage_shared(root, disks[i][0]);
        assert_string_equal(name ? name : disks[i][0], disks[i][1]);
    }
}

static void test_not_shared(void **unused)
{
    static const char *const disks[] = {
        "",         "a.img",        "/a.img",    "/srv2/a.img", "/srv/own/a.img",
        "/dev/sda", "/dev/vg/near", "/dev/dm-3", "/dev/none",   "/dev/"};
    (void)unused;
    for (unsigned i = 0; i < sizeof disks / sizeof *disks; i++)
        if (storage_shared(root, disks[i]))
            fail_msg("`%s` is taken for shared", disks[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_shared),
                                       cmocka_unit_test(test_not_shared)};
    return cmocka_run_group_tests(tests, make_host, remove_host);
}
