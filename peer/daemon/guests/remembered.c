/* Remembers the guests of `xl` that have a disk of Violin's, so that their disks and snapshots can
 * be found while they are off. Such a record claims nothing: `xl` starts the guest, usually with a
 * new UUID, and any other guest may take its name or its disks. */
#include "peer/daemon/guests/internal.h"

#include "peer/common/keeper/failed.h"
#include "peer/common/keeper/standalone.h"

static bool is_violins(const struct daemon *d, const struct hv_disk *k)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;

    return copy && copy->record.kind == DISK_TRUE && !copy->direct;
}

static bool has_violins_disk(const struct daemon *d, const struct hv_disk *disks, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (is_violins(d, &disks[i]))
            return true;
    return false;
}

/* g: NULL if it has no record yet. */
static void outline_of(const struct kept_guest *g, const struct hv_guest *domain,
                       struct hv_description *out)
{
    struct hv_description was;

    guest_outline(domain, out);
    if (g && guest_described(&g->is, &was))
        guest_keep_failed_disks(domain, &was, out);
}

void guests_remember(struct daemon *d, const struct hv_guest *domain)
{
    const struct kept_guest *g = keeper_find(d->keeper, &domain->uuid);
    bool is_new = !g || g->is.origin == ORIGIN_UNKNOWN;
    struct hv_description outline;

    if (!is_new && (g->is.origin != ORIGIN_XL || guest_is_released(&g->is)))
        return;

    outline_of(g, domain, &outline);
    if (!has_violins_disk(d, outline.disks, outline.n_disks))
        return;

    for (unsigned i = 0; i == 0 || i < domain->n_vifs; i++) {
        const struct env *e =
            i ? envs_by_bridge(d, domain->vifs[i].bridge) : envs_of_guest(d, domain);
        outline.vifs[i].environment = e ? e->def.id : GUESTS_NO_ENVIRONMENT;
    }

    if (!keeper_remember(d->keeper, vi_clock_wall(), &outline) && is_new)
        guests_file_read(d, &domain->uuid);
}

static bool is_claimed(const struct daemon *d, const struct hv_disk *k)
{
    struct found_guest user;

    return host_find_by_disk(d, &k->id, &user) && !found_is_left_to_xl(&user);
}

/* A rollback of this guest must not hit a disk that another one has got since. */
static void drop_lost_disks(struct daemon *d, const struct found_guest *g)
{
    struct hv_disk disks[HV_DISKS_MAX];
    unsigned n = found_disks(g, disks);

    for (const struct hv_disk *k = disks; k < disks + n; k++) {
        const struct guest_change c = {GUEST_PLUG, .plug = {PLUG_DETACH, .disk = k->id}};

        /* The file of a released guest shall rather be refused than lack a disk. */
        bool is_gone = !is_violins(d, k) && !guest_is_released(&g->record->is);

        if (k->kind == HV_DISK_MOVABLE && (is_gone || is_claimed(d, k)))
            (void)keeper_change(d->keeper, g->record, &c);
    }
}

static bool is_obsolete(struct daemon *d, const struct found_guest *g)
{
    struct hv_description has;
    struct found_guest namesake;
    bool is_replaced =
        !g->listed && host_find_by_name(d, g->name, &namesake) && !found_is_left_to_xl(&namesake);

    if (guest_is_released(&g->record->is))
        return is_replaced || !host_owns(d, &g->uuid);

    if (g->listed)
        outline_of(g->record, g->listed, &has);
    else
        has.n_disks = found_disks(g, has.disks);

    return is_replaced || !host_owns(d, &g->uuid) || !has_violins_disk(d, has.disks, has.n_disks);
}

void guests_review_remembered(struct daemon *d)
{
    struct kept_guest *record;
    struct found_guest g;

    for (unsigned pos = 0; host_disks(d)->known && (record = keeper_next(d->keeper, &pos));) {
        if (record->is.origin != ORIGIN_XL || !host_find_by_id(d, &record->is.uuid, &g))
            continue;
        /* A domain that is being built or destroyed may lack its disks. */
        if (g.listed && (g.listed->state != HV_RUNNING || g.listed->unread))
            continue;

        if (!g.listed)
            drop_lost_disks(d, &g);
        if (is_obsolete(d, &g))
            (void)keeper_forget(d->keeper, record);
    }
}
