/* Which CPUs busy vCPUs get on two sockets of 12 cores with two threads each. */
#include "tests/unit/unit.h"
#include "xen/pinning.h"

#define CPUS   48
#define SOCKET 24

static struct pinning_host host;
static struct pinning_vcpu vcpu[2 * CPUS];
static unsigned n;

static int set_up(void **unused)
{
    (void)unused;
    host = (struct pinning_host){0};
    for (unsigned cpu = 0; cpu < CPUS; cpu++)
        pinning_host_add(&host, cpu / SOCKET, cpu % SOCKET / 2);
    n = 0;
    return 0;
}

static struct pinning_set range(unsigned first, unsigned end)
{
    struct pinning_set s = {{0}};

    while (first < end)
        pinning_add(&s, first++);
    return s;
}

static void add(unsigned count, struct pinning_set allowed, struct pinning_set near)
{
    while (count--)
        vcpu[n++] = (struct pinning_vcpu){allowed, near, .had = PINNING_NONE};
}

/* Returns how many cores are in use. No two vCPUs have the same CPU. */
static unsigned plan(void)
{
    struct pinning_set cpus = {{0}}, cores = {{0}};

    pinning_plan(&host, vcpu, n);
    for (struct pinning_vcpu *v = vcpu; v < vcpu + n; v++) {
        v->had = v->gets;
        if (v->gets == PINNING_NONE)
            continue;
        assert_true(pinning_has(&v->allowed, v->gets) && !pinning_has(&cpus, v->gets));
        pinning_add(&cpus, v->gets);
        pinning_add(&cores, v->gets / 2);
    }
    return pinning_count(&cores);
}

static unsigned count_within(unsigned first, unsigned end)
{
    unsigned count = 0;

    for (unsigned i = 0; i < n; i++)
        count += vcpu[i].gets >= first && vcpu[i].gets < end;
    return count;
}

static void cores_come_before_threads_and_nobody_is_moved(void **unused)
{
    (void)unused;
    for (unsigned count = 1; count <= CPUS; count++) {
        uint16_t first = vcpu[0].gets;

        add(1, range(0, CPUS), range(0, 0));
        assert_int_equal(plan(), count < CPUS / 2 ? count : CPUS / 2);
        assert_int_equal(count_within(0, CPUS), count);
        assert_true(count == 1 || vcpu[0].gets == first);
    }
}

static void the_small_runqueues_are_taken_last(void **unused)
{
    (void)unused;
    add(16, range(0, CPUS), range(0, 0));
    plan();
    assert_int_equal(count_within(0, 16) + count_within(SOCKET, SOCKET + 16), 16);
}

static void cores_that_become_idle_are_used(void **unused)
{
    (void)unused;
    add(CPUS, range(0, CPUS), range(0, 0));
    plan();
    for (unsigned i = n = 0; i < CPUS; i++)
        if (vcpu[i].gets < SOCKET)
            vcpu[n++] = vcpu[i];
    assert_int_equal(plan(), CPUS / 2);
}

static void guests_stay_with_their_memory(void **unused)
{
    (void)unused;
    add(20, range(0, CPUS), range(SOCKET, CPUS));
    add(12, range(0, CPUS), range(0, SOCKET));
    plan();
    for (unsigned i = 0; i < n; i++)
        assert_true(pinning_has(&vcpu[i].near, vcpu[i].gets));
}

static void an_operators_pins_keep_their_cores(void **unused)
{
    (void)unused;
    add(20, range(0, CPUS), range(0, 0));
    plan();
    for (unsigned cpu = 1; cpu < 8; cpu += 2) {
        add(1, range(cpu, cpu + 1), range(0, 0));
        vcpu[n - 1].is_fixed = true;
    }
    assert_int_equal(plan(), 20);
    assert_int_equal(count_within(8, CPUS), 20);
}

static void contended_cpus_are_left_to_the_weights(void **unused)
{
    (void)unused;
    add(5, range(0, 4), range(0, 0));
    add(8, range(0, CPUS), range(0, 0));
    plan();
    assert_int_equal(count_within(0, 4), 0);
    assert_int_equal(count_within(4, CPUS), 8);

    add(CPUS - 11, range(0, CPUS), range(0, 0));
    assert_int_equal(plan(), 0);
}

static void one_runqueue_is_left_to_xen(void **unused)
{
    (void)unused;
    host = (struct pinning_host){0};
    for (unsigned cpu = 0; cpu < PINNING_RUNQUEUE; cpu++)
        pinning_host_add(&host, 0, cpu / 2);
    add(4, range(0, CPUS), range(0, 0));
    assert_int_equal(plan(), 0);

    pinning_host_add(&host, 0, PINNING_RUNQUEUE / 2);
    assert_int_equal(plan(), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(cores_come_before_threads_and_nobody_is_moved, set_up),
        cmocka_unit_test_setup(the_small_runqueues_are_taken_last, set_up),
        cmocka_unit_test_setup(cores_that_become_idle_are_used, set_up),
        cmocka_unit_test_setup(guests_stay_with_their_memory, set_up),
        cmocka_unit_test_setup(an_operators_pins_keep_their_cores, set_up),
        cmocka_unit_test_setup(contended_cpus_are_left_to_the_weights, set_up),
        cmocka_unit_test_setup(one_runqueue_is_left_to_xen, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
