/* Each statement about the policy core's fields names a state that breaks it. That they hold in
 * good states every other test of the core shows, for it asks for them after each step. */
#include "policy/host/internal.h"
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/unit.h"

#define GIB ((uint64_t)1 << 20)

static struct policy *p;
static struct guest_state *g;

/* A host of two CPUs and 8 GiB with one guest, just evaluated. */
static void set_up(void)
{
    static struct vi_rng rng;
    struct policy_config c;
    policy_config_init(&c);
    p = policy_new(&c, &rng, VI_HOUR);
    assert_non_null(p);
    p->evaluated_at = VI_HOUR;
    p->load = (struct policy_load){
        .capacity_pct = 200, .demand_pct = 50, .total_kb = 8 * GIB, .charged_kb = 2 * GIB};
    p->top = 1;
    g = &p->guests[0];
    *g = (struct guest_state){.used = true,
                              .measured = true,
                              .demand_pct = 50,
                              .entitlement = 80,
                              .used_kb = GIB,
                              .in = {.uuid = {{1}},
                                     .running = true,
                                     .vcpus = 1,
                                     .current_kb = 2 * GIB,
                                     .target_kb = 2 * GIB,
                                     .max_kb = 4 * GIB}};
}

static void asked(uint64_t kb)
{
    g->asked_at = p->evaluated_at;
    g->asked_kb = g->in.target_kb = kb;
}
static void above_maximum(void)
{
    asked(5 * GIB);
}
static void below_floor(void)
{
    g->used_kb = 0;
    asked(p->cfg.floor_kb - 1);
    g->shrunk_at = g->asked_at;
}
static void below_range(void)
{
    g->in.own_kb = 2 * GIB;
    asked(GIB + GIB / 8);
    g->shrunk_at = g->asked_at;
}
static void into_danger(void)
{
    asked(GIB + GIB / 10);
    g->shrunk_at = g->asked_at;
}
static void short_of_nothing(void)
{
    g->short_kb = 1;
}
static void entitled(void)
{
    g->entitlement = 101;
}
static void wants_more_cpus(void)
{
    g->demand_pct = p->load.demand_pct = 101;
}
static void on_its_way(void)
{
    g->going_to.b[0] = 1;
}
static void entitled_together(void)
{
    p->load.capacity_pct = 70;
}
static void demand_forgotten(void)
{
    p->load.demand_pct = 0;
}
static void overcommitted(void)
{
    asked(3 * GIB);
    g->grown_at = g->asked_at;
    p->load.charged_kb = p->load.total_kb - p->cfg.reserve_kb + 1;
}
static void more_free(void)
{
    p->load.free_kb = p->load.total_kb + 1;
}
static void late(void)
{
    p->next = p->evaluated_at + p->cfg.period + 1;
}
static void twice(void)
{
    p->guests[p->top++] = (struct guest_state){.used = true, .in.uuid = g->in.uuid};
}
static void moves_out_of_order(void)
{
    p->moves[VI_HOUR / p->cfg.period % POLICY_ENVS].at[3] = VI_SEC;
}

static const struct {
    void (*breaks)(void);
    const char *says;
} broken[] = {
    {above_maximum, "a guest is given more memory than its maximum"},
    {below_floor, "a guest is left less memory than its floor or its range"},
    {below_range, "a guest is left less memory than its floor or its range"},
    {into_danger, "a guest is left less memory than its floor or its range"},
    {short_of_nothing, "a guest is short of memory that it does not want"},
    {entitled, "a guest is entitled to more CPU than it has CPUs"},
    {wants_more_cpus, "a guest's demand is more than its CPUs"},
    {on_its_way, "a guest is on its way to another host, and may be moved"},
    {entitled_together, "guests are entitled to more CPU than the host has"},
    {demand_forgotten, "the host's demand is not that of its guests"},
    {overcommitted, "guests are given more memory than the host has"},
    {more_free, "the host has more memory free than it has"},
    {late, "the next evaluation is more than a period away"},
    {twice, "a guest is known twice"},
    {moves_out_of_order, "an environment's last move is not its latest"},
};

static void test_each_is_seen(void **state)
{
    (void)state;
    for (unsigned i = 0; i < sizeof broken / sizeof *broken; i++) {
        set_up();
        assert_null(policy_broken(p));
        broken[i].breaks();
        assert_string_equal(policy_broken(p), broken[i].says);
        policy_free(p);
    }
}

/* Its end is told only when a silent destination has answered. */
static void test_a_migration_that_was_given_up_breaks_none(void **state)
{
    (void)state;
    set_up();
    on_its_way();
    policy_set_frozen(g, true);
    assert_false(vi_id_is_zero(&g->going_to));

    policy_set_frozen(g, false);
    assert_null(policy_broken(p));
    policy_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_is_seen),
        cmocka_unit_test(test_a_migration_that_was_given_up_breaks_none)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
