/* What follows from the settings for hosts that sleep. A simulated host shares its machine with
 * others, so it gets no default that would touch that machine. See config.h. */
#include "peer/common/config/config.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static bool sleeps_for_real(const struct config *c)
{
    return strcmp(c->sleep, "off") != 0 && !strcmp(c->hypervisor, "libxl");
}

const char *config_power_off(const struct config *c)
{
    if (c->power_off[0] && strcmp(c->sleep, "off") != 0)
        return c->power_off;
    if (!sleeps_for_real(c))
        return NULL;
    return strcmp(c->sleep, "suspend") != 0 ? "systemctl --check-inhibitors=yes poweroff"
                                            : "systemctl --check-inhibitors=yes suspend";
}

bool config_arms_card(const struct config *c)
{
    return sleeps_for_real(c) && !strcmp(c->wake_on_lan, "auto");
}

bool config_wake_mac(const struct config *c, unsigned char mac[6])
{
    const char *p = c->wake_on_lan;
    unsigned char read[6], any = 0;
    for (unsigned i = 0; i < sizeof read; i++, p += 3) {
        if (!isxdigit((unsigned char)p[0]) || !isxdigit((unsigned char)p[1]) ||
            (i < 5 ? p[2] != ':' && p[2] != '-' : p[2] != 0))
            return false;
        read[i] = (unsigned char)strtoul(p, NULL, 16);
        any |= read[i];
    }
    if (!any || (read[0] & 1))
        return false;
    memcpy(mac, read, sizeof read);
    return true;
}
