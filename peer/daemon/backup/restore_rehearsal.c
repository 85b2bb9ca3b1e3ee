/* Plans the restore of a point with the steps of a real one, and then asks what its start would. */
#include "peer/daemon/backup/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"

#define USUAL_EXTENT ((4 << 20) / DISK_SECTOR) /* LVM rounds each volume up to its extents */
#define SHORT_HASH   4

/* A real restore asks all hosts, but a recovery heeds only this one's answer. */
static void judge_guests(struct backup_job *j)
{
    struct roster_host self = {.id = j->d->me.id, .reply = ROSTER_ANSWERS};
    struct roster_row namesake = {0};
    struct roster here = {.host = &self, .n_hosts = 1, .row = &namesake};
    const char *home = restore_home(j);
    char name[HV_FULL_NAME_MAX];
    struct found_guest g;

    hv_full_name(j->m.guest.name, home ? home : "", name);
    if (host_find_by_name(j->d, name, &g) && !found_is_left_to_xl(&g)) {
        namesake.is.id = g.uuid;
        namesake.is.env = j->m.guest.vifs[0].environment;
        namesake.is.is_hosts_own = !home;
        snprintf(namesake.is.name, sizeof namesake.is.name, "%s", g.name);
        snprintf(namesake.is.state, sizeof namesake.is.state, "%s", g.listed ? "running" : "off");
        here.n_rows = 1;
    }
    (void)restore_judge(j, &here);
}

static void judge_pool(struct backup_job *j)
{
    const struct pool_budget *pool = &host_disks(j->d)->pool;
    char text[WARNING_TEXT];

    if (j->m.disks.n && pool->health == POOL_OK && pool_refusal(pool, text, sizeof text))
        restore_obstacle(j, VI_EFULL, "%s", text);
}

static void judge_images(struct backup_job *j)
{
    char hash[2 * SHORT_HASH + 1];

    for (const struct manifest_image *i = j->m.image; i < j->m.image + j->m.n_images; i++)
        if (!image_here(j->d, i->hash))
            restore_obstacle(j, VI_ENOTFOUND,
                             "%s lacks its image %s%s%s: use `violin image add` with that file",
                             j->d->me.name, i->name, i->name[0] ? ", " : "",
                             sodium_bin2hex(hash, sizeof hash, i->hash, SHORT_HASH));
}

static void judge_bridges(struct backup_job *j)
{
    const struct hv_description *g = &j->m.guest;

    for (unsigned i = 0; i < g->n_vifs; i++) {
        const struct env *e = envs_by_id(j->d, &g->vifs[i].environment);

        if (e && e->problem[0])
            restore_obstacle(j, VI_ESTATE, "the bridge of %s can't be created: %s", e->def.name,
                             e->problem);
        else if (i && vi_id_is_zero(&g->vifs[i].environment) && !j->d->cfg.outside_bridge[0])
            restore_obstacle(
                j, VI_ESTATE,
                "it has an outside interface, so %s needs the setting `outside-bridge`",
                j->d->me.name);
    }
}

static void judge_memory(struct backup_job *j, uint64_t kb_before)
{
    char why[WARNING_TEXT];

    if (host_has_memory(j->d, HOST_BY_ANY, j->m.guest.target_kb, kb_before, why, sizeof why) ==
        VI_EFULL)
        restore_obstacle(j, VI_EFULL, "%s lacks the memory to start it%s: %s", j->d->me.name,
                         kb_before ? " beside the other guests" : "", why);
}

static uint64_t sectors_of(const struct backup_job *j)
{
    const bool is_lvm = host_disks(j->d)->pool.group.area_size;
    const uint64_t extent = is_lvm ? USUAL_EXTENT : 1;
    uint64_t sum = 0;

    for (unsigned i = 0; i < j->m.disks.n; i++)
        sum += (j->m.disks.disk[i].sectors + extent - 1) / extent * extent;
    return sum;
}

/* A guest that can't be restored takes nothing. One that can't start still has its disks. */
static void rehearse(struct backup_job *j, bool ran, struct restore_needs *needs)
{
    struct guest_settings settings;

    (void)restore_plan_networks(j, false);
    judge_guests(j);
    restore_plan_disks(j);
    judge_pool(j);
    if (!j->err)
        needs->sectors += sectors_of(j);

    judge_images(j);
    judge_bridges(j);
    (void)guest_settings_read(&settings, j->m.guest.options);
    if (!ran || settings.start.autostart == AUTOSTART_NO)
        return;

    judge_memory(j, needs->kb);
    if (!j->err)
        needs->kb += j->m.guest.target_kb;
}

int backup_rehearse_point(struct daemon *d, const struct point_restore *order, bool ran,
                          struct restore_needs *needs, char *why, size_t cap)
{
    struct backup_job *j = calloc(1, sizeof *j);
    if (!j)
        return vi_fail(VI_ENOMEM, why, cap, "%s is out of memory", d->me.name);

    j->d = d;
    j->role = JOB_RESTORES;
    j->sectors_before = needs->sectors;
    backup_take_point(j, order);
    if (!j->err)
        rehearse(j, ran, needs);

    int err = j->err ? vi_fail(j->err, why, cap, "%s", j->why) : 0;
    free(j);
    return err;
}
