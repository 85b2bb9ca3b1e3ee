/* The sums of what hosts have recorded of jobs. */
#include <string.h>

#include "peer/base/fields.h"
#include "peer/client/cli/command.h"
#include "peer/web/job_use.h"
#include "tests/unit/unit.h"

#define NOW 100000

/* Its times are seconds before NOW. The job "mine" has 300 shares, and any other 100. */
struct told {
    const char *host, *job, *state;
    unsigned from, to;
};

struct news {
    uint8_t bytes[4096];
    msgpack_unpacked unpacked;
};

static void write_span(struct vi_writer *w, const struct told *t)
{
    vi_open_map(w);
    put_text(w, "id", t->job);
    put_text(w, "name", t->job);
    put_text(w, "group", t->job);
    put_text(w, "state", t->state);
    put_uint(w, "shares", strcmp(t->job, "mine") ? 100 : 300);
    put_uint(w, "vcpus", 2);
    put_uint(w, "from", NOW - t->from);
    put_uint(w, "to", NOW - t->to);
    vi_close(w);
}

/* The spans of one host follow each other, and an empty one is the last. */
static const msgpack_object *make_news(struct news *n, const struct told *t)
{
    struct vi_writer w;

    vi_writer_init(&w, n->bytes, sizeof n->bytes);
    vi_open_map(&w);
    put_array(&w, "hosts");
    while (t->host) {
        vi_open_map(&w);
        put_text(&w, "id", t->host);
        put_array(&w, "jobs");
        for (const char *host = t->host; t->host && !strcmp(t->host, host); t++)
            write_span(&w, t);
        vi_close(&w);
        vi_close(&w);
    }
    vi_close(&w);
    vi_close(&w);

    msgpack_unpacked_init(&n->unpacked);
    assert_int_equal(msgpack_unpack_next(&n->unpacked, (const char *)n->bytes, w.len, NULL),
                     MSGPACK_UNPACK_SUCCESS);
    return &n->unpacked.data;
}

/* Returns -1 if there is no such row. */
static int figure(const msgpack_unpacked *sums, const char *list, const char *period,
                  const char *name, const char *key)
{
    for (const msgpack_object *r = NULL; cli_each(cli_get(&sums->data, list), &r);)
        if (cli_text_is(r, "period", period) && cli_text_is(r, "name", name))
            return (int)(cli_get_number(r, key, 0) * (strstr(key, "ratio") ? 100 : 1));
    return -1;
}

static void test_each_second_counts_once(void **unused)
{
    static const struct told day[] = {{"a", "mine", "running", 4000, 60},
                                      {"a", "old", "saved", 9000, 8000},
                                      {"b", "mine", "running", 4000, 50},
                                      {"b", "yours", "parked", 100, 50},
                                      {0}};
    static const struct told latest[] = {{"a", "mine", "running", 4000, 0},
                                         {"b", "mine", "running", 4000, 0},
                                         {"b", "yours", "parked", 100, 20},
                                         {"c", "yours", "parked", 90, 10},
                                         {0}};
    struct job_use use = {0};
    struct news a, b;
    (void)unused;

    job_use_add(&use, make_news(&b, latest), NOW);
    job_use_add(&use, make_news(&a, day), NOW); /* it is older, and lacks a host */
    assert_int_equal(figure(&use.sums, "jobs", "hour", "mine", "running_s"), 3600);
    assert_int_equal(figure(&use.sums, "jobs", "day", "mine", "running_s"), 4000);
    assert_int_equal(figure(&use.sums, "jobs", "hour", "yours", "parked_s"), 90);
    assert_int_equal(figure(&use.sums, "jobs", "hour", "old", "saved_s"), -1);
    assert_int_equal(figure(&use.sums, "jobs", "day", "old", "saved_s"), 1000);

    assert_int_equal(figure(&use.sums, "groups", "hour", "mine", "vcpu_s"), 4 * 3600);
    assert_int_equal(figure(&use.sums, "groups", "hour", "mine", "used_ratio"), 100);
    assert_int_equal(figure(&use.sums, "groups", "hour", "mine", "shares_ratio"), 75);
    assert_int_equal(figure(&use.sums, "groups", "day", "yours", "shares_ratio"), 20);
    job_use_dispose(&use);
    msgpack_unpacked_destroy(&a.unpacked);
    msgpack_unpacked_destroy(&b.unpacked);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_second_counts_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
