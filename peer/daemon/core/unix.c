/* See unix.h. */
#include "peer/daemon/core/unix.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

bool unix_socket_listens(const char *path)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), err;
    if (fd < 0)
        return false;
    snprintf(a.sun_path, sizeof a.sun_path, "%s", path);
    err = connect(fd, (const struct sockaddr *)&a, sizeof a);
    close(fd);
    return err == 0;
}
