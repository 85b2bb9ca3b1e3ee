/* Which IP addresses the guests claim to have.
 *
 * The message goes out with each statement, and when there is a new address. Only the host that
 * states a MAC address may tell its IP addresses, and its newest message counts. */
#include <string.h>

#include "overlay/switch/internal.h"

#define FORGET (20 * 60 * VI_SEC)

static void say_some(struct vswitch *s, const struct senv *e, const struct other *o, unsigned from,
                     unsigned to)
{
    struct switch_message m = {SWITCH_MSG_ADDRESSES, .env = e->id, .counter = ++s->counter};
    for (unsigned i = from; i < to; i++, m.n++) {
        memcpy(m.addresses[m.n].mac, e->local[i].mac, 6);
        memcpy(m.addresses[m.n].ip, e->local[i].says.ip, sizeof e->local[i].says.ip);
        m.addresses[m.n].n = e->local[i].says.n;
    }
    switch_send(s, &o->peer, &m);
}

void switch_say_addresses(struct vswitch *s, const struct senv *e, const struct other *o,
                          bool empty)
{
    for (unsigned from = 0; from < e->n_local; from += ADDRESSES_PER_MSG) {
        unsigned to = from + ADDRESSES_PER_MSG < e->n_local ? from + ADDRESSES_PER_MSG : e->n_local;
        bool any = empty;
        for (unsigned i = from; i < to; i++)
            any |= e->local[i].says.n > 0;
        if (any)
            say_some(s, e, o, from, to);
    }
}

static struct stated *stated_by(struct senv *e, const struct vi_id *peer, const uint8_t mac[6])
{
    for (unsigned i = 0; i < e->n_stated; i++) {
        struct stated *m = &e->stated[i];
        if (m->used && !memcmp(m->mac, mac, 6))
            return !m->gone && vi_id_equal(&m->peer, peer) ? m : NULL;
    }
    return NULL;
}

void switch_take_addresses(struct vswitch *s, const struct vi_id *from,
                           const struct switch_message *m)
{
    struct senv *e = switch_env(s, &m->env);
    if (!e || switch_other(e, from) < 0)
        return;

    for (unsigned i = 0; i < m->n; i++) {
        struct stated *known = stated_by(e, from, m->addresses[i].mac);
        unsigned n = m->addresses[i].n;
        if (!known || m->counter <= known->says.counter)
            continue;
        known->says.counter = m->counter;
        if (known->says.n == n && !memcmp(known->says.ip, m->addresses[i].ip, n * IP_BYTES))
            continue;

        known->says.n = n;
        memcpy(known->says.ip, m->addresses[i].ip, n * IP_BYTES);
        /* the table is published at the next tick, because many addresses may be new at once */
        e->addresses_new = true;
    }
}

/* Finds a place for one more address: a free one, or that of the address claimed longest ago. */
static unsigned place_for(struct says *says)
{
    unsigned oldest = 0;
    if (says->n < SWITCH_MAC_IPS)
        return says->n++;
    for (unsigned i = 1; i < says->n; i++)
        if (says->at[i] < says->at[oldest])
            oldest = i;
    return oldest;
}

void switch_address(struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    struct senv *e = switch_env(s, &ev->env);
    for (unsigned i = 0; e && i < e->n_local; i++) {
        struct says *says = &e->local[i].says;
        unsigned at = 0;
        if (memcmp(e->local[i].mac, ev->mac, 6) != 0)
            continue;
        while (at < says->n && memcmp(says->ip[at], ev->ip, IP_BYTES) != 0)
            at++;
        if (at == says->n) {
            at = place_for(says);
            memcpy(says->ip[at], ev->ip, IP_BYTES);
            e->addresses_new = e->addresses_tell = true;
        }
        says->at[at] = now;
        return;
    }
}

void switch_addresses_tick(struct vswitch *s, vi_time now, struct senv *e)
{
    for (unsigned i = 0; i < e->n_local; i++) {
        struct says *says = &e->local[i].says;
        for (unsigned k = 0; k < says->n;) {
            if (now - says->at[k] < FORGET) {
                k++;
                continue;
            }
            says->n--;
            memcpy(says->ip[k], says->ip[says->n], IP_BYTES);
            says->at[k] = says->at[says->n];
            e->addresses_new = e->addresses_tell = true;
        }
    }
    for (unsigned k = 0; e->addresses_tell && k < e->n_others; k++) {
        switch_say_addresses(s, e, &e->others[k], true);
        e->others[k].refreshes = REFRESHES; /* nobody acknowledges this message */
    }
    if (e->addresses_new)
        switch_changed(s, e);
    e->addresses_new = e->addresses_tell = false;
}

void switch_addresses_here(struct says *says, vi_time now)
{
    for (unsigned i = 0; i < says->n; i++)
        says->at[i] = now;
}
