/* What the doctor reads of a host, made in a folder that stands for /. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/common/doctor/doctor.h"
#include "peer/common/doctor/hooks.h"
#include "tests/unit/folder.h"
#include "tests/unit/unit.h"

static char root[] = "/tmp/violin-doctor-XXXXXX";
static struct config c;
static struct doctor_facts f;
static struct hooks hooks;
static char joined[300];

static const char *below(const char *path)
{
    snprintf(joined, sizeof joined, "%s%s", root, path);
    return joined;
}

static void look(void)
{
    memset(&f, 0, sizeof f);
    doctor_read(&f, &c, root);
}

static void test_modules(void **unused)
{
    (void)unused;
    look();
    assert_int_equal(f.modules[0], ANSWER_UNKNOWN); /* there is no list */
    folder_put(root, "proc/modules", "nf_tables 1 2 - Live 0x0\nnbd_other 1 2 - Live 0x0\n");
    folder_put(root, "proc/sys/kernel/osrelease", "6.1.0\n");
    folder_put(root, "lib/modules/6.1.0/modules.builtin", "kernel/drivers/md/dm-mod.ko\n");
    folder_put(root, "sys/module/loop/parameters/max_loop", "8\n");
    look();
    for (unsigned i = 0; i < DOCTOR_MODULES; i++) {
        const char *name = doctor_modules[i].name;
        bool missing = !strcmp(name, "nbd") || !strcmp(name, "dm-mirror") ||
                       !strcmp(name, "dm-delay") || !strcmp(name, "dm-snapshot");
        assert_int_equal(f.modules[i], missing ? ANSWER_NO : ANSWER_YES);
    }
}

static void test_xendomains(void **unused)
{
    (void)unused;
    look();
    assert_int_equal(f.xendomains, ANSWER_NO);
    folder_put(root, "etc/rc2.d/S03xendomains", "");
    folder_put(root, "etc/default/xendomains",
               "# XENDOMAINS_SAVE=x\nXENDOMAINS_SAVE=/save\nXENDOMAINS_RESTORE=true\n");
    folder_put(root, "save/web", "");
    look();
    assert_int_equal(f.xendomains, ANSWER_YES);
    assert_string_equal(f.xendomains_save, "/save");
    assert_true(f.xendomains_restore);
    assert_int_equal(f.saved, 1);
    assert_string_equal(f.saved_name, "web");
    folder_put(root, "etc/default/xendomains", "XENDOMAINS_SAVE=\"\"\nXENDOMAINS_RESTORE=\"\"\n");
    look();
    assert_string_equal(f.xendomains_save, "");
    assert_false(f.xendomains_restore);
    folder_put(root, "usr/lib/systemd/system/xendomains.service.d/violin.conf", "");
    look();
    assert_int_equal(f.xendomains, ANSWER_NO); /* it is kept away from Violin's guests */
    assert_int_equal(unlink(below("/usr/lib/systemd/system/xendomains.service.d/violin.conf")), 0);
    folder_put(root, "etc/systemd/system/x", "");
    assert_int_equal(symlink("/dev/null", below("/etc/systemd/system/xendomains.service")), 0);
    look();
    assert_int_equal(f.xendomains, ANSWER_NO); /* it is masked */
}

static void test_xen(void **unused)
{
    (void)unused;
    look();
    assert_int_equal(f.xen, ANSWER_UNKNOWN); /* a running peer warns itself */
    memset(&f, 0, sizeof f);
    f.peer = PEER_SILENT;
    doctor_read(&f, &c, root);
    assert_int_equal(f.xen, ANSWER_NO);
    folder_put(root, "proc/xen/capabilities", "control_d\n");
    memset(&f, 0, sizeof f);
    f.peer = PEER_SILENT;
    doctor_read(&f, &c, root);
    assert_int_equal(f.xen, ANSWER_YES);
}

static const char *why_not(const char *name)
{
    hooks_read(&hooks, below("/hooks"), geteuid());
    for (unsigned i = 0; i < hooks.n; i++)
        if (!strcmp(strrchr(hooks.hook[i].path, '/') + 1, name))
            return hooks.hook[i].why;
    return NULL;
}

static void test_hooks(void **unused)
{
    (void)unused;
    folder_put(root, "hooks/b", "");
    folder_put(root, "hooks/a", "");
    folder_put(root, "hooks/a~", "");
    folder_put(root, "hooks/.hidden", "");
    folder_put(root, "hooks/a.dpkg-old", "");
    assert_int_equal(chmod(below("/hooks/a"), 0755), 0);
    assert_string_equal(why_not("a"), "");
    assert_string_equal(why_not("b"), "it isn't executable");
    assert_null(why_not("a~"));
    assert_null(why_not(".hidden"));
    assert_null(why_not("a.dpkg-old"));
    assert_int_equal(chmod(below("/hooks/a"), 0757), 0);
    assert_non_null(strstr(why_not("a"), "others than root may change"));
    assert_int_equal(chmod(below("/hooks/a"), 0755), 0);
    assert_int_equal(chmod(below("/hooks"), 0777), 0);
    assert_non_null(strstr(why_not("a"), "others than root may change"));
    assert_int_equal(chmod(below("/hooks"), 0755), 0);
    if (geteuid() == 0) {
        assert_int_equal(chown(below("/hooks/a"), 1234, 0), 0);
        assert_non_null(strstr(why_not("a"), "others than root may change"));
    }
    assert_int_equal(symlink("/bin", below("/hooks/folder")), 0);
    assert_string_equal(why_not("folder"), "it is no file");
    assert_int_equal(symlink("/bin/true", below("/hooks/link")), 0);
    assert_string_equal(why_not("link"), "");

    for (unsigned n = hooks.n; n < HOOKS_MOST - 1; n++) {
        char name[32];

        snprintf(name, sizeof name, "hooks/more%u", n);
        folder_put(root, name, "");
    }
    assert_int_equal(symlink("/bin/true", below("/hooks/y")), 0);
    assert_int_equal(symlink("/bin/true", below("/hooks/z")), 0);
    assert_string_equal(why_not("y"), "");
    assert_string_equal(why_not("z"), "only the first 32 hooks are run");
}

static int begin(void **unused)
{
    (void)unused;
    config_defaults(&c);
    c.hooks_dir[0] = 0;
    return mkdtemp(root) && !chmod(root, 0755) ? 0 : -1;
}

static int end(void **unused)
{
    (void)unused;
    return folder_remove(root);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_modules),
                                       cmocka_unit_test(test_xendomains),
                                       cmocka_unit_test(test_xen), cmocka_unit_test(test_hooks)};
    return cmocka_run_group_tests(tests, begin, end);
}
