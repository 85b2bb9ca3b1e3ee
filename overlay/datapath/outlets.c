/* The sockets of the further source ports, and when a heavy flow may add to what the kernel has
 * queued for its link. See struct outlets, spread.h and shares.h. */
#include <unistd.h>

#include "overlay/datapath/internal.h"
#include "overlay/datapath/udp.h"

#define FRESH (100 * VI_USEC) /* for so long a socket isn't asked again, unless it has sent */
#define IDLE  (100 * VI_MSEC) /* after that, another peer may have it */

/* Consecutive ports divide evenly among the links of a bond, whose hash is an XOR. */
void outlets_open(struct datapath *d)
{
    struct outlets *o = &d->outlets;
    unsigned wanted = d->lanes == DATAPATH_LANES ? d->cfg.ports : 0;
    uint16_t number = 0;

    pthread_mutex_init(&o->lock, NULL);
    while (o->n < wanted && o->n < DATAPATH_PORTS) {
        int fd = udp_open_sender(d->cfg.udp_fd[0], &number);
        if (fd < 0)
            break;
        o->port[++o->n] = (struct source_port){.number = number++, .light = fd};
    }
}

void outlets_close(struct datapath *d)
{
    struct outlets *o = &d->outlets;

    for (unsigned i = 1; i <= o->n; i++) {
        close(o->port[i].light);
        for (unsigned k = 0; k < OUTLET_PEERS && o->port[i].heavy[k].socket; k++)
            close(o->port[i].heavy[k].socket);
    }
    pthread_mutex_destroy(&o->lock);
}

static size_t unsent(struct outlet *x, vi_time now)
{
    if (!x->looked_at || now - x->looked_at >= FRESH) {
        x->unsent = udp_unsent(x->socket);
        x->looked_at = now;
    }
    return x->unsent;
}

static struct outlet *find(struct source_port *p, const struct vi_id *peer)
{
    for (struct outlet *x = p->heavy; x < p->heavy + OUTLET_PEERS && x->socket; x++)
        if (vi_id_equal(&x->peer, peer))
            return x;
    return NULL;
}

/* A third of its buffer stays free for the superframe that is admitted last. */
static bool open_outlet(struct outlet *x, int like)
{
    int fd = udp_open_twin(like), buffer = 0;
    socklen_t size = sizeof buffer;
    if (fd < 0)
        return false;

    (void)getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, &size);
    *x = (struct outlet){.socket = fd, .most = (size_t)buffer * 2 / 3};
    return true;
}

/* Returns NULL if other peers have them all. */
static struct outlet *outlet_for(struct source_port *p, const struct vi_id *peer, vi_time now)
{
    struct outlet *own = find(p, peer);

    for (struct outlet *x = p->heavy; !own && x < p->heavy + OUTLET_PEERS; x++) {
        if (!x->socket && !open_outlet(x, p->light))
            return NULL;
        if (now - x->used_at > IDLE && unsent(x, now) == 0) {
            x->peer = *peer;
            own = x;
        }
    }
    return own;
}

static bool exceeds(struct outlets *o, const struct vi_id *peer, vi_time now, size_t allowance)
{
    size_t sum = 0;

    for (unsigned i = 1; i <= o->n && allowance != SHARES_ANY && sum <= allowance; i++) {
        struct outlet *x = find(&o->port[i], peer);
        sum += x ? unsent(x, now) : 0;
    }
    return sum > allowance;
}

int outlets_admit(struct worker *w, unsigned slot, struct path *p, unsigned port, size_t bytes)
{
    struct outlets *o = &w->d->outlets;
    int socket = -1;

    pthread_mutex_lock(&o->lock);
    struct outlet *x = outlet_for(&o->port[port], &p->peer, w->now);
    size_t allowance = shares_allowance(&o->shares, w->now, slot, &p->sent);

    if (!x) {
        /* What that socket has queued says nothing about this peer, so its flows never wait. */
        struct source_port *shared = &o->port[port];
        socket = shared->heavy[0].socket ? shared->heavy[0].socket : shared->light;
    } else if (unsent(x, w->now) <= x->most && !exceeds(o, &p->peer, w->now, allowance)) {
        socket = x->socket;
        x->used_at = w->now;
        x->looked_at = 0;
    }

    shares_count(&o->shares, w->now, slot, socket < 0 ? 0 : bytes);
    if (socket >= 0)
        recent_add(&p->sent, w->now, bytes);
    pthread_mutex_unlock(&o->lock);
    return socket;
}
