/* Collects the items for each host in datagrams, hands out effects, and takes datagrams apart. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/queue.h"
#include "policy/survive/internal.h"

/* Beyond this a message counts as lost, and other effects wait for a later tick. */
#define PENDING_MOST (4 * SURVIVE_REPLICAS)

static struct pending *add(struct survive *s, struct pendings *to, enum survive_effect_kind kind)
{
    struct pending *p = s->n_pending < PENDING_MOST ? calloc(1, sizeof *p) : NULL;

    if (!p) {
        queue_refuse(&s->refused, "protect");
        return NULL;
    }

    p->fx.kind = kind;
    TAILQ_INSERT_TAIL(to, p, link);
    s->n_pending++;
    return p;
}

static void drop(struct survive *s, struct pending *p)
{
    s->n_pending--;
    free(p);
}

struct survive_effect *outbox_effect(struct survive *s, enum survive_effect_kind kind)
{
    struct pending *p = add(s, &s->effects, kind);
    return p ? &p->fx : NULL;
}

bool survive_effect(struct survive *s, struct survive_effect *out)
{
    struct pending *p = TAILQ_FIRST(&s->effects);

    if (!p)
        return false;
    *out = p->fx;
    TAILQ_REMOVE(&s->effects, p, link);
    drop(s, p);
    return true;
}

static struct pending *datagram_for(struct survive *s, const struct vi_id *to, bool after_save,
                                    size_t len)
{
    struct pending *p = TAILQ_LAST(&s->outbox, pendings);

    while (p && !(p->after_save == after_save && vi_id_equal(&p->fx.peer, to)))
        p = TAILQ_PREV(p, pendings, link);
    if (p && p->fx.len + len <= sizeof p->fx.data)
        return p;

    p = add(s, &s->outbox, SURVIVE_FX_SEND);
    if (!p)
        return NULL;

    p->after_save = after_save;
    p->fx.peer = *to;
    p->fx.data[p->fx.len++] = SURVIVE_VERSION;
    return p;
}

void outbox_put(struct survive *s, const struct vi_id *to, const struct survive_item *item,
                bool after_save)
{
    uint8_t bytes[SURVIVE_ITEM_MAX];
    struct vi_writer w;
    struct pending *p;

    vi_writer_init(&w, bytes, sizeof bytes);
    survive_item_write(&w, item);
    p = w.err ? NULL : datagram_for(s, to, after_save, w.len);
    if (!p)
        return;

    memcpy(p->fx.data + p->fx.len, bytes, w.len);
    p->fx.len += w.len;
}

void outbox_flush(struct survive *s, bool saved)
{
    struct pendings ready = TAILQ_HEAD_INITIALIZER(ready);
    struct pending *p;

    TAILQ_CONCAT(&ready, &s->outbox, link); /* this host's own answers wait for the next save */
    while ((p = TAILQ_FIRST(&ready))) {
        TAILQ_REMOVE(&ready, p, link);
        if (p->after_save && !saved) {
            drop(s, p);
        } else if (is_self(s, &p->fx.peer)) {
            (void)outbox_deliver(s, &s->cfg.self, p->fx.data, p->fx.len);
            drop(s, p);
        } else {
            TAILQ_INSERT_TAIL(&s->effects, p, link);
        }
    }
}

static void deliver_item(struct survive *s, const struct vi_id *from,
                         const struct survive_item *item)
{
    switch (item->kind) {
    case ITEM_HELLO:
    case ITEM_HERE: voters_greeted(s, from, item); break;
    case ITEM_PEEK:
    case ITEM_PREPARE:
    case ITEM_WRITE: witness_asked(s, from, item); break;
    case ITEM_ANSWER: register_answered(s, from, item); break;
    case ITEM_JOIN:
    case ITEM_TARGET: taker_invited(s, from, item); break;
    case ITEM_JOINED: invitation_answered(s, from, item); break;
    default: break;
    }
}

int outbox_deliver(struct survive *s, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct survive_item item;
    struct vi_reader r;

    if (!len || len > SURVIVE_MESSAGE_MAX || data[0] != SURVIVE_VERSION)
        return VI_EPROTO;

    wake_at(s, s->now);
    vi_reader_init(&r, data + 1, len - 1);
    while (r.p < r.end) {
        survive_item_read(&r, &item);
        if (r.err)
            return VI_EPROTO;
        deliver_item(s, from, &item);
    }
    return 0;
}
