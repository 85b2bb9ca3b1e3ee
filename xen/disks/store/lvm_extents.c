/* See lvm_extents.h. */
#include "xen/disks/store/lvm_extents.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/disks/pool/lvm.h"
#include "xen/disks/store/lvm_plan.h"
#include "xen/disks/store/volumes.h"

#define REPORT 16384

/* Finds the drive of the volume's last extents. Returns VI_EUNSUPPORTED unless all its segments are
 * linear and may lie anywhere: hand-picked extents could put two legs of a RAID onto one drive. */
static int find_last_drive(const struct disk_home *volume, char drive[DISK_PATH], char *why,
                           size_t cap)
{
    char text[REPORT], type[32], own_policy[32], groups_policy[32];
    int err = lvm_run(LVM_COMMAND("lvs", "--noheadings", "--segments", "-o",
                                  "segtype,lv_allocation_policy,vg_allocation_policy,devices",
                                  volume_name(volume->kind, volume->path)),
                      text, sizeof text, why, cap);

    drive[0] = '\0';
    for (char *rest = text, *line; !err && (line = strsep(&rest, "\n"));) {
        if (sscanf(line, "%31s %31s %31s %127[^(]", type, own_policy, groups_policy, drive) < 3)
            continue;

        const char *policy = !strcmp(own_policy, "inherit") ? groups_policy : own_policy;
        const bool may_lie_anywhere = !strcmp(policy, "normal") || !strcmp(policy, "anywhere");
        if (strcmp(type, "linear") != 0 || !may_lie_anywhere)
            err = VI_EUNSUPPORTED;
    }
    return err || drive[0] == '/' ? err : VI_EUNSUPPORTED;
}

/* LVM itself would prefer the drive on which the volume ends. */
int lvm_extents_set_aside(const struct disk_home *volume, const char *temporary, uint64_t sectors,
                          char *why, size_t cap)
{
    const char *name = home_leaf(temporary);
    char group[DISK_PATH], last_drive[DISK_PATH], size[32];
    struct lvm_plan plan;

    int err = find_last_drive(volume, last_drive, why, cap);
    if (err)
        return err;

    volume_group(volume->kind, temporary, group);
    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    const struct lvm_command on_last_drive = {
        .words = TOOL_WORDS("lvcreate", "-qy", "-n", name, "-L", size, group, last_drive),
        .group = group};
    if (!lvm_run(on_last_drive, NULL, 0, why, cap))
        return 0;

    err = lvm_plan_growth(&plan, volume, group, why, cap);
    return err ? err : lvm_create(&plan, group, name, size, why, cap);
}

int lvm_extents_hand_over(const char *temporary, const struct disk_home *volume, uint64_t sectors,
                          char *why, size_t cap)
{
    enum { FIXED = 5 };
    char ranges[REPORT], size[32];
    const char *words[FIXED + LVM_DRIVES_MAX + 1] = {"lvextend", "-q", "-L", size, volume->path};
    unsigned n = FIXED;

    int err = lvm_run(LVM_COMMAND("lvs", "--noheadings", "--segments", "-o", "seg_pe_ranges",
                                  volume_name(volume->kind, temporary)),
                      ranges, sizeof ranges, why, cap);
    for (char *rest = ranges, *range; !err && (range = strsep(&rest, " \n"));)
        if (range[0] && n == FIXED + LVM_DRIVES_MAX)
            err = vi_fail(VI_EFULL, why, cap,
                          "the free space for %s has over %d pieces: grow it in smaller steps",
                          volume->path, LVM_DRIVES_MAX);
        else if (range[0])
            words[n++] = range;
    if (!err && n == FIXED)
        err = vi_fail(VI_EIO, why, cap, "LVM doesn't list the extents of %s", temporary);

    /* A discarded extent needn't read as zeros. */
    const struct lvm_command removal = {
        .words = TOOL_WORDS("lvremove", "-qf", volume_name(volume->kind, temporary)),
        .settings = "devices/issue_discards=0"};
    if (err || (err = lvm_run(removal, NULL, 0, why, cap)) != 0)
        return err;

    snprintf(size, sizeof size, "%" PRIu64 "s", sectors);
    return lvm_run(
        (struct lvm_command){.words = words, .group = volume_name(volume->kind, volume->path)},
        NULL, 0, why, cap);
}
