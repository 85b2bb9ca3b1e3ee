/* The doctor's judgement: each cause is found, with its remedy, and a sound host has none. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/doctor/doctor.h"
#include "tests/unit/unit.h"

static struct doctor_facts f;
static struct findings found;

/* A host with two other members, on which all is well. */
static void sound(void)
{
    f = (struct doctor_facts){.peer = PEER_RUNS,
                              .in_domain = ANSWER_YES,
                              .running = "1.2",
                              .installed = "1.2",
                              .config_file = "/etc/violin/violin.conf",
                              .port_number = 7411,
                              .now = 1000000,
                              .cert_from = 900000,
                              .cert_until = 2000000,
                              .clock_kept = ANSWER_YES,
                              .xen = ANSWER_YES,
                              .dom0_all = ANSWER_NO,
                              .xendomains = ANSWER_NO,
                              .n_folders = 1,
                              .folder = {{"state-dir", "/var/lib/violin", 5000, 100000}},
                              .interface = "eth0",
                              .interface_mtu = 1500,
                              .overlay_mtu = 1500,
                              .n_members = 2};
    for (unsigned i = 0; i < DOCTOR_MODULES; i++)
        f.modules[i] = ANSWER_YES;
    for (unsigned i = 0; i < 2; i++)
        f.member[i] = (struct doctor_member){.answers = true,
                                             .version = "1.2",
                                             .mtu = 1500,
                                             .whole = 1500,
                                             .udp = ANSWER_YES,
                                             .tcp = ANSWER_YES};
    strcpy(f.member[0].name, "h2");
    strcpy(f.member[1].name, "h3");
}

/* There is this one finding, whose sentences have these words; then all is well again. */
static void one(const char *check, const char *what, const char *remedy)
{
    doctor_check(&f, &found);
    if (found.n != 1 || strcmp(found.finding[0].check, check) ||
        !strstr(found.finding[0].what, what) || !strstr(found.finding[0].remedy, remedy) ||
        !found.finding[0].effect[0])
        fail_msg("wanted %s `%s` `%s`, got %u: %s `%s` `%s`", check, what, remedy, found.n,
                 found.finding[0].check, found.finding[0].what, found.finding[0].remedy);
    sound();
}

static void test_pool(void **unused)
{
    (void)unused;
    sound();
    f.has_lvm = true;
    doctor_check(&f, &found);
    assert_true(!found.n && found.n_notes == 1 && strstr(found.note[0], "lvcreate -T"));
    f.has_pool = true;
    doctor_check(&f, &found);
    assert_true(found.n_notes == 1 && strstr(found.note[0], "thin-provisioning-tools"));
    f.has_thin_delta = true;
    doctor_check(&f, &found);
    assert_int_equal(found.n_notes, 0);
}

static void test_sound(void **unused)
{
    (void)unused;
    sound();
    doctor_check(&f, &found);
    assert_int_equal(found.n, 0);
    assert_int_equal(found.n_unchecked, 0);
    f.n_members = 0; /* the only host of its domain */
    doctor_check(&f, &found);
    assert_int_equal(found.n + found.n_unchecked, 0);
    f = (struct doctor_facts){.peer = PEER_DENIED}; /* nothing could be read */
    doctor_check(&f, &found);
    assert_int_equal(found.n, 0);
    assert_true(found.n_unchecked > 0);
}

static void test_host(void **unused)
{
    (void)unused;
    sound();
    f.n_config = 1;
    strcpy(f.config[0], "user: there is no user `x`");
    one("settings", "no user `x`", "violin.conf");
    f.clock_kept = ANSWER_NO;
    one("clock", "nothing keeps", "set-ntp");
    f.now = 800000;
    one("clock", "isn't valid before", "timedatectl");
    f.xen = ANSWER_NO;
    one("hypervisor", "isn't dom0", "xen-system-amd64");
    f.dom0_all = ANSWER_YES;
    one("dom0", "dom0 has nearly all memory", "dom0_mem=4G,max:4G");
    f.folder[0].free_mib = 3;
    one("disk", "only 3 MiB", "state-dir");
    f.folder[0].free_files = 3;
    one("disk", "only 3 files more", "df -h /var/lib/violin");
    f.modules[0] = ANSWER_NO;
    one("modules", "nf_tables", "modprobe nf_tables");
    f.n_names = 1;
    strcpy(f.name[0], "address `h9:7411`: Name or service not known");
    one("names", "h9:7411", "name server");
    f.n_hooks = 1;
    strcpy(f.hook[0], "/etc/violin/hooks.d/a isn't run as a hook: it isn't executable");
    one("hooks", "isn't executable", "chmod 755");
}

static void test_xendomains(void **unused)
{
    (void)unused;
    sound();
    f.xendomains = ANSWER_YES; /* it starts and stops guests only */
    doctor_check(&f, &found);
    assert_int_equal(found.n, 0);
    strcpy(f.xendomains_save, "/var/lib/xen/save");
    f.xendomains_restore = true;
    f.saved = 1;
    strcpy(f.saved_name, "web");
    doctor_check(&f, &found);
    assert_int_equal(found.n, 2);
    assert_non_null(strstr(found.finding[1].what, "such as web"));
    f.saved = 0;
    one("xendomains", "restores them when it boots", "XENDOMAINS_SAVE=\"\"");
}

static void test_peer(void **unused)
{
    (void)unused;
    sound();
    strcpy(f.running, "1.1");
    strcpy(f.member[0].version, "1.1");
    strcpy(f.member[1].version, "1.1");
    one("peer", "version 1.1, and 1.2 is installed", "systemctl restart violin");
    f.peer = PEER_STUCK;
    one("peer", "doesn't answer", "systemctl restart violin");
    f.peer = PEER_SILENT;
    f.n_members = 0;
    one("peer", "doesn't run", "systemctl start violin");
    assert_true(found.finding[0].critical);
    assert_true(found.n_unchecked > 0);
    f.peer = PEER_SILENT;
    f.n_members = 0;
    f.in_domain = ANSWER_NO;
    one("domain", "in no domain yet", "violin join TOKEN");
    f.peer = PEER_SILENT;
    f.n_members = 0;
    strcpy(f.port, "port 7411 is in use");
    doctor_check(&f, &found);
    assert_int_equal(found.n, 2);
    assert_string_equal(found.finding[1].check, "port");
    sound();
    f.n_warnings = 1;
    f.warning[0] = (struct finding){"handover", "g1 waits", "It is suspended.", "violin x", true};
    one("handover", "g1 waits", "violin x");
}

static void test_members(void **unused)
{
    (void)unused;
    sound();
    f.member[0].tcp = ANSWER_NO;
    one("port", "TCP port 7411 of this host is closed for h2", "Open TCP port 7411");
    f.member[0].udp = f.member[1].udp = ANSWER_NO;
    one("port", "UDP port 7411 of this host is closed for h2, h3", "Open UDP port 7411");
    f.member[1].clock_s = -90;
    one("clock", "the clock of h3 is behind this one, by up to 90 s", "that host");
    f.member[0].clock_s = f.member[1].clock_s = 30;
    one("clock", "this host's clock is behind those of h2, h3, by up to 30 s", "this host");
    f.member[0].whole = 1400;
    one("mtu", "eth0 has an MTU of 1500, but only packets up to 1400 bytes reach h2", "mtu 1400");
    f.member[0].mtu = 9000;
    one("mtu", "`overlay-mtu` is 1500 here", "overlay-mtu");
    strcpy(f.member[1].version, "1.3");
    one("versions", "h3 another version", "upgrade");
    sound();
    f.member[0].udp = f.member[0].tcp = f.member[1].udp = f.member[1].tcp = ANSWER_UNKNOWN;
    doctor_check(&f, &found);
    assert_int_equal(found.n, 0);
    assert_non_null(strstr(found.unchecked[0], "whether port 7411 is open"));
    sound();
    f.behind_nat = true; /* then a closed port is normal */
    f.member[0].tcp = ANSWER_NO;
    doctor_check(&f, &found);
    assert_int_equal(found.n, 0);
    assert_int_equal(found.n_unchecked, 1);
}

static void fill(char *text, size_t cap)
{
    memset(text, 'x', cap - 1);
    text[cap - 1] = 0;
}

/* Whatever is wrong at once, the lists are cut, not overrun. */
static void test_all_at_once(void **unused)
{
    (void)unused;
    sound();
    f.n_warnings = f.n_config = f.n_names = f.n_hooks = DOCTOR_LINES;
    f.n_members = DOCTOR_MEMBERS;
    fill(f.config_file, sizeof f.config_file);
    for (unsigned i = 0; i < DOCTOR_LINES; i++) {
        fill(f.config[i], sizeof f.config[i]);
        fill(f.hook[i], sizeof f.hook[i]);
        f.name[i][0] = (char)('a' + i);
        fill(f.warning[i].what, sizeof f.warning[i].what);
    }
    for (unsigned i = 0; i < DOCTOR_MEMBERS; i++) {
        f.member[i].answers = true;
        f.member[i].udp = f.member[i].tcp = ANSWER_NO;
        fill(f.member[i].name, sizeof f.member[i].name);
    }
    doctor_check(&f, &found);
    assert_int_equal(found.n, FINDINGS_MAX);
    for (unsigned i = 0; i < found.n; i++)
        assert_true(strlen(found.finding[i].what) < sizeof found.finding[i].what);
}

static void test_modules_file(void **unused)
{
    char line[300], all[600] = " ";
    FILE *in = fopen("deploy/violin.modules", "r");
    (void)unused;
    assert_non_null(in);
    while (fgets(line, sizeof line, in))
        if (line[0] != '#')
            snprintf(all + strlen(all), sizeof all - strlen(all), "%.*s ", (int)strcspn(line, "\n"),
                     line);
    fclose(in);
    for (unsigned i = 0; i < DOCTOR_MODULES; i++) {
        snprintf(line, sizeof line, " %s ", doctor_modules[i].name);
        assert_non_null(strstr(all, line));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sound),       cmocka_unit_test(test_pool),
        cmocka_unit_test(test_host),        cmocka_unit_test(test_xendomains),
        cmocka_unit_test(test_peer),        cmocka_unit_test(test_members),
        cmocka_unit_test(test_all_at_once), cmocka_unit_test(test_modules_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
