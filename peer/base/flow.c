/* See flow.h. */
#include "peer/base/flow.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static bool is_only_late(ssize_t n)
{
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

bool flow_read(struct flow *f, int fd)
{
    if (f->len == FLOW_BYTES)
        return true;

    ssize_t n = read(fd, f->bytes + f->len, FLOW_BYTES - f->len);
    if (n <= 0)
        return is_only_late(n);
    f->len += (size_t)n;
    return true;
}

bool flow_write(struct flow *f, int fd)
{
    if (!f->len)
        return true;

    ssize_t n = write(fd, f->bytes, f->len);
    if (n <= 0)
        return is_only_late(n);
    f->len -= (size_t)n;
    memmove(f->bytes, f->bytes + n, f->len);
    return true;
}
