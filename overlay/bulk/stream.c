#include "overlay/bulk/stream.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/session/aead.h"
#include "overlay/session/hello.h"
#include "peer/base/err.h"

#define PROLOGUE   "violin stream 1"
#define HAND_MAX   768 /* most bytes of a handshake message */
#define RECORD_MAX (4 + STREAM_RECORD + NOISE_TAG)
/* Bytes that may have arrived and not be used yet. More than a record, so that one read from the
 * connection takes what is there, and few bytes have to move when the rest of a record comes. */
#define IN_MAX (4 * RECORD_MAX)

/* A stream has no session index, so its hello always has this one. */
#define HELLO_INDEX 2

enum { REC_PURPOSE = 1, REC_DATA, REC_END, REC_NOTE, REC_PACKED_PURPOSE, REC_RESUMABLE_PURPOSE };
static const uint8_t purpose_records[] = {[STREAM_PLAIN] = REC_PURPOSE,
                                          [STREAM_PACKED] = REC_PACKED_PURPOSE,
                                          [STREAM_RESUMABLE] = REC_RESUMABLE_PURPOSE};
enum state { WAIT_INIT, WAIT_RESPONSE, WAIT_PURPOSE, OPEN, FAILED };

struct direction {
    uint8_t key[NOISE_KEY];
    struct aead_key aead; /* made from `key` */
    uint64_t n;           /* how many records have used this key */
    bool ended;
};

struct stream {
    const struct mesh_config *cfg;
    enum state state;
    enum stream_form form;
    uint8_t token[NOISE_HASH];
    enum noise_cipher cipher;
    unsigned ciphers;
    vi_time wall;
    bool has_id;
    struct vi_id want, peer;
    struct cert cert;
    struct noise_handshake hs;
    uint8_t purpose[STREAM_PURPOSE];
    size_t purpose_len;
    struct direction tx, rx;
    uint8_t *in; /* what has arrived and isn't used yet is from in_from to in_to */
    size_t in_from, in_to;
    uint8_t *out; /* encrypted data that waits to be sent is from out_from to out_to */
    size_t out_from, out_to, out_cap;
};

/* ---- sending --------------------------------------------------------------------------------- */

static size_t room(const struct stream *s)
{
    return STREAM_OUT_MAX - (s->out_to - s->out_from);
}

/* Returns room for `len` more bytes at the end of what waits to be sent, or NULL. */
static uint8_t *more(struct stream *s, size_t len)
{
    size_t have = s->out_to - s->out_from, cap;
    uint8_t *p;

    if (s->out_cap - s->out_to < len && s->out_from) {
        memmove(s->out, s->out + s->out_from, have);
        s->out_from = 0;
        s->out_to = have;
    }
    if (s->out_cap - s->out_to < len) {
        cap = s->out_cap ? s->out_cap : 4096;
        while (cap - s->out_to < len)
            cap *= 2;
        p = realloc(s->out, cap);
        if (!p)
            return NULL;
        s->out = p;
        s->out_cap = cap;
    }
    s->out_to += len;
    return s->out + s->out_to - len;
}

/* Derives the next key in a way that can't be reversed, so that a key found later decrypts nothing
 * sent before. */
static int rekey(struct direction *d, enum noise_cipher c, bool seal)
{
    static const uint8_t zeros[NOISE_KEY];
    uint8_t next[NOISE_KEY + NOISE_TAG];
    /* Noise §4.2 REKEY: encrypt zeros with the greatest nonce. */
    int err = noise_seal(c, d->key, UINT64_MAX, NULL, 0, zeros, sizeof zeros, next);

    aead_clear(&d->aead);
    if (!err) {
        memcpy(d->key, next, NOISE_KEY);
        err = aead_init(&d->aead, c, d->key, seal);
    }
    sodium_memzero(next, sizeof next);
    d->n = 0;
    return err;
}

/* Makes a record at p of `plain`, which may be p + 4. It isn't among what waits to be sent yet. */
static int seal(struct stream *s, uint8_t *p, int kind, const uint8_t *plain, size_t len)
{
    int err;

    p[0] = (uint8_t)len;
    p[1] = (uint8_t)(len >> 8);
    p[2] = (uint8_t)(len >> 16);
    p[3] = (uint8_t)kind;
    err = aead_seal_from(&s->tx.aead, s->tx.n++, p, 4, plain, p + 4, len);
    if (!err && s->tx.n == STREAM_REKEY)
        err = rekey(&s->tx, s->cipher, true);
    if (err) /* what can't be encrypted must not be sent, and no number is used twice */
        s->state = FAILED;
    return err;
}

static int record(struct stream *s, int kind, const void *data, size_t len)
{
    uint8_t *p;
    int err;

    if (room(s) < 4 + len + NOISE_TAG)
        return VI_EAGAIN;
    p = more(s, 4 + len + NOISE_TAG);
    if (!p)
        return VI_ENOMEM;
    err = seal(s, p, kind, len ? data : p + 4, len);
    if (err)
        s->out_to -= 4 + len + NOISE_TAG;
    return err;
}

int stream_write(struct stream *s, const void *data, size_t len, size_t *used)
{
    const uint8_t *p = data;
    int err = 0;

    *used = 0;
    if (s->state != OPEN || s->tx.ended)
        return VI_ESTATE;
    while (*used < len && !err) {
        size_t n = len - *used < STREAM_RECORD ? len - *used : STREAM_RECORD;

        err = record(s, REC_DATA, p + *used, n);
        if (!err)
            *used += n;
    }
    return *used ? 0 : err;
}

uint8_t *stream_place(struct stream *s)
{
    uint8_t *p;

    if (s->state != OPEN || s->tx.ended || room(s) < RECORD_MAX)
        return NULL;
    p = more(s, RECORD_MAX);
    if (!p)
        return NULL;
    s->out_to -= RECORD_MAX;
    return p + 4;
}

int stream_put(struct stream *s, size_t len)
{
    int err;

    if (s->state != OPEN || s->tx.ended || !len || len > STREAM_RECORD ||
        s->out_cap - s->out_to < 4 + len + NOISE_TAG)
        return VI_ESTATE;
    err = seal(s, s->out + s->out_to, REC_DATA, s->out + s->out_to + 4, len);
    if (!err)
        s->out_to += 4 + len + NOISE_TAG;
    return err;
}

int stream_note(struct stream *s, const void *data, size_t len)
{
    if (s->state != OPEN || s->tx.ended || s->form == STREAM_PLAIN || len > STREAM_RECORD)
        return VI_ESTATE;
    return record(s, REC_NOTE, data, len);
}

int stream_end(struct stream *s)
{
    int err;

    if (s->state != OPEN || s->tx.ended)
        return VI_ESTATE;
    err = record(s, REC_END, NULL, 0);
    s->tx.ended = !err;
    return err;
}

const uint8_t *stream_pending(const struct stream *s, size_t *len)
{
    *len = s->out_to - s->out_from;
    return *len ? s->out + s->out_from : NULL;
}

void stream_sent(struct stream *s, size_t len)
{
    if (len > s->out_to - s->out_from)
        len = s->out_to - s->out_from;
    s->out_from += len;
    if (s->out_from == s->out_to)
        s->out_from = s->out_to = 0;
}

bool stream_finished(const struct stream *s)
{
    return s->tx.ended && s->rx.ended && s->out_from == s->out_to;
}

/* ---- the handshake --------------------------------------------------------------------------- */

/* Writes length 2 bytes, then the Noise message. */
static int hand_write(struct stream *s)
{
    struct mesh_hello say = {.oldest = MESH_WIRE_OLDEST,
                             .newest = MESH_WIRE,
                             .ciphers = s->ciphers,
                             .queues = 1,
                             .index = HELLO_INDEX,
                             .cert = &s->cfg->cert};
    uint8_t hello[HAND_MAX], msg[HAND_MAX];
    size_t n;
    uint8_t *p;
    int err;

    if (!s->hs.initiator)
        say.ciphers = 1U << s->cipher;
    err = mesh_hello_write(&say, false, hello, HAND_MAX - NOISE_IK_1, &n);
    if (!err)
        err = noise_write(&s->hs, hello, n, msg, sizeof msg, &n);
    if (err)
        return err;
    p = more(s, n + 2);
    if (!p)
        return VI_ENOMEM;
    p[0] = (uint8_t)n;
    p[1] = (uint8_t)(n >> 8);
    memcpy(p + 2, msg, n);
    return 0;
}

static int hand_read(struct stream *s, const uint8_t *msg, size_t len)
{
    uint8_t buf[HAND_MAX];
    struct mesh_hello h;
    size_t n;
    int err = noise_read(&s->hs, msg, len, buf, sizeof buf, &n);

    if (!err)
        err = mesh_hello_read(&h, buf, n);
    if (!err && h.err)
        err = h.err;
    if (!err)
        err = mesh_cert_check(s->cfg, s->cfg->trust, s->cfg->trusts, h.cert_bytes, h.cert_len,
                              s->hs.rs, s->wall, &s->cert, &s->peer);
    if (!err && s->has_id && !vi_id_equal(&s->want, &s->peer))
        err = VI_EAUTH;
    if (err)
        return err;
    s->cipher = mesh_cipher_choose(s->ciphers, h.ciphers);
    return s->ciphers & 1U << s->cipher ? 0 : VI_EPROTO;
}

/* Derives the keys for the chosen cipher from the chaining key, as the mesh does. */
static int keys(struct stream *s)
{
    uint8_t tx[NOISE_HASH], rx[NOISE_HASH];
    int err;

    noise_export(&s->hs, "violin from initiator", s->hs.initiator ? tx : rx);
    noise_export(&s->hs, "violin from responder", s->hs.initiator ? rx : tx);
    noise_export(&s->hs, "violin token", s->token);
    mesh_queue_key(tx, s->cipher, 0, s->tx.key);
    mesh_queue_key(rx, s->cipher, 0, s->rx.key);
    sodium_memzero(tx, sizeof tx);
    sodium_memzero(rx, sizeof rx);
    noise_clear(&s->hs);
    err = aead_init(&s->tx.aead, s->cipher, s->tx.key, true);
    return err ? err : aead_init(&s->rx.aead, s->cipher, s->rx.key, false);
}

struct stream *stream_new(const struct mesh_config *cfg, struct vi_rng *rng,
                          const uint8_t *remote_x, const struct vi_id *remote_id,
                          const void *purpose, size_t purpose_len, vi_time now)
{
    uint8_t ephemeral[NOISE_KEY];
    struct noise_setup su = {.cipher = NOISE_CHACHAPOLY,
                             .initiator = remote_x != NULL,
                             .prologue = PROLOGUE,
                             .prologue_len = sizeof PROLOGUE,
                             .secret = cfg->secret,
                             .remote = remote_x,
                             .ephemeral = ephemeral};
    struct stream *s;

    if (!cfg->has_cert || purpose_len > STREAM_PURPOSE)
        return NULL;
    s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->cfg = cfg;
    s->wall = now + cfg->wall_minus_now;
    s->ciphers = cfg->ciphers ? cfg->ciphers & noise_ciphers() : noise_ciphers();
    s->in = malloc(IN_MAX);
    s->state = remote_x ? WAIT_RESPONSE : WAIT_INIT;
    if (remote_id) {
        s->has_id = true;
        s->want = *remote_id;
    }
    if (purpose_len)
        memcpy(s->purpose, purpose, purpose_len);
    s->purpose_len = purpose_len;
    vi_rng_bytes(rng, ephemeral, sizeof ephemeral);
    if (!s->in || noise_init(&s->hs, &su) || (remote_x && hand_write(s))) {
        stream_free(s);
        s = NULL;
    }
    sodium_memzero(ephemeral, sizeof ephemeral);
    return s;
}

void stream_free(struct stream *s)
{
    if (!s)
        return;
    aead_clear(&s->tx.aead);
    aead_clear(&s->rx.aead);
    if (s->in)
        sodium_memzero(s->in, IN_MAX);
    free(s->in);
    if (s->out) /* a place may have been filled and never encrypted */
        sodium_memzero(s->out, s->out_cap);
    free(s->out);
    sodium_memzero(s, sizeof *s);
    free(s);
}

void stream_wish(struct stream *s, enum stream_form form)
{
    s->form = form;
}

enum stream_form stream_form(const struct stream *s)
{
    return s->form;
}

const uint8_t *stream_token(const struct stream *s)
{
    return s->token;
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void fail(struct stream *s, struct stream_event *ev, int err)
{
    s->state = FAILED;
    ev->kind = STREAM_FAILED;
    ev->err = err;
}

static void open_event(struct stream *s, struct stream_event *ev, const uint8_t *data, size_t len)
{
    s->state = OPEN;
    ev->kind = STREAM_OPEN;
    ev->peer = s->peer;
    ev->cert = &s->cert;
    ev->data = data;
    ev->len = len;
}

/* Handles a complete handshake message. */
static void hand_whole(struct stream *s, struct stream_event *ev, const uint8_t *msg, size_t len)
{
    bool answers = s->state == WAIT_INIT;
    int err = hand_read(s, msg, len);

    if (!err && answers)
        err = hand_write(s);
    if (!err)
        err = keys(s);
    if (!err && !answers)
        err = record(s, purpose_records[s->form], s->purpose, s->purpose_len);
    if (err)
        fail(s, ev, err);
    else if (answers)
        s->state = WAIT_PURPOSE;
    else
        open_event(s, ev, NULL, 0);
}

/* Handles a complete record, and decrypts it in place. `len` is that of its plaintext. */
static void record_whole(struct stream *s, struct stream_event *ev, uint8_t *p, size_t len)
{
    uint8_t kind = p[3];
    const uint8_t *purpose = memchr(purpose_records, kind, sizeof purpose_records);
    int err = aead_open(&s->rx.aead, s->rx.n++, p, 4, p + 4, len + NOISE_TAG);

    if (!err && s->rx.n == STREAM_REKEY)
        err = rekey(&s->rx, s->cipher, false);
    if (err) {
        fail(s, ev, err);
    } else if (s->state == WAIT_PURPOSE && purpose && len <= STREAM_PURPOSE) {
        s->form = (enum stream_form)(purpose - purpose_records);
        open_event(s, ev, p + 4, len);
    } else if (s->state == OPEN && len &&
               (kind == REC_DATA || (kind == REC_NOTE && s->form != STREAM_PLAIN))) {
        ev->kind = kind == REC_DATA ? STREAM_DATA : STREAM_NOTE;
        ev->data = p + 4;
        ev->len = len;
    } else if (s->state == OPEN && kind == REC_END && !len) {
        s->rx.ended = true;
        ev->kind = STREAM_END;
    } else {
        fail(s, ev, VI_EPROTO);
    }
}

/* Returns the size of the message at p, whose length field is complete, with that field. 0: it is
 * out of range. */
static size_t message_len(const struct stream *s, const uint8_t *p)
{
    size_t n;

    if (s->state == WAIT_INIT || s->state == WAIT_RESPONSE) {
        n = (size_t)(p[0] | p[1] << 8);
        return n >= NOISE_IK_2 && n <= HAND_MAX ? n + 2 : 0;
    }
    n = (size_t)(p[0] | p[1] << 8 | p[2] << 16);
    return n <= STREAM_RECORD ? n + 4 + NOISE_TAG : 0;
}

void stream_next(struct stream *s, struct stream_event *ev)
{
    memset(ev, 0, sizeof *ev);
    while (s->in_from < s->in_to && ev->kind == STREAM_NONE) {
        bool hand = s->state == WAIT_INIT || s->state == WAIT_RESPONSE;
        uint8_t *p = s->in + s->in_from;
        size_t have = s->in_to - s->in_from, want;

        if (s->state == FAILED || s->rx.ended) {
            fail(s, ev, VI_EPROTO); /* nothing may follow the end marker */
            return;
        }
        if (have < (hand ? 2 : 4))
            return;
        want = message_len(s, p);
        if (!want) {
            fail(s, ev, VI_EPROTO);
            return;
        }
        if (have < want)
            return;
        s->in_from += want;
        if (hand)
            hand_whole(s, ev, p + 2, want - 2);
        else
            record_whole(s, ev, p, want - 4 - NOISE_TAG);
    }
}

uint8_t *stream_room(struct stream *s, size_t *len)
{
    size_t have = s->in_to - s->in_from;

    if (!have || IN_MAX - s->in_to < RECORD_MAX) {
        memmove(s->in, s->in + s->in_from, have);
        s->in_from = 0;
        s->in_to = have;
    }
    *len = IN_MAX - s->in_to;
    return s->in + s->in_to;
}

void stream_came(struct stream *s, size_t len)
{
    s->in_to += len;
}

void stream_feed_eof(struct stream *s, struct stream_event *ev)
{
    memset(ev, 0, sizeof *ev);
    if (!s->rx.ended)
        fail(s, ev, VI_EPROTO);
}
