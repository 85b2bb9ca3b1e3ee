/* Guests as operators have them: what keeps them, and what the destination makes of how they boot
 * and of their consoles. */
#include <unistd.h>

#include "tests/unit/unit.h"
#include "tests/unit/xen/libxl/two_hosts.h"

#define KERNEL "'kernel':'/boot/vmlinuz','ramdisk':'/boot/initrd.img',"
#define PV     "'type.pv':{}"

struct world {
    struct two_hosts *t;
    libxl_domain_config c;
    libxl_domain_build_info *there;
    struct backend_static st;
};

static int set_up(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    w->t = two_hosts_open();
    w->there = &w->t->op.config.b_info;
    libxl_domain_config_init(&w->c);
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;
    libxl_domain_config_dispose(&w->c);
    two_hosts_close(w->t);
    free(w);
    return 0;
}

/* JSON with ' for ". */
static void start(struct world *w, const char *type, const char *b_info, const char *rest)
{
    char json[4096];
    snprintf(json, sizeof json,
             "{'c_info':{'type':'%s','name':'g'},'b_info':{'max_vcpus':1,'max_memkb':262144,"
             "'target_memkb':262144,'cmdline':'root=/dev/xvda2',%s},'nics':[{'bridge':'br0'}]%s}",
             type, b_info, rest);
    for (char *c = json; *c; c++)
        *c = *c == '\'' ? '"' : *c;
    libxl_domain_config_dispose(&w->c);
    libxl_domain_config_init(&w->c);
    assert_int_equal(libxl_domain_config_from_json(w->t->from->ctx, &w->c, json), 0);
    start_guest(w->t, &w->c);
}

static void moves(struct world *w)
{
    if (!allow_all(w->t, &w->c) || !offer(w->t, &w->c))
        fail_msg("%s", w->t->reasons);
}

static void says(const struct world *w, const char *words)
{
    if (!strstr(w->t->reasons, words))
        fail_msg("`%s` isn't in: %s", words, w->t->reasons);
}

static void is_refused_there(struct world *w, const char *words)
{
    assert_false(offer(w->t, &w->c));
    says(w, words);
}

static void test_all_at_once(void **state)
{
    struct world *w = *state;
    start(w, "pv",
          "'bootloader':'/opt/loader','disable_migrate':'True','type.pv':{'e820_host':'True'}",
          ",'pcidevs':[{'bus':1}],'vtpms':[{'devid':0}],"
          "'disks':[{'pdev_path':'/dev/sr0','vdev':'xvdd','format':'raw','is_cdrom':1}]");
    assert_false(allow_all(w->t, &w->c));
    says(w, "`bootloader`");
    says(w, "`nomigrate`");
    says(w, "`e820_host`");
    says(w, "`pci`");
    says(w, "`vtpm`");
    says(w, "its disc /dev/sr0");
}

static void test_pause(void **state)
{
    struct world *w = *state;
    start(w, "pv", KERNEL "'device_model':'/opt/qemu'," PV, "");
    moves(w);
    assert_null(w->there->device_model);
    assert_true(backend_needs_scanning(w->t->from, HV_PV));
    assert_false(backend_needs_scanning(w->t->from, HV_PVH));
    w->t->from->shadow = true;
    assert_false(backend_needs_scanning(w->t->from, HV_PV));
}

static void test_defaults_that_are_spelled_out(void **state)
{
    struct world *w = *state;
    start(
        w, "hvm",
        "'kernel':'hvmloader','device_model':'/usr/bin/qemu-system-i386','type.hvm':{'bios':'ovmf',"
        "'system_firmware':'/usr/share/ovmf/OVMF.fd','firmware':'/usr/lib/xen/boot/hvmloader'}",
        ",'disks':[{'pdev_path':'/dev//vg0/./a','vdev':'xvda','format':'raw','readwrite':1,"
        "'script':'block'}]");
    look(w->t, &w->c, &w->st);
    assert_non_null(strstr(w->st.obstacles.text, "(/dev/vg0/a)"));
    assert_int_equal(strchr(w->st.obstacles.text, '\n')[1], '\0');
    assert_null(w->c.b_info.device_model);
}

static void test_own_builds_are_no_defaults(void **state)
{
    struct world *w = *state;
    start(w, "hvm",
          "'device_model':'/opt/bin/qemu-system-i386','type.hvm':{'bios':'ovmf',"
          "'system_firmware':'/srv/secure/OVMF.fd','firmware':'/srv/hvmloader'}",
          "");
    look(w->t, &w->c, &w->st);
    assert_non_null(strstr(w->st.obstacles.text, "`device_model_override`"));
    assert_non_null(strstr(w->st.obstacles.text, "`bios_path_override`"));
    assert_non_null(strstr(w->st.obstacles.text, "`firmware_override`"));
}

static void test_pygrub(void **state)
{
    struct world *w = *state;
    struct obstacle o;
    start(w, "pv",
          KERNEL "'bootloader':'/usr/lib/xen-4.4/bin/pygrub','bootloader_args':['--entry=1']," PV,
          "");
    look(w->t, &w->c, &w->st);
    assert_true(obstacles_at(&w->st.obstacles, 0, &o));
    assert_string_equal(o.setting, "boot-loaders");
    assert_int_equal(w->st.n_files, 0); /* its kernel is inside the guest */

    moves(w);
    assert_string_equal(w->there->bootloader, "pygrub");
    assert_string_equal(w->there->bootloader_args[0], "--entry=1");
    assert_string_equal(w->there->cmdline, "root=/dev/xvda2");
    assert_null(w->there->kernel);

    put_file(w->t->to, PYGRUB, "an old one\n");
    is_refused_there(w, "only run as root");
    w->t->to->allowed.boot_loaders.n = 0;
    is_refused_there(w, "`boot-loaders`");
}

static void test_pygrub_has_no_privileges(void **state)
{
    (void)state;
    unsetenv("LIBXL_BOOTLOADER_RESTRICT");
    backend_boot_restrict();
    assert_non_null(getenv("LIBXL_BOOTLOADER_RESTRICT"));
}

/* This program stands in for violin, and a script for pygrub. */
static struct backend lx = {.self = (char[]){"/proc/self/exe"}}; /* too large for a stack */

static void test_pygrub_can_read_its_disk(void **state)
{
    struct world *w = *state;
    char path[PATH_MAX], sector[513], command[3 * PATH_MAX];
    if (access("/dev/loop-control", W_OK))
        skip();
    lx.xen = w->t->to->xen;
    memcpy(lx.root, w->t->to->root, sizeof lx.root);
    lx.state_folder = lx.root;
    snprintf(sector, sizeof sector, "%-512s", "boot me");
    put_file(&lx, "/disk", sector);
    put_file(&lx, PYGRUB,
             "#!/bin/sh\n[ \"$1 $(stat -c '%u %a %F' $2)\" = '--runas=4711 4711 400 block special "
             "file' ] && grep -q 'boot me' $2 && [ $(blockdev --getro $2) = 1 ]\n");
    snprintf(path, sizeof path, "%s" PYGRUB, lx.root);
    assert_int_equal(chmod(path, 0700), 0);

    start(w, "pv", "'bootloader':'pygrub'," PV, "");
    backend_boot_lend_disk(&lx, &w->c);
    assert_string_equal(strrchr(w->c.b_info.bootloader, '/'), "/pygrub");
    snprintf(command, sizeof command, "%s --runas=4711 %s/disk", w->c.b_info.bootloader, lx.root);
    assert_int_equal(system(command), 0);
    assert_int_equal(access("/dev/shm/disk", F_OK), -1);
}

static void test_pygrub_may_write_a_large_ramdisk(void **state)
{
    struct world *w = *state;
    char command[2 * PATH_MAX];

    put_file(w->t->to, PYGRUB,
             "#!/usr/bin/env python3\n"
             "import resource, sys\n"
             "resource.setrlimit(resource.RLIMIT_FSIZE, (128 << 20, 128 << 20))\n"
             "assert resource.getrlimit(resource.RLIMIT_FSIZE) == (1 << 30, 1 << 30)\n"
             "assert sys.argv == [sys.path[0] + '/pygrub', 'disk'] and __name__ == '__main__'\n");
    snprintf(command, sizeof command, "/proc/%d/exe pygrub %s" PYGRUB " disk", getpid(),
             w->t->to->root);
    assert_int_equal(system(command), 0);
}

static void test_a_copy_gets_another_generation_id(void **state)
{
    static const char was[] = "nx=0\nms_vm_genid=000102030405060708090a0b0c0d0eff\nhpet=0\n";
    char is[3][HV_OPTIONS_MAX];
    (void)state;

    for (uint8_t i = 0; i < 3; i++) {
        int end = 0;
        hv_options_next_generation(strcpy(is[i], was), &(struct vi_id){{i / 2}});
        assert_string_not_equal(is[i], was);
        sscanf(is[i], "nx=0 ms_vm_genid=%*32[0-9a-f] hpet=0 %n", &end);
        assert_int_equal(end, strlen(was));
    }
    assert_string_equal(is[0], is[1]);
    assert_string_not_equal(is[1], is[2]);
}

static void test_shim(void **state)
{
    struct world *w = *state;
    char shim[PATH_MAX];
    start(w, "pvh",
          KERNEL "'type.pvh':{'pvshim':'True','pvshim_path':'/usr/lib/xen-4.14/boot/xen-shim',"
                 "'pvshim_cmdline':'pv-shim console=xen,pv'}",
          "");
    moves(w);
    assert_true(libxl_defbool_val(w->there->u.pvh.pvshim));
    assert_null(w->there->u.pvh.pvshim_path);
    snprintf(shim, sizeof shim, "%s" SHIM, w->t->to->root);
    assert_int_equal(unlink(shim), 0);
    is_refused_there(w, "xen-shim");

    start(w, "pvh", KERNEL "'type.pvh':{'pvshim':'True','pvshim_path':'/root/xen-shim'}", "");
    assert_false(allow_all(w->t, &w->c));
    says(w, "`pvshim_path`");
}

/* The peer learns of them, but can't have a guest made from them before they are in its cache. */
static void test_files(void **state)
{
    struct world *w = *state;
    char path[IMAGES_PATH];
    start(w, "hvm", KERNEL "'type.hvm':{}",
          ",'disks':[{'pdev_path':'/root/a.iso','vdev':'hdc','format':'raw','is_cdrom':1}]");
    look(w->t, &w->c, &w->st);
    assert_false(obstacles_any(&w->st.obstacles));
    assert_int_equal(w->st.n_files, 3);
    assert_string_equal(w->st.files[2].path, w->c.disks[0].pdev_path);
    for (unsigned i = 0; i < w->st.n_files; i++)
        assert_int_equal(images_path_of(w->t->from->images, w->st.files[i].hash, path),
                         VI_ENOTFOUND);

    moves(w);
    assert_non_null(strstr(w->there->kernel, "/to/cache/"));
    assert_non_null(strstr(w->t->op.config.disks[0].pdev_path, "/to/cache/"));

    assert_int_equal(unlink(w->c.b_info.ramdisk), 0);
    assert_false(allow_all(w->t, &w->c));
    says(w, "is not there any more");
}

/* libxl gets none of the paths in the peer's cache, and the guest can migrate on. */
static void test_files_of_the_peer(void **state)
{
    struct world *w = *state;
    struct backend *to = w->t->to;
    libxl_domain_config *there = &w->t->op.config;
    char agent[sizeof to->root + 8], why[160];
    if (geteuid() != 0)
        skip();
    start(w, "hvm", KERNEL "'type.hvm':{}",
          ",'disks':[{'pdev_path':'/root/a.iso','vdev':'hdc','format':'raw','is_cdrom':1}]");
    to->uid = to->gid = 65534;
    assert_int_equal(chown(to->root, to->uid, to->gid), 0);
    assert_true(allow_all(w->t, &w->c));
    is_refused_there(w, "`agent-dir`");

    snprintf(agent, sizeof agent, "%s/agent", w->t->folder);
    assert_int_equal(mkdir(agent, 0700), 0);
    to->state_folder = agent;
    images_set_anchors(to->images, agent);
    moves(w);
    for (unsigned reboots = 0; reboots < 2; reboots++) {
        const char *paths[] = {w->there->kernel, w->there->ramdisk, there->disks[0].pdev_path};
        for (unsigned i = 0; i < 3; i++) {
            assert_memory_equal(paths[i], agent, strlen(agent));
            assert_int_equal(access(paths[i], R_OK), 0);
        }
        assert_int_equal(backend_anchor(&w->t->op, why, sizeof why), 0);
    }

    backend_static_read(to, &(struct backend_dom){.domid = DOMID}, there, &w->st);
    assert_false(obstacles_any(&w->st.obstacles));
    assert_int_equal(w->st.n_files, 0);
    assert_memory_equal(w->st.boot[0], w->t->description.kernel, HV_HASH_SIZE);
    assert_memory_equal(w->st.disks[0].hash, w->t->description.disks[0].hash, HV_HASH_SIZE);
}

static void test_vnc(void **state)
{
    struct world *w = *state;
    const libxl_vnc_info *vnc = &w->there->u.hvm.vnc;
    strcpy(w->t->to->allowed.vnc_listen, "192.0.2.2");
    start(w, "hvm", "'type.hvm':{'vnc':{'listen':'0.0.0.0','display':300,'findunused':'False'}}",
          "");
    moves(w);
    assert_non_null(strstr(vnc->listen, "unix:/var/run/xen/")); /* it has no password */
    assert_false(libxl_defbool_val(vnc->findunused));

    start(w, "hvm", "'type.hvm':{'vnc':{'listen':'unix:/var/run/xen/violin-screen-ab:7'}}", "");
    moves(w);
    assert_string_equal(strrchr(vnc->listen, ':'), ":7");
    assert_int_equal(vnc->display, 0);

    start(w, "hvm", "'type.hvm':{'vnc':{'listen':'192.0.2.1','display':3,'passwd':'se cret'}}", "");
    moves(w);
    assert_string_equal(vnc->listen, "192.0.2.2");
    assert_string_equal(vnc->passwd, "se cret");
    assert_int_equal(vnc->display, 3);
    strcpy(w->t->to->allowed.vnc_listen, "2001:db8::2");
    moves(w);
    assert_string_equal(vnc->listen, "[2001:db8::2]:3");
    assert_int_equal(vnc->display, 0);
}

static void test_password_stays_in_the_domain(void **state)
{
    char options[HV_OPTIONS_MAX] = "vncpasswd=a\nvfb0.devid=0\nvfb0.vncpasswd=b\nvm-data/"
                                   "vncpasswd=c\npvshim_extra=.vncpasswd=\n";
    (void)state;
    hv_options_drop_passwords(options);
    assert_string_equal(options, "vfb0.devid=0\nvm-data/vncpasswd=c\npvshim_extra=.vncpasswd=\n");
}

static void test_other_screens(void **state)
{
    struct world *w = *state;
    const libxl_domain_config *there = &w->t->op.config;
    start(w, "hvm",
          "'type.hvm':{'vnc':{'enable':'False'},'sdl':{'enable':'True','display':':0'},"
          "'serial':'file:/var/log/g'}",
          "");
    moves(w);
    assert_true(libxl_defbool_is_default(w->there->u.hvm.vnc.enable)); /* which is on */
    assert_true(libxl_defbool_is_default(w->there->u.hvm.sdl.enable));
    assert_string_equal(w->there->u.hvm.serial, "pty");

    start(w, "hvm", "'type.hvm':{'spice':{'enable':'True','port':6000,'passwd':'x'}}", "");
    moves(w);
    assert_string_equal(w->there->u.hvm.vnc.passwd, "x");
    start(w, "hvm", "'type.hvm':{'spice':{'enable':'True','vdagent':'True'},'serial':'/dev/ttyS0'}",
          "");
    assert_false(allow_all(w->t, &w->c));
    says(w, "`spicevdagent`");
    says(w, "`serial`");

    start(
        w, "pv", KERNEL PV,
        ",'vfbs':[{'devid':0,'vnc':{'listen':'0.0.0.0','passwd':'x'},'keymap':'de'}],'vkbs':[{}]");
    moves(w);
    assert_true(there->num_vfbs == 1 && there->num_vkbs == 1);
    assert_string_equal(there->vfbs[0].vnc.listen, "127.0.0.1");
    assert_string_equal(there->vfbs[0].vnc.passwd, "x");
    assert_string_equal(there->vfbs[0].keymap, "de");
}

/* Only the destination needs it, so it doesn't keep the guest. */
static void test_script(void **state)
{
    struct world *w = *state;
    start(w, "pv", KERNEL PV, "");
    w->c.nics[0].script = strdup("/etc/xen/scripts/vif-own");
    look(w->t, &w->c, &w->st);
    assert_false(obstacles_any(&w->st.obstacles));
    is_refused_there(w, "vif-scripts");
    moves(w);
    assert_string_equal(w->t->op.config.nics[0].script, "vif-own");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {TEST(test_all_at_once),
                                       TEST(test_pause),
                                       TEST(test_defaults_that_are_spelled_out),
                                       TEST(test_own_builds_are_no_defaults),
                                       TEST(test_pygrub),
                                       TEST(test_a_copy_gets_another_generation_id),
                                       TEST(test_pygrub_may_write_a_large_ramdisk),
                                       TEST(test_pygrub_has_no_privileges),
                                       TEST(test_shim),
                                       TEST(test_files),
                                       TEST(test_files_of_the_peer),
                                       TEST(test_vnc),
                                       TEST(test_password_stays_in_the_domain),
                                       TEST(test_other_screens),
                                       TEST(test_script),
                                       TEST(test_pygrub_can_read_its_disk)};

    if (argc > 2 && strcmp(argv[1], "pygrub") == 0)
        return hypervisor_libxl_pygrub_main(argc - 2, argv + 2);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
