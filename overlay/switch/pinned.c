/* Guests that can't migrate.
 *
 * While its host is gone, such an address stays with it for STICKY, and no other host's statement
 * is believed. A transfer that this host has signed moves the address as usual. */
#include <string.h>

#include "overlay/switch/internal.h"

bool switch_sticks(const struct vswitch *s, const struct stated *m)
{
    return m->used && m->gone && m->pinned && s->now - m->gone_at < STICKY;
}

/* Addresses whose time is over make room for others. */
void switch_pinned_tick(const struct vswitch *s, struct senv *e)
{
    for (unsigned i = 0; i < e->n_stated; i++)
        if (e->stated[i].gone && !switch_sticks(s, &e->stated[i]))
            e->stated[i].pinned = false;
}

void switch_say_pinned(struct vswitch *s, const struct senv *e, const struct other *o, bool empty)
{
    struct switch_message m = {SWITCH_MSG_PINNED, .env = e->id};
    for (unsigned i = 0; i < e->n_local && m.n < SWITCH_PINNED; i++)
        if (e->local[i].pinned)
            memcpy(m.pinned[m.n++], e->local[i].mac, 6);
    if (m.n == 0 && !empty)
        return;

    m.counter = ++s->counter;
    switch_send(s, &o->peer, &m);
}

void switch_take_pinned(struct vswitch *s, const struct vi_id *from, const struct switch_message *m)
{
    struct senv *e = switch_env(s, &m->env);
    if (!e || switch_other(e, from) < 0)
        return;

    for (struct stated *known = e->stated; known < e->stated + e->n_stated; known++) {
        if (!known->used || known->gone || !vi_id_equal(&known->peer, from))
            continue;
        known->pinned = false;
        for (unsigned k = 0; k < m->n; k++)
            known->pinned |= !memcmp(known->mac, m->pinned[k], 6);
    }
}
