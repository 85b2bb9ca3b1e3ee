/* Listens in the place of saved guests. See datapath_set_saved().
 *
 * No host states a saved guest's address, so its frames are flooded, and also come here. */
#include <stdlib.h>
#include <string.h>

#include "overlay/datapath/internal.h"
#include "peer/base/array.h"
#include "peer/base/bytes.h"

#define TCP_FLAGS_AT 13
#define TCP_SYN      0x02
#define TCP_ACK      0x10

/* rpcbind, NFS, slurmctld, slurmd and Prometheus's node exporter */
static const uint16_t housekeeping_ports[] = {111, 2049, 6817, 6818, 9100};

/* ---- the list ---- */

void datapath_set_saved(struct datapath *d, const struct datapath_saved *guests, unsigned n)
{
    struct saved_list *all = &d->saved;
    struct saved_listener *next = n ? calloc(n, sizeof *next) : NULL;
    if (!next && !atomic_load(&all->n))
        return;

    pthread_mutex_lock(&all->lock);
    for (unsigned i = 0; next && i < n; i++)
        next[i].is = guests[i];
    free(all->guest);
    all->guest = next;
    atomic_store(&all->n, next ? n : 0);
    pthread_mutex_unlock(&all->lock);
}

void datapath_collect_called(struct datapath *d, void (*each)(void *arg, const struct vi_id *guest),
                             void *arg)
{
    struct saved_list *all = &d->saved;

    pthread_mutex_lock(&all->lock);
    for (unsigned i = 0; i < atomic_load(&all->n); i++)
        if (all->guest[i].is_called)
            each(arg, &all->guest[i].is.guest);
    pthread_mutex_unlock(&all->lock);
}

/* Finds a guest by its MAC address, or else by its IP address. The caller holds the lock. */
static struct saved_listener *find(struct saved_list *all, const struct vi_id *env,
                                   const uint8_t *mac, const uint8_t *ip)
{
    for (unsigned i = 0; i < atomic_load(&all->n); i++) {
        const struct datapath_saved *g = &all->guest[i].is;
        const bool matches = mac ? !memcmp(g->mac, mac, 6) : !memcmp(g->ip, ip, IP_BYTES);

        if (matches && vi_id_equal(&g->env, env))
            return &all->guest[i];
    }
    return NULL;
}

/* ---- frames ---- */

/* The kernel's NFS and lock servers call back from privileged ports, and no user's program does. */
static bool begins_a_users_connection(const uint8_t *frame, size_t len)
{
    struct vnet_frame layers;

    vnet_layers(&layers, frame, len);
    if (layers.proto != IPPROTO_TCP)
        return false;

    const uint8_t *tcp = frame + layers.l4;
    for (size_t i = 0; i < ARRAY_SIZE(housekeeping_ports); i++)
        if (get_be16(tcp + 2) == housekeeping_ports[i])
            return false;
    return (tcp[TCP_FLAGS_AT] & (TCP_SYN | TCP_ACK)) == TCP_SYN && get_be16(tcp) >= IPPORT_RESERVED;
}

static void note_call(struct worker *w, const struct switch_env_table *t, const uint8_t mac[6])
{
    struct saved_list *all = &w->d->saved;

    pthread_mutex_lock(&all->lock);
    struct saved_listener *g = find(all, &t->env, mac, NULL);
    if (g)
        g->is_called = true;
    pthread_mutex_unlock(&all->lock);
}

static void send_to_asker(struct worker *w, const struct switch_env_table *t,
                          uint8_t reply[FRAME_ANNOUNCEMENT])
{
    const struct switch_mac *asker = switch_table_find(t, reply);
    const struct tap *tap = tap_of(w, &t->env);
    struct vnet_frame layers;

    if (asker && !asker->local) {
        tx_frame(w, t, asker->peer, (struct way){.lane = HEAVY}, 0, reply, FRAME_ANNOUNCEMENT,
                 NULL);
        tx_flush(w);
    } else if (tap) {
        vnet_layers(&layers, reply, FRAME_ANNOUNCEMENT);
        in_write(w, tap, reply, FRAME_ANNOUNCEMENT, &layers);
    }
}

/* Without an answer, the asker would never send the segment that tells whom it calls. The reply
 * isn't sent from the guest's own address, so that no bridge looks for the guest here later. */
static void answer_arp(struct worker *w, const struct switch_env_table *t, const uint8_t *frame,
                       size_t len)
{
    static const uint8_t arp_reply[10] = {8, 6, 0, 1, 8, 0, 6, 4, 0, 2};
    static const uint8_t mapped_ip4[12] = {[10] = 0xff, 0xff};
    struct saved_list *all = &w->d->saved;
    uint8_t reply[FRAME_ANNOUNCEMENT] = {0};
    struct frame_says says;

    frame_says(&says, frame, len);
    if (!says.asks || !says.claim || memcmp(says.asked, mapped_ip4, sizeof mapped_ip4) != 0)
        return;

    pthread_mutex_lock(&all->lock);
    const struct saved_listener *g = find(all, &t->env, NULL, says.asked);
    if (g)
        memcpy(reply + 22, g->is.mac, 6);
    pthread_mutex_unlock(&all->lock);
    if (!g)
        return;

    memcpy(reply, frame + 6, 6);
    memcpy(reply + 6, datapath_stand_in, 6);
    memcpy(reply + 12, arp_reply, sizeof arp_reply);
    memcpy(reply + 28, says.asked + sizeof mapped_ip4, 4);
    memcpy(reply + 32, frame + 6, 6);
    memcpy(reply + 38, says.ip + sizeof mapped_ip4, 4);
    send_to_asker(w, t, reply);
}

void saved_hear(struct worker *w, const struct switch_env_table *t, const uint8_t *frame,
                size_t len)
{
    if (frame_resolves(frame, len))
        answer_arp(w, t, frame, len);
    else if (begins_a_users_connection(frame, len))
        note_call(w, t, frame);
}
