/* See xenstore_list.h. The messages are those of Xen's public/io/xs_wire.h. */
#include "xen/xenstore_list.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/local.h"

#define ANSWER_MAX (4 << 20) /* bytes: over 100,000 UUIDs */

char **xenstore_split(const char *answer, size_t len, unsigned *n)
{
    unsigned count = 0;

    *n = 0;
    if (len && answer[len - 1] != '\0') {
        errno = EPROTO;
        return NULL;
    }
    for (size_t i = 0; i < len; i++)
        count += answer[i] == '\0';

    /* The further byte keeps an empty list from looking like a failure. */
    char **names = malloc(count * sizeof *names + len + 1);
    if (!names)
        return NULL;
    for (char *name = memcpy(names + count, answer, len); *n < count; name += strlen(name) + 1)
        names[(*n)++] = name;
    return names;
}

/* Returns 0 or an errno. ENOTSUP: the store has no socket, or has answered with an error. */
static int ask(int fd, const char *path, char ***names, unsigned *n)
{
    struct xsd_sockmsg head = {.type = XS_DIRECTORY, .len = (uint32_t)strlen(path) + 1};
    if (fd < 0)
        return errno == ENOENT || errno == ECONNREFUSED ? ENOTSUP : errno;

    if (!file_send_all(fd, &head, sizeof head) || !file_send_all(fd, path, head.len) ||
        !file_read_all(fd, &head, sizeof head))
        return EIO;
    if (head.len > ANSWER_MAX)
        return E2BIG;

    char *answer = malloc(head.len + 1);
    int error = 0;
    if (!answer)
        return ENOMEM;
    if (!file_read_all(fd, answer, head.len))
        error = EIO;
    else if (head.type != XS_DIRECTORY)
        error = ENOTSUP;
    else if (!(*names = xenstore_split(answer, head.len, n)))
        error = errno;
    free(answer);
    return error;
}

char **xenstore_list(struct xs_handle *xs, const char *path, unsigned *n)
{
    int fd = local_connect(xs_daemon_socket(), SOCK_STREAM);
    char **names = NULL;

    *n = 0;
    int error = ask(fd, path, &names, n);
    file_close(fd);

    /* libxenstore reaches a store in another domain, asks for parts, and translates errors. */
    if (error == ENOTSUP)
        return xs_directory(xs, XBT_NULL, path, n);
    errno = error;
    return names;
}
