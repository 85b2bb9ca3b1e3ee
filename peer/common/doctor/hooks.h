/* The folder of hooks: executables that are run when something happens (peer/client/watch/hooks.c).
 */
#ifndef PEER_DOCTOR_HOOKS_H
#define PEER_DOCTOR_HOOKS_H

#include <limits.h>
#include <sys/types.h>

#define HOOKS_MOST 32

struct hook {
    char path[PATH_MAX];
    char why[240]; /* why it isn't run; "": it is */
};

struct hooks {
    unsigned n;
    /* In the order of their names. The last place is for the first one that is too many. */
    struct hook hook[HOOKS_MOST + 1];
};

/* Reads the folder. Hidden files, and copies that editors and package managers leave, are left out.
 * A hook is refused unless it is an executable file that only root or `owner` can change. A missing
 * folder has no hooks. */
void hooks_read(struct hooks *h, const char *folder, uid_t owner);

#endif
