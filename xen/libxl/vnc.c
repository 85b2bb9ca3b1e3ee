/* See vnc.h. */
#include "xen/libxl/vnc.h"

#include <dirent.h>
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
    char files[32];
    const struct dirent *e;
    bool found = false;

    snprintf(files, sizeof files, "/proc/%d/fd", (int)pid);
    DIR *folder = opendir(files);
    int process = (int)syscall(SYS_pidfd_open, pid, 0);
    while (folder && process >= 0 && !found && (e = readdir(folder))) {
        char target[sizeof "socket:"] = "";
        if (readlinkat(dirfd(folder), e->d_name, target, sizeof target - 1) < 0 ||
            strcmp(target, "socket:") != 0)
            continue;

        int copy = (int)syscall(SYS_pidfd_getfd, process, (int)strtol(e->d_name, NULL, 10), 0);
        if (copy < 0)
            continue;
        found = listens(copy, port, path, at);
        close(copy);
    }

    if (folder)
        closedir(folder);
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
