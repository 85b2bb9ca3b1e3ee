/* Reads the mounts that are on disks: those of the agent's mount namespace, and then those of each
 * other one that has a process. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "deploy/guest/agent/freeze_find.h"
#include "peer/base/array.h"

/* The source doesn't tell, because a tmpfs may be called /dev/shm, and a node may be anywhere. */
static bool is_on_disk(const struct mountinfo *entry)
{
    return entry->major || !strcmp(entry->type, "btrfs") || !strcmp(entry->type, "zfs");
}

/* Returns false if that process has ended, or if its namespace was read before. */
static bool open_namespace(struct table *t, const char *process)
{
    char path[sizeof "/proc//mountinfo" + NAME_MAX];
    struct stat namespace;

    snprintf(path, sizeof path, "/proc/%s/ns/mnt", process);
    if (stat(path, &namespace))
        return false;
    for (unsigned i = 0; i < t->n_seen; i++)
        if (t->seen[i] == namespace.st_ino)
            return false;

    snprintf(path, sizeof path, "/proc/%s/mountinfo", process);
    t->file = fopen(path, "re");
    if (t->file && t->n_seen < ARRAY_SIZE(t->seen)) /* further ones are read for each process */
        t->seen[t->n_seen++] = namespace.st_ino;
    return t->file != NULL;
}

static void next_namespace(struct table *t)
{
    t->is_complete &= t->pid || feof(t->file); /* another process may end at any time */
    fclose(t->file);
    t->file = NULL;

    for (const struct dirent *e; t->processes && (e = readdir(t->processes));) {
        t->pid = (pid_t)figures_number(e->d_name, "");
        if (t->pid && open_namespace(t, e->d_name))
            return;
    }
}

void table_open(struct table *t, enum table_scope scope)
{
    *t = (struct table){.processes = scope == TABLE_ALL ? opendir("/proc") : NULL};
    t->is_complete = open_namespace(t, "self");
}

bool table_next(struct table *t)
{
    while (t->file) {
        if (getline(&t->line, &t->capacity, t->file) <= 0)
            next_namespace(t);
        else if (mountinfo_parse(t->line, &t->entry) && is_on_disk(&t->entry))
            return true;
    }
    return false;
}

bool table_close(struct table *t)
{
    bool is_complete = t->is_complete && !t->file;

    free(t->line);
    if (t->file)
        fclose(t->file);
    if (t->processes)
        closedir(t->processes);
    return is_complete;
}

dev_t table_device(const struct table *t)
{
    return makedev(t->entry.major, t->entry.minor);
}

/* Most file systems have their disk's number. btrfs has one of its own, whose major is 0. */
dev_t table_disk(const struct table *t)
{
    struct stat node;

    if (t->entry.major)
        return table_device(t);
    return t->entry.source[0] != '/' || stat(t->entry.source, &node) ? 0 : node.st_rdev;
}
