/* See stack.h. A device has what its own driver adds, and what all devices below it have. */
#include "xen/disks/kernel/stack.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"

#define DEPTH_MOST 16

static unsigned walk(dev_t device, unsigned depth);

static int number_at(dev_t device, const char *key)
{
    char text[8];
    return disk_attribute(device, key, text, sizeof text) ? atoi(text) : 0;
}

/* This asks for a target's status, since the table of dm-crypt may have its key. */
static unsigned of_driver(dev_t device)
{
    char name[DISK_PATH], target[DM_TARGET], status[DM_TEXT];

    if (disk_attribute(device, "md/level", name, sizeof name))
        return disk_properties_of_raid(name, number_at(device, "md/raid_disks"),
                                       number_at(device, "md/degraded"));
    if (!disk_attribute(device, "dm/name", name, sizeof name) || strstr(name, "-pvmove") ||
        pool_is_thin(device) || dm_target(name, false, target, status, NULL, 0))
        return 0;
    return disk_properties_of_target(target, status);
}

/* `key` is a file in sysfs that has another device's number. */
static unsigned follow(dev_t device, const char *key, unsigned depth)
{
    char text[32];
    unsigned major_is, minor_is;

    if (!disk_attribute(device, key, text, sizeof text) ||
        sscanf(text, "%u:%u", &major_is, &minor_is) != 2)
        return 0;
    return walk(makedev(major_is, minor_is), depth);
}

static unsigned of_members(dev_t device, unsigned depth)
{
    unsigned common = DISK_PROPERTIES, n = 0;

    EACH_NAME (member, PATH_OF("/sys/dev/block/%u:%u/slaves", major(device), minor(device))) {
        common &= common ? follow(device, PATH_OF("slaves/%.32s/dev", member.name), depth) : 0;
        n++;
    }
    return n ? common : 0;
}

static unsigned walk(dev_t device, unsigned depth)
{
    char file[2 * DISK_PATH];
    struct stat st;

    if (!major(device) || ++depth > DEPTH_MOST)
        return 0;
    if (number_at(device, "partition"))
        return follow(device, "../dev", depth);
    if (disk_attribute(device, "loop/backing_file", file, sizeof file))
        return stat(file, &st) ? 0 : walk(S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev, depth);
    return of_driver(device) | of_members(device, depth);
}

unsigned stack_of_device(dev_t device)
{
    return walk(device, 0);
}

unsigned stack_of_path(const char *path)
{
    char nearest[DISK_PATH];
    struct pool pool;
    struct stat st;

    if (stat(disk_nearest(path, nearest), &st))
        return 0;
    if (!S_ISBLK(st.st_mode))
        return stack_of_device(st.st_dev);

    bool is_thin = pool_is_thin(st.st_rdev) || pool_of_path(&pool, path);
    return stack_of_device(st.st_rdev) | (is_thin           ? DISK_THIN
                                          : dm_caches(path) ? 0
                                                            : DISK_WRITE_THROUGH);
}
