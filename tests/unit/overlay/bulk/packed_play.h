/* Plays any bytes as what happens to the sender of a resumable packed stream. Its receiver has the
 * keys, and may say anything. For test_packed.c and the fuzz target; a broken rule aborts. */
#ifndef TESTS_UNIT_PACKED_PLAY_H
#define TESTS_UNIT_PACKED_PLAY_H

#include "overlay/bulk/carrier_internal.h"
#include "overlay/bulk/internal.h"
#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "tests/unit/overlay/bulk/stream_feed.h"
#include "tests/unit/overlay/members.h"

/* A step is one of these in a byte, and a number in the next. */
enum play_step {
    PLAY_ADD,     /* the sender has one more message */
    PLAY_PUT,     /* it sends a record */
    PLAY_CONFIRM, /* a note confirms so many 255ths of what is open */
    PLAY_BREAK,   /* a new connection replaces the old one */
    PLAY_LIE,     /* a note confirms too little or too much */
    PLAY_NOTE,    /* the next so many bytes are a note */
    PLAY_DATA,
    PLAY_END,
    PLAY_STEPS
};

#define PLAY_STEPS_MOST 256 /* a break costs a handshake */

struct play {
    struct vi_rng rng;
    struct carrier c;
    struct packed p;
    struct stream *receiver;
    uint64_t arrived; /* where the receiver is in the messages' bytes */
    unsigned resumed;
};

static inline void must(bool holds)
{
    if (!holds)
        abort();
}

static inline uint8_t byte_at(uint64_t at)
{
    return (uint8_t)(at % 251);
}

/* Returns the event that the pending bytes make. */
static inline struct stream_event pass(struct stream *from, struct stream *to)
{
    struct stream_event ev = {.kind = STREAM_NONE};
    size_t n, used;

    for (const uint8_t *p; ev.kind == STREAM_NONE && (p = stream_pending(from, &n));) {
        stream_feed(to, p, n, &used, &ev);
        stream_sent(from, used);
    }
    return ev;
}

static inline void play_connect(struct play *t)
{
    t->c.stream = stream_new(&cfg[0], &t->rng, x[1], NULL, "p", 1, 0);
    t->receiver = stream_new(&cfg[1], &t->rng, NULL, NULL, NULL, 0, 0);
    must(t->c.stream && t->receiver);
    stream_wish(t->c.stream, STREAM_RESUMABLE);
    for (unsigned i = 0; i < 2; i++) {
        (void)pass(t->c.stream, t->receiver);
        (void)pass(t->receiver, t->c.stream);
    }
    must(stream_form(t->receiver) == STREAM_RESUMABLE);
}

static inline void play_add(struct play *t, size_t len)
{
    struct pack_message *m = malloc(sizeof *m + len);

    must(m != NULL);
    *m = (struct pack_message){.brings = t->p.outbox.added + len, .len = len};
    for (size_t i = 0; i < len; i++)
        m->bytes[i] = byte_at(t->p.outbox.added + i);
    outbox_add(&t->p.outbox, m);
}

/* The receiver gets each byte in its place, also after a break. */
static inline void play_put(struct play *t)
{
    struct stream_event ev;

    if (!packed_put(&t->c)) {
        must(t->c.resuming || t->arrived == t->p.outbox.added);
        return;
    }
    ev = pass(t->c.stream, t->receiver);
    must(!t->c.resuming && ev.kind == STREAM_DATA);
    for (size_t i = 0; i < ev.len; i++)
        must(ev.data[i] == byte_at(t->arrived++));
}

static inline void play_hear(struct play *t)
{
    bool resuming = t->c.resuming;
    struct stream_event ev;
    size_t n, room;
    const uint8_t *p = stream_pending(t->receiver, &n);
    uint8_t *into = stream_room(t->c.stream, &room);

    if (!p)
        return;
    must(into && n <= room);
    memcpy(into, p, n);
    stream_sent(t->receiver, n);
    stream_came(t->c.stream, n);
    while (packed_event(&t->c, &ev) != STREAM_NONE && !t->c.done)
        must(!resuming || ev.kind == STREAM_NOTE);
    if (resuming && !t->c.resuming) {
        t->arrived = t->p.outbox.confirmed;
        t->resumed++;
    }
}

static inline void play_say_got(struct play *t, uint64_t got)
{
    bool possible = got >= t->p.outbox.confirmed && got <= t->arrived;
    uint8_t note[32];
    struct vi_writer w;

    vi_writer_init(&w, note, sizeof note);
    vi_write_array(&w, 2);
    vi_write_uint(&w, got);
    vi_write_uint(&w, got % 101);
    if (stream_note(t->receiver, note, w.len))
        return; /* the receiver has ended */
    play_hear(t);
    must(possible ? !t->c.done && t->p.outbox.confirmed == got : t->c.err == VI_EPROTO);
}

static inline void play_break(struct play *t)
{
    struct stream *old = t->c.stream;

    stream_free(t->receiver);
    play_connect(t);
    packed_resume(&t->c, old);
}

/* Returns how many of the following bytes it has used. */
static inline size_t play_step(struct play *t, enum play_step step, size_t n, const uint8_t *rest,
                               size_t len)
{
    const struct outbox *b = &t->p.outbox;
    uint64_t before = b->confirmed;
    size_t used = 0, written;

    switch (step) {
    case PLAY_ADD: play_add(t, 1 + n * n * 2); break;
    case PLAY_PUT: play_put(t); break;
    case PLAY_CONFIRM: play_say_got(t, before + (t->arrived - before) * n / 255); break;
    case PLAY_BREAK: play_break(t); break;
    case PLAY_LIE: play_say_got(t, n % 2 ? before - 1 - n / 2 : t->arrived + 1 + n / 2); break;
    case PLAY_NOTE:
        used = n < len ? n : len;
        (void)stream_note(t->receiver, rest, used);
        break;
    case PLAY_DATA: (void)stream_write(t->receiver, "answer", 6, &written); break;
    default: (void)stream_end(t->receiver); break;
    }
    play_hear(t);
    must(before <= b->confirmed && b->confirmed <= b->sent && b->sent <= b->added);
    must(b->sent == t->arrived && b->delivered <= b->confirmed && t->c.delivered == b->delivered);
    return used;
}

/* Returns how often the stream went on after a break. */
static inline unsigned packed_play(const uint8_t *data, size_t size)
{
    struct play t = {.c = {.sending = true, .packed = &t.p}};

    if (!cfg[0].has_cert)
        make_members(0, 0);
    vi_rng_seed(&t.rng, 1);
    effort_init(&t.p.effort, 0, VI_MSEC, 0);
    play_connect(&t);
    for (size_t at = 0, steps = 0; at + 2 <= size && !t.c.done && steps < PLAY_STEPS_MOST; steps++)
        at += 2 + play_step(&t, data[at] % PLAY_STEPS, data[at + 1], data + at + 2, size - at - 2);

    outbox_free(&t.p.outbox);
    stream_free(t.c.stream);
    stream_free(t.receiver);
    return t.resumed;
}

/* Plays the bytes as a new connection's purpose, and as the differences from the right one. Only
 * the right one finds the stream, and only for its peer. */
static inline void purpose_play(const uint8_t *data, size_t size)
{
    static struct bulk old;
    static struct bulk_server server;
    static uint8_t right[BULK_RESUME_PURPOSE];
    uint8_t altered[BULK_RESUME_PURPOSE];

    if (!old.stream) {
        struct vi_rng rng;
        vi_rng_seed(&rng, 1);
        old.stream = stream_new(&cfg[0], &rng, x[1], NULL, "p", 1, 0);
        must(old.stream != NULL);
        stream_wish(old.stream, STREAM_RESUMABLE);
        old.carried = true;
        old.from = id[0];
        memset(old.token, 't', sizeof old.token);
        LIST_INSERT_HEAD(&server.streams, &old, link);
        bulk_resume_purpose(&old, right);
    }
    for (size_t i = 0; i < sizeof right; i++)
        altered[i] = right[i] ^ (i < size ? data[i] : 0);

    must(bulk_server_resumes(&server, &id[0], data, size) ==
         (size == sizeof right && !memcmp(data, right, size)));
    must(bulk_server_resumes(&server, &id[0], altered, sizeof altered) ==
         !memcmp(altered, right, sizeof right));
    must(!bulk_server_resumes(&server, &id[0], altered, size % sizeof altered));
    must(!bulk_server_resumes(&server, &id[2], altered, sizeof altered));
}

#endif
