/* Says which guests migrate only when an operator names their destination. */
#include "peer/daemon/host/internal.h"

#include "peer/base/index/lists.h"
#include "peer/common/keeper/standalone.h"
#include "peer/daemon/host/lookup.h"
#include "peer/daemon/host/pins.h"
#include "peer/daemon/host/primaries.h"

/* Each `why` fits into POLICY_WHY and HOSTVIEW_WHY. */
static const struct host_pin configured = {"it is pinned by its host's configuration",
                                           "take its name out of `pinned`"};
/* The file that its operator has saved would name a stale copy after a migration. */
static const struct host_pin released = {"it is released, and its file names this host's disks",
                                         "name its destination with `violin migrate GUEST HOST`"};
/* A migration to the standby would swap the copies, and so change data under the guest. */
static const struct host_pin differing = {"a disk of it differs from its standby copy",
                                          "repair that with `violin disk verify DISK --repair`"};

/* The operator's scripts would go on reading the stale copy, which can't be renamed. */
static const struct host_pin on_partition = {
    "its partition would keep old data under its name",
    "stop the scripts that read it, and use `violin migrate GUEST HOST --yes`"};

/* A migration would make its older copy look like the newer one. */
static const struct host_pin superseded = {"another host has a newer primary copy of its disk",
                                           "remove one copy with `violin disk remove`"};

void host_pins_shut_down(struct daemon *d)
{
    d->host->shuts_down = true;
}

static bool has_partition(const struct daemon *d, const struct vi_id *guest)
{
    const struct host_disks *all = host_disks(d);
    struct found_guest user;

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (k->record.kind == DISK_TRUE && disk_keeps_its_name(&k->record) &&
            host_find_by_disk(d, &k->record.id, &user) && vi_id_equal(&user.uuid, guest))
            return true;
    return false;
}

const struct host_pin *host_pinned(const struct daemon *d, const struct vi_id *guest,
                                   const char *name)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);

    if (vi_row_among(d->cfg.pinned, d->cfg.n_pinned, name))
        return &configured;
    if (g && guest_is_released(&g->is))
        return &released;
    if (d->host->hooks->copies_differ(d, guest))
        return &differing;
    if (g && host_runs_on_superseded(d, &g->is))
        return &superseded;

    /* A shutdown saves other guests that stay, but not a protected one. */
    bool must_leave = d->host->shuts_down && host_guest_protected(d, guest);
    return !must_leave && has_partition(d, guest) ? &on_partition : NULL;
}
