/* The TAPs of an arriving HVM guest. Its device model would make them, but starts only after the
 * stream. So they are made here, for the hotplug scripts, and it opens them later.
 *
 * Such a TAP drops all frames until then. It outlives the device model, so xenstore has a note
 * DOMID-DEVID of each. */
#include "xen/libxl/early.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "peer/base/file.h"
#include "peer/base/system/netdev.h"

#define NOTES "/tool/violin/taps"
#define NAME  "vif%u.%u-emu" /* libxl's */

static bool add_option(libxl_string_list *list, const char *option, const char *value)
{
    size_t n = (size_t)libxl_string_list_length(list);
    char **longer = realloc(*list, (n + 3) * sizeof *longer);

    if (!longer)
        return false;
    *list = longer;
    longer[n + 2] = NULL;
    return (longer[n] = strdup(option)) && (longer[n + 1] = strdup(value));
}

bool backend_tap_make(struct backend *lx, uint32_t domid, const libxl_device_nic *nic,
                      libxl_string_list *arguments)
{
    struct ifreq tap = {.ifr_flags = IFF_TAP | IFF_NO_PI};
    unsigned id = (unsigned)nic->devid;
    char device[160], netdev[96];
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    bool made = snprintf(tap.ifr_name, IFNAMSIZ, NAME, domid, id) < IFNAMSIZ && fd >= 0 &&
                backend_xs_write(lx, tap.ifr_name, NOTES "/%u-%u", domid, id) &&
                !ioctl(fd, TUNSETIFF, &tap) && !ioctl(fd, TUNSETPERSIST, 1);

    file_close_once(&fd);
    snprintf(device, sizeof device, "%s,id=nic%u,netdev=net%u,mac=" LIBXL_MAC_FMT,
             nic->model ? nic->model : "rtl8139", id, id, LIBXL_MAC_BYTES(nic->mac));
    snprintf(netdev, sizeof netdev, "type=tap,id=net%u,ifname=%s,script=no,downscript=no", id,
             tap.ifr_name);
    return made && add_option(arguments, "-device", device) &&
           add_option(arguments, "-netdev", netdev);
}

/* Unlike TUNSETPERSIST, this works while a dying device model still has it open. */
static bool remove_tap(const char *name)
{
    (void)netdev_remove(name);
    return !if_nametoindex(name);
}

static bool is_gone(struct backend *lx, uint32_t domid)
{
    libxl_dominfo info;

    libxl_dominfo_init(&info);
    int rc = libxl_domain_info(lx->ctx, &info, domid);
    bool gone = rc == ERROR_DOMAIN_NOTFOUND || (!rc && info.dying);
    libxl_dominfo_dispose(&info);
    return gone;
}

void backend_taps_sweep(struct backend *lx)
{
    unsigned n = 0;
    char **notes = backend_xs_list(lx, NOTES, &n);

    for (unsigned i = 0; notes && i < n; i++) {
        if (!is_gone(lx, (uint32_t)strtoul(notes[i], NULL, 10)))
            continue;

        char *name = backend_xs_read(lx, NOTES "/%s", notes[i]);
        if (name && remove_tap(name))
            (void)backend_xs_write(lx, NULL, NOTES "/%s", notes[i]);
        free(name);
    }
    free(notes);
}
