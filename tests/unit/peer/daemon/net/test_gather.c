/* One question to many hosts: the window, pages, silence, a full table of calls, cancelling. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/gather.h"
#include "tests/unit/unit.h"

#define HOSTS   40
#define PAGES   3
#define AT_ONCE 4

static struct vi_rng rng;
static struct calls *asker, *others; /* `others` answers for all hosts */
static struct gathers *all;
static vi_time now;

static struct {
    struct vi_id to;
    size_t len;
    uint8_t bytes[64];
} in_flight[4 * CALLS_MAX];
static unsigned n_in_flight;
static struct vi_id answering;

static struct {
    unsigned pages[HOSTS], done, released;
    int err[HOSTS];
    unsigned silent, skipped, enough_at, cancel_at; /* hosts; HOSTS: none */
} seen;

static void to_others(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    (void)arg;
    in_flight[n_in_flight].to = *peer;
    in_flight[n_in_flight].len = len;
    memcpy(in_flight[n_in_flight++].bytes, data, len);
}

static void to_asker(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    (void)arg, (void)peer;
    calls_message(asker, now, &answering, data, len);
}

static int echo(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                size_t len, uint8_t *out)
{
    (void)arg, (void)from, (void)method;
    memcpy(out, body, len);
    return (int)len;
}

/* A turn, and then all that was asked is answered. Returns how many questions there were. */
static unsigned round_trip(void)
{
    unsigned n;
    gathers_turn(all, now);
    n = n_in_flight;
    n_in_flight = 0;
    for (unsigned i = 0; i < n; i++) {
        answering = in_flight[i].to;
        if (answering.b[0] != seen.silent)
            calls_message(others, now, &answering, in_flight[i].bytes, in_flight[i].len);
    }
    now += CALL_RETRY;
    calls_tick(asker, now);
    return n;
}

static void until_released(void)
{
    for (unsigned i = 0; i < 1000 && !seen.released; i++)
        assert_true(round_trip() <= AT_ONCE);
    assert_int_equal(seen.released, 1);
}

static int question(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    (void)state;
    *to = (struct vi_id){{(uint8_t)host}};
    out[0] = (uint8_t)host;
    out[1] = (uint8_t)seen.pages[host];
    if (host == seen.enough_at)
        return GATHER_ENOUGH;
    return host == seen.skipped ? GATHER_SKIP : 2;
}

static bool answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    seen.err[host] = err;
    if (err)
        return false;
    assert_true(len == 2 && body[0] == host && body[1] == seen.pages[host]);
    if (host == seen.cancel_at)
        gather_cancel(state);
    return ++seen.pages[host] < PAGES;
}

static void done(void *state)
{
    (void)state;
    seen.done++;
}

static void release(void *state)
{
    (void)state;
    seen.released++;
}

static const struct gather_kind kind = {CALL_VIEW, AT_ONCE, 2, 8, question, answer, done, release};

static int set_up(void **state)
{
    (void)state;
    vi_rng_seed(&rng, 1);
    asker = calls_new(&(struct call_hooks){.send = to_others}, &rng);
    others = calls_new(&(struct call_hooks){.send = to_asker, .answer = echo}, &rng);
    all = gathers_new(asker);
    n_in_flight = 0;
    memset(&seen, 0, sizeof seen);
    seen.silent = seen.skipped = seen.enough_at = seen.cancel_at = HOSTS;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    calls_free(asker);
    calls_free(others);
    gathers_free(all);
    return 0;
}

static void all_pages_of_all_who_answer(void **state)
{
    (void)state;
    seen.silent = 5;
    seen.skipped = 9;
    gather_begin(gather_new(all, &kind), HOSTS);
    assert_int_equal(gathers_deadline(all), 0);
    until_released();
    assert_int_equal(seen.done, 1);
    for (unsigned i = 0; i < HOSTS; i++) {
        assert_int_equal(seen.pages[i], i == 5 || i == 9 ? 0 : PAGES);
        assert_int_equal(seen.err[i], i == 5 ? VI_ETIMEDOUT : 0);
    }
    assert_true(gathers_deadline(all) == VI_NEVER);
}

static void nobody_to_ask_ends_in_the_next_turn(void **state)
{
    void *g = gather_new(all, &kind);
    (void)state;
    gathers_turn(all, now); /* it hasn't begun */
    gather_begin(g, 0);
    assert_int_equal(seen.done, 0);
    gathers_turn(all, now);
    assert_int_equal(seen.done, 1);
}

static void enough_lets_those_under_way_finish(void **state)
{
    (void)state;
    seen.enough_at = 6;
    gather_begin(gather_new(all, &kind), HOSTS);
    until_released();
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(seen.pages[i], i < 6 ? PAGES : 0);
}

static void ignore(void *arg, int err, const uint8_t *body, size_t len)
{
    (void)arg, (void)err, (void)body, (void)len;
}

static void a_full_table_makes_nobody_silent(void **state)
{
    const struct vi_id somebody = {{HOSTS + 1}};
    (void)state;
    while (!calls_full(asker))
        calls_ask(asker, now, &somebody, CALL_LOAD, (const uint8_t *)"", 0, ignore, NULL);
    gather_begin(gather_new(all, &kind), HOSTS);
    assert_int_equal(round_trip(), CALLS_MAX);
    assert_int_equal(seen.done, 0);
    until_released();
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(seen.pages[i], PAGES);
}

static void a_cancelled_one_hears_nothing_more(void **state)
{
    (void)state;
    seen.silent = 0; /* its question is still open */
    seen.cancel_at = 1;
    gather_begin(gather_new(all, &kind), HOSTS);
    until_released();
    assert_int_equal(seen.done, 0);
    for (unsigned i = 0; i < HOSTS; i++)
        assert_true(seen.pages[i] == (i == 1) && !seen.err[i]);
}

static void only_so_many_are_open_and_the_end_releases_them(void **state)
{
    (void)state;
    gather_begin(gather_new(all, &kind), HOSTS);
    gather_begin(gather_new(all, &kind), HOSTS);
    assert_null(gather_new(all, &kind));
    gathers_turn(all, now);
    gathers_free(all);
    all = NULL;
    assert_true(seen.released == 2 && seen.done == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_pages_of_all_who_answer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nobody_to_ask_ends_in_the_next_turn, set_up, tear_down),
        cmocka_unit_test_setup_teardown(enough_lets_those_under_way_finish, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_table_makes_nobody_silent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_cancelled_one_hears_nothing_more, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_so_many_are_open_and_the_end_releases_them, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
