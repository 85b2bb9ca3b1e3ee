/* Tells the operator of an edit, or of a change with `xl`, that doesn't take effect. */
#include "peer/daemon/guests/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/started.h"

/* It goes into the history, too, because the next warning replaces it. */
static void keep_warning(struct daemon *d, const struct kept_guest *g)
{
    daemon_warning_lapses(d, WARN_LOST);
    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s", daemon_warning(d, WARN_LOST));
}

void guests_tell_conflict(struct daemon *d, const struct kept_guest *g, const char *what)
{
    daemon_warn(d, WARN_LOST, "`xl` and an edit have both changed %s, and %s is lost", g->is.name,
                what);
    keep_warning(d, g);
}

/* ---- a domain that `xl` has built ---- */

struct comparing {
    struct daemon *d;
    struct vi_id guest;
};

/* NULL: they boot alike. The simulated hypervisor tells only of a command line from `xl`. */
static const char *boot_difference(const struct hv_description *domain,
                                   const struct hv_description *known)
{
    if (domain->has_kernel && memcmp(domain->kernel, known->kernel, HV_HASH_SIZE) != 0)
        return "kernel";
    if (domain->has_ramdisk && memcmp(domain->ramdisk, known->ramdisk, HV_HASH_SIZE) != 0)
        return "ramdisk";
    return domain->cmdline[0] && strcmp(domain->cmdline, known->cmdline) != 0 ? "cmdline" : NULL;
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *now)
{
    struct comparing q = *(struct comparing *)arg;
    const struct kept_guest *g = guest_status(q.d->keeper, &q.guest).kept;
    struct hv_description next, started;

    (void)detail;
    free(arg);
    if (err || !g || !guest_described(&g->is, &next) || !boot_difference(now, &next) ||
        (guest_started(&next, &started) && !boot_difference(now, &started)))
        return;

    daemon_warn(q.d, WARN_LOST,
                "`xl` has given %s another `%s`, which its next start won't have: use `violin "
                "guest edit`",
                g->is.name, boot_difference(now, &next));
    keep_warning(q.d, g);
}

void guests_compare_boot(struct daemon *d, struct kept_guest *g, const struct hv_guest *domain)
{
    struct hypervisor *h = host_hypervisor(d);
    struct hv_description desc;
    struct comparing *q;
    bool is_new = g->watch.domain != DOMAIN_UNKNOWN && g->watch.domain != DOMAIN_OURS &&
                  g->watch.domain != (int)domain->domid;

    g->watch.domain = (int)domain->domid;
    if (!is_new || !guest_described(&g->is, &desc))
        return;

    /* Any other record follows its domain in these things. */
    bool has_own_boot = g->is.origin == ORIGIN_MADE || guest_has_fact(desc.options, FACT_AUTHORED);
    if (!has_own_boot || !(q = malloc(sizeof *q)))
        return;

    *q = (struct comparing){d, g->is.uuid};
    if (h->ops->describe(h, domain->domid, &domain->uuid, on_described, q))
        free(q);
}

/* ---- a stop ---- */

static bool is_dropped(const struct daemon *d, const struct kept_guest *g,
                       const struct hv_description *next, const struct hv_disk *k)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
    const struct hv_disk *recorded = guest_disk_by_vdev(next->disks, next->n_disks, k->vdev);

    if (k->kind == HV_DISK_LOCAL) /* one of the record's disks is listed so when it has failed */
        return !recorded;
    return g->is.origin == ORIGIN_MADE && copy && copy->direct && !guest_same_data(next, k);
}

void guests_find_dropped(struct daemon *d, const struct vi_id *guest, struct objections *out)
{
    const struct kept_guest *g = guest_status(d->keeper, guest).kept;
    const struct hv_guest *domain = host_guest(d, guest);
    const unsigned before = out->n;
    struct hv_description next;
    if (!g || !domain || g->is.want == WANT_REMOVE || !guest_described(&g->is, &next))
        return;

    for (const struct hv_disk *k = domain->disks; k < domain->disks + domain->n_disks; k++)
        if (is_dropped(d, g, &next, k))
            objections_warn(out,
                            "%s loses the disk %s that `xl` has attached, but not its data: use "
                            "`violin disk adopt` and `violin disk attach`",
                            g->is.name, k->vdev);
    if (out->n == before && g->watch.refusal[0])
        objections_warn(out, "the next start of %s lacks what `xl` has changed: %s", g->is.name,
                        g->watch.refusal);
}

void guests_tell_dropped(struct daemon *d, const struct vi_id *guest)
{
    struct objections dropped = {.n = 0};

    guests_find_dropped(d, guest, &dropped);
    for (unsigned i = 0; i < dropped.n; i++) {
        daemon_warn(d, WARN_LOST, "%s", dropped.warning[i]);
        keep_warning(d, keeper_find(d->keeper, guest));
    }
}

/* ---- an edit that libxl has refused ---- */

void guests_warn_of_fallbacks(struct daemon *d)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (guest_is_kept(&g->is) && guest_has_fallen_back(&g->is)) {
            daemon_warn(d, WARN_EDIT, "%s was started without its edit, which libxl has refused",
                        g->is.name);
            return;
        }
    daemon_warn(d, WARN_EDIT, NULL);
}
