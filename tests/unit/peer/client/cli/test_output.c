/* Where output goes: a terminal gets what fits it, a file or a pipe gets all of it, and what can't
 * be written is a failure. */
#include <pty.h>

#include "peer/client/cli/command.h"
#include "tests/unit/peer/client/cli/cli_server.h"

#define LONG_MAY "admit, renew, revoke, env, federate"
#define LONG_NAME                                                                                  \
    "n\xc3\xb6rdlicher-rechner-mit-einem-sehr-langen-namen-im-ersten-stock.example.org"

static void wide(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_array(w, 1);
    vi_write_map(w, 9);
    text(w, "name", LONG_NAME);
    text(w, "id", "00112233445566778899aabbccddeeff");
    text(w, "state", "alive");
    text(w, "address", "[2001:db8:1234:5678:9abc:def0:1234:5678]:7946");
    number(w, "memory_free_mib", 102400);
    number(w, "memory_total_mib", 1024000);
    number(w, "cpu_capacity_pct", 12800);
    text(w, "placement", "balance");
    text(w, "capabilities", LONG_MAY);
}

/* Hosts in two states; the second has a reason that is long. */
static const char states[] =
    "[{'name': 'north',"
    "  'state': 'alive'},"
    " {'name': 'south',"
    "  'state': 'suspect',"
    "  'path': 'relayed',"
    "  'since_s': 7,"
    "  'why': 'nothing passes directly between the two, neither this way nor the other way'}]";

static const char warning[] = "{'warnings': ['one copy is suspended']}";

static const char times[] = "{'not_after': 1700000000,"
                            " 'expires_at': 1700000000}";

/* In a file or a pipe all of a table is there, however long its lines are. */
static void test_wide_table(void **unused)
{
    (void)unused;
    assert_int_equal(run("members host1", wide), CLI_OK);
    says(out, LONG_NAME "  00112233  alive  [2001:db8:1234:5678:9abc:def0:1234:5678]:7946");
    says(out, "1000 GiB  -     balance");
    says(out, LONG_MAY "  -  ");
    assert_int_equal(run("members --json", wide), CLI_OK);
    says(out, LONG_NAME);
    says(out, LONG_MAY);
}

/* An environment with so many guests that their names take more than 1 KiB. */
static void many_guests(const char *method, uint64_t id, struct vi_writer *w)
{
    char name[40];
    (void)method;
    response(w, id);
    vi_write_map(w, 1);
    vi_write_str(w, "guests");
    vi_write_array(w, 64);
    for (unsigned i = 1; i <= 64; i++) {
        snprintf(name, sizeof name, "computation-of-physics-%u", i);
        vi_write_str(w, name);
    }
}

static void test_long_value(void **unused)
{
    (void)unused;
    assert_int_equal(run("env show physics", many_guests), CLI_OK);
    says(out, "computation-of-physics-63, computation-of-physics-64\n");
}

/* One event. */
static const char event[] = "[{'at': 1700000000.5,"
                            "  'kind': 'mode'}]";

static const char *at_columns;

/* What `words` print on a terminal of so many columns. */
static void on_terminal(const char *words, answer_fn *with, unsigned short columns,
                        const char *colour)
{
    struct winsize w = {.ws_row = 24, .ws_col = columns};
    char copy[128], *argv[16], *save = NULL;
    size_t have = 0;
    ssize_t n;
    int fd, argc = 0, status;
    pid_t pid;
    answer = with;
    snprintf(copy, sizeof copy, "%s", words);
    for (char *t = strtok_r(copy, " ", &save); t; t = strtok_r(NULL, " ", &save))
        argv[argc++] = t;
    argv[argc] = NULL;
    fflush(stdout);
    pid = forkpty(&fd, NULL, NULL, &w);
    assert_true(pid >= 0);
    if (pid == 0) {
        setenv("TERM", "xterm", 1);
        setenv("NO_COLOR", colour, 1);
        _exit(cli_run(
            &(struct cli_context){.config_file = "/dev/null", .methods = methods, .socket = path},
            argc, argv));
    }
    while ((n = read(fd, out + have, sizeof out - 1 - have)) > 0)
        have += (size_t)n;
    out[have] = 0;
    close(fd);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WEXITSTATUS(status), 0);
    at_columns = words;
}

/* On a terminal the table fits: columns that say nothing and spare ones go, the last text goes on
 * in the next line, long words are cut. */
static void test_terminal(void **unused)
{
    (void)unused;
    for (unsigned short columns = 80; columns <= 200; columns += 20) {
        on_terminal("members", wide, columns, "1");
        assert_null(strchr(out, 0x1b));
        for (char *line = strtok(out, "\r\n"); line; line = strtok(NULL, "\r\n"))
            if (cli_width(line) > columns)
                fail_msg("%s at %u columns: %s", at_columns, columns, line);
    }
    on_terminal("members", always(states), 80, "");
    says(out, "\033[32malive\033[0m");
    says(out, "\033[33msuspect\033[0m");
    on_terminal("reachability", always(states), 76, "1");
    says(out, "neither this\r\n");
    on_terminal("status", always(warning), 80, "");
    says(out, "\033[33mwarning:\033[0m one copy is suspended");
}

/* Output that can't be written is a failure; a reader that has enough needs no words. */
static void test_output(void **unused)
{
    static const char *const commands[] = {"status --json", "members",       "help",    "env list",
                                           "help env",      "top --times 1", "history", "events"};
    (void)unused;
    for (unsigned i = 0; i < sizeof commands / sizeof *commands; i++) {
        into = "/dev/full";
        assert_int_equal(run(commands[i], empty), CLI_FAILED);
        says(err, "violin: the output can't be written");
        into = NULL;
    }
}

/* Beside each point in time is its text, in the local zone. */
static void test_times(void **unused)
{
    (void)unused;
    assert_int_equal(run("cert --json", always(times)), CLI_OK);
    says(out, "\"not_after\":1700000000,\"not_after_time\":\"2023-11-14T22:13:20+00:00\"");
    assert_int_equal(run("invite --json", always(times)), CLI_OK);
    says(out, "\"expires_at\":1700000000,\"expires_time\":\"2023-11-14T22:13:20+00:00\"");
    assert_int_equal(run("events --json", always(event)), CLI_OK);
    says(out, "[{\"at\":1700000000.5,\"time\":\"2023-11-14T22:13:20+00:00\",\"kind\":\"mode\"}]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_wide_table),
                                       cmocka_unit_test(test_long_value),
                                       cmocka_unit_test(test_terminal),
                                       cmocka_unit_test(test_output), cmocka_unit_test(test_times)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
