/* Drafts replace all of a guest's disks, or none. */
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/unit.h"
#include "xen/disks/store/store_restore.h"

#define DISKS 2
#define WHY   why, sizeof why

static const struct disk_set set = {
    .n = DISKS,
    .replaces = true,
    .disk = {{{{1}}, "one", 8, "", {{11}}}, {{{2}}, "two", 8, "", {{12}}}}};
static const struct home_entries nowhere;
static char folder[32], why[256];
static struct disk_store *store;

static void reopen(void)
{
    disk_store_close(store);
    assert_non_null(store = disk_store_open(folder, WHY));
    disk_store_plain_files(store);
}

static void begin(void)
{
    assert_true(sodium_init() >= 0 && mkdtemp(strcpy(folder, "/tmp/violin-drafts-XXXXXX")));
    store = NULL;
    reopen();
}

static void end(void)
{
    disk_store_close(store);
    assert_int_equal(rmdir(folder), 0);
}

/* Writes its first byte, unless `mark` is 0, and returns that byte. */
static char first_byte(const struct disk_record *r, char mark)
{
    char path[DISK_PATH * 2];

    assert_non_null(r);
    disk_store_bytes(store, r, path);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(mark ? write(fd, &mark, 1) : read(fd, &mark, 1), 1);
    close(fd);
    return mark;
}

static int restore(const struct disk_set *of, char mark, unsigned last_sector_size)
{
    struct disk_record drafts[DISKS];

    for (unsigned i = 0; i < DISKS; i++) {
        assert_int_equal(disk_store_draft(store, of, i, &nowhere, &drafts[i], WHY), 0);
        first_byte(&drafts[i], mark);
    }
    drafts[DISKS - 1].sector_size = last_sector_size;
    int err = disk_store_settle_drafts(store, of, &nowhere, drafts, WHY);
    for (unsigned i = 0; i < DISKS; i++)
        disk_store_drop_draft(store, &drafts[i]);
    return err;
}

static void expect(char mark, unsigned copies)
{
    reopen();
    assert_int_equal(disk_store_count(store), copies);
    for (unsigned i = 0; i < DISKS; i++) {
        const struct disk_record *r = disk_store_find(store, &set.disk[i].id);
        assert_int_equal(first_byte(r, 0), mark);
        assert_int_equal(r->kind, DISK_TRUE);
        assert_string_equal(r->name, set.disk[i].name);
    }
}

static void all_or_none(void **unused)
{
    struct disk_set timid = set, clashing = set;
    (void)unused;

    begin();
    assert_int_equal(restore(&set, 'a', 0), 0);

    timid.replaces = false;
    assert_int_equal(restore(&timid, 'b', 0), VI_EEXIST);
    clashing.disk[1].aside = set.disk[0].aside;
    assert_int_equal(restore(&clashing, 'c', 0), VI_EEXIST);
    expect('a', DISKS);
    assert_int_equal(restore(&set, 'd', 777), VI_EINVAL); /* the very last record is refused */
    expect('a', DISKS);

    assert_int_equal(restore(&set, 'e', 0), 0);
    expect('e', 2 * DISKS);
    for (const struct disk_of_set *k = set.disk; k < set.disk + DISKS; k++) {
        assert_int_equal(first_byte(disk_store_find(store, &k->aside), 0), 'a');
        assert_false(disk_gives_way(disk_store_find(store, &k->aside)));
        assert_false(disk_store_remove(store, &k->aside, WHY) ||
                     disk_store_remove(store, &k->id, WHY));
    }
    end();
}

static void encryption_is_lost_only_by_choice(void **unused)
{
    struct disk_set secret = set;
    struct disk_record draft;
    (void)unused;

    begin();
    disk_demand_write(secret.disk[0].wish, HOME_WISH, (struct disk_demand){.has = DISK_ENCRYPTED});
    assert_int_equal(disk_store_draft(store, &secret, 0, &nowhere, &draft, WHY), VI_EREFUSED);
    strcpy(secret.storage, folder);
    assert_int_equal(disk_store_draft(store, &secret, 0, &nowhere, &draft, WHY), 0);
    disk_store_drop_draft(store, &draft);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_or_none),
                                       cmocka_unit_test(encryption_is_lost_only_by_choice)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
