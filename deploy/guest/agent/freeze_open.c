/* Opens the journal's file systems by their device numbers. A path is only a way to one of them,
 * and may lead elsewhere at any time. */
#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze_find.h"
#include "peer/base/file.h"

/* ---- opening by a mount ---- */

/* The files of btrfs have the numbers of their subvolumes, so only their mount tells. */
static bool is_in_mount(int place, const struct stat *st, const struct table *t)
{
    char path[64], text[256];

    if (t->entry.major)
        return st->st_dev == table_device(t);
    snprintf(path, sizeof path, "/proc/self/fdinfo/%d", place);
    uint64_t id = figures_number(figures_file(path, text, sizeof text), "mnt_id:");
    return !id || id == t->entry.id; /* Linux before 3.15 doesn't say */
}

/* `place` is of the kind O_PATH, which takes no ioctl. */
static int open_place(int place)
{
    return open(PATH_OF_FD(place), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* An open file makes `umount` fail, unless it is in a private copy of the mount. Linux before 5.2
 * makes no such copy, and none is made of an unbindable mount, or of another namespace's. */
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
static int open_mount(const struct table *t)
{
    char path[PATH_MAX];
    struct stat st;

    if (t->pid)
        snprintf(path, sizeof path, "/proc/%d/root%s", t->pid, t->entry.path);
    int place = open(t->pid ? path : t->entry.path, O_PATH | O_CLOEXEC);
    if (place < 0)
        return -1;

    bool takes_ioctl = !fstat(place, &st) && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode));
    int fd = takes_ioctl && is_in_mount(place, &st, t) ? open_in_copy(place) : -1;
    close(place);
    return fd;
}

/* A journal may have a subvolume's number for btrfs, so the disk counts, too. */
static bool is_mount_of(const struct table *t, const struct freeze_mount *m)
{
    return table_device(t) == m->device || (m->disk && table_disk(t) == m->disk);
}

/* Returns a descriptor, FIND_UNREACHABLE, or FIND_GONE if it has no mount. */
static int open_any_mount(const struct freeze_mount *m, enum table_scope scope)
{
    struct table t;
    bool is_mounted = false;
    int fd = -1;

    for (table_open(&t, scope); fd < 0 && table_next(&t);) {
        if (is_mount_of(&t, m)) {
            is_mounted = true;
            fd = open_mount(&t);
        }
    }

    bool is_complete = table_close(&t);
    if (fd >= 0)
        return fd;
    return is_complete && !is_mounted ? FIND_GONE : FIND_UNREACHABLE;
}

/* ---- opening by the disk ---- */

/* The file system may end while its disk is being mounted here. That would start it anew, and
 * read-only for whoever mounts it next. So the mount gets an option that Linux ignores for a live
 * file system, and with which none can start: a superblock or a log where there is none. */
static bool forbid_start(int context, const char *type)
{
    if (!strncmp(type, "ext", strlen("ext")))
        return !syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "sb", "0", 0);
    if (!strcmp(type, "xfs"))
        return !syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "logdev", "/dev/null", 0);
    return true;
}

/* Returns a descriptor, or -1. Nobody else sees this mount, and it ends with the descriptor. */
static int mount_privately(const char *node, const char *type, const char *access)
{
    int place = -1, fd = -1;
    int context = (int)syscall(SYS_fsopen, type, FSOPEN_CLOEXEC);
    if (context < 0)
        return -1;

    if (!syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, "source", node, 0) &&
        !syscall(SYS_fsconfig, context, FSCONFIG_SET_FLAG, access, NULL, 0) &&
        forbid_start(context, type) &&
        !syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
        place = (int)syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY);
    if (place >= 0) {
        fd = open_place(place);
        close(place);
    }
    close(context);
    return fd;
}

/* Most types refuse another access than the present one. btrfs would become writable. */
static int mount_as_it_is(const char *node, const char *type)
{
    int fd = mount_privately(node, type, "ro");

    return fd < 0 ? mount_privately(node, type, "rw") : fd;
}

/* A live file system has its disk exclusively. Returns 0 if something has, or else why the disk
 * can't be mounted here. */
static int check_busy(const char *node)
{
    int exclusive = open(node, O_RDONLY | O_EXCL | O_NONBLOCK | O_CLOEXEC);

    if (exclusive < 0)
        return errno == EBUSY ? 0 : FIND_UNREACHABLE;
    close(exclusive);
    return FIND_GONE;
}

/* Mounting the disk of a live file system leads to that very one, and Linux keeps a frozen one
 * alive without any mount. */
static int open_disk(dev_t disk, const char *type)
{
    char node[PATH_MAX];
    int problem = disks_node(disk, node);
    if (problem || (problem = check_busy(node)))
        return problem;

    int fd = mount_as_it_is(node, type);
    if (fd < 0 && !strcmp(type, "ext4")) /* sysfs has the older types under that name, too */
        fd = mount_as_it_is(node, "ext3");
    if (fd < 0 && !strcmp(type, "ext4"))
        fd = mount_as_it_is(node, "ext2");
    if (fd >= 0)
        return fd;
    return check_busy(node) == FIND_GONE ? FIND_GONE : FIND_UNREACHABLE;
}

/* ---- what the others call ---- */

/* The disk comes before other namespaces, where a descriptor would make `umount` fail. */
int open_frozen(const struct freeze_journal *j, unsigned i)
{
    const struct freeze_mount *m = &j->mount[i];
    int fd = open_any_mount(m, TABLE_OWN);

    if (fd < 0)
        fd = open_disk(m->disk, j->detail[i].type);
    if (fd != FIND_UNREACHABLE)
        return fd;

    fd = open_any_mount(m, TABLE_ALL);
    return fd < 0 ? FIND_UNREACHABLE : fd;
}

int open_listed(const struct freeze_journal *j, unsigned i)
{
    if (disks_tells_of(j->detail[i].type))
        return open_frozen(j, i);

    /* It may have been unmounted just then, and its disk must not be mounted again. */
    int fd = open_any_mount(&j->mount[i], TABLE_ALL);
    if (fd == FIND_UNREACHABLE)
        fd = open_any_mount(&j->mount[i], TABLE_ALL);
    return fd == FIND_UNREACHABLE ? open_disk(j->mount[i].disk, j->detail[i].type) : fd;
}
