#include "overlay/bulk/outbox.h"

#include "overlay/pack/spares.h"

#include <stdlib.h>
#include <string.h>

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

size_t outbox_take(struct outbox *b, uint8_t *into, size_t most)
{
    size_t n = 0;

    while (b->sending && n < most) {
        size_t at = (size_t)(b->sent - b->sending_at), left = b->sending->len - at,
               part = left < most - n ? left : most - n;

        memcpy(into + n, b->sending->bytes + at, part);
        n += part;
        b->sent += part;
        if (part == left) {
            b->sending = b->sending->next;
            b->sending_at = b->sent;
        }
    }
    return n;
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
