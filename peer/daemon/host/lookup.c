/* See lookup.h. */
#include "peer/daemon/host/internal.h"

#include <string.h>

/* The keeper also has records of guests that have left. */
static bool is_kept(const struct kept_guest *g)
{
    return g && g->is.want != WANT_NOTHING;
}

static bool join(const struct hv_guest *listed, struct kept_guest *record, struct found_guest *out)
{
    struct kept_guest *kept = is_kept(record) ? record : NULL;

    if (listed)
        *out = (struct found_guest){listed->uuid, listed->name, listed, kept};
    else if (kept)
        *out = (struct found_guest){kept->is.uuid, kept->is.name, NULL, kept};
    return listed || kept;
}

bool host_find_by_id(const struct daemon *d, const struct vi_id *uuid, struct found_guest *out)
{
    return join(host_guest(d, uuid), keeper_find(d->keeper, uuid), out);
}

unsigned host_find_by_name(const struct daemon *d, const char *name_or_uuid,
                           struct found_guest *out)
{
    struct kept_guest *g;
    struct vi_id uuid;
    if (!vi_id_parse(&uuid, name_or_uuid))
        return host_find_by_id(d, &uuid, out);

    const struct hv_guest *listed = host_guest_named(d, name_or_uuid);
    unsigned n = listed && join(listed, keeper_find(d->keeper, &listed->uuid), out);

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        bool is_counted = listed && vi_id_equal(&listed->uuid, &g->is.uuid);
        if (is_counted || !is_kept(g) || strcmp(g->is.name, name_or_uuid) != 0)
            continue;
        if (n++ == 0)
            (void)join(NULL, g, out);
    }
    return n;
}

static bool starts_with_disk(const struct kept_guest *g, const struct vi_id *disk)
{
    struct hv_description desc;
    if (!is_kept(g) || !guest_described(&g->is, &desc))
        return false;

    for (unsigned i = 0; i < desc.n_disks; i++)
        if (desc.disks[i].kind == HV_DISK_MOVABLE && vi_id_equal(&desc.disks[i].id, disk))
            return true;
    return false;
}

bool host_find_by_disk(const struct daemon *d, const struct vi_id *disk, struct found_guest *out)
{
    const struct hv_guest *listed = host_disk_guest(d, disk);
    struct kept_guest *g;
    if (listed)
        return join(listed, keeper_find(d->keeper, &listed->uuid), out);

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (starts_with_disk(g, disk))
            return join(host_guest(d, &g->is.uuid), g, out);
    return false;
}
