/* News about members. A rumour always tells the member's present state. Those that were sent least
 * often go first (SWIM §4.1), and each is sent λ⌈log10(n + 1)⌉ times. */
#include "gossip/internal.h"

#include <stdlib.h>
#include <string.h>

static unsigned tiers(const struct gossip *g)
{
    unsigned l = gossip_log10_milli(g->norder + 2), t = (g->cfg.retransmit * l + 999) / 1000;

    return t > GOSSIP_TIERS ? GOSSIP_TIERS : t;
}

void gossip_rumours_init(struct gossip *g)
{
    g->rumour_free = GOSSIP_NONE;
    for (int t = 0; t < GOSSIP_TIERS; t++)
        g->tier_head[t] = g->tier_tail[t] = GOSSIP_NONE;
}

static void link_last(struct gossip *g, uint32_t k, unsigned tier)
{
    struct gossip_rumour *r = &g->rumour[k];

    r->tier = (uint8_t)tier;
    r->next = GOSSIP_NONE;
    r->prev = g->tier_tail[tier];
    if (r->prev != GOSSIP_NONE)
        g->rumour[r->prev].next = k;
    else
        g->tier_head[tier] = k;
    g->tier_tail[tier] = k;
}

static void unlink_rumour(struct gossip *g, uint32_t k)
{
    struct gossip_rumour *r = &g->rumour[k];

    if (r->prev != GOSSIP_NONE)
        g->rumour[r->prev].next = r->next;
    else
        g->tier_head[r->tier] = r->next;
    if (r->next != GOSSIP_NONE)
        g->rumour[r->next].prev = r->prev;
    else
        g->tier_tail[r->tier] = r->prev;
}

/* There is at most one rumour for each member. If there is no memory for it, the next sync tells
 * the news. */
static uint32_t take_rumour(struct gossip *g, uint32_t i)
{
    uint32_t k = g->rumour_free;

    if (k == GOSSIP_NONE) {
        uint32_t cap = g->rumour_cap + g->rumour_cap / 2 + 8;
        struct gossip_rumour *r = realloc(g->rumour, cap * sizeof *r);

        if (!r) {
            g->count.no_memory++;
            return GOSSIP_NONE;
        }
        g->rumour = r;
        for (k = cap; k > g->rumour_cap; k--) {
            r[k - 1].next = g->rumour_free;
            g->rumour_free = k - 1;
        }
        g->rumour_cap = cap;
        k = g->rumour_free;
    }
    g->rumour_free = g->rumour[k].next;
    g->rumour[k].member = i;
    g->m[i].rumour = k;
    g->rumours++;
    return k;
}

void gossip_unrumour(struct gossip *g, uint32_t i)
{
    uint32_t k = g->m[i].rumour;

    if (k == GOSSIP_NONE)
        return;
    unlink_rumour(g, k);
    g->rumour[k].next = g->rumour_free;
    g->rumour_free = k;
    g->m[i].rumour = GOSSIP_NONE;
    if (--g->rumours || g->rumour_cap <= 64)
        return;
    free(g->rumour); /* give back the memory that only a storm needed */
    g->rumour = NULL;
    g->rumour_cap = 0;
    g->rumour_free = GOSSIP_NONE;
}

void gossip_rumour(struct gossip *g, uint32_t i)
{
    uint32_t k = g->m[i].rumour;

    if (k != GOSSIP_NONE)
        unlink_rumour(g, k);
    if (!g->norder) { /* there is nobody to tell, so keep nothing */
        if (k != GOSSIP_NONE) {
            link_last(g, k, 0);
            gossip_unrumour(g, i);
        }
        return;
    }
    if (!g->rumours && g->next_gossip < g->now)
        g->next_gossip = g->now + (vi_time)(vi_rng_unit(g->rng) * (double)g->cfg.gossip_interval);
    if (k == GOSSIP_NONE)
        k = take_rumour(g, i);
    if (k != GOSSIP_NONE)
        link_last(g, k, 0);
}

/* ---- items ----------------------------------------------------------------------------------- */

bool gossip_put_about(struct gossip *g, struct gossip_out *o, uint32_t i)
{
    const struct gossip_slot *m = &g->m[i];
    struct gossip_accusation a = {.incarnation = m->word->st.incarnation};

    if ((m->state != GOSSIP_SUSPECT && m->state != GOSSIP_DEAD) || !m->doubt)
        return gossip_put_word(o, &m->word->st, m->word->sig);
    a.death = m->state == GOSSIP_DEAD;
    a.n = m->doubt->n;
    memcpy(a.id, gossip_id(m)->b, GOSSIP_PREFIX);
    for (unsigned k = 0; k < a.n; k++)
        memcpy(a.accusers[k], m->doubt->accusers[k].b, GOSSIP_PREFIX);
    return gossip_put_accusation(o, &a);
}

bool gossip_put_full_of(struct gossip *g, struct gossip_out *o, uint32_t i)
{
    const struct gossip_word *w = g->m[i].word;

    return gossip_put_full(o, &w->st, w->sig, w->key, w->cert, w->cert_len);
}

void gossip_begin(struct gossip *g, struct gossip_out *o, uint8_t buf[GOSSIP_DATAGRAM_MAX],
                  enum gossip_type type)
{
    (void)g;
    gossip_out_init(o, buf, GOSSIP_DATAGRAM_FITS);
    gossip_put_u8(o, GOSSIP_WIRE);
    gossip_put_u8(o, (uint8_t)type);
}

/* Counts a rumour as sent once more: it moves behind those that were sent less often, or ends. */
static void told(struct gossip *g, uint32_t k, unsigned most)
{
    unsigned sent = g->rumour[k].tier + 1U;

    if (sent >= most) {
        gossip_unrumour(g, g->rumour[k].member);
        return;
    }
    unlink_rumour(g, k);
    link_last(g, k, sent);
}

void gossip_piggyback(struct gossip *g, struct gossip_out *o, uint32_t to)
{
    unsigned most = tiers(g), n = 0, misfits = 0;
    uint32_t chosen[GOSSIP_DATAGRAM_MAX / (1 + VI_ID_SIZE)];

    /* Lifeguard's buddy system (§IV-C): the accused member hears it first, so that it can refute */
    if (to != GOSSIP_NONE && g->cfg.buddy && g->m[to].state == GOSSIP_SUSPECT)
        gossip_put_about(g, o, to);
    for (unsigned t = 0; t < GOSSIP_TIERS && misfits < 4; t++) {
        for (uint32_t k = g->tier_head[t]; k != GOSSIP_NONE && misfits < 4; k = g->rumour[k].next) {
            uint32_t i = g->rumour[k].member;

            if (i == to && (g->m[i].state != GOSSIP_SUSPECT || g->cfg.buddy))
                continue;
            if (gossip_put_about(g, o, i))
                chosen[n++] = k;
            else
                misfits++;
        }
    }
    for (unsigned c = 0; c < n; c++)
        told(g, chosen[c], most);
}

void gossip_gossip_tick(struct gossip *g)
{
    uint32_t to[16];
    unsigned n = g->cfg.gossip_fanout < 16 ? g->cfg.gossip_fanout : 16;

    g->next_gossip = g->now + g->cfg.gossip_interval;
    n = gossip_partners(g, n, to);
    for (unsigned k = 0; k < n && g->rumours; k++) {
        uint8_t buf[GOSSIP_DATAGRAM_MAX];
        struct gossip_out o;
        size_t empty;

        gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
        empty = o.len;
        gossip_piggyback(g, &o, to[k]);
        if (o.len > empty)
            gossip_send(g, gossip_id(&g->m[to[k]]), &g->m[to[k]].word->st.addr, &o);
    }
}

#define TELL_GAP (500 * VI_MSEC)

void gossip_tell(struct gossip *g, uint32_t i)
{
    struct gossip_slot *m = &g->m[i];
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (m->doubt) {
        if (m->doubt->told && g->now - m->doubt->told < TELL_GAP)
            return;
        m->doubt->told = g->now;
    }
    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    gossip_put_about(g, &o, i);
    gossip_send(g, gossip_id(m), &m->word->st.addr, &o);
}

/* ---- our own word ---------------------------------------------------------------------------- */

/* Incarnations are persisted this many ahead, so that not every refutation costs a write to
 * disk. */
#define RESERVE 32

int gossip_self_word(struct gossip *g, uint64_t least, bool left)
{
    static const char label[] = "violin member";
    uint8_t buf[sizeof label + GOSSIP_STATEMENT_MAX], sig[GOSSIP_SIG];
    struct gossip_statement st = g->m[GOSSIP_SELF].word->st;
    struct gossip_word *w;
    struct gossip_out o;

    st.incarnation = (least > st.incarnation ? least : st.incarnation) + 1;
    st.left = left;
    st.addr = g->cfg.addr;
    st.meta_len = g->cfg.meta_len;
    memcpy(st.meta, g->cfg.meta, sizeof st.meta);
    st.cert_tag = gossip_cert_tag(g->cfg.cert, g->cfg.cert_len);
    if (!st.incarnation || gossip_fx_reserve(g, 1))
        return VI_ENOMEM;
    gossip_out_init(&o, buf, sizeof buf);
    gossip_put(&o, label, sizeof label);
    gossip_put_statement(&o, &st);
    g->cfg.sign(g->cfg.arg, buf, o.len, sig);
    w = gossip_word_new(g, &st, sig, g->cfg.key, g->cfg.cert, g->cfg.cert_len);
    if (!w) {
        g->count.no_memory++;
        return VI_ENOMEM;
    }
    gossip_member_word(g, GOSSIP_SELF, w);
    g->store.counter = 0;
    if (st.incarnation > g->reserved) {
        struct gossip_effect fx = {.kind = GOSSIP_FX_PERSIST};

        g->reserved = st.incarnation > UINT64_MAX - RESERVE ? UINT64_MAX : st.incarnation + RESERVE;
        fx.number = g->reserved;
        gossip_fx_push(g, &fx);
    }
    gossip_rumour(g, GOSSIP_SELF);
    return 0;
}
