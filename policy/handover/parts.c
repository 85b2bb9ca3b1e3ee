/* At the destination: puts an offer together that comes in parts.
 *
 * Parts may be lost, and come twice or in any order. The source repeats all of them, and they add
 * up. Nothing is promised or written before the last one is there, so an offer that is forgotten
 * half way is like one that was lost. */
#include <string.h>

#include "policy/handover/internal.h"

_Static_assert(OFFER_PARTS_MAX < 32, "struct gathering has one bit for each part");

static bool is_live(const struct gathering *g, vi_time now)
{
    return g->missing && now - g->since <= OFFER_FOR;
}

static struct gathering *find(struct handovers *s, vi_time now, const struct vi_id *from,
                              const struct vi_id *id)
{
    for (unsigned i = 0; i < GATHERINGS; i++) {
        struct gathering *g = &s->gatherings[i];
        if (is_live(g, now) && vi_id_equal(&g->peer, from) && vi_id_equal(&g->id, id))
            return g;
    }
    return NULL;
}

/* NULL if there is none. No host gets more than half of the places, so that it can't keep all
 * others out. */
static struct gathering *free_place(struct handovers *s, vi_time now, const struct vi_id *from)
{
    struct gathering *found = NULL;
    unsigned has = 0;

    for (unsigned i = 0; i < GATHERINGS; i++) {
        struct gathering *g = &s->gatherings[i];
        if (is_live(g, now))
            has += vi_id_equal(&g->peer, from);
        else if (!found)
            found = g;
    }
    return has < GATHERINGS / 2 ? found : NULL;
}

static struct gathering *begin(struct handovers *s, vi_time now, const struct vi_id *from,
                               const struct message *m)
{
    struct gathering *g = free_place(s, now, from);
    if (!g)
        return NULL;

    g->id = m->id;
    g->peer = *from;
    g->since = now;
    g->len = m->whole_len;
    g->missing = (UINT32_C(1) << handover_parts_of(g->len)) - 1;
    return g;
}

bool handover_gather(struct handovers *s, vi_time now, const struct vi_id *from, struct message *m)
{
    struct gathering *g = find(s, now, from, &m->id);
    if (!g)
        g = begin(s, now, from, m);
    if (!g || g->len != m->whole_len)
        return false;

    memcpy(g->bytes + (size_t)m->part * OFFER_PART, m->piece, m->piece_len);
    g->missing &= ~(UINT32_C(1) << m->part);
    handover_fault(s, "handover.part.arrived");
    return !g->missing && handover_offer_decode(m, &g->id, g->bytes, g->len) == 0;
}
