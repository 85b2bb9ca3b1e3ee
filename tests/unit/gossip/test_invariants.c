/* Each statement about the gossip core's state, broken by hand. */
#include "tests/unit/gossip/breakage.h"
#include "tests/unit/gossip/trusting.h"

#include "gossip/internal.h"
#include "tests/sim/invariants/invariants.h"

enum { ALIVE = 1, SUSPECT, DEAD, LEFT, MEMBERS }; /* places in the table */

static struct gossip *g;

static void add_members(void)
{
    static const uint8_t none[GOSSIP_SIG];
    struct gossip_why why = {.reason = GOSSIP_WHY_PROBE};

    for (uint32_t i = ALIVE; i < MEMBERS; i++) {
        struct gossip_statement st = {.id = {{(uint8_t)i}}, .incarnation = 1, .left = i == LEFT};
        struct gossip_word *w = gossip_word_new(g, &st, none, none, none, 0);

        assert_non_null(w);
        assert_int_equal(gossip_member_add(g, w, GOSSIP_ALIVE), i);
    }
    assert_int_equal(gossip_member_state(g, LEFT, GOSSIP_LEFT, GOSSIP_GOODBYE, &why), 0);
    assert_int_equal(gossip_suspect(g, SUSPECT, &g->cfg.id, 1, &why), 0);
    assert_int_equal(gossip_suspect(g, DEAD, &g->cfg.id, 1, &why), 0);
    gossip_dies(g, DEAD);
}

/* A record and a summary, in this order; a seed whose id is nearly ours; a probe of our own and one
 * for another. */
static void add_the_rest(void)
{
    struct gossip_event record = {.kind = GOSSIP_EV_SET_RECORD,
                                  .record = {.kind = 1,
                                             .key = g->cfg.id,
                                             .origin = g->cfg.id,
                                             .version = 1,
                                             .bytes = (const uint8_t *)"r",
                                             .len = 1}};
    struct gossip_event summary = {.kind = GOSSIP_EV_SET_SUMMARY,
                                   .summary = {.bytes = (const uint8_t *)"s", .len = 1}};
    struct gossip_event seed = {.kind = GOSSIP_EV_SEED, .seed = {.id = g->cfg.id}};
    struct gossip_event tick = {.kind = GOSSIP_EV_TICK};

    seed.seed.id.b[0] ^= 1;
    assert_int_equal(gossip_step(g, g->now, &record), 0);
    assert_int_equal(gossip_step(g, g->now, &summary), 0);
    assert_int_equal(gossip_step(g, g->now, &seed), 0);
    while (!g->probe.on)
        assert_int_equal(gossip_step(g, gossip_deadline(g), &tick), 0);
    gossip_on_ping_req(g, gossip_id(&g->m[ALIVE]), 1, gossip_id(&g->m[SUSPECT]));
    gossip_rumour(g, ALIVE);
    gossip_rumour(g, SUSPECT);
}

/* The counters are what decides when all members are looked at: at zero they are. */
static const char *broken(void)
{
    g->count.rx = g->count.tx = 0;
    return gossip_broken(g);
}

static void each_statement_fails(void **state)
{
    struct gossip_config c;
    struct vi_rng rng;

    (void)state;
    trusting_config(&c, 0);
    vi_rng_seed(&rng, 1);
    g = gossip_new(&c, &rng, 100 * VI_SEC);
    assert_non_null(g);
    add_members();
    add_the_rest();

    const struct breakage all[] = {
        {"there are more members in lists than in the table", SET(g->ndead, MEMBERS)},
        {"the first member of the table is not this peer, alive", SET(g->m[0].state, GOSSIP_DEAD)},
        {"this peer's incarnation is beyond the persisted number", SET(g->reserved, 0)},
        {"this peer's word and its state differ in whether it left", SET(g->left, true)},
        {"the probe under way does not fit its interval or its helpers",
         SET(g->probe.end, VI_NEVER)},
        {"the probe under way does not fit its interval or its helpers", SET(g->probe.nacks, 1)},
        {"a regular timer is further ahead than its interval", SET(g->next_sync, VI_NEVER)},
        {"a regular timer is further ahead than its interval", SET(g->next_store, VI_NEVER)},
        {"a refutation is put off, but this peer does not stand aside", SET(g->owed, true)},
        {"more datagrams wait than effects, or than may wait", SET(g->fx_sends, g->fx_len + 1)},
        {"there are more summaries than members up, or too many records",
         SET(g->store.summaries, MEMBERS)},
        {"a member is not found by its id", SET(g->m[ALIVE].part, 0)},
        {"a member is not found by its id", SET(g->m[ALIVE].word->st.id.b[7], 1)},
        {"a member is up and not in the order of probes, or the other way round",
         SET(g->m[ALIVE].order, GOSSIP_NONE)},
        {"a member is up and not in the order of probes, or the other way round",
         SET(g->m[DEAD].state, GOSSIP_ALIVE)},
        {"a member's state and the list of suspects differ",
         SET(g->m[SUSPECT].state, GOSSIP_ALIVE)},
        {"a member's state and the list of suspects differ", SET(g->suspects[0], ALIVE)},
        {"a suspicion never runs out", SET(g->m[SUSPECT].doubt->until, VI_NEVER)},
        {"a suspicion's accusers are not different others", SET(g->m[SUSPECT].doubt->n, 0)},
        {"a suspicion's accusers are not different others", SET(g->m[SUSPECT].doubt->n, 5)},
        {"a member's word and its state differ in whether it left",
         SET(g->m[ALIVE].word->st.left, true)},
        {"a member's rumour is about another member",
         SET(g->m[ALIVE].rumour, g->m[SUSPECT].rumour)},
        {"the table's members differ from the numbers kept of them", SET(g->ndead, 0)},
        {"a digest is not that of the members that are up", SET(g->digest[9], ~g->digest[9])},
        {"a digest is not that of the members that are up", SET(g->bucket[200], 1)},
        {"a rumour is not where the tiers' lists have it", SET(g->rumours, g->rumours + 1)},
        {"a rumour is not where the tiers' lists have it",
         SET(g->rumour[g->m[ALIVE].rumour].tier, GOSSIP_TIERS)},
        {"a summary or record is not listed, or not found by its key",
         SET(g->store.newest, GOSSIP_NONE)},
        {"a summary or record is not listed, or not found by its key",
         SET(g->store.e[0].tag[3], ~0)},
        {"there is a summary of a host that is not up", SET(g->store.e[1].key.b[0], 77)},
        {"the probes for others differ from their number", SET(g->nrelays, 2)},
        {"this peer is a seed of its own", SET(g->seed[0].id.b[0], g->cfg.id.b[0])},
    };
    break_each(all, sizeof all / sizeof all[0], broken);
    gossip_free(g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_statement_fails)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
