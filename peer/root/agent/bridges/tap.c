/* Makes the environments' bridges and TAPs. See tap.h. */
#include "peer/root/agent/bridges/tap.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/root/agent/bridges/firewall.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"

void agent_bridge_name(const struct vi_id *e, char out[AGENT_IFNAME])
{
    snprintf(out, AGENT_IFNAME, "vi-%02x%02x%02x%02x", e->b[0], e->b[1], e->b[2], e->b[3]);
}

void agent_tap_name(const struct vi_id *e, char out[AGENT_IFNAME])
{
    snprintf(out, AGENT_IFNAME, "vt-%02x%02x%02x%02x", e->b[0], e->b[1], e->b[2], e->b[3]);
}

int agent_cant(char *why, size_t why_size, const char *name, const char *what)
{
    return vi_fail(VI_EIO, why, why_size, "%s: can't %s: %s", name, what, strerror(errno));
}

/* The host doesn't answer ARP there, see keep_ip_off(). */
static bool set_up(const char *name)
{
    return netdev_change_flags(name, IFF_UP | IFF_NOARP, 0);
}

static bool set_mtu(const char *name, unsigned mtu)
{
    return netdev_ask(name, SIOCSIFMTU, &(struct ifreq){.ifr_mtu = (int)mtu});
}

/* Writes only if the value differs, because every write to a bridge's setting is reported to all
 * programs that watch interfaces. */
static void set_number(const char *path, const char *value)
{
    char now[16];

    /* The setting may not exist, for example without IPv6. */
    if (file_read_line(path, now, sizeof now) && strtoul(now, NULL, 0) != strtoul(value, NULL, 0))
        (void)file_write_text(path, value);
}

static void set_sysctl(const char *family, const char *name, const char *what, const char *value)
{
    set_number(PATH_OF("/proc/sys/net/%s/conf/%.15s/%s", family, name, what), value);
}

/* A bridge takes frames to a link-local group (01:80:c2:00:00:0x, IEEE 802.1Q, table 8-1) for its
 * host's. It delivers them through the port on which they came, so the bridge's own device, its
 * sysctls and its chain don't see them. Among guests these are ordinary frames, so the mask makes
 * the bridge forward them. The bridge's mask can't have :02 (LACP), but a port's can. :00 is
 * forwarded without STP, and :01 (PAUSE) is never forwarded. */
static void set_mask(const char *name, const char *of, const char *value)
{
    set_number(PATH_OF("/sys/class/net/%.15s/%s/group_fwd_mask", name, of), value);
}

/* Keeps guests from reaching the host over IP.
 *
 * The bridge has no address, but in Linux an address belongs to the host and not to an interface
 * (RFC 1122, section 3.3.4.2, the weak model). So the host would answer ARP for any of its
 * addresses here, and accept or route what is sent to the bridge's MAC. Therefore ARP is off
 * (IFF_NOARP in set_up()), and nothing is routed. The strict source check of RFC 3704 refuses every
 * source, because no route leads here; it is only loose if conf/all says so.
 *
 * firewall.h protects better. This is for kernels that lack what it needs. */
static void keep_ip_off(const char *name)
{
    set_sysctl("ipv6", name, "disable_ipv6", "1");
    set_sysctl("ipv4", name, "arp_ignore", "8");
    set_sysctl("ipv4", name, "forwarding", "0");
    set_sysctl("ipv4", name, "rp_filter", "1");
}

static void keep_port_off(const char *port)
{
    keep_ip_off(port);
    set_mask(port, "brport", "0xfffd");
}

void agent_bridge_keep_host_out(const char *bridge, const char *lan)
{
    keep_ip_off(bridge);
    set_mask(bridge, "bridge", "0xfff8");
    EACH_NAME (port, PATH_OF("/sys/class/net/%.15s/brif", bridge))
        if (strcmp(port.name, lan))
            keep_port_off(port.name);
}

int agent_bridge_open(const char *bridge, unsigned mtu, char *why, size_t why_size)
{
    if (!netdev_ask(bridge, SIOCBRADDBR, &(struct ifreq){0}) && errno != EEXIST)
        return agent_cant(why, why_size, bridge, "make the bridge");

    keep_ip_off(bridge);
    set_mask(bridge, "bridge", "0xfff8");
    if (!set_mtu(bridge, mtu) || !set_up(bridge))
        return agent_cant(why, why_size, bridge, "set the bridge up");
    return 0;
}

static int attach(const char *tap, bool queues, char *why, size_t why_size)
{
    struct ifreq r = {0};
    int size = 10, fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return agent_cant(why, why_size, "/dev/net/tun", "open it (modprobe tun)");
    snprintf(r.ifr_name, sizeof r.ifr_name, "%.15s", tap);
    r.ifr_flags = (short)(IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | (queues ? IFF_MULTI_QUEUE : 0));
    if (ioctl(fd, TUNSETIFF, &r) || ioctl(fd, TUNSETVNETHDRSZ, &size)) {
        int err = agent_cant(why, why_size, tap, "make the TAP");
        close(fd);
        return err;
    }
    return fd;
}

int agent_tap_queue(const char *tap, char *why, size_t why_size)
{
    return attach(tap, true, why, why_size);
}

int agent_tap_join(const char *tap, const char *bridge, unsigned mtu, char *why, size_t why_size)
{
    int err = 0;

    /* Its MTU comes first, since a bridge takes the least of its ports. */
    keep_ip_off(tap);
    if (!set_mtu(tap, agent_port_mtu(mtu)) ||
        (errno = agent_link_join((int)if_nametoindex(tap), (int)if_nametoindex(bridge))) ||
        !set_up(tap))
        err = agent_cant(why, why_size, tap, "put the TAP into its bridge");
    keep_port_off(tap);
    return err;
}

int agent_port_up(const char *name, unsigned mtu, char *why, size_t why_size)
{
    keep_ip_off(name);
    return set_mtu(name, mtu) && set_up(name) ? 0 : agent_cant(why, why_size, name, "set it up");
}

int agent_tap_open(const char *tap, const char *bridge, unsigned mtu, bool queues, char *why,
                   size_t why_size)
{
    int err, fd = attach(tap, queues, why, why_size);
    if (fd < 0)
        return fd;
    err = agent_tap_join(tap, bridge, mtu, why, why_size);
    if (err)
        close(fd);
    return err ? err : fd;
}

int agent_bridge_remove(const char *bridge, char *why, size_t why_size)
{
    int ports[NETDEV_PORTS];
    char name[IF_NAMESIZE] = "?";
    if (!if_nametoindex(bridge)) { /* somebody else has removed it, but its chain may still exist */
        agent_guard_remove(bridge);
        return 0;
    }

    if (!netdev_ports(bridge, ports))
        return agent_cant(why, why_size, bridge, "list what is in the bridge");
    for (int i = 0; i < NETDEV_PORTS; i++)
        if (ports[i]) {
            if_indextoname((unsigned)ports[i], name);
            return vi_fail(VI_ESTATE, why, why_size, "%s: %s is still in the bridge", bridge, name);
        }

    if (!netdev_change_flags(bridge, 0, IFF_UP) ||
        !netdev_ask(bridge, SIOCBRDELBR, &(struct ifreq){0}))
        return agent_cant(why, why_size, bridge, "remove the bridge");
    agent_guard_remove(bridge);
    return 0;
}

int agent_bridge_forget(const char *tap, char *why, size_t why_size)
{
    /* If this namespace has no sysfs of its own, the entries age. */
    if (file_write_text(PATH_OF("/sys/class/net/%.15s/brport/flush", tap), "1") || errno == ENOENT)
        return 0;
    return agent_cant(why, why_size, tap, "make the bridge forget what was behind it");
}
