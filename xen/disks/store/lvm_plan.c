/* See lvm_plan.h. */
#include "xen/disks/store/lvm_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/stack.h"
#include "xen/disks/pool/lvm.h"

#define WHY        160
#define REPORT     8192
#define IN_SECTORS "--noheadings", "--nosuffix", "--units", "s"

/* ---- a thick volume */

static bool read_drives(struct lvm_plan *p, const char *group)
{
    char text[REPORT], why[WHY];

    if (lvm_run(LVM_COMMAND("vgs", IN_SECTORS, "-o", "pv_name,pv_free,vg_extent_size", group), text,
                sizeof text, why, sizeof why))
        return false;

    for (char *rest = text, *line; p->n_drives < LVM_DRIVES_MAX && (line = strsep(&rest, "\n"));) {
        struct lvm_drive *d = &p->drives[p->n_drives];
        if (sscanf(line, "%127s %" SCNu64 " %" SCNu64, d->path, &d->free, &p->extent) != 3 ||
            d->path[0] != '/')
            continue;
        d->properties = stack_of_path(d->path) & ~DISK_THIN;
        p->n_drives++;
    }
    return true;
}

static bool may_use(const struct lvm_plan *p, const struct lvm_drive *d)
{
    return d->free && !(p->of_drives & ~d->properties);
}

/* Each leg of a RAID takes a drive of its own, and an extent for its metadata. */
static bool try_layout(struct lvm_plan *p, unsigned legs, unsigned of_drives, uint64_t sectors)
{
    uint64_t in_all = 0;
    unsigned large = 0;

    p->legs = legs;
    p->of_drives = of_drives;
    for (const struct lvm_drive *d = p->drives; d < p->drives + p->n_drives; d++)
        if (may_use(p, d)) {
            in_all += d->free;
            large += d->free >= sectors + p->extent;
        }
    return legs > 1 ? large >= legs : in_all >= sectors;
}

/* Tries the subsets of the disk's properties, the best first. */
static int plan_thick(struct lvm_plan *p, const struct home_need *need)
{
    for (unsigned kept = need->demand.has;; kept = (kept - 1) & need->demand.has) {
        unsigned legs = kept & DISK_DOUBLY_REDUNDANT ? 3 : 2;

        if (try_layout(p, 1, kept, need->sectors) ||
            (kept & DISK_RAID && try_layout(p, legs, kept & ~DISK_RAID, need->sectors)))
            return (int)kept;
        if (!kept)
            return VI_EFULL;
    }
}

/* ---- a thin volume */

/* Returns the sectors that the copy may take. A pool's device has a suffix once it has volumes. One
 * that isn't active has no volume in use, and may lie on any drive. */
static uint64_t measure_pool(const struct lvm_plan *p, const char *path, uint64_t size,
                             const struct home_need *need, unsigned *properties)
{
    char name[DISK_PATH + sizeof "-tpool"];
    struct dm_info info;
    struct pool pool;

    snprintf(name, sizeof name, "%s-tpool", home_leaf(path));
    if ((!dm_info(name, &info, NULL, 0) || !dm_info(home_leaf(path), &info, NULL, 0)) &&
        pool_of_device(&pool, info.number)) {
        uint64_t promised = need->promised(need, pool.id);
        *properties = stack_of_device(pool.id);
        return pool.free > promised ? pool.free - promised : 0;
    }

    *properties = DISK_ENCRYPTED | DISK_RAID;
    for (unsigned i = 0; i < p->n_drives; i++)
        *properties &= p->drives[i].properties;
    return pool_usable(size, size);
}

/* Takes a pool if that is better than `best`, and of equal ones the emptiest. A pool that doesn't
 * zero its chunks would show old bytes where the copy has left out zeros. */
static int plan_thin(struct lvm_plan *p, const char *group, const struct home_need *need, int best)
{
    char text[REPORT], why[WHY], name[DISK_PATH], path[DISK_PATH];
    uint64_t most = UINT64_MAX, size;
    unsigned properties;

    if (lvm_run(LVM_COMMAND("lvs", IN_SECTORS, "-o", "lv_name,lv_dm_path,lv_size", "-S",
                            "segtype=thin-pool && zero=1", group),
                text, sizeof text, why, sizeof why))
        return best;

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        if (sscanf(line, "%127s %127s %" SCNu64, name, path, &size) != 3)
            continue;
        uint64_t space = measure_pool(p, path, size, need, &properties);
        int kept = (int)((properties | DISK_THIN) & need->demand.has);

        if (space > home_thin_sectors(need) && (kept > best || (kept == best && space > most))) {
            snprintf(p->pool, sizeof p->pool, "%s", name);
            best = kept;
            most = space;
        }
    }
    return best;
}

/* ---- lvm_plan.h */

int lvm_plan(struct lvm_plan *p, const char *group, const struct home_need *need)
{
    memset(p, 0, sizeof *p);
    if (!read_drives(p, group))
        return VI_ENOTFOUND;

    int kept = plan_thick(p, need);
    return kept == (int)need->demand.has ? kept : plan_thin(p, group, need, kept);
}

int lvm_create(const struct lvm_plan *p, const char *group, const char *name, const char *size,
               char *why, size_t cap)
{
    enum { FIXED = 7, MORE = 3 };
    const char *words[FIXED + MORE + LVM_DRIVES_MAX] = {"lvcreate", "-qy", "-n", name,
                                                        "-L",       size,  group};
    unsigned n = FIXED;

    if (p->pool[0])
        return lvm_run(
            LVM_COMMAND("lvcreate", "-qy", "-n", name, "-V", size, "--thinpool", p->pool, group),
            NULL, 0, why, cap);

    if (p->legs > 1) {
        words[n++] = "--type=raid1";
        words[n++] = p->legs > 2 ? "-m2" : "-m1";
    }
    for (unsigned i = 0; p->of_drives && i < p->n_drives; i++)
        if (may_use(p, &p->drives[i]))
            words[n++] = p->drives[i].path;
    return lvm_run((struct lvm_command){.words = words, .group = group}, NULL, 0, why, cap);
}

/* LVM's own RAID brings its redundancy itself, and a thin volume takes no drive's space. */
static unsigned needed_of_drives(const struct disk_home *volume)
{
    char name[DM_TEXT], target[DM_TARGET] = "", table[DM_TEXT];
    dev_t device;

    if (volume->kind == HOME_THIN)
        return 0;
    if (!dm_number(volume->path, &device, NULL, 0) &&
        disk_attribute(device, "dm/name", name, sizeof name))
        (void)dm_first_target(name, target, table);

    bool is_raid = !strcmp(target, "raid") || !strcmp(target, "mirror");
    return stack_of_path(volume->path) & ~(DISK_THIN | (is_raid ? DISK_RAID : 0));
}

int lvm_plan_growth(struct lvm_plan *p, const struct disk_home *volume, const char *group,
                    char *why, size_t cap)
{
    *p = (struct lvm_plan){.of_drives = needed_of_drives(volume)};
    if (!p->of_drives)
        return 0;
    if (!read_drives(p, group))
        return vi_fail(VI_EIO, why, cap, "LVM doesn't list its drives: see what `vgs %s` says",
                       group);

    for (unsigned i = 0; i < p->n_drives; i++)
        if (may_use(p, &p->drives[i]))
            return 0;
    return vi_fail(VI_EFULL, why, cap, "%s has no free space that is %s, as %s is", group,
                   PROPERTIES_TEXT_OF(p->of_drives), volume->path);
}

int lvm_extend(const struct disk_home *volume, const char *group, uint64_t sectors, char *why,
               size_t cap)
{
    enum { FIXED = 5 };
    struct lvm_plan p;
    char size[32];
    const char *words[FIXED + LVM_DRIVES_MAX + 1] = {"lvextend", "-q", "-L", size, volume->path};
    unsigned n = FIXED;

    int err = lvm_plan_growth(&p, volume, group, why, cap);
    if (err)
        return err;
    for (unsigned i = 0; i < p.n_drives; i++)
        if (may_use(&p, &p.drives[i]))
            words[n++] = p.drives[i].path;

    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    return lvm_run((struct lvm_command){.words = words, .group = group}, NULL, 0, why, cap);
}
