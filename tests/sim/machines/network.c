/* The network as a machine's daemon sees it: one Ethernet with IPv4 addresses 10.0.0.0/16. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/datapath/uplink.h"
#include "peer/base/err.h"
#include "peer/daemon/net/interfaces.h"
#include "tests/sim/machines/machine.h"

#define SOCKET_ROUTE (SOCKET_FIRST + 9) /* which source address would packets have? */

/* ---- addresses ---- */

bool machine_hears(const struct machine *m, const struct machine *from)
{
    return m->powered && from->powered && m->at.family && from->at.family &&
           !m->all->cut[from->n][m->n];
}

struct machine *machine_at(const struct machines *all, const struct mesh_addr *a)
{
    for (unsigned i = 0; i < all->n; i++) {
        const struct machine *m = &all->m[i];
        if (m->powered && m->at.family && m->at.family == a->family &&
            !memcmp(m->at.ip, a->ip, sizeof a->ip))
            return (struct machine *)m;
    }
    return NULL;
}

static bool is_broadcast(const struct mesh_addr *a)
{
    return a->family == 4 && a->ip[0] == 10 && a->ip[2] == 255 && a->ip[3] == 255;
}

static void send_to(struct machine *m, struct machine *to, const void *data, size_t len)
{
    uint8_t b[sizeof m->at + 2048];
    struct mesh_addr from = m->at;
    if (to == m || !machine_hears(to, m) || len > 2048)
        return;
    from.port = MACHINE_PORT;
    memcpy(b, &from, sizeof from);
    memcpy(b + sizeof from, data, len);
    world_send(m->all->w, m->n, to->n, b, sizeof from + len);
}

/* ---- sockets ---- */

STAND_IN(int, udp_open, struct udp_sockets *s, const char *listen, uint16_t port, unsigned n,
         char *why, size_t cap)
{
    (void)listen, (void)port, (void)why, (void)cap;
    s->control = SOCKET_FIRST;
    s->first = SOCKET_FIRST + 1;
    s->n = n;
    for (unsigned i = 0; i < n; i++)
        s->data[i] = SOCKET_FIRST + 16 + (int)i;
    return 0;
}

STAND_IN(void, udp_close, struct udp_sockets *s)
{
    memset(s, 0, sizeof *s);
}

STAND_IN(ssize_t, sendto, int fd, const void *data, size_t len, int flags,
         const struct sockaddr *to, socklen_t size)
{
    struct process *p;
    struct sockaddr_storage ss = {0};
    struct mesh_addr a;
    struct machine *m;
    if (fd < SOCKET_FIRST)
        return __real_sendto(fd, data, len, flags, to, size);
    p = process_here();
    memcpy(&ss, to, size);
    netaddr_from_sockaddr(&a, &ss);
    if (p->dead)
        return (ssize_t)len;
    if (!p->m->at.family) {
        errno = ENETUNREACH;
        return -1;
    }
    if (is_broadcast(&a))
        for (unsigned i = 0; i < p->m->all->n; i++)
            send_to(p->m, &p->m->all->m[i], data, len);
    else if ((m = machine_at(p->m->all, &a)))
        send_to(p->m, m, data, len);
    return (ssize_t)len;
}

STAND_IN(int, uplink_send, int fd, const struct mesh_addr *to, const void *data, size_t len)
{
    struct sockaddr_storage ss;
    socklen_t size = netaddr_to_sockaddr(to, &ss);
    return __wrap_sendto(fd, data, len, 0, (struct sockaddr *)&ss, size) < 0 ? -1 : 0;
}

static size_t take(struct process *p, void *data, size_t cap, void *from, socklen_t *size)
{
    struct datagram *g = queue_pop(&p->in);
    size_t len = g->len < cap ? g->len : cap;
    struct sockaddr_storage ss;
    *size = netaddr_to_sockaddr(&g->from, &ss);
    memcpy(data, g->data, len);
    memcpy(from, &ss, *size);
    return len;
}

STAND_IN(int, recvmmsg, int fd, struct mmsghdr *m, unsigned most, int flags, struct timespec *t)
{
    struct process *p = process_here();
    unsigned n = 0;
    (void)flags, (void)t;
    while (fd == SOCKET_FIRST && n < most && queue_count(&p->in)) {
        struct msghdr *h = &m[n].msg_hdr;
        m[n].msg_len = (unsigned)take(p, h->msg_iov->iov_base, h->msg_iov->iov_len, h->msg_name,
                                      &h->msg_namelen);
        h->msg_controllen = 0;
        n++;
    }
    errno = EAGAIN;
    return n ? (int)n : -1;
}

STAND_IN(ssize_t, recvfrom, int fd, void *data, size_t cap, int flags, struct sockaddr *from,
         socklen_t *size)
{
    struct process *p = process_here();
    (void)flags;
    if (fd == SOCKET_FIRST && queue_count(&p->in))
        return (ssize_t)take(p, data, cap, from, size);
    errno = EAGAIN;
    return -1;
}

/* Not a STAND_IN, because the C library declares that poll() only writes to `f`. */
__typeof__(poll) __real_poll;
int __wrap_poll(struct pollfd *f, nfds_t n, int ms)
{
    struct process *p;
    if (n != 1 || f->fd < SOCKET_FIRST)
        return __real_poll(f, n, ms);
    p = process_here();
    if (!queue_count(&p->in))
        process_wait(process_now() + ms * VI_MSEC);
    f->revents = queue_count(&p->in) ? POLLIN : 0;
    return queue_count(&p->in) > 0;
}

/* ---- which source address would packets have? ---- */

STAND_IN(int, socket, int family, int type, int protocol)
{
    if (family == AF_INET && (type & 0xf) == SOCK_DGRAM && machines_now->here)
        return SOCKET_ROUTE;
    return __real_socket(family, type, protocol);
}

STAND_IN(int, connect, int fd, const struct sockaddr *to, socklen_t size)
{
    if (fd != SOCKET_ROUTE)
        return __real_connect(fd, to, size);
    errno = ENETUNREACH;
    return machines_now->here->at.family ? 0 : -1;
}

STAND_IN(int, getsockname, int fd, struct sockaddr *out, socklen_t *size)
{
    struct sockaddr_storage ss;
    if (fd != SOCKET_ROUTE)
        return __real_getsockname(fd, out, size);
    *size = netaddr_to_sockaddr(&machines_now->here->at, &ss);
    memcpy(out, &ss, *size);
    return 0;
}

STAND_IN(int, close, int fd)
{
    return fd >= SOCKET_FIRST ? 0 : __real_close(fd);
}

/* ---- interfaces and names ---- */

STAND_IN(unsigned, interfaces_list, struct interface_address out[INTERFACE_ADDRESSES], bool v6)
{
    const struct machine *m = machines_now->here;
    (void)v6;
    if (!m->at.family)
        return 0;
    out[0] = (struct interface_address){
        .addr = m->at, .broadcast = m->at, .prefix = 16, .rank = INTERFACE_OUTWARD};
    out[0].addr.port = 0;
    out[0].broadcast.port = 0;
    out[0].broadcast.ip[2] = out[0].broadcast.ip[3] = 255;
    return 1;
}

STAND_IN(int, gethostname, char *out, size_t cap)
{
    snprintf(out, cap, "%s", machines_now->here ? machines_now->here->name : "nowhere");
    return 0;
}

/* The name server knows each machine's present address, as one that DHCP keeps up to date. */
STAND_IN(int, netaddr_lookup, struct mesh_addr *out, unsigned most, const char *text, char *why,
         size_t cap)
{
    const struct machines *all = machines_now;
    size_t len = strcspn(text, ":");
    (void)most;
    if (mesh_addr_parse(out, text) == 0)
        return 1;
    for (unsigned i = 0; i < all->n && all->names == NAMES_WORK; i++)
        if (strlen(all->m[i].name) == len && !memcmp(all->m[i].name, text, len) &&
            all->m[i].at.family) {
            *out = all->m[i].at;
            out->port = MACHINE_PORT;
            return 1;
        }
    snprintf(why, cap, "`%.*s` is not found by the name server", (int)len, text);
    return VI_ENOTFOUND;
}
