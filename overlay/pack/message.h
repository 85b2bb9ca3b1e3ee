/* The messages of a packed stream. README.md says what they mean. Pure.
 *
 *   kind 1 byte, length 4 bytes (little-endian), body
 *
 * The body of PACK_RAW is the stream's own bytes; all others are msgpack. */
#ifndef OVERLAY_PACK_MESSAGE_H
#define OVERLAY_PACK_MESSAGE_H

#include "peer/base/blocks.h"

#define PACK_FRAME   (1U << 20) /* most bytes of the stream in one message */
#define PACK_BLOCKS  (PACK_FRAME / VI_BLOCK)
#define PACK_NAME    16 /* bytes of a block's name */
#define PACK_SALT    16
#define PACK_ASKS    32    /* most questions whose frames haven't followed yet */
#define PACK_SLOTS   24576 /* most pages that both ends keep for differences: 96 MiB */
#define PACK_HEAD    5
#define PACK_PADDING 512        /* a frame's compressed bytes are filled up to a multiple of this */
#define PACK_NOWHERE UINT16_MAX /* in a question: the block has no place */

/* What a frame has before it is compressed: steps of 4 bytes, and then the bytes that they use. */
#define PACK_STEP       4
#define PACK_STEPS      (2 * PACK_BLOCKS + 1)
#define PACK_PLAIN_MAX  (PACK_STEPS * PACK_STEP + PACK_FRAME)
#define PACK_BODY_MAX   (PACK_PLAIN_MAX + PACK_PADDING + 64)
#define PACK_ANSWER_MAX 128 /* most bytes of a body that the receiver sends */

enum pack_kind { PACK_RAW = 1, PACK_PACKED, PACK_QUESTION, PACK_GREETING, PACK_ANSWER };
enum pack_method { PACK_STORED, PACK_LZ4, PACK_ZSTD };

/* A step is one of these in a byte, and a number in three. */
enum pack_step {
    PACK_BYTES,      /* so many bytes follow */
    PACK_ZEROS,      /* a block of them */
    PACK_KNOWN,      /* the next block of the question, which the receiver has */
    PACK_LACKED,     /* the next block of the question follows */
    PACK_KEEP,       /* a block follows, and is kept in this slot */
    PACK_DIFFERENCE, /* a block follows as XOR with the one in this slot, which it replaces */
};

/* How the blocks of one library are named. The receiver chooses. */
struct pack_naming {
    uint8_t salt[PACK_SALT];
    enum pack_hash { PACK_BLAKE2B, PACK_SHA256 } hash;
};

struct pack_body {
    enum pack_kind kind;
    /* PACK_PACKED */
    enum pack_method method;
    bool asked; /* its blocks are those of the oldest question */
    uint32_t n_steps, plain_len, packed_len;
    const uint8_t *padded;
    size_t padded_len;
    /* PACK_QUESTION */
    uint32_t worth_us; /* the time that the line needs for a block */
    const uint8_t *names;
    size_t names_len;
    uint64_t first_place;
    const uint8_t *places; /* none, or for each name 2 bytes to add to first_place */
    size_t places_len;
    /* PACK_GREETING */
    uint32_t slots;
    bool takes_names;
    struct pack_naming naming;
    /* PACK_ANSWER: a bit for each name of the oldest question that has no answer */
    uint8_t has[PACK_BLOCKS / 8];
};

/* A whole message, from malloc(). */
struct pack_message {
    struct pack_message *next;
    uint64_t brings; /* bytes of the stream that the other end has with this message */
    size_t len;
    uint8_t bytes[];
};

/* Returns a message with room for such a body, or NULL. */
struct pack_message *pack_message_new(size_t room);
void pack_message_head(struct pack_message *m, enum pack_kind kind, size_t body_len);
/* Not for PACK_RAW. NULL: no memory. */
struct pack_message *pack_message_of(const struct pack_body *b);

/* Finds the messages in the bytes that arrive. */
struct pack_reader {
    size_t most; /* bytes of a body; the owner sets this, and zeroes the rest */
    uint8_t head[PACK_HEAD];
    size_t in_head, len, have;
    uint8_t *body;
    size_t room;
};

/* Uses some of the bytes, and says how many. b->kind is 0 if more are needed. PACK_RAW comes in
 * pieces: the *used bytes at `data` are one. Pointers in b are valid until the next call. Returns
 * 0, VI_EPROTO or VI_ENOMEM. */
int pack_read(struct pack_reader *r, const uint8_t *data, size_t len, size_t *used,
              struct pack_body *b);
void pack_reader_free(struct pack_reader *r);

static inline bool pack_has(const uint8_t *bits, unsigned i)
{
    return bits[i / 8] >> i % 8 & 1;
}

#endif
