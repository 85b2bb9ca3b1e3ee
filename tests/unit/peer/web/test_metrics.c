/* What the peer answered, as metrics. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/wire.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/web/metrics.h"
#include "tests/unit/unit.h"

/* Unpacks a message that must stay until the result is used no more. */
static const msgpack_object *unpack(msgpack_unpacked *u, const struct vi_writer *w)
{
    size_t off = 0;
    assert_int_equal(w->err, 0);
    msgpack_unpacked_init(u);
    assert_int_equal(msgpack_unpack_next(u, (const char *)w->data, w->len, &off),
                     MSGPACK_UNPACK_SUCCESS);
    return &u->data;
}

static void put_migration(struct vi_writer *w, const char *kind, unsigned seq)
{
    vi_write_map(w, 3);
    put_text(w, "kind", kind);
    put_uint(w, "seq", seq);
    put_uint(w, "bytes", 1000);
}

/* An answer of domain.news: one host with migrations numbered from first to last. */
static void count(struct metrics_counts *c, unsigned first, unsigned last)
{
    uint8_t b[4096];
    struct vi_writer w;
    msgpack_unpacked u;
    vi_writer_init(&w, b, sizeof b);
    vi_write_map(&w, 1);
    vi_write_str(&w, "hosts");
    vi_write_array(&w, 1);
    vi_write_map(&w, 3);
    put_text(&w, "host", "north");
    put_text(&w, "id", "0123456789abcdef0123456789abcdef");
    vi_write_str(&w, "past");
    vi_write_array(&w, last - first + 1);
    for (unsigned i = last; i >= first; i--)
        put_migration(&w, i % 5 ? "moved" : "failed", i);
    metrics_count(c, unpack(&u, &w));
    msgpack_unpacked_destroy(&u);
}

/* The same migrations come again and again, and are counted once. */
static void test_counts(void **unused)
{
    struct metrics_counts *c = calloc(1, sizeof *c);
    (void)unused;
    assert_non_null(c);
    count(c, 1, 10);
    count(c, 8, 12);
    count(c, 1, 12);
    assert_int_equal(c->n, 1);
    assert_int_equal(c->host[0].left, 10);
    assert_int_equal(c->host[0].failed, 2);
    assert_true(c->host[0].bytes == 10000);
    free(c);
}

static void put_guest(struct vi_writer *w, const char *name, const char *uuid)
{
    vi_write_map(w, 3);
    put_text(w, "name", name);
    put_text(w, "uuid", uuid);
    put_number(w, "memory_mib", 512);
}

/* Two guests may share a name, and one that migrates is on two hosts; no series comes twice. */
static void test_guests(void **unused)
{
    struct metrics_counts *c = calloc(1, sizeof *c);
    struct metrics_of m = {.status = NULL};
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    uint8_t b[4096];
    struct vi_writer w;
    msgpack_unpacked u;
    (void)unused;
    assert_non_null(c);
    vi_writer_init(&w, b, sizeof b);
    vi_write_map(&w, 1);
    vi_write_str(&w, "hosts");
    vi_write_array(&w, 2);
    for (unsigned i = 0; i < 2; i++) {
        vi_write_map(&w, 2);
        put_text(&w, "host", i ? "south" : "north");
        vi_write_str(&w, "guests");
        vi_write_array(&w, 2);
        put_guest(&w, "web\"\n\\", "1-1");
        put_guest(&w, "web\"\n\\", i ? "1-2" : "1-3");
    }
    m.guests = unpack(&u, &w);
    assert_true(metrics_write(out, &m, c));
    fclose(out);
    assert_non_null(strstr(text, "violin_up 0\n"));
    assert_non_null(strstr(text,
                           "violin_guest_memory_bytes{guest=\"web\\\"\\n\\\\\",environment=\"\","
                           "uuid=\"1-2\"} 536870912\n"));
    assert_null(strstr(strstr(text, "uuid=\"1-1\",") + 1, "uuid=\"1-1\","));
    free(text);
    msgpack_unpacked_destroy(&u);
    free(c);
}

static void test_pool(void **unused)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    uint8_t b[256];
    struct vi_writer w;
    msgpack_unpacked u;
    (void)unused;

    vi_writer_init(&w, b, sizeof b);
    vi_write_map(&w, 3);
    put_text(&w, "host", "north");
    put_text(&w, "peer", "01");
    vi_write_str(&w, "pool");
    vi_write_map(&w, 2);
    put_uint(&w, "used", 1ULL << 40);
    put_uint(&w, "metadata_used", 4096);

    assert_true(metrics_write(out, &(struct metrics_of){.status = unpack(&u, &w)}, NULL));
    fclose(out);
    assert_non_null(strstr(text, "_data_used_bytes{host=\"north\",peer=\"01\"} 1099511627776\n"));
    assert_non_null(strstr(text, "_metadata_used_bytes{host=\"north\",peer=\"01\"} 4096\n"));
    assert_null(strstr(text, "violin_pool_data_bytes{"));
    free(text);
    msgpack_unpacked_destroy(&u);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_counts), cmocka_unit_test(test_guests),
                                       cmocka_unit_test(test_pool)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
