/* One core in a large domain: whom it talks to, and which summaries it asks for and hands out. */
#include "tests/unit/gossip/trusting.h"

#include "gossip/internal.h"

#define OTHERS 1200
#define SILENT 40

static struct vi_rng rng;
static struct gossip *g;
static uint64_t version;

static void summary_of(uint32_t i, vi_time age)
{
    struct gossip_entry e = {.version = ++version, .len = 1, .born = g->now - age};
    bool changed;
    e.key = e.origin = *gossip_id(&g->m[i]);
    assert_int_equal(gossip_store_put(g, &e, (const uint8_t *)"s", &changed), 0);
}

static int up(void **state)
{
    static const uint8_t zeros[GOSSIP_SIG];
    (void)state;
    vi_rng_seed(&rng, 1);
    g = trusting_machine(&rng, 1, 1, 0);
    for (uint32_t i = 1; i <= OTHERS; i++) {
        struct gossip_statement st = {.incarnation = 1};
        vi_rng_id(&rng, &st.id);
        gossip_member_add(g, gossip_word_new(g, &st, zeros, zeros, NULL, 0), GOSSIP_ALIVE);
        summary_of(i, i <= SILENT ? VI_HOUR : VI_MIN);
    }
    while (gossip_effect(g))
        ;
    return 0;
}

static int down(void **state)
{
    (void)state;
    gossip_free(g);
    return 0;
}

static void silent_members_leave_room_among_the_stalest(void **state)
{
    unsigned asked[1 + OTHERS] = {0};
    const struct gossip_effect *fx;
    (void)state;
    for (unsigned s = 0; s < 45; s++, g->now += VI_SEC) {
        gossip_store_tick(g);
        while ((fx = gossip_effect(g)))
            for (unsigned k = 0; fx->data[1] == GOSSIP_DIGEST && k < fx->data[3]; k++) {
                uint32_t i = gossip_find_prefix(g, fx->data + 5 + 19 * k);
                asked[i]++;
                if (i > SILENT)
                    summary_of(i, 0);
            }
    }
    for (uint32_t i = 1; i <= OTHERS; i++)
        assert_in_range(asked[i], 1, 2);
}

static void partners_are_few_alive_and_change(void **state)
{
    const struct gossip_why why = {0};
    bool met[1 + OTHERS] = {false};
    unsigned different = 0;
    uint32_t to;
    (void)state;
    for (unsigned k = 0; k < 1400; k++, g->now += 100 * VI_MSEC) {
        assert_int_equal(gossip_partners(g, 1, &to), 1);
        assert_true(to != GOSSIP_SELF && g->m[to].state == GOSSIP_ALIVE);
        different += !met[to];
        met[to] = true;
        if (k == 100)
            gossip_member_state(g, to, GOSSIP_LEFT, GOSSIP_GOODBYE, &why);
        if (k == 200)
            gossip_member_remove(g, to);
    }
    assert_in_range(different, 24, 30);
}

static void fresh_summaries_are_drawn_first(void **state)
{
    bool seen[1 + OTHERS] = {false};
    struct gossip_summary s;
    struct gossip_round r;
    unsigned n = 0;
    (void)state;
    for (uint32_t i = 100; i <= OTHERS; i += 100)
        summary_of(i, VI_SEC);
    gossip_round_fresh(g, vi_rng_u64(&rng), VI_SEC, &r);
    for (; gossip_summary_drawn(g, g->now, &r, &s); n++) {
        assert_int_equal(s.age == VI_SEC, n < OTHERS / 100);
        assert_false(seen[gossip_find(g, &s.id)]);
        seen[gossip_find(g, &s.id)] = true;
    }
    assert_int_equal(n, OTHERS);
}

static void every_host_may_have_its_records(void **state)
{
    struct gossip_entry e = {.version = 1, .len = 1};
    bool changed;
    (void)state;
    for (unsigned k = 0; k < GOSSIP_MEMBERS_MAX; k++) {
        vi_rng_id(&rng, &e.key);
        e.origin = e.key;
        for (e.kind = 1; e.kind <= 3; e.kind++)
            assert_int_equal(gossip_store_put(g, &e, (const uint8_t *)"r", &changed), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(silent_members_leave_room_among_the_stalest, up, down),
        cmocka_unit_test_setup_teardown(partners_are_few_alive_and_change, up, down),
        cmocka_unit_test_setup_teardown(fresh_summaries_are_drawn_first, up, down),
        cmocka_unit_test_setup_teardown(every_host_may_have_its_records, up, down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
