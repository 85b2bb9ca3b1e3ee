#include "overlay/pack/message.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/pack/spares.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"

#define PLACE_MAX ((uint64_t)1 << 52)

#define IN(k, ...) F_WHEN(pack_body, kind, IS(k), __VA_ARGS__)

/* clang-format off */
static const struct codec body_codec = CODEC(pack_body, PACK_BODY_MAX, F_TUPLE(
    F_RANGE(pack_body, kind, PACK_PACKED, PACK_ANSWER),
    IN(PACK_PACKED,
        F_UINT(pack_body, method, PACK_ZSTD),
        F_BOOL(pack_body, asked),
        F_RANGE(pack_body, n_steps, 1, PACK_STEPS),
        F_UINT(pack_body, plain_len, PACK_PLAIN_MAX),
        F_UINT(pack_body, packed_len, PACK_PLAIN_MAX),
        F_VIEW(pack_body, padded, padded_len, PACK_PLAIN_MAX + PACK_PADDING)),
    IN(PACK_QUESTION,
        F_ANY(pack_body, worth_us),
        F_VIEW(pack_body, names, names_len, (size_t)PACK_BLOCKS * PACK_NAME),
        F_UINT(pack_body, first_place, PLACE_MAX),
        F_VIEW(pack_body, places, places_len, PACK_BLOCKS * sizeof(uint16_t))),
    IN(PACK_GREETING,
        F_UINT(pack_body, slots, PACK_SLOTS),
        F_BOOL(pack_body, takes_names),
        F_BYTES(pack_body, naming.salt),
        F_ADDED(F_UINT(pack_body, naming.hash, PACK_SHA256))),
    IN(PACK_ANSWER, F_BYTES(pack_body, has)),
    F_LATER));
/* clang-format on */

struct pack_message *pack_message_new(size_t room)
{
    struct pack_message *m = spares_take(sizeof *m + PACK_HEAD + room);
    if (m)
        memset(m, 0, sizeof *m);
    return m;
}

void pack_message_head(struct pack_message *m, enum pack_kind kind, size_t body_len)
{
    uint32_t len = htole32((uint32_t)body_len);

    m->bytes[0] = (uint8_t)kind;
    memcpy(m->bytes + 1, &len, sizeof len);
    m->len = PACK_HEAD + body_len;
}

struct pack_message *pack_message_of(const struct pack_body *b)
{
    size_t room = b->padded_len + b->names_len + b->places_len + PACK_ANSWER_MAX;
    struct pack_message *m = pack_message_new(room);

    if (m)
        pack_message_head(m, b->kind,
                          codec_encode_fitting(&body_codec, b, m->bytes + PACK_HEAD, room));
    return m;
}

/* ---- reading ---- */

static int head_is_whole(struct pack_reader *r)
{
    uint32_t len;

    memcpy(&len, r->head + 1, sizeof len);
    r->len = le32toh(len);
    r->have = 0;
    if (!r->len || r->len > r->most)
        return VI_EPROTO;
    if (r->head[0] == PACK_RAW || r->len <= r->room)
        return 0;

    free(r->body);
    r->body = malloc(r->len);
    r->room = r->body ? r->len : 0;
    return r->body ? 0 : VI_ENOMEM;
}

static int body_is_whole(const struct pack_reader *r, struct pack_body *b)
{
    size_t n;

    if (codec_decode(&body_codec, b, r->body, r->len) || b->kind != r->head[0])
        return VI_EPROTO;
    n = b->names_len / PACK_NAME;
    if (b->packed_len > b->padded_len || b->plain_len < b->n_steps * PACK_STEP ||
        b->names_len % PACK_NAME || (b->places_len && b->places_len != n * sizeof(uint16_t)))
        return VI_EPROTO;
    return 0;
}

int pack_read(struct pack_reader *r, const uint8_t *data, size_t len, size_t *used,
              struct pack_body *b)
{
    size_t want = r->in_head < PACK_HEAD ? PACK_HEAD - r->in_head : r->len - r->have;

    b->kind = 0;
    *used = len < want ? len : want;
    if (r->in_head < PACK_HEAD) {
        memcpy(r->head + r->in_head, data, *used);
        r->in_head += *used;
        return r->in_head < PACK_HEAD ? 0 : head_is_whole(r);
    }

    if (r->head[0] == PACK_RAW)
        b->kind = PACK_RAW;
    else
        memcpy(r->body + r->have, data, *used);
    r->have += *used;
    if (r->have < r->len)
        return 0;

    r->in_head = 0;
    return b->kind ? 0 : body_is_whole(r, b);
}

void pack_reader_free(struct pack_reader *r)
{
    free(r->body);
    r->body = NULL;
    r->room = 0;
}
