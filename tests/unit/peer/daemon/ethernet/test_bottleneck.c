/* When the data path counts as the bottleneck, and which remedy is named. */
#include "peer/daemon/ethernet/bottleneck.h"
#include "tests/unit/unit.h"

/* The first `busy` threads run and wait for these parts of the time. */
struct load {
    unsigned threads, cpus, busy;
    double runs, waits;
    unsigned drops;
};

static void look(struct bottleneck *b, const struct load *l, unsigned times)
{
    while (times--) {
        struct bottleneck_look next = b->last;

        next.at += BOTTLENECK_LOOK;
        next.cpus = l->cpus;
        next.dropped += l->drops;
        next.load.threads = l->threads;
        for (unsigned i = 0; i < l->busy; i++) {
            next.load.ran[i] += (vi_time)(l->runs * BOTTLENECK_LOOK);
            next.load.waited[i] += (vi_time)(l->waits * BOTTLENECK_LOOK);
        }
        bottleneck_step(b, &next);
    }
}

static void time_that_xen_takes_is_no_work(void **state)
{
    struct bottleneck b = {0};
    (void)state;

    for (unsigned i = 1; i <= 1 + BOTTLENECK_LOOKS; i++) {
        vi_time at = i * BOTTLENECK_LOOK;
        struct bottleneck_look next = {
            at, {.threads = 1, .ran = {at}}, .cpus = 4, .worked = 20 * i, .stolen = 180 * i};

        bottleneck_step(&b, &next);
    }
    assert_int_equal(b.kind, BOTTLENECK_CPUS);
}

static void each_cause_has_its_remedy(void **state)
{
    static const struct {
        struct load load;
        enum bottleneck_kind kind;
    } cases[] = {
        {{1, 4, 1, 0.5, 0.1, 3}, BOTTLENECK_NONE},    {{1, 4, 1, 0.02, 0.9, 0}, BOTTLENECK_NONE},
        {{1, 4, 1, 0.9, 0, 500}, BOTTLENECK_THREADS}, {{4, 16, 1, 0.95, 0, 0}, BOTTLENECK_FLOWS},
        {{1, 4, 1, 0.4, 0.5, 0}, BOTTLENECK_CPUS},    {{2, 2, 2, 0.9, 0.05, 0}, BOTTLENECK_CPUS},
        {{8, 32, 8, 0.9, 0, 0}, BOTTLENECK_MOST},     {{1, 4, 1, 0.2, 0, 500}, BOTTLENECK_LINK},
    };
    (void)state;

    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bottleneck b = {0};

        look(&b, &cases[i].load, 1 + BOTTLENECK_LOOKS);
        assert_int_equal(b.kind, cases[i].kind);
        assert_int_equal(!bottleneck_text(b.kind), b.kind == BOTTLENECK_NONE);
        assert_int_equal(!bottleneck_remedy(b.kind), b.kind == BOTTLENECK_NONE);
    }
}

static void only_what_lasts_counts(void **state)
{
    const struct load calm = {1, 4, 0, 0, 0, 0}, busy = {1, 4, 1, 0.9, 0, 0};
    struct bottleneck b = {0};
    (void)state;

    for (int i = 0; i < 10; i++) {
        look(&b, &calm, 1);
        look(&b, &busy, BOTTLENECK_LOOKS - 1);
        assert_int_equal(b.kind, BOTTLENECK_NONE);
    }
    look(&b, &busy, 1);
    look(&b, &calm, BOTTLENECK_LOOKS - 1);
    assert_int_equal(b.kind, BOTTLENECK_THREADS);
    look(&b, &calm, 1);
    assert_int_equal(b.kind, BOTTLENECK_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_cause_has_its_remedy),
        cmocka_unit_test(time_that_xen_takes_is_no_work),
        cmocka_unit_test(only_what_lasts_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
