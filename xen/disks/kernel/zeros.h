/* The zeros of a disk: finds them without reading where that is possible, and makes them without
 * writing. Places count in bytes. */
#ifndef XEN_DISK_ZEROS_H
#define XEN_DISK_ZEROS_H

#include "peer/base/blocks.h"
#include "xen/disks/disk.h"

/* The length of the first stretch of these bytes, which lie at `at` on their disk. It consists of
 * whole blocks of zeros (*zeros), or has no such block. */
size_t zeros_stretch(const uint8_t *data, size_t len, uint64_t at, bool *zeros);

/* Opens the file whose holes are those of `disk`: the disk itself, or `file` below that loop
 * device. file may be NULL. -1: nothing can be known of its holes. */
int zeros_open_holes(const char *disk, const char *file);
/* How many bytes from `at` on are in a hole. holes may be -1. */
uint64_t zeros_hole_at(int holes, uint64_t at);

/* Does the file have less room than its size? */
bool zeros_is_sparse(const char *file);
/* Makes the range read as zeros. A thin disk takes no room for them, and any other keeps its room.
 * scratch has DISK_IO_MAX bytes. False: errno says why not. */
bool zeros_write(int disk, bool thin, uint64_t at, uint64_t len, uint8_t *scratch);

#endif
