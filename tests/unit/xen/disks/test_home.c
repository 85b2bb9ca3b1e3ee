/* Homes: their names, what another host may wish for, and renamings that a crash cuts short. */
#include "tests/unit/xen/disks/two_hosts.h"

#include "peer/base/rng.h"

static char why[256];

static void spelled(const char *path, enum home_kind kind, const char *is, const char *entry)
{
    struct disk_home h;
    char got[DISK_PATH];
    assert_true(home_of_spelling(&h, path, kind == HOME_QCOW2));
    assert_int_equal(h.kind, kind);
    assert_string_equal(h.path, is);
    home_entry(&h, got);
    assert_string_equal(got, entry);
}

static void paths_are_read_as_people_write_them(void **state)
{
    (void)state;
    spelled("/dev/vg0/web", HOME_LVM, "/dev/vg0/web", "/dev/vg0");
    spelled("/dev/mapper/host--vg-web--disk", HOME_LVM, "/dev/host-vg/web-disk", "/dev/host-vg");
    spelled("/dev/mapper/secret", HOME_DEVICE, "/dev/mapper/secret", "/dev/mapper/secret");
    spelled("/dev/zvol/tank/vm/a", HOME_ZVOL, "/dev/zvol/tank/vm/a", "/dev/zvol/tank/vm");
    spelled("/dev/sdb1", HOME_DEVICE, "/dev/sdb1", "/dev/sdb1");
    spelled("/dev/disk/by-id/x", HOME_DEVICE, "/dev/disk/by-id/x", "/dev/disk/by-id/x");
    spelled("/srv/xen/Büro 2.img", HOME_FILE, "/srv/xen/Büro 2.img", "/srv/xen");
    spelled("/srv/a.img", HOME_QCOW2, "/srv/a.img", "/srv");
}

static void hostile_wishes_are_refused(void **state)
{
    static const char *const wishes[] = {"file 1 /srv/../etc/passwd",
                                         "file 1 /srv/%2e%2e/x",
                                         "file 1 srv/x",
                                         "file 1 /srv/x/",
                                         "file 1 /srv//x",
                                         "file 1 /srv/a%0ab",
                                         "file 1 /srv/a%00b",
                                         "file 1 /srv/%4",
                                         "file 1 /dev/vg/x",
                                         "lvm 1 /dev/vg/--help",
                                         "lvm 1 /dev/-f/x",
                                         "lvm 1 /dev/vg/a b",
                                         "lvm 1 /srv/vg/x",
                                         "zvol 1 /dev/zvol/a@b",
                                         "device 1 /dev/sda",
                                         "file -1 /srv/x",
                                         "file 99999999999999999999 /srv/x",
                                         "file /srv/x",
                                         ""};
    struct home_wish w;
    (void)state;
    for (size_t i = 0; i < sizeof wishes / sizeof *wishes; i++)
        if (home_wish_decode(&w, wishes[i]))
            fail_msg("%s", wishes[i]);
}

static void any_home_is_the_same_after_a_wish_and_a_record(void **state)
{
    static const char *const parts[] = {
        "/", "/", "/dev/", "zvol/", ".",  "..",  "-",
        "%", " ", "ü",     "\n",    "vg", "web", "0123456789012345678901234"};
    unsigned good = 0;
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 28);
    for (int round = 0; round < 20000; round++) {
        struct home_wish w = {{1 + vi_rng_below(&rng, HOME_ZVOL), "/"},
                              .used = vi_rng_below(&rng, 999)},
                         x;
        struct disk_record r = {disk, "a", DISK_OLD, 8, 1, out, .made = true}, again;
        char wish[HOME_WISH], text[DISK_RECORD_MAX];

        w.home.path[0] = vi_rng_below(&rng, 2) ? '/' : '\0';
        for (unsigned n = vi_rng_below(&rng, 9); n && strlen(w.home.path) < 100; n--)
            strcat(w.home.path, parts[vi_rng_below(&rng, sizeof parts / sizeof *parts)]);
        home_wish_encode(&w, wish);
        assert_int_equal(wish[0] != '\0', home_ok(&w.home));
        if (!wish[0])
            continue;

        good++;
        assert_true(home_wish_decode(&x, wish));
        assert_memory_equal(&x.home, &w.home, sizeof x.home);
        r.home = w.home;
        home_aside(&r.home, &out, r.below);
        assert_false(disk_is_misnamed(&r));
        int len = disk_record_encode(&r, text, sizeof text);
        assert_true(len > 0);
        assert_int_equal(disk_record_decode(&again, text, (size_t)len), 0);
        assert_memory_equal(&again.home, &r.home, sizeof r.home);
        assert_true(again.made && !strcmp(again.below, r.below));
    }
    assert_true(good > 500);
}

static int place(const char *path)
{
    char wish[HOME_WISH];
    struct result r;
    snprintf(wish, sizeof wish, "file 1 %s", path);
    return ASK(r,
               hosts[1]->ops->place(hosts[1], &out, &disk, "a", SECTORS, false, wish, on_done, &r));
}

static struct disk_record record_at(int host)
{
    struct result r;
    assert_int_equal(ASK(r, hosts[host]->ops->list(hosts[host], on_list, &r)), 0);
    assert_int_equal(r.n, 1);
    return r.disks[0].record;
}

static void a_wish_leads_nowhere_that_root_has_not_allowed(void **state)
{
    char path[6][DISK_PATH];
    struct result r;
    (void)state;
    snprintf(path[0], DISK_PATH, "%s/link", adopt_dir);
    assert_int_equal(symlink(images_dir, path[0]), 0);
    snprintf(path[0], DISK_PATH, "%s/open", adopt_dir);
    assert_int_equal(mkdir(path[0], 0700) | chmod(path[0], 0777), 0);
    snprintf(path[0], DISK_PATH, "%s/x", images_dir);
    snprintf(path[1], DISK_PATH, "%s-too/x", adopt_dir);
    snprintf(path[2], DISK_PATH, "%s/link/x", adopt_dir);
    snprintf(path[3], DISK_PATH, "%s/open/new/x", adopt_dir);
    snprintf(path[4], DISK_PATH, "%s/.ssh/authorized_keys", adopt_dir);
    snprintf(path[5], DISK_PATH, "%s/guest.cfg", adopt_dir);

    for (int i = 0; i < 6; i++) {
        assert_int_equal(place(path[i]), 0);
        assert_string_equal(record_at(1).below, "");
        assert_int_equal(ASK(r, hosts[1]->ops->discard(hosts[1], &out, &disk, on_done, &r)), 0);
    }
}

static int stand_by(const char *kind, const char *folder)
{
    char wish[HOME_WISH];
    struct result r;

    snprintf(wish, sizeof wish, "%s 1 %.100s/a.img", kind, folder);
    return ASK(
        r, hosts[1]->ops->standby_place(hosts[1], &out, &disk, "a", SECTORS, 1, wish, on_done, &r));
}

static void standby_step(enum disk_step step)
{
    struct result r;
    assert_int_equal(ASK(r, hosts[1]->ops->standby_step(hosts[1], &out, &disk, step, on_done, &r)),
                     0);
}

static void a_standby_copy_follows_a_wish(void **state)
{
    const char *const in_vain[][2] = {{"file", images_dir}, {"qcow2", adopt_dir}};
    char path[DISK_PATH];
    struct result r;
    (void)state;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(stand_by(in_vain[i][0], in_vain[i][1]), 0);
        assert_string_equal(record_at(1).below, "");
        standby_step(DISK_STEP_DISCARD);
        assert_int_equal(ASK(r, hosts[1]->ops->remove(hosts[1], &disk, on_done, &r)), 0);
    }

    snprintf(path, sizeof path, "%s/a.img", adopt_dir);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(stand_by("file", adopt_dir), VI_EEXIST);
    assert_int_equal(rmdir(path), 0);

    assert_int_equal(stand_by("file", adopt_dir), 0);
    struct disk_record unfilled = record_at(1);
    assert_int_equal(access(unfilled.below, F_OK), 0);
    assert_int_not_equal(access(path, F_OK), 0);
    standby_step(DISK_STEP_DISCARD);
    assert_int_not_equal(access(unfilled.below, F_OK), 0);

    assert_int_equal(stand_by("file", adopt_dir), 0);
    standby_step(DISK_STEP_PROMOTE);
    assert_string_equal(record_at(1).below, path);

    /* It has been the true one, so it stays. Then something else takes its name. */
    standby_step(DISK_STEP_RETIRE);
    assert_int_equal(stand_by("file", adopt_dir), 0);
    standby_step(DISK_STEP_DISCARD);
    assert_int_equal(access(record_at(1).below, F_OK), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(stand_by("file", adopt_dir), VI_EEXIST);
}

/* The agent ends after the record has its new kind: before the renaming, or just after it. */
static void a_renaming_is_finished_after_a_crash(void **state)
{
    char path[DISK_PATH];
    struct result r;
    (void)state;
    for (int renamed = 0; renamed < 2; renamed++) {
        snprintf(path, sizeof path, "%s/%d.img", adopt_dir, renamed);
        assert_int_equal(place(path), 0);
        struct disk_record arriving = record_at(1);
        assert_int_not_equal(access(path, F_OK), 0);
        assert_int_equal(ASK(r, hosts[1]->ops->own(hosts[1], &out, &disk, 2, on_done, &r)), 0);

        close_host(1);
        if (renamed)
            assert_int_equal(rename(arriving.below, path), 0);
        open_host(1);
        assert_string_equal(record_at(1).below, path);
        assert_int_equal(access(path, F_OK), 0);
        assert_int_equal(ASK(r, hosts[1]->ops->remove(hosts[1], &disk, on_done, &r)), 0);
        assert_int_equal(access(path, F_OK), 0);
    }
}

static bool meet(const char *folder, bool qcow2, struct vi_id *id)
{
    struct obstacles o = {0};
    char path[DISK_PATH];
    snprintf(path, sizeof path, "%s/a.img", folder);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(ftruncate(fd, SECTORS * 512) | close(fd), 0);

    bool moves = disk_host_meet(hosts[0], path, qcow2, "xvda", id, &o);
    obstacles_first(&o, why, sizeof why);
    assert_int_equal(moves, !obstacles_any(&o));
    return moves;
}

static void a_file_arrives_as_sparse_as_it_is(void **state)
{
    char path[DISK_PATH], wish[HOME_WISH];
    struct result r;
    struct vi_id id;
    struct stat st;
    (void)state;
    snprintf(path, sizeof path, "%s/a.img", adopt_dir);

    for (int sparse = 1; sparse >= 0; sparse--) {
        assert_true(meet(adopt_dir, false, &id));
        for (uint64_t at = 0; !sparse && at < SECTORS * 512; at += 4096)
            write_at(path, at, 1);
        assert_int_equal(ASK(r, hosts[0]->ops->list(hosts[0], on_list, &r)), 0);
        memcpy(wish, r.disks[0].wish, sizeof wish);
        assert_int_equal(unlink(path), 0); /* both hosts have this folder */

        assert_int_equal(ASK(r, hosts[1]->ops->place(hosts[1], &out, &id, "a", SECTORS, false, wish,
                                                     on_done, &r)),
                         0);
        assert_int_equal(stat(record_at(1).below, &st), 0);
        assert_int_equal(st.st_size, SECTORS * 512);
        assert_true(sparse ? st.st_blocks < SECTORS / 8 : st.st_blocks >= SECTORS);
        assert_int_equal(ASK(r, hosts[1]->ops->discard(hosts[1], &out, &id, on_done, &r)), 0);
    }
}

static void a_disk_that_is_only_met_leaves_no_trace(void **state)
{
    struct vi_id id, again;
    (void)state;
    assert_false(meet(images_dir, false, &id));
    assert_non_null(strstr(why, "disk-adopt"));
    assert_false(meet(adopt_dir, true, &id));
    assert_true(meet(adopt_dir, false, &id) && meet(adopt_dir, false, &again));
    assert_true(vi_id_equal(&id, &again));
    assert_int_equal(record_at(0).sectors, SECTORS);

    close_host(0);
    open_host(0);
    assert_int_equal(kind_at(0, &id), (enum disk_kind) - 1);
    assert_true(meet(adopt_dir, false, &id));
    disk_host_keep(hosts[0], &id);
    assert_int_equal(kind_at(0, &id), DISK_TRUE);
    close_host(0);
    open_host(0);
    assert_true(meet(adopt_dir, false, &again) && vi_id_equal(&id, &again));

    struct disk_record noted = record_at(0);
    struct result r;
    assert_int_equal(
        ASK(r, hosts[0]->ops->adopt(hosts[0], &disk, "mine", noted.below, on_done, &r)), 0);
    assert_string_equal(record_at(0).name, "mine");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_are_read_as_people_write_them),
        cmocka_unit_test(hostile_wishes_are_refused),
        cmocka_unit_test(any_home_is_the_same_after_a_wish_and_a_record),
        cmocka_unit_test_setup_teardown(a_wish_leads_nowhere_that_root_has_not_allowed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_standby_copy_follows_a_wish, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_renaming_is_finished_after_a_crash, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_arrives_as_sparse_as_it_is, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_disk_that_is_only_met_leaves_no_trace, set_up,
                                        tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
