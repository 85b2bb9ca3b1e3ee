/* The fair queues, and the parcels in them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/fair.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define SUPER 65000
#define FLOWS 64

static struct parcels pool;
static struct fair q;

static int begin(void **state)
{
    (void)state;
    fair_init(&q, &pool);
    return 0;
}

static int end(void **state)
{
    (void)state;
    fair_clear(&q);
    parcels_trim(&pool);
    return q.memory != 0 || !fair_is_empty(&q);
}

/* `at` numbers the frames of a flow. */
static unsigned add(unsigned env, uint64_t flow, size_t len, vi_time at)
{
    struct parcel *p = parcel_new(&pool, len);

    assert_non_null(p);
    p->slot = env;
    p->flow = flow;
    p->at = at;
    return fair_add(&q, p);
}

struct taken {
    unsigned env;
    uint64_t flow;
    size_t len;
    vi_time at;
};

static struct taken take(void)
{
    size_t queued;
    struct parcel *p = fair_peek(&q, &queued);

    assert_non_null(p);
    assert_true(queued >= p->len);
    struct taken t = {p->slot, p->flow, p->len, p->at};
    fair_take(&q);
    parcel_free(&pool, p);
    return t;
}

/* Each frame that leaves is followed by another of its flow. Returns the first environment's part.
 */
static double part_of_first(unsigned frames)
{
    double cost[2] = {0};

    for (unsigned i = 0; i < frames; i++) {
        struct taken t = take();
        cost[t.env] += (double)fair_cost(t.len);
        assert_int_equal(add(t.env, t.flow, t.len, 0), 0);
    }
    return cost[0] / (cost[0] + cost[1]);
}

/* With one frame each, the second environment's flows are all fresh again and again. */
static void more_flows_gain_nothing(void **state)
{
    static const struct {
        unsigned flows, frames;
        size_t len;
    } rivals[] = {{1, 4, SUPER}, {16, 2, SUPER}, {40, 1, SUPER}, {1000, 1, 1500}, {2000, 3, 64}};

    for (unsigned r = 0; r < sizeof rivals / sizeof *rivals; r++) {
        for (unsigned i = 0; i < 4; i++)
            add(0, 1, SUPER, 0);
        for (unsigned i = 0; i < rivals[r].flows * rivals[r].frames; i++)
            add(1, i % rivals[r].flows, rivals[r].len, 0);

        assert_in_range(1000 * part_of_first(20000), 480, 520);
        assert_int_equal(end(state), 0);
        begin(state);
    }
}

static void flows_of_an_environment_get_the_same(void **state)
{
    double cost[2] = {0};
    (void)state;

    for (unsigned i = 0; i < 20; i++)
        add(3, 0, SUPER, 0);
    for (unsigned i = 0; i < 3; i++)
        add(3, 1, 1500, 0);
    for (unsigned i = 0; i < 20000; i++) {
        struct taken t = take();
        cost[t.flow] += (double)fair_cost(t.len);
        add(t.env, t.flow, t.len, 0);
    }
    assert_in_range(1000 * cost[0] / (cost[0] + cost[1]), 480, 520);
}

/* Also when its own environment has streams, and though it sends after each of their frames. */
static void a_short_queue_waits_for_no_other(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 48; i++)
        add(i % 4, i % 12, SUPER, 0);
    for (unsigned i = 0; i < 24; i++) { /* until they are fresh no more */
        struct taken t = take();
        add(t.env, t.flow, t.len, 0);
    }

    for (unsigned i = 0; i < 1000; i++) {
        add(i < 500 ? 0 : 9, 99, 4096, 0);
        assert_int_equal(take().flow, 99);

        struct taken t = take();
        add(t.env, t.flow, t.len, 0);
    }
}

static void the_fullest_environment_loses_frames(void **state)
{
    unsigned dropped = 0, kept = 0;
    (void)state;

    for (unsigned i = 0; i < 20; i++) /* longer than any queue of the other one */
        assert_int_equal(add(0, 1, SUPER, 0), 0);
    for (unsigned i = 0; i < 20000; i++) {
        dropped += add(1, i % 5000, 1500, 0);
        assert_true(q.memory <= FAIR_BYTES);
    }

    assert_true(dropped > 10000);
    while (!fair_is_empty(&q))
        kept += take().env == 0;
    assert_int_equal(kept, 20);
}

static void a_parked_flow_holds_up_nobody(void **state)
{
    size_t queued;
    (void)state;

    add(0, 1, 100, 1);
    add(0, 1, 200, 2);
    add(0, 2, 100, 1);
    assert_int_equal(fair_peek(&q, &queued)->flow, 1);
    assert_int_equal(queued, 300);
    fair_park(&q);
    add(0, 1, 100, 3);

    assert_int_equal(take().flow, 2);
    assert_null(fair_peek(&q, &queued));
    assert_false(fair_has_turn(&q) || fair_is_empty(&q));
    fair_unpark(&q);
    for (vi_time at = 1; at <= 3; at++)
        assert_int_equal(take().at, at);
}

static void each_flow_keeps_its_order(void **state)
{
    uint64_t seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
    vi_time sent[FLOWS] = {0}, came[FLOWS] = {0};
    unsigned added = 0, taken = 0, dropped = 0;
    struct vi_rng rng;
    size_t queued;
    (void)state;

    print_message("SEED=%llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);
    for (unsigned i = 0; i < 200000; i++) {
        unsigned what = vi_rng_below(&rng, 100), flow = vi_rng_below(&rng, FLOWS);
        size_t len = vi_rng_below(&rng, what % 2 ? 200 : PARCEL_MOST + 1);

        if (what < (i / 10000 % 2 ? 60u : 35u)) {
            /* The keys collide in the buckets, and between environments. */
            dropped += add(flow % 4, flow / 4 * FAIR_BUCKETS, len, ++sent[flow]);
            added++;
        } else if (what >= 98) {
            fair_unpark(&q);
        } else if (!fair_peek(&q, &queued)) {
            assert_false(fair_has_turn(&q));
        } else if (what >= 95) {
            fair_park(&q);
        } else {
            struct taken t = take();
            flow = (unsigned)(t.flow / FAIR_BUCKETS * 4 + t.env);
            assert_true(t.at > came[flow]);
            came[flow] = t.at;
            taken++;
        }
        assert_true(q.memory <= FAIR_BYTES && pool.bytes <= PARCEL_KEPT);
    }

    for (fair_unpark(&q); !fair_is_empty(&q); taken++)
        take();
    assert_int_equal(added, taken + dropped);
    assert_true(dropped > 100);
}

static void a_kept_parcel_has_the_same_frame(void **state)
{
    struct parcel *reading = parcel_new(&pool, PARCEL_MOST);
    (void)state;

    for (size_t len = 1; len <= PARCEL_MOST; len += len / 3 + 1) {
        reading->len = reading->flow = len;
        memset(parcel_frame(reading), (int)len, len);
        struct parcel *p = parcel_keep(&pool, &reading);

        memset(parcel_frame(reading), 0, PARCEL_MOST);
        assert_true(p->len == len && p->flow == len && parcel_frame(p)[len - 1] == (uint8_t)len);
        assert_true(parcel_memory(p) < 2 * len + 512);
        parcel_free(&pool, p);
    }
    parcel_free(&pool, reading);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(more_flows_gain_nothing, begin, end),
        cmocka_unit_test_setup_teardown(flows_of_an_environment_get_the_same, begin, end),
        cmocka_unit_test_setup_teardown(a_short_queue_waits_for_no_other, begin, end),
        cmocka_unit_test_setup_teardown(the_fullest_environment_loses_frames, begin, end),
        cmocka_unit_test_setup_teardown(a_parked_flow_holds_up_nobody, begin, end),
        cmocka_unit_test_setup_teardown(each_flow_keeps_its_order, begin, end),
        cmocka_unit_test_setup_teardown(a_kept_parcel_has_the_same_frame, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
