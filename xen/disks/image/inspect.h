/* Finds out whether an image is whole, and fit for its use. A download that broke off still says in
 * its first blocks how long it should be. */
#ifndef XEN_DISK_INSPECT_H
#define XEN_DISK_INSPECT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "peer/base/objections.h"

enum image_use {
    IMAGE_FOR_ANYTHING,
    IMAGE_FOR_KERNEL, /* or ramdisk */
    IMAGE_FOR_DATA,   /* a raw disk that nothing boots from */
    IMAGE_FOR_CDROM,
    IMAGE_FOR_GRUB, /* these three boot from a disk, raw or qcow2 */
    IMAGE_FOR_BIOS,
    IMAGE_FOR_UEFI
};

/* Reads only headers and tables; for IMAGE_FOR_ANYTHING also a compressed ramdisk, which takes
 * seconds. Messages call the image `name`. Of a file that can't be opened, nothing is said. */
void image_inspect(const char *path, const char *name, enum image_use use, struct objections *f);

/* May GRUB for Xen fail to boot this cloud image? It finds only the menu of Debian and its
 * relatives. Those have GRUB in their boot sector, and ext4 in their largest partition. */
bool image_needs_firmware(const char *path);

/* Says what uses a device or file that is to be overwritten, or returns NULL. A file's readers keep
 * what they have opened, so they don't count. */
const char *image_target_use(const char *path, const struct stat *st);
/* Does `other` lead to that device or file, too? */
bool image_target_is(const char *other, const struct stat *st);

#endif
