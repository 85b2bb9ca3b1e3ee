/* See interface.h. */
#include "peer/client/commands/selftest/interface.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

struct sockaddr_in selftest_endpoint(const char *address, uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = inet_addr(address)};
}

static bool set_address(int fd, struct ifreq request, const char *address)
{
    struct sockaddr_in at = selftest_endpoint(address, 0);

    memcpy(&request.ifr_addr, &at, sizeof at);
    return !ioctl(fd, SIOCSIFADDR, &request);
}

bool selftest_interface_up(const char *name, const char *address)
{
    struct ifreq request = {.ifr_flags = IFF_UP | IFF_MULTICAST};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;

    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    bool is_up =
        (!address || set_address(fd, request, address)) && !ioctl(fd, SIOCSIFFLAGS, &request);
    close(fd);
    return is_up;
}
