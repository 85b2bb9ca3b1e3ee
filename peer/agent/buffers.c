/* Socket buffers beyond the system's limits, which only root may set. */
#include "peer/agent/internal.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "peer/base/err.h"

static int option_of(int fd, int name)
{
    int value = -1;
    socklen_t size = sizeof value;

    (void)getsockopt(fd, SOL_SOCKET, name, &value, &size);
    return value;
}

static bool is_of_ip(int fd, int protocol)
{
    int family = option_of(fd, SO_DOMAIN);
    return (family == AF_INET || family == AF_INET6) && option_of(fd, SO_PROTOCOL) == protocol;
}

static bool set(int fd, int level, int name, int bytes)
{
    return !setsockopt(fd, level, name, &bytes, sizeof bytes);
}

/* Frames come in bursts that don't fit into the system's default buffers (208 KiB). */
void agent_udp_buffers_serve(struct agent_job *j)
{
    int err = 0;

    if (!is_of_ip(j->fd, IPPROTO_UDP))
        err = VI_EINVAL;
    else if (j->a->udp_buffers >= AGENT_UDP_SOCKETS)
        err = VI_EFULL;
    else if (!set(j->fd, SOL_SOCKET, SO_RCVBUFFORCE, AGENT_UDP_BUFFER) ||
             !set(j->fd, SOL_SOCKET, SO_SNDBUFFORCE, AGENT_UDP_BUFFER))
        err = VI_EIO;
    else
        j->a->udp_buffers++;
    agent_answer(j, err, "");
}

/* The kernel doubles what is set, for its own bookkeeping. It no longer tunes a buffer that was
 * set, nor the window that belongs to it. */
static bool enlarge(int tcp, int bytes)
{
    if (option_of(tcp, SO_SNDBUF) / 2 < bytes && !set(tcp, SOL_SOCKET, SO_SNDBUFFORCE, bytes))
        return false;
    return option_of(tcp, SO_RCVBUF) / 2 >= bytes ||
           (set(tcp, SOL_SOCKET, SO_RCVBUFFORCE, bytes) &&
            set(tcp, IPPROTO_TCP, TCP_WINDOW_CLAMP, bytes));
}

/* All TCP sockets together stay within the kernel's net.ipv4.tcp_mem. */
void agent_tcp_buffers_serve(struct agent_job *j)
{
    if (!is_of_ip(j->fd, IPPROTO_TCP) || option_of(j->fd, SO_ACCEPTCONN))
        agent_answer(j, VI_EINVAL, "");
    else
        agent_answer(j, enlarge(j->fd, (int)j->q.value) ? 0 : VI_EIO, "");
}
