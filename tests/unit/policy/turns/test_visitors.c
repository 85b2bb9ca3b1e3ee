/* A lender's own jobs come first, and visitors get more only as far as the lender has promised. */
#include "policy/turns/wire.h"
#include "tests/unit/policy/turns/turns_world.h"

#define MINUTE 60
#define HOUR   3600
#define SOON   (4 * PERIOD)
#define LENDER 0 /* its representative, unless that has died */

static unsigned partner[2]; /* the only host of each other domain */

/* The lender has the first hosts. Ordinary guests fill its two partners, so their jobs visit. */
static void open_lender(unsigned hosts)
{
    open_world(hosts, 2);
    for (unsigned i = 0; i < 2; i++) {
        partner[i] = hosts + i;
        w.host[partner[i]].domain = 1 + i;
        add_node(define((struct job){.asker = partner[i]}), partner[i]);
    }
    run_for(VI_MIN);
}

/* Returns a job of that partner which computes for ever, whatever its `run-time` says. */
static struct job from(unsigned which, struct job is)
{
    is.asker = partner[which];
    is.anywhere = is.is_pinned = true;
    is.need_s = INFINITY;
    return is;
}

static struct job tiny(unsigned which)
{
    return from(which, (struct job){.vcpus = 1, .run_time_s = 1, .priority = 100, .shares = 10000});
}

static void assert_undisturbed(struct job *own, vi_time span)
{
    run_for(span);
    assert_true(runs(own));
    assert_int_equal(own->parkings, 0);
}

/* ---- without a promise ---- */

static void test_small_visitors_wait_for_the_lenders_job(void **state)
{
    (void)state;
    open_lender(2);
    struct job *own = begin((struct job){.nodes = 2, .run_time_s = 4 * HOUR});
    struct job *visitors[] = {order(tiny(0)), order(tiny(0)), order(tiny(1))};

    assert_undisturbed(own, 20 * VI_MIN);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(visitors[i]->stage, WAITS);

    end_job(own);
    RUN_UNTIL(runs(visitors[0]) && runs(visitors[1]) && runs(visitors[2]), 3 * SOON);
}

static void test_a_visitor_that_was_there_first_is_parked(void **state)
{
    (void)state;
    open_lender(1);
    struct job *visitor = begin(tiny(0));
    struct job *own = begin((struct job){.run_time_s = 100 * HOUR, .priority = 0, .shares = 1});

    RUN_UNTIL(is_parked(visitor), PERIOD);
    assert_undisturbed(own, 20 * VI_MIN);
    assert_int_equal(row_at(LENDER, visitor).why, TURN_WHY_LENDER);
    assert_int_equal(row_at(partner[0], visitor).why, TURN_WHY_LENDER);

    end_job(own);
    RUN_UNTIL(runs(visitor), SOON);
}

static void test_a_visitor_that_is_bound_to_the_lender_hears_why_it_waits(void **state)
{
    (void)state;
    open_lender(1);
    begin((struct job){.run_time_s = HOUR});
    struct job *visitor = order(tiny(0));

    visitor->request.domain = id_of('d', 0);
    visitor->request.attempt++;
    RUN_UNTIL(visitor->verdict.why == TURN_WHY_LENDER, SOON);
    assert_int_equal(row_at(LENDER, visitor).why, TURN_WHY_LENDER);
}

static void test_a_visitors_plan_keeps_no_own_job_out(void **state)
{
    (void)state;
    open_lender(1);
    struct job *visitor = order(from(0, (struct job){.run_time_s = MINUTE}));

    RUN_UNTIL(visitor->stage == IS_MADE, SOON);
    visitor->made_at = w.now + VI_MIN;
    struct job *own = begin((struct job){.run_time_s = HOUR});

    RUN_UNTIL(is_parked(visitor), VI_MIN + SOON);
    assert_undisturbed(own, VI_MIN);
}

static void test_an_own_job_prefers_free_cpus_to_a_visitors_plan(void **state)
{
    (void)state;
    open_lender(2);
    struct job *visitor = order(from(0, (struct job){.run_time_s = MINUTE}));

    RUN_UNTIL(visitor->stage == IS_MADE, SOON);
    visitor->made_at = w.now + VI_MIN;
    begin((struct job){.run_time_s = HOUR});
    run_for(2 * VI_MIN);
    assert_true(runs(visitor));
    assert_int_equal(visitor->parkings, 0);
}

static void test_further_own_nodes_park_a_visitor(void **state)
{
    (void)state;
    open_lender(2);
    struct job *own = begin((struct job){.run_time_s = HOUR});
    struct job *visitor = begin(from(0, (struct job){.run_time_s = MINUTE}));

    add_node(own, number_of(&visitor->node[0].host->id))->is_stopped = true;
    own->nodes++;
    ask_for_turn(own, TURN_WISH_START);
    RUN_UNTIL(runs(own) && is_parked(visitor), SOON);
}

static void test_a_waiting_visitor_closes_no_host(void **state)
{
    (void)state;
    open_lender(1);
    begin((struct job){.vcpus = 1, .gib = 40, .run_time_s = 20 * MINUTE});
    struct job *visitor = order(from(0, (struct job){.vcpus = 1, .gib = 40, .run_time_s = 1}));

    visitor->request.domain = id_of('d', 0);
    visitor->request.attempt++;
    run_for(10 * VI_MIN);
    assert_int_equal(visitor->verdict.why, TURN_WHY_MEMORY);
    begin((struct job){.vcpus = 4, .run_time_s = 9 * HOUR});
}

static void test_a_visitor_takes_no_memory_for_which_an_own_job_waits(void **state)
{
    (void)state;
    open_lender(2);
    struct job *first = begin((struct job){.run_time_s = 5 * MINUTE});
    struct job *wide = order((struct job){.nodes = 2, .gib = 40, .run_time_s = HOUR});

    run_for(SOON);
    struct job *large = order(from(0, (struct job){.vcpus = 1, .gib = 40, .run_time_s = 1}));
    struct job *small = begin(tiny(1));

    RUN_UNTIL(first->stage == IS_OVER, 5 * VI_MIN);
    RUN_UNTIL(runs(wide) && is_parked(small), SOON);
    assert_int_equal(large->stage, WAITS);
}

static void test_in_mode_observe_an_own_job_starts_beside_a_visitor(void **state)
{
    (void)state;
    open_lender(1);
    set_observing(&w.host[LENDER], true);
    struct job *visitor = begin(tiny(0));

    begin((struct job){.run_time_s = HOUR});
    struct job *later = order(tiny(1));
    run_for(5 * VI_MIN);
    assert_true(runs(visitor)); /* on the CPU time that Xen's weights leave it */
    assert_int_equal(later->stage, WAITS);
}

static void test_a_new_representative_keeps_the_order(void **state)
{
    (void)state;
    open_lender(2);
    add_node(define((struct job){.asker = LENDER}), LENDER);
    run_for(VI_MIN);
    struct job *visitor = begin(tiny(0));
    struct job *own = begin((struct job){.run_time_s = 9 * HOUR, .asker = 1});

    run_for(10 * VI_MIN);
    kill_daemon(&w.host[LENDER]);
    assert_undisturbed(own, 5 * VI_MIN);
    assert_true(is_parked(visitor));
}

/* ---- with a CPU share ---- */

static void test_each_partners_jobs_run_within_its_share(void **state)
{
    (void)state;
    open_lender(1);
    w.promised_part = 2.0 / CPUS;
    struct job *own = begin((struct job){.run_time_s = 4 * HOUR});
    struct job *too_wide = order(from(1, (struct job){.vcpus = 3, .run_time_s = 1}));
    struct job *within[] = {begin(tiny(0)), begin(tiny(0)), begin(tiny(1))};
    struct job *beyond = order(from(0, (struct job){.vcpus = 1, .run_time_s = 9 * HOUR}));

    assert_undisturbed(own, 10 * VI_MIN);
    for (unsigned i = 0; i < 3; i++)
        assert_true(runs(within[i]) && !within[i]->parkings);
    assert_int_equal(too_wide->stage, WAITS);
    assert_int_equal(beyond->stage, WAITS);

    w.promised_part = 0;
    RUN_UNTIL(is_parked(within[0]) && is_parked(within[1]) && is_parked(within[2]), SOON);
}

/* ---- with equal turns ---- */

static void test_with_equal_turns_a_short_visitor_parks_a_long_job(void **state)
{
    (void)state;
    open_lender(1);
    w.has_equal_turns = true;
    struct job *own = begin((struct job){.run_time_s = 4 * HOUR});
    struct job *visitor = begin(from(0, (struct job){.run_time_s = 10 * MINUTE}));

    RUN_UNTIL(is_parked(own), PERIOD);
    w.has_equal_turns = false;
    RUN_UNTIL(runs(own) && is_parked(visitor), SOON);
}

static void test_a_stated_wait_and_weight_gain_nothing(void **state)
{
    (void)state;
    open_lender(1);
    w.has_equal_turns = true;
    struct job *own = begin((struct job){.run_time_s = HOUR});
    struct job *visitor =
        order(from(0, (struct job){.run_time_s = HOUR, .priority = 100, .shares = 10000}));

    visitor->ordered_at = 0; /* which is over an hour ago */
    assert_undisturbed(own, 5 * VI_MIN);
}

static void test_a_tiny_run_time_counts_as_five_minutes(void **state)
{
    (void)state;
    open_lender(1);
    w.has_equal_turns = true;
    struct job *own = begin((struct job){.run_time_s = 5 * MINUTE});

    order(from(0, (struct job){.run_time_s = 1}));
    RUN_UNTIL(own->stage == IS_OVER, 6 * VI_MIN);
    assert_int_equal(own->parkings, 0);
}

/* The visitor's home keeps saying that it needs half a minute more. */
static void test_a_changed_run_time_prolongs_no_turn(void **state)
{
    (void)state;
    open_lender(1);
    w.has_equal_turns = true;
    struct job *own = begin((struct job){.run_time_s = 2 * HOUR});
    struct job *visitor = begin(from(0, (struct job){.run_time_s = MINUTE}));

    RUN_UNTIL(is_parked(own), PERIOD);
    while (is_parked(own) && visitor->done_s < 3 * HOUR / 2) {
        visitor->run_time_s = (uint32_t)visitor->done_s + MINUTE / 2;
        run_for(2 * PERIOD);
    }
    assert_true(runs(own));
}

/* It has run for most of its time at home, and moves when it is parked there. */
static void test_time_used_elsewhere_gains_nothing(void **state)
{
    (void)state;
    open_world(1, 1);
    w.has_equal_turns = true;
    struct job *visitor = begin((struct job){.run_time_s = HOUR, .asker = 1, .anywhere = true});

    run_for(45 * VI_MIN);
    begin((struct job){.run_time_s = 5 * MINUTE, .need_s = HOUR, .asker = 1});
    RUN_UNTIL(runs(visitor) && nodes_on(visitor, &w.host[LENDER]), VI_MIN);
    run_for(SOON);
    assert_true(row_at(LENDER, visitor).used_s > 45 * MINUTE);

    kill_daemon(&w.host[LENDER]);
    start_daemon(&w.host[LENDER]);
    run_for(SOON);
    begin((struct job){.run_time_s = 30 * MINUTE});
}

static void test_a_partner_cannot_fill_the_queue_with_invented_jobs(void **state)
{
    (void)state;
    open_lender(1);
    begin((struct job){.run_time_s = 4 * HOUR});
    struct job *visitor = order(tiny(0));
    run_for(SOON);

    for (uint32_t serial = 1; serial <= TURN_JOBS; serial++) {
        const struct turn_msg m = {TURN_MSG_WISH, visitor->id, .stamp = w.now, .serial = serial,
                                   .wish = {visitor->request}};
        uint8_t data[TURN_MESSAGE_MAX];
        int len = turn_encode(&m, data);

        assert_true(len > 0);
        step(&w.host[LENDER], (struct turns_event){TURNS_EV_MESSAGE, w.host[partner[0]].id,
                                                   .data = data, .len = (size_t)len});
    }

    struct job *own = order((struct job){.run_time_s = 5 * MINUTE});
    RUN_UNTIL(runs(own), PERIOD);
}

/* ---- hosts that don't know the reason ---- */

static void test_the_reason_is_an_addition_to_an_older_one(void **state)
{
    struct turn_msg m = {TURN_MSG_ANSWER, .answer = {.is = ANSWER_WAITS, .why = TURN_WHY_JOBS}};
    uint8_t plain[TURN_MESSAGE_MAX], added[TURN_MESSAGE_MAX];
    int plain_len = turn_encode(&m, plain);
    const size_t before_optional_fields = 37;

    (void)state;
    m.answer.why = TURN_WHY_LENDER;
    assert_int_equal(turn_encode(&m, added), plain_len);
    assert_memory_equal(plain, added, before_optional_fields);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_small_visitors_wait_for_the_lenders_job),
        WORLD_TEST(test_a_visitor_that_was_there_first_is_parked),
        WORLD_TEST(test_a_visitor_that_is_bound_to_the_lender_hears_why_it_waits),
        WORLD_TEST(test_a_visitors_plan_keeps_no_own_job_out),
        WORLD_TEST(test_an_own_job_prefers_free_cpus_to_a_visitors_plan),
        WORLD_TEST(test_further_own_nodes_park_a_visitor),
        WORLD_TEST(test_a_waiting_visitor_closes_no_host),
        WORLD_TEST(test_a_visitor_takes_no_memory_for_which_an_own_job_waits),
        WORLD_TEST(test_in_mode_observe_an_own_job_starts_beside_a_visitor),
        WORLD_TEST(test_a_new_representative_keeps_the_order),
        WORLD_TEST(test_each_partners_jobs_run_within_its_share),
        WORLD_TEST(test_with_equal_turns_a_short_visitor_parks_a_long_job),
        WORLD_TEST(test_a_stated_wait_and_weight_gain_nothing),
        WORLD_TEST(test_a_tiny_run_time_counts_as_five_minutes),
        WORLD_TEST(test_a_changed_run_time_prolongs_no_turn),
        WORLD_TEST(test_time_used_elsewhere_gains_nothing),
        WORLD_TEST(test_a_partner_cannot_fill_the_queue_with_invented_jobs),
        WORLD_TEST(test_the_reason_is_an_addition_to_an_older_one),
    };

    printf("SEED=%u\n", setting("SEED", 1));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
