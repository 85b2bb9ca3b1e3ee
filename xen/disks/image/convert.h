/* Writes the disk that is in a qcow2 image, with a qemu-img that has no rights. */
#ifndef XEN_DISK_CONVERT_H
#define XEN_DISK_CONVERT_H

#include <stdbool.h>
#include <stddef.h>

#define CONVERTER    "qemu-img"
#define NO_CONVERTER "this host has no qemu-img to convert the image: install qemu-utils"

/* Is told how far it is. False ends the conversion. */
typedef bool convert_progress(void *arg, unsigned percent);

/* from: an image that everybody may read. to: a volume full of zeros, or such a file in a folder
 * that only this process's user can enter. Blocks. Returns 0, or an error with its reason. */
int convert_qcow2(int from, int to, convert_progress *progress, void *arg, char *why, size_t cap);

#endif
