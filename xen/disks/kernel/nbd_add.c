/* Adds nbd devices to the 16 that the kernel's module begins with.
 *
 * The kernel makes a device when netlink asks it to connect one that doesn't exist. This request
 * has no socket, so the device stays unconnected. nbd.c connects it by ioctl, because such a
 * connection ends with its process and leaves nothing behind. */
#include <libmnl/libmnl.h>
#include <linux/genetlink.h>
#include <linux/nbd-netlink.h>

#include "xen/disks/internal.h"

union message {
    struct nlmsghdr head;
    char bytes[4096];
};

static struct nlmsghdr *begin(union message *m, uint16_t family, uint8_t command)
{
    struct nlmsghdr *h = mnl_nlmsg_put_header(m);
    struct genlmsghdr *g = mnl_nlmsg_put_extra_header(h, sizeof *g);
    h->nlmsg_type = family;
    h->nlmsg_flags = NLM_F_REQUEST;
    g->cmd = command;
    g->version = NBD_GENL_VERSION;
    return h;
}

static int on_attribute(const struct nlattr *a, void *family)
{
    if (mnl_attr_get_type(a) == CTRL_ATTR_FAMILY_ID && mnl_attr_validate(a, MNL_TYPE_U16) >= 0)
        *(uint16_t *)family = mnl_attr_get_u16(a);
    return MNL_CB_OK;
}

/* Returns the number of nbd's netlink family, or 0. */
static uint16_t family_of(struct mnl_socket *s)
{
    union message m = {.bytes = ""};
    struct nlmsghdr *h = begin(&m, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
    uint16_t family = 0;
    mnl_attr_put_strz(h, CTRL_ATTR_FAMILY_NAME, NBD_GENL_FAMILY_NAME);
    if (mnl_socket_sendto(s, h, h->nlmsg_len) > 0 &&
        mnl_nlmsg_ok(h, (int)mnl_socket_recvfrom(s, &m, sizeof m)) && h->nlmsg_type == GENL_ID_CTRL)
        (void)mnl_attr_parse(h, sizeof(struct genlmsghdr), on_attribute, &family);
    return family;
}

void nbd_add(unsigned number)
{
    /* The kernel has done its work, and has answered, when sendto() returns. */
    struct mnl_socket *s = mnl_socket_open2(NETLINK_GENERIC, SOCK_CLOEXEC | SOCK_NONBLOCK);
    uint16_t family = s ? family_of(s) : 0;
    if (family) {
        union message m = {.bytes = ""};
        struct nlmsghdr *h = begin(&m, family, NBD_CMD_CONNECT);
        mnl_attr_put_u32(h, NBD_ATTR_INDEX, number);
        mnl_attr_put_u64(h, NBD_ATTR_SIZE_BYTES, 0);
        mnl_attr_nest_end(h, mnl_attr_nest_start(h, NBD_ATTR_SOCKETS));
        (void)mnl_socket_sendto(s, h, h->nlmsg_len);
    }
    if (s)
        mnl_socket_close(s);
}
