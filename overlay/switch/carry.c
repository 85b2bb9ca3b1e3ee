/* Who carries an environment's LAN to the hosts that lack it. See carry.h. */
#include "overlay/switch/carry.h"

#include "peer/base/codec.h"

/* clang-format off */
static const struct codec message_codec = CODEC(carry_message, CARRY_MESSAGE_MAX, F_TUPLE(
    F_RANGE(carry_message, kind, CARRY_LACK, CARRY_ASK),
    F_BYTES(carry_message, env),
    F_ANY(carry_message, term),
    F_BOOL(carry_message, cable)));
/* clang-format on */

int carry_encode(const struct carry_message *m, uint8_t out[CARRY_MESSAGE_MAX], size_t *len)
{
    return codec_encode_len(&message_codec, m, out, CARRY_MESSAGE_MAX, len);
}

int carry_decode(struct carry_message *m, const uint8_t *data, size_t len)
{
    return codec_decode(&message_codec, m, data, len);
}

const struct carry_host *carry_find(const struct carry *c, const struct vi_id *id)
{
    for (unsigned i = 0; i < c->n; i++)
        if (vi_id_equal(&c->host[i].id, id))
            return &c->host[i];
    return NULL;
}

void carry_become(struct carry *c, vi_time now, enum carry_place place, uint64_t term)
{
    c->place = place;
    c->term = place == CARRY_NEAR ? term : 0;
    c->carrier = (struct vi_id){.b = {0}};
    c->changed = true;
    c->next = now;
}

/* The greater, the better it can carry the LAN. 0: not at all. */
static unsigned worth(const struct carry_host *h, vi_time now)
{
    if (!h || h->place != CARRY_NEAR)
        return 0;
    if (now - h->heard >= CARRY_SILENT)
        return 1;
    return h->cable ? 3 : 2;
}

/* The carrier stays unless another host is better, because each change loses some frames. */
static void choose(struct carry *c, vi_time now)
{
    const struct carry_host *had = carry_find(c, &c->carrier), *best = had;
    struct vi_id chosen = {.b = {0}};
    if (c->place != CARRY_FAR)
        return;

    for (unsigned i = 0; i < c->n; i++)
        if (worth(&c->host[i], now) > worth(best, now))
            best = &c->host[i];
    if (worth(best, now))
        chosen = best->id;
    if (vi_id_equal(&chosen, &c->carrier))
        return;

    c->carrier = chosen;
    c->changed = true;
    c->next = now;
}

bool carry_heard(struct carry *c, vi_time now, const struct vi_id *from,
                 const struct carry_message *m)
{
    const struct carry_host *known = carry_find(c, from);
    struct carry_host is = {*from, m->kind == CARRY_HAVE ? CARRY_NEAR : CARRY_FAR, m->term,
                            m->cable, now};
    bool news = !known || known->place != is.place || known->term != is.term;
    if (m->kind == CARRY_ASK)
        return true;
    if (!known && c->n == SWITCH_PEERS)
        return false;

    c->host[known ? (unsigned)(known - c->host) : c->n++] = is;
    c->changed |= news;
    choose(c, now);
    return c->place == CARRY_NEAR ? m->kind == CARRY_LACK : news;
}

bool carry_tick(struct carry *c, vi_time now)
{
    if (now < c->next)
        return false;

    for (unsigned i = c->n; i-- > 0;)
        if (now - c->host[i].heard >= CARRY_FORGET) {
            c->host[i] = c->host[--c->n];
            c->changed = true;
        }
    choose(c, now);
    c->next = now + CARRY_EVERY;
    return c->place == CARRY_FAR;
}

bool carry_say(const struct carry *c, const struct vi_id *to, struct carry_message *m)
{
    const struct carry_host *carrier = vi_id_equal(to, &c->carrier) ? carry_find(c, to) : NULL;
    if (c->place == CARRY_NEAR)
        *m = (struct carry_message){CARRY_HAVE, c->env, c->term, c->cable};
    else
        *m = (struct carry_message){CARRY_LACK, c->env, carrier ? carrier->term : 0, false};
    return c->place != CARRY_UNKNOWN;
}

bool carry_serves(const struct carry *c, const struct carry_host *h)
{
    return c->place == CARRY_NEAR && h && h->place == CARRY_FAR && h->term == c->term;
}

struct switch_event carry_view(const struct carry *c, struct vi_id peers[SWITCH_PEERS])
{
    struct switch_event ev = {.kind = SWITCH_EV_LAN,
                              .env = c->env,
                              .on = c->place != CARRY_FAR,
                              .peer = c->carrier,
                              .peers = peers};
    for (const struct carry_host *h = c->host; h < c->host + c->n; h++)
        if (c->place == CARRY_FAR ? h->place == CARRY_FAR || vi_id_equal(&h->id, &c->carrier)
                                  : carry_serves(c, h))
            peers[ev.n++] = h->id;
    return ev;
}
