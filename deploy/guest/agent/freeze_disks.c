/* Asks sysfs about the guest's block devices, and about the file systems that are alive on them. */
#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze_find.h"
#include "peer/base/amount.h"
#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"

#define BLOCK_DEVICES "/sys/dev/block"
#define LAYERS_MOST   16

/* Each has a directory in /sys/fs, with an entry for each of its file systems. */
static const char *const drivers[] = {"ext4", "xfs", "f2fs", "btrfs"};

#define FILE_OF(disk, file) PATH_OF(BLOCK_DEVICES "/%u:%u/%s", major(disk), minor(disk), file)

/* Returns 0 if there is no such file. */
static dev_t number_in(const char *path)
{
    char text[32];

    (void)figures_file(path, text, sizeof text);
    return makedev((unsigned)figures_number(text, ""), (unsigned)figures_number(text, ":"));
}

static dev_t disk_named(const char *name)
{
    return number_in(PATH_OF("/sys/class/block/%s/dev", name));
}

/* Lists the disks whose names a directory has. Returns how many there are, at most `cap`. */
static unsigned disks_in(const char *directory, dev_t *disks, unsigned cap)
{
    unsigned n = 0;

    EACH_NAME (f, directory)
        if (n < cap && (disks[n] = disk_named(f.name)))
            n++;
    return n;
}

int disks_node(dev_t disk, char node[PATH_MAX])
{
    char target[PATH_MAX];
    struct stat st;

    if (!disk || access(BLOCK_DEVICES, F_OK))
        return FIND_UNREACHABLE;
    if (!realpath(FILE_OF(disk, ""), target))
        return errno == ENOENT ? FIND_GONE : FIND_UNREACHABLE;

    snprintf(node, PATH_MAX, "/dev%.*s", NAME_MAX + 1, strrchr(target, '/'));
    bool is_that_disk = !stat(node, &st) && S_ISBLK(st.st_mode) && st.st_rdev == disk;
    return is_that_disk ? 0 : FIND_UNREACHABLE;
}

bool disks_is_held(dev_t disk)
{
    dev_t holder;

    return disks_in(FILE_OF(disk, "holders"), &holder, 1) > 0;
}

/* ---- what a disk is built on ---- */

/* Returns 0 if that is unknown. */
static dev_t below_loop(dev_t loop)
{
    struct loop_info64 info = {0};
    char node[PATH_MAX];
    int fd = disks_node(loop, node) ? -1 : open(node, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0) {
        (void)ioctl(fd, LOOP_GET_STATUS64, &info);
        close(fd);
    }
    return info.lo_rdevice ? info.lo_rdevice : info.lo_device;
}

static unsigned depth_within(dev_t disk, unsigned layers)
{
    dev_t below[64];
    unsigned depth = 0;

    if (!major(disk) || !layers)
        return 0;
    if (!access(FILE_OF(disk, "partition"), F_OK))
        return depth_within(number_in(FILE_OF(disk, "../dev")), layers - 1);
    if (major(disk) == LOOP_MAJOR)
        return 1 + depth_within(below_loop(disk), layers - 1);

    for (unsigned i = disks_in(FILE_OF(disk, "slaves"), below, ARRAY_SIZE(below)); i-- > 0;)
        depth = (unsigned)vi_greater(depth, depth_within(below[i], layers - 1));
    return depth;
}

unsigned disks_depth(dev_t disk)
{
    return depth_within(disk, LAYERS_MOST);
}

/* ---- file systems that are alive ---- */

bool disks_tells_of(const char *type)
{
    for (size_t i = 0; i < ARRAY_SIZE(drivers); i++)
        if (!strcmp(type, drivers[i]))
            return true;
    return false;
}

/* An entry has the name of its disk. Those of btrfs list their disks instead. */
static void read_live(struct live *fs, const char *name)
{
    if (!strcmp(fs->type, "btrfs")) {
        fs->n_disks =
            disks_in(PATH_OF("/sys/fs/btrfs/%s/devices", name), fs->disk, ARRAY_SIZE(fs->disk));
    } else {
        fs->disk[0] = disk_named(name);
        fs->n_disks = fs->disk[0] ? 1 : 0;
    }
}

void disks_each_live(void (*visit)(const struct live *fs, void *arg), void *arg)
{
    for (size_t i = 0; i < ARRAY_SIZE(drivers); i++) {
        struct live fs = {.type = drivers[i]};

        EACH_NAME (f, PATH_OF("/sys/fs/%s", drivers[i])) {
            read_live(&fs, f.name);
            if (fs.n_disks)
                visit(&fs, arg);
        }
    }
}
