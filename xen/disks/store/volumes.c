/* See volumes.h. */
#include "xen/disks/store/volumes.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/pool/lvm.h"
#include "xen/disks/store/lvm_plan.h"

#define WHY          160
#define ZVOL_STEP    ((1 << 20) / DISK_SECTOR) /* a multiple of every block size of ZFS */
#define APPEARS_LOOK 50000                     /* microseconds */
#define APPEARS_MOST 200                       /* looks */
#define ZVOLS_KNOWN  256

const char *volume_name(enum home_kind kind, const char *path)
{
    return path + strlen(kind == HOME_ZVOL ? "/dev/zvol/" : "/dev/");
}

void volume_group(enum home_kind kind, const char *path, char out[DISK_PATH])
{
    const char *name = volume_name(kind, path);
    snprintf(out, DISK_PATH, "%.*s", (int)(home_leaf(path) - name) - 1, name);
}

/* Runs the one of two commands that is for this kind. */
static int run_either(enum home_kind kind, const char *const zfs[], struct lvm_command lvm,
                      char *out, size_t size, char *why, size_t cap)
{
    return kind == HOME_ZVOL ? tool_run(zfs, out, size, why, cap)
                             : lvm_run(lvm, out, size, why, cap);
}

static unsigned of_dataset(const char *name)
{
    char text[64], why[WHY];
    int err = tool_run(TOOL_WORDS("zfs", "get", "-Hpo", "value", "encryption", name), text,
                       sizeof text, why, sizeof why);

    return !err && !strncmp(text, "aes", strlen("aes")) ? DISK_ENCRYPTED : 0;
}

/* Each list of the disks asks, and a zvol's encryption never changes. A zvol has 16 minor numbers.
 */
unsigned volume_zfs_properties(const char *path)
{
    static _Thread_local struct known {
        ino_t node;
        unsigned properties;
    } known[ZVOLS_KNOWN];
    struct stat st;

    if (stat(path, &st))
        return 0;

    struct known *k = &known[minor(st.st_rdev) / 16 % ZVOLS_KNOWN];
    if (k->node != st.st_ino)
        *k = (struct known){st.st_ino, of_dataset(volume_name(HOME_ZVOL, path))};
    return k->properties;
}

/* Returns as volume_fits(). A zvol inherits its parent's encryption. */
static int zfs_plan(const char *parent, const struct home_need *need)
{
    char text[64], why[WHY];

    if (tool_run(TOOL_WORDS("zfs", "get", "-Hpo", "value", "available", parent), text, sizeof text,
                 why, sizeof why))
        return VI_ENOTFOUND;
    if (strtoull(text, NULL, 10) / DISK_SECTOR < need->sectors)
        return VI_EFULL;
    return need->demand.has & DISK_ENCRYPTED ? (int)of_dataset(parent) : 0;
}

int volume_fits(struct disk_home *h, const struct home_need *need)
{
    char group[DISK_PATH];
    struct lvm_plan plan;

    volume_group(h->kind, h->path, group);
    if (h->kind == HOME_ZVOL)
        return zfs_plan(group, need);

    int kept = lvm_plan(&plan, group, need);
    h->kind = plan.pool[0] ? HOME_THIN : HOME_LVM;
    return kept;
}

/* ZFS doesn't wait for udev. */
static int appears(const char *path, char *why, size_t cap)
{
    for (int i = 0; i < APPEARS_MOST; i++) {
        if (access(path, F_OK) == 0)
            return 0;
        usleep(APPEARS_LOOK);
    }
    return vi_fail(VI_EIO, why, cap, "%s doesn't appear", path);
}

/* LVM rounds a volume up, and its end has the bytes of a removed one. No copy writes there. */
static bool clear_end(const char *path, uint64_t sectors)
{
    uint8_t *scratch = malloc(DISK_IO_MAX);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    uint64_t all;
    bool cleared =
        scratch && fd >= 0 && !disk_sectors(path, &all) && all >= sectors &&
        zeros_write(fd, false, sectors * DISK_SECTOR, (all - sectors) * DISK_SECTOR, scratch) &&
        !fsync(fd);

    file_close(fd);
    free(scratch);
    return cleared;
}

int volume_make(enum home_kind kind, const char *path, const struct home_need *need, char *why,
                size_t cap)
{
    char group[DISK_PATH], size[32];
    bool zfs = kind == HOME_ZVOL;
    uint64_t step = zfs ? ZVOL_STEP : 1;
    struct lvm_plan plan;

    volume_group(kind, path, group);
    int kept = zfs ? zfs_plan(group, need) : lvm_plan(&plan, group, need);
    if (kept < 0)
        return vi_fail(kept, why, cap, "there is no room for it in %s", group);

    snprintf(size, sizeof size, "%" PRIu64 "b",
             (need->sectors + step - 1) / step * step * DISK_SECTOR);
    int err = disk_properties_refuse(need->demand.needs & ~(unsigned)kept, "the free space there",
                                     why, cap);
    if (!err)
        err = zfs ? tool_run(TOOL_WORDS("zfs", "create", "-V", size, volume_name(kind, path)), NULL,
                             0, why, cap)
                  : lvm_create(&plan, group, home_leaf(path), size, why, cap);
    if (!err)
        err = appears(path, why, cap);
    if (err || zfs || plan.pool[0] || clear_end(path, need->sectors))
        return err;

    (void)volume_remove(kind, path, why, cap);
    return vi_fail(VI_EIO, why, cap, "%s can't be written to", path);
}

int volume_extend(const struct disk_home *h, uint64_t sectors, char *why, size_t cap)
{
    char group[DISK_PATH];

    volume_group(h->kind, h->path, group);
    return lvm_extend(h, group, sectors, why, cap);
}

int volume_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap)
{
    const char *old = volume_name(kind, from), *new = volume_name(kind, to);
    int err = run_either(kind, TOOL_WORDS("zfs", "rename", old, new),
                         LVM_COMMAND("lvrename", "-q", old, new), NULL, 0, why, cap);
    return err ? err : appears(to, why, cap);
}

/* Neither is told to take snapshots along. */
int volume_remove(enum home_kind kind, const char *path, char *why, size_t cap)
{
    const char *name = volume_name(kind, path);
    char snapshots[DISK_PATH + 16], group[DISK_PATH], text[64];

    if (kind == HOME_ZVOL)
        return tool_run(TOOL_WORDS("zfs", "destroy", name), NULL, 0, why, cap);

    volume_group(kind, path, group);
    snprintf(snapshots, sizeof snapshots, "origin=\"%s\"", home_leaf(path));
    int err = lvm_run(LVM_COMMAND("lvs", "--noheadings", "-o", "lv_name", "-S", snapshots, group),
                      text, sizeof text, why, cap);
    if (!err && text[0]) {
        err = vi_fail(VI_ESTATE, why, cap, "%s has snapshots; remove those first", path);
    }
    return err ? err : lvm_run(LVM_COMMAND("lvremove", "-qf", name), NULL, 0, why, cap);
}

bool volume_is_stalled(const char *path, char *why, size_t cap)
{
    bool is_zvol = !strncmp(path, "/dev/zvol/", strlen("/dev/zvol/"));

    return stalled_in(is_zvol ? volume_name(HOME_ZVOL, path) : path, why, cap);
}

bool volume_exists(enum home_kind kind, const char *path)
{
    const char *name = volume_name(kind, path);
    char why[WHY];

    /* A stalled command may be making or renaming it, and its group can't be asked. */
    return access(path, F_OK) == 0 || stalled_in(name, NULL, 0) ||
           !run_either(kind, TOOL_WORDS("zfs", "list", name), LVM_COMMAND("lvs", name), NULL, 0,
                       why, sizeof why);
}

bool volume_uuid(enum home_kind kind, const char *path, char out[DISK_PATH])
{
    const char *name = volume_name(kind, path);
    char text[DISK_PATH - sizeof "LVM-"], why[WHY];
    bool zfs = kind == HOME_ZVOL;

    if (run_either(kind, TOOL_WORDS("zfs", "get", "-Hpo", "value", "guid", name),
                   LVM_COMMAND("lvs", "--noheadings", "-o", "vg_uuid,lv_uuid", name), text,
                   sizeof text, why, sizeof why))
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
    const char *name = volume_name(kind, path);
    const struct lvm_command lvs = {.words =
                                        TOOL_WORDS("lvs", "--noheadings", "-o", "lv_time", name),
                                    .settings = "report{time_format=\"%s\"}"};
    char text[64], why[WHY];

    if (run_either(kind, TOOL_WORDS("zfs", "get", "-Hpo", "value", "creation", name), lvs, text,
                   sizeof text, why, sizeof why))
        return 0;
    return strtoll(text, NULL, 10);
}
