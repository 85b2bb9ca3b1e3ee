/* The network card that listens for Wake-on-LAN. See card.h. */
#include "peer/root/agent/card.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "peer/base/system/netdev.h"

#define DEPTH 4 /* interfaces above a card */

static bool ask(const char *name, void *request)
{
    return netdev_ask(name, SIOCETHTOOL, &(struct ifreq){.ifr_data = request});
}

/* A card that is off has its permanent address, whichever a bond has given it. */
bool agent_card_ethtool(const char *name, uint8_t mac[6])
{
    struct ethtool_value link = {.cmd = ETHTOOL_GLINK};
    struct ethtool_wolinfo wol = {.cmd = ETHTOOL_GWOL};
    struct {
        uint32_t cmd, size; /* as struct ethtool_perm_addr */
        uint8_t data[6];
    } address = {ETHTOOL_GPERMADDR, sizeof address.data, {0}};
    bool armed = ask(name, &link) && link.data && ask(name, &wol) && (wol.supported & WAKE_MAGIC) &&
                 ask(name, &address);
    if (armed && !(wol.wolopts & WAKE_MAGIC)) {
        wol.cmd = ETHTOOL_SWOL;
        wol.wolopts |= WAKE_MAGIC;
        armed = ask(name, &wol);
    }
    if (armed)
        memcpy(mac, address.data, sizeof address.data);
    return armed;
}

static bool find(const char *sys, const char *name, agent_card_arm *arm, uint8_t mac[6],
                 unsigned depth)
{
    if (arm(name, mac))
        return true;

    EACH_NAME (below, PATH_OF("%s/%s", sys, name))
        if (depth && !strncmp(below.name, "lower_", 6) &&
            find(sys, below.name + 6, arm, mac, depth - 1))
            return true;
    return false;
}

bool agent_card_find(const char *sys, const char *iface, agent_card_arm *arm, uint8_t mac[6])
{
    return find(sys, iface, arm, mac, DEPTH);
}
