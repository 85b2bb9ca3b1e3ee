/* Nodes of xenstore, whose paths are formatted. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "xen/libxl/internal.h"

#define PATH_SIZE 128

char *backend_xs_read(struct backend *lx, const char *fmt, ...)
{
    char path[PATH_SIZE];
    unsigned len;
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(path, sizeof path, fmt, ap);
    va_end(ap);
    return xs_read(lx->xs, XBT_NULL, path, &len);
}

bool backend_xs_write(struct backend *lx, const char *text, const char *fmt, ...)
{
    char path[PATH_SIZE];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(path, sizeof path, fmt, ap);
    va_end(ap);
    return text ? xs_write(lx->xs, XBT_NULL, path, text, (unsigned)strlen(text))
                : xs_rm(lx->xs, XBT_NULL, path);
}
