#include "overlay/pack/unpacker.h"

#include <endian.h>
#include <lz4.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "overlay/pack/block.h"
#include "overlay/pack/slots.h"
#include "peer/base/err.h"

#define PATIENCE (5 * VI_SEC) /* with a library whose disk hangs; it isn't asked again then */

struct question {
    unsigned n;
    vi_time came;
    struct lookup *lookup; /* NULL: none of its blocks is known */
};

struct unpacker {
    struct unpack_options o;
    int wake;
    bool greeted, library_hangs;
    struct pack_reader reader;
    struct slots slots;
    /* A ring. The counters only grow: asked >= answered >= used. */
    struct question questions[PACK_ASKS];
    uint64_t asked, answered, used;
    ZSTD_DCtx *zstd;
    uint8_t *plain, *out;
};

struct unpacker *unpacker_new(const struct unpack_options *o, int wake)
{
    struct unpacker *u = calloc(1, sizeof *u);

    if (!u)
        return NULL;
    u->o = *o;
    u->wake = wake;
    u->reader.most = PACK_BODY_MAX;
    if (o->differences)
        slots_open(&u->slots, PACK_SLOTS, false);
    if (o->library)
        library_hold(o->library);
    return u;
}

void unpacker_stop(struct unpacker *u)
{
    for (; u->used < u->asked; u->used++)
        lookup_end(u->questions[u->used % PACK_ASKS].lookup);
    library_release(u->o.library);
    u->o.library = NULL;
}

void unpacker_free(struct unpacker *u)
{
    if (!u)
        return;
    unpacker_stop(u);
    pack_reader_free(&u->reader);
    slots_close(&u->slots);
    ZSTD_freeDCtx(u->zstd);
    free(u->plain);
    free(u->out);
    free(u);
}

/* ---- questions ---- */

static int asked(struct unpacker *u, vi_time now, const struct pack_body *b)
{
    struct question *q = &u->questions[u->asked % PACK_ASKS];

    if (!u->o.library || !b->names_len || u->asked - u->used == PACK_ASKS)
        return VI_EPROTO;
    *q = (struct question){.n = (unsigned)(b->names_len / PACK_NAME), .came = now};
    if (!u->library_hangs)
        q->lookup = lookup_begin(u->o.library, u, b, u->o.shelf, u->wake);
    u->asked++;
    return 0;
}

/* False: there is none yet. */
static bool answer(struct unpacker *u, vi_time now, struct pack_body *b)
{
    struct question *q = &u->questions[u->answered % PACK_ASKS];

    if (u->answered == u->asked)
        return false;
    if (q->lookup && !lookup_answer(q->lookup, b->has)) {
        if (!u->library_hangs && now < q->came + PATIENCE)
            return false;
        u->library_hangs = true;
        lookup_end(q->lookup);
        q->lookup = NULL;
    }
    u->answered++;
    return true;
}

int unpacker_next(struct unpacker *u, vi_time now, struct pack_message **m)
{
    struct pack_body b = {.kind = u->greeted ? PACK_ANSWER : PACK_GREETING};

    *m = NULL;
    if (u->greeted && !answer(u, now, &b))
        return 0;

    u->greeted = true;
    b.slots = u->slots.n;
    b.takes_names = u->o.library != NULL;
    if (u->o.library)
        b.naming = *library_naming(u->o.library);
    *m = pack_message_of(&b);
    return *m ? 0 : VI_ENOMEM;
}

/* ---- frames ---- */

struct cursor {
    const uint8_t *in, *in_end;
    size_t len;               /* of u->out */
    const struct question *q; /* NULL: the frame has none */
    unsigned names;           /* of those, so many are used */
};

static const uint8_t *take(struct cursor *c, size_t len)
{
    if (len > (size_t)(c->in_end - c->in))
        return NULL;
    c->in += len;
    return c->in - len;
}

static const uint8_t *named(struct cursor *c, bool known)
{
    const uint8_t *block;
    unsigned i = c->names++;

    if (!c->q || i >= c->q->n)
        return NULL;
    if (known)
        return c->q->lookup ? lookup_block(c->q->lookup, i) : NULL;

    block = take(c, VI_BLOCK);
    if (block && c->q->lookup)
        lookup_arrived(c->q->lookup, i, block);
    return block;
}

static const uint8_t *kept(struct unpacker *u, struct cursor *c, uint32_t slot, bool difference)
{
    const uint8_t *block = take(c, VI_BLOCK);
    uint8_t *page;

    if (!block || slot >= u->slots.n)
        return NULL;
    page = slots_page(&u->slots, slot);
    if (difference)
        (void)block_xor(page, page, block);
    else
        memcpy(page, block, VI_BLOCK);
    return page;
}

static bool take_step(struct unpacker *u, struct cursor *c, uint32_t step)
{
    static const uint8_t zeros[VI_BLOCK];
    uint32_t kind = step & 0xff, number = step >> 8;
    size_t len = kind == PACK_BYTES ? number : VI_BLOCK;
    const uint8_t *bytes = NULL;

    if (kind == PACK_BYTES)
        bytes = take(c, len);
    else if (kind == PACK_ZEROS)
        bytes = zeros;
    else if (kind == PACK_KNOWN || kind == PACK_LACKED)
        bytes = named(c, kind == PACK_KNOWN);
    else if (kind == PACK_KEEP || kind == PACK_DIFFERENCE)
        bytes = kept(u, c, number, kind == PACK_DIFFERENCE);

    if (!bytes || len > PACK_FRAME - c->len)
        return false;
    memcpy(u->out + c->len, bytes, len);
    c->len += len;
    return true;
}

/* Returns b->plain_len bytes, or NULL. zstd writes straight into them, so it needs no window. */
static const uint8_t *expand(struct unpacker *u, const struct pack_body *b)
{
    if (b->method == PACK_STORED)
        return b->packed_len == b->plain_len ? b->padded : NULL;
    if (b->method == PACK_LZ4)
        return LZ4_decompress_safe((const char *)b->padded, (char *)u->plain, (int)b->packed_len,
                                   (int)b->plain_len) == (int)b->plain_len
                   ? u->plain
                   : NULL;
    return ZSTD_decompressDCtx(u->zstd, u->plain, b->plain_len, b->padded, b->packed_len) ==
                   b->plain_len
               ? u->plain
               : NULL;
}

static int unpack(struct unpacker *u, const struct pack_body *b, size_t *len)
{
    struct cursor c = {.q = b->asked ? &u->questions[u->used % PACK_ASKS] : NULL};
    const uint8_t *steps;

    if ((!u->out && !(u->out = malloc(PACK_FRAME))) ||
        (!u->plain && !(u->plain = malloc(PACK_PLAIN_MAX))) ||
        (!u->zstd && !(u->zstd = ZSTD_createDCtx())))
        return VI_ENOMEM;
    if ((b->asked && u->used == u->answered) || !(steps = expand(u, b)))
        return VI_EPROTO;

    c.in = steps + (size_t)b->n_steps * PACK_STEP;
    c.in_end = steps + b->plain_len;
    for (size_t i = 0; i < b->n_steps; i++) {
        uint32_t step;
        memcpy(&step, steps + i * PACK_STEP, sizeof step);
        if (!take_step(u, &c, le32toh(step)))
            return VI_EPROTO;
    }
    if (c.in != c.in_end || (c.q && c.names != c.q->n))
        return VI_EPROTO;

    if (c.q) {
        lookup_end(c.q->lookup);
        u->used++;
    }
    *len = c.len;
    return 0;
}

int unpacker_feed(struct unpacker *u, vi_time now, const uint8_t *data, size_t len, size_t *used,
                  const uint8_t **out, size_t *out_len)
{
    struct pack_body b;
    int err = pack_read(&u->reader, data, len, used, &b);

    *out_len = 0;
    if (err || !b.kind)
        return err;
    if (b.kind == PACK_QUESTION)
        return asked(u, now, &b);
    if (b.kind == PACK_RAW) {
        *out = data;
        *out_len = *used;
        return 0;
    }

    err = b.kind == PACK_PACKED ? unpack(u, &b, out_len) : VI_EPROTO;
    *out = u->out;
    return err;
}

bool unpacker_may_end(const struct unpacker *u)
{
    return !u->reader.in_head && u->used == u->asked;
}
