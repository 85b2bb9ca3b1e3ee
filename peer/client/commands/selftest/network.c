/* Gives the command an address in the self-test's environment, without opening the host to it.
 *
 * The address is in a network namespace that only the command's sockets keep alive. So the kernel
 * removes the namespace and its pair of interfaces, however the command ends. */
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "peer/client/commands/selftest/interface.h"
#include "peer/client/commands/selftest/internal.h"

#define INNER         "eth0"
#define MESSAGE_BYTES 1024

static void describe_pair(struct nlmsghdr *h, const char *outer, int home)
{
    h->nlmsg_type = RTM_NEWLINK;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, INNER);

    struct nlattr *info = mnl_attr_nest_start(h, IFLA_LINKINFO);
    mnl_attr_put_strz(h, IFLA_INFO_KIND, "veth");
    struct nlattr *data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
    struct nlattr *peer = mnl_attr_nest_start(h, VETH_INFO_PEER);
    mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, outer);
    mnl_attr_put_u32(h, IFLA_NET_NS_FD, (uint32_t)home);
    mnl_attr_nest_end(h, peer);
    mnl_attr_nest_end(h, data);
    mnl_attr_nest_end(h, info);
}

static bool make_pair(const char *outer, int home)
{
    _Alignas(struct nlmsghdr) char bytes[MESSAGE_BYTES] = "";
    struct nlmsghdr *h = mnl_nlmsg_put_header(bytes);
    struct mnl_socket *s = mnl_socket_open(NETLINK_ROUTE);
    ssize_t n = -1;
    if (!s)
        return false;

    describe_pair(h, outer, home);
    if (mnl_socket_sendto(s, h, h->nlmsg_len) > 0)
        n = mnl_socket_recvfrom(s, bytes, sizeof bytes);
    mnl_socket_close(s);
    return n > 0 && mnl_cb_run(bytes, (size_t)n, 0, 0, NULL, NULL) != MNL_CB_ERROR;
}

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

    bool listens = make_pair(t->name, home) &&
                   selftest_interface_up(INNER, WORKLOAD_COMMAND_ADDRESS) &&
                   open_listener(&t->link);
    return !setns(home, CLONE_NEWNET) && listens;
}

bool selftest_listen(struct selftest *t)
{
    int home = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    bool listens = home >= 0 && listen_apart(t, home) && selftest_interface_up(t->name, NULL);

    if (!listens)
        selftest_fail(t, "a network namespace with a veth interface can't be made: %s",
                      strerror(errno));
    if (home >= 0)
        close(home);
    return listens;
}
