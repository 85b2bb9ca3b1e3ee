/* A message that is longer than a datagram travels in parts. They carry the message's hash, so a
 * repetition fills the gaps that loss has left. */
#include "policy/envmove/internal.h"

#include <stdlib.h>
#include <string.h>

#define OF_ONE_SENDER 2            /* unfinished messages; a further one replaces the older */
#define KEPT_FOR      (5 * VI_SEC) /* so that parts make no message much later than it was */

static void hash_of(struct vi_id *hash, const uint8_t *data, size_t len)
{
    vi_id_hash(hash, "violin environment move: parts", data, len, NULL, 0);
}

static size_t size_of_part(size_t total, unsigned i)
{
    size_t at = (size_t)i * ENVMOVE_PART;
    return at >= total ? 0 : total - at < ENVMOVE_PART ? total - at : ENVMOVE_PART;
}

size_t envmove_part(const uint8_t *data, size_t len, unsigned i, uint8_t out[ENVMOVE_MESSAGE_MAX])
{
    if (!size_of_part(len, i))
        return 0;

    struct envmove_msg m = {.kind = ENVMOVE_MSG_PART,
                            .n = len,
                            .round = i,
                            .part = data + (size_t)i * ENVMOVE_PART,
                            .part_len = size_of_part(len, i)};
    hash_of(&m.move, data, len);
    return (size_t)encode_as(envmove_msg, &m, out, ENVMOVE_MESSAGE_MAX);
}

static struct envmove_partial *place_for(struct envmoves *s, vi_time now, const struct vi_id *from,
                                         const struct envmove_msg *m)
{
    struct envmove_partial *oldest = s->partial, *own = NULL;
    unsigned n_own = 0;

    for (struct envmove_partial *p = s->partial; p < s->partial + ENVMOVE_PARTIALS; p++) {
        if (now - p->since > KEPT_FOR)
            p->have = 0;
        if (oldest->have && (!p->have || p->since < oldest->since))
            oldest = p;
        if (!p->have || !vi_id_equal(&p->from, from))
            continue;

        if (vi_id_equal(&p->hash, &m->move) && p->len == m->n)
            return p;
        if (!n_own++ || p->since < own->since)
            own = p;
    }

    struct envmove_partial *p = n_own >= OF_ONE_SENDER ? own : oldest;
    *p = (struct envmove_partial){*from, m->move, now, .len = m->n,
                                  .data = p->data ? p->data : malloc(ENVMOVE_WHOLE_MAX)};
    return p;
}

const struct envmove_partial *envmove_join(struct envmoves *s, vi_time now,
                                           const struct vi_id *from, const struct envmove_msg *m)
{
    if (m->n > ENVMOVE_WHOLE_MAX || !m->part_len || m->part_len != size_of_part(m->n, m->round))
        return NULL;

    struct envmove_partial *p = place_for(s, now, from, m);
    if (!p->data)
        return NULL;
    memcpy(p->data + (size_t)m->round * ENVMOVE_PART, m->part, m->part_len);
    p->have |= 1U << m->round;
    if (p->have != (1U << (p->len + ENVMOVE_PART - 1) / ENVMOVE_PART) - 1)
        return NULL;

    p->have = 0;
    return p;
}
