/* The table of members, and everything that follows from a change of a member's state. */
#include "gossip/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/bytes.h"

static const void *member_key(const void *arg, uint32_t i)
{
    const struct gossip *g = arg;

    return g->m[i].word->st.id.b;
}

uint32_t gossip_find_prefix(const struct gossip *g, const uint8_t prefix[GOSSIP_PREFIX])
{
    return idmap_find(&g->map, prefix);
}

uint32_t gossip_find(const struct gossip *g, const struct vi_id *id)
{
    uint32_t i = gossip_find_prefix(g, id->b);

    return i != GOSSIP_NONE && vi_id_equal(gossip_id(&g->m[i]), id) ? i : GOSSIP_NONE;
}

bool gossip_is_up(const struct gossip_slot *m)
{
    return m->state == GOSSIP_ALIVE || m->state == GOSSIP_SUSPECT;
}

/* ---- digest: toggled whenever (id, incarnation) of an up member comes or goes ---------------- */

static void toggle(struct gossip *g, const struct gossip_slot *m)
{
    const uint8_t *h = m->word->hash.b;

    for (int i = 0; i < VI_ID_SIZE; i++)
        g->digest[i] ^= h[i];
    g->bucket[gossip_id(m)->b[0]] ^= get_le32(h);
}

/* ---- the order in which members are probed (SWIM §4.3: random places, a round reaches all) --- */

static void order_set(struct gossip *g, uint32_t at, uint32_t i)
{
    g->order[at] = i;
    g->m[i].order = at;
}

static void order_insert(struct gossip *g, uint32_t i)
{
    uint32_t at = vi_rng_below(g->rng, g->norder + 1);

    if (at < g->norder)
        order_set(g, g->norder, g->order[at]);
    order_set(g, at, i);
    g->norder++;
}

static void order_remove(struct gossip *g, uint32_t i)
{
    uint32_t at = g->m[i].order;

    if (at == GOSSIP_NONE)
        return;
    g->norder--;
    if (at != g->norder)
        order_set(g, at, g->order[g->norder]);
    g->m[i].order = GOSSIP_NONE;
}

static int more(uint32_t **a, uint32_t *cap, uint32_t want)
{
    uint32_t n = *cap ? *cap : 16, *p;

    while (n < want)
        n += n / 8 + 8;
    if (n == *cap)
        return 0;
    p = realloc(*a, n * sizeof **a);
    if (!p)
        return VI_ENOMEM;
    *a = p;
    *cap = n;
    return 0;
}

unsigned gossip_pick(struct gossip *g, const struct vi_id *not_this, unsigned n, uint32_t *out)
{
    unsigned got = 0;
    uint32_t start;

    if (!g->norder)
        return 0;
    /* go around twice from random places: first for living members, then, if there are none, for
     * suspected ones */
    for (int pass = 0; pass < 2 && !got; pass++) {
        for (uint32_t k = 0, tries = 4 * n + 8; k < tries && got < n; k++) {
            uint32_t i = g->order[vi_rng_below(g->rng, g->norder)];
            bool twice = pass == 0 && g->m[i].state != GOSSIP_ALIVE;

            for (unsigned j = 0; j < got; j++)
                twice |= out[j] == i;
            if (!twice && !(not_this && vi_id_equal(gossip_id(&g->m[i]), not_this)))
                out[got++] = i;
        }
    }
    if (got || !g->norder)
        return got;
    start = vi_rng_below(g->rng, g->norder); /* the random choice missed the few that there are */
    for (uint32_t k = 0; k < g->norder && got < n; k++) {
        uint32_t i = g->order[(start + k) % g->norder];

        if (!(not_this && vi_id_equal(gossip_id(&g->m[i]), not_this)))
            out[got++] = i;
    }
    return got;
}

/* ---- suspicions ------------------------------------------------------------------------------ */

static void doubt_unlist(struct gossip *g, struct gossip_doubt *d)
{
    if (!d || d->at == GOSSIP_NONE)
        return;
    g->nsuspects--;
    if (d->at != g->nsuspects) {
        uint32_t last = g->suspects[g->nsuspects];

        g->suspects[d->at] = last;
        g->m[last].doubt->at = d->at;
    }
    d->at = GOSSIP_NONE;
}

static void doubt_end(struct gossip *g, uint32_t i)
{
    doubt_unlist(g, g->m[i].doubt);
    free(g->m[i].doubt);
    g->m[i].doubt = NULL;
}

static void sure(struct gossip *g, uint32_t i, const struct vi_id *accusers, unsigned n,
                 const struct gossip_why *why)
{
    for (unsigned j = 0; j < n; j++)
        gossip_confirm(g, i, &accusers[j], why);
}

int gossip_suspect(struct gossip *g, uint32_t i, const struct vi_id *accusers, unsigned n,
                   const struct gossip_why *why)
{
    struct gossip_doubt *d = calloc(1, sizeof *d);
    int err;

    if (!d || more(&g->suspects, &g->suspects_cap, g->nsuspects + 1)) {
        free(d);
        g->count.no_memory++;
        return VI_ENOMEM;
    }
    err = gossip_member_state(g, i, GOSSIP_SUSPECT, GOSSIP_SUSPECTED, why);
    if (err) {
        free(d);
        return err;
    }
    d->start = g->now;
    d->why = *why;
    d->accusers[0] = accusers[0];
    d->n = 1;
    d->at = g->nsuspects;
    g->suspects[g->nsuspects++] = i;
    g->m[i].doubt = d;
    g->count.suspected++;
    d->until = VI_NEVER;
    d->ask = g->now + gossip_ask_gap(g) / 2;
    /* the first accuser sets the time, and each further one shortens it */
    sure(g, i, accusers, n, why);
    gossip_rumour(g, i);
    return 0;
}

/* ---- states ---------------------------------------------------------------------------------- */

void gossip_member_effect(struct gossip *g, uint32_t i, enum gossip_state was,
                          enum gossip_change change, const struct gossip_why *why)
{
    struct gossip_effect fx = {.kind = GOSSIP_FX_MEMBER,
                               .id = *gossip_id(&g->m[i]),
                               .addr = g->m[i].word->st.addr,
                               .change = change,
                               .was = was,
                               .state = (enum gossip_state)g->m[i].state,
                               .why = *why};

    fx.why.at = g->now;
    gossip_fx_add(g, &fx);
}

int gossip_member_state(struct gossip *g, uint32_t i, enum gossip_state to,
                        enum gossip_change change, const struct gossip_why *why)
{
    struct gossip_slot *m = &g->m[i];
    enum gossip_state was = (enum gossip_state)m->state;
    bool before = gossip_is_up(m);

    if (gossip_fx_reserve(g, 1) || more(&g->order, &g->order_cap, g->norder + 1))
        return VI_ENOMEM;
    g->ndead -= was == GOSSIP_DEAD;
    m->state = (uint8_t)to;
    m->since = (uint32_t)(g->now / GOSSIP_SINCE);
    g->ndead += to == GOSSIP_DEAD;
    if (before && !gossip_is_up(m)) {
        toggle(g, m);
        order_remove(g, i);
        gossip_store_drop_summary(g, gossip_id(m));
    } else if (!before && gossip_is_up(m)) {
        toggle(g, m);
        order_insert(g, i);
    }
    if (to == GOSSIP_ALIVE || to == GOSSIP_LEFT)
        doubt_end(g, i);
    else if (to == GOSSIP_DEAD)
        doubt_unlist(g, m->doubt);
    gossip_member_effect(g, i, was, change, why);
    return 0;
}

void gossip_member_word(struct gossip *g, uint32_t i, struct gossip_word *word)
{
    struct gossip_slot *m = &g->m[i];

    if (gossip_is_up(m))
        toggle(g, m);
    gossip_word_free(m->word);
    m->word = word;
    if (gossip_is_up(m))
        toggle(g, m);
}

/* ---- the table ------------------------------------------------------------------------------- */

static int grow_table(struct gossip *g)
{
    uint32_t cap = g->cap + g->cap / 8 + 16;
    struct gossip_slot *m;

    if (cap > g->cfg.max_members)
        cap = g->cfg.max_members;
    if (cap <= g->cap)
        return VI_EFULL;
    m = realloc(g->m, cap * sizeof *m);
    if (!m)
        return VI_ENOMEM;
    memset(m + g->cap, 0, (cap - g->cap) * sizeof *m);
    g->m = m;
    g->cap = cap;
    return 0;
}

/* Makes room by removing the member that has been gone longest. Members that left go before those
 * that died. */
static bool make_room(struct gossip *g)
{
    uint32_t best = GOSSIP_NONE;

    for (uint32_t i = 1; i < g->n; i++) {
        const struct gossip_slot *m = &g->m[i];

        if (!m->word || gossip_is_up(m))
            continue;
        if (best == GOSSIP_NONE || m->state > g->m[best].state ||
            (m->state == g->m[best].state && m->since < g->m[best].since))
            best = i;
    }
    if (best == GOSSIP_NONE)
        return false;
    gossip_member_remove(g, best);
    return true;
}

static uint32_t take_place(struct gossip *g)
{
    uint32_t i = g->free_head;

    if (i == GOSSIP_NONE && g->n == g->cap) {
        int err = grow_table(g);

        if (err == VI_EFULL && !make_room(g))
            g->count.members_full++;
        if (err == VI_ENOMEM)
            g->count.no_memory++;
        i = g->free_head;
        if (i == GOSSIP_NONE && g->n == g->cap)
            return GOSSIP_NONE;
    }
    if (i != GOSSIP_NONE)
        g->free_head = g->m[i].order;
    else
        i = g->n++;
    return i;
}

static void give_place(struct gossip *g, uint32_t i)
{
    g->m[i] = (struct gossip_slot){.order = g->free_head};
    g->free_head = i;
}

uint32_t gossip_member_add(struct gossip *g, struct gossip_word *word, enum gossip_state state)
{
    static const struct gossip_why self = {.reason = GOSSIP_WHY_SELF};
    uint32_t i = GOSSIP_NONE;
    struct gossip_slot *m;

    if (gossip_find_prefix(g, word->st.id.b) == GOSSIP_NONE && !gossip_fx_reserve(g, 2) &&
        !more(&g->order, &g->order_cap, g->norder + 1))
        i = take_place(g);
    if (i == GOSSIP_NONE) {
        gossip_word_free(word);
        return GOSSIP_NONE;
    }
    m = &g->m[i];
    *m = (struct gossip_slot){.word = word,
                              .since = (uint32_t)(g->now / GOSSIP_SINCE),
                              .order = GOSSIP_NONE,
                              .rumour = GOSSIP_NONE,
                              .part = get_be16(word->st.id.b),
                              .state = (uint8_t)state};
    if (idmap_add(&g->map, i)) {
        g->count.no_memory++;
        gossip_word_free(word);
        give_place(g, i);
        return GOSSIP_NONE;
    }
    g->members++;
    g->ndead += state == GOSSIP_DEAD;
    if (gossip_is_up(m))
        toggle(g, m);
    if (i == GOSSIP_SELF)
        return i;
    if (gossip_is_up(m)) {
        order_insert(g, i);
        /* we aren't alone any more, and other seeds may know other members */
        if (g->norder == 1)
            gossip_retry_lost(g);
    }
    gossip_member_effect(g, i, 0, GOSSIP_UP, &self);
    return i;
}

void gossip_member_remove(struct gossip *g, uint32_t i)
{
    static const struct gossip_why none = {.reason = GOSSIP_WHY_NONE};
    struct gossip_slot *m = &g->m[i];

    gossip_member_effect(g, i, (enum gossip_state)m->state, GOSSIP_FORGOTTEN, &none);
    if (gossip_is_up(m))
        toggle(g, m);
    order_remove(g, i);
    doubt_end(g, i);
    gossip_unrumour(g, i);
    gossip_store_drop_summary(g, gossip_id(m));
    gossip_store_drop_own(g, gossip_id(m));
    idmap_remove(&g->map, i);
    g->ndead -= m->state == GOSSIP_DEAD;
    g->members--;
    gossip_word_free(m->word);
    give_place(g, i);
}

void gossip_members_init(struct gossip *g)
{
    idmap_init(&g->map, GOSSIP_PREFIX, member_key, g);
    g->free_head = GOSSIP_NONE;
    gossip_rumours_init(g);
}

void gossip_members_free(struct gossip *g)
{
    for (uint32_t i = 0; i < g->n; i++) {
        gossip_word_free(g->m[i].word);
        free(g->m[i].doubt);
    }
    free(g->m);
    free(g->order);
    free(g->suspects);
    free(g->rumour);
    free(g->relay);
    idmap_free(&g->map);
}
