/* Chooses the ids and names of a restored guest's disks, and what becomes of those that its backup
 * lacks. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/guests/guests.h"

#define NAME_KEPT 40 /* characters of a disk's name before a suffix */

static const struct disk_info *true_copy(const struct daemon *d, const struct vi_id *id)
{
    const struct disk_info *k = host_disk(d, id);
    return k && k->record.kind == DISK_TRUE ? k : NULL;
}

/* Only the first loop finds stopped guests of `xl`, and only the second finds those being made. */
static bool is_anothers(const struct backup_job *j, const struct vi_id *id)
{
    struct hv_disk disks[HV_DISKS_MAX];
    const struct hv_description *g;
    struct found_guest other;

    for (unsigned pos = 0; host_find_next(j->d, &pos, &other);)
        if (!vi_id_equal(&other.uuid, &j->m.guest.uuid) &&
            guest_disk_by_id(disks, found_disks(&other, disks), id))
            return true;

    for (unsigned pos = 0; (g = guests_next_description(j->d, &pos));)
        if (!vi_id_equal(&g->uuid, &j->m.guest.uuid) && backup_uses_disk(g, id))
            return true;
    return false;
}

/* Gives it the id of the disk that the original has in its place. */
static bool follow_original(const struct backup_job *j, struct hv_disk *k)
{
    if (backup_uses_disk(&j->original, &k->id) && !is_anothers(j, &k->id))
        return true; /* perhaps under another vdev by now */

    for (const struct hv_disk *o = j->original.disks; o < j->original.disks + j->original.n_disks;
         o++)
        if (o->kind == HV_DISK_MOVABLE && !strcmp(o->vdev, k->vdev) && !is_anothers(j, &o->id) &&
            !backup_uses_disk(&j->m.guest, &o->id)) {
            k->id = o->id;
            return true;
        }
    return false;
}

/* ---- disks that were detached after the backup ---- */

/* Its true copy may have stayed on the guest's former host, or left with another guest. */
static bool is_detached_elsewhere(const struct backup_job *j, const struct vi_id *id)
{
    bool original_lacks_it =
        !vi_id_is_zero(&j->original.uuid) && !backup_uses_disk(&j->original, id);
    return original_lacks_it && !true_copy(j->d, id);
}

static bool is_left_out(const struct manifest *m, const struct vi_id *id)
{
    for (unsigned i = 0; i < m->guest.n_disks; i++)
        if (manifest_omits(m, i) && vi_id_equal(&m->guest.disks[i].id, id))
            return true;
    return false;
}

/* The backup still counts them as the guest's own, so they would be deleted with it. One that the
 * original lacks and the backup has needs no mark: see choose_aside(). */
static void keep_detached(struct backup_job *j)
{
    struct vi_id id;

    for (unsigned place = 0; place < GUEST_DISKS; place++) {
        guest_disk_id(&j->m.guest.uuid, place, &id);
        bool original_has_it = backup_uses_disk(&j->original, &id);
        bool attached_again = original_has_it && guest_was_detached(j->original.options, place);
        bool returns_as_it_is = !original_has_it && is_left_out(&j->m, &id);

        if (attached_again || returns_as_it_is)
            guest_mark_detached(j->m.guest.options, place);
    }
}

/* ---- disks that aren't in the backup ---- */

/* A new guest never writes to a disk of its original. */
static bool may_keep(const struct backup_job *j, struct hv_disk *k)
{
    if (k->kind != HV_DISK_MOVABLE)
        return k->readonly || !j->is_new;

    (void)follow_original(j, k);
    return !j->is_new && true_copy(j->d, &k->id) && !is_anothers(j, &k->id);
}

static void drop_absent(struct backup_job *j)
{
    struct manifest *m = &j->m;
    uint32_t unwanted;

    if (!manifest_find_disks(m, j->without, &unwanted))
        restore_obstacle(j, VI_EINVAL, BACKUP_NO_SUCH_DISKS, j->without);
    for (unsigned i = m->guest.n_disks; i-- > 0;) {
        struct hv_disk *k = &m->guest.disks[i];
        uint32_t bit = 1U << i;

        if (unwanted & bit && k->kind == HV_DISK_MOVABLE && !manifest_omits(m, i)) {
            restore_obstacle(
                j, VI_EINVAL,
                "the backup has the disk %s, and `--without` is for those that it lacks", k->vdev);
        } else if (unwanted & bit || (manifest_omits(m, i) && !may_keep(j, k))) {
            vi_text_item(j->dropped, sizeof j->dropped, ",", "%s", k->vdev);
            hv_description_drop_disk(&m->guest, i);
            m->left_out = (m->left_out & (bit - 1)) | (m->left_out >> (i + 1) << i);
        }
    }
}

/* ---- the others ---- */

static struct guest_disks if_made_with(const struct backup_job *j, const struct vi_id *id)
{
    return provision_made_with(&j->m.guest, &(struct handover_disk){.id = *id, .sectors = 1}, 1);
}

/* Only the ids of disks that Violin made with their guest mean something. Any other disk may still
 * exist without its guest, and must not get a twin. */
static void choose_id(struct backup_job *j, struct disk_of_set *of, struct hv_disk *k)
{
    struct guest_disks made = if_made_with(j, &k->id);
    bool id_matters = j->recovers || (j->m.guest.kept && guest_has_disks(&made));
    bool keeps_id = id_matters && !is_anothers(j, &k->id) && !is_detached_elsewhere(j, &k->id);

    if (!keeps_id && !follow_original(j, k))
        vi_rng_id(&j->d->rng, &k->id);
    of->id = k->id;
}

/* The disk that is replaced goes with its environment only if it is still the guest's own. */
static void choose_aside(struct backup_job *j, struct disk_of_set *k)
{
    const struct guest_disks made = if_made_with(j, &k->id);
    const struct disk_info *copy = host_disk(j->d, &k->id);
    bool detached =
        copy && copy->record.kind == DISK_TRUE && !backup_uses_disk(&j->original, &k->id);

    vi_rng_id(&j->d->rng, &k->aside);
    for (unsigned place = 0; !detached && place < GUEST_DISKS; place++)
        if (made.sectors[place])
            guest_disk_id(&j->ghost, place, &k->aside);
}

static void choose_name(const struct backup_job *j, struct disk_of_set *k, const char *vdev)
{
    char stem[DISK_NAME];

    if (j->is_new)
        snprintf(k->name, sizeof k->name, "%.*s-%s", NAME_KEPT, j->m.guest.name, vdev);

    const struct disk_info *named = host_disk_holding(j->d, k->name);
    snprintf(stem, sizeof stem, "%s", disk_name_ok(k->name) ? k->name : "disk");
    if (!disk_name_ok(k->name) || (named && !vi_id_equal(&named->record.id, &k->id)))
        snprintf(k->name, sizeof k->name, "%.*s-%02x%02x%02x", NAME_KEPT, stem, k->id.b[0],
                 k->id.b[1], k->id.b[2]);
}

/* If the original is here, restore_judge() speaks of that. */
static void judge_copy(struct backup_job *j, const struct disk_info *copy)
{
    if (!copy || copy->record.kind == DISK_OLD)
        return;
    if (copy->record.kind != DISK_TRUE)
        restore_obstacle(j, VI_EEXIST, BACKUP_NEWER_COPIES, j->d->me.name,
                         disk_kind_word(copy->record.kind));
    else if (!j->m.disks.replaces && !backup_uses_disk(&j->original, &copy->record.id))
        restore_obstacle(j, VI_EEXIST,
                         "%s still has the guest's disks: `%s--replace` sets them aside",
                         j->d->me.name, j->recovers ? "violin guest restore GUEST@POINT " : "");
    else if (j->m.disks.replaces && copy->snapshots && j->m.disks.storage[0])
        restore_obstacle(j, VI_ESTATE,
                         "the %u snapshot(s) of %s keep it in `disk-pool`: leave out `--storage`, "
                         "or remove them with `violin guest snapshot --remove`",
                         copy->snapshots, copy->record.name);
}

static const char *advice_for_room(const struct backup_job *j)
{
    if (vi_id_is_zero(&j->m.disks.point))
        return "name another place with `--storage`";
    return "a point's clones reserve their full size, so extend `disk-pool`, or raise "
           "`disk-overcommit`";
}

/* Only the agent knows the space of other places than its folder. A point is cloned in the pool,
 * wherever its disks were. */
static void judge_room(struct backup_job *j)
{
    const struct disk_set *set = &j->m.disks;
    uint64_t room = host_disks(j->d)->room, needed = 0,
             promised = host_disk_room_promised(j->d, NULL) + j->sectors_before;

    for (unsigned i = 0; i < set->n && !set->storage[0]; i++)
        if (!vi_id_is_zero(&set->point) || !*disk_demand_read(set->disk[i].wish, NULL))
            needed += set->disk[i].sectors;
    room = room > promised ? room - promised : 0;
    if (needed > room)
        restore_obstacle(j, VI_EFULL, "its disks need %llu MiB, and %s has room for %llu MiB%s: %s",
                         (unsigned long long)(needed * DISK_SECTOR >> 20), j->d->me.name,
                         (unsigned long long)(room * DISK_SECTOR >> 20),
                         j->sectors_before ? " beside the other guests" : "", advice_for_room(j));
}

void restore_plan_disks(struct backup_job *j)
{
    struct manifest *m = &j->m;

    vi_rng_id(&j->d->rng, &j->ghost);
    drop_absent(j);
    keep_detached(j);
    for (unsigned i = 0; i < m->disks.n; i++) {
        struct disk_of_set *k = &m->disks.disk[i];

        choose_id(j, k, &m->guest.disks[manifest_place(m, i)]);
        choose_aside(j, k);
        choose_name(j, k, manifest_vdev(m, i));
        judge_copy(j, host_disk(j->d, &k->id));
        if (j->is_new && !m->disks.storage[0]) /* it doesn't fill the original's storage */
            k->wish[disk_demand_read(k->wish, NULL) - k->wish] = '\0';
    }
    judge_room(j);
}
