/* What commands tell a person who waits or is new: progress, the end of a wait, explanations. */
#include <time.h>

#include "tests/unit/peer/client/cli/cli_server.h"

/* The commands' clock runs only while they pause, so that minutes of waiting take no time. */
static int64_t now_ns;

int nanosleep(const struct timespec *t, struct timespec *left)
{
    (void)left;
    now_ns += (int64_t)t->tv_sec * 1000000000 + t->tv_nsec;
    return 0;
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
    (void)clock;
    *t = (struct timespec){.tv_sec = now_ns / 1000000000, .tv_nsec = now_ns % 1000000000};
    return 0;
}

static void list_of_one(struct vi_writer *w, const char *key, uint32_t fields)
{
    vi_write_str(w, key);
    vi_write_array(w, 1);
    vi_write_map(w, fields);
}

/* ---- env protect --wait ---- */

#define POLLS_A_MINUTE 200

static const char *lack, *ordered;
static unsigned polls;

/* The protection holds after five minutes. */
static void protecting(const char *method, uint64_t id, struct vi_writer *w)
{
    polls = strcmp(method, "protection") ? 0 : polls + 1;
    response(w, id);
    vi_write_map(w, 2);
    list_of_one(w, "environments", 3);
    text(w, "name", "shop");
    text(w, "protect", ordered);
    flag(w, "holds", polls > 5 * POLLS_A_MINUTE);
    list_of_one(w, "guests", 2);
    text(w, "name", "db");
    text(w, "missing", lack);
}

static void test_wait_for_protection(void **unused)
{
    (void)unused;
    ordered = "yes";
    lack = "no other host with a hypervisor stands by for it";
    assert_int_equal(run("env protect shop --wait", protecting), CLI_FAILED);
    says(err, "no progress for two minutes: db: no other host with a hypervisor stands by for it");

    lack = "its disks are being copied to south (3 %)";
    assert_int_equal(run("env protect shop --wait", protecting), CLI_OK);

    ordered = "no";
    assert_int_equal(run("env protect shop --wait", protecting), CLI_FAILED);
    says(err, "`violin env unprotect` has ended the protection of shop");
}

/* ---- progress ---- */

#define LONG_REASON "no answer came from north, south, east or west, which were asked a moment ago"

static void failing_job(const char *method, uint64_t id, struct vi_writer *w)
{
    polls = strcmp(method, "env.job") ? 0 : polls + 1;
    response(w, id);
    vi_write_map(w, 5);
    text(w, "job", "1");
    text(w, "phase", polls > 1 ? "failed" : "placing");
    text(w, "why", LONG_REASON);
    flag(w, "over", polls > 1);
    flag(w, "failed", polls > 1);
}

static void test_progress_is_whole(void **unused)
{
    (void)unused;
    assert_int_equal(run("env create e --guests 2 --kernel k", failing_job), CLI_FAILED);
    assert_string_equal(err, "looking for hosts with capacity; " LONG_REASON
                             "\nviolin: " LONG_REASON "\n");
}

static void moving(const char *method, uint64_t id, struct vi_writer *w)
{
    static const char *const phases[] = {"", "getting grants", "asking for room", "moved"};
    polls = strcmp(method, "env.move.show") ? 0 : polls + 1;
    response(w, id);
    vi_write_map(w, 4);
    text(w, "id", "1");
    text(w, "phase", phases[polls]);
    text(w, "why", polls == 2 ? "taking leases" : "");
    flag(w, "over", polls == 3);
}

static void test_move_in_words(void **unused)
{
    (void)unused;
    assert_int_equal(run("env move e venus", moving), CLI_OK);
    assert_string_equal(err, "preparing the guests' hosts\nasking for room: reserving room\n");
    assert_string_equal(out, "moved\n");
}

/* ---- explanations ---- */

static void taken_over(struct vi_writer *w)
{
    value(w, "{'records':"
             "   [{'kind': 'protect',"
             "     'text': 'south takes web over from north, which has fallen silent',"
             "     'words': {'from': 'north',"
             "               'to': 'south'}}]}");
}

static void guest(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    if (!strcmp(method, "history")) {
        taken_over(w);
        return;
    }

    vi_write_map(w, 3);
    text(w, "guest", "web");
    field(w, "numbers", "{'cpu_utilisation': 1.37137}");
    vi_write_str(w, "decisions");
    vi_write_array(w, 3);
    for (unsigned i = 0; i < 3; i++) {
        vi_write_map(w, 5);
        number(w, "at", 1e9 - 60 * i);
        text(w, "kind", "grow");
        text(w, "text", i ? "earlier" : "latest");
        flag(w, "done", false);
        field(w, "numbers",
              "{'before_mib': 256,"
              " 'utilisation': 0.9,"
              " 'shares': 33.3333}");
    }
}

static void test_explain_guest(void **unused)
{
    (void)unused;
    assert_int_equal(run("explain web", guest), CLI_OK);
    says(out, "demand, of its entitlement: 137 %\n");
    says(out, "latest (not done)\n            before 256 MiB, utilisation 90 %, shares 33\n"
              "            3 times since 2001-09-09 01:44:40\n");
    assert_null(strstr(out, "earlier"));
    says(asked, "kind move,protect");
    says(out, "south takes web over from north, which has fallen silent\n");
}

static void guests_elsewhere(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    vi_write_map(w, 1);
    if (!strcmp(method, "explain")) {
        list_of_one(w, "guests", 2);
        text(w, "name", "db-1");
        text(w, "host", "south");
        return;
    }

    field(w, "hosts", "['south']");
}

static void test_things_elsewhere(void **unused)
{
    (void)unused;
    assert_int_equal(run("env show db", guests_elsewhere), CLI_OK);
    says(out, "db-1   south");
    assert_int_equal(run("stop", empty), CLI_USAGE);
    says(err, " stop`?");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_wait_for_protection), cmocka_unit_test(test_progress_is_whole),
        cmocka_unit_test(test_move_in_words), cmocka_unit_test(test_explain_guest),
        cmocka_unit_test(test_things_elsewhere)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
