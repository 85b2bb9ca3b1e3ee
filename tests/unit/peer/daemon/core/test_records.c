/* Whoever hands in a record hears of it once, also if the journal's writer hangs. */
#include "tests/unit/unit.h"

/* The library has these in files that are linked for other reasons. */
#define journal_put    test_put
#define store_try_disk test_try_disk
#define store_stalls   test_stalls
#define daemon_warn    test_warn
#include "peer/daemon/core/records.c" /* NOLINT(bugprone-suspicious-include) */

static struct services services;
static struct daemon d = {.services = &services};
static uint64_t latest;
static bool is_tried, stalls;
static unsigned succeeded, failed;

int test_put(struct journal *j, uint64_t handle, const struct vi_id *id, const void *record,
             size_t len)
{
    (void)j, (void)id, (void)record, (void)len;
    latest = handle;
    return 0;
}

void test_try_disk(struct store *s)
{
    (void)s;
    is_tried = true;
}

bool test_stalls(struct store *s)
{
    (void)s;
    return stalls;
}

void test_warn(struct daemon *daemon, enum warning which, const char *fmt, ...)
{
    (void)daemon, (void)which, (void)fmt;
}

static void done(struct daemon *daemon, const struct vi_id *id, int err, const char *why)
{
    (void)daemon, (void)id, (void)why;
    succeeded += !err;
    failed += err != 0;
}

static int hand_in(void)
{
    return daemon_journal(&d, &(struct vi_id){{1}}, done, (const uint8_t *)"r", 1);
}

static void writes_fail_while_their_disk_stalls(void **state)
{
    const vi_time before = daemon_now();
    (void)state;

    assert_int_equal(hand_in(), 0);
    assert_int_equal(hand_in(), 0);
    daemon_journal_turn(&d, before + SLOW_WRITE - 1);
    assert_false(is_tried);
    daemon_journal_turn(&d, daemon_now() + SLOW_WRITE);
    assert_true(is_tried && !failed);

    stalls = true;
    for (unsigned turn = 0; turn < 2; turn++)
        daemon_journal_turn(&d, daemon_now() + SLOW_WRITE);
    assert_int_equal(failed, 2);

    on_written(&d, latest - 1, 0, "");
    assert_int_equal(hand_in(), VI_EIO);
    on_written(&d, latest, 0, "");
    assert_int_equal(succeeded, 0);

    assert_int_equal(hand_in(), 0);
    on_written(&d, latest, 0, "");
    assert_true(succeeded == 1 && failed == 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(writes_fail_while_their_disk_stalls)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
