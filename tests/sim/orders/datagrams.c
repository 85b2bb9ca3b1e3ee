/* UDP between the hosts, which are on one Ethernet with the addresses 10.0.0.0/16. */
#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "overlay/datapath/uplink.h"
#include "peer/base/err.h"
#include "peer/daemon/net/interfaces.h"
#include "tests/sim/orders/orders.h"

#define SHORTEST_DELAY     (VI_MSEC / 10)
#define RESOLVER_GIVES_UP  (30 * VI_SEC) /* a silent name server */
#define LOOKUP_FAILS_AFTER (2 * VI_SEC)
#define WAITING_MOST       512 /* in a socket; further ones are lost */

struct datagram {
    STAILQ_ENTRY(datagram) link;
    struct host *from, *to;
    size_t len;
    uint8_t data[];
};

/* ---- the network ---- */

static struct host *host_with(const struct mesh_addr *a)
{
    for (struct host *h = lab.host; h < lab.host + lab.n_hosts; h++)
        if (a->family == h->at.family && !memcmp(a->ip, h->at.ip, sizeof a->ip))
            return h;
    return NULL;
}

static struct mesh_addr address_of(const struct sockaddr *address, socklen_t size)
{
    struct sockaddr_storage whole = {0};
    struct mesh_addr a;

    memcpy(&whole, address, size);
    netaddr_from_sockaddr(&a, &whole);
    return a;
}

struct host *host_at(const struct sockaddr *address, socklen_t size)
{
    struct mesh_addr a = address_of(address, size);

    return host_with(&a);
}

bool host_hears(const struct host *h, const struct host *from)
{
    return h->has_power && from->has_power && !h->is_deaf_to[from->n];
}

vi_time network_delay(void)
{
    return SHORTEST_DELAY + vi_rng_below(world_rng(lab.world), (uint32_t)lab.longest_delay + 1);
}

/* ---- sending ---- */

static void arrive(void *datagram, struct world *w, uint64_t unused)
{
    struct datagram *d = datagram;
    struct host *h = d->to;

    (void)w, (void)unused;
    if (h->inbox < 0 || h->n_datagrams == WAITING_MOST) {
        free(d);
        return;
    }

    STAILQ_INSERT_TAIL(&h->datagrams, d, link);
    if (h->n_datagrams++)
        return;
    (void)eventfd_write(h->inbox, 1);
    blocking_look();
}

static void send_to_host(struct host *to, const void *data, size_t len)
{
    struct host *from = process_here()->host;
    double loss = lab.loss + from->loss + to->loss;

    if (to == from || !host_hears(to, from) || vi_rng_unit(world_rng(lab.world)) < loss)
        return;

    struct datagram *d = must_have(malloc(sizeof *d + len));
    *d = (struct datagram){.from = from, .to = to, .len = len};
    memcpy(d->data, data, len);
    world_at(lab.world, lab_now() + network_delay(), arrive, d, 0);
}

STAND_IN(int, uplink_send, int fd, const struct mesh_addr *to, const void *data, size_t len)
{
    bool is_broadcast = to->family == 4 && to->ip[2] == 255 && to->ip[3] == 255;
    struct host *one = host_with(to);

    (void)fd;
    for (struct host *h = lab.host; is_broadcast && h < lab.host + lab.n_hosts; h++)
        send_to_host(h, data, len);
    if (one)
        send_to_host(one, data, len);
    return 0;
}

STAND_IN(ssize_t, sendto, int fd, const void *data, size_t len, int flags, __CONST_SOCKADDR_ARG to,
         socklen_t size)
{
    struct mesh_addr a = address_of(to.__sockaddr__, size);

    (void)flags;
    return uplink_send(fd, &a, data, len) ? -1 : (ssize_t)len;
}

/* ---- receiving ---- */

STAND_IN(int, udp_open, struct udp_sockets *s, const char *listen, uint16_t port, unsigned n,
         char *why, size_t cap)
{
    (void)listen, (void)port, (void)why, (void)cap;
    s->control = descriptor_opened(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), DESCRIPTOR_INBOX);
    process_here()->host->inbox = s->control;

    s->first = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    for (s->n = 0; s->n < n; s->n++)
        s->data[s->n] = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return 0;
}

static struct datagram *take(struct host *h)
{
    struct datagram *d = STAILQ_FIRST(&h->datagrams);
    eventfd_t count;

    STAILQ_REMOVE_HEAD(&h->datagrams, link);
    if (!--h->n_datagrams)
        (void)eventfd_read(h->inbox, &count);
    return d;
}

void datagrams_drop(struct host *h)
{
    while (h->n_datagrams)
        free(take(h));
    h->inbox = -1;
}

STAND_IN(ssize_t, recvfrom, int fd, void *data, size_t cap, int flags, __SOCKADDR_ARG from,
         socklen_t *size)
{
    struct host *h = process_here()->host;
    struct sockaddr_storage address;

    (void)flags;
    if (fd != h->inbox || !h->n_datagrams) {
        errno = EAGAIN;
        return -1;
    }

    struct datagram *d = take(h);
    size_t len = d->len < cap ? d->len : cap;
    *size = netaddr_to_sockaddr(&d->from->at, &address);
    memcpy(from.__sockaddr__, &address, *size);
    memcpy(data, d->data, len);
    free(d);
    return (ssize_t)len;
}

STAND_IN(int, recvmmsg, int fd, struct mmsghdr *messages, unsigned most, int flags,
         struct timespec *timeout)
{
    unsigned n = 0;

    (void)timeout;
    for (; n < most; n++) {
        struct msghdr *m = &messages[n].msg_hdr;
        ssize_t len = recvfrom(fd, m->msg_iov->iov_base, m->msg_iov->iov_len, flags,
                               (struct sockaddr *)m->msg_name, &m->msg_namelen);
        if (len < 0)
            break;
        messages[n].msg_len = (unsigned)len;
        m->msg_controllen = 0;
    }
    return n ? (int)n : -1;
}

/* ---- interfaces and names ---- */

STAND_IN(unsigned, interfaces_list, struct interface_address out[INTERFACE_ADDRESSES], bool v6)
{
    struct mesh_addr own = process_here()->host->at;

    (void)v6;
    own.port = 0;
    out[0] = (struct interface_address){
        .addr = own, .broadcast = own, .prefix = 16, .rank = INTERFACE_OUTWARD};
    out[0].broadcast.ip[2] = out[0].broadcast.ip[3] = 255;
    return 1;
}

STAND_IN(int, netaddr_lookup, struct mesh_addr *out, unsigned most, const char *text, char *why,
         size_t cap)
{
    size_t len = strcspn(text, ":");

    (void)most;
    if (mesh_addr_parse(out, text) == 0)
        return 1;
    if (lab.names != NAMES_WORK)
        task_sleep(lab.names == NAMES_SILENT ? RESOLVER_GIVES_UP : LOOKUP_FAILS_AFTER);
    for (const struct host *h = lab.host; lab.names == NAMES_WORK && h < lab.host + lab.n_hosts;
         h++)
        if (strlen(h->name) == len && !memcmp(h->name, text, len)) {
            *out = h->at;
            return 1;
        }
    snprintf(why, cap, "`%.*s` is not found by the name server", (int)len, text);
    return VI_ENOTFOUND;
}
