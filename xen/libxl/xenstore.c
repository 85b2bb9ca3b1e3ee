/* The backend's requests to xenstore. A read either has its answer, or ends the agent.
 *
 * Much depends on a node's absence: a guest without a mark isn't Violin's, for example. So a failed
 * read must never look like that. A lost connection can't be replaced in place either, because
 * libxl's own belongs to its context, and events were missed. The supervisor starts another agent,
 * which finds everything anew. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/libxl/internal.h"
#include "xen/xenstore_list.h"

#define PATH_SIZE 128

/* It ends as in a crash, because an agent that ends in order pauses the protected guests. */
static _Noreturn void end_agent(const char *what, int error)
{
    vi_log(VI_LOG_ERROR, "xen",
           "xenstore didn't answer for %s (%s), so the root process restarts; guests keep running",
           what, strerror(error));
    _exit(EXIT_FAILURE);
}

/* Call it after a failed request. Its errno doesn't tell: libxenstore says EINVAL both for a path
 * that the store refuses, and for a connection that ends before the answer. */
static void require_connection(struct backend *lx, const char *path)
{
    int error = errno;
    unsigned len;

    if (error == ENOENT)
        return;
    char *root = xs_read(lx->xs, XBT_NULL, "/", &len);
    if (!root)
        end_agent(path, error);
    free(root);
    errno = error;
}

char *backend_xs_value(struct backend *lx, const char *path, unsigned *len)
{
    char *value = xs_read(lx->xs, XBT_NULL, path, len);

    if (value)
        return value;
    require_connection(lx, path);

    bool is_absent = errno == ENOENT || errno == EINVAL; /* an invalid path has no node */
    if (!is_absent)
        end_agent(path, errno);
    *len = 0;
    return NULL;
}

char *backend_xs_read(struct backend *lx, const char *fmt, ...)
{
    char path[PATH_SIZE];
    unsigned len;

    VI_FORMAT_ARGUMENTS(path, sizeof path, fmt);
    return backend_xs_value(lx, path, &len);
}

bool backend_xs_write(struct backend *lx, const char *text, const char *fmt, ...)
{
    char path[PATH_SIZE];

    VI_FORMAT_ARGUMENTS(path, sizeof path, fmt);

    bool done = text ? xs_write(lx->xs, XBT_NULL, path, text, (unsigned)strlen(text))
                     : xs_rm(lx->xs, XBT_NULL, path);
    if (!done)
        require_connection(lx, path);
    return done;
}

char **backend_xs_list(struct backend *lx, const char *path, unsigned *n)
{
    unsigned len;
    char *directory = backend_xs_value(lx, path, &len);

    /* Most are absent, and a list costs a connection. */
    *n = 0;
    if (!directory)
        return NULL;
    free(directory);

    char **names = xenstore_list(lx->xs, path, n);
    if (!names)
        require_connection(lx, path);
    return names;
}

/* libxl reads it over its own connection, and leaves errno as xs_read() has set it. */
bool backend_name(struct backend *lx, uint32_t domid, char *out, size_t cap)
{
    char *name = libxl_domid_to_name(lx->ctx, domid);

    if (!name && errno != ENOENT)
        end_agent("a domain's name", errno);
    snprintf(out, cap, "%s", name ? name : "");
    free(name);
    return out[0] != '\0';
}

void backend_xs_check(struct backend *lx)
{
    char name[BACKEND_NAME_MAX];

    free(backend_xs_read(lx, "/"));
    (void)backend_name(lx, 0, name, sizeof name);
}
