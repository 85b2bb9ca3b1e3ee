/* rounds.so, which is preloaded into libxl's save helper, and lets the agent steer the rounds of a
 * live migration. libxc has a callback for that, `precopy_policy`, but libxl never sets it.
 *
 * If no agent listens for the domain, Xen's own policy holds. In other programs this does nothing.
 * The helper's standard input and output belong to libxl. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "xen/libxl/hook/internal.h"

static int agent = -1, stream = -1;

static int connect_to_agent(uint32_t domid)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const char *path = getenv(HOOK_VARIABLE);
    int fd = path ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;

    if (fd < 0)
        return -1;

    snprintf(to.sun_path, sizeof to.sun_path, "%s%u", path, domid);
    if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0)
        return fd;
    close(fd);
    return -1;
}

char hook_ask(const void *message, size_t len)
{
    struct pollfd fds[] = {{.fd = agent, .events = POLLIN}, {.fd = stream}};
    char word;

    if (send(agent, message, len, MSG_NOSIGNAL) != (ssize_t)len)
        return 0;

    while (poll(fds, 2, -1) < 0)
        if (errno != EINTR)
            return 0;
    if (fds[1].revents || read(agent, &word, 1) != 1)
        return 0;
    return word;
}

/* libxc calls this twice a round. Only at the end, where it has no count, does a stop take effect
 * before more pages are sent. */
static int policy(struct precopy_stats stats, void *data)
{
    (void)data;
    if (stats.dirty_count >= 0)
        return XGS_POLICY_CONTINUE_PRECOPY;

    char order = hook_ask(&(char){HOOK_ROUND_ENDED}, 1);
    while (order == HOOK_SCAN)
        order = logdirty_scan();

    switch (order) {
    case HOOK_GO_ON: return XGS_POLICY_CONTINUE_PRECOPY;
    case HOOK_STOP: return XGS_POLICY_STOP_AND_COPY;
    default: return XGS_POLICY_ABORT;
    }
}

REPLACES int xc_domain_save(xc_interface *xch, int io_fd, uint32_t dom, uint32_t flags,
                            struct save_callbacks *callbacks, xc_stream_type_t stream_type,
                            int recv_fd)
{
    __typeof__(xc_domain_save) *xens = XENS(xc_domain_save);

    if (!xens) {
        errno = ENOSYS;
        return -1;
    }

    unused_begin(xch, dom, flags);
    stream = io_fd;
    agent = connect_to_agent(dom);
    if (agent >= 0) {
        callbacks->precopy_policy = policy;
        logdirty_begin(dom, io_fd);
    }

    int rc = xens(xch, io_fd, dom, flags, callbacks, stream_type, recv_fd), cause = errno;
    logdirty_end();
    errno = cause;
    return rc;
}
