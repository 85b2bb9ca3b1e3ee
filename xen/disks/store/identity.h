/* Tells a volume or file from another one that has its path later, and whether it was written to.
 * These block, and return false if they can't tell. */
#ifndef XEN_DISK_IDENTITY_H
#define XEN_DISK_IDENTITY_H

#include "peer/base/id.h"

/* Stays the same when it is renamed, resized or written to, and after a reboot. */
bool identity_of(const char *path, struct vi_id *out);
/* Changes when it is put to another use: with any write to a file, and with one to the beginning of
 * a volume, where partition tables and superblocks are. It outlasts a reboot. */
bool identity_of_contents(const char *path, struct vi_id *out);

enum { IDENTITY_NO_VOLUME, IDENTITY_UNWRITTEN };
/* Returns IDENTITY_UNWRITTEN plus the sectors that were written to a volume or discarded since it
 * was activated. A file, or a volume that isn't active, gives IDENTITY_NO_VOLUME. */
uint64_t identity_write_count(const char *path);

#endif
