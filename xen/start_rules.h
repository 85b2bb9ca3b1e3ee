/* What libxl, Xen and QEMU demand of a new domain on any host, by the sources of Xen 4.17 and 4.20.
 * libxl checks these things only while it builds the domain. Pure. */
#ifndef XEN_START_RULES_H
#define XEN_START_RULES_H

#include "xen/hypervisor.h"

#define START_FAULT_TEXT 160

struct start_fault {
    char text[START_FAULT_TEXT];
    int disk, vif;       /* the device that is at fault, or -1 */
    const char *setting; /* else the setting, by its name in xl.cfg(5) */
};

/* False: no host would start it, and *fault says why. */
bool start_rules_hold(const struct hv_description *d, struct start_fault *fault);
/* Does Xen know this name for a disk? hv_vdev_ok() takes more, since records may have such. */
bool start_vdev_is_known(const char *vdev);
/* The `devid` that the guest's i-th interface gets. */
unsigned start_devid_of(const struct hv_description *d, unsigned i);

#endif
