/* Makes a cloud guest's seed (peer/daemon/provision/seed.h) fit a copy of that guest. Pure. */
#ifndef PEER_COMMANDS_BACKUP_RESEED_H
#define PEER_COMMANDS_BACKUP_RESEED_H

#include "peer/base/fat.h"
#include "xen/hypervisor.h"

struct reseed {
    char uuid[VI_UUID_TEXT], name[HV_NAME_MAX], mac[HV_VIFS_MAX][18];
    bool dhcp; /* instead of the original's address */
};

/* False: the disk is no seed as Violin writes it, and stays as it is. */
bool reseed(uint8_t disk[FAT_BYTES], const struct reseed *copy);

#endif
