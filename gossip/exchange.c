/* The exchange of summaries and records, once an interval with one random member.
 *
 * Every summary is out of date within seconds. So the freshest ones are sent unasked (VALUES, at
 * most `store_datagrams`), because asking first would cost more than it saves. A digest (DIGEST:
 * kinds, keys and versions) also names the summaries that are stalest here, and the other side
 * sends those that it has newer. The cost of both doesn't grow with the number of members.
 * Summaries only get older, which does little harm: a host needs a few fresh ones rather than all.
 *
 * Records change rarely. Their author sends a new one to some members at once.
 * The digest names the newest, and a slice of all that moves on each time.
 * The other side sends those that it has newer, and asks (WANT) for those that it lacks. A member
 * that receives an old record was cut off or is new. So it asks several members a second for
 * slices, until it has lacked nothing for a while. It does this with an empty WANT.
 *
 * A digest that contains everything says so. Then the other side adds what is missing in it, and
 * nothing is sent before. */
#include "gossip/internal.h"

#include <string.h>

#define DIGEST_ENTRY (1 + GOSSIP_PREFIX + 8 + 2)
#define DIGEST_MAX   60 /* in a datagram: 2 + 2 + 60 × 19 = 1144 bytes */
#define WANT_MAX     120
#define STALEST      30 /* summaries in a digest, the stalest first */
/* of these, how many may be of members whose summary we don't have; they have version 0 */
#define UNKNOWN 10
/* Records in a digest. If there are more, a slice of all records is added. */
#define NEWEST 30
#define OLD    (30 * VI_SEC) /* after this time every member should have a record */
#define LOOKS  (10 * VI_SEC) /* how long a member that lacked a record looks for others */
/* The most slices in one interval that a member asks for, and that it sends on request. */
#define SLICES   4
#define WANTED   16      /* most datagrams in an interval that are sent on request */
#define FRESHEST 64      /* summaries to choose from; more than can be sent */
#define AGE_MAX  VI_HOUR /* ages are sent in milliseconds, and are cut at this */

/* Members that get a new record at once. A large domain has fewer bytes to spare. */
#define ANNOUNCED_TO       8
#define ANNOUNCED_IN_LARGE 2

#define SPARED    2200 /* about the bytes that a sparing interval saves */
#define OWED_MOST (10 * SPARED)

static bool shown(const struct gossip *g, const struct gossip_entry *e)
{
    return e->used &&
           (e->kind || vi_id_equal(&e->key, &g->cfg.id) || gossip_find(g, &e->key) != GOSSIP_NONE);
}

/* ---- digests --------------------------------------------------------------------------------- */

struct digest {
    struct gossip *g;
    uint32_t to;
    uint32_t in[DIGEST_MAX];
    unsigned n;
    uint32_t unknown[UNKNOWN]; /* indexes of members without a summary */
    unsigned n_unknown;
};

static void digest_entry(struct gossip_out *o, const uint8_t tag[1 + GOSSIP_PREFIX],
                         uint64_t version, uint16_t check)
{
    gossip_put(o, tag, 1 + GOSSIP_PREFIX);
    gossip_put_u64(o, version);
    gossip_put_u16(o, check);
}

static void digest_send(struct digest *d, bool complete)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip *g = d->g;
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_DIGEST);
    gossip_put_u8(&o, complete);
    gossip_put_u8(&o, (uint8_t)(d->n + d->n_unknown));
    for (unsigned k = 0; k < d->n; k++) {
        const struct gossip_entry *e = &g->store.e[d->in[k]];

        digest_entry(&o, e->tag, e->version, e->check);
    }
    for (unsigned k = 0; k < d->n_unknown; k++) {
        uint8_t tag[1 + GOSSIP_PREFIX] = {0};

        memcpy(tag + 1, gossip_id(&g->m[d->unknown[k]])->b, GOSSIP_PREFIX);
        digest_entry(&o, tag, 0, 0);
    }
    gossip_send(g, gossip_id(&g->m[d->to]), &g->m[d->to].word->st.addr, &o);
}

/* Some members have no summary for long. They are asked about again and again, but never take up
 * the whole digest. */
static void digest_unknown(struct digest *d)
{
    struct gossip *g = d->g;
    uint32_t from = g->norder ? vi_rng_below(g->rng, g->norder) : 0;

    if (g->store.summaries > g->norder)
        return;
    for (uint32_t k = 0; k < g->norder && d->n_unknown < UNKNOWN; k++) {
        uint32_t i = g->order[(from + k) % g->norder];

        if (gossip_store_find(g, 0, gossip_id(&g->m[i])) == GOSSIP_NONE)
            d->unknown[d->n_unknown++] = i;
    }
}

static void digest_all(struct digest *d)
{
    const struct gossip_store *s = &d->g->store;

    for (uint32_t i = s->newest; i != GOSSIP_NONE && d->n < DIGEST_MAX; i = s->e[i].next)
        if (shown(d->g, &s->e[i]))
            d->in[d->n++] = i;
}

/* Lists the freshest summaries, or the stalest ones of other members; the freshest or stalest
 * first. */
static unsigned by_age(const struct gossip *g, bool stalest, uint32_t *out, unsigned most)
{
    const struct gossip_store *s = &g->store;
    uint32_t own = gossip_store_find(g, 0, &g->cfg.id);
    unsigned n = 0;

    for (uint32_t i = 0; i < s->n; i++) {
        const struct gossip_entry *e = &s->e[i];
        unsigned k;

        if (!e->used || e->kind || (stalest && (i == own || g->now < e->ask_at)))
            continue;
        for (k = n;
             k > 0 && (stalest ? e->born < s->e[out[k - 1]].born : e->born > s->e[out[k - 1]].born);
             k--)
            if (k < most)
                out[k] = out[k - 1];
        if (k < most) {
            out[k] = i;
            n += n < most;
        }
    }
    return n;
}

/* A member that makes no new summaries would stay among the stalest for ever, and keep others out.
 * So the longer a summary is overdue, the longer it isn't asked for again. */
static void digest_stalest(struct digest *d, bool sparing)
{
    struct gossip *g = d->g;

    d->n = by_age(g, true, d->in, (STALEST - d->n_unknown) / (sparing ? 3 : 1));
    for (unsigned k = 0; k < d->n; k++) {
        struct gossip_entry *e = &g->store.e[d->in[k]];

        e->ask_at = g->now + (g->now - e->born - OLD) / 2;
    }
}

static void digest_newest_records(struct digest *d)
{
    const struct gossip_store *s = &d->g->store;
    unsigned most = d->n + NEWEST;

    for (uint32_t i = s->newest; i != GOSSIP_NONE && s->e[i].kind && d->n < most; i = s->e[i].next)
        d->in[d->n++] = i;
}

static void digest_slice(struct digest *d)
{
    struct gossip_store *s = &d->g->store;
    unsigned most = s->records < DIGEST_MAX ? s->records : DIGEST_MAX;

    for (uint32_t k = 0; k < s->n && d->n < most; k++) {
        s->cursor = (s->cursor + 1) % s->n;
        if (s->e[s->cursor].used && s->e[s->cursor].kind)
            d->in[d->n++] = s->cursor;
    }
}

/* ---- values ---------------------------------------------------------------------------------- */

struct values {
    struct gossip *g;
    uint32_t to;
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;
    unsigned left;
    bool open;
    uint32_t extras[WANT_MAX]; /* they wait for values_finish() */
    unsigned n_extras;
};

static void values_flush(struct values *v)
{
    if (v->open)
        gossip_send(v->g, gossip_id(&v->g->m[v->to]), &v->g->m[v->to].word->st.addr, &v->o);
    v->open = false;
}

static bool put_value(struct gossip *g, struct gossip_out *o, const struct gossip_entry *e)
{
    size_t before = o->len;
    vi_time age = g->now - e->born;

    age = age < 0 ? 0 : age > AGE_MAX ? AGE_MAX : age;
    gossip_put_u8(o, e->kind);
    gossip_put(o, e->key.b, VI_ID_SIZE);
    if (e->kind)
        gossip_put(o, e->origin.b, VI_ID_SIZE);
    gossip_put_u64(o, e->version);
    gossip_put_u32(o, (uint32_t)(age / VI_MSEC));
    gossip_put_u16(o, (uint16_t)e->len);
    gossip_put(o, e->bytes, e->len);
    if (!o->full) {
        g->store.owed += e->kind ? o->len - before : 0;
        return true;
    }
    o->full = false;
    o->len = before;
    return false;
}

/* Returns false if there is no more room for it. */
static bool values_put(struct values *v, uint32_t i)
{
    for (int attempt = 0; attempt < 2; attempt++) {
        if (!v->open) {
            if (!v->left)
                return false;
            v->left--;
            v->open = true;
            gossip_begin(v->g, &v->o, v->buf, GOSSIP_VALUES);
        }
        if (put_value(v->g, &v->o, &v->g->store.e[i]))
            return true;
        values_flush(v);
    }
    return false;
}

/* The same, but an extra is only noted. If they are too many, a later digest brings the rest. */
static bool values_add(struct values *v, uint32_t i)
{
    const struct gossip_store *s = &v->g->store;

    if (!gossip_is_extra(s, &s->e[i]))
        return values_put(v, i);
    if (v->n_extras < WANT_MAX)
        v->extras[v->n_extras++] = i;
    return true;
}

/* Adds the extras, and sends the last datagram. */
static void values_finish(struct values *v)
{
    for (unsigned k = 0; k < v->n_extras && values_put(v, v->extras[k]); k++)
        ;
    values_flush(v);
}

/* Nobody can ask for them after the good-bye. */
void gossip_send_own_records(struct gossip *g, uint32_t to)
{
    struct values v = {.g = g, .to = to, .left = 1};
    const struct vi_id *self = gossip_id(&g->m[GOSSIP_SELF]);

    for (uint32_t i = g->store.newest; i != GOSSIP_NONE && g->store.e[i].kind;
         i = g->store.e[i].next)
        if (vi_id_equal(&g->store.e[i].origin, self) && !values_add(&v, i))
            break;
    values_finish(&v);
}

/* Its author may fail before the next exchange, after a command has reported the change as made. */
void gossip_announce(struct gossip *g, uint32_t record)
{
    uint32_t to[ANNOUNCED_TO];
    unsigned n = gossip_partners(g, gossip_is_large(g) ? ANNOUNCED_IN_LARGE : ANNOUNCED_TO, to);

    for (unsigned k = 0; k < n; k++) {
        struct values v = {.g = g, .to = to[k], .left = 1};

        (void)values_put(&v, record);
        values_flush(&v);
    }
}

/* ---- an interval ----------------------------------------------------------------------------- */

/* In a large domain hundreds of records may change at once. Fewer summaries are exchanged then. */
static bool spares(struct gossip *g)
{
    struct gossip_store *s = &g->store;

    if (!gossip_is_large(g) || s->owed < SPARED)
        return false;
    s->owed = (s->owed < OWED_MOST ? s->owed : OWED_MOST) - SPARED;
    return true;
}

static void send_freshest(struct gossip *g, uint32_t to, bool sparing)
{
    struct values v = {.g = g, .to = to, .left = sparing ? 1 : g->cfg.store_datagrams};
    uint32_t list[FRESHEST];
    unsigned n = by_age(g, false, list, FRESHEST);

    /* In a large domain each probe needs a handshake. One datagram less pays for it. */
    v.left -= gossip_is_large(g) && v.left > 1;
    for (unsigned k = 0; k < n && values_add(&v, list[k]); k++)
        ;
    values_flush(&v);
}

struct want {
    unsigned n;
    uint8_t tag[WANT_MAX][1 + GOSSIP_PREFIX];
};

static void send_want(struct gossip *g, uint32_t to, const struct want *w)
{
    uint8_t buf[GOSSIP_DATAGRAM_MAX];
    struct gossip_out o;

    gossip_begin(g, &o, buf, GOSSIP_WANT);
    gossip_put_u8(&o, (uint8_t)w->n);
    gossip_put(&o, w->tag, w->n * sizeof w->tag[0]);
    gossip_send(g, gossip_id(&g->m[to]), &g->m[to].word->st.addr, &o);
}

int gossip_refresh(struct gossip *g, const struct vi_id *id)
{
    uint32_t i = gossip_find(g, id);
    struct want w = {.n = 1};

    if (i == GOSSIP_NONE || i == GOSSIP_SELF || !gossip_is_up(&g->m[i]))
        return VI_EINVAL;
    memcpy(w.tag[0] + 1, id->b, GOSSIP_PREFIX);
    send_want(g, i, &w);
    return 0;
}

static void send_slice(struct gossip *g, uint32_t to)
{
    struct digest d = {.g = g, .to = to};

    digest_slice(&d);
    digest_send(&d, false);
}

static void ask_for_slices(struct gossip *g)
{
    static const struct want any;
    uint32_t of[SLICES];
    unsigned n = gossip_partners(g, SLICES, of);

    for (unsigned k = 0; k < n; k++)
        send_want(g, of[k], &any);
}

void gossip_store_tick(struct gossip *g)
{
    struct gossip_store *s = &g->store;
    struct digest d = {.g = g};
    bool all;

    g->next_store = g->now + g->cfg.store_interval;
    s->slices = SLICES;
    s->wanted = WANTED;
    gossip_store_drop_over(g);
    if (gossip_partners(g, 1, &d.to) != 1)
        return;
    all = s->records + s->summaries <= DIGEST_MAX;
    if (all) {
        digest_all(&d);
    } else {
        bool sparing = spares(g);

        send_freshest(g, d.to, sparing);
        digest_unknown(&d);
        digest_stalest(&d, sparing);
        digest_newest_records(&d);
    }
    digest_send(&d, all);
    if (s->records > NEWEST && !all)
        send_slice(g, d.to);
    if (g->now < s->lacking)
        ask_for_slices(g);
}

/* ---- what came ------------------------------------------------------------------------------- */

static bool has(const struct gossip_cur *c, unsigned n, const uint8_t *tag)
{
    const uint8_t *p = c->p;

    for (unsigned k = 0; k < n; k++, p += DIGEST_ENTRY)
        if (!memcmp(p, tag, 1 + GOSSIP_PREFIX))
            return true;
    return false;
}

/* Adds what we have and a complete digest lacks. */
static void add_missing(struct values *v, const struct gossip_cur *entries, unsigned n)
{
    const struct gossip_store *s = &v->g->store;

    for (uint32_t i = s->newest; i != GOSSIP_NONE && v->left; i = s->e[i].next)
        if (shown(v->g, &s->e[i]) && !has(entries, n, s->e[i].tag))
            (void)values_add(v, i);
}

void gossip_on_digest(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    uint8_t complete = gossip_get_u8(c);
    unsigned n = gossip_get_u8(c);
    struct values v = {.g = g, .to = from, .left = g->cfg.store_datagrams};
    struct want w = {0};
    struct gossip_cur entries = *c;

    if (complete > 1 || n > DIGEST_MAX || gossip_left(c) != n * DIGEST_ENTRY) {
        c->bad = true;
        return;
    }
    for (unsigned k = 0; k < n; k++) {
        const uint8_t *tag = gossip_get(c, 1 + GOSSIP_PREFIX);
        uint64_t version = gossip_get_u64(c);
        uint16_t check = gossip_get_u16(c);
        uint32_t i = idmap_find(&g->store.map, tag);
        const struct gossip_entry *e = i == GOSSIP_NONE ? NULL : &g->store.e[i];

        if (!e && !version)
            continue; /* the other side doesn't have it either */
        if (!e || version > e->version || (version == e->version && check > e->check))
            memcpy(w.tag[w.n++], tag, sizeof w.tag[0]);
        else if (version < e->version || check < e->check)
            (void)values_add(&v, i);
    }
    if (complete)
        add_missing(&v, &entries, n);
    values_finish(&v);
    if (w.n)
        send_want(g, from, &w);
}

void gossip_on_want(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    unsigned n = gossip_get_u8(c);
    struct values v = {.g = g, .to = from, .left = g->store.wanted};

    if (n > WANT_MAX)
        c->bad = true;
    for (unsigned k = 0; k < n && !c->bad; k++) {
        const uint8_t *tag = gossip_get(c, 1 + GOSSIP_PREFIX);
        uint32_t i = tag ? idmap_find(&g->store.map, tag) : GOSSIP_NONE;

        if (i != GOSSIP_NONE)
            (void)values_add(&v, i);
    }
    values_finish(&v);
    g->store.wanted = v.left;
    if (!c->bad && !n && g->store.slices) {
        g->store.slices--;
        send_slice(g, from);
    }
}

/* Somebody has a summary of ours with a number that we never used, or used for another one.
 * Continue with greater numbers; in a new incarnation if the numbers of this one may be used up. */
static void summary_of_self(struct gossip *g, const struct gossip_entry *e, const uint8_t *forged)
{
    uint64_t inc = g->m[GOSSIP_SELF].word->st.incarnation;
    uint32_t i = gossip_store_find(g, 0, &g->cfg.id);
    uint8_t bytes[GOSSIP_SUMMARY_MAX];
    size_t len;

    if (i == GOSSIP_NONE || e->version < g->store.e[i].version ||
        e->version >> GOSSIP_COUNTER_BITS > inc)
        return;
    len = g->store.e[i].len;
    memcpy(bytes, g->store.e[i].bytes, len);
    if (e->version == g->store.e[i].version ? e->len == len && !memcmp(forged, bytes, len)
                                            : gossip_self_word(g, 0, g->left))
        return;
    gossip_store_set_summary(g, bytes, len);
}

static void take_summary(struct gossip *g, const struct gossip_entry *e, const uint8_t *bytes)
{
    uint32_t i = gossip_find(g, &e->key);
    bool changed;

    if (i == GOSSIP_SELF) {
        summary_of_self(g, e, bytes);
        return;
    }
    /* Only summaries of members are accepted, and only with an incarnation that the member itself
     * has signed. */
    if (i == GOSSIP_NONE || !gossip_is_up(&g->m[i]) || e->len > GOSSIP_SUMMARY_MAX ||
        e->version >> GOSSIP_COUNTER_BITS > g->m[i].word->st.incarnation) {
        g->count.records_refused++;
        return;
    }
    gossip_store_put(g, e, bytes, &changed);
}

static void take_record(struct gossip *g, const struct gossip_entry *e, const uint8_t *bytes)
{
    struct gossip_effect fx = {.kind = GOSSIP_FX_RECORD,
                               .id = e->key,
                               .origin = e->origin,
                               .record_kind = e->kind,
                               .number = e->version};
    uint32_t i = gossip_store_find(g, e->kind, &e->key);
    bool changed;

    if ((i != GOSSIP_NONE && e->version < g->store.e[i].version) || gossip_store_over(g, e))
        return;
    if (!e->len || !g->cfg.accept ||
        !g->cfg.accept(g->cfg.arg, e->kind, &e->key, &e->origin, e->version, bytes, e->len)) {
        g->count.records_refused++;
        return;
    }
    if (gossip_store_put(g, e, bytes, &changed) || !changed)
        return;
    gossip_fx_push(g, &fx); /* the put has reserved room for it */
    if (g->now - e->born > OLD)
        g->store.lacking = g->now + LOOKS;
}

void gossip_on_values(struct gossip *g, uint32_t from, struct gossip_cur *c)
{
    (void)from;
    while (!c->bad && gossip_left(c)) {
        struct gossip_entry e = {.kind = gossip_get_u8(c)};
        const uint8_t *bytes;

        gossip_get_id(c, &e.key);
        e.origin = e.key;
        if (e.kind)
            gossip_get_id(c, &e.origin);
        e.version = gossip_get_u64(c);
        e.born = g->now - (vi_time)gossip_get_u32(c) * VI_MSEC;
        e.len = gossip_get_u16(c);
        if (e.len > GOSSIP_RECORD_MAX)
            c->bad = true;
        bytes = gossip_get(c, e.len);
        if (c->bad)
            return;
        if (e.kind)
            take_record(g, &e, bytes);
        else
            take_summary(g, &e, bytes);
    }
}
