/* Parses a line of /proc/self/mountinfo (proc(5)). Unlike /proc/self/mounts, it tells which file
 * system a mount belongs to. Pure. */
#ifndef DEPLOY_GUEST_AGENT_MOUNTINFO_H
#define DEPLOY_GUEST_AGENT_MOUNTINFO_H

#include <stdbool.h>
#include <stdint.h>

struct mountinfo {
    uint32_t id;
    uint32_t major, minor; /* the same for all mounts of a file system, also for subvolumes */
    const char *path, *type, *source;
};

/* Changes `line`, and lets the texts in *out point into it. Returns false if it is malformed. */
bool mountinfo_parse(char *line, struct mountinfo *out);

#endif
