/* Whether a guest may be started here, for every combination of the facts. */
#include "peer/common/keeper/may_run.h"
#include "tests/unit/unit.h"

static struct run_facts facts_of(unsigned n)
{
    return (struct run_facts){.takeover = n & 1,
                              .leased = n & 2,
                              .owned = n & 4,
                              .migrating = n & 8,
                              .network = n & 16,
                              .host_shuts_down = n & 32,
                              .host_is_copy = n & 64,
                              .restoring = n & 128,
                              .elsewhere = n / 256};
}

static void test_every_combination(void **state)
{
    unsigned starts = 0, asks = 0, takeovers = 0;
    (void)state;
    for (unsigned n = 0; n < 3 * 256; n++) {
        struct run_facts f = facts_of(n);
        enum run_verdict v = may_run_here(&f);
        assert_true((v == RUN_YES) == !run_verdict_text(v)[0]);
        if (v != RUN_YES && v != RUN_ASK_OTHERS)
            continue;

        assert_true(f.leased);
        takeovers += f.takeover;
        if (f.takeover)
            continue;

        assert_true(f.owned && f.network && !f.migrating && !f.host_shuts_down && !f.host_is_copy);
        assert_false(f.restoring);
        assert_int_equal(f.elsewhere, v == RUN_YES ? ELSEWHERE_NO : ELSEWHERE_UNKNOWN);
        starts += v == RUN_YES;
        asks += v == RUN_ASK_OTHERS;
    }
    assert_int_equal(starts, 1);
    assert_int_equal(asks, 1);
    assert_int_equal(takeovers, 3 * 256 / 4);
}

static void test_shared_disks(void **state)
{
    static const enum run_verdict by_itself[] = {[WRITERS_NONE] = RUN_YES,
                                                 [WRITERS_UNKNOWN] = RUN_ASK_WRITERS,
                                                 [WRITERS_SILENT] = RUN_HOST_SILENT,
                                                 [WRITERS_OTHER] = RUN_OTHER_WRITER};
    (void)state;
    for (unsigned n = 0; n < 3 * 256; n++)
        for (unsigned k = 0; k < 2 * 4; k++) {
            struct run_facts f = facts_of(n);
            enum run_verdict without = may_run_here(&f), v;
            f.vouched = k & 1;
            f.writers = k / 2;
            v = may_run_here(&f);
            assert_true((v == RUN_YES) == !run_verdict_text(v)[0]);
            if (without != RUN_YES || (f.writers == WRITERS_SILENT && (f.vouched || f.takeover)))
                assert_int_equal(v, without);
            else
                assert_int_equal(v, by_itself[f.writers]);
        }
}

static void test_recovery_comes_before_any_start_but_a_failover(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 3 * 256; n++) {
        struct run_facts held = facts_of(n), asking = held;
        enum run_verdict without = may_run_here(&held);
        if (held.takeover || (without != RUN_YES && without != RUN_ASK_OTHERS))
            continue;

        held.recovered = held.vouched = asking.asks_receivers = true;
        assert_int_equal(may_run_here(&held), RUN_RECOVERED);
        assert_int_equal(may_run_here(&asking), RUN_ASK_RECEIVERS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_combination),
        cmocka_unit_test(test_recovery_comes_before_any_start_but_a_failover),
        cmocka_unit_test(test_shared_disks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
