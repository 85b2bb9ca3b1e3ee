/* Reads the network and disk traffic of a Xen host and its guests from dom0's sysfs. `sys` is where
 * that is mounted. What can't be read counts as no traffic. */
#ifndef XEN_LIBXL_METER_H
#define XEN_LIBXL_METER_H

#include "xen/hypervisor.h"

#define METER_DEVICES 256 /* network cards and disks; further ones are ignored */

/* Each device's counters at the last reading, so that one that comes or goes causes no jump. Begin
 * with all zeros. */
struct meter {
    struct io_host total;
    unsigned n;
    struct meter_device {
        char name[48];
        uint64_t at_us, counter[3];
    } device[METER_DEVICES];
};

/* Adds to m->total what has happened since the last call. */
void meter_host(struct meter *m, const char *sys, vi_time now);
/* Tells whether the guest's disk with this number of Xen's is on this host's own storage. */
typedef bool meter_is_local(void *arg, const struct hv_guest *g, unsigned device);
/* Adds the counters of their network cards and local disks to the guests' io_bytes. */
void meter_guests(const char *sys, struct hv_guest *guests, unsigned n, meter_is_local *is_local,
                  void *arg);
/* Reads up to `most` decimal numbers that are separated by blanks. Returns how many there are. */
unsigned meter_numbers(const char *text, uint64_t *out, unsigned most);

#endif
