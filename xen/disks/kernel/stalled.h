/* Commands of LVM and ZFS that were given up, and still run. Any thread may call these.
 *
 * LVM changes a pool in several steps, with its volumes suspended. If it is killed in between, they
 * stay suspended, and LVM and the kernel disagree about the pool for good. Nor can its caller wait
 * without a bound, because LVM may be reading a device that waits for this very caller.
 *
 * So such a command is left to finish. Its group gets no other command meanwhile: a change would
 * take effect at an unknown time, and a report could miss what the first one is about to do.
 * Only the reports of ZFS still run (tool.c).
 *
 * A group is given by its name, as GROUP/VOLUME, or as /dev/GROUP/VOLUME. */
#ifndef XEN_DISK_STALLED_H
#define XEN_DISK_STALLED_H

#include <stdbool.h>

#include "xen/disks/kernel/waiting.h"

/* Call these around each command that changes volumes. If the agent ends in between, the next one
 * takes the command for a stalled one. */
void stalled_note_start(const struct awaited *command);
void stalled_note_end(const struct awaited *command);
/* Instead of the second: takes over this child, which the caller hasn't reaped. */
void stalled_add(const struct awaited *command);

/* Does this pool, path or wish name the command's group? */
bool stalled_may_concern(const struct awaited *command, const char *place);

/* The sentence for the operator. */
void stalled_describe(const struct awaited *command, char *out, size_t cap);
/* Has the group such a command? why then says so. NULL stands for any group. Only the first call
 * may block: it gives an earlier agent's commands some seconds. */
bool stalled_in(const char *group, char *why, size_t cap);
/* The same, but now and then it gives the command some seconds: its storage may just have come
 * back. */
bool stalled_after_waiting(const char *group, char *why, size_t cap);

#endif
