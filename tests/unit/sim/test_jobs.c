/* Whole peers decide for jobs: which environment leaves, and when it returns. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/experiments/policy_run.h"
#include "tests/unit/unit.h"

#define SITES(more_of_away)                                                                        \
    "name jobs\ndom0 2%\ndomain home hosts 2 cpus 8 memory 64GB\n"                                 \
    "domain away hosts 2 cpus 8 memory 64GB " more_of_away "\n"
/* Its disks keep it at home. */
#define ANCHORED(guests, seconds)                                                                  \
    "environment anchored in home guests " guests " vcpus 8 spins data 4000GB\n"                   \
    "stage anchored for " seconds "\n"

static struct pw_scenario scenario;
static struct pw_run *run;

static int tear_down(void **unused)
{
    (void)unused;
    policy_run_free(run);
    pw_scenario_free(&scenario);
    return 0;
}

/* Returns how often guests of the first environment have migrated. */
static unsigned play(const char *text)
{
    struct words_error err;

    if (!pw_parse(&scenario, text, strlen(text), &err))
        fail_msg("line %u: %s", err.line, err.text);
    run = policy_run(&scenario, PW_VIOLIN, 1);
    return run->w->env[0].moves;
}

static bool is_at_home(void)
{
    return run->w->host[run->w->guest[0].host].domain == 0;
}

static void an_idle_bystander_stays(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") "run 400s\nenvironment shop in home guests 2\n"
                                    "stage shop demand 2%\n" ANCHORED("3", "9000s")),
                     0);
}

#define VISITOR                                                                                    \
    "link 10Gb/s\nenvironment job in home guests 2 vcpus 8 spins syncs 10 exchange 1MB/s\n"

static void a_return_waits_for_the_job(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") "run 1200s\n" VISITOR "stage job\n" ANCHORED("2", "150s")), 2);
    assert_false(is_at_home());
}

static void it_returns_when_the_job_has_ended(void **unused)
{
    (void)unused;
    unsigned moves =
        play(SITES("") "run 1200s\n" VISITOR
                       "stage job for 900s\nstage job demand 1%\n" ANCHORED("2", "150s"));
    assert_true(moves >= 4 && is_at_home());
}

static void a_job_does_not_leave_for_slower_hosts(void **unused)
{
    (void)unused;
    assert_int_equal(
        play(SITES("slow 2 50%") "run 400s\n" VISITOR "stage job\n" ANCHORED("2", "9000s")), 0);
}

/* It is in a serial phase, so it would fit any idle host for now. */
#define WIDE_GUEST(cpus_away)                                                                      \
    "name jobs\ndom0 2%\nlink 10Gb/s\nrun 400s\ndomain home hosts 1 cpus 8 memory 64GB\n"          \
    "domain away hosts 2 cpus " cpus_away " memory 64GB\n"                                         \
    "environment job in home guests 1 vcpus 8\nstage job demand 20%\n" ANCHORED("1", "9000s")

static void a_wide_guest_does_not_leave_for_narrow_hosts(void **unused)
{
    assert_int_equal(play(WIDE_GUEST("2")), 0);
    tear_down(unused);
    assert_int_equal(play(WIDE_GUEST("8")), 1);
}

/* Together they would each get a quarter of the link, and send their memory several times. */
static void busy_guests_cross_a_slow_link_one_by_one(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") "run 200s\nlink 1Gb/s\nenvironment job in home guests 4 "
                                    "memory 1GB used 500MB dirty 25MB/s\n"
                                    "stage job\nat 60s move job to away\n"),
                     4);
    assert_in_range(run->w->sent_kb / 1024, 4 * 1000, 4 * 1400); /* MiB */
}

/* Two jobs share the cores of a host, although it has a thread for each vCPU. */
#define SHARING(cores_away)                                                                        \
    "name jobs\ndom0 2%\nlink 10Gb/s\nrun 1800s\ndomain home hosts 1 cpus 16 cores 8 memory "      \
    "64GB\n"                                                                                       \
    "domain away hosts 1 cpus 16 cores " cores_away " memory 64GB\n"                               \
    "environment job in home guests 1 vcpus 8 spins\nstage job\n" ANCHORED("1", "9000s")

static void a_job_leaves_for_idle_cores(void **unused)
{
    (void)unused;
    assert_int_equal(play(SHARING("8")), 1);
    assert_false(is_at_home());
}

static void a_job_does_not_leave_for_idle_threads(void **unused)
{
    (void)unused;
    assert_int_equal(play(SHARING("4")), 0);
}

static void a_job_does_not_leave_over_a_link_that_it_outwrites(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") "run 600s\nlink 1Gb/s\n"
                                    "environment job in home guests 2 vcpus 8 memory 8GB used 4GB\n"
                                    "stage job\n" ANCHORED("2", "9000s")),
                     0);
}

/* It stays there while its owner prepares the job. */
static void a_job_is_made_where_the_cpus_are(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") "run 900s\nplace\n"
                                    "environment job in home guests 2 vcpus 8 start 60s anywhere\n"
                                    "stage job demand 1%\n" ANCHORED("2", "9000s")),
                     0);
    assert_false(is_at_home());
}

/* The job is made in `away`, whose own job then wants all CPUs there. */
#define DISPLACED(run) DISPLACED_OVER("10Gb/s", run)
#define DISPLACED_OVER(link, run)                                                                  \
    "run " run "\nplace\nlink " link "\n"                                                          \
    "environment job in home guests 2 vcpus 8 spins start 60s anywhere\nstage job\n"               \
    "environment own in away guests 2 vcpus 8 spins start 200s\nstage own for 9000s\n" ANCHORED(   \
        "2", "9000s")

static void the_lenders_job_is_not_slowed(void **unused)
{
    (void)unused;
    play(SITES("") DISPLACED("700s"));
    assert_false(is_at_home());
    assert_in_range(100 * run->w->env[1].rate / 8, 91, 100); /* percent of its 8 vCPUs */
}

static void a_displaced_job_waits_before_it_crowds_its_home(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") DISPLACED("700s")), 0);
    assert_false(is_at_home());
}

static void a_displaced_job_returns_to_a_full_home(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") DISPLACED("1500s")), 2);
    assert_true(is_at_home());
    assert_int_equal(run->w->env[1].moves, 0);
}

/* Its copy takes longer than `payoff-horizon`. */
static void a_displaced_job_returns_over_a_slow_link(void **unused)
{
    (void)unused;
    assert_int_equal(play(SITES("") DISPLACED_OVER("100Mb/s", "6000s")), 2);
    assert_true(is_at_home());
}

/* It has just come by a move, and the third domain is idle only since then. */
static void a_displaced_job_goes_on_without_a_cooldown(void **unused)
{
    (void)unused;
    unsigned moves =
        play(SITES("") "domain third hosts 2 cpus 8 memory 64GB\nrun 500s\n" VISITOR "stage job\n"
                       "environment own in away guests 2 vcpus 8 spins start 200s\n"
                       "stage own for 9000s\n"
                       "environment early in third guests 2 vcpus 8 spins\n"
                       "stage early for 180s\n" ANCHORED("2", "9000s"));
    assert_int_equal(moves, 4);
    assert_int_equal(run->w->host[run->w->guest[0].host].domain, 2);
    assert_int_equal(run->w->env[1].moves, 0);
}

/* When the short job ends. It needs 60 s, and comes last to a home that is full for ten minutes. */
static double short_job_ends_s(enum pw_system system, const char *more_of_it)
{
    struct words_error err;
    char text[1000];

    snprintf(text, sizeof text,
             "%srun 1600s\nplace\n"
             "environment first in home guests 2 vcpus 8 start 60s run-time 1h\n"
             "stage first work 4800\n"
             "environment next in home guests 2 vcpus 8 start 100s run-time 2h\n"
             "stage next work 4800\n"
             "environment short in home guests 2 vcpus 8 start 120s run-time 2m %s\n"
             "stage short work 480\n",
             SITES(""), more_of_it);
    assert_true(pw_parse(&scenario, text, strlen(text), &err));
    run = policy_run(&scenario, system, 1);

    double ended_s = (double)run->w->env[2].ended / VI_SEC;
    tear_down(NULL);
    return ended_s;
}

static void only_preemption_lets_a_short_job_pass_one_that_runs(void **unused)
{
    (void)unused;
    assert_in_range(short_job_ends_s(PW_QUEUE_SHORTEST, "anywhere"), 180, 190);
    assert_in_range(short_job_ends_s(PW_QUEUE_SHORTEST, ""), 720, 740);
    assert_in_range(short_job_ends_s(PW_QUEUE_SUSPEND, ""), 180, 190);
    assert_in_range(short_job_ends_s(PW_QUEUE_REQUEUE_TIERS, ""), 180, 190);
    assert_in_range(short_job_ends_s(PW_TURNS, ""), 180, 190);
}

/* Each job takes the only host's CPUs and most of its memory: 20 s at the rate of its storage. */
#define FULL_HOST                                                                                  \
    "name jobs\nrun 2h\nplace\nlink 10Gb/s\nstorage 1024MB/s\nguests start 3s stop 3s\n"           \
    "domain home hosts 1 cpus 8 memory 32GB\n"                                                     \
    "environment long in home guests 1 vcpus 8 memory 20000MB used 15000MB maximum 20000MB "       \
    "start 20s run-time 1h saved 300MB on 1\nstage long for 900s\n"                                \
    "environment short in home guests 1 vcpus 8 memory 20000MB used 15000MB maximum 20000MB "      \
    "start 200s run-time 2m saved 300MB on 1\nstage short for 100s\n"

static double lost_s(const char *text, enum pw_system system, unsigned env)
{
    struct words_error err;

    if (!pw_parse(&scenario, text, strlen(text), &err))
        fail_msg("line %u: %s", err.line, err.text);
    run = policy_run(&scenario, system, 1);
    assert_int_equal(run->w->env[env].state, PW_ENDED);

    double lost = pw_execution_s(run->w, env) - scenario.env[env].stage[0].work / 8;
    tear_down(NULL);
    return lost;
}

static void a_job_pays_for_saving_and_a_queue_for_what_it_kills(void **unused)
{
    (void)unused;
    assert_in_range(lost_s(FULL_HOST, PW_TURNS, 1), 20 + 2 + 3, 35);
    assert_in_range(lost_s(FULL_HOST "quick\n", PW_TURNS, 1), 20 + 2 + 3, 35);
    assert_in_range(lost_s(FULL_HOST, PW_TURNS, 0), 3 + 22 + 106 + 21, 170);
    assert_in_range(lost_s(FULL_HOST "quick\n", PW_TURNS, 0), 3 + 22 + 106 + 21, 170);
    assert_int_equal(lost_s(FULL_HOST, PW_QUEUE_SUSPEND, 1), 721 + 1);
    assert_int_equal(lost_s(FULL_HOST, PW_QUEUE_REQUEUE, 1), 1);
    assert_int_equal(lost_s(FULL_HOST, PW_QUEUE_REQUEUE, 0), 180 + 101 + 1);
}

/* Its 12 GiB take the link for 10 s. */
static void a_start_on_another_host_pays_for_the_copy(void **unused)
{
    const char *text = SITES("") "run 1h\nplace\nquick\nlink 10Gb/s\n"
                                 "environment first in home guests 1 vcpus 8 start 20s run-time 9m "
                                 "saved 2GB on 1 data 10GB\nstage first for 500s\n"
                                 "environment next in home guests 1 vcpus 8 start 60s run-time 1h "
                                 "saved 2GB on 1 data 10GB\nstage next for 500s\n";

    (void)unused;
    assert_in_range(lost_s(text, PW_TURNS, 0), 0, 3);
    assert_in_range(lost_s(text, PW_TURNS, 1), 10 + 1, 15);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_idle_bystander_stays, tear_down),
        cmocka_unit_test_teardown(a_return_waits_for_the_job, tear_down),
        cmocka_unit_test_teardown(it_returns_when_the_job_has_ended, tear_down),
        cmocka_unit_test_teardown(a_job_does_not_leave_for_slower_hosts, tear_down),
        cmocka_unit_test_teardown(a_job_does_not_leave_over_a_link_that_it_outwrites, tear_down),
        cmocka_unit_test_teardown(a_wide_guest_does_not_leave_for_narrow_hosts, tear_down),
        cmocka_unit_test_teardown(busy_guests_cross_a_slow_link_one_by_one, tear_down),
        cmocka_unit_test_teardown(a_job_leaves_for_idle_cores, tear_down),
        cmocka_unit_test_teardown(a_job_does_not_leave_for_idle_threads, tear_down),
        cmocka_unit_test_teardown(a_job_is_made_where_the_cpus_are, tear_down),
        cmocka_unit_test_teardown(the_lenders_job_is_not_slowed, tear_down),
        cmocka_unit_test_teardown(a_displaced_job_waits_before_it_crowds_its_home, tear_down),
        cmocka_unit_test_teardown(a_displaced_job_returns_to_a_full_home, tear_down),
        cmocka_unit_test_teardown(a_displaced_job_returns_over_a_slow_link, tear_down),
        cmocka_unit_test_teardown(a_displaced_job_goes_on_without_a_cooldown, tear_down),
        cmocka_unit_test(only_preemption_lets_a_short_job_pass_one_that_runs),
        cmocka_unit_test(a_job_pays_for_saving_and_a_queue_for_what_it_kills),
        cmocka_unit_test(a_start_on_another_host_pays_for_the_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
