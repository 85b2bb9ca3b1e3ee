/* Gives the command an address in the self-test's environment, without opening the host to it.
 *
 * The address is in a network namespace that only the command's sockets keep alive. So the kernel
 * removes the namespace and its pair of interfaces, however the command ends. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/netdev.h"
#include "peer/client/commands/selftest/interface.h"
#include "peer/client/commands/selftest/internal.h"

#define INNER "eth0"

/* A connection that lingered would keep the namespace. */
static bool open_listener(struct selftest_link *l)
{
    const struct sockaddr_in at = selftest_endpoint(WORKLOAD_COMMAND_ADDRESS, WORKLOAD_PORT);
    const struct linger reset = {.l_onoff = 1};

    l->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return l->listener >= 0 &&
           !setsockopt(l->listener, SOL_SOCKET, SO_LINGER, &reset, sizeof reset) &&
           !bind(l->listener, (const struct sockaddr *)&at, sizeof at) && !listen(l->listener, 1);
}

static bool listen_apart(struct selftest *t, int home)
{
    if (unshare(CLONE_NEWNET))
        return false;

    errno = netdev_pair(INNER, NULL, t->name, home);
    bool listens =
        !errno && selftest_interface_up(INNER, WORKLOAD_COMMAND_ADDRESS) && open_listener(&t->link);
    return !setns(home, CLONE_NEWNET) && listens;
}

bool selftest_listen(struct selftest *t)
{
    int home = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    bool listens = home >= 0 && listen_apart(t, home) && selftest_interface_up(t->name, NULL);

    if (!listens)
        selftest_fail(t, "a network namespace with a veth interface can't be made: %s",
                      strerror(errno));
    file_close(home);
    return listens;
}
