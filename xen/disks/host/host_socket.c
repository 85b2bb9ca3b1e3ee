/* Moves whole buffers through a job's socket, in a thread that must not wait for ever. */
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "xen/disks/host/host_internal.h"

int disk_socket_pass(int fd, bool sends, void *data, size_t len, int look_ms,
                     bool (*may_wait)(void *arg, vi_time silence), void *arg)
{
    struct pollfd p = {.fd = fd, .events = sends ? POLLOUT : POLLIN};
    vi_time moved_at = vi_clock_boottime();

    for (uint8_t *at = data; len;) {
        ssize_t n = sends ? send(fd, at, len, MSG_DONTWAIT | MSG_NOSIGNAL)
                          : recv(fd, at, len, MSG_DONTWAIT);
        if (n > 0) {
            at += n;
            len -= (size_t)n;
            moved_at = vi_clock_boottime();
            continue;
        }

        if (n == 0 || (errno != EAGAIN && errno != EINTR))
            return VI_EIO;
        if (!may_wait(arg, vi_clock_boottime() - moved_at))
            return VI_ECANCELED;
        (void)poll(&p, 1, look_ms);
    }
    return 0;
}
