/* Peers that are reached through a relay. The mesh has the session with the relay, so encrypted
 * packets are left for the owner to pass on. Packets that come through a relay go to the thread
 * that has their replay window. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/internal.h"

/* ---- out ---- */

static bool keep(struct datapath *d, uint32_t local, const uint8_t *p, size_t len)
{
    struct via_packet *v;
    bool first = false, kept = false;
    pthread_mutex_lock(&d->mail);
    if (!d->relayed)
        d->relayed = calloc(DATAPATH_RELAYED, sizeof *d->relayed);
    if (d->relayed && d->n_relayed < DATAPATH_RELAYED) {
        first = d->n_relayed == 0;
        v = &d->relayed[d->n_relayed++];
        v->local = local;
        v->len = len;
        memcpy(v->bytes, p, len);
        kept = true;
    }
    pthread_mutex_unlock(&d->mail);
    if (first)
        d->cfg.wake(d->cfg.arg);
    return kept;
}

int via_send(struct worker *w, const struct route *r, const uint8_t *datagram, size_t len)
{
    if (len > VIA_MOST)
        return EMSGSIZE;
    if (!keep(w->d, r->s->keys.local, datagram, len)) {
        count(&w->n.tx_relay_full, 1);
        return ENOBUFS;
    }
    count(&w->n.tx_relayed, 1);
    return 0;
}

void datapath_collect_relayed(struct datapath *d,
                              void (*each)(void *arg, uint32_t local, const uint8_t *data,
                                           size_t len),
                              void *arg)
{
    struct via_packet *list = NULL;
    unsigned n;
    pthread_mutex_lock(&d->mail);
    n = d->n_relayed;
    if (n) { /* the threads continue with a new, empty list */
        list = d->relayed;
        d->relayed = NULL;
        d->n_relayed = 0;
    }
    pthread_mutex_unlock(&d->mail);
    for (unsigned i = 0; i < n; i++)
        each(arg, list[i].local, list[i].bytes, list[i].len);
    free(list);
}

/* ---- in ---- */

static unsigned thread_of(const struct datapath *d, unsigned queue)
{
    return (queue - 1u) % (d->threads * d->lanes) / d->lanes;
}

bool via_is_others(const struct worker *w, unsigned queue)
{
    return w->d->threads > 1 && queue && thread_of(w->d, queue) != w->index;
}

bool via_hand_over(struct datapath *d, const uint8_t *data, size_t len)
{
    struct mesh_header h;
    struct worker *w;
    bool first = false, kept = false;
    if (mesh_header_read(&h, data, len) || h.type != MESH_DATA || h.queue == 0 ||
        len > sizeof w->injected->bytes)
        return false;
    w = d->worker[thread_of(d, h.queue)];
    pthread_mutex_lock(&d->mail);
    if (!w->injected)
        w->injected = calloc(DATAPATH_RELAYED, sizeof *w->injected);
    if (w->injected && w->n_injected < DATAPATH_RELAYED) {
        struct via_packet *v = &w->injected[w->n_injected];
        first = w->n_injected++ == 0;
        v->len = len;
        memcpy(v->bytes, data, len);
        kept = true;
    }
    pthread_mutex_unlock(&d->mail);
    if (first)
        datapath_poke(w);
    return kept;
}

void datapath_inject(struct datapath *d, const uint8_t *data, size_t len)
{
    bool kept = via_hand_over(d, data, len);
    pthread_mutex_lock(&d->owner);
    count(kept ? &d->n.rx_relayed : &d->n.rx_relay_full, 1);
    pthread_mutex_unlock(&d->owner);
}

void via_receive(struct worker *w)
{
    struct via_packet *list;
    unsigned n;
    pthread_mutex_lock(&w->d->mail);
    list = w->injected;
    n = w->n_injected;
    if (n)
        w->injected = NULL;
    w->n_injected = 0;
    pthread_mutex_unlock(&w->d->mail);
    if (!n)
        return;
    for (unsigned i = 0; i < n; i++)
        rx_packet(w, list[i].bytes, list[i].len);
    rx_flush(w); /* frames point into the list until they are written */
    tx_flush(w);
    free(list);
}

void via_free(struct datapath *d)
{
    free(d->relayed);
    d->relayed = NULL;
}
