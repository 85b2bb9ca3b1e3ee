/* See connection.h. The C library's struct tcp_info lacks the newer fields, and libuv includes it:
 * so this is a file of its own. */
#include "overlay/bulk/connection.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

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

void connection_limit_unsent(int tcp, size_t bytes)
{
    unsigned most = (unsigned)bytes;
    (void)setsockopt(tcp, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &most, sizeof most);
}
