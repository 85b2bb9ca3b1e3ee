/* Datagrams of the gossip. See codec.h. */
#include "gossip/codec.h"

#include <string.h>

#include "peer/base/bytes.h"

void gossip_out_init(struct gossip_out *o, uint8_t *p, size_t cap)
{
    *o = (struct gossip_out){.p = p, .cap = cap};
}

void gossip_put(struct gossip_out *o, const void *p, size_t len)
{
    if (o->full || len > o->cap - o->len) {
        o->full = true;
        return;
    }
    if (len)
        memcpy(o->p + o->len, p, len);
    o->len += len;
}

void gossip_put_u8(struct gossip_out *o, uint8_t v)
{
    gossip_put(o, &v, 1);
}

static void put_number(struct gossip_out *o, uint64_t v, unsigned n)
{
    uint8_t b[8];

    put_le(b, n, v);
    gossip_put(o, b, n);
}

void gossip_put_u16(struct gossip_out *o, uint16_t v)
{
    put_number(o, v, 2);
}

void gossip_put_u32(struct gossip_out *o, uint32_t v)
{
    put_number(o, v, 4);
}

void gossip_put_u64(struct gossip_out *o, uint64_t v)
{
    put_number(o, v, 8);
}

void gossip_cur_init(struct gossip_cur *c, const void *p, size_t len)
{
    c->p = p;
    c->end = c->p ? c->p + len : NULL;
    c->bad = false;
}

size_t gossip_left(const struct gossip_cur *c)
{
    return c->p ? (size_t)(c->end - c->p) : 0;
}

const uint8_t *gossip_get(struct gossip_cur *c, size_t len)
{
    const uint8_t *p = c->p;

    if (c->bad || gossip_left(c) < len) {
        c->bad = true;
        return NULL;
    }
    if (len)
        c->p += len;
    return p;
}

static uint64_t get_number(struct gossip_cur *c, unsigned n)
{
    const uint8_t *p = gossip_get(c, n);

    return p ? get_le(p, n) : 0;
}

uint8_t gossip_get_u8(struct gossip_cur *c)
{
    return (uint8_t)get_number(c, 1);
}

uint16_t gossip_get_u16(struct gossip_cur *c)
{
    return (uint16_t)get_number(c, 2);
}

uint32_t gossip_get_u32(struct gossip_cur *c)
{
    return (uint32_t)get_number(c, 4);
}

uint64_t gossip_get_u64(struct gossip_cur *c)
{
    return get_number(c, 8);
}

static void gossip_put_leb(struct gossip_out *o, uint64_t v)
{
    for (; v >= 128; v >>= 7)
        gossip_put_u8(o, (uint8_t)(v | 128));
    gossip_put_u8(o, (uint8_t)v);
}

static uint64_t gossip_get_leb(struct gossip_cur *c)
{
    uint64_t v = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t b = gossip_get_u8(c);

        if (shift == 63 && b > 1)
            break;
        v |= (uint64_t)(b & 127) << shift;
        if (!(b & 128)) {
            if (!b && shift)
                break;
            return c->bad ? 0 : v;
        }
    }
    c->bad = true;
    return 0;
}

static void get_into(struct gossip_cur *c, void *out, size_t len)
{
    const uint8_t *p = gossip_get(c, len);

    if (p && len)
        memcpy(out, p, len);
}

void gossip_get_id(struct gossip_cur *c, struct vi_id *id)
{
    memset(id, 0, sizeof *id);
    get_into(c, id->b, VI_ID_SIZE);
}

/* ---- statements ----------------------------------------------------------------------------- */

void gossip_put_statement(struct gossip_out *o, const struct gossip_statement *s)
{
    gossip_put(o, s->id.b, VI_ID_SIZE);
    gossip_put_u64(o, s->incarnation);
    gossip_put_u8(o, s->left ? 1 : 0);
    gossip_put_u8(o, s->addr.len);
    gossip_put(o, s->addr.b, s->addr.len);
    gossip_put_u8(o, s->name_len);
    gossip_put(o, s->name, s->name_len);
    gossip_put_u8(o, s->meta_len);
    gossip_put(o, s->meta, s->meta_len);
    gossip_put_u32(o, s->cert_tag);
}

static uint8_t get_len(struct gossip_cur *c, uint8_t most)
{
    uint8_t n = gossip_get_u8(c);

    if (n > most)
        c->bad = true;
    return c->bad ? 0 : n;
}

static void gossip_get_statement(struct gossip_cur *c, struct gossip_statement *s)
{
    uint8_t flags;

    memset(s, 0, sizeof *s);
    gossip_get_id(c, &s->id);
    s->incarnation = gossip_get_u64(c);
    flags = gossip_get_u8(c);
    if (flags > 1)
        c->bad = true;
    s->left = flags == 1;
    s->addr.len = get_len(c, GOSSIP_ADDR_MAX);
    get_into(c, s->addr.b, s->addr.len);
    s->name_len = get_len(c, GOSSIP_NAME_MAX);
    get_into(c, s->name, s->name_len);
    s->meta_len = get_len(c, GOSSIP_META_MAX);
    get_into(c, s->meta, s->meta_len);
    s->cert_tag = gossip_get_u32(c);
    if (memchr(s->name, 0, s->name_len))
        /* the name is shown as text, so it may not contain a NUL */
        c->bad = true;
}

/* ---- items ---------------------------------------------------------------------------------- */

static bool whole(struct gossip_out *o, size_t before)
{
    if (!o->full)
        return true;
    o->full = false;
    o->len = before;
    return false;
}

bool gossip_put_word(struct gossip_out *o, const struct gossip_statement *s,
                     const uint8_t sig[GOSSIP_SIG])
{
    size_t before = o->len;

    gossip_put_u8(o, GOSSIP_WORD);
    gossip_put_statement(o, s);
    gossip_put(o, sig, GOSSIP_SIG);
    return whole(o, before);
}

bool gossip_put_full(struct gossip_out *o, const struct gossip_statement *s,
                     const uint8_t sig[GOSSIP_SIG], const uint8_t key[GOSSIP_KEY],
                     const uint8_t *cert, size_t cert_len)
{
    size_t before = o->len;

    gossip_put_u8(o, GOSSIP_FULL);
    gossip_put_statement(o, s);
    gossip_put(o, sig, GOSSIP_SIG);
    gossip_put(o, key, GOSSIP_KEY);
    gossip_put_u16(o, (uint16_t)cert_len);
    gossip_put(o, cert, cert_len);
    return whole(o, before);
}

bool gossip_put_accusation(struct gossip_out *o, const struct gossip_accusation *a)
{
    size_t before = o->len;

    gossip_put_u8(o, a->death ? GOSSIP_DEATH : GOSSIP_ACCUSE);
    gossip_put(o, a->id, GOSSIP_PREFIX);
    gossip_put_leb(o, a->incarnation);
    gossip_put_u8(o, (uint8_t)a->n);
    gossip_put(o, a->accusers, a->n * sizeof a->accusers[0]);
    return whole(o, before);
}

static void get_word(struct gossip_cur *c, struct gossip_read_item *it)
{
    it->signed_bytes = c->p;
    gossip_get_statement(c, &it->st);
    it->signed_len = c->bad ? 0 : (size_t)(c->p - it->signed_bytes);
    it->sig = gossip_get(c, GOSSIP_SIG);
    if (it->kind != GOSSIP_FULL)
        return;
    it->key = gossip_get(c, GOSSIP_KEY);
    it->cert_len = gossip_get_u16(c);
    if (it->cert_len > GOSSIP_CERT_MAX)
        c->bad = true;
    it->cert = gossip_get(c, it->cert_len);
}

static void get_accusation(struct gossip_cur *c, struct gossip_read_item *it)
{
    struct gossip_accusation *a = &it->ac;

    a->death = it->kind == GOSSIP_DEATH;
    get_into(c, a->id, GOSSIP_PREFIX);
    a->incarnation = gossip_get_leb(c);
    a->n = gossip_get_u8(c);
    if (a->n < 1 || a->n > GOSSIP_ACCUSERS)
        c->bad = true;
    for (unsigned i = 0; i < a->n && !c->bad; i++)
        get_into(c, a->accusers[i], GOSSIP_PREFIX);
}

bool gossip_get_item(struct gossip_cur *c, struct gossip_read_item *it)
{
    uint8_t kind;

    if (c->bad || !gossip_left(c))
        return false;
    memset(it, 0, sizeof *it);
    kind = gossip_get_u8(c);
    it->kind = (enum gossip_item)kind;
    if (kind == GOSSIP_WORD || kind == GOSSIP_FULL)
        get_word(c, it);
    else if (kind == GOSSIP_ACCUSE || kind == GOSSIP_DEATH)
        get_accusation(c, it);
    else
        c->bad = true;
    return !c->bad;
}
