/* Who migrates and who grows, on a host that has guests of another domain. test_shares.c has their
 * CPU weights. */
#include "tests/unit/policy/host/one_host.h"

static int set_up(void **unused)
{
    set_up_empty(unused);
    h.env[h.s.n_envs++] =
        (struct policy_env){.id = ph_id('e', 1), .shares = 1000, .priority = 100, .foreign = true};
    return 0;
}

static unsigned visits(unsigned g)
{
    h.guest[g].env = h.env[1].id;
    return g;
}

/* It wants two of the host's four CPUs. */
static unsigned busy(uint64_t mib, double gets_pct)
{
    unsigned g = ph_guest(&h, mib, mib / 2, mib);

    h.pct[g] = gets_pct;
    h.steal[g] = 200 - gets_pct;
    return g;
}

static void the_visitor_leaves_although_it_costs_more(void **unused)
{
    (void)unused;
    busy(256, 194);
    busy(256, 194);
    unsigned visitor = visits(busy(4096, 12)), peer = ph_peer(&h, 12000, 0);
    ph_open(&h);
    assert_int_equal(run_answering(8), 1);
    assert_true(goes_to(visitor, peer));
}

static void no_own_guest_leaves_for_a_visitor_that_cannot(void **unused)
{
    (void)unused;
    busy(256, 194);
    busy(256, 194);
    h.guest[visits(busy(256, 12))].movable = false;
    ph_peer(&h, 12000, 0);
    ph_open(&h);
    assert_int_equal(run_answering(300), 0);
}

static void an_own_guest_goes_where_only_visitors_are(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < 4; i++)
        busy(256, 100);
    unsigned peer = ph_peer(&h, 12000, 800);
    ph_open(&h);
    assert_int_equal(run_answering(8), 0);

    h.peer[peer].load.yielding_pct = 788;
    assert_int_equal(run_answering(8), 1);
}

/* Among equals it would get twice as much there. */
static void a_visitor_does_not_go_where_nothing_is_left(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < 6; i++)
        visits(busy(256, 400.0 / 6));
    ph_peer(&h, 12000, 400);
    ph_open(&h);
    assert_int_equal(run_answering(8), 0);
}

static void summaries_tell_what_yields(void **unused)
{
    (void)unused;
    struct policy_load told;

    busy(256, 200);
    visits(busy(256, 200));
    ph_open(&h);
    ph_run(&h, 4);
    assert_int_equal(policy_summary_decode(&told, h.t.summary.data, h.t.summary.len), 0);
    assert_float_equal(told.yielding_pct, 188, 2);
}

static void an_own_guest_grows_first(void **unused)
{
    (void)unused;
    unsigned own = ph_guest(&h, 1000, 800, 4000), visitor = visits(ph_guest(&h, 1000, 950, 4000));
    h.s.total_kb = (512 + 128 + 2000 + 600) * PH_MIB;
    ph_open(&h);
    ph_run(&h, 3);
    assert_int_equal(h.guest[own].target_kb / PH_MIB, 1333);
    assert_int_equal(h.guest[visitor].target_kb / PH_MIB, 1266);
}

static void a_visitor_leaves_for_an_own_guests_memory(void **unused)
{
    (void)unused;
    unsigned own = hungry_guest(), visitor = visits(ph_guest(&h, 4096, 2500, 4096));
    unsigned peer = ph_peer(&h, 12000, 0);
    h.s.total_kb += 4096 * PH_MIB;
    runs_out(own);
    ph_open(&h);
    assert_int_equal(run_answering(8), 1);
    assert_true(goes_to(visitor, peer));
}

static void no_own_guest_leaves_for_a_visitors_memory(void **unused)
{
    (void)unused;
    unsigned visitor = visits(hungry_guest());
    h.guest[visitor].movable = false;
    ph_guest(&h, 1024, 600, 1024);
    ph_peer(&h, 12000, 0);
    h.s.total_kb += 1024 * PH_MIB;
    runs_out(visitor);
    ph_open(&h);
    assert_int_equal(run_answering(8), 0);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(the_visitor_leaves_although_it_costs_more),
        CASE(no_own_guest_leaves_for_a_visitor_that_cannot),
        CASE(an_own_guest_goes_where_only_visitors_are),
        CASE(a_visitor_does_not_go_where_nothing_is_left),
        CASE(summaries_tell_what_yields),
        CASE(an_own_guest_grows_first),
        CASE(a_visitor_leaves_for_an_own_guests_memory),
        CASE(no_own_guest_leaves_for_a_visitors_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
