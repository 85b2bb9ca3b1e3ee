/* Keeps the environments' TAPs, and gives each of their queues to a thread. */
#include <linux/if_tun.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "overlay/datapath/internal.h"
#include "peer/base/file.h"

#ifndef TUN_F_USO4 /* since Linux 6.2 */
#define TUN_F_USO4 0x20
#define TUN_F_USO6 0x40
#endif

/* ---- the owner's side ---- */

/* Sets which offloads the TAP uses. If its kernel accepts none, frames pass without. */
static void set_offload(struct tap *t, bool wanted)
{
    unsigned long tcp = TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 | TUN_F_TSO_ECN;
    t->vnet = t->udp = false;
    if (!wanted) {
        /* a previous process may have turned offloads on */
        (void)ioctl(t->fd[0], TUNSETOFFLOAD, 0UL);
        return;
    }
    t->udp = ioctl(t->fd[0], TUNSETOFFLOAD, tcp | TUN_F_USO4 | TUN_F_USO6) == 0;
    t->vnet = t->udp || ioctl(t->fd[0], TUNSETOFFLOAD, tcp) == 0;
}

static bool watch(struct worker *w, int fd, unsigned slot)
{
    struct epoll_event ev = {.events = EPOLLIN, .data.u32 = slot};
    return epoll_ctl(w->epoll, EPOLL_CTL_ADD, fd, &ev) == 0;
}

/* Returns the thread that reads queue q of this TAP. Each queue has one reader, or frames of a flow
 * would be reordered. */
static struct worker *reader_of(struct datapath *d, unsigned slot, unsigned n, unsigned q)
{
    return d->worker[n == 1 ? slot % d->threads : q];
}

static void taps_end(struct datapath *d, void *what)
{
    (void)d;
    free(what);
}

/* Returns a copy to be changed and published, or NULL if there is no memory. */
static struct taps *copy_taps(struct datapath *d)
{
    struct taps *new = calloc(1, sizeof *new), *old = atomic_load(&d->taps);
    if (new &&old)
        *new = *old;
    return new;
}

static void publish(struct datapath *d, struct taps *t)
{
    t = atomic_exchange(&d->taps, t);
    if (t)
        datapath_retire(d, taps_end, t);
}

static unsigned slot_of(const struct taps *t, const struct vi_id *env, bool make)
{
    unsigned free_slot = SWITCH_ENVS;
    for (unsigned i = 0; i < SWITCH_ENVS; i++) {
        if (t->tap[i].n && vi_id_equal(&t->tap[i].env, env))
            return i;
        if (!t->tap[i].n && free_slot == SWITCH_ENVS)
            free_slot = i;
    }
    return make ? free_slot : SWITCH_ENVS;
}

/* Closes a TAP that no thread waits for any more, once none uses it either. */
static void close_tap(struct datapath *d, const struct tap *t)
{
    datapath_synchronize(d);
    for (unsigned i = 0; i < t->n; i++)
        close(t->fd[i]);
}

void datapath_set_tap(struct datapath *d, const struct vi_id *env, int fd, bool vnet)
{
    struct taps *t;
    struct tap old = {.n = 0};
    unsigned slot;
    pthread_mutex_lock(&d->owner);
    t = copy_taps(d);
    slot = t ? slot_of(t, env, fd >= 0) : SWITCH_ENVS;
    if (slot == SWITCH_ENVS) {
        /* there is no memory or no free slot; the switch has the same limit */
        file_close(fd);
        free(t);
        pthread_mutex_unlock(&d->owner);
        return;
    }
    old = t->tap[slot];
    for (unsigned i = 0; i < old.n; i++)
        epoll_ctl(reader_of(d, slot, old.n, i)->epoll, EPOLL_CTL_DEL, old.fd[i], NULL);
    t->tap[slot] = (struct tap){.env = *env, .n = fd >= 0, .fd = {fd}};
    if (fd >= 0)
        set_offload(&t->tap[slot], vnet && !d->cfg.no_vnet);
    publish(d, t);
    if (fd >= 0 && !watch(reader_of(d, slot, 1, 0), fd, slot))
        count(&d->n.tap_errors, 1);
    if (old.n)
        close_tap(d, &old);
    pthread_mutex_unlock(&d->owner);
}

void datapath_add_queue(struct datapath *d, const struct vi_id *env, int fd)
{
    struct taps *t;
    struct tap *tap;
    unsigned slot;
    pthread_mutex_lock(&d->owner);
    t = copy_taps(d);
    slot = t ? slot_of(t, env, false) : SWITCH_ENVS;
    tap = slot < SWITCH_ENVS ? &t->tap[slot] : NULL;
    if (!tap || tap->n >= d->threads) {
        close(fd);
        free(t);
        pthread_mutex_unlock(&d->owner);
        return;
    }
    tap->fd[tap->n++] = fd;
    publish(d, t);
    if (tap->n == 2 && slot % d->threads != 0) {
        /* from now on the first thread reads the first queue */
        epoll_ctl(reader_of(d, slot, 1, 0)->epoll, EPOLL_CTL_DEL, tap->fd[0], NULL);
        datapath_synchronize(d);
        if (!watch(d->worker[0], tap->fd[0], slot))
            count(&d->n.tap_errors, 1);
    }
    if (!watch(d->worker[tap->n - 1], fd, slot))
        count(&d->n.tap_errors, 1);
    pthread_mutex_unlock(&d->owner);
}

void datapath_show(struct datapath *d, const struct vi_id *env, const uint8_t mac[6])
{
    uint8_t frame[FRAME_ANNOUNCEMENT];

    frame_announce(frame, mac);
    datapath_write(d, env, frame);
}

void datapath_write(struct datapath *d, const struct vi_id *env,
                    const uint8_t frame[FRAME_ANNOUNCEMENT])
{
    uint8_t b[DATAPATH_VNET_HDR + FRAME_ANNOUNCEMENT] = {0};
    const struct taps *t;
    unsigned slot;
    memcpy(b + DATAPATH_VNET_HDR, frame, FRAME_ANNOUNCEMENT);
    pthread_mutex_lock(&d->owner);
    t = atomic_load(&d->taps);
    slot = t ? slot_of(t, env, false) : SWITCH_ENVS;
    if (slot < SWITCH_ENVS && write(t->tap[slot].fd[0], b, sizeof b) < 0)
        count(&d->n.tap_errors, 1);
    pthread_mutex_unlock(&d->owner);
}

void taps_free(struct datapath *d)
{
    struct taps *t = atomic_load(&d->taps);
    for (unsigned i = 0; t && i < SWITCH_ENVS; i++)
        for (unsigned q = 0; q < t->tap[i].n; q++)
            close(t->tap[i].fd[q]);
    free(t);
}

/* ---- a thread's side ---- */

int tap_queue(const struct worker *w, const struct tap *t)
{
    return t->fd[t->n == 1 ? 0 : w->index % t->n];
}

const struct tap *tap_of(struct worker *w, const struct vi_id *env)
{
    uint16_t *at = &w->tap_at[env_bucket(env)];
    const struct tap *t = w->taps ? &w->taps->tap[*at] : NULL;
    if (t && t->n && vi_id_equal(&t->env, env))
        return t;
    for (unsigned i = 0; w->taps && i < SWITCH_ENVS; i++)
        if (w->taps->tap[i].n && vi_id_equal(&w->taps->tap[i].env, env)) {
            *at = (uint16_t)i;
            return &w->taps->tap[i];
        }
    return NULL;
}

const struct switch_env_table *tap_table(struct worker *w, const struct vi_id *env)
{
    uint16_t *at = &w->env_at[env_bucket(env)];
    const struct switch_env_table *t = w->table ? w->table->envs[*at] : NULL;
    if (t && vi_id_equal(&t->env, env))
        return t;
    for (unsigned i = 0; w->table && i < SWITCH_ENVS; i++)
        if (w->table->envs[i] && vi_id_equal(&w->table->envs[i]->env, env)) {
            *at = (uint16_t)i;
            return w->table->envs[i];
        }
    return NULL;
}

/* Two environments may have the same addresses. */
uint64_t tap_flow(const struct worker *w, const struct tap *t, const uint8_t *frame, size_t len,
                  const struct vnet_frame *f)
{
    uint64_t env;

    memcpy(&env, t->env.b, sizeof env);
    return flows_key(w->d->seed ^ env, frame, len, f);
}
