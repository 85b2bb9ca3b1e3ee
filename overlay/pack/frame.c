#include "overlay/pack/frame.h"

#include <endian.h>
#include <lz4.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/pack/block.h"
#include "overlay/pack/spares.h"

#define STEPS_ROOM ((size_t)PACK_STEPS * PACK_STEP)
/* With more of its words changed, a page's own bytes compress better than the difference. */
#define FEW_WORDS (VI_BLOCK / 8 / 2)

struct frame *frame_new(void)
{
    struct frame *f = calloc(1, sizeof *f);

    if (f)
        f->raw = pack_message_new(PACK_FRAME);
    if (f && f->raw)
        return f;
    free(f);
    return NULL;
}

void frame_free(struct frame *f)
{
    if (!f)
        return;
    if (f->budgeted)
        pack_budget_return(PACK_FRAME);
    spares_give(f->raw);
    free(f);
}

void frame_tools_free(struct frame_tools *t)
{
    slots_close(&t->slots);
    ZSTD_freeCCtx(t->zstd);
    free(t->plain);
    free(t->packed);
}

struct pack_message *frame_question(const struct frame *f, const struct pack_naming *naming,
                                    bool with_places, uint32_t worth_us)
{
    uint8_t names[PACK_BLOCKS][PACK_NAME];
    uint16_t places[PACK_BLOCKS];
    struct pack_body b = {.kind = PACK_QUESTION, .worth_us = worth_us};
    size_t n = 0;

    for (const struct frame_mark *m = f->marks; m < f->marks + f->n_marks; m++) {
        if (m->is != FRAME_ASKED)
            continue;
        if (!n && with_places)
            b.first_place = m->place;
        uint64_t further = m->place - b.first_place;
        places[n] = htole16(further < PACK_NOWHERE ? (uint16_t)further : PACK_NOWHERE);
        block_name(frame_bytes(f) + m->at, naming, names[n++]);
    }

    b.names = names[0];
    b.names_len = n * PACK_NAME;
    b.places = (const uint8_t *)places;
    b.places_len = with_places ? n * sizeof places[0] : 0;
    return pack_message_of(&b);
}

struct pack_message *frame_raw(struct frame *f)
{
    struct pack_message *m = f->raw, *less;

    f->raw = NULL;
    pack_message_head(m, PACK_RAW, f->len);
    less = f->len < PACK_FRAME / 2 ? realloc(m, sizeof *m + m->len) : NULL;
    return less ? less : m;
}

/* ---- a frame as steps ---- */

struct steps {
    uint32_t step[PACK_STEPS];
    unsigned n, asked;
    uint8_t *end; /* of the bytes that they use */
};

/* bytes: NULL if they are at s->end already. */
static void add(struct steps *s, enum pack_step step, uint32_t number, const uint8_t *bytes,
                size_t len)
{
    s->step[s->n++] = htole32(step | number << 8);
    if (bytes)
        memcpy(s->end, bytes, len);
    s->end += len;
}

static void add_again(struct steps *s, struct slots *slots, const uint8_t *page, uint64_t place)
{
    bool known;
    int slot = slots_find(slots, place, &known);

    if (slot < 0) {
        add(s, PACK_BYTES, VI_BLOCK, page, VI_BLOCK);
        return;
    }

    uint8_t *kept = slots_page(slots, (uint32_t)slot);
    if (known && block_xor(s->end, page, kept) <= FEW_WORDS)
        add(s, PACK_DIFFERENCE, (uint32_t)slot, NULL, VI_BLOCK);
    else
        add(s, PACK_KEEP, (uint32_t)slot, page, VI_BLOCK);
    memcpy(kept, page, VI_BLOCK);
}

static void add_all(struct steps *s, const struct frame *f, struct slots *slots)
{
    const uint8_t *bytes = frame_bytes(f);
    uint32_t at = 0;

    for (const struct frame_mark *m = f->marks; m < f->marks + f->n_marks; m++) {
        if (m->is == FRAME_PLAIN)
            continue;
        if (m->at > at)
            add(s, PACK_BYTES, m->at - at, bytes + at, m->at - at);
        at = m->at + VI_BLOCK;

        if (m->is == FRAME_ZEROS)
            add(s, PACK_ZEROS, 0, NULL, 0);
        else if (m->is == FRAME_AGAIN)
            add_again(s, slots, bytes + m->at, m->place);
        else if (pack_has(f->has, s->asked++))
            add(s, PACK_KNOWN, 0, NULL, 0);
        else
            add(s, PACK_LACKED, 0, bytes + m->at, VI_BLOCK);
    }
    if (f->len > at)
        add(s, PACK_BYTES, (uint32_t)f->len - at, bytes + at, f->len - at);
}

/* Returns the length in t->packed; 0 if that is no shorter. */
static size_t compress(struct frame_tools *t, enum pack_method method, int strength,
                       const uint8_t *plain, size_t len)
{
    size_t n;

    if (method == PACK_LZ4)
        return (size_t)LZ4_compress_fast((const char *)plain, (char *)t->packed, (int)len,
                                         (int)len - 1, strength);
    if (method != PACK_ZSTD || (!t->zstd && !(t->zstd = ZSTD_createCCtx())))
        return 0;
    n = ZSTD_compressCCtx(t->zstd, t->packed, len - 1, plain, len, strength);
    return ZSTD_isError(n) ? 0 : n;
}

struct pack_message *frame_packed(const struct frame *f, struct frame_tools *t,
                                  enum pack_method method, int strength)
{
    struct pack_body b = {.kind = PACK_PACKED, .asked = f->n_asked > 0};
    struct steps s = {0};
    uint8_t *plain;

    if ((!t->plain && !(t->plain = malloc(PACK_PLAIN_MAX))) ||
        (!t->packed && !(t->packed = malloc(PACK_PLAIN_MAX + PACK_PADDING))))
        return NULL;

    s.end = t->plain + STEPS_ROOM;
    add_all(&s, f, &t->slots);
    plain = t->plain + STEPS_ROOM - (size_t)s.n * PACK_STEP;
    memcpy(plain, s.step, (size_t)s.n * PACK_STEP);
    b.n_steps = s.n;
    b.plain_len = (uint32_t)(s.end - plain);

    b.packed_len = (uint32_t)compress(t, method, strength, plain, b.plain_len);
    if (b.packed_len) {
        b.method = method;
        b.padded = t->packed;
        b.padded_len = (size_t)(b.packed_len + PACK_PADDING - 1) / PACK_PADDING * PACK_PADDING;
        memset(t->packed + b.packed_len, 0, b.padded_len - b.packed_len);
    } else {
        b.padded = plain;
        b.padded_len = b.packed_len = b.plain_len;
    }
    return pack_message_of(&b);
}
