/* The guests of a store of format 1. Its rows are written here field by field, as release 0.4 did.
 */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/daemon/convert/guests.h"
#include "tests/unit/unit.h"

static const struct vi_id env = {{9}}, boot = {{7}}, none;

static void write_id(struct vi_writer *w, const struct vi_id *id)
{
    vi_write_bin(w, id->b, sizeof id->b);
}

static void write_description(struct vi_writer *w, const struct vi_id *uuid)
{
    struct hv_description d = {.uuid = *uuid,
                               .name = "web-1",
                               .vcpus = 1,
                               .target_kb = 65536,
                               .max_kb = 65536,
                               .weight = HV_WEIGHT,
                               .vifs = {{.environment = env}}};
    uint8_t bytes[HV_DESCRIPTION_MAX];
    int len = hv_description_encode(&d, bytes, sizeof bytes);

    assert_true(len > 0);
    vi_write_bin(w, bytes, (size_t)len);
}

/* A stopped node. */
static void write_made(struct vi_writer *w, const struct vi_id *uuid)
{
    vi_write_array(w, 11);
    vi_write_uint(w, 3);
    vi_write_bool(w, true);
    write_id(w, uuid);
    write_id(w, &env);
    write_id(w, &none); /* its job */
    write_id(w, &none); /* its maker */
    vi_write_uint(w, 1);
    vi_write_bool(w, false);
    vi_write_uint(w, WANT_STOP);
    write_id(w, &boot);
    write_description(w, uuid);
}

/* With 7 fields it runs. The eighth names a namesake's host, and the ninth says that it is off. */
static void write_migrated(struct vi_writer *w, const struct vi_id *uuid, unsigned fields)
{
    vi_write_array(w, fields);
    vi_write_uint(w, 1);
    vi_write_bool(w, true);
    vi_write_str(w, "web-1");
    vi_write_uint(w, 12345678);
    write_id(w, &boot);
    vi_write_bool(w, false);
    write_description(w, uuid);
    if (fields > 7)
        vi_write_str(w, "south");
    if (fields > 8)
        vi_write_bool(w, true);
}

static size_t write_row(enum store_kind kind, const struct vi_id *uuid, uint8_t row[GUEST_ROW_MAX])
{
    struct vi_writer w;

    vi_writer_init(&w, row, GUEST_ROW_MAX);
    if (kind == STORE_KEPT)
        write_made(&w, uuid);
    else
        write_migrated(&w, uuid, 9);
    return w.len;
}

static void test_each_length_of_a_migrated_guest(void **unused)
{
    const struct vi_id uuid = {{1}};
    uint8_t row[GUEST_ROW_MAX];
    struct guest_record g;
    struct vi_writer w;
    (void)unused;

    for (unsigned fields = 7; fields <= 9; fields++) {
        vi_writer_init(&w, row, sizeof row);
        write_migrated(&w, &uuid, fields);
        assert_int_equal(convert_guest_row(STORE_MOVED, &uuid, &g, row, w.len), 0);
        assert_int_equal(g.want, fields > 8 ? WANT_STOP : WANT_RUN);
        assert_string_equal(g.namesake_on, fields > 7 ? "south" : "");
        assert_true(g.moved_at == 12345678 && vi_id_equal(&g.boot, &boot));
    }
}

/* A row that is read but can't be written would keep its host from starting. */
static void test_damaged_rows(void **unused)
{
    const struct vi_id uuid = {{1}}, other = {{2}};
    uint8_t row[GUEST_ROW_MAX];
    struct guest_record g;
    struct vi_rng rng;
    (void)unused;

    size_t len = write_row(STORE_KEPT, &uuid, row);
    assert_int_equal(convert_guest_row(STORE_KEPT, &other, &g, row, len), VI_EPROTO);

    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        enum store_kind kind = round % 2 ? STORE_KEPT : STORE_MOVED;

        len = write_row(kind, &uuid, row);
        assert_int_equal(convert_guest_row(kind, &uuid, &g, row, vi_rng_below(&rng, (uint32_t)len)),
                         VI_EPROTO);
        row[vi_rng_below(&rng, (uint32_t)len)] ^= (uint8_t)vi_rng_below(&rng, 256);
        if (!convert_guest_row(kind, &uuid, &g, row, len))
            assert_true(guest_row_encode(ROW_GUEST, &g, row, sizeof row) > 0);
    }
}

static void put_former(struct store *s, enum store_kind kind, uint8_t number)
{
    const struct vi_id uuid = {{number}};
    uint8_t row[GUEST_ROW_MAX];

    assert_int_equal(store_put(s, kind, &uuid, row, write_row(kind, &uuid, row)), 0);
}

/* Guest 2 is in both kinds, and guest 4 can't be read. */
static void fill_as_format_1(struct store *s, const char *file)
{
    sqlite3 *db;

    put_former(s, STORE_KEPT, 1);
    put_former(s, STORE_KEPT, 2);
    put_former(s, STORE_MOVED, 2);
    put_former(s, STORE_MOVED, 3);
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
        assert_int_equal(convert_guest_rows(s, NULL, NULL), VI_EIO);
        assert_true(store_is_outdated(s) && !store_count(s, STORE_GUEST));
        assert_int_equal(store_count(s, STORE_KEPT) + store_count(s, STORE_MOVED), 5);
    }

    store_fail_after(s, 0);
    assert_int_equal(convert_guest_rows(s, NULL, NULL), 0);
    assert_true(!store_is_outdated(s) && store_count(s, STORE_GUEST) == 3);
    assert_int_equal(store_count(s, STORE_KEPT) + store_count(s, STORE_MOVED), 1);
    for (struct store_rows r = store_rows(s, STORE_GUEST); store_next(&r);) {
        assert_int_equal(guest_row_decode(ROW_GUEST, &r.key, &g, r.value, r.len), 0);
        assert_int_equal(g.origin, r.key.b[0] == 3 ? ORIGIN_MIGRATED : ORIGIN_MADE);
        assert_string_equal(g.name, "web-1");
        assert_true(g.want == WANT_STOP && g.env.b[0] == 9);
    }

    store_close(s);
    assert_true(!unlink(file) && !rmdir(dir));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_length_of_a_migrated_guest),
                                       cmocka_unit_test(test_damaged_rows),
                                       cmocka_unit_test(test_conversion_fails_at_each_write)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
