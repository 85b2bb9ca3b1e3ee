/* A host's network interface. See iface.h. */
#include "peer/common/link/iface.h"

#include <ctype.h>
#include <net/if.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "peer/base/system/netdev.h"
#include "peer/base/text.h"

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
    int ports[NETDEV_PORTS], index = (int)if_nametoindex(iface);
    if (!index || !netdev_ports(bridge, ports))
        return false;

    for (int i = 0; i < NETDEV_PORTS; i++)
        if (ports[i] == index)
            return true;
    return false;
}

bool iface_may_be_declared(const char *bridge)
{
    return iface_name_ok(bridge) &&
           !(bridge[0] == 'v' && bridge[1] && strchr("itplk", bridge[1]) && bridge[2] == '-');
}

static bool has(const char *iface, size_t len, const char *file)
{
    return access(PATH_OF("/sys/class/net/%.*s/%s", (int)len, iface, file), F_OK) == 0;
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
    return file_has(PATH_OF("/sys/class/net/%.15s/carrier", port), "1");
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
    bool has_any = false;

    EACH_NAME (port, PATH_OF("/sys/class/net/%.15s/brif", bridge)) {
        if (ends_here(port.name))
            continue;
        if (has_link(port.name))
            return true;
        has_any = true;
    }
    return !has_any;
}

void iface_pair_names(const struct vi_id *env, char port[16], char end[16])
{
    snprintf(port, IFNAMSIZ, "vl-%02x%02x%02x%02x", env->b[0], env->b[1], env->b[2], env->b[3]);
    snprintf(end, IFNAMSIZ, "vk-%.8s", port + 3);
}
