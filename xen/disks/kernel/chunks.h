/* Writes a copy's data to thin storage at the cost of those data. Places count in bytes.
 *
 * A thin pool zeroes a new chunk first, unless one request overwrites all of it. The kernel's cache
 * writes a device page by page, so whole chunks go past it. That needs data which are aligned to
 * DISK_SECTOR_MAX. Only one thread may use the descriptor. False: errno says why. */
#ifndef XEN_DISK_CHUNKS_H
#define XEN_DISK_CHUNKS_H

#include "xen/disks/disk.h"

bool chunks_write(int disk, const uint8_t *data, size_t len, uint64_t at);
/* For a range that reads as zeros: chunks of zeros are left out. */
bool chunks_fill(int disk, const uint8_t *data, size_t len, uint64_t at);

#endif
