/* Questions between peers. On the wire a question is [0, id, method, body], and its answer is
 * [1, id, err, body].
 *
 * Of a long body, that datagram has the first part, and ends with the whole size and a ticket. The
 * receiver fetches the other parts in batches, so it sets the pace and repairs losses. It sends
 * [2, ticket, first, has], where `has` is a byte for each part from `first` on, and gets
 * [3, ticket, number, part] for each byte that is 0. An empty `has` says that the body is whole.
 *
 * The last part of a batch tells that the others have come or are lost. If it is late, the receiver
 * asks for that part alone, like TCP's tail loss probe. So a slow link doesn't carry a batch twice,
 * and a short queue costs a few round trips, after which the batches fit it. */
#include "peer/daemon/net/call.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "peer/base/amount.h"
#include "peer/base/assert.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"

/* The other host forgets an order that it has carried out, and would do it again. */
#define ORDER_STALE (10 * VI_SEC)

#define WHAT_MOST    2000 /* beyond every method, error code and number of a part */
#define DATAGRAM_MAX (CALL_BODY_MAX + 48)
#define PART         CALL_BODY_MAX
/* Parts of one batch. The bodies that arrive together share the larger number, so that they don't
 * crowd gossip and witnesses out of the socket's buffer. */
#define BATCH_MOST  64U
#define BATCH_LEAST 4U
#define WAIT_LEAST  (20 * VI_MSEC)                  /* for the next part */
#define HELD_IDLE   ((CALL_TRIES + 2) * CALL_RETRY) /* by then the asker has given up */
#define HELD_COST   (64U << 10) /* of a smaller body, so that their number is bounded, too */

_Static_assert(CALL_LONG_MAX / PART < WHAT_MOST, "each part has a number");

enum message_kind { QUESTION, ANSWER, FETCH, FETCHED };

struct message {
    enum message_kind kind;
    uint64_t id;  /* of the call, or a ticket */
    int64_t what; /* a question's method, an answer's error, or the number of a part */
    const uint8_t *body;
    size_t len;
    uint32_t size; /* of a long body; else 0 */
    /* Names these very bytes. Two answers to a repeated question may differ, and must not mix. */
    uint64_t ticket;
};

/* clang-format off */
static const struct codec message_codec = CODEC(message, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(message, kind, FETCHED),
    F_ANY(message, id),
    F_RANGE(message, what, -WHAT_MOST, WHAT_MOST),
    F_VIEW(message, body, len, CALL_BODY_MAX),
    F_OPTIONAL(F_UINT(message, size, CALL_LONG_MAX), F_ANY(message, ticket))));
/* clang-format on */

/* A long question or answer, which this host sends or receives. */
struct body {
    LIST_ENTRY(body) link;
    struct vi_id peer;
    struct message head;    /* its first datagram */
    struct open_call *call; /* NULL: the other host is the asker, and is charged for it */
    bool is_for_member;
    vi_time used, until;

    uint8_t *has;     /* a byte for each part; NULL: this host sends it */
    unsigned missing; /* parts */
    unsigned window;  /* parts that the path has lately carried at once */
    struct {
        unsigned size, arrived, last;
        bool was_probed;
        vi_time asked;
    } batch;
    vi_time wait; /* for the next part: two round trips, and doubled after each probe */
    vi_time again;

    uint8_t bytes[];
};

struct open_call {
    bool used;
    unsigned method;
    uint64_t id;
    struct vi_id peer;
    unsigned tries;
    vi_time again;
    call_done *done;
    void *done_arg;
    struct body *body; /* the long question, and then the long answer; or NULL */
    size_t len;
    uint8_t datagram[DATAGRAM_MAX];
};

struct calls {
    struct call_hooks hooks;
    struct vi_rng *rng;
    LIST_HEAD(, body) bodies;
    struct open_call open[CALLS_MAX];
};

size_t call_size_max(unsigned method)
{
    switch (method) {
    case CALL_TRIAL:
    case CALL_PRIMARIES:
    case CALL_REMOTE: return CALL_LONG_MAX;
    default: return CALL_BODY_MAX;
    }
}

static void send_message(struct calls *c, const struct vi_id *peer, const struct message *m)
{
    uint8_t datagram[DATAGRAM_MAX];

    c->hooks.send(c->hooks.arg, peer, datagram,
                  codec_encode_fitting(&message_codec, m, datagram, sizeof datagram));
}

/* ---- long bodies ---- */

static unsigned count_parts(const struct message *head)
{
    return (head->size + PART - 1) / PART;
}

static size_t size_of_part(const struct body *b, unsigned number)
{
    return vi_lesser(b->head.size - (size_t)number * PART, PART);
}

static bool may_hold(const struct calls *c, const struct vi_id *peer, bool is_member, size_t size)
{
    size_t for_peer = vi_greater(size, HELD_COST), for_its_sort = for_peer;

    for (const struct body *b = LIST_FIRST(&c->bodies); b; b = LIST_NEXT(b, link)) {
        if (b->call || b->is_for_member != is_member)
            continue;

        size_t cost = vi_greater(b->head.size, HELD_COST);
        for_its_sort += cost;
        for_peer += vi_id_equal(&b->peer, peer) ? cost : 0;
    }
    if (is_member)
        return for_peer <= CALL_HELD_FOR_MEMBER && for_its_sort <= CALL_HELD_FOR_MEMBERS;
    return for_peer <= CALL_HELD_FOR_FOREIGNER && for_its_sort <= CALL_HELD_FOR_FOREIGNERS;
}

/* Copies the bytes that the message has. NULL: there is no room. */
static struct body *body_new(struct calls *c, vi_time now, const struct vi_id *peer,
                             const struct message *m, struct open_call *call)
{
    bool is_member = c->hooks.is_member && c->hooks.is_member(c->hooks.arg, peer);
    bool has_room = call || may_hold(c, peer, is_member, m->size);
    struct body *b = has_room ? calloc(1, sizeof *b + m->size + count_parts(m)) : NULL;
    if (!b)
        return NULL;

    *b = (struct body){.peer = *peer,
                       .head = *m,
                       .call = call,
                       .is_for_member = is_member,
                       .used = now,
                       .until = now + CALL_LONGEST,
                       .again = VI_NEVER};
    b->head.body = memcpy(b->bytes, m->body, m->len);
    b->head.len = PART;
    LIST_INSERT_HEAD(&c->bodies, b, link);
    return b;
}

static void body_free(struct body *b)
{
    if (b) {
        LIST_REMOVE(b, link);
        free(b);
    }
}

static struct body *find_ticket(const struct calls *c, const struct vi_id *peer, uint64_t ticket)
{
    struct body *b = LIST_FIRST(&c->bodies);

    while (b && (b->head.ticket != ticket || !vi_id_equal(&b->peer, peer)))
        b = LIST_NEXT(b, link);
    return b;
}

/* The long question or answer of another host's call. */
static struct body *find_held(const struct calls *c, const struct vi_id *asker, uint64_t id)
{
    struct body *b = LIST_FIRST(&c->bodies);

    while (b && (b->call || b->head.id != id || !vi_id_equal(&b->peer, asker)))
        b = LIST_NEXT(b, link);
    return b;
}

/* Keeps the body of a message that is too long for a datagram, until it is fetched. */
static struct body *offer_body(struct calls *c, vi_time now, const struct vi_id *peer,
                               struct message m, struct open_call *call)
{
    m.size = (uint32_t)m.len;
    m.ticket = vi_rng_u64(c->rng);
    return body_new(c, now, peer, &m, call);
}

static void send_batch(struct calls *c, vi_time now, struct body *b, const struct message *fetch)
{
    unsigned first = (unsigned)fetch->what, sent = 0;

    b->used = now;
    if (b->call && now < b->until) { /* the question needn't be repeated while it is fetched */
        b->call->tries = 1;
        b->call->again = now + CALL_RETRY;
    }

    for (unsigned i = first; i - first < fetch->len && i < count_parts(&b->head); i++)
        if (!fetch->body[i - first] && sent++ < BATCH_MOST)
            send_message(c, &b->peer,
                         &(struct message){FETCHED, b->head.ticket, i, b->bytes + (size_t)i * PART,
                                           .len = size_of_part(b, i)});
}

static unsigned size_of_batch(const struct calls *c)
{
    unsigned arriving = 0;

    for (const struct body *b = LIST_FIRST(&c->bodies); b; b = LIST_NEXT(b, link))
        arriving += b->missing > 0;
    VI_ASSERT(arriving > 0);
    return (unsigned)vi_greater(BATCH_MOST / arriving, BATCH_LEAST);
}

/* Asks for the missing parts from `first` to the last of the batch. */
static void send_fetch(struct calls *c, vi_time now, struct body *b, unsigned first)
{
    b->again = now + b->wait;
    send_message(c, &b->peer,
                 &(struct message){FETCH, b->head.ticket, first, b->has + first,
                                   .len = b->batch.last + 1 - first});
}

/* Asks for the first parts that are missing. */
static void fetch_batch(struct calls *c, vi_time now, struct body *b)
{
    unsigned first = 0, most = (unsigned)vi_lesser(size_of_batch(c), b->window);

    VI_ASSERT(b->missing > 0);
    while (b->has[first])
        first++;

    memset(&b->batch, 0, sizeof b->batch);
    b->batch.asked = now;
    for (unsigned i = first; b->batch.size < most && i < count_parts(&b->head) && i - first < PART;
         i++)
        if (!b->has[i]) {
            b->batch.last = i;
            b->batch.size++;
        }
    send_fetch(c, now, b, first);
}

static void probe_tail(struct calls *c, vi_time now, struct body *b)
{
    VI_ASSERT(!b->has[b->batch.last]);
    b->batch.was_probed = true;
    b->wait = vi_earlier(2 * b->wait, CALL_RETRY);
    send_fetch(c, now, b, b->batch.last);
}

/* A queue that overflows drops the end of a batch. Losses in the middle are taken for chance. */
static void adapt_window(struct body *b)
{
    bool has_overflowed = b->batch.was_probed && b->batch.arrived < b->batch.size;
    uint64_t window = has_overflowed ? vi_greater(b->batch.arrived - 1, b->batch.size / 2)
                                     : b->window + b->window / 8 + 1;

    b->window = (unsigned)vi_lesser(vi_greater(window, BATCH_LEAST), BATCH_MOST);
}

/* NULL: there is no room. */
static struct body *fetch_body(struct calls *c, vi_time now, const struct vi_id *peer,
                               const struct message *head, struct open_call *call)
{
    struct body *b = body_new(c, now, peer, head, call);
    if (!b)
        return NULL;

    b->has = b->bytes + head->size;
    b->has[0] = true;
    b->missing = count_parts(head) - 1;
    b->window = BATCH_MOST;
    b->wait = CALL_RETRY;
    fetch_batch(c, now, b);
    return b;
}

/* Returns whether this part has made the body whole. */
static bool take_part(struct calls *c, vi_time now, struct body *b, const struct message *m)
{
    unsigned number = (unsigned)m->what;
    if (number >= count_parts(&b->head) || b->has[number] || m->len != size_of_part(b, number))
        return false;

    memcpy(b->bytes + (size_t)number * PART, m->body, m->len);
    b->has[number] = true;
    b->missing--;
    b->used = now;
    if (b->batch.arrived++ == 0)
        b->wait = vi_earlier(2 * (now - b->batch.asked) + WAIT_LEAST, CALL_RETRY);
    b->again = b->missing ? now + b->wait : VI_NEVER;

    /* What came before the batch's last part and is still missing has probably been lost. */
    if (b->missing && number == b->batch.last) {
        adapt_window(b);
        fetch_batch(c, now, b);
    }
    return !b->missing;
}

/* ---- asking ---- */

int calls_ask(struct calls *c, vi_time now, const struct vi_id *peer, unsigned method,
              const uint8_t *body, size_t len, call_done *done, void *done_arg)
{
    struct open_call *o = c->open;
    if (len > call_size_max(method))
        return VI_EINVAL;
    if (calls_full(c))
        return VI_EFULL;

    while (o->used)
        o++;
    const struct message m = {QUESTION, vi_rng_u64(c->rng), method, body, .len = len};
    struct body *b = len > PART ? offer_body(c, now, peer, m, o) : NULL;
    if (len > PART && !b)
        return VI_ENOMEM;

    *o = (struct open_call){.used = true,
                            .method = method,
                            .id = m.id,
                            .peer = *peer,
                            .tries = 1,
                            .again = now + CALL_RETRY,
                            .done = done,
                            .done_arg = done_arg,
                            .body = b};
    o->len = codec_encode_fitting(&message_codec, b ? &b->head : &m, o->datagram, DATAGRAM_MAX);
    c->hooks.send(c->hooks.arg, peer, o->datagram, o->len);
    return 0;
}

bool calls_full(const struct calls *c)
{
    for (unsigned i = 0; i < CALLS_MAX; i++)
        if (!c->open[i].used)
            return false;
    return true;
}

void calls_tell(struct calls *c, const struct vi_id *peer, unsigned method, const uint8_t *body,
                size_t len)
{
    if (len <= CALL_BODY_MAX)
        send_message(c, peer,
                     &(struct message){QUESTION, vi_rng_u64(c->rng), method, body, .len = len});
}

static void end_call(struct open_call *o, int err, const uint8_t *answer, size_t len)
{
    struct body *b = o->body; /* the callback may use `o` for its next question */

    o->used = false;
    if (o->done)
        o->done(o->done_arg, err, answer, len);
    body_free(b);
}

static void fail_call(struct open_call *o, int err)
{
    end_call(o, err, (const uint8_t *)"", 0);
}

static void take_answer(struct calls *c, vi_time now, const struct vi_id *from,
                        const struct message *m)
{
    struct open_call *o = c->open, *end = c->open + CALLS_MAX;

    while (o < end && !(o->used && o->id == m->id && vi_id_equal(&o->peer, from)))
        o++;
    if (o == end || (o->body && o->body->head.kind == ANSWER))
        return;

    if (!m->size) {
        end_call(o, m->what < 0 ? (int)m->what : 0, m->body, m->len);
    } else if (m->size > call_size_max(o->method)) {
        fail_call(o, VI_EPROTO);
    } else {
        body_free(o->body);
        o->again = VI_NEVER;
        if (!(o->body = fetch_body(c, now, from, m, o)))
            fail_call(o, VI_ENOMEM);
    }
}

/* ---- answering ---- */

static void send_answer(struct calls *c, vi_time now, const struct vi_id *to, uint64_t id,
                        int result, const uint8_t *bytes)
{
    const struct message m = {ANSWER, id, result < 0 ? result : 0, bytes,
                              .len = result < 0 ? 0 : (size_t)result};
    const struct body *b;

    if (m.len <= PART)
        send_message(c, to, &m);
    else if ((b = offer_body(c, now, to, m, NULL)))
        send_message(c, to, &b->head);
}

/* held: has the question if that is long; else NULL. */
static void answer_question(struct calls *c, vi_time now, struct vi_id from, struct message q,
                            struct body *held)
{
    unsigned method = (unsigned)q.what;
    uint8_t *out = malloc(call_size_max(method));
    int n = out ? c->hooks.answer(c->hooks.arg, &from, method, q.body, held ? q.size : q.len, out)
                : CALL_LATER;

    if (n != CALL_LATER) {
        VI_ASSERT(n <= (int)call_size_max(method));
        body_free(held);
        send_answer(c, now, &from, q.id, n, out);
    }
    free(out);
}

static void take_question(struct calls *c, vi_time now, const struct vi_id *from,
                          const struct message *m)
{
    struct body *held = find_held(c, from, m->id);

    if (held)
        held->used = now;
    if (held && held->head.kind == ANSWER)
        send_message(c, from, &held->head);
    else if (held && !held->missing)
        answer_question(c, now, *from, held->head, held);
    else if (!held && !m->size)
        answer_question(c, now, *from, *m, NULL);
    else if (!held && m->size > call_size_max((unsigned)m->what))
        send_answer(c, now, from, m->id, VI_EUNSUPPORTED, NULL);
    else if (!held)
        (void)fetch_body(c, now, from, m, NULL); /* without room, the question comes again */
}

/* ---- events ---- */

static void use_whole_body(struct calls *c, vi_time now, struct body *b)
{
    if (!b->call) {
        answer_question(c, now, b->peer, b->head, b);
        return;
    }

    send_message(c, &b->peer, &(struct message){FETCH, .id = b->head.ticket});
    end_call(b->call, 0, b->bytes, b->head.size);
}

static bool is_well_formed(const struct message *m)
{
    bool is_head = m->kind <= ANSWER && m->size > PART && m->len == PART && m->what >= 0;
    return m->size ? is_head : m->what >= 0 || m->kind == ANSWER;
}

void calls_message(struct calls *c, vi_time now, const struct vi_id *from, const uint8_t *data,
                   size_t len)
{
    struct message m;
    if (decode_as(message, &m, data, len) || !is_well_formed(&m))
        return;

    struct body *b = m.kind >= FETCH ? find_ticket(c, from, m.id) : NULL;
    if (m.kind == QUESTION)
        take_question(c, now, from, &m);
    else if (m.kind == ANSWER)
        take_answer(c, now, from, &m);
    else if (m.kind == FETCH && b && !b->has && m.len)
        send_batch(c, now, b, &m);
    else if (m.kind == FETCH && b && !b->has && !b->call)
        body_free(b);
    else if (m.kind == FETCHED && b && b->has && now < b->until && take_part(c, now, b, &m))
        use_whole_body(c, now, b);
}

static void tick_call(struct calls *c, vi_time now, struct open_call *o)
{
    bool is_stale_order = o->method == CALL_REMOTE && now - o->again > ORDER_STALE;
    if (o->tries >= CALL_TRIES || is_stale_order) {
        fail_call(o, VI_ETIMEDOUT);
        return;
    }

    o->tries++;
    o->again = now + CALL_RETRY;
    c->hooks.send(c->hooks.arg, &o->peer, o->datagram, o->len);
}

/* This host's own question lasts as long as its call. */
static vi_time end_of_body(const struct body *b)
{
    if (b->call && !b->has)
        return VI_NEVER;
    return b->used + HELD_IDLE < b->until ? b->used + HELD_IDLE : b->until;
}

void calls_tick(struct calls *c, vi_time now)
{
    for (struct open_call *o = c->open; o < c->open + CALLS_MAX; o++)
        if (o->used && o->again <= now)
            tick_call(c, now, o);

    for (struct body *b = LIST_FIRST(&c->bodies), *next; b; b = next) {
        bool is_silent = b->again <= now && now - b->used >= CALL_TRIES * CALL_RETRY;
        bool is_over = now >= end_of_body(b) || is_silent;

        next = LIST_NEXT(b, link);
        if (is_over && b->call)
            fail_call(b->call, VI_ETIMEDOUT);
        else if (is_over)
            body_free(b);
        else if (b->again <= now)
            probe_tail(c, now, b);
    }
}

vi_time calls_deadline(const struct calls *c)
{
    vi_time t = VI_NEVER;

    for (const struct open_call *o = c->open; o < c->open + CALLS_MAX; o++)
        if (o->used && o->again < t)
            t = o->again;
    for (const struct body *b = LIST_FIRST(&c->bodies); b; b = LIST_NEXT(b, link)) {
        t = b->again < t ? b->again : t;
        t = end_of_body(b) < t ? end_of_body(b) : t;
    }
    return t;
}

struct calls *calls_new(const struct call_hooks *hooks, struct vi_rng *rng)
{
    struct calls *c = calloc(1, sizeof *c);
    if (c) {
        c->hooks = *hooks;
        c->rng = rng;
    }
    return c;
}

void calls_free(struct calls *c)
{
    while (c && !LIST_EMPTY(&c->bodies))
        body_free(LIST_FIRST(&c->bodies));
    free(c);
}

const char *call_failure_text(int err)
{
    return err == VI_EUNSUPPORTED ? CALL_UNKNOWN : "doesn't answer";
}
