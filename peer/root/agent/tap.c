/* Makes the environments' bridges and TAPs. See tap.h. */
#include "peer/root/agent/tap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_bridge.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/root/agent/firewall.h"
#include "peer/root/agent/links.h"
#include "peer/base/fail.h"

#define PORTS_MAX 1024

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

static int control_socket(char *why, size_t why_size)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        snprintf(why, why_size, "can't make a socket: %s", strerror(errno));
    return fd;
}

void agent_ifreq(struct ifreq *r, const char *name)
{
    memset(r, 0, sizeof *r);
    snprintf(r->ifr_name, sizeof r->ifr_name, "%.15s", name);
}

static int set_mtu(int fd, const char *name, unsigned mtu)
{
    struct ifreq r;
    agent_ifreq(&r, name);
    r.ifr_mtu = (int)mtu;
    return ioctl(fd, SIOCSIFMTU, &r);
}

/* Sets an interface up or down. The host doesn't answer ARP there, see keep_ip_off(). */
static int set_up(int fd, const char *name, bool up)
{
    struct ifreq r;
    agent_ifreq(&r, name);
    if (ioctl(fd, SIOCGIFFLAGS, &r))
        return -1;
    r.ifr_flags = (short)(up ? r.ifr_flags | IFF_UP | IFF_NOARP : r.ifr_flags & ~IFF_UP);
    return ioctl(fd, SIOCSIFFLAGS, &r);
}

/* Writes only if the value differs, because every write to a bridge's setting is reported to all
 * programs that watch interfaces. */
static void set_number(const char *path, const char *value)
{
    char now[16] = "";
    int fd = open(path, O_RDWR | O_CLOEXEC);
    ssize_t n;
    if (fd < 0)
        return; /* the setting doesn't exist, for example without IPv6 */
    n = read(fd, now, sizeof now - 1);
    if (n > 0 && strtoul(now, NULL, 0) != strtoul(value, NULL, 0))
        n = pwrite(fd, value, strlen(value), 0);
    close(fd);
}

static void set_sysctl(const char *family, const char *name, const char *what, const char *value)
{
    char path[96];
    snprintf(path, sizeof path, "/proc/sys/net/%s/conf/%.15s/%s", family, name, what);
    set_number(path, value);
}

/* A bridge takes frames to a link-local group (01:80:c2:00:00:0x, IEEE 802.1Q, table 8-1) for its
 * host's. It delivers them through the port on which they came, so the bridge's own device, its
 * sysctls and its chain don't see them. Among guests these are ordinary frames, so the mask makes
 * the bridge forward them. The bridge's mask can't have :02 (LACP), but a port's can. :00 is
 * forwarded without STP, and :01 (PAUSE) is never forwarded. */
static void set_mask(const char *name, const char *of, const char *value)
{
    char path[96];
    snprintf(path, sizeof path, "/sys/class/net/%.15s/%s/group_fwd_mask", name, of);
    set_number(path, value);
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
    char path[64];
    struct dirent *port;
    DIR *ports;
    keep_ip_off(bridge);
    set_mask(bridge, "bridge", "0xfff8");
    snprintf(path, sizeof path, "/sys/class/net/%.15s/brif", bridge);
    ports = opendir(path);
    while (ports && (port = readdir(ports)))
        if (port->d_name[0] != '.' && strcmp(port->d_name, lan))
            keep_port_off(port->d_name);
    if (ports)
        closedir(ports);
}

int agent_bridge_open(const char *bridge, unsigned mtu, char *why, size_t why_size)
{
    int err = 0, fd = control_socket(why, why_size);
    if (fd < 0)
        return VI_EIO;
    if (ioctl(fd, SIOCBRADDBR, bridge) && errno != EEXIST)
        err = agent_cant(why, why_size, bridge, "make the bridge");
    if (!err) {
        keep_ip_off(bridge);
        set_mask(bridge, "bridge", "0xfff8");
        if (set_mtu(fd, bridge, mtu) || set_up(fd, bridge, true))
            err = agent_cant(why, why_size, bridge, "set the bridge up");
    }
    close(fd);
    return err;
}

/* Also if it is in another bridge. */
static int join_bridge(const char *bridge, const char *port)
{
    errno = agent_link_join((int)if_nametoindex(port), (int)if_nametoindex(bridge));
    return errno ? -1 : 0;
}

static int attach(const char *tap, bool queues, char *why, size_t why_size)
{
    struct ifreq r;
    int size = 10, fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return agent_cant(why, why_size, "/dev/net/tun", "open it (modprobe tun)");
    agent_ifreq(&r, tap);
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
    int err = 0, fd = control_socket(why, why_size);
    if (fd < 0)
        return VI_EIO;
    keep_ip_off(tap);
    if (set_mtu(fd, tap, agent_port_mtu(mtu)) || join_bridge(bridge, tap) || set_up(fd, tap, true))
        err = agent_cant(why, why_size, tap, "put the TAP into its bridge");
    keep_port_off(tap);
    close(fd);
    return err;
}

int agent_port_up(const char *name, unsigned mtu, char *why, size_t why_size)
{
    int err = 0, fd = control_socket(why, why_size);
    if (fd < 0)
        return VI_EIO;
    keep_ip_off(name);
    if (set_mtu(fd, name, mtu) || set_up(fd, name, true))
        err = agent_cant(why, why_size, name, "set it up");
    close(fd);
    return err;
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
    int ports[PORTS_MAX], err = 0;
    struct ifreq r;
    unsigned long args[4] = {BRCTL_GET_PORT_LIST, (unsigned long)(uintptr_t)ports, PORTS_MAX, 0};
    int fd = control_socket(why, why_size);
    if (fd < 0)
        return VI_EIO;
    if (!if_nametoindex(bridge)) { /* somebody else has removed it, but its chain may still exist */
        agent_guard_remove(bridge);
        goto out;
    }
    memset(ports, 0, sizeof ports);
    agent_ifreq(&r, bridge);
    r.ifr_data = (char *)args;
    if (ioctl(fd, SIOCDEVPRIVATE, &r) < 0) {
        err = agent_cant(why, why_size, bridge, "list what is in the bridge");
        goto out;
    }
    for (int i = 0; i < PORTS_MAX; i++)
        if (ports[i]) {
            char name[IF_NAMESIZE] = "?";
            if_indextoname((unsigned)ports[i], name);
            snprintf(why, why_size, "%s: %s is still in the bridge", bridge, name);
            err = VI_ESTATE;
            goto out;
        }
    if (set_up(fd, bridge, false) || ioctl(fd, SIOCBRDELBR, bridge))
        err = agent_cant(why, why_size, bridge, "remove the bridge");
    else
        agent_guard_remove(bridge);
out:
    close(fd);
    return err;
}

int agent_bridge_forget(const char *tap, char *why, size_t why_size)
{
    char path[96];
    int err = 0, fd;
    snprintf(path, sizeof path, "/sys/class/net/%.15s/brport/flush", tap);
    fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return 0; /* this namespace has no sysfs of its own: the entries age */
    if (fd < 0 || write(fd, "1", 1) != 1)
        err = agent_cant(why, why_size, tap, "make the bridge forget what was behind it");
    if (fd >= 0)
        close(fd);
    return err;
}
