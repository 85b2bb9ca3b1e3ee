/* Opens the UDP sockets of the port. See udp.h. */
#include "overlay/datapath/udp.h"
#include "overlay/datapath/datapath.h"
#include "overlay/datapath/uplink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"

#define BUFFER        (4 << 20)
#define BUFFER_FIRST  (256 << 10)
#define BUFFER_SENDER (256 << 10) /* the kernel doubles it; more frames wait in the fair queues */
/* TC_PRIO_INTERACTIVE, the highest priority that needs no privilege. It selects the first band of
 * pfifo_fast (tc-prio(8)). */
#define PRIORITY 6

static int address_of(const char *listen, uint16_t port, struct sockaddr_storage *ss,
                      socklen_t *len)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)ss;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ss;
    memset(ss, 0, sizeof *ss);
    if (inet_pton(AF_INET, listen, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        *len = sizeof *v4;
        return 0;
    }
    if (inet_pton(AF_INET6, listen, &v6->sin6_addr) == 1) {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(port);
        *len = sizeof *v6;
        return 0;
    }
    return VI_EINVAL;
}

/* Gives the socket's datagrams a queue of their own in fq_codel, although all sockets have one
 * port. Linux draws a flow hash when a socket connects, and keeps it afterwards. Nothing is sent.
 * If this fails, the socket shares the others' queue.
 *
 * An IPv6 socket also keeps the address, and then only gets datagrams by way of the port's other
 * sockets and their program. So some sockets of the port must do without this. */
static void take_own_flow(int fd)
{
    struct sockaddr_in here = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr none = {.sa_family = AF_UNSPEC};

    (void)connect(fd, (const struct sockaddr *)&here, sizeof here);
    (void)connect(fd, &none, sizeof none);
}

enum flow { FLOW_OF_PORT, FLOW_OF_SOCKET };

/* Heavy flows keep the hash of their addresses, so that those to different hosts are spread. */
static enum flow flow_of_data(unsigned socket)
{
    bool is_light_lane = socket % DATAPATH_LANES != 0;

    return is_light_lane ? FLOW_OF_SOCKET : FLOW_OF_PORT;
}

static int open_one(const struct sockaddr_storage *ss, socklen_t len, int buffer, enum flow flow)
{
    int one = 1, zero = 0;
    int fd = socket(ss->ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    if (ss->ss_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    if (flow == FLOW_OF_SOCKET)
        take_own_flow(fd);
    uplink_watch(fd);
    /* The system may allow less. A smaller buffer only loses datagrams earlier. */
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer);
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof one) < 0 ||
        bind(fd, (const struct sockaddr *)ss, len) < 0) {
        int e = errno;
        close(fd);
        errno = e;
        return -1;
    }
    return fd;
}

/* Lets control packets pass guests' data that waits at a network interface. Otherwise probes would
 * be late, and this host would count as dead. Queues that sort by flow (fq_codel) ignore this. */
static void before_data(int fd)
{
    int priority = PRIORITY;
    (void)setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &priority, sizeof priority);
}

/* Does another process use the port already? With SO_REUSEPORT we could bind beside another peer of
 * the same user. */
static int taken(const struct sockaddr_storage *ss, socklen_t len)
{
    int zero = 0, err, fd = socket(ss->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    if (ss->ss_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    err = bind(fd, (const struct sockaddr *)ss, len) < 0 ? errno : 0;
    close(fd);
    return err;
}

int udp_open(struct udp_sockets *s, const char *listen, uint16_t port, unsigned n, char *why,
             size_t cap)
{
    /* Chooses a socket by the first byte. MESH_DATA goes by its queue in the third byte; the next
     * byte is always zero, and queue 0 has no data packets. Sockets are numbered in the order in
     * which they were bound. If the datagram is too short, the program ends with 0. */
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, MESH_INIT, 5, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, MESH_DATA, 0, 5),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 2),
        BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, n - 1), /* subtract 1, then modulo n */
        BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, n),
        BPF_JUMP(BPF_JMP | BPF_JA, 2, 0, 0),
        BPF_STMT(BPF_RET | BPF_K, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, 2),
        BPF_STMT(BPF_RET | BPF_A, 0),
    };
    struct sock_fprog program = {.len = ARRAY_SIZE(code), .filter = code};
    struct sockaddr_storage ss;
    socklen_t len;
    s->control = s->first = -1;
    s->n = 0;
    if (n == 0 || n > UDP_DATA_MAX)
        return vi_fail(VI_EINVAL, why, cap, "the data path has 1 to %d sockets", UDP_DATA_MAX);
    if (address_of(listen, port, &ss, &len))
        return vi_fail(VI_EINVAL, why, cap, "listen: `%s` is no IPv4 or IPv6 address", listen);
    errno = taken(&ss, len);
    if (!errno) {
        s->control = open_one(&ss, len, BUFFER, FLOW_OF_SOCKET);
        if (s->control >= 0)
            s->first = open_one(&ss, len, BUFFER_FIRST, FLOW_OF_PORT);
        while (s->first >= 0 && s->n < n &&
               (s->data[s->n] = open_one(&ss, len, BUFFER, flow_of_data(s->n))) >= 0)
            s->n++;
    }
    if (s->n == n) {
        before_data(s->control);
        before_data(s->first);
    } else {
        snprintf(why, cap, "UDP port %u at %s: %s; %s", port, listen, strerror(errno),
                 errno == EADDRINUSE ? "is another peer running? set `port`, or end what uses it"
                 : errno == EADDRNOTAVAIL ? "the address is not on this host: set `listen`"
                                          : "set `port` and `listen`");
        udp_close(s);
        return VI_EIO;
    }
    if (setsockopt(s->control, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) <
        0) {
        snprintf(why, cap,
                 "the kernel can't sort datagrams between sockets (SO_ATTACH_REUSEPORT_CBPF): %s",
                 strerror(errno));
        udp_close(s);
        return VI_EIO;
    }
    return 0;
}

void udp_close(struct udp_sockets *s)
{
    file_close(s->control);
    file_close(s->first);
    while (s->n > 0)
        close(s->data[--s->n]);
    s->control = s->first = -1;
}

void udp_never_fragment(int fd)
{
    int v4 = IP_PMTUDISC_PROBE, v6 = IPV6_PMTUDISC_PROBE;
    (void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &v4, sizeof v4);
    /* fails harmlessly for an IPv4 socket */
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &v6, sizeof v6);
}

size_t udp_unsent(int fd)
{
    int bytes = 0;
    return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

/* ---- sockets that only send ---- */

struct bound {
    struct sockaddr_storage address;
    socklen_t len;
};

static bool address_of_socket(int fd, struct bound *b)
{
    memset(b, 0, sizeof *b);
    b->len = sizeof b->address;
    return getsockname(fd, (struct sockaddr *)&b->address, &b->len) == 0;
}

static in_port_t *port_in(struct bound *b)
{
    return b->address.ss_family == AF_INET6 ? &((struct sockaddr_in6 *)&b->address)->sin6_port
                                            : &((struct sockaddr_in *)&b->address)->sin_port;
}

static bool bind_to(int fd, const struct bound *b)
{
    return bind(fd, (const struct sockaddr *)&b->address, b->len) == 0;
}

static bool share_port(int fd)
{
    int one = 1;
    return setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof one) == 0;
}

/* Its filter drops whatever is sent to it. */
static int new_sender(const struct bound *b)
{
    struct sock_filter nothing = BPF_STMT(BPF_RET | BPF_K, 0);
    struct sock_fprog filter = {.len = 1, .filter = &nothing};
    int zero = 0, buffer = BUFFER_SENDER;
    int fd = socket(b->address.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;

    if (b->address.ss_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer);
    udp_never_fragment(fd);
    return fd;
}

/* The port is shared only after it is bound, so that it isn't one of another program. */
int udp_open_sender(int like, uint16_t *port)
{
    struct bound b;
    int fd = address_of_socket(like, &b) ? new_sender(&b) : -1;
    if (fd < 0)
        return -1;

    take_own_flow(fd);
    *port_in(&b) = htons(*port);
    bool is_bound = bind_to(fd, &b);
    *port_in(&b) = 0;
    if (!(is_bound || bind_to(fd, &b)) || !share_port(fd) || !address_of_socket(fd, &b)) {
        close(fd);
        return -1;
    }
    *port = ntohs(*port_in(&b));
    return fd;
}

int udp_open_twin(int sender)
{
    struct bound b;
    int fd = address_of_socket(sender, &b) ? new_sender(&b) : -1;

    if (fd >= 0 && !(share_port(fd) && bind_to(fd, &b))) {
        close(fd);
        return -1;
    }
    return fd;
}
