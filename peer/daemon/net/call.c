/* Questions between peers. On the wire a question is [0, id, method, body], and its answer is
 * [1, id, err, body]. */
#include "peer/daemon/net/call.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

/* The other host forgets an order that it has carried out, and would do it again. */
#define ORDER_STALE (10 * VI_SEC)

#define WHAT_MOST 1000 /* beyond every method and error code */

enum message_kind { QUESTION, ANSWER };

struct message {
    enum message_kind kind;
    uint64_t id;
    int64_t what; /* a question's method, or an answer's error */
    const uint8_t *body;
    size_t len;
};

/* clang-format off */
static const struct codec message_codec = CODEC(message, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(message, kind, ANSWER),
    F_ANY(message, id),
    F_RANGE(message, what, -WHAT_MOST, WHAT_MOST),
    F_VIEW(message, body, len, CALL_BODY_MAX)));
/* clang-format on */

struct one {
    bool used, is_order;
    uint64_t id;
    struct vi_id peer;
    unsigned tries;
    vi_time again;
    call_done *done;
    void *done_arg;
    size_t len;
    uint8_t bytes[CALL_BODY_MAX + 40];
};

struct calls {
    struct call_hooks hooks;
    struct vi_rng *rng;
    struct one one[CALLS_MAX];
};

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
    free(c);
}

static size_t encode(uint8_t *out, size_t cap, enum message_kind kind, uint64_t id, int64_t what,
                     const uint8_t *body, size_t len)
{
    struct message m = {kind, id, what, body, len};
    int n = encode_as(message, &m, out, cap);
    return n < 0 ? 0 : (size_t)n;
}

int calls_ask(struct calls *c, vi_time now, const struct vi_id *peer, unsigned method,
              const uint8_t *body, size_t len, call_done *done, void *done_arg)
{
    if (len > CALL_BODY_MAX)
        return VI_EINVAL;
    for (unsigned i = 0; i < CALLS_MAX; i++) {
        struct one *o = &c->one[i];
        if (o->used)
            continue;
        o->used = true;
        o->is_order = method == CALL_REMOTE;
        o->id = vi_rng_u64(c->rng);
        o->peer = *peer;
        o->tries = 1;
        o->again = now + CALL_RETRY;
        o->done = done;
        o->done_arg = done_arg;
        o->len = encode(o->bytes, sizeof o->bytes, QUESTION, o->id, method, body, len);
        c->hooks.send(c->hooks.arg, peer, o->bytes, o->len);
        return 0;
    }
    return VI_EFULL;
}

bool calls_full(const struct calls *c)
{
    for (unsigned i = 0; i < CALLS_MAX; i++)
        if (!c->one[i].used)
            return false;
    return true;
}

void calls_tell(struct calls *c, const struct vi_id *peer, unsigned method, const uint8_t *body,
                size_t len)
{
    uint8_t bytes[CALL_BODY_MAX + 40];
    size_t n = len > CALL_BODY_MAX
                   ? 0
                   : encode(bytes, sizeof bytes, QUESTION, vi_rng_u64(c->rng), method, body, len);
    if (n)
        c->hooks.send(c->hooks.arg, peer, bytes, n);
}

static void finish(struct one *o, int err, const uint8_t *body, size_t len)
{
    call_done *done = o->done;
    void *arg = o->done_arg;
    o->used = false;
    done(arg, err, body, len);
}

static void answer(struct calls *c, const struct vi_id *from, uint64_t id, unsigned method,
                   const uint8_t *body, size_t len)
{
    uint8_t out[CALL_BODY_MAX], bytes[CALL_BODY_MAX + 40];
    int n = c->hooks.answer(c->hooks.arg, from, method, body, len, out);
    size_t used;
    if (n == CALL_LATER)
        return;
    used = encode(bytes, sizeof bytes, ANSWER, id, n < 0 ? n : 0, out, n < 0 ? 0 : (size_t)n);
    c->hooks.send(c->hooks.arg, from, bytes, used);
}

void calls_message(struct calls *c, vi_time now, const struct vi_id *from, const uint8_t *data,
                   size_t len)
{
    struct message m;
    (void)now;
    if (decode_as(message, &m, data, len))
        return;

    if (m.kind == QUESTION) {
        if (m.what >= 0)
            answer(c, from, m.id, (unsigned)m.what, m.body, m.len);
        return;
    }
    for (unsigned i = 0; i < CALLS_MAX; i++) {
        struct one *o = &c->one[i];
        if (o->used && o->id == m.id && vi_id_equal(&o->peer, from)) {
            finish(o, m.what < 0 ? (int)m.what : 0, m.body, m.len);
            return;
        }
    }
}

void calls_tick(struct calls *c, vi_time now)
{
    for (unsigned i = 0; i < CALLS_MAX; i++) {
        struct one *o = &c->one[i];
        if (!o->used || o->again > now)
            continue;
        if (o->tries >= CALL_TRIES || (o->is_order && now - o->again > ORDER_STALE)) {
            finish(o, VI_ETIMEDOUT, (const uint8_t *)"", 0);
            continue;
        }
        o->tries++;
        o->again = now + CALL_RETRY;
        c->hooks.send(c->hooks.arg, &o->peer, o->bytes, o->len);
    }
}

vi_time calls_deadline(const struct calls *c)
{
    vi_time t = VI_NEVER;
    for (unsigned i = 0; i < CALLS_MAX; i++)
        if (c->one[i].used && c->one[i].again < t)
            t = c->one[i].again;
    return t;
}

const char *call_failure_text(int err)
{
    return err == VI_EUNSUPPORTED ? CALL_UNKNOWN : "doesn't answer";
}
