/* Makes a guest's own file fit the host that has the guest now. Pure. */
#ifndef PEER_GUESTS_FILE_HERE_H
#define PEER_GUESTS_FILE_HERE_H

#include "xen/xl_file.h"

#define HERE_PATH 512
#define HERE_SIZE (3 * HV_FILE_MAX + (HV_DISKS_MAX + HV_BOOT_MAX + 2) * (HERE_PATH + 64))

/* Where this host has what a description names. "": as the file says. */
struct here_places {
    char kernel[HERE_PATH], ramdisk[HERE_PATH];
    char disk[HV_DISKS_MAX][HERE_PATH];
    bool qcow2[HV_DISKS_MAX];
    char bridge[HV_VIFS_MAX][16];
};

/* Writes the text, in which the statements that don't hold here are comments, and then those that
 * do. */
void file_for_here(const char *text, const struct hv_description *d, const struct here_places *at,
                   char out[HERE_SIZE]);

#endif
