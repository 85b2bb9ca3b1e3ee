/* See unix.h. */
#include "peer/daemon/core/unix.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

bool unix_user_in_group(uid_t uid, gid_t gid, gid_t wanted)
{
    gid_t groups[256];
    int n = 256;
    struct passwd *pw;
    if (gid == wanted)
        return true;
    pw = getpwuid(uid);
    if (!pw)
        return false;
    if (getgrouplist(pw->pw_name, gid, groups, &n) < 0)
        n = 256;
    for (int i = 0; i < n; i++)
        if (groups[i] == wanted)
            return true;
    return false;
}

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
