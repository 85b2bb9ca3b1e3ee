/* The gossip's datagrams: converts them between bytes and fields. Integers are little-endian, every
 * field is bounded, and nothing is allocated.
 *
 * A datagram is version, type, the type's body, and then items up to its end: members' own
 * statements, and accusations. protocol.md lists them. After its first error a reading cursor stays
 * bad and returns zeros. An output that is full stays full, and contains what fitted before. */
#ifndef GOSSIP_CODEC_H
#define GOSSIP_CODEC_H

#include "gossip/gossip.h"

#define GOSSIP_ACCUSERS 9 /* the first and 8 independent confirmations */
#define GOSSIP_PREFIX   8 /* bytes of an id that are enough to tell members apart in lists */

enum gossip_type {
    GOSSIP_PING = 1,
    GOSSIP_ACK,
    GOSSIP_NACK,
    GOSSIP_PING_REQ,
    GOSSIP_GOSSIP,
    GOSSIP_JOIN,
    GOSSIP_HASH,
    GOSSIP_BUCKETS,
    GOSSIP_LIST,
    GOSSIP_PULL,
    GOSSIP_DIGEST,
    GOSSIP_VALUES,
    GOSSIP_WANT
};

enum gossip_item { GOSSIP_WORD = 1, GOSSIP_FULL, GOSSIP_ACCUSE = 5, GOSSIP_DEATH };

struct gossip_out {
    uint8_t *p;
    size_t len, cap;
    bool full;
};

struct gossip_cur {
    const uint8_t *p, *end;
    bool bad;
};

/* What a member says and signs about itself. */
struct gossip_statement {
    struct vi_id id;
    uint64_t incarnation;
    bool left;
    struct gossip_addr addr;
    uint8_t name_len, meta_len;
    char name[GOSSIP_NAME_MAX];
    uint8_t meta[GOSSIP_META_MAX];
    uint32_t cert_tag; /* tells which certificate is the present one */
};
#define GOSSIP_STATEMENT_MAX                                                                       \
    (16 + 8 + 1 + 1 + GOSSIP_ADDR_MAX + 1 + GOSSIP_NAME_MAX + 1 + GOSSIP_META_MAX + 4)

/* An accusation. There are many of these while something is wrong. So ids are cut to GOSSIP_PREFIX
 * bytes, and the incarnation takes as few bytes as it needs (LEB128). */
struct gossip_accusation {
    bool death;
    uint8_t id[GOSSIP_PREFIX];
    uint64_t incarnation;
    unsigned n; /* 1 … GOSSIP_ACCUSERS */
    uint8_t accusers[GOSSIP_ACCUSERS][GOSSIP_PREFIX];
};

/* An item as it was read. Its pointers show into the datagram. */
struct gossip_read_item {
    enum gossip_item kind;
    struct gossip_statement st;  /* WORD, FULL */
    const uint8_t *signed_bytes; /*   the statement as signed */
    size_t signed_len;
    const uint8_t *sig;
    const uint8_t *key, *cert; /* FULL */
    size_t cert_len;
    struct gossip_accusation ac; /* ACCUSE, DEATH */
};

void gossip_out_init(struct gossip_out *o, uint8_t *p, size_t cap);
void gossip_put_u8(struct gossip_out *o, uint8_t v);
void gossip_put_u16(struct gossip_out *o, uint16_t v);
void gossip_put_u32(struct gossip_out *o, uint32_t v);
void gossip_put_u64(struct gossip_out *o, uint64_t v);
void gossip_put(struct gossip_out *o, const void *p, size_t len);

void gossip_cur_init(struct gossip_cur *c, const void *p, size_t len);
size_t gossip_left(const struct gossip_cur *c);
uint8_t gossip_get_u8(struct gossip_cur *c);
uint16_t gossip_get_u16(struct gossip_cur *c);
uint32_t gossip_get_u32(struct gossip_cur *c);
uint64_t gossip_get_u64(struct gossip_cur *c);
/* Returns a pointer into the datagram, or NULL if fewer than `len` bytes are left. */
const uint8_t *gossip_get(struct gossip_cur *c, size_t len);
void gossip_get_id(struct gossip_cur *c, struct vi_id *id);

void gossip_put_statement(struct gossip_out *o, const struct gossip_statement *s);

/* Each of these writes a whole item, or returns false and writes nothing. */
bool gossip_put_word(struct gossip_out *o, const struct gossip_statement *s,
                     const uint8_t sig[GOSSIP_SIG]);
bool gossip_put_full(struct gossip_out *o, const struct gossip_statement *s,
                     const uint8_t sig[GOSSIP_SIG], const uint8_t key[GOSSIP_KEY],
                     const uint8_t *cert, size_t cert_len);
bool gossip_put_accusation(struct gossip_out *o, const struct gossip_accusation *a);
/* Reads the next item. Returns false at the end, or if it can't be read (then c->bad is set). */
bool gossip_get_item(struct gossip_cur *c, struct gossip_read_item *it);

#endif
