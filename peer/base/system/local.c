/* See local.h. */
#include "peer/base/system/local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/file.h"

static int socket_for(struct sockaddr_un *at, const char *path, int type)
{
    *at = (struct sockaddr_un){.sun_family = AF_UNIX};
    if ((size_t)snprintf(at->sun_path, sizeof at->sun_path, "%s", path) < sizeof at->sun_path)
        return socket(AF_UNIX, type | SOCK_CLOEXEC, 0);

    errno = ENAMETOOLONG;
    return -1;
}

int local_connect(const char *path, int type)
{
    struct sockaddr_un at;
    int fd = socket_for(&at, path, type);

    if (fd >= 0 && TEMP_FAILURE_RETRY(connect(fd, (struct sockaddr *)&at, sizeof at)))
        file_close_once(&fd);
    return fd;
}

/* Linux gives the file the mode that the socket has before it is bound. */
int local_listen(const char *path, int type, int backlog)
{
    struct sockaddr_un at;
    int fd = socket_for(&at, path, type);
    if (fd < 0)
        return -1;

    unlink(path);
    if (fchmod(fd, 0600) || bind(fd, (struct sockaddr *)&at, sizeof at) || listen(fd, backlog))
        file_close_once(&fd);
    return fd;
}
