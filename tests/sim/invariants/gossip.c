/* What must always hold between the fields of a gossip core. The tests ask after every step.
 *
 * The core's own fields are checked in every call. To check members, summaries and records takes a
 * walk over all of them. So in a larger domain only some calls do that: on average a call checks
 * one of them, however many there are. */
#include "gossip/internal.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "tests/sim/invariants/invariants.h"

#define SMALL 8 /* up to this many members are checked in every call */

/* ---- the core's own fields ------------------------------------------------------------------- */

static bool numbers_add_up(const struct gossip *g)
{
    return g->members >= 1 + g->norder + g->ndead && g->nsuspects <= g->norder &&
           g->members <= g->n && g->n <= g->cap && g->cap <= g->cfg.max_members;
}

/* Otherwise a restart would begin with an incarnation that others have seen already. */
static bool own_incarnation_is_kept(const struct gossip *g)
{
    return g->m[GOSSIP_SELF].word->st.incarnation <= g->reserved;
}

static bool own_word_says_whether_we_left(const struct gossip *g)
{
    return g->m[GOSSIP_SELF].word->st.left == g->left && (g->left || !g->gone);
}

static bool we_are_first(const struct gossip *g)
{
    const struct gossip_slot *m = &g->m[GOSSIP_SELF];

    return m->state == GOSSIP_ALIVE && m->order == GOSSIP_NONE &&
           vi_id_equal(gossip_id(m), &g->cfg.id);
}

static bool probe_fits_the_interval(const struct gossip *g)
{
    const struct gossip_probe *p = &g->probe;

    return !p->on || (p->end == g->next_probe_at && p->direct_until <= p->end &&
                      p->nhelpers <= g->cfg.indirect && p->nacks <= p->nhelpers);
}

/* Only the time of a probe may be further ahead, by as long as the event loop stood still. */
static bool timers_are_set(const struct gossip *g)
{
    vi_time sync = g->cfg.sync_interval, join = sync > VI_SEC / 2 ? sync : VI_SEC / 2;

    return g->next_gossip <= g->now + g->cfg.gossip_interval &&
           g->next_store <= g->now + g->cfg.store_interval &&
           g->next_sync <= g->now + sync + sync / 8 && g->next_join <= g->now + join;
}

static bool only_who_stands_aside_owes(const struct gossip *g)
{
    return !g->owed || g->aside;
}

static bool sends_are_bounded(const struct gossip *g)
{
    return g->fx_sends <= g->fx_len && g->fx_len <= g->fx_cap && g->fx_sends <= GOSSIP_SENDS_MAX;
}

static bool store_is_bounded(const struct gossip *g)
{
    return g->store.records <= g->cfg.max_records && g->store.summaries <= 1 + g->norder;
}

/* ---- each member ----------------------------------------------------------------------------- */

static bool is_found(const struct gossip *g, uint32_t i)
{
    const uint8_t *id = gossip_id(&g->m[i])->b;

    return gossip_find_prefix(g, id) == i && g->m[i].part == get_be16(id);
}

static bool is_probed_while_up(const struct gossip *g, uint32_t i)
{
    const struct gossip_slot *m = &g->m[i];

    if (i == GOSSIP_SELF || !gossip_is_up(m))
        return m->order == GOSSIP_NONE;
    return m->order < g->norder && g->order[m->order] == i;
}

static bool doubt_fits_the_state(const struct gossip *g, uint32_t i)
{
    const struct gossip_slot *m = &g->m[i];

    if (m->state == GOSSIP_SUSPECT)
        return m->doubt && m->doubt->at < g->nsuspects && g->suspects[m->doubt->at] == i;
    return m->state == GOSSIP_DEAD ? m->doubt && m->doubt->at == GOSSIP_NONE : !m->doubt;
}

static bool suspicion_runs_out(const struct gossip *g, uint32_t i)
{
    const struct gossip_slot *m = &g->m[i];

    return m->state != GOSSIP_SUSPECT || (m->doubt->until != VI_NEVER && m->doubt->ask != VI_NEVER);
}

/* Two entries of the same accuser would shorten a suspicion as much as two accusers. */
static bool accusers_are_independent(const struct gossip *g, uint32_t i)
{
    const struct gossip_doubt *d = g->m[i].doubt;

    if (!d)
        return true;
    for (unsigned k = 0; k < d->n; k++)
        for (unsigned j = 0; j <= k; j++)
            if (vi_id_equal(&d->accusers[k], j == k ? gossip_id(&g->m[i]) : &d->accusers[j]))
                return false;
    return d->n >= 1 && d->n <= g->cfg.confirmations + 1 && d->why.confirmations < d->n;
}

static bool state_follows_its_word(const struct gossip *g, uint32_t i)
{
    return i == GOSSIP_SELF || g->m[i].word->st.left == (g->m[i].state == GOSSIP_LEFT);
}

static bool rumour_is_its_own(const struct gossip *g, uint32_t i)
{
    uint32_t k = g->m[i].rumour;

    return k == GOSSIP_NONE || (k < g->rumour_cap && g->rumour[k].member == i);
}

/* ---- all together ---------------------------------------------------------------------------- */

static bool members_are_counted(const struct gossip *g)
{
    uint32_t used = 0, up = 0, dead = 0, suspect = 0, unused = 0;

    for (uint32_t i = 0; i < g->n; i++) {
        used += g->m[i].word != NULL;
        up += g->m[i].word && gossip_is_up(&g->m[i]);
        dead += g->m[i].word && g->m[i].state == GOSSIP_DEAD;
        suspect += g->m[i].word && g->m[i].state == GOSSIP_SUSPECT;
    }
    for (uint32_t i = g->free_head; i < g->n && !g->m[i].word && unused <= g->n; i = g->m[i].order)
        unused++;
    return used == g->members && up == g->norder + 1 && dead == g->ndead &&
           suspect == g->nsuspects && used + unused == g->n;
}

/* Two equal tables must have equal digests, or they would be compared for ever. */
static bool digests_are_of_who_is_up(const struct gossip *g)
{
    uint32_t bucket[GOSSIP_BUCKETS_N] = {0};
    uint8_t all[VI_ID_SIZE] = {0};

    for (uint32_t i = 0; i < g->n; i++) {
        const struct gossip_word *w = g->m[i].word;

        if (!w || !gossip_is_up(&g->m[i]))
            continue;
        for (unsigned k = 0; k < VI_ID_SIZE; k++)
            all[k] ^= w->hash.b[k];
        bucket[w->st.id.b[0]] ^= get_le32(w->hash.b);
    }
    return !memcmp(all, g->digest, sizeof all) && !memcmp(bucket, g->bucket, sizeof bucket);
}

static bool rumours_are_in_their_tiers(const struct gossip *g)
{
    uint32_t n = 0;

    for (unsigned t = 0; t < GOSSIP_TIERS; t++) {
        uint32_t before = GOSSIP_NONE;

        for (uint32_t k = g->tier_head[t]; k != GOSSIP_NONE; k = g->rumour[k].next) {
            const struct gossip_rumour *r = &g->rumour[k];

            if (r->tier != t || r->prev != before || g->m[r->member].rumour != k ||
                n++ >= g->rumours)
                return false;
            before = k;
        }
        if (g->tier_tail[t] != before)
            return false;
    }
    return n == g->rumours;
}

static bool entries_are_listed_once(const struct gossip *g)
{
    const struct gossip_store *s = &g->store;
    uint32_t records = 0, summaries = 0, before = GOSSIP_NONE, of_origins[256] = {0};

    for (uint32_t i = s->newest; i != GOSSIP_NONE; i = s->e[i].next) {
        if (!s->e[i].used || s->e[i].prev != before || records + summaries >= s->n ||
            idmap_find(&s->map, s->e[i].tag) != i || (s->e[i].kind && summaries))
            return false;
        of_origins[s->e[i].origin.b[0]] += s->e[i].kind != 0;
        records += s->e[i].kind != 0;
        summaries += s->e[i].kind == 0;
        before = i;
    }
    return s->oldest == before && records == s->records && summaries == s->summaries &&
           !memcmp(of_origins, s->of_origins, sizeof of_origins);
}

static bool summaries_are_of_who_is_up(const struct gossip *g)
{
    for (uint32_t k = 0; k < g->store.n; k++) {
        const struct gossip_entry *e = &g->store.e[k];
        uint32_t i = e->used && !e->kind ? gossip_find(g, &e->key) : GOSSIP_SELF;

        if (i == GOSSIP_NONE || !gossip_is_up(&g->m[i]) ||
            (!e->kind && e->len > GOSSIP_SUMMARY_MAX))
            return false;
    }
    return true;
}

static bool relays_are_counted(const struct gossip *g)
{
    unsigned n = 0;

    for (unsigned k = 0; k < g->relay_cap; k++)
        n += g->relay[k].on;
    return n == g->nrelays;
}

static bool seeds_are_others(const struct gossip *g)
{
    for (unsigned k = 0; k < g->nseeds; k++)
        if (vi_id_equal(&g->seed[k].id, &g->cfg.id))
            return false;
    return g->nseeds <= GOSSIP_SEEDS_MAX;
}

/* ---- the statements -------------------------------------------------------------------------- */

struct statement {
    bool (*holds)(const struct gossip *g);
    const char *broken;
};

static const struct statement core[] = {
    {numbers_add_up, "there are more members in lists than in the table"},
    {we_are_first, "the first member of the table is not this peer, alive"},
    {own_incarnation_is_kept, "this peer's incarnation is beyond the persisted number"},
    {own_word_says_whether_we_left, "this peer's word and its state differ in whether it left"},
    {probe_fits_the_interval, "the probe under way does not fit its interval or its helpers"},
    {timers_are_set, "a regular timer is further ahead than its interval"},
    {only_who_stands_aside_owes, "a refutation is put off, but this peer does not stand aside"},
    {sends_are_bounded, "more datagrams wait than effects, or than may wait"},
    {store_is_bounded, "there are more summaries than members up, or too many records"},
};

static const struct statement tables[] = {
    {members_are_counted, "the table's members differ from the numbers kept of them"},
    {digests_are_of_who_is_up, "a digest is not that of the members that are up"},
    {rumours_are_in_their_tiers, "a rumour is not where the tiers' lists have it"},
    {entries_are_listed_once, "a summary or record is not listed, or not found by its key"},
    {summaries_are_of_who_is_up, "there is a summary of a host that is not up"},
    {relays_are_counted, "the probes for others differ from their number"},
    {seeds_are_others, "this peer is a seed of its own"},
};

static const struct {
    bool (*holds)(const struct gossip *g, uint32_t i);
    const char *broken;
} member[] = {
    {is_found, "a member is not found by its id"},
    {is_probed_while_up, "a member is up and not in the order of probes, or the other way round"},
    {doubt_fits_the_state, "a member's state and the list of suspects differ"},
    {suspicion_runs_out, "a suspicion never runs out"},
    {accusers_are_independent, "a suspicion's accusers are not different others"},
    {state_follows_its_word, "a member's word and its state differ in whether it left"},
    {rumour_is_its_own, "a member's rumour is about another member"},
};

/* Is it time for the walk? This counter grows with each datagram. */
static bool walk_is_due(const struct gossip *g)
{
    return g->n <= SMALL || (g->count.rx + g->count.tx) % (g->n + g->store.n) == 0;
}

const char *gossip_broken(const struct gossip *g)
{
    for (size_t k = 0; k < ARRAY_SIZE(core); k++)
        if (!core[k].holds(g))
            return core[k].broken;
    if (!walk_is_due(g))
        return NULL;
    for (uint32_t i = 0; i < g->n; i++)
        for (size_t k = 0; g->m[i].word && k < ARRAY_SIZE(member); k++)
            if (!member[k].holds(g, i))
                return member[k].broken;
    for (size_t k = 0; k < ARRAY_SIZE(tables); k++)
        if (!tables[k].holds(g))
            return tables[k].broken;
    return NULL;
}
