/* See vnc.h. */
#include "xen/libxl/vnc.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/hypervisor.h"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_un local;
};

static bool listens(int fd, int port, const char *path, union address *at)
{
    int on = 0;
    socklen_t on_size = sizeof on, at_size = sizeof *at;

    memset(at, 0, sizeof *at);
    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &on_size) || !on ||
        getsockname(fd, &at->any, &at_size))
        return false;
    if (at->any.sa_family == AF_UNIX)
        return !strncmp(at->local.sun_path, path, strlen(path)) &&
               !memchr(at->local.sun_path + strlen(path), '/',
                       sizeof at->local.sun_path - strlen(path));
    return (at->any.sa_family == AF_INET && ntohs(at->v4.sin_port) == port) ||
           (at->any.sa_family == AF_INET6 && ntohs(at->v6.sin6_port) == port);
}

static bool find_listener(pid_t pid, int port, const char *path, union address *at)
{
    int process = (int)syscall(SYS_pidfd_open, pid, 0);
    bool found = false;

    EACH_NAME (file, PATH_OF("/proc/%d/fd", (int)pid)) {
        char target[sizeof "socket:"] = "";
        if (found || readlinkat(dirfd(file.dir), file.name, target, sizeof target - 1) < 0 ||
            strcmp(target, "socket:") != 0)
            continue;

        int copy = (int)syscall(SYS_pidfd_getfd, process, atoi(file.name), 0);
        found = copy >= 0 && listens(copy, port, path, at);
        file_close(copy);
    }
    file_close(process);
    return found;
}

int vnc_connect(pid_t device_model, int port, const char *path, char *why, size_t cap)
{
    union address at = {0};
    int on = 1;

    if (!find_listener(device_model, port, path, &at))
        return port ? vi_fail(VI_EUNSUPPORTED, why, cap,
                              "its device model isn't found to listen at TCP port %d", port)
                    : vi_fail(VI_EUNSUPPORTED, why, cap, HV_NO_SCREEN);

    /* Linux takes the address that stands for all as loopback. */
    int fd = socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (!connect(fd, &at.any, sizeof at.local) || errno == EINPROGRESS)) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        return fd;
    }

    snprintf(why, cap, "its VNC server can't be reached: %s", strerror(errno));
    file_close(fd);
    return VI_EIO;
}
