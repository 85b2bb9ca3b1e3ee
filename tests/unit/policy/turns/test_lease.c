/* Turns while hosts, representatives and the network fail, and who may order what. */
#include "policy/turns/wire.h"
#include "tests/unit/policy/turns/turns_world.h"

#define MINUTE 60
#define HOUR   3600

static struct job *slow, *quick;

/* Host 0 is the representative, and has only a guest without a `run-time`. */
static void park_on_hosts_1_and_2(void)
{
    open_world(3, 0);
    add_node(define((struct job){0}), 0);
    run_for(VI_MIN);
    slow = begin((struct job){.nodes = 2, .run_time_s = 9 * HOUR, .asker = 2});
    run_for(5 * VI_MIN);
    quick = begin((struct job){.nodes = 2, .run_time_s = HOUR, .asker = 2});
    RUN_UNTIL(is_parked(slow), PERIOD);
    run_for(VI_MIN);
}

static void assert_it_is_parked_again(void)
{
    RUN_UNTIL(is_parked(slow) && runs(quick), CALM_AFTER);
    run_for(2 * VI_MIN);
    assert_true(is_parked(slow) && runs(quick));
}

/* ---- the lease ---- */

static void test_parking_ends_if_the_representative_is_silent(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    w.host[0].is_mute = true;
    RUN_UNTIL(runs(slow), LEASE + PERIOD);
    run_for(VI_MIN);
    assert_true(runs(slow) && runs(quick));

    w.host[0].is_mute = false;
    assert_it_is_parked_again();
}

static void test_parking_ends_on_all_hosts_if_one_is_cut_off(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    cut_off(&w.host[2], true);
    RUN_UNTIL(runs(slow), LEASE + 2 * PERIOD);
    run_for(4 * PERIOD);
    assert_true(runs(slow));

    /* Once that has lasted, the rest of the job gives way to any other, and the queue says so. */
    run_for(VI_MIN);
    assert_int_equal(row_at(0, slow).lost_nodes, 1);
    assert_int_equal(row_at(0, quick).lost_nodes, 1);
    assert_int_equal(busy_cpus(&w.host[1]), CPUS);

    cut_off(&w.host[2], false);
    assert_it_is_parked_again();
}

static void test_parking_ends_on_all_hosts_if_one_observes(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    set_observing(&w.host[2], true);
    RUN_UNTIL(runs(slow), PERIOD);
    run_for(VI_MIN);
    assert_true(runs(slow) && runs(quick));

    set_observing(&w.host[2], false);
    assert_it_is_parked_again();
}

static void test_in_mode_observe_jobs_are_only_packed_and_wait(void **state)
{
    (void)state;
    open_world(2, 0);
    EACH_HOST (h)
        set_observing(h, true);
    slow = begin((struct job){.nodes = 4, .vcpus = 4, .run_time_s = HOUR, .need_s = 5 * MINUTE});
    quick = order((struct job){.nodes = 4, .vcpus = 2, .run_time_s = MINUTE});

    RUN_UNTIL(slow->stage == IS_OVER || quick->stage != WAITS, 6 * VI_MIN);
    assert_int_equal(slow->stage, IS_OVER);
    RUN_UNTIL(runs(quick), 2 * PERIOD);
    assert_int_equal(hosts_of(quick), 1);
}

static void test_lost_datagrams_end_no_lease(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    w.loss = 0.2;
    run_for(50 * VI_MIN);
    assert_true(is_parked(slow));
    assert_int_equal(slow->parkings, 1);
}

static void test_a_wish_lapses_with_its_host(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    struct job *j = order((struct job){.run_time_s = 99 * HOUR, .asker = 1});

    RUN_UNTIL(row_at(0, j).nodes, PERIOD);
    kill_daemon(&w.host[1]);
    RUN_UNTIL(row_at(0, j).why == TURN_WHY_ASKER, LEASE + 2 * PERIOD);
    run_for(5 * VI_MIN);
    assert_true(row_at(0, j).why == TURN_WHY_ASKER && row_at(0, j).is_stuck);

    /* Its owner has kept how long it has waited. */
    start_daemon(&w.host[1]);
    RUN_UNTIL(row_at(0, j).waited_s >= 5 * MINUTE, 2 * PERIOD);
}

static void test_a_silent_host_gets_no_nodes(void **state)
{
    (void)state;
    open_world(3, 0);
    w.host[1].speed = 4000;
    run_for(2 * PERIOD);
    w.host[1].is_mute = true;

    assert_ptr_not_equal(begin((struct job){.run_time_s = HOUR})->node[0].host, &w.host[1]);
}

static void test_a_host_that_was_silent_for_a_moment_gets_nodes_again(void **state)
{
    (void)state;
    open_world(2, 0);
    w.host[1].is_mute = true;
    slow = order((struct job){.nodes = 2, .run_time_s = HOUR});
    run_for(PERIOD);
    w.host[1].is_mute = false;
    RUN_UNTIL(runs(slow), 5 * PERIOD);
}

static void test_a_node_that_has_migrated_unseen_is_not_lost(void **state)
{
    (void)state;
    open_world(3, 0);
    slow = define((struct job){.nodes = 2, .vcpus = 4, .run_time_s = 9 * HOUR, .is_pinned = true});
    add_node(slow, 1);
    add_node(slow, 2);
    run_for(VI_MIN);

    kill_daemon(&w.host[0]);
    put(&slow->node[1], &w.host[1]);
    start_daemon(&w.host[0]);
    run_for(CALM_AFTER);
    begin((struct job){.nodes = 3, .run_time_s = 2 * MINUTE});
    RUN_UNTIL(is_parked(slow), PERIOD);
}

static void test_a_place_is_kept_until_its_nodes_are_reported(void **state)
{
    (void)state;
    open_world(2, 0);
    add_node(define((struct job){0}), 0);
    run_for(VI_MIN);
    quick = order((struct job){.run_time_s = HOUR});
    RUN_UNTIL(quick->stage == IS_MADE, 2 * PERIOD);
    slow = order((struct job){.vcpus = 4, .run_time_s = 99 * HOUR});

    w.host[1].is_mute = true;
    RUN_UNTIL(runs(quick), PERIOD);
    run_for(VI_SEC);
    assert_int_equal(row_at(0, slow).state, TURN_WAITS);
}

static void test_a_job_is_not_refused_while_a_host_restarts(void **state)
{
    (void)state;
    open_world(2, 0);
    begin((struct job){.nodes = 2, .run_time_s = 2 * MINUTE});
    struct job *j = order((struct job){.nodes = 2, .run_time_s = HOUR});

    run_for(2 * PERIOD);
    kill_daemon(&w.host[1]);
    run_for(5 * VI_MIN);
    start_daemon(&w.host[1]);
    RUN_UNTIL(runs(j), CALM_AFTER);
}

/* ---- the next representative ---- */

static void assert_host_goes_on(unsigned rep, const struct job *waiting)
{
    run_for(CALM_AFTER);
    const struct turn_row parked = row_at(rep, slow), running = row_at(rep, quick);

    assert_int_equal(parked.state, TURN_PARKED);
    assert_in_range(parked.used_s, 5 * MINUTE - 5, 5 * MINUTE + 15);
    assert_in_range(parked.waited_s, MINUTE + 15, 2 * MINUTE);
    assert_int_equal(running.state, TURN_RUNS);
    assert_in_range(running.used_s, MINUTE + 15, 2 * MINUTE);
    assert_int_equal(row_at(rep, waiting).state, TURN_WAITS);
    assert_int_equal(slow->parkings, 1);
    assert_int_equal(quick->parkings, 0);

    end_job(quick);
    RUN_UNTIL(runs(slow), PERIOD);
}

static void test_a_new_representative_goes_on_from_the_hosts(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    struct job *waiting = order((struct job){.run_time_s = 99 * HOUR, .asker = 2});

    kill_daemon(&w.host[0]);
    assert_host_goes_on(1, waiting);
}

static void test_so_does_one_that_has_restarted(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    struct job *waiting = order((struct job){.run_time_s = 99 * HOUR, .asker = 2});

    kill_daemon(&w.host[0]);
    start_daemon(&w.host[0]);
    assert_host_goes_on(0, waiting);
}

static void test_a_host_that_restarts_keeps_its_nodes_parked(void **state)
{
    (void)state;
    park_on_hosts_1_and_2();
    kill_daemon(&w.host[2]);
    run_for(VI_SEC);
    start_daemon(&w.host[2]);

    double done_s = slow->done_s;
    run_for(2 * VI_MIN);
    assert_true(is_parked(slow) && runs(quick));
    assert_true(slow->done_s <= done_s);
    assert_in_range(row_at(0, slow).used_s, 5 * MINUTE - 5, 5 * MINUTE + 15);
}

static void test_a_new_representative_keeps_a_promised_place(void **state)
{
    (void)state;
    open_world(3, 0);
    add_node(define((struct job){0}), 0);
    run_for(VI_MIN);
    slow = order((struct job){.nodes = 2, .run_time_s = 9 * HOUR, .asker = 2});
    RUN_UNTIL(slow->stage == IS_MADE, 2 * PERIOD);
    slow->made_at = w.now + 3 * VI_MIN; /* its image is fetched first */

    kill_daemon(&w.host[0]);
    quick = order((struct job){.run_time_s = HOUR, .asker = 1});
    run_for(2 * VI_MIN);
    assert_int_equal(quick->stage, WAITS);
    assert_int_equal(row_at(1, slow).state, TURN_STARTS);
}

static void test_a_visitor_outlives_the_lenders_representative(void **state)
{
    (void)state;
    open_world(1, 3);
    add_node(define((struct job){.asker = 1}), 1);
    run_for(VI_MIN);
    quick = begin((struct job){.nodes = 2, .run_time_s = 3 * MINUTE, .asker = 3});
    slow = order((struct job){.nodes = 2, .run_time_s = HOUR, .anywhere = true});

    run_for(2 * PERIOD);
    kill_daemon(&w.host[1]);
    RUN_UNTIL(quick->stage == IS_OVER, 3 * VI_MIN);
    RUN_UNTIL(runs(slow), 3 * PERIOD);
}

/* ---- who is heard ---- */

static void inject(unsigned to, struct vi_id from, struct turn_msg m)
{
    uint8_t bytes[TURN_MESSAGE_MAX];

    m.stamp = w.now;
    m.wants_answer = true;
    int len = turn_encode(&m, bytes);
    assert_true(len > 0);
    step(&w.host[to],
         (struct turns_event){TURNS_EV_MESSAGE, from, .data = bytes, .len = (size_t)len});
}

/* Hosts 0 to 2 are at home. Host 3 represents the other domain, and host 4 is its member. */
static void test_only_the_representative_parks(void **state)
{
    const struct vi_id others[] = {id_of('x', 0), id_of('h', 2), id_of('h', 3), id_of('h', 4)};

    (void)state;
    open_world(3, 2);
    slow = begin((struct job){.nodes = 3, .run_time_s = HOUR});
    run_for(PERIOD);

    const struct turn_msg m = {TURN_MSG_ORDER, slow->id, .order = {true, true}};
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++)
        inject(1, others[i], m);
    assert_int_equal(parked_nodes(slow), 0);

    inject(1, w.host[0].id, m);
    assert_int_equal(parked_nodes(slow), 1);
}

static void test_only_the_representative_gives_a_turn(void **state)
{
    (void)state;
    open_world(3, 2);
    begin((struct job){.nodes = 3, .run_time_s = HOUR});
    slow = order((struct job){.run_time_s = 99 * HOUR, .asker = 1});

    struct turn_msg m = {TURN_MSG_ANSWER, slow->id,
                         .answer = {.attempt = slow->request.attempt, .is = ANSWER_PLACED}};
    turn_place_add(&m.place, &w.host[1].id);
    for (unsigned from = 2; from < w.n_hosts; from++) {
        inject(1, w.host[from].id, m);
        inject(0, w.host[from].id, m);
    }
    run_for(VI_SEC);
    assert_int_equal(slow->stage, WAITS);

    inject(1, w.host[0].id, m);
    run_for(VI_SEC);
    assert_int_equal(slow->stage, IS_MADE);
}

static bool is_listed_after(struct vi_id from, const struct job *j, struct turn_msg m)
{
    m.env = j->id;
    inject(0, from, m);
    run_for(VI_SEC);
    return row_at(0, j).nodes;
}

static void test_only_members_report_nodes(void **state)
{
    const struct turn_msg m = {TURN_MSG_REPORT,
                               .report = {.running = 1, .vcpus = 1, .is_active = true}};

    (void)state;
    open_world(3, 2);
    struct job *j = define((struct job){.run_time_s = HOUR, .anywhere = true});

    assert_false(is_listed_after(id_of('x', 0), j, m));
    assert_false(is_listed_after(w.host[3].id, j, m));
    assert_false(is_listed_after(w.host[4].id, j, m));
    w.host[1].is_mute = true;
    assert_true(is_listed_after(w.host[1].id, j, m));
}

static void test_another_domain_only_asks_for_its_own_jobs(void **state)
{
    const struct turn_msg m = {
        TURN_MSG_WISH,
        .wish = {{TURN_WISH_MAKE, 1, .nodes = 1, .vcpus = 1, .kb = GIB}, .is_firm = true}};

    (void)state;
    open_world(3, 2);
    struct job *ours = define((struct job){.run_time_s = HOUR, .anywhere = true});
    struct job *not_allowed = define((struct job){.run_time_s = HOUR, .asker = 3});
    struct job *theirs = define((struct job){.run_time_s = HOUR, .asker = 3, .anywhere = true});

    assert_false(is_listed_after(w.host[3].id, ours, m));
    assert_false(is_listed_after(w.host[3].id, not_allowed, m));
    assert_false(is_listed_after(w.host[4].id, theirs, m));
    assert_false(is_listed_after(w.host[1].id, theirs, m));
    assert_false(is_listed_after(id_of('x', 0), theirs, m));
    w.are_strangers = true;
    assert_false(is_listed_after(w.host[3].id, theirs, m));
    w.are_strangers = false;
    assert_true(is_listed_after(w.host[3].id, theirs, m));
}

/* ---- all of it, by the dice ---- */

/* Every third seed has tight memory, and most of its jobs can be saved. */
static void order_any(unsigned at_home)
{
    uint32_t need_s = 20U << below(6);
    bool is_tight = w.seed % 3 == 0;

    order((struct job){.nodes = 1 + below(2),
                       .gib = is_tight ? 10 + below(40) : 1,
                       .save_s = is_tight ? below(5) : 0,
                       .vcpus = CPUS >> below(3),
                       .run_time_s = below(10) ? need_s * (1 + below(4)) : need_s / 4,
                       .need_s = need_s,
                       .priority = 40 + below(21),
                       .asker = below(4) ? below(at_home) : below(w.n_hosts),
                       .anywhere = w.n_hosts > at_home && below(2),
                       .is_pinned = !below(10)});
}

static void mend(struct host *h)
{
    if (!h->core)
        start_daemon(h);
    if (h->is_cut_off)
        cut_off(h, false);
    if (h->observes)
        set_observing(h, false);
    h->is_mute = false;
}

static void play_mishap(void)
{
    struct host *h = &w.host[below(2) ? 0 : below(w.n_hosts)];

    switch (below(5)) {
    case 0: kill_daemon(h); break;
    case 1: cut_off(h, true); break;
    case 2: set_observing(h, true); break;
    case 3:
        trace(h, NULL, "it falls mute");
        h->is_mute = true;
        break;
    default: end_job(&w.job[below(w.n_jobs)]);
    }
}

static bool are_all_over(void)
{
    EACH_JOB (j)
        if (j->stage < IS_OVER)
            return false;
    return true;
}

static void play_seed(unsigned seed)
{
    unsigned at_home = 2 + seed % 3;

    open_world_with(seed, at_home, seed % 2 * 2);
    w.loss = below(3) * 0.05;
    w.failing_moves = below(2) * 0.2;
    w.has_equal_turns = seed / 2 % 4 == 0;
    w.promised_part = seed / 2 % 4 == 1 ? 0.25 : 0;
    order_any(at_home);
    for (vi_time end = w.now + 30 * VI_MIN; w.now < end; run_for(below(4 * VI_SEC))) {
        if (!below(20))
            order_any(at_home);
        if (!below(80))
            play_mishap();
        EACH_HOST (h)
            if (!below(15))
                mend(h);
    }

    EACH_HOST (h)
        mend(h);
    RUN_UNTIL(are_all_over(), 4 * VI_HOUR);
    EACH_JOB (j)
        assert_true(j->stage == IS_OVER || j->is_refused_in_outage);
}

/* Each job must end, unless it is refused at once while a host is away. SEEDS=n plays more. */
static void test_random_jobs_and_mishaps(void **state)
{
    unsigned first = setting("SEED", 1), seeds = setting("SEEDS", sample_of(24));

    (void)state;
    for (unsigned seed = first; seed < first + seeds; seed++) {
        printf("SEED=%u SEEDS=1\n", seed);
        fflush(stdout);
        play_seed(seed);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_parking_ends_if_the_representative_is_silent),
        WORLD_TEST(test_parking_ends_on_all_hosts_if_one_is_cut_off),
        WORLD_TEST(test_parking_ends_on_all_hosts_if_one_observes),
        WORLD_TEST(test_in_mode_observe_jobs_are_only_packed_and_wait),
        WORLD_TEST(test_lost_datagrams_end_no_lease),
        WORLD_TEST(test_a_wish_lapses_with_its_host),
        WORLD_TEST(test_a_silent_host_gets_no_nodes),
        WORLD_TEST(test_a_host_that_was_silent_for_a_moment_gets_nodes_again),
        WORLD_TEST(test_a_node_that_has_migrated_unseen_is_not_lost),
        WORLD_TEST(test_a_place_is_kept_until_its_nodes_are_reported),
        WORLD_TEST(test_a_job_is_not_refused_while_a_host_restarts),
        WORLD_TEST(test_a_new_representative_goes_on_from_the_hosts),
        WORLD_TEST(test_so_does_one_that_has_restarted),
        WORLD_TEST(test_a_host_that_restarts_keeps_its_nodes_parked),
        WORLD_TEST(test_a_new_representative_keeps_a_promised_place),
        WORLD_TEST(test_a_visitor_outlives_the_lenders_representative),
        WORLD_TEST(test_only_the_representative_parks),
        WORLD_TEST(test_only_the_representative_gives_a_turn),
        WORLD_TEST(test_only_members_report_nodes),
        WORLD_TEST(test_another_domain_only_asks_for_its_own_jobs),
        WORLD_TEST(test_random_jobs_and_mishaps),
    };

    printf("SEED=%u\n", setting("SEED", 1));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
