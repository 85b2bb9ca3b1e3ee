/* Lasting snapshots in a simulated pool, and a crash at each step of taking them and of a rollback.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/store/store_history.h"
#include "xen/disks/store/store_pool.h"
#include "xen/disks/store/store_restore.h"
#include "xen/disks/store/store_snaps.h"

#define WHY     why, sizeof why
#define SECTORS 64
#define POOL    4000 /* sectors, of which 3800 may be reserved */
#define CRASHED 77

static const struct vi_id disks[] = {{{1}}, {{2}}}, first = {{11}}, second = {{12}};
static char folder[64], why[256];
static struct disk_store *store;
static int steps_left;

static void step(void)
{
    if (steps_left && !--steps_left)
        _exit(CRASHED);
}

int renameat(int from, const char *old, int to, const char *new)
{
    step();
    return (int)syscall(SYS_renameat2, from, old, to, new, 0);
}

int fsync(int fd)
{
    (void)fd;
    step();
    return 0;
}

static void set_pool(const char *name, uint64_t sectors, unsigned overcommit)
{
    struct pool_setting pool = {.simulated = sectors, .overcommit = overcommit};

    strcpy(pool.name, name);
    disk_store_set_pool(store, &pool);
}

static void reopen(void)
{
    disk_store_close(store);
    assert_non_null(store = disk_store_open(folder, WHY));
    disk_store_plain_files(store);
    set_pool("a/pool", POOL, 0);
}

static size_t files(bool removes)
{
    char pattern[80];
    glob_t all = {0};

    snprintf(pattern, sizeof pattern, "%s/*", folder);
    size_t n = glob(pattern, 0, NULL, &all) ? 0 : all.gl_pathc;
    for (size_t i = 0; removes && i < n; i++)
        unlink(all.gl_pathv[i]);
    globfree(&all);
    return n;
}

/* Writes the byte unless it is 0, and returns what is there. */
static char at(unsigned disk, unsigned sector, char byte)
{
    char path[DISK_PATH * 2];

    disk_store_bytes(store, disk_store_find(store, &disks[disk]), path);
    int fd = open(path, O_RDWR);
    assert_true(!byte || pwrite(fd, &byte, 1, sector * DISK_SECTOR) == 1);
    assert_int_equal(pread(fd, &byte, 1, sector * DISK_SECTOR), 1);
    close(fd);
    return byte;
}

static int set_up(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(strcpy(folder, "/tmp/violin-snaps-XXXXXX")));
    reopen();
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(disk_store_create(store, &disks[i], i ? "b" : "a", SECTORS, WHY), 0);
        at(i, 0, 'o');
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    disk_store_close(store);
    store = NULL;
    files(true);
    return rmdir(folder);
}

static int take(struct vi_id id, const char *name)
{
    struct snap_draft d[] = {{.snap = {.disk = disks[0], .id = id}},
                             {.snap = {.disk = disks[1], .id = id}}};

    strcpy(d[0].snap.name, strcpy(d[1].snap.name, name));
    int err = disk_snaps_prepare(store, d, 2, WHY);
    for (unsigned i = 0; i < 2 && !err; i++)
        err = disk_snap_take(store, &d[i], WHY);
    if (!err)
        err = disk_snaps_commit(store, d, 2, WHY);
    disk_snaps_abandon(store, d, 2);
    return err;
}

static int take_first(void)
{
    return take(first, "first");
}

static int roll_back(void)
{
    return disk_store_roll_back(store, disks, 2, &first, WHY);
}

static bool crashes(int (*work)(void), int steps)
{
    int status;

    if (!fork()) {
        steps_left = steps;
        _exit(work() != 0);
    }
    assert_true(wait(&status) > 0 && (!status || WEXITSTATUS(status) == CRASHED));
    reopen();
    return status != 0;
}

static void a_crash_leaves_all_snapshots_or_none(void **state)
{
    int steps = 1;

    (void)state;
    for (; crashes(take_first, steps); steps++) {
        assert_int_equal(disk_snaps_named(store, &disks[0]), disk_snaps_named(store, &disks[1]));
        for (unsigned i = 0; i < 2; i++)
            assert_int_equal(disk_snap_remove(store, &disks[i], &first, WHY), 0);
        assert_int_equal(files(false), 4);
    }
    assert_true(steps > 8 && disk_snap_at(store, 1));
}

static void a_crash_rolls_back_all_disks_or_none(void **state)
{
    unsigned seen[2] = {0};

    (void)state;
    assert_int_equal(take_first(), 0);
    for (int steps = 1; at(0, 0, 'n') && at(1, 0, 'n') && crashes(roll_back, steps); steps++) {
        assert_int_equal(at(0, 0, 0), at(1, 0, 0));
        seen[at(0, 0, 0) == 'o']++;
    }
    assert_true(seen[0] && seen[1] && at(0, 0, 0) == 'o' && at(1, 0, 0) == 'o');
    assert_int_equal(files(false), 8);
}

static void a_grown_disk_keeps_its_size(void **state)
{
    (void)state;
    assert_int_equal(take_first(), 0);
    assert_int_equal(disk_store_grow(store, &disks[0], 2 * SECTORS, WHY), 0);
    at(0, SECTORS, 'n');
    assert_int_equal(roll_back(), 0);
    assert_int_equal(at(0, SECTORS, 0), 0);
}

static void a_missing_snapshot_does_not_count_as_kept(void **state)
{
    char path[DISK_PATH * 2];

    (void)state;
    assert_int_equal(take_first(), 0);
    const struct disk_snap snap = *disk_snap_find(store, &disks[0], &first);
    assert_true(disk_history_keep(store, &snap));

    assert_int_equal(disk_snap_path(store, disk_snap_find(store, &disks[0], &first), path, WHY), 0);
    assert_int_equal(unlink(path), 0);
    assert_false(disk_history_keep(store, &snap));
    assert_int_equal(disk_snaps_named(store, &disks[0]), 0);
}

static void a_restore_needs_the_pool_of_the_snapshots(void **state)
{
    const struct disk_set set = {
        .n = 1, .replaces = true, .disk = {{.id = disks[0], .name = "a", .sectors = SECTORS}}};
    const struct home_entries entries = {0};
    struct disk_record draft;

    (void)state;
    assert_int_equal(take_first(), 0);
    assert_int_equal(disk_store_draft(store, &set, 0, &entries, &draft, WHY), 0);
    disk_store_drop_draft(store, &draft);

    set_pool("", 0, 0);
    assert_int_equal(disk_store_draft(store, &set, 0, &entries, &draft, WHY), VI_ESTATE);
}

static void names_are_unique_and_limited(void **state)
{
    (void)state;
    assert_int_equal(take_first(), 0);
    assert_int_equal(take(second, "first"), VI_EEXIST);
    assert_int_equal(take(second, "a b"), VI_EINVAL);
    for (uint8_t i = 1; i < SNAPS_A_DISK; i++)
        assert_int_equal(take((struct vi_id){{0, i}}, (char[]){(char)('a' + i), 0}), 0);
    assert_int_equal(take(second, "second"), VI_EFULL);
    assert_int_equal(take(second, ""), 0);

    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(disk_store_remove(store, &disks[i], WHY), 0);
    assert_int_equal(files(false), 0);
}

static void a_guest_returns_only_with_those_that_it_has(void **state)
{
    const struct vi_id away = {{21}}, back = {{22}};

    (void)state;
    assert_true(!take_first() && !take(second, "second"));
    assert_int_equal(disk_store_retire(store, &away, &disks[0], 1, WHY), 0);
    assert_int_equal(disk_store_place(store, &back, &disks[0], "a", SECTORS, true, NULL, WHY), 0);

    struct disk_snap kept = *disk_snap_find(store, &disks[0], &second);
    kept.by = back;
    assert_int_equal(disk_snap_relabel(store, &kept, WHY), 0);
    assert_int_equal(disk_store_own(store, &back, &disks[0], 3, WHY), 0);
    reopen();
    assert_int_equal(disk_snaps_named(store, &disks[0]), 1);
    assert_string_equal(disk_snap_find(store, &disks[0], &second)->name, "second");
}

static void what_is_reserved_is_refused(void **state)
{
    const struct vi_id third = {{3}};

    (void)state;
    assert_int_equal(disk_store_grow(store, &disks[0], POOL, WHY), VI_EFULL);
    assert_int_equal(disk_store_grow(store, &disks[0], POOL / 2, WHY), 0);
    assert_int_equal(take_first(), VI_EFULL);
    assert_int_equal(disk_store_create(store, &third, "c", POOL / 2, WHY), VI_EFULL);

    /* A spare copy gives way. */
    assert_int_equal(disk_store_retire(store, &second, &disks[0], 1, WHY), 0);
    assert_int_equal(disk_store_create(store, &third, "c", POOL / 2, WHY), 0);
    assert_null(disk_store_find(store, &disks[0]));
}

static void an_overcommitted_pool_fills_up(void **state)
{
    (void)state;
    set_pool("a/pool", POOL, 1000);
    assert_int_equal(disk_store_grow(store, &disks[0], POOL, WHY), 0);
    assert_int_equal(take_first(), 0);

    for (unsigned sector = 0; sector < POOL; sector += 8)
        at(0, sector, 'n');
    assert_int_equal(disk_store_pool(store).health, POOL_FULL);
    assert_int_equal(take(second, "second"), VI_EFULL);

    assert_int_equal(roll_back(), 0);
    assert_int_equal(take(second, "second"), 0);
}

static void move_into_pool(const struct vi_id *disk)
{
    struct pool_move m;

    assert_int_equal(disk_store_begin_move(store, &m, disk, 0, WHY), 0);
    assert_int_equal(disk_store_move_plain(store, &m, WHY), 0);
    disk_store_end_move(store, &m);
}

static void only_disks_in_the_pool_have_snapshots(void **state)
{
    char adopted[80];

    (void)state;
    set_pool("", POOL, 0);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(disk_store_remove(store, &disks[i], WHY), 0);
    snprintf(adopted, sizeof adopted, "%s/mine", folder);
    assert_true(!close(creat(adopted, 0600)) && !truncate(adopted, SECTORS * DISK_SECTOR));
    assert_int_equal(disk_store_create(store, &disks[0], "a", SECTORS, WHY), 0);
    assert_int_equal(disk_store_adopt(store, &disks[1], "b", adopted, WHY), 0);
    assert_int_equal(take_first(), VI_ESTATE);

    set_pool("a/pool", POOL, 0);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(take_first(), VI_EUNSUPPORTED);
        at(i, 9, 'm');
        move_into_pool(&disks[i]);
        assert_int_equal(at(i, 9, 0), 'm');
    }
    assert_int_equal(take_first(), 0);
    assert_int_equal(disk_store_pool(store).reserved, 4 * SECTORS);
}

/* A simulated host may have them as ordinary files. */
static void those_without_a_pool_still_work(void **state)
{
    char pattern[80];
    glob_t all;

    (void)state;
    assert_int_equal(take_first(), 0);
    snprintf(pattern, sizeof pattern, "%s/*", folder);
    assert_int_equal(glob(pattern, 0, NULL, &all), 0);
    for (size_t i = 0; i < all.gl_pathc; i++)
        assert_int_equal(chmod(all.gl_pathv[i], 0600), 0);
    globfree(&all);
    reopen();
    set_pool("", POOL, 0);

    at(0, 0, 'n');
    assert_int_equal(roll_back(), 0);
    assert_int_equal(at(0, 0, 0), 'o');
    assert_int_equal(disk_store_grow(store, &disks[0], 2 * SECTORS, WHY), 0);
}

static void a_damaged_record_is_refused_or_valid(void **state)
{
    struct disk_snap is = {.disk = first, .id = second, .name = "x", .sectors = 8}, read;
    char text[SNAP_TEXT];
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        unsigned n = (unsigned)snap_encode(&is, text);
        assert_true(snap_decode(&read, text, n) &&
                    !snap_decode(&read, text, vi_rng_below(&rng, n)));
        text[vi_rng_below(&rng, n)] = (char)vi_rng_below(&rng, 128);
        if (snap_decode(&read, text, n))
            assert_true(read.sectors && (!read.name[0] || snap_name_ok(read.name)));
    }
}

static void a_damaged_question_is_refused_or_valid(void **state)
{
    struct keep_question is = {.snap = {.disk = first, .id = second, .name = "x", .sectors = 8}},
                         read;
    uint8_t bytes[KEEP_SIZE];
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        is.verb = KEEP_DRAFT + vi_rng_below(&rng, 3);
        is.draft_counts = vi_rng_below(&rng, 2);
        assert_true(keep_encode(&is, bytes) && keep_decode(&read, bytes, sizeof bytes));
        assert_true(read.verb == is.verb && read.draft_counts == is.draft_counts);
        assert_false(keep_decode(&read, bytes, vi_rng_below(&rng, sizeof bytes)));

        bytes[vi_rng_below(&rng, sizeof bytes)] = (uint8_t)vi_rng_below(&rng, 256);
        if (keep_decode(&read, bytes, sizeof bytes))
            assert_true(keep_encode(&read, bytes) &&
                        (read.verb == KEEP_NO_MORE || read.snap.name[0]));
    }
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    static const struct CMUnitTest tests[] = {
        TEST(a_crash_leaves_all_snapshots_or_none),
        TEST(a_crash_rolls_back_all_disks_or_none),
        TEST(a_grown_disk_keeps_its_size),
        TEST(names_are_unique_and_limited),
        TEST(a_guest_returns_only_with_those_that_it_has),
        TEST(what_is_reserved_is_refused),
        TEST(a_missing_snapshot_does_not_count_as_kept),
        TEST(a_restore_needs_the_pool_of_the_snapshots),
        TEST(an_overcommitted_pool_fills_up),
        TEST(only_disks_in_the_pool_have_snapshots),
        TEST(those_without_a_pool_still_work),
        cmocka_unit_test(a_damaged_question_is_refused_or_valid),
        cmocka_unit_test(a_damaged_record_is_refused_or_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
