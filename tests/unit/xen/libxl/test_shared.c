/* Shared disks in libxl's configurations, on a host that has none of them. */
#include <stdlib.h>
#include <sys/stat.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

static struct backend lx;
static libxl_domain_config config;
static libxl_device_disk disk;
static struct hv_disk listed;
static struct obstacles found;

static int make_host(void **unused)
{
    (void)unused;

    memset(&lx, 0, sizeof lx);
    strcpy(lx.root, "/tmp/violin-shared-XXXXXX");
    libxl_domain_config_init(&config);
    libxl_device_disk_init(&disk);
    if (!mkdtemp(lx.root) || !(lx.images = images_new(NULL, 0)))
        return -1;
    folder_put(lx.root, "proc/mounts", "a / ext4 rw 0 0\nb /mnt/nfs nfs4 rw 0 0\n");
    return 0;
}

static int remove_host(void **unused)
{
    (void)unused;
    libxl_device_disk_dispose(&disk);
    images_free(lx.images);
    folder_remove(lx.root);
    return 0;
}

static void set_disk(const char *path, const char *script, libxl_disk_format format)
{
    libxl_device_disk_dispose(&disk);
    libxl_device_disk_init(&disk);
    disk.pdev_path = strdup(path);
    disk.script = script ? strdup(script) : NULL;
    disk.vdev = strdup("xvda");
    disk.format = format;
    disk.readwrite = 1;
}

static bool is_shared(void)
{
    listed = (struct hv_disk){.vdev = "xvda", .readonly = !disk.readwrite};
    memset(&found, 0, sizeof found);
    bool is = backend_shared_read(&lx, &disk, &listed);
    assert_int_equal(backend_shared_judge(&lx, &config, &disk, &found), is);
    return is;
}

static void allow_what_is_asked(void)
{
    struct obstacle o;

    for (unsigned i = 0; obstacles_at(&found, i, &o); i++)
        assert_true(allowed_add(allowed_list_named(&lx.allowed, o.setting), o.value));
}

/* The destination refuses the disk until its root allows it, and then has the same lines. */
static void assert_built_alike(void)
{
    struct allowed both = lx.allowed;
    libxl_device_disk there;
    char why[160];

    libxl_device_disk_init(&there);
    if (disk.script)
        lx.allowed.disk_scripts.n = 0;
    else
        lx.allowed.disk_shared.n = 0;
    assert_int_equal(backend_shared_build(&lx, &listed, &there, why, sizeof why), VI_EREFUSED);

    lx.allowed = both;
    assert_int_equal(backend_shared_build(&lx, &listed, &there, why, sizeof why), 0);
    assert_string_equal(there.pdev_path, disk.pdev_path);
    assert_string_equal(there.script ? there.script : "", disk.script ? disk.script : "");
    assert_true(there.format == disk.format && there.readwrite == disk.readwrite);
    assert_int_equal(there.discard_enable.val, disk.discard_enable.val);
    libxl_device_disk_dispose(&there);
}

static void test_the_remedy_is_enough(void **unused)
{
    static const char *const disks[][3] = {
        {"/mnt/nfs/vm/a.img", NULL, "/mnt/nfs/vm"},
        {"/dev/drbd3", NULL, "/dev/drbd3"},
        {"mail", "block-drbd", "drbd:mail"},
        {"/dev/rbd/pool/a", NULL, "/dev/rbd/pool/a"},
        {"/dev/mapper/mpatha-part1", NULL, "/dev/mapper/mpatha-part1"}};
    (void)unused;

    for (size_t i = 0; i < ARRAY_SIZE(disks); i++) {
        set_disk(disks[i][0], disks[i][1], i ? LIBXL_DISK_FORMAT_RAW : LIBXL_DISK_FORMAT_QCOW2);
        if (i % 2)
            libxl_defbool_set(&disk.discard_enable, false);
        assert_true(is_shared() && listed.kind == HV_DISK_LOCAL);

        allow_what_is_asked();
        assert_string_equal(lx.allowed.disk_shared.at[i], disks[i][2]);
        assert_true(is_shared() && listed.kind == HV_DISK_SHARED && !obstacles_any(&found));
        assert_built_alike();
    }
}

static void test_what_root_names(void **unused)
{
    static const char *const shared[] = {"/dev/my-san/a", "/dev/mapper/my--san-a--b"};
    static const char *const others[] = {"/dev/my-san2/a", "/dev/mapper/my-san-a", "/srv/a.img",
                                         "/dev/mapper/violin-a"};
    (void)unused;

    assert_true(allowed_add(&lx.allowed.disk_shared, "/dev/my-san"));
    assert_true(allowed_add(&lx.allowed.disk_shared, "/dev/violin"));
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++) {
        set_disk(shared[i], NULL, LIBXL_DISK_FORMAT_RAW);
        assert_true(is_shared() && listed.kind == HV_DISK_SHARED);
    }
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        set_disk(others[i], NULL, LIBXL_DISK_FORMAT_RAW);
        assert_false(is_shared());
    }

    set_disk("/dev/my-san/a", "block-own", LIBXL_DISK_FORMAT_RAW);
    assert_false(is_shared());
    set_disk("/mnt/nfs/a.iso", NULL, LIBXL_DISK_FORMAT_RAW);
    disk.readwrite = 0;
    assert_false(is_shared());
}

static void assert_stays(const char *path, libxl_disk_format format, const char *says)
{
    set_disk(path, NULL, format);
    assert_true(is_shared());
    if (!strstr(found.text, says))
        fail_msg("`%s` lacks `%s`", found.text, says);
}

static void test_obstacles(void **unused)
{
    struct backend_dom *other = &lx.doms[lx.n_doms++];
    (void)unused;

    assert_true(allowed_add(&lx.allowed.disk_shared, "/mnt/nfs"));
    assert_stays("/mnt/nfs/a.vhd", LIBXL_DISK_FORMAT_VHD, "shared vhd file");
    assert_stays("/mnt/nfs/../a.img", LIBXL_DISK_FORMAT_RAW, "can't be sent");
    assert_stays("/dev/drbd0", LIBXL_DISK_FORMAT_QCOW2, "qcow2 on a shared device");
    assert_stays("rbd:pool/a", LIBXL_DISK_FORMAT_RAW, "rbd map");

    *other = (struct backend_dom){.uuid = {{1}}, .name = "twin", .st.n_disks = 1};
    other->st.disks[0] = (struct hv_disk){
        .kind = HV_DISK_SHARED, .readonly = true, .storage_id = "raw,,,/mnt/nfs/a.img"};
    assert_stays("/mnt/nfs/a.img", LIBXL_DISK_FORMAT_RAW, "is also a disk of twin");
    disk.readwrite = 0;
    assert_true(is_shared() && !obstacles_any(&found));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_remedy_is_enough, make_host, remove_host),
        cmocka_unit_test_setup_teardown(test_what_root_names, make_host, remove_host),
        cmocka_unit_test_setup_teardown(test_obstacles, make_host, remove_host)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
