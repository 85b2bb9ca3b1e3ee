/* See volumes.h. */
#include "xen/disks/store/volumes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/kernel/tool.h"

#define WHY          160
#define ZVOL_STEP    ((1 << 20) / DISK_SECTOR) /* a multiple of every block size of ZFS */
#define APPEARS_LOOK 50000                     /* microseconds */
#define APPEARS_MOST 200                       /* looks */
#define IN_SECTORS   "--noheadings", "--nosuffix", "--units", "s"

/* GROUP/NAME, or ZFS's POOL/NAME. */
static const char *name_of(enum home_kind kind, const char *path)
{
    return path + strlen(kind == HOME_ZVOL ? "/dev/zvol/" : "/dev/");
}

static void group_of(enum home_kind kind, const char *path, char out[DISK_PATH])
{
    const char *name = name_of(kind, path);
    snprintf(out, DISK_PATH, "%.*s", (int)(home_leaf(path) - name) - 1, name);
}

/* The thin pool of the group with the most room, in sectors; 0: there is none. A pool that doesn't
 * zero its blocks would show old bytes where the copy has left out zeros. */
static uint64_t best_pool(const char *group, char pool[DISK_PATH])
{
    char text[4096], why[WHY], name[DISK_PATH];
    uint64_t best = 0, size;
    double percent;

    if (tool_run(TOOL_WORDS("lvs", IN_SECTORS, "-o", "lv_name,lv_size,data_percent", "-S",
                            "segtype=thin-pool && zero=1", group),
                 text, sizeof text, why, sizeof why))
        return 0;

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        percent = 0; /* a pool that isn't active has no volume in use */
        if (sscanf(line, "%127s %" SCNu64 " %lf", name, &size, &percent) < 2)
            continue;
        uint64_t room = (uint64_t)((double)size * (100 - percent) / 100);
        if (room > best)
            snprintf(pool, DISK_PATH, "%s", name);
        best = room > best ? room : best;
    }
    return best;
}

int volume_fits(struct disk_home *h, uint64_t sectors, uint64_t used)
{
    char group[DISK_PATH], pool[DISK_PATH], text[64], why[WHY];
    bool zfs = h->kind == HOME_ZVOL;

    group_of(h->kind, h->path, group);
    if (tool_run(zfs ? TOOL_WORDS("zfs", "get", "-Hpo", "value", "available", group)
                     : TOOL_WORDS("vgs", IN_SECTORS, "-o", "vg_free", group),
                 text, sizeof text, why, sizeof why))
        return VI_ENOTFOUND;
    uint64_t room = strtoull(text, NULL, 10) / (zfs ? DISK_SECTOR : 1);

    if (h->kind == HOME_THIN && best_pool(group, pool) > used)
        return 0;
    if (room >= sectors) {
        h->kind = zfs ? HOME_ZVOL : HOME_LVM;
        return 0;
    }
    if (h->kind != HOME_LVM || best_pool(group, pool) <= sectors)
        return VI_EFULL;
    h->kind = HOME_THIN;
    return 0;
}

/* ZFS doesn't wait for udev. */
static int appears(const char *path, char *why, size_t cap)
{
    for (int i = 0; i < APPEARS_MOST; i++) {
        if (access(path, F_OK) == 0)
            return 0;
        usleep(APPEARS_LOOK);
    }
    snprintf(why, cap, "%s doesn't appear", path);
    return VI_EIO;
}

int volume_make(enum home_kind kind, const char *path, uint64_t sectors, char *why, size_t cap)
{
    char group[DISK_PATH], pool[DISK_PATH] = "", size[32];
    const char *leaf = home_leaf(path);
    int err;

    group_of(kind, path, group);
    if (kind == HOME_ZVOL)
        sectors = (sectors + ZVOL_STEP - 1) / ZVOL_STEP * ZVOL_STEP;
    snprintf(size, sizeof size, "%" PRIu64 "b", sectors * DISK_SECTOR);

    if (kind == HOME_ZVOL)
        err = tool_run(TOOL_WORDS("zfs", "create", "-V", size, name_of(kind, path)), NULL, 0, why,
                       cap);
    else if (kind == HOME_THIN && best_pool(group, pool))
        err = tool_run(
            TOOL_WORDS("lvcreate", "-qy", "-n", leaf, "-V", size, "--thinpool", pool, group), NULL,
            0, why, cap);
    else
        err = tool_run(TOOL_WORDS("lvcreate", "-qy", "-n", leaf, "-L", size, group), NULL, 0, why,
                       cap);
    return err ? err : appears(path, why, cap);
}

int volume_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap)
{
    const char *old = name_of(kind, from), *new = name_of(kind, to);
    int err = tool_run(kind == HOME_ZVOL ? TOOL_WORDS("zfs", "rename", old, new)
                                         : TOOL_WORDS("lvrename", "-q", old, new),
                       NULL, 0, why, cap);
    return err ? err : appears(to, why, cap);
}

/* Neither is told to take snapshots along. */
int volume_remove(enum home_kind kind, const char *path, char *why, size_t cap)
{
    const char *name = name_of(kind, path);
    char snapshots[DISK_PATH + 16], group[DISK_PATH], text[64];

    if (kind == HOME_ZVOL)
        return tool_run(TOOL_WORDS("zfs", "destroy", name), NULL, 0, why, cap);

    group_of(kind, path, group);
    snprintf(snapshots, sizeof snapshots, "origin=\"%s\"", home_leaf(path));
    int err = tool_run(TOOL_WORDS("lvs", "--noheadings", "-o", "lv_name", "-S", snapshots, group),
                       text, sizeof text, why, cap);
    if (!err && text[0]) {
        snprintf(why, cap, "%s has snapshots; remove those first", path);
        err = VI_ESTATE;
    }
    return err ? err : tool_run(TOOL_WORDS("lvremove", "-qf", name), NULL, 0, why, cap);
}

bool volume_exists(enum home_kind kind, const char *path)
{
    const char *name = name_of(kind, path);
    char why[WHY];

    return access(path, F_OK) == 0 ||
           !tool_run(kind == HOME_ZVOL ? TOOL_WORDS("zfs", "list", name) : TOOL_WORDS("lvs", name),
                     NULL, 0, why, sizeof why);
}

bool volume_uuid(enum home_kind kind, const char *path, char out[DISK_PATH])
{
    const char *name = name_of(kind, path);
    char text[DISK_PATH - sizeof "LVM-"], why[WHY];
    bool zfs = kind == HOME_ZVOL;

    if (tool_run(zfs ? TOOL_WORDS("zfs", "get", "-Hpo", "value", "guid", name)
                     : TOOL_WORDS("lvs", "--noheadings", "-o", "vg_uuid,lv_uuid", name),
                 text, sizeof text, why, sizeof why))
        return false;

    out = stpcpy(out, zfs ? "ZFS-" : "LVM-");
    for (const char *c = text; *c; c++)
        if (!strchr(" -\n", *c))
            *out++ = *c;
    *out = '\0';
    return true;
}

int64_t volume_made_at(enum home_kind kind, const char *path)
{
    const char *name = name_of(kind, path);
    char text[64], why[WHY];

    if (tool_run(kind == HOME_ZVOL ? TOOL_WORDS("zfs", "get", "-Hpo", "value", "creation", name)
                                   : TOOL_WORDS("lvs", "--noheadings", "-o", "lv_time", "--config",
                                                "report{time_format=\"%s\"}", name),
                 text, sizeof text, why, sizeof why))
        return 0;
    return strtoll(text, NULL, 10);
}
