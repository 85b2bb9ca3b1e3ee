/* Joining, and making the tables of two members equal. They compare HASH (one of everything), then
 * BUCKETS (256 hashes of parts), then LIST (who is in a part). Then each sends the statements that
 * the other lacks, and requests those that it lacks itself (PULL). While tables agree, only the
 * hash is sent.
 *
 * Every fourth time the partner is a dead member or a seed, for ever. This is how partitions
 * heal. */
#include "gossip/internal.h"

#include <string.h>

#define LIST_MAX  70 /* members in a datagram */
#define LISTS_MAX 12 /* most datagrams with lists in answer to one datagram */
#define FULLS_MAX 24 /* most datagrams with full statements in answer to one datagram */
#define SMALL     60 /* up to this many members are listed at once */
#define PULL_MAX  140
#define SOON      (3 * VI_SEC) /* time until the next sync if the tables were different */
#define VERY_SOON (VI_SEC / 2) /* the same if they were very different */
/* this many different buckets, or members of a list, count as very different */
#define VERY     16
#define JOIN_GAP (500 * VI_MSEC)

/* The time varies by 10 %, so that members that found the same together don't stay in step. */
static void sooner(struct gossip *g, vi_time gap)
{
    vi_time at = g->now + (vi_time)((double)gap * (0.9 + 0.2 * vi_rng_unit(g->rng)));

    g->next_sync = vi_earlier(g->next_sync, at);
}

static void send_to(struct gossip *g, uint32_t to, struct gossip_out *o)
{
    gossip_send(g, gossip_id(&g->m[to]), &g->m[to].word->st.addr, o);
}

static uint32_t strangers(const struct gossip *g)
{
    uint32_t n = 0;

    for (unsigned k = 0; k < g->nseeds; k++)
        n += gossip_find(g, &g->seed[k].id) == GOSSIP_NONE;
    return n;
}

void gossip_retry_lost(struct gossip *g)
{
    /* they are chosen at random, so this tries most of them once */
    g->retries = 2 * (g->ndead + strangers(g));
    if (g->retries)
        sooner(g, VERY_SOON);
}

/* ---- joining --------------------------------------------------------------------------------- */

int gossip_seed_add(struct gossip *g, const struct vi_id *id, const struct gossip_addr *addr)
{
    unsigned k;

    if (vi_id_equal(id, &g->cfg.id))
        return 0;
    for (k = 0; k < g->nseeds && !vi_id_equal(&g->seed[k].id, id); k++)
        ;
    if (k == GOSSIP_SEEDS_MAX) {
        g->count.seeds_full++;
        return VI_EFULL;
    }
    g->seed[k] = (struct gossip_seed){.id = *id, .addr = *addr};
    if (k == g->nseeds)
        g->nseeds++;
    if (!g->norder) {
        g->next_join = g->now;
        g->join_gap = JOIN_GAP;
    } else if (gossip_find(g, id) == GOSSIP_NONE) {
        gossip_retry_lost(g); /* it may lead to members that we don't know */
    }
    return 0;
}

static void send_join(struct gossip *g, const struct vi_id *to, const struct gossip_addr *addr)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_JOIN);
    gossip_put_full_of(g, &o, GOSSIP_SELF);
    gossip_send(g, to, addr, &o);
}

/* While this peer is alone it tries its seeds and dead members one after the other, at growing
 * intervals. */
void gossip_join_tick(struct gossip *g)
{
    const struct gossip_seed *s;

    if (g->norder || !g->nseeds)
        return;
    s = &g->seed[vi_rng_below(g->rng, g->nseeds)];
    send_join(g, &s->id, &s->addr);
    g->next_join = g->now + g->join_gap;
    g->join_gap = 2 * g->join_gap < g->cfg.sync_interval ? 2 * g->join_gap : g->cfg.sync_interval;
}

/* Few of hundreds of seeds may live, as after a power cut. One that has a session does. */
void gossip_seed_reached(struct gossip *g, const struct vi_id *id)
{
    for (unsigned k = 0; !g->norder && k < g->nseeds; k++)
        if (vi_id_equal(&g->seed[k].id, id))
            send_join(g, id, &g->seed[k].addr);
}

void gossip_on_join(struct gossip *g, const struct vi_id *from)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    uint32_t i = gossip_find(g, from);
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_GOSSIP);
    gossip_put_full_of(g, &o, GOSSIP_SELF);
    gossip_piggyback(g, &o, i);
    gossip_send(g, from, i == GOSSIP_NONE ? NULL : &g->m[i].word->st.addr, &o);
    if (i != GOSSIP_NONE)
        gossip_send_hash(g, i);
}

/* ---- the hash of all ------------------------------------------------------------------------- */

void gossip_send_hash(struct gossip *g, uint32_t to)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_HASH);
    gossip_put_u32(&o, g->norder + 1);
    gossip_put(&o, g->digest, sizeof g->digest);
    if (!gossip_is_up(&g->m[to]))
        gossip_put_about(g, &o, to);
    gossip_piggyback(g, &o, to);
    send_to(g, to, &o);
}

/* Chooses at random one of the dead members, or of the seeds that aren't members. */
static bool try_the_lost(struct gossip *g)
{
    uint32_t others = strangers(g), pick;

    if (!others && !g->ndead)
        return false;
    pick = vi_rng_below(g->rng, others + g->ndead);
    for (unsigned k = 0; k < g->nseeds; k++)
        if (gossip_find(g, &g->seed[k].id) == GOSSIP_NONE && pick-- == 0) {
            send_join(g, &g->seed[k].id, &g->seed[k].addr);
            return true;
        }
    for (uint32_t i = 1; i < g->n; i++)
        if (g->m[i].word && g->m[i].state == GOSSIP_DEAD && pick-- == 0) {
            gossip_send_hash(g, i);
            return true;
        }
    return false;
}

static void forget_left(struct gossip *g)
{
    for (uint32_t i = 1; i < g->n; i++)
        if (g->m[i].word && g->m[i].state == GOSSIP_LEFT &&
            g->now - (vi_time)g->m[i].since * GOSSIP_SINCE > g->cfg.dead_keep)
            gossip_member_remove(g, i);
}

void gossip_sync_tick(struct gossip *g)
{
    uint32_t to;

    /* The time varies by 10 %, so that members that started together don't stay in step. */
    g->next_sync =
        g->now + (vi_time)((double)g->cfg.sync_interval * (0.9 + 0.2 * vi_rng_unit(g->rng)));
    forget_left(g);
    if (!g->norder && !g->ndead)
        return; /* gossip_join_tick() tries the seeds */
    if ((++g->syncs % g->cfg.lost_every == 0 || !g->norder || g->retries) && try_the_lost(g)) {
        if (g->retries && --g->retries)
            sooner(g, VERY_SOON);
        return;
    }
    g->retries = 0;
    if (gossip_pick(g, NULL, 1, &to) == 1) {
        g->count.syncs++;
        gossip_send_hash(g, to);
    }
}

/* ---- lists ----------------------------------------------------------------------------------- */

static uint32_t in_part(struct gossip *g, uint16_t lo, uint16_t hi, uint32_t *out, uint32_t most)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < g->n; i++) {
        const struct gossip_slot *m = &g->m[i];

        if (!m->word || m->part < lo || m->part > hi || !gossip_is_up(m))
            continue;
        if (n < most)
            out[n] = i;
        n++;
    }
    return n;
}

static unsigned send_list(struct gossip *g, uint32_t to, uint16_t lo, uint16_t hi, unsigned most)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    uint32_t in[LIST_MAX], n = in_part(g, lo, hi, in, LIST_MAX);
    struct gossip_out o;

    if (!most)
        return 0;
    if (n > LIST_MAX && lo < hi) {
        uint16_t mid = (uint16_t)(lo + (hi - lo) / 2);
        unsigned sent = send_list(g, to, lo, mid, most);

        return sent + send_list(g, to, (uint16_t)(mid + 1), hi, most - sent);
    }
    if (n > LIST_MAX)
        n = LIST_MAX; /* 70 ids that share 16 bits, of 65,536 possible values, are no coincidence */
    gossip_begin(g, &o, buf, GOSSIP_LIST);
    gossip_put_u16(&o, lo);
    gossip_put_u16(&o, hi);
    gossip_put_u8(&o, (uint8_t)n);
    for (uint32_t k = 0; k < n; k++) {
        gossip_put(&o, gossip_id(&g->m[in[k]])->b, GOSSIP_PREFIX);
        gossip_put_u64(&o, g->m[in[k]].word->st.incarnation);
    }
    send_to(g, to, &o);
    return 1;
}

void gossip_ask_about(struct gossip *g, uint32_t i)
{
    uint16_t part = g->m[i].part;
    uint32_t to[2];
    unsigned n =
        gossip_is_large(g) ? gossip_partners(g, 2, to) : gossip_pick(g, gossip_id(&g->m[i]), 2, to);

    for (unsigned k = 0; k < n; k++)
        send_list(g, to[k], part, part, 1);
}

static void send_buckets(struct gossip *g, uint32_t to)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_BUCKETS);
    for (unsigned b = 0; b < GOSSIP_BUCKETS_N; b++)
        gossip_put_u32(&o, g->bucket[b]);
    send_to(g, to, &o);
}

void gossip_on_hash(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    uint32_t n = gossip_get_u32(c);
    const uint8_t *digest = gossip_get(c, sizeof g->digest);

    if (!digest || (n == g->norder + 1 && !memcmp(digest, g->digest, sizeof g->digest)))
        return;
    g->count.syncs_different++;
    sooner(g, n > g->norder + VERY ? VERY_SOON : SOON);
    if (g->norder < SMALL && n < SMALL)
        send_list(g, from, 0, UINT16_MAX, LISTS_MAX);
    else
        send_buckets(g, from);
}

void gossip_on_buckets(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    bool differ[GOSSIP_BUCKETS_N];
    unsigned n = 0, sent = 0, first = vi_rng_below(g->rng, GOSSIP_BUCKETS_N);

    for (unsigned b = 0; b < GOSSIP_BUCKETS_N; b++) {
        differ[b] = gossip_get_u32(c) != g->bucket[b];
        n += differ[b];
    }
    if (c->bad)
        return;
    sooner(g, n >= VERY ? VERY_SOON : SOON);
    /* Neighbouring buckets that differ go together. Begin at a random one, so that several partners
     * share the work. */
    for (unsigned k = 0; k < GOSSIP_BUCKETS_N && sent < LISTS_MAX; k++) {
        unsigned b = (first + k) % GOSSIP_BUCKETS_N, e = b;

        if (!differ[b])
            continue;
        while (e + 1 < GOSSIP_BUCKETS_N && differ[e + 1] && k + 1 < GOSSIP_BUCKETS_N &&
               e - b < 31) {
            e++;
            k++;
        }
        sent += send_list(g, from, (uint16_t)(b << 8), (uint16_t)(e << 8 | 255), LISTS_MAX - sent);
    }
}

/* ---- what differs ---------------------------------------------------------------------------- */

/* Collects items for one peer. It begins a datagram when one is needed, up to a maximum. */
struct packer {
    struct gossip *g;
    struct vi_id to;
    struct gossip_addr addr;
    enum gossip_type type;
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;
    unsigned left;
    bool open;
};

static void flush(struct packer *p)
{
    if (p->open)
        gossip_send(p->g, &p->to, &p->addr, &p->o);
    p->open = false;
}

static void pack(struct packer *p, uint32_t i, bool full)
{
    for (int attempt = 0; attempt < 2; attempt++) {
        if (!p->open) {
            if (!p->left)
                return;
            p->left--;
            p->open = true;
            gossip_begin(p->g, &p->o, p->buf, p->type);
        }
        if (full ? gossip_put_full_of(p->g, &p->o, i) : gossip_put_about(p->g, &p->o, i))
            return;
        flush(p);
    }
}

static void packer_init(struct packer *p, struct gossip *g, const struct vi_id *to)
{
    uint32_t i = gossip_find(g, to);

    *p = (struct packer){.g = g, .to = *to, .type = GOSSIP_GOSSIP, .left = FULLS_MAX};
    if (i != GOSSIP_NONE)
        p->addr = g->m[i].word->st.addr;
}

struct list {
    unsigned n;
    uint8_t prefix[LIST_MAX][GOSSIP_PREFIX];
};

static bool listed(const struct list *l, const struct gossip_slot *m)
{
    for (unsigned k = 0; k < l->n; k++)
        if (!memcmp(l->prefix[k], gossip_id(m)->b, GOSSIP_PREFIX))
            return true;
    return false;
}

static void send_pull(struct gossip *g, uint32_t to, const struct list *l)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    if (!l->n)
        return;
    gossip_begin(g, &o, buf, GOSSIP_PULL);
    gossip_put_u8(&o, (uint8_t)l->n);
    gossip_put(&o, l->prefix, l->n * sizeof l->prefix[0]);
    send_to(g, to, &o);
}

/* Compares a list with our part of the table. Sends our statement where the other side lacks it or
 * has an older one, and requests (PULL) what we lack. */
void gossip_on_list(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    uint16_t lo = gossip_get_u16(c), hi = gossip_get_u16(c);
    unsigned n = gossip_get_u8(c);
    struct list theirs = {0}, want = {0};
    struct packer p;

    if (n > LIST_MAX)
        c->bad = true;
    packer_init(&p, g, gossip_id(&g->m[from]));
    for (unsigned k = 0; k < n && !c->bad; k++) {
        const uint8_t *prefix = gossip_get(c, GOSSIP_PREFIX);
        uint64_t inc = gossip_get_u64(c);
        uint32_t i;

        if (c->bad)
            break;
        memcpy(theirs.prefix[theirs.n++], prefix, GOSSIP_PREFIX);
        i = gossip_find_prefix(g, prefix);
        if (i == GOSSIP_NONE || inc > g->m[i].word->st.incarnation)
            memcpy(want.prefix[want.n++], prefix, GOSSIP_PREFIX);
        else if (inc < g->m[i].word->st.incarnation || !gossip_is_up(&g->m[i]))
            pack(&p, i, false);
    }
    if (c->bad)
        return;
    /* Begin at a random place, so that what doesn't fit now is sent another time. */
    for (uint32_t k = 0, i = vi_rng_below(g->rng, g->n); k < g->n;
         k++, i = i + 1 < g->n ? i + 1 : 0) {
        const struct gossip_slot *m = &g->m[i];

        if (m->part >= lo && m->part <= hi && m->word && gossip_is_up(m) && i != from &&
            !listed(&theirs, m))
            pack(&p, i, true);
    }
    flush(&p);
    send_pull(g, from, &want);
    if (want.n)
        sooner(g, want.n >= VERY ? VERY_SOON : SOON);
}

void gossip_on_pull(struct gossip *g, const struct vi_id *from, struct gossip_cur *c)
{
    unsigned n = gossip_get_u8(c);
    struct packer p;

    if (n > PULL_MAX)
        c->bad = true;
    packer_init(&p, g, from);
    for (unsigned k = 0; k < n && !c->bad; k++) {
        const uint8_t *prefix = gossip_get(c, GOSSIP_PREFIX);
        uint32_t i = prefix ? gossip_find_prefix(g, prefix) : GOSSIP_NONE;

        if (i == GOSSIP_NONE)
            continue;
        pack(&p, i, true);
        if (g->m[i].state == GOSSIP_SUSPECT)
            pack(&p, i, false);
    }
    flush(&p);
}
