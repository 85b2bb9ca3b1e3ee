/* See held.h. */
#include "overlay/datapath/held.h"

#include <stdlib.h>
#include <string.h>

static size_t memory_of(const struct held_frame *f)
{
    return sizeof *f + f->len;
}

/* A lone question must not be taken for a flood that happens to have a similar hash. */
static unsigned place_of(const struct held *h, uint64_t flow)
{
    unsigned spare = (unsigned)(flow % HELD_FLOWS);

    for (unsigned i = 0; i < HELD_FLOWS; i++) {
        if (h->place[i].bytes && h->place[i].flow == flow)
            return i;
        if (!h->place[i].bytes && h->place[spare].bytes)
            spare = i;
    }
    return spare;
}

static bool has_room(const struct held *h, const struct held_frame *f, unsigned place)
{
    size_t own = h->bytes + memory_of(f), all = *h->host_bytes + memory_of(f);
    bool is_scarce = own > HELD_BYTES / 2 || all > HELD_HOST_BYTES / 2;

    if (own > HELD_BYTES || all > HELD_HOST_BYTES)
        return false;
    return !is_scarce || h->place[place].bytes < HELD_FLOW_BYTES;
}

struct held_frame *held_add(struct held *h, const struct held_frame *about, const uint8_t *frame)
{
    struct held_list *list = about->passed_on ? &h->passed_on : &h->direct;
    unsigned place = place_of(h, about->flow);
    struct held_frame *f = has_room(h, about, place) ? malloc(memory_of(about)) : NULL;
    if (!f)
        return NULL;

    *f = *about;
    f->next = NULL;
    f->place = place;
    memcpy(f->bytes, frame, f->len);
    *(list->first ? &list->last->next : &list->first) = f;
    list->last = f;

    h->bytes += memory_of(f);
    *h->host_bytes += memory_of(f);
    if (!h->place[place].bytes)
        h->place[place].flow = f->flow;
    h->place[place].bytes += memory_of(f);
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
    h->place[f->place].bytes -= memory_of(f);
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
