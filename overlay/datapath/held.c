/* See held.h. */
#include "overlay/datapath/held.h"

#include <stdlib.h>
#include <string.h>

static size_t memory_of(const struct held_frame *f)
{
    return sizeof *f + f->len;
}

static bool has_room(const struct held *h, const struct held_frame *f)
{
    size_t own = h->bytes + memory_of(f), all = *h->host_bytes + memory_of(f);
    bool is_scarce = own > HELD_BYTES / 2 || all > HELD_HOST_BYTES / 2;

    if (own > HELD_BYTES || all > HELD_HOST_BYTES)
        return false;
    return !is_scarce || h->flow_bytes[f->flow % HELD_FLOWS] < HELD_FLOW_BYTES;
}

struct held_frame *held_add(struct held *h, const struct held_frame *about, const uint8_t *frame)
{
    struct held_list *list = about->passed_on ? &h->passed_on : &h->direct;
    struct held_frame *f = has_room(h, about) ? malloc(memory_of(about)) : NULL;
    if (!f)
        return NULL;

    *f = *about;
    f->next = NULL;
    memcpy(f->bytes, frame, f->len);
    *(list->first ? &list->last->next : &list->first) = f;
    list->last = f;

    h->bytes += memory_of(f);
    *h->host_bytes += memory_of(f);
    h->flow_bytes[f->flow % HELD_FLOWS] += (uint32_t)memory_of(f);
    return f;
}

static struct held_frame *take_from(struct held *h, struct held_list *list)
{
    struct held_frame *f = list->first;
    if (!f)
        return NULL;

    list->first = f->next;
    h->bytes -= memory_of(f);
    *h->host_bytes -= memory_of(f);
    h->flow_bytes[f->flow % HELD_FLOWS] -= (uint32_t)memory_of(f);
    return f;
}

struct held_frame *held_take(struct held *h)
{
    return take_from(h, h->passed_on.first ? &h->passed_on : &h->direct);
}

static unsigned expire_in(struct held *h, struct held_list *list, vi_time now)
{
    unsigned dropped = 0;

    for (; list->first && now - list->first->at > HELD_AGE; dropped++)
        free(take_from(h, list));
    return dropped;
}

unsigned held_expire(struct held *h, vi_time now)
{
    return expire_in(h, &h->passed_on, now) + expire_in(h, &h->direct, now);
}
