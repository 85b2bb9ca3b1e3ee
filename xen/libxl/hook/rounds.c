/* rounds.so, which is preloaded into libxl's save helper, and lets the agent steer the rounds of a
 * live migration. libxc has a callback for that, `precopy_policy`, but libxl never sets it.
 *
 * If no agent listens for the domain, Xen's own policy holds. In other programs this does nothing.
 * The helper's standard input and output belong to libxl. */
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>
#include <xenguest.h>

#include "xen/libxl/hook/rounds.h"

typedef int save_function(xc_interface *xch, int io_fd, uint32_t dom, uint32_t flags,
                          struct save_callbacks *callbacks, xc_stream_type_t stream_type,
                          int recv_fd);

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

/* The agent's answer; 0 if the agent is gone, or the migration has lost its stream. */
static char ask_agent(void)
{
    struct pollfd fds[] = {{.fd = agent, .events = POLLIN}, {.fd = stream}};
    char word = HOOK_ROUND_ENDED;

    if (send(agent, &word, 1, MSG_NOSIGNAL) != 1)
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

    switch (ask_agent()) {
    case HOOK_GO_ON: return XGS_POLICY_CONTINUE_PRECOPY;
    case HOOK_STOP: return XGS_POLICY_STOP_AND_COPY;
    default: return XGS_POLICY_ABORT;
    }
}

int xc_domain_save(xc_interface *xch, int io_fd, uint32_t dom, uint32_t flags,
                   struct save_callbacks *callbacks, xc_stream_type_t stream_type, int recv_fd)
{
    union {
        void *address;
        save_function *call;
    } xens = {dlsym(RTLD_NEXT, "xc_domain_save")};

    if (!xens.address) {
        errno = ENOSYS;
        return -1;
    }

    stream = io_fd;
    agent = connect_to_agent(dom);
    if (agent >= 0)
        callbacks->precopy_policy = policy;
    return xens.call(xch, io_fd, dom, flags, callbacks, stream_type, recv_fd);
}
