/* What jobs and their owners get over hours, and what the matcher's filter keeps them from. */
#include "tests/unit/policy/turns/turns_world.h"

#define MINUTE 60
#define HOUR   3600

/* ---- shares ---- */

/* An owner who always has so many such jobs. */
struct stream {
    struct job is;
    unsigned at_once;
    struct job *present[CPUS];
};

static void replenish(struct stream *s)
{
    for (unsigned i = 0; i < s->at_once; i++)
        if (!s->present[i] || s->present[i]->stage == IS_OVER)
            s->present[i] = order(s->is);
}

static double cpu_s_of(char owner)
{
    double sum = 0;

    EACH_JOB (j)
        sum += j->owner == owner ? j->done_s * j->nodes * j->vcpus : 0;
    return sum;
}

static unsigned percent_of_first(struct stream a, struct stream b)
{
    open_world(1, 0);
    a.is.owner = 'a';
    a.is.shares = 300;
    b.is.owner = 'b';
    for (vi_time end = w.now + 6 * VI_HOUR; w.now < end; run_for(VI_SEC)) {
        replenish(&a);
        replenish(&b);
    }
    return (unsigned)lround(100 * cpu_s_of('a') / (cpu_s_of('a') + cpu_s_of('b')));
}

/* Its jobs take from five minutes to ten hours, and together want at least all CPUs. */
static struct stream any_stream(struct vi_rng *rng)
{
    unsigned vcpus = CPUS >> vi_rng_below(rng, 3);

    return (struct stream){{.vcpus = vcpus, .run_time_s = 5U * MINUTE << vi_rng_below(rng, 8)},
                           .at_once = CPUS / vcpus + 1};
}

static void test_owners_get_their_shares_whatever_their_jobs_are(void **state)
{
    const struct stream wide = {{.run_time_s = 12 * HOUR}, .at_once = 1};
    const struct stream brief = {{.run_time_s = 10 * MINUTE}, .at_once = 2};
    const struct stream small = {{.vcpus = 2, .run_time_s = 15 * MINUTE}, .at_once = 5};

    (void)state;
    assert_in_range(percent_of_first(wide, brief), 70, 80);
    assert_in_range(percent_of_first(brief, small), 70, 80);

    struct vi_rng rng;
    vi_rng_seed(&rng, setting("SEED", 1));
    for (unsigned i = 0; i < 2; i++) {
        const struct stream first = any_stream(&rng), second = any_stream(&rng);

        assert_in_range(percent_of_first(first, second), 70, 80);
    }
}

static double wide_job_takes_s(struct stream trickle)
{
    open_world(1, 0);
    struct job *wide = begin((struct job){.run_time_s = HOUR, .owner = 'a'});

    for (vi_time end = w.now + 4 * VI_HOUR; w.now < end && wide->stage != IS_OVER; run_for(VI_SEC))
        replenish(&trickle);
    assert_int_equal(wide->stage, IS_OVER);
    return turnaround_s(wide);
}

static void test_a_trickle_of_small_jobs_parks_a_wide_one_for_half_its_life_at_most(void **state)
{
    static const struct stream trickles[] = {
        {{.vcpus = 1, .run_time_s = 2 * MINUTE}, .at_once = 1},
        {{.vcpus = 1, .run_time_s = 5 * MINUTE, .owner = 'b'}, .at_once = 1},
        {{.vcpus = 2, .run_time_s = 5 * MINUTE, .owner = 'b'}, .at_once = 3},
        {{.vcpus = 2, .run_time_s = 10 * MINUTE, .owner = 'b'}, .at_once = 6}};

    (void)state;
    for (size_t i = 0; i < sizeof trickles / sizeof *trickles; i++)
        assert_in_range(wide_job_takes_s(trickles[i]), 1.2 * HOUR, 2.2 * HOUR);
}

/* ---- trials ---- */

static void test_waiting_jobs_get_one_trial_each_and_two_at_most_stay_parked(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *first = begin((struct job){.run_time_s = 4 * HOUR});
    struct job *failing = order((struct job){.run_time_s = 20 * HOUR, .need_s = 20});
    struct job *waiting[3];

    for (unsigned i = 0; i < 3; i++)
        waiting[i] = order((struct job){.run_time_s = (30 + i) * HOUR});
    run_for(14 * VI_MIN);
    assert_int_equal(first->parkings, 0);
    RUN_UNTIL(failing->stage == IS_OVER, 3 * VI_MIN);

    run_for(VI_HOUR);
    assert_true(runs(first) && waiting[2]->stage == WAITS);
    for (unsigned i = 0; i < 2; i++)
        assert_in_range(waiting[i]->done_s, 2 * MINUTE, 3 * MINUTE);
}

static void test_no_trial_while_the_owner_computes_or_a_host_parks_nothing(void **state)
{
    (void)state;
    for (unsigned observes = 0; observes < 2; observes++) {
        open_world(2, 0);
        set_observing(&w.host[1], observes);
        const char owner = observes ? 0 : 'a';

        begin((struct job){.run_time_s = 4 * HOUR, .owner = owner});
        begin((struct job){.run_time_s = 4 * HOUR, .owner = owner});
        struct job *j = order((struct job){.run_time_s = 20 * HOUR, .owner = owner});

        run_for(20 * VI_MIN);
        assert_int_equal(j->stage, WAITS);
    }
}

/* ---- the filter ---- */

static struct place_request needs_without(unsigned host, unsigned nodes, const unsigned *gib)
{
    const struct place_exclusion not_there = {w.host[host].id, .reason = PLACE_STORAGE};
    struct place_guest guest[NODES_MOST];
    struct place_host all[CPUS];
    struct place_request needs;

    for (unsigned i = 0; i < nodes; i++)
        guest[i] = (struct place_guest){gib[i] * GIB, CPUS / nodes, .exclusion = &not_there,
                                        .n_exclusions = 1};
    for (unsigned i = 0; i < w.n_hosts; i++)
        all[i] = (struct place_host){.id = w.host[i].id};
    place_request_of(&needs, guest, nodes, all, w.n_hosts, PLACE_REQUEST_LEAST);
    return needs;
}

static void test_a_job_waits_beside_a_host_that_does_not_suit_it(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *first = begin((struct job){.run_time_s = 5 * MINUTE});
    unsigned idle = first->node[0].host == &w.host[0];
    struct job *j =
        order((struct job){.run_time_s = HOUR, .needs = needs_without(idle, 1, (unsigned[]){1})});

    run_for(WRONG_FOR - PERIOD);
    assert_true(j->stage == WAITS && j->verdict.reason == PLACE_STORAGE);
    assert_memory_equal(row_at(0, j).unsuited.b, w.host[idle].id.b, VI_ID_SIZE);

    end_job(first);
    RUN_UNTIL(runs(j), 4 * PERIOD);
    assert_int_equal(nodes_on(j, &w.host[idle]), 0);
}

static void test_a_job_that_no_host_suits_is_refused(void **state)
{
    (void)state;
    open_world(1, 0);
    struct job *j =
        order((struct job){.run_time_s = HOUR, .needs = needs_without(0, 1, (unsigned[]){1})});

    RUN_UNTIL(j->stage == IS_REFUSED, 2 * PERIOD);
    assert_true(j->verdict.why == TURN_WHY_UNSUITED && j->verdict.reason == PLACE_STORAGE);
}

static void test_a_parked_job_migrates_to_the_host_that_suits_it(void **state)
{
    (void)state;
    for (unsigned unsuited = 0; unsuited < 2; unsuited++) {
        open_world(3, 0);
        struct job *a = begin((struct job){.run_time_s = HOUR});
        struct job *b = begin((struct job){.run_time_s = HOUR});
        struct job *j = begin((struct job){.run_time_s = 24 * HOUR});
        struct host *freed[] = {a->node[0].host, b->node[0].host};

        j->needs = needs_without(number_of(&freed[unsuited]->id), 1, (unsigned[]){1});
        begin((struct job){.run_time_s = 30 * MINUTE});
        run_for(VI_MIN);
        end_job(a);
        end_job(b);
        RUN_UNTIL(runs(j) && j->migrations, 4 * PERIOD);
        assert_ptr_equal(j->node[0].host, freed[!unsuited]);
    }
}

static void test_unequal_nodes_count_with_their_own_sizes(void **state)
{
    (void)state;
    open_world(2, 0);
    struct job *j = order((struct job){.nodes = 4,
                                       .vcpus = 2,
                                       .run_time_s = HOUR,
                                       .needs = needs_without(0, 4, (unsigned[]){50, 1, 1, 1})});

    j->request.kb = 50 * GIB;
    j->request.attempt++;
    wish(j);
    RUN_UNTIL(runs(j), 4 * PERIOD);
    assert_int_equal(nodes_on(j, &w.host[1]), 4);
}

/* ---- migrations of a job that has its CPUs ---- */

static void test_a_job_leaves_only_a_load_that_lasts_and_then_cools_down(void **state)
{
    (void)state;
    open_world(2, 0);
    w.cooldown = 10 * VI_MIN;
    EACH_HOST (h)
        kill_daemon(h), start_daemon(h);
    run_for(CALM_AFTER);
    struct job *j = begin((struct job){.run_time_s = 9 * HOUR});
    struct job *load = define((struct job){.vcpus = 2});

    add_node(load, number_of(&j->node[0].host->id));
    run_for(3 * PERIOD);
    load->is_idle = true;
    run_for(PERIOD);
    end_job(load);
    run_for(2 * VI_MIN);
    assert_int_equal(j->migrations, 0);

    load = define((struct job){.vcpus = 2});
    add_node(load, number_of(&j->node[0].host->id));
    RUN_UNTIL(j->migrations == 1, 2 * VI_MIN);
    put(&load->node[0], j->node[0].host);
    run_for(9 * VI_MIN);
    assert_int_equal(j->migrations, 1);
    RUN_UNTIL(j->migrations == 2, 2 * VI_MIN);
}

/* ---- making room ---- */

static void test_small_guests_migrate_for_a_job_unless_they_are_pinned(void **state)
{
    (void)state;
    open_world(3, 0);
    struct job *pinned = define((struct job){.vcpus = 1, .is_pinned = true});
    struct job *small = define((struct job){.vcpus = 1});

    add_node(pinned, 0);
    add_node(small, 1);
    add_node(small, 2);
    run_for(VI_MIN);
    struct job *j = order((struct job){.nodes = 2, .run_time_s = HOUR});

    RUN_UNTIL(runs(j), 5 * VI_MIN);
    assert_int_equal(nodes_on(small, &w.host[0]), 2);
    assert_in_range(small->migrations, 2, 3);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_owners_get_their_shares_whatever_their_jobs_are),
        WORLD_TEST(test_a_trickle_of_small_jobs_parks_a_wide_one_for_half_its_life_at_most),
        WORLD_TEST(test_a_job_waits_beside_a_host_that_does_not_suit_it),
        WORLD_TEST(test_a_job_that_no_host_suits_is_refused),
        WORLD_TEST(test_a_parked_job_migrates_to_the_host_that_suits_it),
        WORLD_TEST(test_unequal_nodes_count_with_their_own_sizes),
        WORLD_TEST(test_a_job_leaves_only_a_load_that_lasts_and_then_cools_down),
        WORLD_TEST(test_small_guests_migrate_for_a_job_unless_they_are_pinned),
        WORLD_TEST(test_waiting_jobs_get_one_trial_each_and_two_at_most_stay_parked),
        WORLD_TEST(test_no_trial_while_the_owner_computes_or_a_host_parks_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
