/* What if? On four hosts: who moves, where to, in which order; who finds no place; what it comes
 * to. */
#include <stdio.h>
#include <string.h>

#include "policy/policy.h"
#include "tests/unit/unit.h"

#define MIB ((uint64_t)1024)

static struct policy *settings;
static struct policy_plan p;
static struct vi_rng rng;

static int set_up(void **unused)
{
    struct policy_config c;
    (void)unused;
    policy_config_init(&c);
    vi_rng_seed(&rng, 1);
    settings = policy_new(&c, &rng, 0);
    memset(&p, 0, sizeof p);
    return settings ? 0 : -1;
}

static int tear_down(void **unused)
{
    (void)unused;
    policy_free(settings);
    return 0;
}

static unsigned host(uint64_t free_mib, double pct)
{
    struct plan_host *h = &p.host[p.n_hosts];
    memset(h, 0, sizeof *h);
    h->is.id.b[0] = (uint8_t)(p.n_hosts + 1);
    h->known = true;
    h->is.load.capacity_pct = 200;
    h->is.load.demand_pct = pct;
    h->is.load.total_kb = 4096 * MIB;
    h->is.load.free_kb = free_mib * MIB;
    return p.n_hosts++;
}

static unsigned guest(unsigned on, uint64_t mib, double pct)
{
    struct plan_guest *g = &p.guest[p.n_guests];
    memset(g, 0, sizeof *g);
    g->uuid.b[0] = (uint8_t)(p.n_guests + 1);
    g->host = on;
    g->kb = g->size_kb = mib * MIB;
    g->pct = g->was_pct = pct;
    g->movable = g->running = true;
    p.host[on].is.load.guests++;
    return p.n_guests++;
}

/* Every step fits, and the sums are those of the guests' places. */
static void consistent(void)
{
    int64_t kb[PLAN_HOSTS];
    for (unsigned i = 0; i < p.n_hosts; i++)
        kb[i] = (int64_t)p.host[i].is.load.free_kb;
    for (unsigned i = 0; i < p.n_moves; i++) {
        const struct plan_move *m = &p.move[i];
        const struct plan_guest *g = &p.guest[m->guest];
        assert_true(m->from != m->to && m->to < p.n_hosts && p.host[m->to].known &&
                    !p.host[m->to].without);
        kb[m->from] += (int64_t)g->size_kb;
        kb[m->to] -= (int64_t)(g->kb > g->size_kb ? g->kb : g->size_kb);
        assert_true(kb[m->to] >= 0);
    }
}

static void test_nothing(void **unused)
{
    unsigned a = host(1000, 50);
    (void)unused;
    guest(a, 500, 20);
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0);
    assert_int_equal(p.host[a].free_after_kb, 1000 * MIB);
    assert_int_equal(p.host[a].guests_after, 1);
}

/* The largest first, each to the least utilised; two that leave at once don't go to one host. */
static void test_without(void **unused)
{
    unsigned a = host(1000, 60), b = host(2000, 10), c = host(3000, 20), small, big, mid;
    (void)unused;
    small = guest(a, 200, 20);
    big = guest(a, 900, 20);
    mid = guest(a, 500, 20);
    p.guest[mid].disk_kb = 5000 * MIB;
    p.host[a].without = true;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 3);
    assert_int_equal(p.move[0].guest, big);
    assert_int_equal(p.move[0].to, c);
    assert_int_equal(p.move[1].guest, mid);
    assert_int_equal(p.move[1].to, b);
    assert_int_equal(p.move[2].guest, small);
    assert_int_equal(p.move[2].to, c); /* 2100 free beside 1500 */
    assert_int_equal(p.host[a].guests_after, 0);
    assert_int_equal(p.host[a].free_after_kb, 2600 * MIB);
    assert_int_equal(p.host[c].free_after_kb, 1900 * MIB);
    assert_true(p.host[c].pct_after > 59 && p.host[c].pct_after < 61);
    assert_true(p.move[0].carry_s > 17 && p.move[0].carry_s < 19);   /* 900 MiB at 50 MiB/s */
    assert_true(p.move[1].carry_s > 109 && p.move[1].carry_s < 111); /* with its disks */
    consistent();
}

/* Hosts that don't answer, are drained, or take enough already, take nobody; what can't move stays,
 * with its reason. */
static void test_who_takes_nobody(void **unused)
{
    unsigned a = host(1000, 60), b = host(4000, 0), c = host(4000, 0), g, stays;
    (void)unused;
    g = guest(a, 500, 20);
    stays = guest(a, 900, 20);
    p.guest[stays].movable = false;
    snprintf(p.guest[stays].why, sizeof p.guest[stays].why, "pinned");
    p.host[a].without = true;
    p.host[b].known = false;
    p.host[c].is.load.draining = true;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0);
    assert_true(p.guest[g].stuck && p.guest[stays].stuck);
    assert_string_equal(p.guest[stays].why, "pinned");
    assert_non_null(strstr(p.guest[g].why, "no other host has room"));
    p.host[c].is.load.draining = false;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1);
    assert_false(p.guest[g].stuck);
}

/* A guest that grows beyond its host: the cheapest move that solves it, which needn't be its own.
 */
static void test_grows(void **unused)
{
    unsigned a = host(300, 60), b = host(3000, 20), big, other;
    (void)unused;
    big = guest(a, 1000, 20);
    other = guest(a, 800, 10);
    p.guest[big].changed = true;
    p.guest[big].kb = 1200 * MIB;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0); /* there is room */
    assert_int_equal(p.host[a].free_after_kb, 100 * MIB);
    p.guest[big].kb = 2000 * MIB;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1);
    assert_int_equal(p.move[0].guest, other);
    assert_int_equal(p.move[0].to, b);
    assert_int_equal(p.host[a].free_after_kb, 100 * MIB);
    p.guest[other].host = a; /* as it was */
    p.guest[other].movable = false;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1);
    assert_int_equal(p.move[0].guest, big);
    assert_int_equal(p.host[a].free_after_kb, 1300 * MIB);
    assert_int_equal(p.host[b].free_after_kb, 1000 * MIB);
    p.guest[big].host = a;
    p.guest[big].kb = 4000 * MIB;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0);
    assert_true(p.guest[big].stuck);
    assert_true(p.host[a].free_after_kb < 0);
}

static void test_wants_more_cpu(void **unused)
{
    unsigned a = host(1000, 150), b = host(3000, 20), g;
    (void)unused;
    g = guest(a, 500, 100);
    guest(a, 500, 50);
    p.guest[g].changed = true;
    p.guest[g].pct = 170;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1); /* the one that wants 50: cheaper, and it is enough */
    assert_int_equal(p.move[0].to, b);
    assert_true(p.host[a].pct_after < 200);
    assert_true(p.host[b].pct_after > 69 && p.host[b].pct_after < 71);
}

/* No single move does it, but two small ones first would: told as such, and the guest as one that
 * finds no place. */
static void test_room_is_made(void **unused)
{
    unsigned a = host(0, 20), b = host(600, 20), c = host(600, 20), big;
    (void)unused;
    big = guest(a, 1000, 10);
    guest(b, 500, 5);
    guest(c, 500, 5);
    p.host[a].without = true;
    policy_plan(settings, &p);
    assert_true(p.guest[big].stuck);
    assert_int_equal(p.n_moves, 2);
    assert_true(p.move[0].makes_room && p.move[1].makes_room);
    assert_int_equal(p.move[1].guest, big);
    consistent();
}

/* An environment's guests leave the domain, all but those that can't; the others have their room
 * then. */
static void test_environment_goes(void **unused)
{
    unsigned a = host(100, 60), b = host(100, 20), one, head;
    (void)unused;
    one = guest(a, 900, 30);
    head = guest(b, 500, 10);
    guest(b, 700, 10); /* another environment's */
    p.guest[one].leaves = p.guest[head].leaves = true;
    p.guest[head].movable = false;
    p.host[b].without = true;
    policy_plan(settings, &p);
    assert_int_equal(p.leaving, 1);
    assert_int_equal(p.pinned, 1);
    assert_int_equal(p.leaving_kb, 900 * MIB);
    assert_int_equal(p.guest[one].host, PLAN_HOSTS);
    assert_int_equal(p.n_moves, 1);
    assert_int_equal(p.move[0].to, a);
    assert_true(p.guest[head].stuck);
}

/* More moves than are told of: it says so, and stays within its bounds. */
static void test_bounds(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < PLAN_HOSTS; i++)
        p.host[host(i ? 4096 : 0, 0)].is.load.total_kb = 1 << 30;
    for (unsigned i = 0; i < PLAN_GUESTS; i++)
        p.guest[guest(0, 1, 0)].uuid.b[1] = (uint8_t)(i >> 8);
    p.host[0].without = true;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, PLAN_MOVES);
    assert_true(p.cut);
    assert_int_equal(p.host[0].guests_after, PLAN_GUESTS - PLAN_MOVES);
}

/* Rules of environments: a pinned guest stays, with the rule; one that is to be spread goes where
 * no other of them is. */
static void test_rules(void **unused)
{
    struct policy_rule rules[2] = {{.number = 1, .kind = POLICY_RULE_SPREAD, .n = 2},
                                   {.number = 2, .kind = POLICY_RULE_PIN, .n = 1}};
    struct policy_env none = {.shares = 0};
    struct policy_event ev = {.kind = POLICY_EV_EVALUATE};
    unsigned a = host(100, 60), b = host(3000, 10), c = host(1500, 50), web1, web2, head;
    (void)unused;
    web1 = guest(a, 500, 20);
    web2 = guest(b, 500, 20);
    head = guest(a, 300, 20);
    policy_rule_tag(&p.guest[web1].uuid, rules[0].guest[0]);
    policy_rule_tag(&p.guest[web2].uuid, rules[0].guest[1]);
    policy_rule_tag(&p.guest[head].uuid, rules[1].guest[0]);
    rules[1].host = p.host[a].is.id;
    ev.snapshot = (struct policy_snapshot){.cpus = 4,
                                           .total_kb = 4096 * MIB,
                                           .free_kb = 1000 * MIB,
                                           .envs = &none,
                                           .rules = {.rule = rules, .n = 2}};
    policy_step(settings, VI_SEC, &ev);
    p.host[a].without = true;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1);
    assert_int_equal(p.move[0].guest, web1);
    assert_int_equal(p.move[0].to, c); /* not b, which is emptier: web2 is there */
    assert_true(p.guest[head].stuck);
    assert_non_null(strstr(p.guest[head].why, "rule 2"));
}

/* Room is made as rules allow: for one that may not be where the small one's going would be
 * easiest, and of small ones only those that may go elsewhere. What can't be is said to be a rule's
 * doing. The rules are those handed in: this host's policy knows none. */
static void test_room_is_made_by_rules(void **unused)
{
    static struct policy_rule rule[2] = {{.number = 1, .kind = POLICY_RULE_SPREAD, .n = 2},
                                         {.number = 2, .kind = POLICY_RULE_NEVER, .n = 1}};
    static struct policy_rules rules = {.rule = rule};
    unsigned a = host(0, 20), b = host(600, 20), c = host(600, 30), big, x, y;
    (void)unused;
    big = guest(a, 1000, 10);
    x = guest(b, 500, 5);
    y = guest(c, 500, 5);
    p.host[a].without = true;
    p.rules = &rules;
    policy_rule_tag(&p.guest[x].uuid, rule[0].guest[0]);
    policy_rule_tag(&p.guest[y].uuid, rule[0].guest[1]);
    policy_rule_tag(&p.guest[big].uuid, rule[1].guest[0]);
    rule[1].host = p.host[b].is.id;
    rules.n = 0;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 2);
    rules.n = 1; /* x and y apart: neither can make room */
    for (unsigned i = 0; i < 3; i++)
        p.guest[i].host = i;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0);
    assert_true(p.guest[big].stuck);
    rule[0] = rule[1]; /* they needn't, but big may not be on b: c's makes room */
    for (unsigned i = 0; i < 3; i++)
        p.guest[i].host = i;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 2);
    assert_int_equal(p.move[0].guest, y);
    assert_int_equal(p.move[1].to, c);
    p.host[c].is.load.free_kb =
        100 * MIB; /* no room can be made there; b would have it, and may not */
    p.host[b].is.load.free_kb = 2000 * MIB;
    for (unsigned i = 0; i < 3; i++)
        p.guest[i].host = i;
    p.guest[y].movable = false;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 0);
    assert_non_null(strstr(p.guest[big].why, "rule 2 (never"));
}

/* Nobody is planned to go where it can't run, also not to make room; the reason is told. */
static unsigned not_on_second_host(struct policy_plan *plan, unsigned g,
                                   const struct place_exclusion **out)
{
    static struct place_exclusion x = {.reason = PLACE_XEN, .text = "Xen there is 4.17"};

    x.host = plan->host[1].is.id;
    *out = &x;
    return g == 0;
}

static void test_unsuited(void **unused)
{
    unsigned a = host(1000, 60), b = host(4000, 0), c = host(400, 0), g, other;
    (void)unused;
    g = guest(a, 500, 20);
    other = guest(a, 300, 20);
    assert_true(g == 0 && b == 1);
    p.exclusions = not_on_second_host;
    p.host[a].without = true;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 1);
    assert_int_equal(p.move[0].guest, other);
    assert_int_equal(p.move[0].to, b);
    assert_true(p.guest[g].stuck);
    assert_string_equal(p.guest[g].why, "Xen there is 4.17");
    p.guest[g].host = p.guest[other].host = a;
    p.host[c].is.load.free_kb = 900 * MIB;
    policy_plan(settings, &p);
    assert_int_equal(p.n_moves, 2);
    assert_int_equal(p.move[0].to, c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_without, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_who_takes_nobody, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_grows, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_wants_more_cpu, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_room_is_made, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_environment_goes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_bounds, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_rules, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_room_is_made_by_rules, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_unsuited, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
