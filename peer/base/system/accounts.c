/* See accounts.h. */
#include "peer/base/system/accounts.h"

#include <grp.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"

#define GROUPS_MOST 256
#define END_TEXT    40

bool account_in_group(uid_t uid, gid_t group)
{
    gid_t groups[GROUPS_MOST];
    int n = GROUPS_MOST;
    struct passwd user, *found = NULL;
    char texts[4096];

    if (getpwuid_r(uid, &user, texts, sizeof texts, &found) || !found)
        return false;
    if (getgrouplist(user.pw_name, user.pw_gid, groups, &n) < 0)
        n = GROUPS_MOST;
    for (int i = 0; i < n; i++)
        if (groups[i] == group)
            return true;
    return false;
}

/* One end of a connection. An IPv4 address is mapped into IPv6. */
static bool read_end(int fd, bool is_own, struct sockaddr_in6 *out)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } at = {0};
    socklen_t size = sizeof at;

    if (is_own ? getsockname(fd, &at.any, &size) : getpeername(fd, &at.any, &size))
        return false;
    *out = at.v6;
    if (at.any.sa_family == AF_INET)
        out->sin6_addr =
            (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), at.v4.sin_addr.s_addr}};
    return at.any.sa_family == AF_INET || at.any.sa_family == AF_INET6;
}

/* As the kernel's table for IPv6 or IPv4 writes it. */
static void format_end(const struct sockaddr_in6 *end, bool six, char out[END_TEXT])
{
    const uint32_t *a = end->sin6_addr.s6_addr32;

    if (six)
        snprintf(out, END_TEXT, "%08X%08X%08X%08X:%04X", a[0], a[1], a[2], a[3],
                 ntohs(end->sin6_port));
    else
        snprintf(out, END_TEXT, "%08X:%04X", a[3], ntohs(end->sin6_port));
}

/* See proc_net(5). A socket that its process has closed has the inode 0, and may seem root's. */
static bool find_socket(const struct sockaddr_in6 *its, const struct sockaddr_in6 *ours, bool six,
                        uid_t *uid)
{
    char local[END_TEXT], remote[END_TEXT], ends[2 * END_TEXT + 4], line[256], user[12], inode[24];

    format_end(its, six, local);
    format_end(ours, six, remote);
    snprintf(ends, sizeof ends, ": %s %s ", local, remote);

    if (!file_find_line(six ? "/proc/net/tcp6" : "/proc/net/tcp", ends, line, sizeof line) ||
        sscanf(strstr(line, ends) + strlen(ends), "%*s %*s %*s %*s %11s %*s %23s", user, inode) !=
            2)
        return false;
    *uid = (uid_t)strtoul(user, NULL, 10);
    return strcmp(inode, "0") != 0;
}

bool account_of_connection(int fd, uid_t *uid)
{
    struct sockaddr_in6 its, ours;

    if (!read_end(fd, false, &its) || !read_end(fd, true, &ours))
        return false;

    /* A socket of either family may connect to an IPv4 address. */
    return (IN6_IS_ADDR_V4MAPPED(&its.sin6_addr) && find_socket(&its, &ours, false, uid)) ||
           find_socket(&its, &ours, true, uid);
}
