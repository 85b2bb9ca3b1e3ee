/* What the files share that find and open the guest's file systems. */
#ifndef DEPLOY_GUEST_AGENT_FREEZE_FIND_H
#define DEPLOY_GUEST_AGENT_FREEZE_FIND_H

#include <dirent.h>
#include <stdio.h>

#include "deploy/guest/agent/freeze.h"
#include "deploy/guest/agent/mountinfo.h"

/* ---- freeze_table.c */

enum table_scope { TABLE_OWN, TABLE_ALL };

struct table {
    struct mountinfo entry; /* valid until the next table_next() */
    pid_t pid;              /* whose root its path begins at; 0: the agent's */

    DIR *processes;
    FILE *file;
    char *line;
    size_t capacity;
    bool is_complete;
    unsigned n_seen;
    ino_t seen[1024];
};

void table_open(struct table *t, enum table_scope scope);
bool table_next(struct table *t);
/* Returns whether the table was read to its end. */
bool table_close(struct table *t);
/* Of the present entry. The disk is 0 if it is unknown. */
dev_t table_device(const struct table *t);
dev_t table_disk(const struct table *t);

/* ---- freeze_disks.c: what sysfs tells of block devices */

/* Finds the node with the kernel's own name, which `lvrename` doesn't change. Returns 0,
 * FIND_UNREACHABLE, or FIND_GONE if the disk no longer exists. */
int disks_node(dev_t disk, char node[PATH_MAX]);
/* Through how many loop devices its writes go. */
unsigned disks_depth(dev_t disk);
/* Whether a volume or a RAID is built on it. */
bool disks_is_held(dev_t disk);

/* A file system that is alive, although no process may see a mount of it. */
struct live {
    const char *type;
    unsigned n_disks; /* further ones of btrfs are left out */
    dev_t disk[64];
};

/* Whether disks_each_live() knows the file systems of this type. */
bool disks_tells_of(const char *type);
void disks_each_live(void (*visit)(const struct live *fs, void *arg), void *arg);

#endif
