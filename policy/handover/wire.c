/* Encodes and decodes the handover's messages and journal records. A record has everything that a
 * restart needs. Both may be hostile, so every field is checked. */
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "policy/handover/internal.h"

/* A message has VERSION_DISKS only if it is about disks. */
#define VERSION       1
#define VERSION_DISKS 2
/* Only for records: what both sides know about the guest's memory follows, after its disks if it
 * has any. */
#define VERSION_MEMORY  3
#define VERSION_WISHES  4 /* the same, and each disk has its wish */
#define MOST_EPOCH      ((uint64_t)1 << 48)
#define MOST_KB         ((uint64_t)1 << 40)
#define MOST_GENERATION ((uint64_t)1 << 48)

bool handover_disks_ok(const struct handover_guest *g)
{
    if (g->n_disks > HANDOVER_DISKS)
        return false;
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct handover_disk *k = &g->disks[i];
        if (vi_id_is_zero(&k->id) || !k->sectors || k->sectors > HANDOVER_SECTORS_MAX ||
            !k->generation || k->generation > MOST_GENERATION ||
            (k->base && vi_id_is_zero(&k->since)))
            return false;
        for (unsigned j = 0; j < i; j++)
            if (vi_id_equal(&k->id, &g->disks[j].id))
                return false;
    }
    return true;
}

/* A map, so that later releases can add keys. Unknown keys are ignored. */
enum { KEY_BOOT = 1, KEY_WANTED = 2, KEY_OPTIONS = 3, KEY_OFF = 4, KEYS_MOST = 32 };

static void write_memory(struct vi_writer *w, const void *guest)
{
    const struct handover_guest *g = guest;
    vi_open_map(w);
    vi_write_uint(w, KEY_BOOT);
    vi_write_uint(w, g->boot_kb);
    vi_write_uint(w, KEY_WANTED);
    vi_write_uint(w, g->wanted_kb);
    if (g->options[0]) {
        vi_write_uint(w, KEY_OPTIONS);
        vi_write_str(w, g->options);
    }
    if (g->off) {
        vi_write_uint(w, KEY_OFF);
        vi_write_uint(w, g->off);
    }
    vi_close(w);
}

/* A later release may send more than there is room for. The guest can do without all of it. */
static void read_options(struct vi_reader *r, struct handover_guest *g)
{
    size_t n = 0;
    const char *p = vi_read_str(r, HANDOVER_MESSAGE_MAX, &n);
    if (r->err || n >= sizeof g->options || memchr(p, 0, n))
        return;
    memcpy(g->options, p, n);
    g->options[n] = '\0';
}

static void read_memory(struct vi_reader *r, void *guest)
{
    struct handover_guest *g = guest;
    for (uint32_t n = vi_read_map(r, KEYS_MOST); n > 0 && !r->err; n--) {
        uint64_t key = vi_read_uint(r, UINT32_MAX);
        if (key == KEY_BOOT)
            g->boot_kb = vi_read_uint(r, MOST_KB);
        else if (key == KEY_WANTED)
            g->wanted_kb = vi_read_uint(r, MOST_KB);
        else if (key == KEY_OPTIONS)
            read_options(r, g);
        else if (key == KEY_OFF)
            g->off = (enum handover_off)vi_read_uint(r, HANDOVER_STARTS);
        else
            vi_read_skip(r);
    }
}

struct record {
    unsigned version;
    struct handover is;
};

/* clang-format off */
static const struct codec guest_codec = CODEC(handover_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(handover_guest, uuid),
    F_BYTES(handover_guest, env),
    F_TEXT(handover_guest, name),
    F_UINT(handover_guest, kb, MOST_KB),
    F_PARTS(handover_guest, pct, 100, 0, 1000000000),
    F_BIN(handover_guest, macs, n_macs),
    F_BIN(handover_guest, description, description_len)));

static const struct codec disk_codec = CODEC(handover_disk, CODEC_UNBOUNDED,
    F_BYTES(handover_disk, id),
    F_TEXT(handover_disk, name),
    F_UINT(handover_disk, sectors, HANDOVER_SECTORS_MAX),
    F_UINT(handover_disk, generation, MOST_GENERATION),
    F_BYTES(handover_disk, since),
    F_BOOL(handover_disk, base));

static const struct codec disks_codec = CODEC(handover_guest, CODEC_UNBOUNDED,
    F_LIST(handover_guest, disks, n_disks, F_TUPLE(
        F_STRUCT(handover_guest, disks[0], disk_codec))));

static const struct codec wishing_disks_codec = CODEC(handover_guest, CODEC_UNBOUNDED,
    F_LIST(handover_guest, disks, n_disks, F_TUPLE(
        F_STRUCT(handover_guest, disks[0], disk_codec),
        F_TEXT(handover_guest, disks[0].wish),
        F_LATER)));

/* What the parts of an offer have together. */
static const struct codec offer_codec = CODEC(message, OFFER_MAX, F_TUPLE(
    F_UINT(message, epoch, MOST_EPOCH),
    F_STRUCT(message, guest, guest_codec),
    F_STRUCT(message, guest, wishing_disks_codec),
    F_OPTIONAL(F_UINT(message, guest.off, HANDOVER_STARTS)),
    F_OPTIONAL(F_BIN(message, guest.saved, guest.saved_len)),
    F_LATER));

static const struct codec trial_codec = CODEC(handover_guest, OFFER_MAX, F_TUPLE(
    F_FIELDS_OF(guest_codec),
    F_FIELDS_OF(wishing_disks_codec),
    F_LATER));

#define IN(kinds, ...)  F_WHEN(message, kind, kinds, __VA_ARGS__)
#define WITH_DISKS(...) F_WHEN(message, version, IS(VERSION_DISKS), __VA_ARGS__)

static const struct codec message_codec = CODEC(message, HANDOVER_MESSAGE_MAX, F_TUPLE(
    F_RANGE(message, kind, MSG_OFFER, MSG_UNABLE),
    F_VERSIONS(message, version, VERSION, VERSION_DISKS),
    F_BYTES(message, id),
    IN(IS(MSG_OFFER),
        F_UINT(message, epoch, MOST_EPOCH),
        F_STRUCT(message, guest, guest_codec),
        WITH_DISKS(F_STRUCT(message, guest, disks_codec))),
    IN(IS(MSG_PART),
        F_UINT(message, whole_len, OFFER_MAX),
        F_UINT(message, part, OFFER_PARTS_MAX - 1),
        F_VIEW(message, piece, piece_len, OFFER_PART)),
    IN(IS(MSG_RESERVE), WITH_DISKS(F_LIST(message, bases, n_bases, F_BOOL(message, bases[0])))),
    IN(IS(MSG_RESTORED) | IS(MSG_COMPLETE),
        F_OPTIONAL_IF(message, says_came, F_UINT(message, came_kb, MOST_KB))),
    IN(IS(MSG_MEMORY), F_CUSTOM(message, guest, write_memory, read_memory)),
    IN(IS(MSG_GO), F_VIEW(message, transfer, transfer_len, TRANSFER_MAX)),
    IN(IS(MSG_REFUSE) | IS(MSG_ABORT) | IS(MSG_ABORTED) | IS(MSG_UNABLE), F_TEXT(message, why))));

static const struct codec record_codec = CODEC(record, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSIONS(record, version, VERSION, VERSION_WISHES),
    F_RANGE(record, is.role, HANDOVER_SOURCE, HANDOVER_DESTINATION),
    F_UINT(record, is.recorded, HANDOVER_DEST_COMPLETE),
    F_BYTES(record, is.peer),
    F_BYTES(record, is.boot),
    F_ANY(record, is.domid),
    F_ANY(record, is.epoch),
    F_TEXT(record, is.why),
    F_STRUCT(record, is.guest, guest_codec),
    F_BIN(record, is.transfer, is.transfer_len),
    F_WHEN(record, version, IS(VERSION_DISKS) | IS(VERSION_MEMORY),
        F_STRUCT(record, is.guest, disks_codec)),
    F_WHEN(record, version, IS(VERSION_WISHES), F_STRUCT(record, is.guest, wishing_disks_codec)),
    F_WHEN(record, version, IS(VERSION_MEMORY) | IS(VERSION_WISHES),
        F_CUSTOM(record, is.guest, write_memory, read_memory),
        F_BOOL(record, is.compares),
        F_UINT(record, is.came_kb, MOST_KB)),
    F_OPTIONAL(F_BIN(record, is.guest.saved, is.guest.saved_len))));
/* clang-format on */

static const char *fault_name(enum msg m)
{
    static const char *const names[] = {
        [MSG_OFFER] = "handover.offer.sent",       [MSG_REFUSE] = "handover.refuse.sent",
        [MSG_RESERVE] = "handover.reserve.sent",   [MSG_ACCEPT] = "handover.accept.sent",
        [MSG_READY] = "handover.ready.sent",       [MSG_RENEW] = "handover.renew.sent",
        [MSG_RESTORED] = "handover.restored.sent", [MSG_GO] = "handover.go.sent",
        [MSG_RUNNING] = "handover.running.sent",   [MSG_DONE] = "handover.done.sent",
        [MSG_ABORT] = "handover.abort.sent",       [MSG_ABORTED] = "handover.aborted.sent",
        [MSG_ASK] = "handover.ask.sent",           [MSG_UNKNOWN] = "handover.unknown.sent",
        [MSG_LOST] = "handover.lost.sent",         [MSG_SYNCED] = "handover.synced.sent",
        [MSG_COMPLETE] = "handover.complete.sent", [MSG_MEMORY] = "handover.memory.sent"};
    return names[m];
}

static unsigned version_of_message(enum msg kind, bool has_disks)
{
    if (kind == MSG_OFFER || kind == MSG_RESERVE)
        return has_disks ? VERSION_DISKS : VERSION;
    return kind == MSG_SYNCED || kind == MSG_COMPLETE ? VERSION_DISKS : VERSION;
}

_Static_assert(OFFER_MAX + TRANSFER_MAX + HANDOVER_WHY + HANDOVER_OPTIONS + 128 <=
                   HANDOVER_RECORD_MAX,
               "a record has all of the offer");

/* Returns the length, or 0 if it doesn't fit. */
static size_t encode_message(const struct handover *h, enum msg kind, uint8_t *out)
{
    struct message m = {kind,
                        version_of_message(kind, h->guest.n_disks),
                        h->id,
                        .epoch = h->epoch,
                        .guest = h->guest,
                        .says_came = h->compares,
                        .came_kb = h->came_kb,
                        .transfer = h->transfer,
                        .transfer_len = h->transfer_len};
    size_t len;
    if (!h->obeys)
        memcpy(m.why, h->why, sizeof m.why);
    for (; m.n_bases < h->guest.n_disks; m.n_bases++)
        m.bases[m.n_bases] = h->guest.disks[m.n_bases].base;

    (void)codec_encode_len(&message_codec, &m, out, HANDOVER_MESSAGE_MAX, &len);
    return len;
}

void handover_send(struct handovers *s, struct handover *h, enum msg m)
{
    struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_SEND);
    if (!fx)
        return;

    fx->len = encode_message(h, m, fx->data);
    if (m != MSG_UNABLE) /* it is no step */
        handover_fault(s, fault_name(m));
}

/* ---- offers ---- */

static bool has_wishes(const struct handover_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++)
        if (g->disks[i].wish[0])
            return true;
    return false;
}

bool handover_is_small(const struct handover_guest *g)
{
    struct message m = {MSG_OFFER, version_of_message(MSG_OFFER, g->n_disks), .epoch = MOST_EPOCH,
                        .guest = *g};
    uint8_t b[HANDOVER_MESSAGE_MAX];

    return g->n_disks <= HANDOVER_SMALL_DISKS && g->description_len <= HANDOVER_SMALL_DESCRIPTION &&
           codec_encode(&message_codec, &m, b, sizeof b) > 0;
}

unsigned handover_parts_of(size_t whole_len)
{
    return (unsigned)((whole_len + OFFER_PART - 1) / OFFER_PART);
}

/* 0 if there is no such part. */
static size_t piece_len(size_t whole_len, unsigned part)
{
    size_t at = (size_t)part * OFFER_PART, left = whole_len > at ? whole_len - at : 0;
    return left < OFFER_PART ? left : OFFER_PART;
}

static void send_parts(struct handovers *s, struct handover *h)
{
    struct message m = {MSG_PART, VERSION, h->id, .epoch = h->epoch, .guest = h->guest};
    uint8_t whole[OFFER_MAX];

    m.whole_len = codec_encode_fitting(&offer_codec, &m, whole, sizeof whole);
    for (m.part = 0; m.part < handover_parts_of(m.whole_len); m.part++) {
        struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_SEND);
        if (!fx)
            return;

        m.piece = whole + (size_t)m.part * OFFER_PART;
        m.piece_len = piece_len(m.whole_len, m.part);
        fx->len = codec_encode_fitting(&message_codec, &m, fx->data, HANDOVER_MESSAGE_MAX);
        handover_fault(s, "handover.part.sent");
    }
}

void handover_send_offer(struct handovers *s, struct handover *h)
{
    if (handover_is_small(&h->guest) && !has_wishes(&h->guest) && !h->guest.off)
        handover_send(s, h, MSG_OFFER);
    else
        send_parts(s, h);
}

int handover_offer_decode(struct message *m, const struct vi_id *id, const uint8_t *data,
                          size_t len)
{
    int err = codec_decode(&offer_codec, m, data, len);
    if (err)
        return err;

    m->kind = MSG_OFFER;
    m->id = *id;
    bool runs_and_is_saved = !m->guest.off && m->guest.saved_len;
    return handover_disks_ok(&m->guest) && !runs_and_is_saved ? 0 : VI_EPROTO;
}

int handover_guest_encode(const struct handover_guest *g, uint8_t *out, size_t cap)
{
    return codec_encode(&trial_codec, g, out, cap);
}

int handover_guest_decode(struct handover_guest *g, const uint8_t *data, size_t len)
{
    int err = codec_decode(&trial_codec, g, data, len);

    return err || handover_disks_ok(g) ? err : VI_EPROTO;
}

/* ---- other messages, and records ---- */

void handover_reply(struct handovers *s, const struct vi_id *to, const struct vi_id *id, enum msg m)
{
    struct handover_effect *fx = handover_push(s, NULL, HANDOVER_FX_SEND);
    struct message reply = {m, VERSION, *id, .why = ""};
    if (!fx)
        return;

    if (m == MSG_REFUSE)
        strcpy(reply.why, "the guest, or all room for migrations, is in another one");
    fx->peer = *to;
    fx->id = *id;
    fx->len = codec_encode_fitting(&message_codec, &reply, fx->data, HANDOVER_MESSAGE_MAX);
    handover_fault(s, fault_name(m));
}

int handover_message_decode(struct message *m, const uint8_t *data, size_t len)
{
    int err = codec_decode(&message_codec, m, data, len);
    if (err)
        return err;
    if (m->kind == MSG_PART && (!m->piece_len || m->piece_len != piece_len(m->whole_len, m->part)))
        return VI_EPROTO;
    return m->version == version_of_message(m->kind, m->guest.n_disks || m->n_bases) &&
                   handover_disks_ok(&m->guest)
               ? 0
               : VI_EPROTO;
}

int handover_record_encode(const struct handover *h, enum handover_state st, uint8_t *out,
                           size_t cap)
{
    struct record r = {VERSION_WISHES, *h};

    r.is.recorded = st;
    return codec_encode(&record_codec, &r, out, cap);
}

int handover_record_decode(struct handover *h, const uint8_t *data, size_t len)
{
    struct record r;
    int err = codec_decode(&record_codec, &r, data, len);
    if (err)
        return err;
    if (!handover_disks_ok(&r.is.guest) || (r.version == VERSION_DISKS && !r.is.guest.n_disks))
        return VI_EPROTO;

    *h = r.is;
    h->state = h->recorded;
    return 0;
}
