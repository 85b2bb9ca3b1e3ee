/* See connection.h. The C library's struct tcp_info lacks the newer fields, and libuv includes it:
 * so this is a file of its own. */
#include "overlay/bulk/connection.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "peer/base/err.h"

static struct tcp_info info_of(int tcp)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;

    (void)getsockopt(tcp, IPPROTO_TCP, TCP_INFO, &info, &len);
    return info;
}

vi_time connection_round_trip(int tcp)
{
    struct tcp_info info = info_of(tcp);
    return info.tcpi_min_rtt == UINT32_MAX ? 0 : info.tcpi_min_rtt;
}

uint64_t connection_carried(int tcp)
{
    struct tcp_info info = info_of(tcp);
    return info.tcpi_bytes_acked + info.tcpi_bytes_received;
}

size_t connection_waiting(int tcp)
{
    int bytes = 0;
    return ioctl(tcp, SIOCOUTQ, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

static int option_of(int fd, int name)
{
    int value = -1;
    socklen_t size = sizeof value;

    (void)getsockopt(fd, SOL_SOCKET, name, &value, &size);
    return value;
}

/* The kernel doubles what is set, for its own bookkeeping. It no longer tunes a buffer that was
 * set, nor the window that belongs to it. All connections together stay within net.ipv4.tcp_mem. */
int connection_enlarge(int tcp, int bytes)
{
    int family = option_of(tcp, SO_DOMAIN);
    if ((family != AF_INET && family != AF_INET6) || option_of(tcp, SO_PROTOCOL) != IPPROTO_TCP ||
        option_of(tcp, SO_ACCEPTCONN))
        return VI_EINVAL;

    if (option_of(tcp, SO_SNDBUF) / 2 < bytes &&
        setsockopt(tcp, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes))
        return VI_EIO;
    if (option_of(tcp, SO_RCVBUF) / 2 < bytes &&
        (setsockopt(tcp, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) ||
         setsockopt(tcp, IPPROTO_TCP, TCP_WINDOW_CLAMP, &bytes, sizeof bytes)))
        return VI_EIO;
    return 0;
}

bool connection_let_block(int tcp, unsigned seconds)
{
    const struct timeval most = {.tv_sec = seconds};
    int at_once = 0;

    return !setsockopt(tcp, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof most) &&
           !ioctl(tcp, FIONBIO, &at_once);
}

void connection_limit_unsent(int tcp, size_t bytes)
{
    unsigned most = (unsigned)bytes;
    (void)setsockopt(tcp, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &most, sizeof most);
}

void connection_keep_alive(int tcp)
{
    const int on = 1, seconds = 10, probes = 5;

    (void)setsockopt(tcp, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    (void)setsockopt(tcp, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    (void)setsockopt(tcp, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    (void)setsockopt(tcp, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}
