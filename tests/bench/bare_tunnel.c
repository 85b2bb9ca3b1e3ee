/* bare_tunnel TAP OWN_IP OTHER_IP: the least that any tunnel in user space must do.
 *
 * It copies frames between a TAP and a UDP socket, without a cipher, a table or a check. A
 * superframe leaves and arrives with one call, so the guests must keep theirs below 60,000 bytes,
 * and the link must be a veth. */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PORT     7000
#define DATAGRAM 1472
#define BUFFER   (4 << 20)

static int open_tap(const char *name)
{
    struct ifreq r = {.ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
    int fd = open("/dev/net/tun", O_RDWR);

    snprintf(r.ifr_name, sizeof r.ifr_name, "%s", name);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &r) || ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4))
        err(1, "%s", name);
    return fd;
}

static int open_socket(const char *own_ip, const char *other_ip)
{
    struct sockaddr_in own = {AF_INET, htons(PORT), .sin_addr = {inet_addr(own_ip)}};
    struct sockaddr_in other = {AF_INET, htons(PORT), .sin_addr = {inet_addr(other_ip)}};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);

    if (fd < 0 || setsockopt(fd, SOL_UDP, UDP_SEGMENT, &(int){DATAGRAM}, sizeof(int)) ||
        setsockopt(fd, SOL_UDP, UDP_GRO, &(int){1}, sizeof(int)) ||
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){BUFFER}, sizeof(int)) ||
        bind(fd, (struct sockaddr *)&own, sizeof own) ||
        connect(fd, (struct sockaddr *)&other, sizeof other))
        err(1, "%s", own_ip);
    return fd;
}

int main(int argc, char **argv)
{
    static char frame[1 << 16];
    if (argc != 4)
        errx(2, "usage: bare_tunnel TAP OWN_IP OTHER_IP");

    struct pollfd end[] = {{open_tap(argv[1]), POLLIN, 0},
                           {open_socket(argv[2], argv[3]), POLLIN, 0}};
    while (poll(end, 2, -1) > 0)
        for (unsigned i = 0; i < 2; i++) {
            ssize_t n = end[i].revents ? read(end[i].fd, frame, sizeof frame) : 0;

            if (n > 0)
                (void)!write(end[!i].fd, frame, (size_t)n);
        }
    err(1, "poll");
}
