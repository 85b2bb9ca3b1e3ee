/* Changes of a guest's record, its row, and the conversion of earlier rows. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/change.h"
#include "peer/common/keeper/convert.h"
#include "peer/common/keeper/failed.h"
#include "tests/unit/unit.h"

/* A guest that Violin has made, with one disk of its own. */
static struct guest_record sample(uint8_t number)
{
    struct guest_record g = {
        .uuid = {{number}}, .origin = ORIGIN_MADE, .want = WANT_STOP, .disks.sectors = {2048}};
    struct hv_description d = {.uuid = g.uuid,
                               .name = "web-1",
                               .vcpus = 1,
                               .target_kb = 65536,
                               .max_kb = 65536,
                               .weight = HV_WEIGHT,
                               .vifs = {{.environment = {{9}}}},
                               .n_disks = 1,
                               .disks = {{HV_DISK_MOVABLE, .vdev = "xvda"}}};

    guest_disk_id(&g.uuid, 0, &d.disks[0].id);
    assert_int_equal(guest_describe(&g, &d), 0);
    return g;
}

/* As the next process finds it. */
static void reload(struct guest_record *g)
{
    uint8_t row[GUEST_ROW_MAX];
    struct vi_id key = g->uuid;
    int len = guest_row_encode(ROW_GUEST, g, row, sizeof row);

    assert_true(len > 0);
    assert_int_equal(guest_row_decode(ROW_GUEST, &key, g, row, (size_t)len), 0);
}

static void detachment_ends(enum guest_change_kind end, unsigned disks, bool is_owned)
{
    struct guest_change detach = {GUEST_INTEND, .plug.kind = PLUG_DETACH};
    struct guest_record g = sample(1);
    struct hv_description d;

    guest_disk_id(&g.uuid, 0, &detach.plug.disk);
    assert_int_equal(guest_apply(&g, &detach), 0);
    reload(&g);
    assert_int_equal(guest_apply(&g, &detach), VI_EAGAIN);

    assert_int_equal(guest_apply(&g, &(struct guest_change){.kind = end}), 0);
    assert_true(guest_described(&g, &d) && !g.intent.kind);
    assert_int_equal(d.n_disks, disks);
    assert_int_equal(guest_owns_disk(&g, &detach.plug.disk), is_owned);
}

static void test_only_a_refusal_keeps_a_disk_owned(void **unused)
{
    (void)unused;
    detachment_ends(GUEST_CONFIRM, 0, false);
    detachment_ends(GUEST_GIVE_UP, 1, false);
    detachment_ends(GUEST_WITHDRAW, 1, true);
}

static void test_renames(void **unused)
{
    struct guest_record g = sample(1);
    struct hv_description d;
    char first[HV_NAME_MAX];

    (void)unused;
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "a"}), 0);
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "b"}), 0);
    assert_int_equal(guest_apply(&g, &(struct guest_change){GUEST_RENAME, .name = "?"}), VI_EINVAL);
    assert_string_equal(g.name, "b");
    assert_true(guest_described(&g, &d) && guest_first_name(d.options, first));
    assert_string_equal(first, "web-1");
}

static void test_only_a_local_disk_may_be_a_failed_one(void **unused)
{
    struct hv_guest domain = {.n_disks = 1, .disks = {{HV_DISK_LOCAL, .vdev = "xvda"}}};
    const struct guest_record g = sample(1);
    struct hv_description was, outline;

    (void)unused;
    assert_true(guest_described(&g, &was));
    guest_outline(&domain, &outline);
    guest_keep_failed_disks(&domain, &was, &outline);
    assert_non_null(guest_disk_by_id(outline.disks, outline.n_disks, &was.disks[0].id));

    domain.disks[0].kind = HV_DISK_MOVABLE;
    assert_false(guest_disk_may_have_failed(&domain, &was.disks[0]));
    domain.disks[0].kind = HV_DISK_SHARED;
    assert_false(guest_disk_may_have_failed(&domain, &was.disks[0]));
}

static void test_a_swapped_shared_volume_is_noticed(void **unused)
{
    struct hv_guest domain = {.n_disks = 1, .disks = {{HV_DISK_SHARED, .vdev = "xvdb"}}};
    struct hv_description d = {.n_disks = 1, .disks = {domain.disks[0]}};

    (void)unused;
    strcpy(d.disks[0].storage_id, "raw,9f3c51d2a07be418,41d07c9e55aa0b23,/dev/san/web");
    strcpy(domain.disks[0].storage_id, "raw,,,/dev/san/web");
    assert_true(guest_has_devices_of(&d, &domain));
    strcpy(domain.disks[0].storage_id, "raw,,,/dev/san/mail");
    assert_false(guest_has_devices_of(&d, &domain));
}

static void test_damaged_rows(void **unused)
{
    unsigned long seed = getenv("SEED") ? strtoul(getenv("SEED"), NULL, 10) : 1;
    struct guest_record g = sample(1), back;
    uint8_t row[GUEST_ROW_MAX];
    struct vi_rng rng;

    (void)unused;
    print_message("SEED=%lu\n", seed);
    vi_rng_seed(&rng, seed);
    for (unsigned i = 0; i < 3000; i++) {
        uint32_t len = (uint32_t)guest_row_encode(ROW_GUEST, &g, row, sizeof row);

        assert_int_equal(guest_row_decode(ROW_GUEST, &g.uuid, &back, row, vi_rng_below(&rng, len)),
                         VI_EPROTO);
        row[vi_rng_below(&rng, len)] ^= (uint8_t)vi_rng_below(&rng, 256);
        if (!guest_row_decode(ROW_GUEST, &g.uuid, &back, row, len))
            reload(&back);
    }
}

static void put_former(struct store *s, enum guest_row format, uint8_t number)
{
    const struct guest_record g = sample(number);
    uint8_t row[GUEST_ROW_MAX];
    int len = guest_row_encode(format, &g, row, sizeof row);

    assert_int_equal(
        store_put(s, format == ROW_MADE ? STORE_KEPT : STORE_MOVED, &g.uuid, row, (size_t)len), 0);
}

/* Guest 2 is in both kinds, and guest 4 can't be read. */
static void fill_as_format_1(struct store *s, const char *file)
{
    sqlite3 *db;

    put_former(s, ROW_MADE, 1);
    put_former(s, ROW_MADE, 2);
    put_former(s, ROW_MIGRATED, 2);
    put_former(s, ROW_MIGRATED, 3);
    assert_int_equal(store_put(s, STORE_KEPT, &(struct vi_id){{4}}, "?", 1), 0);
    assert_int_equal(sqlite3_open(file, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "PRAGMA user_version = 1", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
}

static void test_conversion_fails_at_each_write(void **unused)
{
    char dir[] = "/tmp/violin-convert-XXXXXX", file[64], why[600];
    struct guest_record g;

    (void)unused;
    assert_non_null(mkdtemp(dir));
    snprintf(file, sizeof file, "%s/violin.db", dir);
    struct store *s = store_open(dir, why, sizeof why);
    fill_as_format_1(s, file);

    for (unsigned write = 1; write <= 8; write++) {
        store_fail_after(s, write);
        assert_int_equal(guest_rows_convert(s, NULL, NULL), VI_EIO);
        assert_true(store_is_outdated(s) && !store_count(s, STORE_GUEST));
        assert_int_equal(store_count(s, STORE_KEPT) + store_count(s, STORE_MOVED), 5);
    }

    store_fail_after(s, 0);
    assert_int_equal(guest_rows_convert(s, NULL, NULL), 0);
    assert_true(!store_is_outdated(s) && store_count(s, STORE_GUEST) == 3);
    assert_int_equal(store_count(s, STORE_KEPT) + store_count(s, STORE_MOVED), 1);
    for (struct store_rows r = store_rows(s, STORE_GUEST); store_next(&r);) {
        assert_int_equal(guest_row_decode(ROW_GUEST, &r.key, &g, r.value, r.len), 0);
        assert_int_equal(g.origin, r.key.b[0] == 3 ? ORIGIN_MIGRATED : ORIGIN_MADE);
        assert_true(g.want == WANT_STOP && g.env.b[0] == 9);
    }

    store_close(s);
    assert_true(!unlink(file) && !rmdir(dir));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_a_refusal_keeps_a_disk_owned),
                                       cmocka_unit_test(test_renames),
                                       cmocka_unit_test(test_only_a_local_disk_may_be_a_failed_one),
                                       cmocka_unit_test(test_a_swapped_shared_volume_is_noticed),
                                       cmocka_unit_test(test_damaged_rows),
                                       cmocka_unit_test(test_conversion_fails_at_each_write)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
