/* TCP between the hosts. Each end has a Unix socket, and two tasks of the lab carry the bytes
 * between them, as late as the network makes them. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/sim/orders/orders.h"

#define RETRANSMIT_EVERY (200 * VI_MSEC)
#define GIVES_UP_AFTER   (2 * VI_MIN) /* as Linux does with Violin's keepalive */
#define WINDOW           (256 << 10)

struct end {
    struct connection *connection;
    struct host *host; /* NULL: nobody has the address */
    unsigned boots;    /* of that, when the connection was made */
    int fd;            /* the lab's socket to the host's */
};

struct connection {
    struct end end[2]; /* the one that has connected is first */
    unsigned carriers;
};

/* In the abstract namespace, which is the lab's own. */
static struct sockaddr_un listener_of(const struct host *h)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};

    snprintf(a.sun_path + 1, sizeof a.sun_path - 1, "%s", h->name);
    return a;
}

/* ---- carrying ---- */

/* False: TCP gives up, or a host that has booted meanwhile resets the connection. */
static bool cross(const struct end *from, const struct end *to)
{
    vi_time until = lab_now() + GIVES_UP_AFTER;

    while (!to->host || !host_hears(to->host, from->host) || !host_hears(from->host, to->host)) {
        if (lab_now() >= until)
            return false;
        task_sleep(RETRANSMIT_EVERY);
    }
    task_sleep(network_delay());
    return from->host->boots == from->boots && to->host->boots == to->boots;
}

static void release(struct connection *c)
{
    if (--c->carriers)
        return;

    close(c->end[0].fd);
    close(c->end[1].fd);
    free(c);
}

static void *carry(void *end)
{
    const struct end *from = end;
    struct connection *c = from->connection;
    const struct end *to = &c->end[from == c->end];
    uint8_t bytes[WINDOW];
    ssize_t n;
    bool is_whole;

    do {
        n = recv(from->fd, bytes, sizeof bytes, 0);
        is_whole = cross(from, to) && n >= 0 && (!n || send(to->fd, bytes, (size_t)n, 0) == n);
    } while (is_whole && n);

    shutdown(to->fd, is_whole ? SHUT_WR : SHUT_RDWR);
    if (!is_whole)
        shutdown(from->fd, SHUT_RDWR);
    release(c);
    return NULL;
}

static void *shake_hands(void *connection)
{
    struct connection *c = connection;
    struct end *server = &c->end[1];

    server->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (cross(&c->end[0], server)) {
        struct sockaddr_un a = listener_of(server->host);

        if (!connect(server->fd, (struct sockaddr *)&a, sizeof a)) {
            c->carriers++;
            (void)task_begin(&lab.self, carry, server);
            return carry(&c->end[0]);
        }
    }
    release(c);
    return NULL;
}

/* It succeeds at once. A host that can't be reached is silent, and one that refuses hangs up. */
static int connect_to_host(int fd, struct host *to)
{
    struct host *own = process_here()->host;
    struct connection *c = zeroed(1, sizeof *c);
    int pair[2], flags = fcntl(fd, F_GETFL);

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) ||
        dup3(pair[0], fd, O_CLOEXEC) < 0 || fcntl(fd, F_SETFL, flags))
        abort();
    close(pair[0]);
    descriptor_give(pair[1], &lab.self);

    c->end[0] = (struct end){c, own, own->boots, pair[1]};
    c->end[1] = (struct end){c, to, to ? to->boots : 0, -1};
    c->carriers = 1;
    (void)task_begin(&lab.self, shake_hands, c);
    return 0;
}

/* ---- sockets ---- */

STAND_IN(int, socket, int family, int type, int protocol)
{
    bool is_stream = (type & ~(SOCK_CLOEXEC | SOCK_NONBLOCK)) == SOCK_STREAM;

    if (family == AF_UNIX)
        return descriptor_opened(__real_socket(family, type, protocol), DESCRIPTOR_SOCKET);
    if (family == AF_INET || (family == AF_INET6 && is_stream))
        return descriptor_opened(__real_socket(AF_UNIX, type, 0),
                                 is_stream ? DESCRIPTOR_TCP : DESCRIPTOR_UDP);
    errno = EAFNOSUPPORT;
    return -1;
}

STAND_IN(int, bind, int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
    if (descriptor_kind(fd) != DESCRIPTOR_TCP)
        return __real_bind(fd, address, size);

    struct sockaddr_un a = listener_of(process_here()->host);
    return __real_bind(fd, (struct sockaddr *)&a, sizeof a);
}

__typeof__(connect) __real_connect;

/* No event tells that a full backlog has room again. */
static int connect_locally(int fd, __CONST_SOCKADDR_ARG to, socklen_t size)
{
    int flags = fcntl(fd, F_GETFL), result;

    (void)fcntl(fd, F_SETFL, flags | O_NONBLOCK);
    while ((result = __real_connect(fd, to, size)) && errno == EAGAIN && !(flags & O_NONBLOCK))
        task_sleep(VI_SEC / 10);
    (void)fcntl(fd, F_SETFL, flags);
    return result;
}

STAND_IN(int, connect, int fd, __CONST_SOCKADDR_ARG to, socklen_t size)
{
    switch (descriptor_kind(fd)) {
    case DESCRIPTOR_TCP: return connect_to_host(fd, host_at(to.__sockaddr__, size));
    case DESCRIPTOR_UDP: return 0; /* it only asks which source address packets would have */
    default: return connect_locally(fd, to, size);
    }
}

STAND_IN(int, getsockname, int fd, __SOCKADDR_ARG out, socklen_t *size)
{
    struct sockaddr_storage address;

    if (descriptor_kind(fd) == DESCRIPTOR_SOCKET)
        return __real_getsockname(fd, out, size);
    *size = netaddr_to_sockaddr(&process_here()->host->at, &address);
    memcpy(out.__sockaddr__, &address, *size);
    return 0;
}

STAND_IN(int, setsockopt, int fd, int level, int option, const void *value, socklen_t size)
{
    return level == SOL_SOCKET ? __real_setsockopt(fd, level, option, value, size) : 0;
}
