/* Lets a thread do other work while it waits for a command of LVM or ZFS. */
#ifndef XEN_DISK_WAITING_H
#define XEN_DISK_WAITING_H

#include <stdbool.h>
#include <sys/types.h>

#include "peer/base/clock.h"

#define WAITING_TICK_MS 100

struct awaited {
    char program[16];
    char subject[128]; /* GROUP, GROUP/VOLUME or /dev/GROUP/VOLUME */
    pid_t pid;
    vi_time since; /* boot time */
};

/* Is called at each tick of a wait, and with NULL when that is over. It isn't called for its own
 * waits. False: the wait is to end now, and the command counts as stalled. */
typedef bool waiting_hook(void *arg, const struct awaited *command);

/* It holds for this thread only. hook may be NULL. */
void waiting_set_hook(waiting_hook *hook, void *arg);
bool waiting_tick(const struct awaited *command);
void waiting_end(void);

#endif
