/* Jobs that don't change cost no messages of their own, and their hosts still learn what counts. */
#include "policy/turns/wire.h"
#include "tests/unit/policy/turns/turns_world.h"

#define HOUR 3600

static unsigned datagrams;

static void count_datagram(const struct datagram *d)
{
    (void)d;
    datagrams++;
}

/* A job runs on hosts 1 and 2, and host 2 asks for so many more. Returns the last of them. */
static struct job *let_wait(unsigned n)
{
    struct job *last = NULL;

    open_world(3, 0);
    w.loss = 0;
    add_node(define((struct job){0}), 0);
    run_for(VI_MIN);
    begin((struct job){.nodes = 2, .run_time_s = 2 * HOUR, .asker = 2});
    for (unsigned i = 0; i < n; i++)
        last = order((struct job){.nodes = 2, .run_time_s = 90 * HOUR, .asker = 2});
    run_for(VI_MIN);
    return last;
}

static unsigned datagrams_while_waiting(unsigned n)
{
    (void)let_wait(n);
    datagrams = 0;
    w.overhear = count_datagram;
    run_for(2 * VI_MIN);
    return datagrams;
}

static void test_messages_do_not_grow_with_the_jobs(void **state)
{
    const unsigned of_few = datagrams_while_waiting(5);
    (void)state;

    assert_in_range(datagrams_while_waiting(60), 1, of_few * 5 / 4);
}

static void test_each_asker_learns_how_long_it_still_waits(void **state)
{
    const struct job *last = let_wait(2 * TURN_RENEWED_TIMES);
    (void)state;

    run_for(10 * VI_MIN);
    const uint32_t expected_s = row_at(0, last).until_s;
    assert_int_equal(last->verdict.why, row_at(0, last).why);
    assert_in_range(last->verdict.until_s, expected_s, expected_s + 4 * PERIOD / VI_SEC);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WORLD_TEST(test_messages_do_not_grow_with_the_jobs),
        WORLD_TEST(test_each_asker_learns_how_long_it_still_waits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
