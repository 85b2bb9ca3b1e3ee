/* See lookup.h. */
#include "peer/daemon/host/internal.h"

#include <string.h>

/* The keeper also has records of guests that have left. */
static bool is_here(const struct kept_guest *g)
{
    return g && (guest_is_kept(&g->is) || g->is.origin == ORIGIN_XL);
}

static bool join(const struct hv_guest *listed, struct kept_guest *g, struct found_guest *out)
{
    struct kept_guest *record = is_here(g) ? g : NULL;
    struct kept_guest *kept = record && guest_is_kept(&record->is) ? record : NULL;

    if (listed)
        *out = (struct found_guest){listed->uuid, listed->name, listed, kept, record};
    else if (record)
        *out = (struct found_guest){record->is.uuid, record->is.name, NULL, kept, record};
    return listed || record;
}

bool host_find_by_id(const struct daemon *d, const struct vi_id *uuid, struct found_guest *out)
{
    return join(host_guest(d, uuid), keeper_find(d->keeper, uuid), out);
}

unsigned host_find_by_name(const struct daemon *d, const char *name_or_uuid,
                           struct found_guest *out)
{
    struct kept_guest *g, *remembered = NULL;
    struct vi_id uuid;
    if (!vi_id_parse(&uuid, name_or_uuid))
        return host_find_by_id(d, &uuid, out);

    const struct hv_guest *listed = host_guest_named(d, name_or_uuid);
    unsigned n = listed && join(listed, keeper_find(d->keeper, &listed->uuid), out);

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        bool is_counted = listed && vi_id_equal(&listed->uuid, &g->is.uuid);
        if (is_counted || !is_here(g) ||
            !host_guest_is_called(d, name_or_uuid, &g->is.uuid, g->is.name))
            continue;

        if (!guest_is_kept(&g->is))
            remembered = g;
        else if (n++ == 0)
            (void)host_find_by_id(d, &g->is.uuid, out);
    }
    return !n && remembered ? host_find_by_id(d, &remembered->is.uuid, out) : n;
}

static bool starts_with_disk(const struct kept_guest *g, const struct vi_id *disk)
{
    struct hv_description desc;

    return is_here(g) && guest_described(&g->is, &desc) &&
           guest_disk_by_id(desc.disks, desc.n_disks, disk);
}

bool host_find_by_disk(const struct daemon *d, const struct vi_id *disk, struct found_guest *out)
{
    const struct hv_guest *listed = host_disk_guest(d, disk);
    const struct kept_guest *g, *best = NULL;
    if (listed)
        return join(listed, keeper_find(d->keeper, &listed->uuid), out);

    /* A guest that Violin made comes first, since its removal may delete the disk. */
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if ((!best || g->is.origin < best->is.origin) && starts_with_disk(g, disk))
            best = g;
    return best && host_find_by_id(d, &best->is.uuid, out);
}

/* Positions from HV_GUESTS_MAX on are the keeper's. */
bool host_find_next(const struct daemon *d, unsigned *pos, struct found_guest *out)
{
    if (*pos < host_guests(d)->n) {
        const struct hv_guest *listed = &host_guests(d)->guest[(*pos)++];
        return join(listed, keeper_find(d->keeper, &listed->uuid), out);
    }

    unsigned place = *pos < HV_GUESTS_MAX ? 0 : *pos - HV_GUESTS_MAX;
    struct kept_guest *g;
    do
        g = keeper_next(d->keeper, &place);
    while (g && (!is_here(g) || host_guest(d, &g->is.uuid)));

    *pos = HV_GUESTS_MAX + place;
    return join(NULL, g, out);
}

bool found_is_left_to_xl(const struct found_guest *g)
{
    return !g->listed && !g->kept;
}

unsigned found_disks(const struct found_guest *g, struct hv_disk out[HV_DISKS_MAX])
{
    struct hv_description desc;

    if (g->listed) {
        memcpy(out, g->listed->disks, sizeof g->listed->disks);
        return g->listed->n_disks;
    }
    if (!guest_described(&g->record->is, &desc))
        return 0;

    memcpy(out, desc.disks, sizeof desc.disks);
    return desc.n_disks;
}
