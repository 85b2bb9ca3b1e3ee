/* Runs the host's own programs for storage, such as lvcreate. */
#ifndef XEN_DISK_TOOL_H
#define XEN_DISK_TOOL_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/clock.h"

/* Runs words[0] from the system's folders, without a shell, and waits at most a minute for it. out
 * gets what it printed, and may be NULL. Returns 0, VI_EUNSUPPORTED if it isn't installed, or
 * VI_EIO with its complaint in why.
 *
 * A program that is late is killed, unless it changes volumes. Then it may still do its work, and
 * commands for its group fail until it has ended (stalled.h). The last word names that group. */
int tool_run(const char *const words[], char *out, size_t size, char *why, size_t cap);
/* The same for a command of LVM or ZFS that needn't end with its group or volume. */
int tool_run_on(const char *group, const char *const words[], char *out, size_t size, char *why,
                size_t cap);

struct tool_limits {
    vi_time until; /* the boot time at which it is given up */
    int socket;    /* it is also given up when this is shut down; -1: there is none */
    size_t memory; /* bytes that it may allocate; 0: any number */
};

/* For a program that changes nothing, with a file for what it prints. */
int tool_run_into(const char *const words[], int printed, struct tool_limits limits, char *why,
                  size_t cap);

/* For those who start a program otherwise: where it is, and what its errors say of a failure. */
#define TOOL_PATH 96
bool tool_find(const char *name, char path[TOOL_PATH]);
void tool_complaint(const char *name, int errors, char *why, size_t cap);

#define TOOL_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

#endif
