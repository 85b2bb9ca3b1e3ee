/* Keeps the list of this host's disks up to date by asking the agent for it again and again. */
#include "peer/daemon/host/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"

#define LOOK_EVERY  (5 * VI_SEC)
#define REMOVED_FOR VI_HOUR /* not for ever, since a restore may use the id again */

int host_disks_open(struct daemon *d, struct disks *ops, char *why, size_t cap)
{
    d->host->disks = calloc(1, sizeof *d->host->disks);
    if (!d->host->disks)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    d->host->disks->ops = ops;
    return 0;
}

void host_disks_free(struct daemon *d)
{
    free(d->host->disks);
    d->host->disks = NULL;
}

static void tell_change(struct daemon *d, unsigned place, const struct disk_info *is)
{
    const struct disk_record *r = &is->record;
    const struct disk_info *was = &d->host->disks->disk[place];

    if ((place >= d->host->disks->n || !vi_id_equal(&was->record.id, &r->id)) &&
        !(was = host_disk(d, &r->id)))
        return;
    if (was->record.replacements < r->replacements)
        daemon_record(d, EVENT_OF_DISK, r->name,
                      "disk %s: %s was replaced, and its guest has the new one", r->name, r->below);
    if (was->record.below[0] && !r->below[0] && was->record.kind != DISK_TRUE)
        daemon_record(d, EVENT_OF_DISK, r->name,
                      "disk %s: %s can't be used again, so its new copy is in %s", r->name,
                      was->record.below, is->volume[0] ? "disk-pool" : "disk-folder");
    if (was->record.kind != DISK_TRUE && r->kind == DISK_TRUE && host_disk_is_beside_pool(d, is))
        daemon_record(d, EVENT_OF_DISK, r->name,
                      "disk %s is in disk-folder, where it can have no snapshots: `violin disk "
                      "move %s` brings it into the pool",
                      r->name, r->name);
}

static void take(struct daemon *d, int err, const struct disk_info *disks, unsigned n,
                 const struct disk_space *space)
{
    struct host_disks *k = d->host->disks;
    char warning[300];

    if (err)
        return;
    for (unsigned i = 0; i < n && i < DISKS_MAX; i++)
        tell_change(d, i, &disks[i]);
    k->known = true;
    k->room = space->room;
    k->pool = space->pool;
    if (pool_warning(&k->pool, warning, sizeof warning))
        daemon_warn(d, WARN_POOL, "%s", warning);
    else
        daemon_warn(d, WARN_POOL, NULL);
    k->n = n < DISKS_MAX ? n : DISKS_MAX;
    if (k->n)
        memcpy(k->disk, disks, k->n * sizeof *disks);

    _Static_assert(DISKS_MAX <= ID_INDEX_PLACES, "each disk has a place");
    id_index_clear(&k->by_id);
    for (unsigned i = 0; i < k->n; i++)
        id_index_put(&k->by_id, i, &disks[i].record.id);
}

static void on_list(void *arg, int err, const char *detail, const struct disk_info *disks,
                    unsigned n, const struct disk_space *space)
{
    struct host_disks *k = ((struct daemon *)arg)->host->disks;
    (void)detail;
    k->looking = false;
    take(arg, err, disks, n, space);
}

struct asking {
    struct daemon *d;
    void (*then)(void *arg, int err);
    void *arg;
};

static void on_asked(void *arg, int err, const char *detail, const struct disk_info *disks,
                     unsigned n, const struct disk_space *space)
{
    struct asking *a = arg;
    (void)detail;
    take(a->d, err, disks, n, space);
    a->then(a->arg, err);
    free(a);
}

int host_disks_ask(struct daemon *d, void (*then)(void *arg, int err), void *arg)
{
    struct host_disks *k = d->host->disks;
    struct asking *a = k->ops ? malloc(sizeof *a) : NULL;
    int err;
    if (!a)
        return k->ops ? VI_ENOMEM : VI_EUNSUPPORTED;
    *a = (struct asking){.d = d, .then = then, .arg = arg};
    err = k->ops->ops->list(k->ops, on_asked, a);
    if (err)
        free(a);
    return err;
}

struct rebinding {
    struct daemon *d;
    struct vi_id id;
    hv_done *done;
    void *arg;
};

static void end_rebinding(struct rebinding *r, int err, const char *detail)
{
    r->done(r->arg, err, err && !detail[0] ? vi_strerror(err) : detail);
    free(r);
}

static void on_rebound_listed(void *rebinding, int err)
{
    struct rebinding *r = rebinding;
    const struct disk_info *k = host_disk(r->d, &r->id);

    if (err || !k || k->direct) {
        end_rebinding(r, VI_ESTATE, "the disk isn't listed with Violin's device: try again");
        return;
    }
    daemon_record(r->d, EVENT_OF_DISK, k->record.name, "disk %s: its guest now uses %s through %s",
                  k->record.name, k->record.below, k->device);
    end_rebinding(r, 0, "");
}

static void on_rebound(void *rebinding, int err, const char *detail)
{
    struct rebinding *r = rebinding;

    if (err || (err = host_disks_ask(r->d, on_rebound_listed, r)) != 0)
        end_rebinding(r, err, detail);
}

int host_disk_rebind(struct daemon *d, const struct vi_id *id, hv_done *done, void *arg)
{
    struct disks *agent = d->host->disks->ops;
    struct rebinding *r = malloc(sizeof *r);

    if (!r)
        return VI_ENOMEM;
    *r = (struct rebinding){d, *id, done, arg};
    int err = agent->ops->rebind(agent, id, on_rebound, r);
    if (err)
        free(r);
    return err;
}

void host_disks_turn(struct daemon *d, vi_time now)
{
    struct host_disks *k = d->host->disks;
    if (!k->ops || k->looking || (!k->again && now < k->next_look))
        return;
    if (host_polls_wait(d)) /* the agent renames volumes when it lists them */
        return;
    k->again = false;
    k->next_look = now + LOOK_EVERY;
    k->looking = k->ops->ops->list(k->ops, on_list, d) == 0;
}

void host_disks_changed(struct daemon *d)
{
    d->host->disks->again = true;
}

void host_disk_is_unwanted(struct daemon *d, const struct vi_id *id)
{
    struct host_disks *all = d->host->disks;
    const struct disk_info *k = host_disk(d, id);

    if (k && k->record.kind == DISK_TRUE && !k->missing && !k->replaced)
        all->removed[all->n_removed++ % DISKS_MAX] =
            (struct removed_disk){*id, daemon_now() + REMOVED_FOR};
}

bool host_disk_was_removed(const struct daemon *d, const struct vi_id *id)
{
    const struct removed_disk *all = d->host->disks->removed;

    for (unsigned i = 0; i < DISKS_MAX; i++)
        if (vi_id_equal(&all[i].id, id) && daemon_now() < all[i].until)
            return !host_disk(d, id);
    return false;
}

const struct host_disks *host_disks(const struct daemon *d)
{
    return d->host->disks;
}

const struct disk_info *host_disk(const struct daemon *d, const struct vi_id *id)
{
    unsigned place = id_index_find(&d->host->disks->by_id, id);

    return place == ID_INDEX_NONE ? NULL : &d->host->disks->disk[place];
}

bool host_disk_is_beside_pool(const struct daemon *d, const struct disk_info *k)
{
    return d->host->disks->pool.name[0] && !k->record.below[0] && !k->volume[0] && !k->missing;
}

const struct disk_info *host_disk_holding(const struct daemon *d, const char *name)
{
    for (unsigned i = 0; i < d->host->disks->n; i++)
        if (!strcmp(d->host->disks->disk[i].record.name, name))
            return &d->host->disks->disk[i];
    return NULL;
}

/* A copy that a visitor has left has no known home, and so only its id means it. */
const struct disk_info *host_disk_named(const struct daemon *d, const char *name_or_id)
{
    const struct host_disks *all = d->host->disks;
    struct vi_id id;
    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (host_disk_is_called(d, name_or_id, &k->record.id, k->record.name) &&
            (k->record.worth != DISK_IS_VISITORS || strchr(name_or_id, '@')))
            return k;
    return vi_id_parse(&id, name_or_id) ? NULL : host_disk(d, &id);
}

const struct hv_guest *host_disk_guest(const struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < d->host->guests.n; i++)
        for (unsigned k = 0; k < d->host->guests.guest[i].n_disks; k++) {
            const struct hv_disk *disk = &d->host->guests.guest[i].disks[k];
            if (disk->kind == HV_DISK_MOVABLE && vi_id_equal(&disk->id, id))
                return &d->host->guests.guest[i];
        }
    return NULL;
}

static uint64_t sectors_of(const struct disk_info *k, bool used)
{
    struct home_wish wish;
    if (used && k->volume[0])
        return k->used;
    return used && home_wish_decode(&wish, k->wish) ? wish.used : k->record.sectors;
}

static uint64_t disks_kb(const struct daemon *d, const struct hv_guest *g, bool used)
{
    uint64_t sectors = 0;
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct disk_info *k =
            g->disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &g->disks[i].id) : NULL;
        sectors += k ? sectors_of(k, used) : 0;
    }
    return sectors / 2;
}

uint64_t host_disk_kb(const struct daemon *d, const struct hv_guest *g)
{
    return disks_kb(d, g, false);
}

uint64_t host_disk_used_kb(const struct daemon *d, const struct hv_guest *g)
{
    return disks_kb(d, g, true);
}

uint64_t host_disk_space_kb(const struct daemon *d, const struct hv_disk *disks, unsigned n)
{
    uint64_t sectors = 0;

    for (unsigned i = 0; i < n; i++) {
        const struct disk_info *k =
            disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &disks[i].id) : NULL;
        struct disk_demand demand;

        if (k && !k->record.below[0] && !*disk_demand_read(k->wish, &demand))
            sectors += k->record.sectors;
    }
    return sectors / 2;
}

bool host_has_snapshots(const struct daemon *d, const struct hv_disk *disks, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        const struct disk_info *k =
            disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &disks[i].id) : NULL;
        if (k && (k->snapshots || k->qcow2_snapshots))
            return true;
    }
    return false;
}

bool host_standby_lacks_snapshots(const struct disk_info *k)
{
    return k && k->hold == DISK_HELD && (k->snapshots_kept < k->snapshots || k->qcow2_snapshots);
}

bool host_disk_handover(const struct daemon *d, const struct vi_id *disk, struct handover_view *v)
{
    for (unsigned pos = 0; handover_next(d->handovers, &pos, v);)
        for (unsigned i = 0; !v->over && i < v->guest->n_disks; i++)
            if (vi_id_equal(&v->guest->disks[i].id, disk))
                return true;
    return false;
}
