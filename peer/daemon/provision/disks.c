/* Makes and removes the writable disks of guests that Violin makes (core.h). Each step begins with
 * the agent's list of disks, and does what is missing by that list. So a request that comes again,
 * perhaps after a restart, just goes on.
 *
 * Also removes old copies of disks that guests left here when they migrated, once their environment
 * is gone and nobody can build on them any more. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/provision/deleted.h"
#include "xen/disks/store/orphan.h"

#define SWEEP_EVERY (5 * VI_SEC)

/* provision_disk_make(), _wipe(), _room() and _there() */
enum task { MAKE, WIPE, ROOM, THERE };

struct envdisks {
    struct daemon *d;
    enum task task;
    struct hv_description desc;
    struct guest_disks disks;
    unsigned steps; /* MAKE: disks made so far; WIPE: the place of the next one */
    hv_done *done;
    void *arg;
};

static void end(struct envdisks *t, int err, const char *why)
{
    if (t->task == MAKE || t->task == WIPE) {
        provision_seed_drop(t->d, &t->desc);
        host_disks_changed(t->d);
    }
    t->done(t->arg, err, why);
    free(t);
}

static const struct disk_info *find(const struct disk_info *all, unsigned n, const struct vi_id *id)
{
    for (unsigned i = 0; i < n; i++)
        if (vi_id_equal(&all[i].record.id, id))
            return &all[i];
    return NULL;
}

static void look(struct envdisks *t);

static void on_step(void *arg, int err, const char *detail)
{
    struct envdisks *t = arg;
    if (t->task == MAKE && err == VI_EEXIST)
        err = VI_EAGAIN; /* an earlier request is making it, though the list doesn't show it yet */
    if (t->task == WIPE && err == VI_ENOTFOUND)
        err = 0;
    if (err || ++t->steps > GUEST_DISKS)
        end(t, err ? err : VI_EAGAIN, detail);
    else
        look(t);
}

static void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct envdisks *t = arg;
    (void)sectors;
    if (to_copy)
        provision_copied(t->d->provision->core, &t->desc.uuid,
                         (unsigned)(100 * (in_sync < to_copy ? in_sync : to_copy) / to_copy));
}

/* Names a disk after its guest. If another disk keeps that name, the new one gets some digits of
 * its id. */
static void name_of(const struct envdisks *t, unsigned place, const struct vi_id *id,
                    const struct disk_info *all, unsigned n, char name[HV_NAME_MAX])
{
    bool taken = false;
    size_t len;
    provision_disk_name(t->desc.name, place, name);
    for (unsigned i = 0; i < n; i++)
        taken |= !strcmp(all[i].record.name, name) && !disk_yields_name(&all[i].record);
    len = strlen(name);
    if (taken)
        snprintf(name + len, HV_NAME_MAX - len, "-%02x%02x", id->b[0], id->b[1]);
}

static bool is_seed(const struct envdisks *t, unsigned place)
{
    for (unsigned i = place + 1; i < GUEST_DISKS; i++)
        if (t->disks.sectors[i])
            return false;
    return seed_belongs_to(&t->desc);
}

static int create(struct envdisks *t, unsigned place, const struct vi_id *id, const char *name,
                  char why[PROVISION_WHY])
{
    static const uint8_t none[HV_HASH_SIZE];
    struct disks *k = host_disks(t->d)->ops;
    bool converts = place == 0 && seed_belongs_to(&t->desc);
    uint8_t image[HV_HASH_SIZE];

    memcpy(image, t->disks.image[place], sizeof image);
    int err = is_seed(t, place) ? provision_seed_put(t->d, &t->desc, image) : 0;
    if (err)
        return vi_fail(err, why, PROVISION_WHY, "its seed can't be written to `image-cache`: %s",
                       vi_strerror(err));

    snprintf(why, PROVISION_WHY, "disk management is not available on the host");
    return (converts ? k->ops->convert : k->ops->create)(
        k, id, name, t->disks.sectors[place], memcmp(image, none, sizeof none) ? image : NULL,
        on_progress, on_step, t);
}

static void make(struct envdisks *t, const struct disk_info *all, unsigned n)
{
    char name[HV_NAME_MAX], why[PROVISION_WHY];
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        const struct disk_info *k;
        struct vi_id id;
        int err;
        if (!t->disks.sectors[i])
            continue;
        guest_disk_id(&t->desc.uuid, i, &id);
        k = find(all, n, &id);
        if (k && k->record.kind == DISK_TRUE)
            continue;
        name_of(t, i, &id, all, n, name);
        snprintf(why, sizeof why,
                 "its disk %s is on the host already, as %s; see `violin disk list`",
                 k ? k->record.name : name,
                 k && k->record.kind == DISK_OLD       ? "a stale copy"
                 : k && k->record.kind == DISK_STANDBY ? "a standby copy"
                                                       : "one that is arriving");
        err = k ? VI_ESTATE : create(t, i, &id, name, why);
        if (err)
            end(t, err, why);
        return;
    }
    end(t, 0, "");
}

static void wipe(struct envdisks *t)
{
    const struct disks_ops *ops = host_disks(t->d)->ops->ops;
    struct vi_id id;
    unsigned i = t->steps; /* without the list, as that doesn't show disks that are being made */
    int err;
    while (i < GUEST_DISKS && !t->disks.sectors[i])
        i++;
    if (i == GUEST_DISKS) {
        end(t, 0, "");
        return;
    }
    t->steps = i;
    guest_disk_id(&t->desc.uuid, i, &id);
    host_disk_is_unwanted(t->d, &id);
    err = ops->remove(host_disks(t->d)->ops, &id, on_step, t);
    if (err)
        end(t, err, "disk management is not available on the host");
}

static void room(struct envdisks *t, uint64_t sectors)
{
    uint64_t promised = host_disk_room_promised(t->d, &t->desc.uuid), wanted = 0;
    char why[PROVISION_WHY];
    for (unsigned i = 0; i < GUEST_DISKS; i++)
        wanted += t->disks.sectors[i];
    if (wanted + promised <= sectors) {
        end(t, 0, "");
        return;
    }
    snprintf(why, sizeof why,
             "no room for its disks: they need %llu MiB; of the %llu MiB there, %llu are promised",
             (unsigned long long)(wanted / 2048), (unsigned long long)(sectors / 2048),
             (unsigned long long)(promised / 2048));
    end(t, VI_EFULL, why);
}

static void there(struct envdisks *t, const struct disk_info *all, unsigned n)
{
    char why[PROVISION_WHY];
    for (unsigned i = 0; i < t->desc.n_disks; i++) {
        const struct hv_disk *k = &t->desc.disks[i];
        const struct disk_info *has = k->kind == HV_DISK_MOVABLE ? find(all, n, &k->id) : NULL;
        bool moving = has && handover_has_disk(t->d->handovers, &k->id);
        if (k->kind != HV_DISK_MOVABLE || (has && has->record.kind == DISK_TRUE && !moving))
            continue;
        if (moving)
            snprintf(
                why, sizeof why,
                "its disk %s (%s) is in a migration that isn't over; see `violin handover list`",
                k->vdev, has->record.name);
        else if (has)
            snprintf(why, sizeof why,
                     "its disk %s (%s) is %s on this host, so the guest isn't started", k->vdev,
                     has->record.name,
                     has->record.kind == DISK_OLD       ? "a stale copy"
                     : has->record.kind == DISK_STANDBY ? "a standby copy"
                                                        : "not complete");
        else
            snprintf(why, sizeof why,
                     "its disk %s isn't on this host: if the file system of "
                     "`disk-folder` isn't mounted, mount it; if that doesn't start the guest, "
                     "restart Violin",
                     k->vdev);
        end(t, VI_ESTATE, why);
        return;
    }
    end(t, 0, "");
}

static void on_list(void *arg, int err, const char *detail, const struct disk_info *all, unsigned n,
                    const struct disk_space *space)
{
    struct envdisks *t = arg;
    if (err)
        end(t, err, detail);
    else if (t->task == MAKE)
        make(t, all, n);
    else if (t->task == ROOM)
        room(t, space->room);
    else
        there(t, all, n);
}

static void look(struct envdisks *t)
{
    struct disks *k = host_disks(t->d)->ops;
    int err;
    if (t->task == WIPE) {
        wipe(t);
        return;
    }
    err = k->ops->list(k, on_list, t);
    if (err)
        end(t, err, "disk management is not available on the host");
}

static int begin(struct daemon *d, enum task task, const struct hv_description *desc,
                 const struct guest_disks *disks, hv_done *done, void *arg)
{
    struct disks *k = host_disks(d)->ops;
    struct envdisks *t;
    int err;
    if (!k)
        return VI_EUNSUPPORTED;
    t = calloc(1, sizeof *t);
    if (!t)
        return VI_ENOMEM;
    *t = (struct envdisks){.d = d, .task = task, .desc = *desc, .done = done, .arg = arg};
    if (disks)
        t->disks = *disks;
    if (task == WIPE) { /* this calls done even if it fails at once */
        wipe(t);
        return 0;
    }
    err = k->ops->list(k, on_list, t);
    if (err)
        free(t);
    return err;
}

int provision_disk_make(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg)
{
    return begin(d, MAKE, desc, disks, done, arg);
}

int provision_disk_wipe(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg)
{
    return begin(d, WIPE, desc, disks, done, arg);
}

int provision_disk_room(struct daemon *d, const struct hv_description *desc,
                        const struct guest_disks *disks, hv_done *done, void *arg)
{
    return begin(d, ROOM, desc, disks, done, arg);
}

int provision_disk_there(struct daemon *d, const struct hv_description *desc, hv_done *done,
                         void *arg)
{
    return begin(d, THERE, desc, NULL, done, arg);
}

bool provision_disk_has(const struct hv_description *desc)
{
    for (unsigned i = 0; i < desc->n_disks; i++)
        if (desc->disks[i].kind == HV_DISK_MOVABLE)
            return true;
    return false;
}

void provision_disk_as_images(struct hv_description *desc, const struct guest_disks *disks)
{
    static const uint8_t none[HV_HASH_SIZE];
    unsigned n = 0;
    for (unsigned i = 0; i < desc->n_disks; i++) {
        struct hv_disk k = desc->disks[i];
        struct vi_id id;
        unsigned p = 0;
        for (; k.kind == HV_DISK_MOVABLE && p < GUEST_DISKS; p++) {
            guest_disk_id(&desc->uuid, p, &id);
            if (vi_id_equal(&id, &k.id))
                break;
        }
        if (k.kind == HV_DISK_MOVABLE) {
            if (p == GUEST_DISKS || !memcmp(disks->image[p], none, HV_HASH_SIZE))
                continue;
            k.kind = HV_DISK_IMAGE;
            k.readonly = true;
            memcpy(k.hash, disks->image[p], HV_HASH_SIZE);
        }
        desc->disks[n++] = k;
    }
    desc->n_disks = n;
}

/* ---- old copies that guests have left here ---- */

/* Returns the entry of a disk, or a free one, or NULL. */

static struct left_disk *left_place(struct provision_daemon *e, const struct vi_id *disk)
{
    struct left_disk *place = NULL;
    for (unsigned i = 0; i < DISKS_MAX; i++) {
        if (e->left[i].used && vi_id_equal(&e->left[i].disk, disk))
            return &e->left[i];
        if (!e->left[i].used && !place)
            place = &e->left[i];
    }
    return place;
}

void provision_disk_load(struct daemon *d)
{
    struct store_rows r = store_rows(d->store, STORE_LEFT_DISK);
    while (store_next(&r)) {
        struct left_disk *l = r.len == VI_ID_SIZE ? left_place(d->provision, &r.key) : NULL;
        if (!l)
            continue; /* the agent removes the copy when it needs the room */
        l->used = true;
        l->disk = r.key;
        memcpy(l->env.b, r.value, VI_ID_SIZE);
    }
    daemon_store_check(d, r.err);
}

void provision_disk_left(struct daemon *d, const struct vi_id *env, const struct vi_id *guest,
                         const struct guest_disks *disks)
{
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        struct left_disk *l;
        struct vi_id id;
        if (!disks->sectors[i])
            continue;
        guest_disk_id(guest, i, &id);
        l = left_place(d->provision, &id);
        if (!l || store_put(d->store, STORE_LEFT_DISK, &id, env->b, VI_ID_SIZE)) {
            vi_log(VI_LOG_WARN, "disk",
                   "a stale copy of a disk can't be noted in the store: it stays until its room is "
                   "needed");
            continue;
        }
        *l = (struct left_disk){.used = true, .disk = id, .env = *env};
    }
}

struct guest_disks provision_made_with(const struct hv_description *guest,
                                       const struct handover_disk *disks, unsigned n)
{
    struct guest_disks own = {.sectors = {0}};
    struct vi_id id;
    for (unsigned p = 0; p < GUEST_DISKS; p++) {
        guest_disk_id(&guest->uuid, p, &id);
        for (unsigned i = 0; i < n; i++)
            if (vi_id_equal(&disks[i].id, &id) && !guest_was_detached(guest->options, p))
                own.sectors[p] = disks[i].sectors;
    }
    return own;
}

void provision_copies_left(struct daemon *d, const struct hv_description *guest,
                           const struct handover_disk *disks, unsigned n)
{
    struct guest_disks own = provision_made_with(guest, disks, n);
    provision_disk_left(d, &guest->vifs[0].environment, &guest->uuid, &own);
}

static void forget_left(struct daemon *d, struct left_disk *l)
{
    /* If this fails, the disk is only looked at once more after a restart. */
    (void)store_delete(d->store, STORE_LEFT_DISK, &l->disk);
    l->used = false;
}

static const struct disk_info *orphan_of(const struct daemon *d, const struct vi_id *disk)
{
    const struct host_disks *all = host_disks(d);

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (disk_is_orphan_of(&k->record, disk))
            return k;
    return NULL;
}

void provision_disk_back(struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        struct left_disk *l;
        struct vi_id id;
        guest_disk_id(guest, i, &id);
        l = left_place(d->provision, &id);
        if (l && l->used && !orphan_of(d, &id))
            forget_left(d, l);
    }
}

struct sweeping {
    struct daemon *d;
    struct vi_id disk;
};

static void on_removed(void *arg, int err, const char *detail)
{
    struct sweeping *s = arg;
    struct left_disk *l = left_place(s->d->provision, &s->disk);
    s->d->provision->sweeping--;
    if (l && l->used && (!err || err == VI_ENOTFOUND))
        forget_left(s->d, l);
    else if (err)
        vi_log(VI_LOG_INFO, "disk", "an old disk copy of a removed guest can't be removed yet: %s",
               detail);
    host_disks_changed(s->d);
    free(s);
}

/* A true copy, or one that is arriving, belongs to a guest. */
static void remove_if_stale(struct daemon *d, const struct disk_info *k)
{
    struct disks *all = host_disks(d)->ops;
    struct sweeping *s;
    if (k->record.kind != DISK_OLD)
        return;
    s = malloc(sizeof *s);
    if (!s)
        return;
    *s = (struct sweeping){d, k->record.id};
    if (all->ops->remove(all, &k->record.id, on_removed, s))
        free(s);
    else
        d->provision->sweeping++;
}

static void sweep(struct daemon *d, struct left_disk *l)
{
    const struct disk_info *orphan = orphan_of(d, &l->disk),
                           *k = orphan ? orphan : host_disk(d, &l->disk);
    if (k)
        remove_if_stale(d, k);
    else
        forget_left(d, l);
}

struct unused {
    struct daemon *d;
    struct vi_id guest;
};

static void on_unused_listed(void *arg, int err)
{
    struct unused *u = arg;

    for (unsigned i = 0; !err && i < GUEST_DISKS; i++) {
        struct vi_id id;
        guest_disk_id(&u->guest, i, &id);

        const struct disk_info *k = host_disk(u->d, &id);
        if (k && k->record.generation == 1) /* else it has been on another host before */
            remove_if_stale(u->d, k);
    }
    free(u);
}

void provision_disk_left_unused(struct daemon *d, const struct vi_id *guest)
{
    struct unused *u = malloc(sizeof *u);
    if (!u)
        return; /* like any stale copy, it gives way when its room is needed */

    *u = (struct unused){d, *guest};
    if (host_disks_ask(d, on_unused_listed, u))
        free(u);
}

void provision_disk_sweep(struct daemon *d, const struct vi_id *disk)
{
    struct left_disk *l = left_place(d->provision, disk);

    /* What a restore has set aside stays until the operator removes it or its environment. */
    if (l && l->used && !orphan_of(d, disk))
        sweep(d, l);
}

void provision_disk_keep(struct daemon *d, const struct vi_id *disk)
{
    struct left_disk *l = left_place(d->provision, disk);

    if (l && l->used && !orphan_of(d, disk))
        forget_left(d, l);
}

void provision_disk_turn(struct daemon *d, vi_time now)
{
    const struct host_disks *k = host_disks(d);
    if (now < d->provision->next_sweep || d->provision->sweeping || !k->ops || !k->known)
        return;
    d->provision->next_sweep = now + SWEEP_EVERY;
    for (unsigned i = 0; i < DISKS_MAX; i++)
        if (d->provision->left[i].used && provision_env_gone(d, &d->provision->left[i].env))
            sweep(d, &d->provision->left[i]);
}
