/* Finds the file systems on the guest's disks, and opens them by their device numbers. A path is
 * only a way to one of them, and may lead elsewhere at any time. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"
#include "deploy/guest/agent/mountinfo.h"

#define MOUNTINFO     "/proc/self/mountinfo"
#define BLOCK_DEVICES "/sys/dev/block"

/* ---- the table of mounts ---- */

struct table {
    FILE *file;
    char *line;
    size_t capacity;
    struct mountinfo entry; /* valid until the next table_next() */
};

static bool begins_with(const char *text, const char *prefix)
{
    return !strncmp(text, prefix, strlen(prefix));
}

/* A loop device writes to another file system, so its freeze could wait for that one for ever. The
 * source alone doesn't tell, because a tmpfs may be called /dev/shm. */
static bool is_on_disk(const struct mountinfo *entry)
{
    bool has_device = entry->major || !strcmp(entry->type, "btrfs");

    return has_device && begins_with(entry->source, "/dev/") &&
           !begins_with(entry->source, "/dev/loop") && !begins_with(entry->type, "fuse");
}

static bool table_open(struct table *t)
{
    *t = (struct table){.file = fopen(MOUNTINFO, "re")};
    return t->file != NULL;
}

/* Goes to the next mount that is on a disk. */
static bool table_next(struct table *t)
{
    while (getline(&t->line, &t->capacity, t->file) > 0)
        if (mountinfo_parse(t->line, &t->entry) && is_on_disk(&t->entry))
            return true;
    return false;
}

/* Returns whether the table was read to its end. */
static bool table_close(struct table *t)
{
    bool is_complete = feof(t->file);

    free(t->line);
    fclose(t->file);
    return is_complete;
}

static dev_t device_of(const struct mountinfo *entry)
{
    return makedev(entry->major, entry->minor);
}

/* Most file systems have their disk's number. btrfs has one of its own, whose major is 0. */
static dev_t disk_of(const struct mountinfo *entry)
{
    struct stat node;

    if (entry->major)
        return device_of(entry);
    return stat(entry->source, &node) ? 0 : node.st_rdev;
}

/* ---- opening by a mount ---- */

/* The files of btrfs have the numbers of their subvolumes, so only their mount tells. */
static bool is_in_mount(int place, const struct stat *st, const struct mountinfo *entry)
{
    char path[64], text[256];

    if (entry->major)
        return st->st_dev == device_of(entry);
    snprintf(path, sizeof path, "/proc/self/fdinfo/%d", place);
    uint64_t id = figures_number(figures_file(path, text, sizeof text), "mnt_id:");
    return !id || id == entry->id; /* Linux before 3.15 doesn't say */
}

/* `place` is of the kind O_PATH, which takes no ioctl. */
static int open_place(int place)
{
    char path[64];

    snprintf(path, sizeof path, "/proc/self/fd/%d", place);
    return open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* An open file makes `umount` fail, unless it is in a private copy of the mount. Linux before 5.2
 * makes no such copy, and none is made of an unbindable mount. */
static int open_in_copy(int place)
{
    int copy = (int)syscall(SYS_open_tree, place, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | O_CLOEXEC);
    if (copy < 0)
        return open_place(place);

    int fd = open_place(copy);
    close(copy);
    return fd;
}

/* Returns -1 if the mount is covered or has moved, or if it is of a socket or a device. */
static int open_mount(const struct mountinfo *entry)
{
    struct stat st;
    int place = open(entry->path, O_PATH | O_CLOEXEC);
    if (place < 0)
        return -1;

    bool takes_ioctl = !fstat(place, &st) && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode));
    int fd = takes_ioctl && is_in_mount(place, &st, entry) ? open_in_copy(place) : -1;
    close(place);
    return fd;
}

/* The journal of an earlier release has a subvolume's number for btrfs, so the disk counts, too. */
static bool is_mount_of(const struct mountinfo *entry, const struct freeze_mount *m)
{
    return device_of(entry) == m->device || (m->disk && disk_of(entry) == m->disk);
}

/* Returns a descriptor, FIND_UNREACHABLE, or FIND_GONE if it has no mount. */
static int open_any_mount(const struct freeze_mount *m)
{
    struct table t;
    bool is_mounted = false;
    int fd = -1;

    if (!table_open(&t))
        return FIND_UNREACHABLE;
    while (fd < 0 && table_next(&t)) {
        if (is_mount_of(&t.entry, m)) {
            is_mounted = true;
            fd = open_mount(&t.entry);
        }
    }

    bool is_complete = table_close(&t);
    if (fd >= 0)
        return fd;
    return is_complete && !is_mounted ? FIND_GONE : FIND_UNREACHABLE;
}

/* ---- opening by the disk ---- */

/* Returns a descriptor, or -1. Nobody else sees this mount, and it ends with the descriptor. */
static int mount_privately(const char *node, const char *type, const char *access)
{
    int place = -1, fd = -1;
    int context = (int)syscall(SYS_fsopen, type, FSOPEN_CLOEXEC);
    if (context < 0)
        return -1;

    if (!syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "source", node, 0) &&
        !syscall(SYS_fsconfig, context, FSCONFIG_SET_FLAG, access, NULL, 0) &&
        !syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
        place = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY);
    if (place >= 0) {
        fd = open_place(place);
        close(place);
    }
    close(context);
    return fd;
}

/* Finds the node with the kernel's own name, which `lvrename` doesn't change. Returns 0,
 * FIND_UNREACHABLE, or FIND_GONE if the disk no longer exists. */
static int find_node(dev_t disk, char node[PATH_MAX])
{
    char link[64], target[PATH_MAX];
    struct stat st;

    if (!disk || access(BLOCK_DEVICES, F_OK))
        return FIND_UNREACHABLE;
    snprintf(link, sizeof link, BLOCK_DEVICES "/%u:%u", major(disk), minor(disk));
    if (!realpath(link, target))
        return errno == ENOENT ? FIND_GONE : FIND_UNREACHABLE;

    snprintf(node, PATH_MAX, "/dev%.*s", NAME_MAX + 1, strrchr(target, '/'));
    bool is_that_disk = !stat(node, &st) && S_ISBLK(st.st_mode) && st.st_rdev == disk;
    return is_that_disk ? 0 : FIND_UNREACHABLE;
}

/* Linux keeps a frozen file system alive without any mount, and mounting its disk leads to that
 * very one. A live file system has its disk exclusively, so a free disk is never mounted here. */
static int open_disk(dev_t disk, const char *type)
{
    char node[PATH_MAX];
    int problem = find_node(disk, node);
    if (problem)
        return problem;

    int exclusive = open(node, O_RDONLY | O_EXCL | O_NONBLOCK | O_CLOEXEC);
    if (exclusive >= 0) {
        close(exclusive);
        return FIND_GONE;
    }
    if (errno != EBUSY)
        return FIND_UNREACHABLE;

    /* Most types refuse another access than the present one. btrfs would become writable. */
    int fd = mount_privately(node, type, "ro");
    if (fd < 0)
        fd = mount_privately(node, type, "rw");
    return fd < 0 ? FIND_UNREACHABLE : fd;
}

/* ---- what the others call ---- */

static bool is_listed(const struct freeze_journal *j, dev_t device)
{
    for (unsigned i = 0; i < j->n_mounts; i++)
        if (j->mount[i].device == device)
            return true;
    return false;
}

static void add(struct freeze_journal *j, const struct mountinfo *entry)
{
    assert(j->n_mounts < FREEZE_MOUNTS);
    struct freeze_mount *m = &j->mount[j->n_mounts];
    struct freeze_detail *detail = &j->detail[j->n_mounts];

    m->device = device_of(entry);
    m->disk = disk_of(entry);
    snprintf(m->path, sizeof m->path, "%s", entry->path);
    snprintf(detail->type, sizeof detail->type, "%s", entry->type);
    j->n_mounts++;
}

const char *find_all(struct freeze_journal *j)
{
    struct table t;
    bool is_full = false;

    j->n_mounts = 0;
    if (!table_open(&t))
        return MOUNTINFO " can't be opened";
    while (!is_full && table_next(&t)) {
        if (is_listed(j, device_of(&t.entry)))
            continue;
        is_full = j->n_mounts == FREEZE_MOUNTS;
        if (!is_full)
            add(j, &t.entry);
    }

    bool is_complete = table_close(&t);
    if (is_full)
        return "the guest has too many file systems";
    return is_complete ? NULL : MOUNTINFO " can't be read";
}

int find_mounted(const struct freeze_journal *j, unsigned i)
{
    int fd = open_any_mount(&j->mount[i]);

    /* It may have been unmounted just then, and its disk must not be mounted again. */
    if (fd == FIND_UNREACHABLE)
        fd = open_any_mount(&j->mount[i]);
    return fd == FIND_UNREACHABLE ? open_disk(j->mount[i].disk, j->detail[i].type) : fd;
}

int find_frozen(const struct freeze_journal *j, unsigned i)
{
    int fd = open_any_mount(&j->mount[i]);

    return fd < 0 ? open_disk(j->mount[i].disk, j->detail[i].type) : fd;
}
