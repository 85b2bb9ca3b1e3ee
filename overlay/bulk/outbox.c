#include "overlay/bulk/outbox.h"

#include "overlay/pack/spares.h"

#include <stdlib.h>

void outbox_add(struct outbox *b, struct pack_message *m)
{
    *(b->first ? &b->last->next : &b->first) = m;
    b->last = m;
    if (!b->sending) {
        b->sending = m;
        b->sending_at = b->added;
    }
    b->added += m->len;
}

const uint8_t *outbox_take(struct outbox *b, size_t most, size_t *len)
{
    const struct pack_message *m = b->sending;
    size_t at = (size_t)(b->sent - b->sending_at), left = m->len - at;

    *len = left < most ? left : most;
    b->sent += *len;
    if (*len == left) {
        b->sending = m->next;
        b->sending_at = b->sent;
    }
    return m->bytes + at;
}

static void drop_first(struct outbox *b)
{
    struct pack_message *m = b->first;

    b->first = m->next;
    b->first_at += m->len;
    b->delivered = m->brings;
    spares_give(m);
}

bool outbox_confirm(struct outbox *b, uint64_t count)
{
    if (count < b->confirmed || count > b->sent)
        return false;
    b->confirmed = count;
    while (b->first && b->first_at + b->first->len <= count)
        drop_first(b);
    return true;
}

void outbox_rewind(struct outbox *b)
{
    b->sent = b->confirmed;
    b->sending = b->first;
    b->sending_at = b->first_at;
}

void outbox_free(struct outbox *b)
{
    while (b->first)
        drop_first(b);
    b->sending = NULL;
}
