/* Encodes and decodes the messages and records of protected guests. See wire.h. */
#include "policy/survive/wire.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

/* Another host may have sent the highest count. One more would make a record unreadable, so counts
 * are clamped. */
#define COUNT_MOST (UINT64_C(1) << 62) /* so that adding to a count or a time can't overflow */
#define LEASE_MOST VI_HOUR

/* clang-format off */
static const struct codec ballot_codec = CODEC(survive_ballot, CODEC_UNBOUNDED, F_TUPLE(
    F_CLAMPED(survive_ballot, round, COUNT_MOST),
    F_ANY(survive_ballot, nonce)));

static const struct codec stamp_codec = CODEC(survive_stamp, CODEC_UNBOUNDED, F_TUPLE(
    F_STRUCT(survive_stamp, ballot, ballot_codec),
    F_CLAMPED(survive_stamp, serial, COUNT_MOST)));

static const struct codec copy_codec = CODEC(survive_copy, CODEC_UNBOUNDED,
    F_NIL_IF_ZERO(survive_copy, host, F_TUPLE(
        F_BYTES(survive_copy, host),
        F_BYTES(survive_copy, id))));

static const struct codec entry_codec = CODEC(survive_entry, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(survive_entry, guest),
    F_BYTES(survive_entry, env),
    F_UINT(survive_entry, state, SURVIVE_ENDED),
    F_CLAMPED(survive_entry, epoch, COUNT_MOST),
    F_STRUCT(survive_entry, owner, copy_codec),
    F_STRUCT(survive_entry, target, copy_codec),
    F_EACH(survive_entry, standby, F_STRUCT(survive_entry, standby[0], copy_codec)),
    F_BOOL(survive_entry, disks),
    F_ANY(survive_entry, recipe),
    F_UINT(survive_entry, order, SURVIVE_ORDER_LAST),
    F_UINT(survive_entry, lease, LEASE_MOST),
    F_LIST(survive_entry, voter, n_voters, F_TUPLE(
        F_BYTES(survive_entry, voter[0].host),
        F_ANY(survive_entry, voter[0].life))),
    F_UINT(survive_entry, old_voters, UINT8_MAX),
    F_UINT(survive_entry, new_voters, UINT8_MAX)));

#define QUESTIONS      (IS(ITEM_PEEK) | IS(ITEM_PREPARE) | IS(ITEM_WRITE) | IS(ITEM_ANSWER))
#define ABOUT_A_GUEST  (QUESTIONS | IS(ITEM_JOIN) | IS(ITEM_TARGET) | IS(ITEM_JOINED))
#define IN(kinds, ...) F_WHEN(survive_item, kind, kinds, __VA_ARGS__)

static const struct codec item_codec = CODEC(survive_item, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(survive_item, kind, UINT8_MAX),
    IN(ABOUT_A_GUEST,
        F_BYTES(survive_item, name),
        F_ANY(survive_item, token)),
    IN(QUESTIONS, F_UINT(survive_item, asked, COUNT_MOST)),
    IN(QUESTIONS | IS(ITEM_HERE), F_ANY(survive_item, life)),
    IN(IS(ITEM_HERE) | IS(ITEM_ANSWER), F_UINT(survive_item, stay, STAY_STOPPING)),
    IN(ABOUT_A_GUEST, F_STRUCT(survive_item, stamp, stamp_codec)),
    IN(IS(ITEM_WRITE) | IS(ITEM_ANSWER) | IS(ITEM_JOIN) | IS(ITEM_TARGET),
        F_OR_NIL(survive_item, has_entry, F_STRUCT(survive_item, entry, entry_codec))),
    IN(IS(ITEM_PREPARE) | IS(ITEM_ANSWER), F_STRUCT(survive_item, ballot, ballot_codec)),
    IN(IS(ITEM_ANSWER),
        F_BOOL(survive_item, agrees),
        F_UINT(survive_item, wait, LEASE_MOST)),
    IN(IS(ITEM_JOIN) | IS(ITEM_JOINED), F_BYTES(survive_item, copy)),
    IN(IS(ITEM_JOINED),
        F_UINT(survive_item, fitness, SURVIVE_FIT),
        F_TEXT(survive_item, why)),
    IN(IS(ITEM_WRITE) | IS(ITEM_JOIN) | IS(ITEM_TARGET) | IS(ITEM_JOINED), F_OPTIONAL(
        F_BOOL(survive_item, off),
        F_BOOL(survive_item, leaves),
        IN(IS(ITEM_TARGET) | IS(ITEM_JOINED), F_OPTIONAL(
            F_BOOL(survive_item, rides),
            F_BOOL(survive_item, swaps),
            IN(IS(ITEM_JOINED), F_OPTIONAL(F_BOOL(survive_item, drained))))),
        IN(IS(ITEM_JOIN), F_OPTIONAL(
            F_BOOL(survive_item, awaited),
            F_BOOL(survive_item, relieved),
            F_OPTIONAL(F_BOOL(survive_item, unfenced)))))),
    IN(IS(ITEM_HERE) | IS(ITEM_ANSWER), F_OPTIONAL(F_BOOL(survive_item, ails))),
    F_LATER));

static const struct codec memory_codec = CODEC(survive_memory, CODEC_UNBOUNDED,
    F_VERSION(SURVIVE_VERSION),
    F_STRUCT(survive_memory, stamp, stamp_codec),
    F_STRUCT(survive_memory, entry, entry_codec),
    F_STRUCT(survive_memory, promised, ballot_codec),
    F_UINT(survive_memory, lease, LEASE_MOST));

static const struct codec note_codec = CODEC(survive_note, CODEC_UNBOUNDED,
    F_VERSION(SURVIVE_VERSION),
    F_STRUCT(survive_note, stamp, stamp_codec),
    F_STRUCT(survive_note, entry, entry_codec),
    F_BYTES(survive_note, name),
    F_ANY(survive_note, life),
    F_UINT(survive_note, role, SURVIVE_DISMISSED),
    F_BOOL(survive_note, free),
    F_BYTES(survive_note, boot),
    F_BYTES(survive_note, copy),
    F_ANY(survive_note, invitation),
    F_BYTES(survive_note, incoming),
    F_STRUCT(survive_note, target, copy_codec),
    F_BYTES(survive_note, before),
    F_OPTIONAL(
        F_BOOL(survive_note, off),
        F_UINT(survive_note, whole_at, COUNT_MOST),
        F_OPTIONAL(
            F_BOOL(survive_note, rides),
            F_BOOL(survive_note, source_stays),
            F_OPTIONAL(F_BOOL(survive_note, unfenced)))));
/* clang-format on */

static bool voters_ok(const struct survive_entry *e)
{
    for (unsigned i = 0; i < e->n_voters; i++)
        if (survive_voter_index(e, &e->voter[i]) != (int)i)
            return false; /* it would count twice */
    return (e->old_voters | e->new_voters) == (1U << e->n_voters) - 1 &&
           __builtin_popcount(e->new_voters) <= SURVIVE_WITNESSES;
}

bool survive_entry_equal(const struct survive_entry *a, const struct survive_entry *b)
{
    uint8_t bytes[2][SURVIVE_ITEM_MAX];
    int len = codec_encode(&entry_codec, a, bytes[0], SURVIVE_ITEM_MAX);
    return len == codec_encode(&entry_codec, b, bytes[1], SURVIVE_ITEM_MAX) && len > 0 &&
           !memcmp(bytes[0], bytes[1], (size_t)len);
}

void survive_item_write(struct vi_writer *w, const struct survive_item *item)
{
    codec_write(w, &item_codec, item);
}

void survive_item_read(struct vi_reader *r, struct survive_item *item)
{
    codec_read(r, &item_codec, item);
    if (item->kind >= ITEM_KINDS)
        item->kind = ITEM_UNKNOWN;
    if (item->has_entry && !(item->stamp.serial && item->entry.n_voters && voters_ok(&item->entry)))
        r->err = VI_EPROTO;

    for (char *c = item->why; *c; c++) /* it is another host's, and is shown on terminals */
        if (*c < ' ' || *c > '~')
            *c = '?';
}

size_t survive_memory_encode(const struct survive_memory *m, uint8_t out[SURVIVE_RECORD_MAX])
{
    return codec_encode_fitting(&memory_codec, m, out, SURVIVE_RECORD_MAX);
}

int survive_memory_decode(struct survive_memory *m, const uint8_t *data, size_t len)
{
    int err = codec_decode(&memory_codec, m, data, len);
    return voters_ok(&m->entry) ? err : VI_EPROTO;
}

size_t survive_note_encode(const struct survive_note *n, uint8_t out[SURVIVE_RECORD_MAX])
{
    return codec_encode_fitting(&note_codec, n, out, SURVIVE_RECORD_MAX);
}

int survive_note_decode(struct survive_note *n, const uint8_t *data, size_t len)
{
    int err = codec_decode(&note_codec, n, data, len);
    return voters_ok(&n->entry) ? err : VI_EPROTO;
}
