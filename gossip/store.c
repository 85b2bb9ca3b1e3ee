/* Summaries and records. Summaries are kind 0, one for each member, and unsigned. Records are kinds
 * 1 and above, and the owner's accept() judges them. They are in a list, and found by
 * kind and the first bytes of the key. */
#include "gossip/internal.h"

#include <stdlib.h>
#include <string.h>

#include "gossip/extras.h"

/* A summary's version consists of its host's incarnation and a counter. So it grows over restarts,
 * and nobody can use up the numbers of an incarnation that the host hasn't signed yet. */
#define COUNTER_MAX ((UINT32_C(1) << GOSSIP_COUNTER_BITS) - 1)

static const void *entry_key(const void *arg, uint32_t i)
{
    const struct gossip *g = arg;

    return g->store.e[i].tag;
}

void gossip_store_init(struct gossip *g)
{
    struct gossip_store *s = &g->store;

    s->free_head = s->newest = s->oldest = GOSSIP_NONE;
    idmap_init(&s->map, sizeof s->e->tag, entry_key, g);
}

void gossip_store_free(struct gossip *g)
{
    for (uint32_t i = 0; i < g->store.n; i++)
        if (g->store.e[i].used)
            free(g->store.e[i].bytes);
    free(g->store.e);
    idmap_free(&g->store.map);
}

static void make_tag(uint8_t tag[1 + GOSSIP_PREFIX], uint8_t kind, const struct vi_id *key)
{
    tag[0] = kind;
    memcpy(tag + 1, key->b, GOSSIP_PREFIX);
}

uint32_t gossip_store_find(const struct gossip *g, uint8_t kind, const struct vi_id *key)
{
    uint8_t tag[1 + GOSSIP_PREFIX];

    make_tag(tag, kind, key);
    return idmap_find(&g->store.map, tag);
}

static void unlink_entry(struct gossip_store *s, uint32_t i)
{
    struct gossip_entry *e = &s->e[i];

    s->of_origins[e->origin.b[0]] -= e->kind != 0;
    if (e->prev != GOSSIP_NONE)
        s->e[e->prev].next = e->next;
    else
        s->newest = e->next;
    if (e->next != GOSSIP_NONE)
        s->e[e->next].prev = e->prev;
    else
        s->oldest = e->prev;
}

/* Summaries change all the time. They go to the end, where they don't hide the newest records. */
static void link_entry(struct gossip_store *s, uint32_t i)
{
    struct gossip_entry *e = &s->e[i];

    s->of_origins[e->origin.b[0]] += e->kind != 0;
    e->prev = e->kind ? GOSSIP_NONE : s->oldest;
    e->next = e->kind ? s->newest : GOSSIP_NONE;
    *(e->prev == GOSSIP_NONE ? &s->newest : &s->e[e->prev].next) = i;
    *(e->next == GOSSIP_NONE ? &s->oldest : &s->e[e->next].prev) = i;
}

static void drop(struct gossip *g, uint32_t i)
{
    struct gossip_store *s = &g->store;

    unlink_entry(s, i);
    idmap_remove(&s->map, i);
    if (s->e[i].kind)
        s->records--;
    else
        s->summaries--;
    free(s->e[i].bytes);
    s->e[i] = (struct gossip_entry){.next = s->free_head};
    s->free_head = i;
}

void gossip_store_drop_summary(struct gossip *g, const struct vi_id *id)
{
    uint32_t i = gossip_store_find(g, 0, id);

    if (i != GOSSIP_NONE)
        drop(g, i);
}

void gossip_record_drop(struct gossip *g, uint8_t kind, const struct vi_id *key)
{
    uint32_t i = kind ? gossip_store_find(g, kind, key) : GOSSIP_NONE;

    if (i != GOSSIP_NONE)
        drop(g, i);
}

void gossip_extras_declare(struct gossip *g, uint8_t kind)
{
    g->store.extra_kind = kind;
}

void gossip_extra_drop(struct gossip *g, const struct vi_id *key)
{
    uint32_t i = gossip_store_find(g, g->store.extra_kind, key);

    if (i != GOSSIP_NONE && gossip_is_extra(&g->store, &g->store.e[i]))
        drop(g, i);
}

void gossip_store_drop_origin(struct gossip *g, const struct vi_id *id)
{
    for (uint32_t i = 0; i < g->store.n; i++)
        if (g->store.e[i].used && vi_id_equal(&g->store.e[i].origin, id))
            drop(g, i);
}

/* Removes the records of a peer about itself. What it said about others stays. */
void gossip_store_drop_own(struct gossip *g, const struct vi_id *id)
{
    for (uint32_t i = 0; i < g->store.n; i++)
        if (g->store.e[i].used && g->store.e[i].kind && vi_id_equal(&g->store.e[i].key, id) &&
            vi_id_equal(&g->store.e[i].origin, id))
            drop(g, i);
}

bool gossip_store_over(const struct gossip *g, const struct gossip_entry *e)
{
    return e->kind && e->kind == g->cfg.mortal_kind && g->now - e->born >= g->cfg.mortal_life;
}

void gossip_store_drop_over(struct gossip *g)
{
    for (uint32_t i = 0; g->cfg.mortal_kind && i < g->store.n; i++)
        if (g->store.e[i].used && gossip_store_over(g, &g->store.e[i]))
            drop(g, i);
}

static uint64_t spent(const struct gossip *g, const struct gossip_entry *e, const uint8_t *bytes)
{
    return g->cfg.spent ? g->cfg.spent(g->cfg.arg, e->kind, bytes, e->len) : 0;
}

static bool share_origin(const struct gossip_entry *e, const struct gossip_entry *in)
{
    return e->used && e->kind && vi_id_equal(&e->origin, &in->origin);
}

static bool share_quota(const struct gossip_store *s, const struct gossip_entry *e,
                        const struct gossip_entry *in)
{
    return share_origin(e, in) && gossip_is_extra(s, e) == gossip_is_extra(s, in);
}

/* Drops the first record of this origin that may give way, unless the new one would be it. */
static bool make_room(struct gossip *g, const struct gossip_entry *in, const uint8_t *bytes,
                      bool at_quota)
{
    struct gossip_store *s = &g->store;
    uint64_t own = spent(g, in, bytes), least = own ? own : UINT64_MAX;
    uint32_t first = GOSSIP_NONE;

    for (uint32_t i = 0; i < s->n; i++) {
        bool helps = at_quota ? share_quota(s, &s->e[i], in) : share_origin(&s->e[i], in);
        uint64_t n = helps ? spent(g, &s->e[i], s->e[i].bytes) : 0;
        if (n && n < least) {
            least = n;
            first = i;
        }
    }
    if (first != GOSSIP_NONE)
        drop(g, first);
    return first != GOSSIP_NONE;
}

static int room_for(struct gossip *g, const struct gossip_entry *in, const uint8_t *bytes)
{
    struct gossip_store *s = &g->store;
    uint32_t mine = 0;

    if (!in->kind) /* summaries are bounded by the number of members */
        return s->summaries < g->cfg.max_members ? 0 : VI_EFULL;
    /* Counting for each new record would take a host that joins a large domain seconds. */
    for (uint32_t i = 0; s->of_origins[in->origin.b[0]] >= g->cfg.max_per_origin && i < s->n; i++)
        mine += share_quota(s, &s->e[i], in);

    bool at_quota = mine >= g->cfg.max_per_origin;
    if ((s->records < g->cfg.max_records && !at_quota) || make_room(g, in, bytes, at_quota))
        return 0;
    g->count.records_full++;
    return VI_EFULL;
}

static uint32_t take_place(struct gossip *g)
{
    struct gossip_store *s = &g->store;
    uint32_t i = s->free_head;

    if (i != GOSSIP_NONE) {
        s->free_head = s->e[i].next;
        return i;
    }
    if (s->n == s->cap) {
        uint32_t cap = s->cap ? 2 * s->cap : 16;
        struct gossip_entry *e = realloc(s->e, cap * sizeof *e);

        if (!e)
            return GOSSIP_NONE;
        s->e = e;
        s->cap = cap;
    }
    return s->n++;
}

static int add(struct gossip *g, const struct gossip_entry *in, uint8_t *bytes)
{
    int err = room_for(g, in, bytes);
    uint32_t i;

    if (err)
        return err;
    i = take_place(g);
    if (i == GOSSIP_NONE)
        return VI_ENOMEM;
    g->store.e[i] = *in;
    g->store.e[i].used = true;
    g->store.e[i].bytes = bytes;
    if (idmap_add(&g->store.map, i)) {
        g->store.e[i] = (struct gossip_entry){.next = g->store.free_head};
        g->store.free_head = i;
        return VI_ENOMEM;
    }
    link_entry(&g->store, i);
    if (in->kind)
        g->store.records++;
    else
        g->store.summaries++;
    return 0;
}

static uint16_t check_of(const uint8_t *bytes, size_t len)
{
    struct vi_id h;

    vi_id_hash(&h, "violin record", bytes, len, NULL, 0);
    return (uint16_t)(h.b[0] | h.b[1] << 8);
}

/* The greater version wins. If versions are equal, the greater content wins, so that all members
 * choose the same. */
static bool newer(const struct gossip_entry *have, const struct gossip_entry *in,
                  const uint8_t *bytes)
{
    size_t least = have->len < in->len ? have->len : in->len;
    int c;

    if (in->version != have->version)
        return in->version > have->version;
    if (in->check != have->check)
        return in->check > have->check;
    c = memcmp(bytes, have->bytes, least);
    return c > 0 || (!c && in->len > have->len);
}

int gossip_store_put(struct gossip *g, const struct gossip_entry *in, const uint8_t *bytes,
                     bool *changed)
{
    struct gossip_entry put = *in;
    uint32_t i = gossip_store_find(g, in->kind, &in->key);
    uint8_t *copy;
    int err = 0;

    *changed = false;
    make_tag(put.tag, in->kind, &in->key);
    put.check = check_of(bytes, in->len);
    if (i != GOSSIP_NONE &&
        (!vi_id_equal(&g->store.e[i].key, &in->key) || !newer(&g->store.e[i], &put, bytes)))
        return VI_EEXIST;
    copy = malloc(in->len ? in->len : 1);
    if (!copy || gossip_fx_reserve(g, 1)) {
        free(copy);
        g->count.no_memory++;
        return VI_ENOMEM;
    }
    memcpy(copy, bytes, in->len);
    if (i == GOSSIP_NONE) {
        err = add(g, &put, copy);
    } else {
        struct gossip_entry *e = &g->store.e[i];

        unlink_entry(&g->store, i);
        free(e->bytes);
        e->bytes = copy;
        e->len = put.len;
        e->check = put.check;
        e->version = put.version;
        e->origin = put.origin;
        e->born = put.born;
        e->ask_at = 0;
        link_entry(&g->store, i);
    }
    if (err) {
        g->count.no_memory += err == VI_ENOMEM;
        free(copy);
        return err;
    }
    *changed = true;
    return 0;
}

int gossip_store_set_summary(struct gossip *g, const uint8_t *bytes, size_t len)
{
    struct gossip_entry e = {.key = g->cfg.id, .origin = g->cfg.id, .len = len, .born = g->now};
    uint32_t i = gossip_store_find(g, 0, &g->cfg.id);
    uint64_t base;
    bool changed;

    if (g->store.counter >= COUNTER_MAX) {
        /* a new incarnation has new numbers for summaries */
        int err = gossip_self_word(g, 0, g->left);

        if (err)
            return err;
    }
    base = g->m[GOSSIP_SELF].word->st.incarnation << GOSSIP_COUNTER_BITS;
    e.version = base | ++g->store.counter;
    if (i != GOSSIP_NONE && g->store.e[i].version >= e.version) {
        e.version = g->store.e[i].version + 1;
        g->store.counter = (uint32_t)(e.version & COUNTER_MAX);
    }
    return gossip_store_put(g, &e, bytes, &changed);
}
