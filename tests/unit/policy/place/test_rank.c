/* Where new guests are made. */
#include "policy/place/blocks.h"
#include "policy/place/domain.h"
#include "tests/unit/unit.h"

#define GIB ((uint64_t)1 << 20)

static const struct place_guest node = {4 * GIB, 8, .crowds = true};

/* Hosts of 8 CPUs, of which the first `busy` are full. */
static struct place_site site(unsigned hosts, unsigned busy, uint32_t speed)
{
    struct place_site s = {.n = hosts};

    for (unsigned i = 0; i < hosts; i++)
        s.host[i] = (struct place_host){.load = {790, i < busy ? 800 : 2, .total_kb = 64 * GIB,
                                                 .free_kb = 32 * GIB, .speed = speed}};
    return s;
}

static bool leaves(unsigned guests, struct place_site home, struct place_site away)
{
    return place_is_worth_visiting(&node, guests, place_at_home(&node, guests, &home), &away);
}

static void idle_cpus_count_before_free_memory(void **unused)
{
    struct place_site s = site(2, 1, 0);
    (void)unused;

    s.host[1].load.free_kb = 5 * GIB;
    assert_true(place_by_pace(&node, &s.host[1], &s.host[0]));
}

static void a_slow_host_comes_last_but_before_a_full_one(void **unused)
{
    struct place_site s = site(3, 1, 3000);
    (void)unused;

    s.host[1].load.speed = 1800;
    assert_true(place_by_pace(&node, &s.host[2], &s.host[1]));
    assert_true(place_by_pace(&node, &s.host[1], &s.host[0]));
}

static void the_neighbours_loss_counts(void **unused)
{
    const struct place_guest small = {GIB, 2, .crowds = true};
    struct place_site s = site(2, 1, 3200);
    (void)unused;

    s.host[1].load.speed = 2000;
    assert_true(place_by_pace(&small, &s.host[1], &s.host[0]));
}

static struct place_host server(uint32_t cores, uint32_t speed, uint32_t node_cores,
                                uint64_t node_kb)
{
    return (struct place_host){.load = {.total_kb = 256 * GIB,
                                        .free_kb = 200 * GIB,
                                        .capacity_pct = 200.0 * cores - 2,
                                        .cores = cores,
                                        .speed = speed,
                                        .node_cores = node_cores,
                                        .node_free_kb = node_kb}};
}

static void cores_count_before_the_clock_rate(void **unused)
{
    struct place_host host[] = {server(28, 2600, 0, 0), server(112, 2000, 0, 0)};
    (void)unused;

    for (unsigned i = 0; i < 7; i++)
        host[place_by_pace(&node, &host[1], &host[0])].planned++;
    assert_int_equal(host[0].planned, 3);
}

static void a_guest_goes_where_it_fits_one_node(void **unused)
{
    struct place_host fits = server(16, 0, 8, 100 * GIB);
    const struct place_host narrow = server(32, 0, 4, 100 * GIB), full = server(32, 0, 16, GIB);
    (void)unused;

    for (fits.planned = 0; fits.planned < 2; fits.planned++)
        assert_true(place_by_pace(&node, &fits, &narrow) && place_by_pace(&node, &fits, &full));
    assert_true(place_by_pace(&node, &narrow, &fits)); /* it would share cores there */
}

static void nodes_leave_for_idle_cores(void **unused)
{
    struct place_site home = {1, {server(8, 0, 0, 0)}}, away = home;
    (void)unused;

    assert_false(leaves(1, home, away));
    home.host[0].load.demand_pct = 800;
    assert_true(leaves(1, home, away));
    assert_false(leaves(1, home, home));
}

static void nodes_leave_only_a_home_that_lacks_cpus(void **unused)
{
    (void)unused;
    assert_false(leaves(4, site(4, 0, 2000), site(8, 0, 4000)));
    assert_true(leaves(4, site(4, 1, 2000), site(4, 0, 2000)));
    assert_true(leaves(4, site(4, 1, 2000), site(4, 0, 0)));
    assert_false(leaves(4, site(4, 1, 2000), site(4, 1, 2000)));
    assert_false(leaves(4, site(4, 1, 2000), site(4, 0, 1000)));
    assert_false(leaves(4, site(1, 1, 2000), site(2, 2, 2000))); /* a third is too little */
    assert_true(leaves(9, site(1, 0, 2000), site(2, 2, 2000)));  /* the home lacks the memory */
}

/* Among equals they would get 7/10 there, and half at home. */
static void nodes_count_only_on_what_the_lender_leaves(void **unused)
{
    struct place_site home = site(1, 1, 0), away = site(1, 0, 0);
    (void)unused;

    away.host[0].load.demand_pct = 350;
    assert_false(leaves(1, home, away));

    away.host[0].load.yielding_pct = 350;
    assert_true(leaves(1, home, away));
}

static void nodes_do_not_leave_for_their_homes_visitors(void **unused)
{
    struct place_site home = site(1, 1, 0);
    (void)unused;

    home.host[0].load.yielding_pct = 776;
    assert_false(leaves(1, home, site(1, 0, 0)));
}

static void the_roomiest_domain_is_looked_at(void **unused)
{
    const struct place_domain others[] = {
        {64 * GIB, 3160, 1600}, {GIB, 9000, 0}, {64 * GIB, 3160, 0}, {0}};
    struct place_site full = site(4, 4, 0), empty = site(4, 0, 0);
    (void)unused;

    assert_int_equal(place_domain(&node, 2, place_at_home(&node, 2, &full), others, 4), 2);
    assert_int_equal(place_domain(&node, 2, place_at_home(&node, 2, &empty), others, 4), 4);
}

static void neighbours_share_a_host(void **unused)
{
    unsigned host[] = {2, 0, 1, 2, 0, 1, 2}, blocks[] = {2, 2, 2, 0, 0, 1, 1};
    (void)unused;

    place_in_blocks(host, 7);
    assert_memory_equal(host, blocks, sizeof host);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(idle_cpus_count_before_free_memory),
        cmocka_unit_test(a_slow_host_comes_last_but_before_a_full_one),
        cmocka_unit_test(the_neighbours_loss_counts),
        cmocka_unit_test(cores_count_before_the_clock_rate),
        cmocka_unit_test(a_guest_goes_where_it_fits_one_node),
        cmocka_unit_test(nodes_leave_for_idle_cores),
        cmocka_unit_test(nodes_leave_only_a_home_that_lacks_cpus),
        cmocka_unit_test(nodes_count_only_on_what_the_lender_leaves),
        cmocka_unit_test(nodes_do_not_leave_for_their_homes_visitors),
        cmocka_unit_test(the_roomiest_domain_is_looked_at),
        cmocka_unit_test(neighbours_share_a_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
