/* The operators' commands, against a server that answers what a test wants: history, plan, explain,
 * todo, drain. */
#include "tests/unit/peer/client/cli/cli_server.h"

#include "peer/base/phrases.h"

static const char history[] = "{'host': 'north',"
                              " 'kept': {'records': 9,"
                              "          'since': 999999999},"
                              " 'summary': {'records': 2,"
                              "             'moved': 1,"
                              "             'arrived': 0,"
                              "             'failed': 3,"
                              "             'bytes': 20971520,"
                              "             'mean_pause_s': 0.125},"
                              " 'records': [{'at': 1000000000,"
                              "              'kind': 'balloon',"
                              "              'subject': 'web',"
                              "              'text': 'web: memory 256 → 512 MiB'},"
                              "             {'at': 1000000000,"
                              "              'kind': 'moved',"
                              "              'subject': 'web',"
                              "              'text': 'web moved to south',"
                              "              'words': {'from': 'north',"
                              "                        'to': 'south',"
                              "                        'why': 'ordered by an operator'},"
                              "              'numbers': {'memory_mib': 256,"
                              "                          'bytes': 20971520,"
                              "                          'duration_s': 1.25,"
                              "                          'pause_s': 0.125}}]}";

static const char no_history[] = "{'host': 'north',"
                                 " 'records': []}";

/* What was kept is said on a line of its own where both don't fit on one. */
static const char wide_history[] = "{'host': 'north',"
                                   " 'kept': {'records': 8,"
                                   "          'since': 999999999},"
                                   " 'summary': {'records': 8,"
                                   "             'bytes': 20971520,"
                                   "             'mean_pause_s': 0.125,"
                                   "             'environments': 1}}";

static void test_history(void **unused)
{
    (void)unused;
    assert_int_equal(run("history web --since 24h --kind move,balloon --limit 5", always(history)),
                     CLI_OK);
    assert_string_equal(asked, "history {since_s 86400 limit 5 subject web kind move,balloon}\n"
                               "explain {guest env:web}\n");
    says(out, "2001-09-09 01:46:40  balloon  web: memory 256 \xe2\x86\x92 512 MiB\n");
    says(out, "moved    web  north \xe2\x86\x92 south  256 MiB, 20 MiB sent in 1.2 s, pause 0.12 s "
              " (ordered by an operator)\n");
    says(out,
         "north: 1 migrated away (20 MiB sent, mean pause 0.12 s), 0 arrived, 3 failed; 2 records "
         "of 9 since 2001-09-09 01:46:39 UTC\n");
    assert_int_equal(run("history", always(wide_history)), CLI_OK);
    says(out, "0 failed, 1 environments moved to other domains; 8 records of 8 since 2001-09-09 "
              "01:46:39 UTC\n");
    assert_int_equal(run("history", always(no_history)), CLI_OK);
    assert_string_equal(asked, "history {since_s 0 limit 100}\n");
    says(out,
         "this host's history has no such records\n\nnorth: 0 migrated away, 0 arrived, 0 failed; "
         "0 records\n");
    assert_int_equal(run("history --json", always(history)), CLI_OK);
    says(out, "{\"host\":\"north\",\"kept\":");
    assert_int_equal(run("history --since soon", always(history)), CLI_USAGE);
    assert_int_equal(run("history --limit 1001", always(history)), CLI_USAGE);
    assert_string_equal(asked, "");
}

/* One answer serves both calls. This host has recorded the earlier gain itself. */
static const char with_gains[] =
    "{'host': 'north',"
    " 'records': [{'at': 1000000030, 'kind': 'gain', 'text': 'first'}],"
    " 'gains': [{'at': 1000000100, 'text': 'second'},"
    "           {'at': 1000000000, 'text': 'first'}]}";

static void test_history_adds_gains_of_other_hosts(void **unused)
{
    (void)unused;
    assert_int_equal(run("history env:job", always(with_gains)), CLI_OK);
    says(asked, "explain {guest env:job}\n");
    says(out, "have gained\n2001-09-09 01:48:20  gain     second\n");

    assert_int_equal(run("history job --since 1h", always(with_gains)), CLI_OK);
    assert_null(strstr(out, "second"));
    assert_int_equal(run("history job --kind moved", always(with_gains)), CLI_OK);
    assert_null(strstr(asked, "explain"));
    assert_int_equal(run("history guest:job", always(with_gains)), CLI_OK);
    assert_null(strstr(asked, "explain"));
}

static void a_move(struct vi_writer *w, const char *guest, bool makes_room)
{
    vi_write_map(w, 9);
    text(w, "guest", guest);
    text(w, "from", "north");
    text(w, "to", "south");
    number(w, "memory_mib", 512);
    number(w, "seconds", 10.2);
    number(w, "cpu_pct", 20);
    flag(w, "makes_room", makes_room);
    text(w, "why", makes_room ? "" : "its host is to be empty");
    text(w, "command", "violin migrate web south");
}

static void plan(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_map(w, 7);
    vi_write_str(w, "moves");
    vi_write_array(w, 2);
    a_move(w, "web", false);
    a_move(w, "small", true);
    field(w, "stuck",
          "[{'guest': 'db',"
          "  'host': 'north',"
          "  'why': 'no other host has room for it'}]");
    field(w, "hosts",
          "[{'host': 'north',"
          "  'known': true,"
          "  'memory_before': 0.5,"
          "  'memory_after': 0.25,"
          "  'cpu_before': 0.1,"
          "  'cpu_after': 0,"
          "  'guests_before': 2,"
          "  'guests_after': 1}]");
    field(w, "silent", "['west']");
    field(w, "notes", "['it can grow to 512 MiB only']");
    field(w, "without", "['north']");
    field(w, "elsewhere",
          "{'environment': 'shop',"
          " 'domain': 'venus',"
          " 'guests': 2,"
          " 'stay': 1,"
          " 'memory_mib': 800,"
          " 'cpu_pct': 40,"
          " 'fits': false,"
          " 'why': 'it has 100 MiB free, 800 are needed'}");
}

static void test_plan(void **unused)
{
    (void)unused;
    assert_int_equal(
        run("plan --guest web --memory x2 --without north,east --env shop --to venus", plan),
        CLI_OK);
    assert_string_equal(asked, "plan {guest web memory x2 without north,east env shop to venus}\n");
    says(out, "1 guest(s) would move, in this order:\n   1. web  north \xe2\x86\x92 south, 512 MiB "
              "in about 10 s, 20 % of a CPU: its host is to be empty\n"
              "      on north: violin migrate web south\n  finds no room: db on north: no other "
              "host has room for it\n"
              "these would make room for them");
    says(out, "shop to venus: 2 guest(s) with 800 MiB and 40 % of a CPU would leave, 1 would "
              "stay\n  venus would not take them: it has 100 MiB free");
    says(out, "HOST   MEMORY  AFTER   CPU  AFTER  GUESTS  AFTER\nnorth    50 %   25 %  10 %    0 % "
              "      2      1\n");
    says(out, "note: it can grow to 512 MiB only\nthese hosts did not answer: "
              "west\nnothing was changed; `violin drain north` migrates those that find room\n");
    assert_int_equal(run("plan", plan), CLI_USAGE);
    assert_string_equal(asked, "");
    assert_int_equal(run("plan --without north --json", plan), CLI_OK);
    says(out, "{\"moves\":[");
}

static const char refused_there[] = "{'guest': 'web',"
                                    " 'from': 'north',"
                                    " 'on': 'south',"
                                    " 'needs_mib': 512,"
                                    " 'needs_pct': 20,"
                                    " 'here': ['it was moved a short while ago'],"
                                    " 'there': ['this host is being drained',"
                                    "           'an image is missing']}";

static const char taken_there[] = "{'guest': 'web',"
                                  " 'from': 'north',"
                                  " 'on': 'south',"
                                  " 'there': [],"
                                  " 'utilisation_there': 0.71,"
                                  " 'rank': 2,"
                                  " 'of': 3}";

static const char host[] = "{'host': 'south',"
                           " 'mode': 'observe',"
                           " 'draining': 'yes',"
                           " 'memory_total_mib': 4096,"
                           " 'memory_free_mib': 1024,"
                           " 'cpu_wanted_pct': 120,"
                           " 'cpu_capacity_pct': 375,"
                           " 'takes': {'why_not': 'it is being drained'},"
                           " 'guests': [],"
                           " 'why': ['nothing is short']}";

static const char running_guest[] = "{'guest': 'web', 'environment': 'e', 'state': 'running'}";

static void test_explain(void **unused)
{
    (void)unused;
    assert_int_equal(run("explain web", always(running_guest)), CLI_OK);
    says(out, "web of e, running\n");
    assert_int_equal(run("explain web --on south", always(refused_there)), CLI_OK);
    assert_string_equal(asked, "explain {guest web on south}\n");
    says(out,
         "web, of north, on south? It needs 512 MiB and 20 % of a CPU.\nsouth would refuse it:\n  "
         "this host is being drained\n  an image is missing\n"
         "the policy of north does not migrate it there by itself:\n  it was moved a short while "
         "ago\n");
    assert_int_equal(run("explain web --on south", always(taken_there)), CLI_OK);
    says(out, "south would take it; it would be 71 % utilised then: place 2 of 3 that fit\nan "
              "operator may migrate it: violin migrate web south\n");
    assert_int_equal(run("explain --host south", always(host)), CLI_OK);
    assert_string_equal(asked, "explain {guest host:south}\n");
    says(out, "south, mode observe, being drained\n  memory  3072 of 4096 MiB used, 1024 free\n  "
              "CPU     120 % demanded of 375 %\n"
              "  takes   no guest: it is being drained\n\nno guest of an environment is on "
              "it\n\nnothing is short\n");
    assert_int_equal(run("explain", always(host)), CLI_USAGE);
    assert_int_equal(run("explain web --host south", always(host)), CLI_USAGE);
    assert_int_equal(run("explain --host south --on north", always(host)), CLI_USAGE);
}

static const char todo[] = "{'mode': 'observe',"
                           " 'suggestions': [{'command': 'xl mem-set web 512m',"
                           "                  'text': 'web: memory 256 to 512 MiB'},"
                           "                 {'command': 'violin migrate db south',"
                           "                  'text': 'db should move',"
                           "                  'gain_cpu_s': 60,"
                           "                  'cost_cpu_s': 2.5}]}";

static const char nothing_to_do[] = "{'mode': 'auto'}";

static void test_todo(void **unused)
{
    (void)unused;
    assert_int_equal(run("todo", always(todo)), CLI_OK);
    assert_string_equal(out, "xl mem-set web 512m\n    web: memory 256 to 512 MiB\nviolin migrate "
                             "db south\n    db should move: gains 60 CPU seconds, costs 2.5\n");
    assert_int_equal(run("todo", always(nothing_to_do)), CLI_OK);
    assert_string_equal(out, "nothing to do: in mode auto the policy acts by itself\n");
}

static unsigned polls;

static void draining(const char *method, uint64_t id, struct vi_writer *w)
{
    bool over = !strcmp(method, "undrain") || polls++ > 0;
    response(w, id);
    vi_write_map(w, 6);
    text(w, "host", "south");
    flag(w, "draining", strcmp(method, "undrain") != 0);
    flag(w, "drained", over);
    flag(w, "within", true);
    number(w, "guests_here", over ? 0 : 40); /* more than are told of */
    vi_write_str(w, "guests");
    vi_write_array(w, over ? 0 : 1);
    if (over)
        return;
    value(w, "{'name': 'web',"
             " 'why_here': 'it is being moved'}");
}

static void test_drain(void **unused)
{
    (void)unused;
    polls = 0;
    assert_int_equal(run("drain south --deadline 2h --within-domain", draining), CLI_OK);
    assert_string_equal(asked, "drain {host south deadline_s 7200 within 1}\n");
    says(out, "south is being drained within its domain: 40 guest(s) still here\n");
    polls = 0;
    assert_int_equal(run("drain south --wait", draining), CLI_OK);
    assert_string_equal(asked, "drain {host south}\ndrain.show {host south}\n");
    says(out, "south is drained");
    assert_int_equal(run("undrain south", draining), CLI_OK);
    assert_string_equal(asked, "undrain {host south}\n");
    assert_string_equal(out, "south takes guests\n");
}

static void stuck(const char *method, uint64_t id, struct vi_writer *w)
{
    if (!strcmp(method, "plan")) {
        response(w, id);
        vi_write_map(w, 1);
        vi_write_str(w, "moves");
        vi_write_array(w, 1);
        a_move(w, "web", true);
        return;
    }
    response(w, id);
    value(w, "{'host': 'south',"
             " 'draining': true,"
             " 'stuck': true,"
             " 'guests_here': 20,"
             " 'guests': [{'name': 'web',"
             "             'why_here': 'no other host has room for it'}]}");
}

/* The command doesn't wait for ever: it ends, and says who is left and what would help. */
static void test_drain_in_vain(void **unused)
{
    (void)unused;
    assert_int_equal(run("drain south --wait", stuck), CLI_FAILED);
    says(out, "web    no other host has room for it\n");
    says(err, "violin: no guest could leave south for two minutes, and it still has web and 19 "
              "more\nThese commands help, in this order:\n"
              "  on north: violin migrate web south\nThe draining goes on until `violin "
              "undrain`.\n");
}

static void hanging(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    value(w, "{'host': 'south', 'draining': true, 'stuck': true, 'guests_here': 1,"
             " 'guests': [{'name': 'web', 'why_here': '" PHRASE_MIGRATION_HANGS "'}]}");
}

/* Room elsewhere wouldn't help, so nothing is planned. */
static void test_drain_behind_a_migration(void **unused)
{
    (void)unused;
    assert_int_equal(run("drain south --wait", hanging), CLI_FAILED);
    says(err, "\nweb: " PHRASE_MIGRATION_HANGS "\nThe draining goes on");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_history),
                                       cmocka_unit_test(test_history_adds_gains_of_other_hosts),
                                       cmocka_unit_test(test_plan),
                                       cmocka_unit_test(test_explain),
                                       cmocka_unit_test(test_todo),
                                       cmocka_unit_test(test_drain),
                                       cmocka_unit_test(test_drain_in_vain),
                                       cmocka_unit_test(test_drain_behind_a_migration)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
