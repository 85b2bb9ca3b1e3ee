/* Who gets which CPUs, and when, while all hosts are well. */
#include "tests/unit/policy/turns/turns_world.h"

#define MINUTE 60
#define HOUR   3600
#define SOON   (2 * PERIOD)

/* ---- places ---- */

static void test_a_job_is_packed_on_the_fewest_hosts(void **state)
{
    (void)state;
    open_world(5, 0);
    struct job *half = begin((struct job){.nodes = 2, .vcpus = 2, .run_time_s = HOUR});
    struct job *wide = begin((struct job){.nodes = 8, .vcpus = 2, .run_time_s = HOUR});
    struct job *rest = begin((struct job){.nodes = 1, .vcpus = 4, .run_time_s = HOUR});
    struct job *whole = begin((struct job){.nodes = 2, .vcpus = 8, .run_time_s = HOUR});

    assert_int_equal(hosts_of(half), 1);
    assert_int_equal(hosts_of(wide), 2);
    assert_ptr_equal(rest->node[0].host, half->node[0].host);
    assert_int_equal(hosts_of(whole), 2);

    run_for(5 * VI_MIN);
    EACH_JOB (j)
        assert_int_equal(j->parkings + j->migrations, 0);
}

static void test_hosts_beyond_the_limit_are_counted(void **state)
{
    (void)state;
    open_world(2, 0);
    for (unsigned beyond = 0; beyond < 2; beyond++) {
        w.n_bystanders = TURN_IDLE_HOSTS - w.n_hosts + beyond;
        begin((struct job){.nodes = 1, .vcpus = 2, .run_time_s = HOUR});
        run_for(SOON);
        assert_int_equal(turns_hosts_left_out(w.host[0].core), beyond);
    }
}

static void test_a_spread_rule_takes_as_many_hosts_as_it_names_nodes(void **state)
{
    (void)state;
    open_world(3, 0);
    struct job *two = begin((struct job){.nodes = 4, .vcpus = 1, .apart = 2, .run_time_s = HOUR});
    struct job *all = begin((struct job){.nodes = 6, .vcpus = 2, .apart = 3, .run_time_s = HOUR});
    struct job *more = order((struct job){.nodes = 4, .vcpus = 1, .apart = 4, .run_time_s = HOUR});

    assert_int_equal(hosts_of(two), 2);
    assert_int_equal(hosts_of(all), 3);
    RUN_UNTIL(more->stage == IS_REFUSED, SOON);
    assert_int_equal(more->verdict.why, TURN_WHY_TOO_MANY_HOSTS);
}

static void test_jobs_that_come_at_once_get_different_cpus(void **state)
{
    (void)state;
    open_world(4, 0);
    for (unsigned i = 0; i < 6; i++)
        order((struct job){.run_time_s = HOUR, .asker = i % 4});
    run_for(4 * PERIOD);

    EACH_HOST (h)
        assert_int_equal(h->n, 1);
}

static void test_the_faster_host_is_taken(void **state)
{
    (void)state;
    open_world(3, 0);
    w.host[1].speed = 3000;
    run_for(SOON);

    assert_ptr_equal(begin((struct job){.run_time_s = HOUR})->node[0].host, &w.host[1]);
}

static void open_with_threads(unsigned hosts)
{
    open_world(hosts, 0);
    EACH_HOST (h)
        h->cores = CPUS / 2;
    run_for(SOON);
}

static void test_cores_are_taken_before_threads(void **state)
{
    (void)state;
    open_with_threads(3);
    struct job *wide = begin((struct job){.nodes = 4, .vcpus = 2, .run_time_s = HOUR});
    begin((struct job){.nodes = 1, .vcpus = 4, .run_time_s = HOUR});

    assert_int_equal(hosts_of(wide), 2);
    EACH_HOST (h)
        assert_int_equal(busy_cpus(h), CPUS / 2);
}

static void test_a_job_leaves_shared_cores_for_idle_ones(void **state)
{
    (void)state;
    open_with_threads(2);
    struct job *brief = begin((struct job){.nodes = 1, .vcpus = 4, .run_time_s = HOUR});
    struct job *first = begin((struct job){.nodes = 1, .vcpus = 4, .run_time_s = HOUR});
    struct job *second = begin((struct job){.nodes = 1, .vcpus = 4, .run_time_s = HOUR});
    struct job *beside = second->node[0].host == first->node[0].host ? first : brief;

    end_job(beside == first ? brief : first);
    run_for(5 * VI_MIN);
    assert_ptr_not_equal(second->node[0].host, beside->node[0].host);
    assert_int_equal(second->migrations + beside->migrations, 1);
}

static void test_a_job_that_never_fits_is_refused_with_the_cause(void **state)
{
    static const struct {
        unsigned nodes, vcpus, gib;
        enum turn_why why;
    } cases[] = {{3, CPUS, 1, TURN_WHY_TOO_MANY_CPUS},
                 {1, CPUS + 1, 1, TURN_WHY_TOO_MANY_CPUS},
                 {1, 1, 65, TURN_WHY_TOO_MUCH_MEMORY},
                 {3, 1, 40, TURN_WHY_TOO_MUCH_MEMORY}};

    (void)state;
    open_world(2, 0);
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct job *j = order((struct job){cases[i].nodes, cases[i].vcpus, cases[i].gib,
                                           .run_time_s = HOUR, .asker = 1});

        RUN_UNTIL(j->stage == IS_REFUSED, SOON);
        assert_int_equal(j->verdict.why, cases[i].why);
    }
}

static void test_a_job_waits_for_memory(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *first = begin((struct job){.vcpus = 2, .gib = 40, .run_time_s = 5 * MINUTE});
    struct job *second = order((struct job){.vcpus = 2, .gib = 40, .run_time_s = MINUTE});

    run_for(VI_MIN);
    assert_int_equal(second->stage, WAITS);
    assert_int_equal(second->verdict.why, TURN_WHY_MEMORY);

    RUN_UNTIL(first->stage == IS_OVER, 5 * VI_MIN);
    RUN_UNTIL(runs(second), 3 * PERIOD);
}

/* ---- parking ---- */

static void test_a_short_job_parks_a_long_one(void **state)
{
    (void)state;
    open_world(3, 0);
    struct job *slow = begin((struct job){.nodes = 3, .run_time_s = HOUR});
    run_for(VI_MIN);
    struct job *quick = begin((struct job){.run_time_s = 2 * MINUTE, .asker = 2});

    /* Also on the two hosts that the other job doesn't need. */
    RUN_UNTIL(is_parked(slow), PERIOD);
    struct turn_row row = row_at(0, slow);
    assert_int_equal(row.state, TURN_PARKED);
    assert_int_equal(row.why, TURN_WHY_JOBS);
    assert_true(vi_id_equal(&row.parked_for, &quick->id));
    assert_in_range(row.until_s, 110, 120);
    assert_true(turns_here(w.host[1].core, &slow->id).is_parked);

    RUN_UNTIL(quick->stage == IS_OVER, 3 * VI_MIN);
    assert_true(turnaround_s(quick) < 2 * MINUTE + 10);
    RUN_UNTIL(runs(slow), PERIOD);
    assert_int_equal(slow->parkings, 1);
    assert_int_equal(quick->parkings, 0);

    /* Parked time doesn't count as used. */
    assert_in_range(row_at(0, slow).used_s, MINUTE - 5, MINUTE + 10);
}

static void test_a_long_job_waits_for_a_short_one(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *quick = begin((struct job){.nodes = 2, .run_time_s = 5 * MINUTE});
    struct job *slow = order((struct job){.run_time_s = HOUR, .asker = 1});

    run_for(VI_MIN);
    assert_int_equal(slow->verdict.is, TURN_MUST_WAIT);
    assert_int_equal(slow->verdict.why, TURN_WHY_JOBS);
    assert_in_range(slow->verdict.until_s, 4 * MINUTE - 15, 4 * MINUTE + 15);

    RUN_UNTIL(quick->stage == IS_OVER, 5 * VI_MIN);
    RUN_UNTIL(runs(slow), SOON);
    assert_int_equal(quick->parkings, 0);
}

static void test_only_the_last_job_is_parked(void **state)
{
    (void)state;
    open_world(3, 0);
    struct job *a = begin((struct job){.run_time_s = HOUR});
    struct job *last = begin((struct job){.run_time_s = 9 * HOUR});
    struct job *b = begin((struct job){.run_time_s = 2 * HOUR});

    begin((struct job){.run_time_s = 5 * MINUTE});
    run_for(VI_MIN);
    assert_true(is_parked(last));
    assert_int_equal(a->parkings + b->parkings, 0);
}

/* set_cap() fails a test in which one of these is parked. */
static void test_a_head_is_never_parked(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *slow = begin((struct job){.nodes = 2, .run_time_s = HOUR});
    struct node *head = add_node(slow, 0);

    head->is_head = true;
    run_for(VI_MIN);
    begin((struct job){.nodes = 2, .run_time_s = 2 * MINUTE});
    RUN_UNTIL(is_parked(slow), PERIOD);
    run_for(VI_MIN);
    assert_false(head->is_parked);
}

static void test_a_job_waits_for_a_guest_without_a_run_time(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *server = define((struct job){0});

    add_node(server, 1);
    run_for(VI_MIN);
    struct job *j = order((struct job){.nodes = 2, .run_time_s = MINUTE, .priority = 100});
    run_for(10 * VI_MIN);
    assert_int_equal(j->stage, WAITS);
    assert_int_equal(j->verdict.why, TURN_WHY_GUESTS);

    end_job(server);
    RUN_UNTIL(runs(j), 4 * PERIOD);
}

static void test_a_job_that_loses_its_run_time_runs_again(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *slow = begin((struct job){.nodes = 2, .run_time_s = HOUR});

    begin((struct job){.nodes = 2, .run_time_s = 5 * MINUTE});
    RUN_UNTIL(is_parked(slow), PERIOD);
    slow->run_time_s = 0;
    RUN_UNTIL(runs(slow), SOON);
}

static struct job *park_beside_a_host_that_gets_free(bool is_pinned)
{
    open_world(2, 0);
    struct job *slow =
        begin((struct job){.nodes = 2, .vcpus = 4, .run_time_s = 9 * HOUR, .is_pinned = is_pinned});
    struct job *brief = begin((struct job){.run_time_s = 2 * MINUTE});

    begin((struct job){.run_time_s = HOUR});
    RUN_UNTIL(is_parked(slow), PERIOD);
    RUN_UNTIL(brief->stage == IS_OVER, 2 * VI_MIN);
    return slow;
}

static void test_a_parked_job_migrates_to_free_cpus(void **state)
{
    (void)state;
    struct job *slow = park_beside_a_host_that_gets_free(false);

    RUN_UNTIL(runs(slow) && slow->migrations == 2, 4 * PERIOD);
    run_for(10 * VI_MIN);
    assert_true(runs(slow));
    assert_int_equal(slow->migrations, 2);
    assert_int_equal(hosts_of(slow), 1);
}

static void test_a_failed_migration_is_tried_again_later(void **state)
{
    (void)state;
    struct job *slow = park_beside_a_host_that_gets_free(false);

    w.failing_moves = 1;
    RUN_UNTIL(migrates(slow), SOON);
    RUN_UNTIL(!migrates(slow), SOON);
    w.failing_moves = 0;
    run_for(4 * PERIOD);
    assert_true(is_parked(slow) && !slow->migrations);
    RUN_UNTIL(runs(slow) && slow->migrations == 2, 3 * VI_MIN);
}

/* ---- when a turn begins and ends ---- */

static void test_an_idle_job_loses_its_turn_and_a_busy_one_gets_it(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *first = begin((struct job){.run_time_s = HOUR});
    struct job *second = order((struct job){.run_time_s = 9 * HOUR});

    run_for(5 * VI_MIN);
    first->is_idle = true;
    RUN_UNTIL(runs(second), 2 * VI_MIN);
    assert_int_equal(row_at(0, first).nodes, 0);

    run_for(VI_MIN);
    first->is_idle = false;
    disturb();
    RUN_UNTIL(is_parked(second), 5 * PERIOD);
    assert_true(runs(first));
    assert_in_range(row_at(0, first).used_s, 5 * MINUTE, 7 * MINUTE); /* it was only a pause */
}

static struct job *define_stopped_on(unsigned host)
{
    struct job *j = define((struct job){.nodes = 2, .vcpus = 4, .run_time_s = 9 * HOUR});

    add_node(j, host)->is_stopped = true;
    add_node(j, host)->is_stopped = true;
    return j;
}

static void test_stopped_nodes_start_where_they_are(void **state)
{
    (void)state;
    open_world(3, 0);
    struct job *j = define_stopped_on(2);

    ask_for_turn(j, TURN_WISH_START);
    RUN_UNTIL(runs(j), SOON);
    assert_int_equal(j->migrations, 0);
}

static void test_stopped_nodes_migrate_to_free_cpus_before_they_start(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *other = begin((struct job){.run_time_s = HOUR});
    struct job *j = define_stopped_on(number_of(&other->node[0].host->id));

    ask_for_turn(j, TURN_WISH_START);
    RUN_UNTIL(runs(j), 4 * PERIOD);
    run_for(VI_MIN);
    assert_int_equal(j->migrations, 2);
    assert_int_equal(j->parkings + other->parkings, 0);
}

static void test_stopped_nodes_that_crowd_one_host_are_spread(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *j = define_stopped_on(0);

    for (; j->nodes < 4; j->nodes++)
        add_node(j, 0)->is_stopped = true;
    ask_for_turn(j, TURN_WISH_START);
    RUN_UNTIL(runs(j), SOON);
    assert_int_equal(j->migrations, 2);
}

static void test_further_nodes_wait_for_a_job_that_comes_first(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *other = begin((struct job){.run_time_s = HOUR / 2});
    struct job *j = begin((struct job){.nodes = 2, .vcpus = 4, .run_time_s = HOUR});

    run_for(2 * PERIOD);
    for (; j->nodes < 4; j->nodes++)
        add_node(j, number_of(&j->node[0].host->id))->is_stopped = true;
    ask_for_turn(j, TURN_WISH_START);
    run_for(VI_MIN);
    assert_int_equal(j->stage, WAITS);
    assert_int_equal(j->verdict.why, TURN_WHY_JOBS);

    end_job(other);
    RUN_UNTIL(j->stage == EXISTS && runs(j), 4 * PERIOD);
    assert_int_equal(j->migrations, 2);
    assert_int_equal(j->parkings + other->parkings, 0);
}

static void test_hosts_are_woken_for_a_job_that_then_fits(void **state)
{
    (void)state;
    open_world(2, 0);
    begin((struct job){.run_time_s = HOUR});
    w.sleeping_slots = 1;
    struct job *j = order((struct job){.nodes = 3, .run_time_s = 9 * HOUR});

    run_for(VI_MIN);
    assert_int_equal(j->stage, WAITS);
    assert_int_equal(turns_waking(w.host[0].core).nodes, 0);

    w.sleeping_slots = 5;
    RUN_UNTIL(j->verdict.why == TURN_WHY_WAKING, 2 * PERIOD);
    assert_int_equal(turns_waking(w.host[0].core).nodes, 2);
    end_job(j);
    RUN_UNTIL(!turns_waking(w.host[0].core).nodes, 2 * PERIOD);
}

static void test_a_cancelled_job_leaves_the_queue(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *first = begin((struct job){.nodes = 2, .run_time_s = 2 * MINUTE});
    struct job *cancelled = order((struct job){.nodes = 2, .run_time_s = HOUR, .asker = 1});
    struct job *next = order((struct job){.nodes = 2, .run_time_s = 2 * HOUR});

    RUN_UNTIL(row_at(0, cancelled).state == TURN_WAITS, SOON);
    end_job(cancelled);
    RUN_UNTIL(!row_at(0, cancelled).nodes, PERIOD);
    RUN_UNTIL(first->stage == IS_OVER, 2 * VI_MIN);
    RUN_UNTIL(runs(next), SOON);
}

static void test_a_cancelled_job_gives_its_place_back(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *cancelled = order((struct job){.nodes = 2, .run_time_s = HOUR, .asker = 1});

    RUN_UNTIL(cancelled->stage == IS_MADE, SOON);
    struct job *next = order((struct job){.nodes = 2, .run_time_s = 2 * HOUR});
    end_job(cancelled);
    RUN_UNTIL(runs(next), 3 * PERIOD);
}

static void refuse_datagram(const struct datagram *d)
{
    (void)d;
    fail_msg("a domain without jobs talks about turns");
}

static void test_a_domain_without_jobs_falls_silent(void **state)
{
    (void)state;
    open_world(3, 0);
    add_node(define((struct job){.vcpus = 1}), 1);
    order((struct job){.nodes = 2, .run_time_s = MINUTE});
    run_for(4 * VI_MIN);

    w.overhear = refuse_datagram;
    run_for(5 * VI_MIN);
    EACH_HOST (h)
        assert_true(turns_deadline(h->core) == VI_NEVER);
}

/* ---- the order ---- */

/* How long an honest job of 20 minutes takes that comes a minute after one that needs two hours. */
static double turnaround_behind(uint32_t estimate_s)
{
    open_world(1, 0);
    begin((struct job){.run_time_s = estimate_s, .need_s = 2 * HOUR});
    run_for(VI_MIN);

    struct job *honest = order((struct job){.run_time_s = 20 * MINUTE});
    RUN_UNTIL(honest->stage == IS_OVER, 3 * VI_HOUR);
    return turnaround_s(honest);
}

static void test_a_renewed_estimate_prolongs_no_turn(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *endless = begin((struct job){.run_time_s = 9 * HOUR});
    endless->run_time_s = MINUTE;
    run_for(2 * PERIOD);

    struct job *honest = order((struct job){.run_time_s = 20 * MINUTE});
    while (honest->stage != IS_OVER && endless->done_s < HOUR) {
        endless->run_time_s = (uint32_t)endless->done_s + MINUTE / 2;
        run_for(2 * PERIOD);
    }
    assert_true(honest->stage == IS_OVER && endless->done_s < 20 * MINUTE);
}

static void test_an_overrun_estimate_gains_little(void **state)
{
    (void)state;
    assert_in_range(turnaround_behind(2 * HOUR), 20 * MINUTE, 21 * MINUTE);
    /* The liar runs until it has used about as much as the other asks for, and not for hours. */
    assert_in_range(turnaround_behind(2 * MINUTE), 20 * MINUTE, 50 * MINUTE);
}

/* There is always a short job that wants each host. */
static void pass_until_it_ends(struct job *large, vi_time span)
{
    struct job *small[3] = {0};

    for (vi_time end = w.now + span; large->stage != IS_OVER && w.now < end; run_for(VI_SEC))
        for (unsigned i = 0; i < 3; i++)
            if (!small[i] || small[i]->stage == IS_OVER)
                small[i] = order((struct job){.run_time_s = MINUTE + below(2 * MINUTE)});
    assert_int_equal(large->stage, IS_OVER);
}

static void test_a_large_job_does_not_starve(void **state)
{
    (void)state;
    open_world(2, 0);
    begin((struct job){.run_time_s = MINUTE});
    pass_until_it_ends(order((struct job){.nodes = 2, .run_time_s = 20 * MINUTE}), 3 * VI_HOUR);
}

static void test_it_does_not_starve_in_mode_observe_either(void **state)
{
    (void)state;
    open_world(2, 0);
    EACH_HOST (h)
        set_observing(h, true);
    begin((struct job){.run_time_s = MINUTE});
    pass_until_it_ends(order((struct job){.nodes = 2, .run_time_s = 20 * MINUTE}), 3 * VI_HOUR);
}

static void test_equal_jobs_do_not_park_each_other_all_the_time(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *a = begin((struct job){.run_time_s = HOUR});
    struct job *b = order((struct job){.run_time_s = HOUR});

    RUN_UNTIL(a->stage == IS_OVER && b->stage == IS_OVER, 2 * VI_HOUR + VI_MIN);
    assert_in_range(a->parkings + b->parkings, 0, 2);
}

static bool passes_a_job_of_an_hour(struct job is)
{
    open_world(1, 0);
    struct job *first = begin((struct job){.run_time_s = HOUR});
    struct job *second = order(is);

    run_for(VI_MIN);
    assert_true(runs(first) != runs(second));
    return runs(second);
}

static void test_priority_and_shares_change_the_order(void **state)
{
    (void)state;
    assert_false(passes_a_job_of_an_hour((struct job){.run_time_s = HOUR}));
    assert_true(passes_a_job_of_an_hour((struct job){.run_time_s = HOUR, .priority = 80}));
    assert_true(passes_a_job_of_an_hour((struct job){.run_time_s = HOUR, .shares = 800}));

    assert_true(passes_a_job_of_an_hour((struct job){.run_time_s = 15 * MINUTE}));
    assert_false(passes_a_job_of_an_hour((struct job){.run_time_s = 15 * MINUTE, .priority = 10}));
    assert_false(passes_a_job_of_an_hour((struct job){.run_time_s = 15 * MINUTE, .shares = 5}));
}

static void test_fewer_vcpus_come_first(void **state)
{
    (void)state;
    assert_true(passes_a_job_of_an_hour((struct job){.vcpus = CPUS / 2, .run_time_s = HOUR}));

    /* A job that would leave most of the other's CPUs idle counts them as its own. */
    assert_false(passes_a_job_of_an_hour((struct job){.vcpus = 1, .run_time_s = HOUR}));
    assert_true(passes_a_job_of_an_hour((struct job){.vcpus = 1, .run_time_s = HOUR / 2}));
}

/* ---- another domain; its representative is host 1 ---- */

static void test_a_job_is_made_where_cpus_are_free(void **state)
{
    (void)state;
    open_world(1, 2);
    struct job *first = begin((struct job){.run_time_s = HOUR, .anywhere = true});
    struct job *second = begin((struct job){.run_time_s = HOUR, .anywhere = true});
    struct job *bound = order((struct job){.run_time_s = 2 * HOUR});

    run_for(VI_MIN);
    assert_int_equal(first->node[0].host->domain, 0);
    assert_int_equal(second->node[0].host->domain, 1);
    assert_int_equal(bound->stage, WAITS);

    const struct turn_row row = row_at(0, second);
    assert_int_equal(row.state, TURN_RUNS);
    assert_true(vi_id_equal(&row.domain, (struct vi_id[]){id_of('d', 1)}));
}

static void test_a_parked_job_moves_to_another_domain(void **state)
{
    (void)state;
    open_world(1, 1);
    struct job *slow =
        begin((struct job){.nodes = 2, .vcpus = 4, .run_time_s = 9 * HOUR, .anywhere = true});

    run_for(VI_MIN);
    struct job *quick = begin((struct job){.run_time_s = HOUR});
    RUN_UNTIL(runs(slow) && nodes_on(slow, &w.host[1]) == 2, VI_MIN);
    run_for(VI_MIN);
    assert_true(runs(slow) && runs(quick));
    assert_in_range(row_at(1, slow).used_s, 2 * MINUTE - 10, 2 * MINUTE + 20);
}

static void test_the_lender_parks_a_visitor_for_its_own_job(void **state)
{
    (void)state;
    open_world(1, 2);
    struct job *visitor =
        begin((struct job){.nodes = 2, .run_time_s = HOUR, .priority = 100, .anywhere = true});

    /* The visitor's priority doesn't count there. */
    struct job *own = begin((struct job){.nodes = 2, .run_time_s = 15 * MINUTE, .asker = 2});
    RUN_UNTIL(is_parked(visitor), PERIOD);
    RUN_UNTIL(row_at(0, visitor).state == TURN_PARKED, 3 * PERIOD);
    RUN_UNTIL(own->stage == IS_OVER, 16 * VI_MIN);
    RUN_UNTIL(runs(visitor), PERIOD);
}

static void test_the_lender_keeps_its_limits(void **state)
{
    (void)state;
    open_world(1, 4);
    w.limits.guests = 2;
    struct job *first = begin((struct job){.nodes = 2, .run_time_s = 2 * MINUTE, .anywhere = true});
    struct job *second = order((struct job){.nodes = 2, .run_time_s = HOUR, .anywhere = true});
    struct job *huge = order((struct job){.nodes = 3, .run_time_s = HOUR, .anywhere = true});

    run_for(VI_MIN);
    assert_int_equal(huge->stage, IS_REFUSED);
    assert_int_equal(second->stage, WAITS);
    assert_int_equal(second->verdict.why, TURN_WHY_LIMITS);
    RUN_UNTIL(first->stage == IS_OVER, 2 * VI_MIN);
    RUN_UNTIL(runs(second), SOON);
}

static void test_a_job_that_fits_no_domain_is_refused(void **state)
{
    (void)state;
    open_world(1, 2);
    struct job *j = order((struct job){.nodes = 3, .run_time_s = HOUR, .anywhere = true});

    RUN_UNTIL(j->stage == IS_REFUSED, SOON);
    assert_int_equal(j->verdict.why, TURN_WHY_TOO_MANY_CPUS);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_a_job_is_packed_on_the_fewest_hosts),
        WORLD_TEST(test_hosts_beyond_the_limit_are_counted),
        WORLD_TEST(test_a_spread_rule_takes_as_many_hosts_as_it_names_nodes),
        WORLD_TEST(test_jobs_that_come_at_once_get_different_cpus),
        WORLD_TEST(test_the_faster_host_is_taken),
        WORLD_TEST(test_a_job_that_never_fits_is_refused_with_the_cause),
        WORLD_TEST(test_a_job_waits_for_memory),
        WORLD_TEST(test_cores_are_taken_before_threads),
        WORLD_TEST(test_a_job_leaves_shared_cores_for_idle_ones),
        WORLD_TEST(test_a_short_job_parks_a_long_one),
        WORLD_TEST(test_a_long_job_waits_for_a_short_one),
        WORLD_TEST(test_only_the_last_job_is_parked),
        WORLD_TEST(test_a_head_is_never_parked),
        WORLD_TEST(test_a_job_waits_for_a_guest_without_a_run_time),
        WORLD_TEST(test_a_job_that_loses_its_run_time_runs_again),
        WORLD_TEST(test_a_parked_job_migrates_to_free_cpus),
        WORLD_TEST(test_a_failed_migration_is_tried_again_later),
        WORLD_TEST(test_an_idle_job_loses_its_turn_and_a_busy_one_gets_it),
        WORLD_TEST(test_stopped_nodes_start_where_they_are),
        WORLD_TEST(test_stopped_nodes_that_crowd_one_host_are_spread),
        WORLD_TEST(test_further_nodes_wait_for_a_job_that_comes_first),
        WORLD_TEST(test_stopped_nodes_migrate_to_free_cpus_before_they_start),
        WORLD_TEST(test_hosts_are_woken_for_a_job_that_then_fits),
        WORLD_TEST(test_a_cancelled_job_leaves_the_queue),
        WORLD_TEST(test_a_cancelled_job_gives_its_place_back),
        WORLD_TEST(test_a_domain_without_jobs_falls_silent),
        WORLD_TEST(test_a_renewed_estimate_prolongs_no_turn),
        WORLD_TEST(test_an_overrun_estimate_gains_little),
        WORLD_TEST(test_a_large_job_does_not_starve),
        WORLD_TEST(test_it_does_not_starve_in_mode_observe_either),
        WORLD_TEST(test_equal_jobs_do_not_park_each_other_all_the_time),
        WORLD_TEST(test_priority_and_shares_change_the_order),
        WORLD_TEST(test_fewer_vcpus_come_first),
        WORLD_TEST(test_a_job_is_made_where_cpus_are_free),
        WORLD_TEST(test_a_parked_job_moves_to_another_domain),
        WORLD_TEST(test_the_lender_parks_a_visitor_for_its_own_job),
        WORLD_TEST(test_the_lender_keeps_its_limits),
        WORLD_TEST(test_a_job_that_fits_no_domain_is_refused),
    };

    printf("SEED=%u\n", setting("SEED", 1));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
