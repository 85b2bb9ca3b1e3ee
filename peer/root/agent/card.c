/* The network card that listens for Wake-on-LAN. See card.h. */
#include "peer/root/agent/card.h"

#include <dirent.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEPTH 4 /* interfaces above a card */

static bool ask(int fd, const char *name, void *request)
{
    struct ifreq r = {.ifr_data = request};
    snprintf(r.ifr_name, sizeof r.ifr_name, "%s", name);
    return ioctl(fd, SIOCETHTOOL, &r) == 0;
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
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool armed = fd >= 0 && ask(fd, name, &link) && link.data && ask(fd, name, &wol) &&
                 (wol.supported & WAKE_MAGIC) && ask(fd, name, &address);
    if (armed && !(wol.wolopts & WAKE_MAGIC)) {
        wol.cmd = ETHTOOL_SWOL;
        wol.wolopts |= WAKE_MAGIC;
        armed = ask(fd, name, &wol);
    }
    if (armed)
        memcpy(mac, address.data, sizeof address.data);
    if (fd >= 0)
        close(fd);
    return armed;
}

static bool find(const char *sys, const char *name, agent_card_arm *arm, uint8_t mac[6],
                 unsigned depth)
{
    char path[512];
    struct dirent *e;
    bool found = arm(name, mac);
    DIR *dir;
    snprintf(path, sizeof path, "%s/%s", sys, name);
    if (found || !depth || !(dir = opendir(path)))
        return found;
    while (!found && (e = readdir(dir)))
        found = !strncmp(e->d_name, "lower_", 6) && find(sys, e->d_name + 6, arm, mac, depth - 1);
    closedir(dir);
    return found;
}

bool agent_card_find(const char *sys, const char *iface, agent_card_arm *arm, uint8_t mac[6])
{
    return find(sys, iface, arm, mac, DEPTH);
}
