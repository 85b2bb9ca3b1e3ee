/* A host's network interface. See iface.h. */
#include "peer/common/link/iface.h"

#include <ctype.h>
#include <dirent.h>
#include <linux/if_bridge.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

#define PORTS_MAX 1024 /* the most ports that a Linux bridge can have */

bool iface_name_ok(const char *name)
{
    size_t n = strlen(name);
    if (n == 0 || n >= IFNAMSIZ || !isalnum((unsigned char)name[0]))
        return false;
    for (size_t i = 0; i < n; i++)
        if (!isalnum((unsigned char)name[i]) && !strchr("._-@", name[i]))
            return false;
    return true;
}

bool iface_in_bridge(const char *iface, const char *bridge)
{
    int ports[PORTS_MAX] = {0}, index = (int)if_nametoindex(iface);
    unsigned long args[4] = {BRCTL_GET_PORT_LIST, (unsigned long)(uintptr_t)ports, PORTS_MAX, 0};
    struct ifreq r = {.ifr_data = (char *)args};
    int fd = index ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    bool in = false;
    if (fd < 0)
        return false;
    snprintf(r.ifr_name, sizeof r.ifr_name, "%.15s", bridge);
    if (ioctl(fd, SIOCDEVPRIVATE, &r) >= 0) /* returns the number of ports */
        for (int i = 0; i < PORTS_MAX && !in; i++)
            in = ports[i] == index;
    close(fd);
    return in;
}

bool iface_may_be_declared(const char *bridge)
{
    return iface_name_ok(bridge) &&
           !(bridge[0] == 'v' && bridge[1] && strchr("itplk", bridge[1]) && bridge[2] == '-');
}

static bool has(const char *iface, size_t len, const char *file)
{
    char path[64];
    snprintf(path, sizeof path, "/sys/class/net/%.*s/%s", (int)len, iface, file);
    return access(path, F_OK) == 0;
}

/* A bridge of Open vSwitch may have a VLAN after a dot. Its interface is that of no hardware. */
bool iface_may_be_bridge(const char *bridge)
{
    size_t stem = strcspn(bridge, ".");
    bool has_ovs = if_nametoindex("ovs-system") || if_nametoindex("ovs-netdev");
    return has(bridge, strlen(bridge), "bridge") ||
           (has_ovs && has(bridge, stem, "") && !has(bridge, stem, "device") &&
            !has(bridge, stem, "bridge"));
}

void iface_list_bridges(char *out, size_t cap)
{
    struct if_nameindex *all = if_nameindex();

    out[0] = '\0';
    for (const struct if_nameindex *i = all; i && i->if_name; i++)
        if (iface_may_be_declared(i->if_name) && has(i->if_name, strlen(i->if_name), "bridge"))
            vi_text_item(out, cap, ", ", "%s", i->if_name);
    if (all)
        if_freenameindex(all);
}

static bool has_link(const char *port)
{
    char path[64];
    snprintf(path, sizeof path, "/sys/class/net/%.15s/carrier", port);
    return file_has(path, "1");
}

/* Those of guests, real or simulated, and Violin's own. A guest's file may give its port any name,
 * but only Xen's devices have a `nodename`. */
static bool ends_here(const char *port)
{
    return !iface_may_be_declared(port) || !strncmp(port, "vs-", 3) ||
           has(port, strlen(port), "device/nodename") || has(port, strlen(port), "tun_flags");
}

bool iface_bridge_has_cable(const char *bridge)
{
    char path[64];
    const struct dirent *port;
    bool any = false, link = false;
    DIR *ports;
    snprintf(path, sizeof path, "/sys/class/net/%.15s/brif", bridge);
    ports = opendir(path);
    while (ports && !link && (port = readdir(ports)))
        if (!ends_here(port->d_name)) {
            any = true;
            link = has_link(port->d_name);
        }
    if (ports)
        closedir(ports);
    return link || !any;
}

void iface_pair_names(const struct vi_id *env, char port[16], char end[16])
{
    snprintf(port, IFNAMSIZ, "vl-%02x%02x%02x%02x", env->b[0], env->b[1], env->b[2], env->b[3]);
    snprintf(end, IFNAMSIZ, "vk-%.8s", port + 3);
}
