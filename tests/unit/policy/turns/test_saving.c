/* The queue saves jobs whose memory another needs, and reserves hosts where it can't. */
#include "tests/unit/policy/turns/turns_world.h"

#define MINUTE 60
#define HOUR   3600
#define LARGE  40 /* GiB, of which a host holds one */
#define SAVE_S 10
#define SWAP   (SAVE_S * VI_SEC + 6 * PERIOD)

static struct job *slow, *quick;

static bool is_saved(const struct job *j)
{
    return saved_nodes(j) == j->nodes;
}

/* The representative, host 0, has no memory for nodes. */
static void fill_hosts_1_and_2(struct job is)
{
    open_world(3, 0);
    w.host[0].gib = 2;
    run_for(2 * PERIOD);

    is.nodes = 2;
    is.gib = LARGE;
    is.run_time_s = is.run_time_s ? is.run_time_s : 9 * HOUR;
    slow = begin(is);
    run_for(2 * VI_MIN);
}

static struct job *order_quick(void)
{
    return quick = order((struct job){.gib = LARGE, .run_time_s = 10 * MINUTE});
}

static void save_slow_for_quick(void)
{
    fill_hosts_1_and_2((struct job){.save_s = SAVE_S});
    order_quick();
    RUN_UNTIL(runs(quick), SWAP);
    assert_true(is_saved(slow));
}

static void assert_slow_comes_back_once(void)
{
    RUN_UNTIL(quick->stage == IS_OVER || !is_saved(slow), 11 * VI_MIN);
    assert_int_equal(quick->stage, IS_OVER);
    RUN_UNTIL(runs(slow), SWAP);
    assert_int_equal(slow->saves, 1);
}

/* ---- saving ---- */

static void test_all_nodes_are_saved_for_a_shorter_job_and_come_back(void **state)
{
    (void)state;
    save_slow_for_quick();
    run_for(VI_MIN);
    assert_int_equal(row_at(0, slow).state, TURN_SAVED);
    assert_in_range(row_at(0, slow).until_s, 8 * MINUTE, 10 * MINUTE);
    assert_slow_comes_back_once();
}

static void test_only_the_job_in_the_way_is_saved(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *first = begin((struct job){.gib = LARGE, .run_time_s = 2 * HOUR, .save_s = SAVE_S});
    struct job *last = begin((struct job){.gib = LARGE, .run_time_s = 9 * HOUR, .save_s = SAVE_S});

    run_for(VI_MIN);
    order_quick();
    RUN_UNTIL(runs(quick), SWAP);
    run_for(VI_MIN);
    assert_true(runs(first) && !first->saves && is_saved(last));
}

static void test_a_job_waits_if_that_takes_less_time(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.run_time_s = 30 * MINUTE, .save_s = 10 * MINUTE});
    order_quick();
    run_for(VI_MIN);
    assert_int_equal(row_at(0, quick).unsaved, TURN_UNSAVED_SLOW);
    RUN_UNTIL(runs(quick), 30 * VI_MIN);
    assert_int_equal(slow->saves, 0);
}

static void test_a_longer_job_has_nobody_saved(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.vcpus = 2, .run_time_s = HOUR, .save_s = SAVE_S});
    struct job *longer = order((struct job){.vcpus = 4, .gib = LARGE, .run_time_s = 9 * HOUR});

    run_for(10 * VI_MIN);
    assert_true(longer->stage == WAITS && !slow->saves);
}

static void test_a_failed_save_brings_all_nodes_back(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.save_s = SAVE_S});
    w.host[2].fails_to_save = true;
    order_quick();
    RUN_UNTIL(saved_nodes(slow) == 1, SWAP);
    RUN_UNTIL(runs(slow), SWAP);
    RUN_UNTIL(row_at(0, quick).unsaved == TURN_UNSAVED_FAILED, LEASE + PERIOD);
    assert_int_equal(quick->stage, WAITS);

    w.host[2].fails_to_save = false;
    RUN_UNTIL(runs(quick), 2 * VI_MIN);
}

static void test_a_job_comes_back_if_the_other_is_cancelled(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.save_s = SAVE_S});
    order_quick();
    RUN_UNTIL(slow->saves, 2 * PERIOD);
    end_job(quick);
    run_for(PERIOD);
    RUN_UNTIL(runs(slow) && !is_swapped(slow), 2 * SWAP);
}

static void test_a_saved_job_has_another_saved_when_its_turn_comes(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.run_time_s = HOUR, .save_s = SAVE_S});
    quick = order((struct job){
        .nodes = 2, .gib = LARGE, .run_time_s = MINUTE, .need_s = 9 * HOUR, .save_s = SAVE_S});

    RUN_UNTIL(runs(quick), SWAP);
    RUN_UNTIL(runs(slow), 2 * VI_HOUR);
    assert_true(is_saved(quick));
    RUN_UNTIL(slow->stage == IS_OVER, 2 * VI_HOUR);
    assert_in_range(slow->saves, 1, 2);
}

static void test_a_saved_job_migrates_to_where_it_runs_sooner(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.save_s = SAVE_S});
    quick = order((struct job){.gib = LARGE, .run_time_s = 3 * HOUR}); /* longer than the copy */
    RUN_UNTIL(runs(quick), SWAP);
    w.host[0].gib = 64;
    RUN_UNTIL(runs(slow), 2 * SWAP);
    assert_true(runs(quick) && slow->migrations == 1 && slow->saves == 1);
}

/* ---- what it can't keep alive ---- */

static void assert_it_waits_for_slow(enum turn_unsaved why)
{
    order_quick();
    run_for(2 * VI_MIN);

    const struct turn_row row = row_at(0, quick);
    assert_true(quick->stage == WAITS && !slow->saves && vi_id_equal(&row.waits_for, &slow->id));
    assert_int_equal(row.unsaved, why);
}

static void test_a_job_with_a_protected_node_is_not_saved(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){0});
    assert_it_waits_for_slow(TURN_UNSAVED_PROTECTED);
}

static void test_a_job_is_only_saved_if_its_head_is_prepared(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.save_s = SAVE_S});
    add_node(slow, 0)->is_head = true;
    run_for(2 * PERIOD);
    assert_it_waits_for_slow(TURN_UNSAVED_HEAD);

    slow->has_prepared_head = true;
    RUN_UNTIL(runs(quick), SWAP);
}

static void test_no_job_is_saved_in_mode_observe(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){.vcpus = 2, .save_s = SAVE_S});
    set_observing(&w.host[2], true);
    run_for(PERIOD);
    quick = order((struct job){.vcpus = 2, .gib = LARGE, .run_time_s = MINUTE});
    run_for(2 * VI_MIN);
    assert_true(quick->stage == WAITS && !slow->saves);
}

/* ---- restarts ---- */

static void test_a_host_that_restarts_keeps_its_node_saved(void **state)
{
    (void)state;
    save_slow_for_quick();
    for (unsigned host = 1; host <= 2; host++) {
        kill_daemon(&w.host[host]);
        run_for(LEASE + 2 * PERIOD);
        start_daemon(&w.host[host]);
        run_for(CALM_AFTER);
    }
    assert_slow_comes_back_once();
}

static void test_a_new_representative_restores_the_job(void **state)
{
    (void)state;
    save_slow_for_quick();
    kill_daemon(&w.host[0]);
    quick->asker = slow->asker = 1;
    assert_slow_comes_back_once();
}

/* ---- idle nodes ---- */

static void save_idle_nodes(void)
{
    fill_hosts_1_and_2((struct job){.run_time_s = 5 * MINUTE, .need_s = HOUR, .save_s = SAVE_S});
    slow->is_idle = true;
    RUN_UNTIL(!row_at(0, slow).nodes, 5 * VI_MIN);

    quick = order((struct job){.nodes = 2, .gib = LARGE, .run_time_s = HOUR, .save_s = SAVE_S});
    RUN_UNTIL(runs(quick), SWAP);
    run_for(5 * VI_MIN);
    assert_true(is_saved(slow) && row_at(0, slow).why == TURN_WHY_IDLE);
}

static void test_idle_nodes_are_saved_until_their_memory_is_free_again(void **state)
{
    (void)state;
    save_idle_nodes();
    end_job(quick);
    RUN_UNTIL(runs(slow), VI_MIN + SWAP);
}

static void test_a_start_of_saved_idle_nodes_asks_for_their_turn(void **state)
{
    (void)state;
    save_idle_nodes();
    ask_for_turn(slow, TURN_WISH_START);
    RUN_UNTIL(runs(slow), 2 * SWAP);
    assert_true(is_saved(quick));

    run_for(3 * VI_MIN); /* its owner has the time to log in */
    assert_true(runs(slow));
}

static void test_a_connection_to_one_saved_idle_node_asks_for_the_turn_of_all(void **state)
{
    (void)state;
    save_idle_nodes();
    slow->node[1].is_called = true;
    RUN_UNTIL(runs(slow), 2 * SWAP);
    assert_true(is_saved(quick));

    run_for(3 * VI_MIN); /* its owner has the time to log in */
    assert_true(runs(slow));
}

/* ---- reservations ---- */

static void test_a_job_behind_idle_nodes_is_stuck_and_closes_no_host(void **state)
{
    (void)state;
    fill_hosts_1_and_2((struct job){0});
    slow->is_idle = true;
    quick = order((struct job){.nodes = 2, .gib = LARGE, .run_time_s = MINUTE});
    run_for(10 * VI_MIN);

    const struct turn_row row = row_at(0, quick);
    assert_true(row.is_stuck && row.waits_for_idle && vi_id_equal(&row.waits_for, &slow->id));
    begin((struct job){.vcpus = 1, .gib = 2, .run_time_s = HOUR});
}

static void test_only_jobs_that_delay_nobody_pass_the_first_one_that_waits(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *first = begin((struct job){.gib = LARGE, .run_time_s = 10 * MINUTE});
    struct job *wide = order((struct job){.nodes = 2, .gib = LARGE, .run_time_s = 15 * MINUTE});
    struct job *late = order((struct job){.gib = LARGE, .run_time_s = 5 * HOUR});

    run_for(VI_MIN);
    assert_int_equal(late->verdict.why, TURN_WHY_RESERVED);
    assert_in_range(row_at(0, wide).until_s, 8 * MINUTE, 9 * MINUTE + 10);
    assert_in_range(row_at(0, late).until_s, 23 * MINUTE, 24 * MINUTE + 10);

    /* One ends in time, and the other leaves enough memory and can be parked. */
    begin((struct job){.vcpus = 4, .gib = LARGE, .run_time_s = 5 * MINUTE, .shares = 1});
    begin((struct job){.vcpus = 4, .gib = 4, .run_time_s = 20 * HOUR});
    RUN_UNTIL(first->stage == IS_OVER, 10 * VI_MIN);
    RUN_UNTIL(runs(wide), 4 * PERIOD);
}

/* ---- the choice, and other domains ---- */

static void test_a_small_job_is_saved_rather_than_a_slow_one_behind_it(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *small = begin((struct job){.gib = LARGE, .run_time_s = 8 * HOUR, .save_s = SAVE_S});
    struct job *last = begin((struct job){.gib = LARGE, .run_time_s = 9 * HOUR, .save_s = 200});

    run_for(VI_MIN);
    order_quick();
    RUN_UNTIL(runs(quick), SWAP);
    assert_true(is_saved(small) && !last->saves);
}

/* The lender is host 0. An ordinary guest fills the other domain's only host. */
static void open_lender(void)
{
    open_world(1, 1);
    w.has_equal_turns = true;
    add_node(define((struct job){.asker = 1}), 1);
    run_for(VI_MIN);
}

static void test_a_visitor_is_saved_only_if_its_head_at_home_is_prepared(void **state)
{
    (void)state;
    for (unsigned is_prepared = 0; is_prepared < 2; is_prepared++) {
        open_lender();
        slow = define((struct job){.gib = LARGE,
                                   .run_time_s = 9 * HOUR,
                                   .asker = 1,
                                   .anywhere = true,
                                   .is_pinned = true,
                                   .save_s = SAVE_S,
                                   .has_prepared_head = is_prepared});
        add_node(slow, 1)->is_head = true;
        run_for(3 * PERIOD);
        slow->nodes++; /* the order leaves out the one that exists */
        ask_for_turn(slow, TURN_WISH_MAKE);
        slow->nodes--;
        RUN_UNTIL(runs(slow), 4 * PERIOD);
        run_for(2 * VI_MIN);

        order_quick();
        run_for(SWAP);
        assert_int_equal(runs(quick), is_prepared);
        assert_int_equal(is_saved(slow), is_prepared);
        if (is_prepared)
            RUN_UNTIL(quick->stage == IS_OVER && runs(slow), 11 * VI_MIN + SWAP);
        else
            assert_int_equal(row_at(0, quick).unsaved, TURN_UNSAVED_ABROAD);
    }
}

static void test_the_lenders_job_is_saved_for_a_visitor_only_with_equal_turns(void **state)
{
    (void)state;
    for (unsigned is_equal = 0; is_equal < 2; is_equal++) {
        open_lender();
        w.has_equal_turns = is_equal;
        slow = begin((struct job){.gib = LARGE, .run_time_s = 9 * HOUR, .save_s = SAVE_S});
        run_for(2 * VI_MIN);
        quick = order(
            (struct job){.gib = LARGE, .run_time_s = 10 * MINUTE, .asker = 1, .anywhere = true});
        run_for(SWAP);
        assert_int_equal(runs(quick), is_equal);
        assert_int_equal(slow->saves, is_equal);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_all_nodes_are_saved_for_a_shorter_job_and_come_back),
        WORLD_TEST(test_only_the_job_in_the_way_is_saved),
        WORLD_TEST(test_a_job_waits_if_that_takes_less_time),
        WORLD_TEST(test_a_longer_job_has_nobody_saved),
        WORLD_TEST(test_a_failed_save_brings_all_nodes_back),
        WORLD_TEST(test_a_job_comes_back_if_the_other_is_cancelled),
        WORLD_TEST(test_a_saved_job_has_another_saved_when_its_turn_comes),
        WORLD_TEST(test_a_saved_job_migrates_to_where_it_runs_sooner),
        WORLD_TEST(test_a_job_with_a_protected_node_is_not_saved),
        WORLD_TEST(test_a_job_is_only_saved_if_its_head_is_prepared),
        WORLD_TEST(test_no_job_is_saved_in_mode_observe),
        WORLD_TEST(test_a_host_that_restarts_keeps_its_node_saved),
        WORLD_TEST(test_a_new_representative_restores_the_job),
        WORLD_TEST(test_idle_nodes_are_saved_until_their_memory_is_free_again),
        WORLD_TEST(test_a_start_of_saved_idle_nodes_asks_for_their_turn),
        WORLD_TEST(test_a_connection_to_one_saved_idle_node_asks_for_the_turn_of_all),
        WORLD_TEST(test_a_job_behind_idle_nodes_is_stuck_and_closes_no_host),
        WORLD_TEST(test_only_jobs_that_delay_nobody_pass_the_first_one_that_waits),
        WORLD_TEST(test_a_small_job_is_saved_rather_than_a_slow_one_behind_it),
        WORLD_TEST(test_a_visitor_is_saved_only_if_its_head_at_home_is_prepared),
        WORLD_TEST(test_the_lenders_job_is_saved_for_a_visitor_only_with_equal_turns),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
