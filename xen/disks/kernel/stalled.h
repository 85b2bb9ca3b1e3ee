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
#include <sys/types.h>

/* Takes over this child, which the caller hasn't reaped. */
void stalled_add(const char *group, const char *program, pid_t pid);
/* Has the group such a command? why then says so. It never blocks. */
bool stalled_in(const char *group, char *why, size_t cap);
/* The same, but now and then it gives the command some seconds: its storage may just have come
 * back. */
bool stalled_after_waiting(const char *group, char *why, size_t cap);

#endif
