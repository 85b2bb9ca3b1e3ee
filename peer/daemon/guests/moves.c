/* A guest's record goes with it: the host that gets the guest keeps it, and the one that gives it
 * away remembers only its name. */
#include "peer/daemon/guests/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "xen/storage_id.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/started.h"
#include "peer/common/keeper/saved.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/handover/saved.h"

struct guest_record guests_made_record(const struct hv_description *desc,
                                       const struct handover_disk *disks, unsigned n)
{
    return (struct guest_record){.uuid = desc->uuid,
                                 .origin = ORIGIN_MADE,
                                 .number = desc->n_vifs ? desc->vifs[0].mac[5] : 0,
                                 .head = desc->n_vifs > 1 && desc->vifs[0].mac[5] == 0,
                                 .disks = provision_made_with(desc, disks, n)};
}

static void add_origin(struct hv_description *out, const struct hv_description *made)
{
    if (!out->kept && guest_has_fact(made->options, FACT_CRASH_ENDS))
        (void)guest_add_fact(out->options, FACT_CRASH_ENDS);
    if (hv_option(made->options, GUEST_UEFI) && !hv_option(out->options, GUEST_UEFI))
        (void)hv_options_add(out->options, GUEST_UEFI);
    guest_detached_copy(out->options, made->options);
    guest_source_write(out->options, guest_source(made->options));
    out->kept = true;
    if (!out->boot_kb)
        out->boot_kb = made->target_kb < out->max_kb ? made->target_kb : out->max_kb;
}

/* The simulated hypervisor chooses the vdev of an image itself. */
static bool has_drive(const struct hv_description *d, const struct hv_disk *wanted)
{
    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++) {
        bool are_images = k->kind == HV_DISK_IMAGE && wanted->kind == HV_DISK_IMAGE;
        if (!strcmp(k->vdev, wanted->vdev) ||
            (are_images && !memcmp(k->hash, wanted->hash, HV_HASH_SIZE)))
            return true;
    }
    return false;
}

static void add_images(struct hv_description *out, const struct hv_description *made)
{
    /* These are taken from the record, since the simulated hypervisor forgets some of them. */
    out->has_kernel = made->has_kernel;
    out->has_ramdisk = made->has_ramdisk;
    memcpy(out->kernel, made->kernel, sizeof out->kernel);
    memcpy(out->ramdisk, made->ramdisk, sizeof out->ramdisk);
    memcpy(out->cmdline, made->cmdline, sizeof out->cmdline);
    /* Disks with data may have been attached or detached since: for them the hypervisor is
     * right. */
    for (unsigned i = 0; i < made->n_disks && out->n_disks < HV_DISKS_MAX; i++)
        if (made->disks[i].kind != HV_DISK_MOVABLE && !storage_id_of(&made->disks[i], NULL) &&
            !has_drive(out, &made->disks[i]))
            out->disks[out->n_disks++] = made->disks[i];
}

void guests_describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    struct hv_description made;
    if (!g || g->is.want == WANT_NOTHING || !guest_described(&g->is, &made))
        return;

    guest_settings_copy(out->options, made.options);
    if (guest_edit_is_pending(&g->is)) {
        out->kept = g->is.origin == ORIGIN_MADE;
        if (!guest_edit_pack(out->options, &made)) /* no host accepts this */
            (void)hv_options_add(out->options, HV_OPTION_EDIT "\n");
        return;
    }

    bool is_authored = guest_has_fact(made.options, FACT_AUTHORED);
    if (g->is.origin == ORIGIN_MADE)
        add_origin(out, &made);
    if (g->is.origin == ORIGIN_MADE || is_authored)
        add_images(out, &made);
    if (is_authored)
        guest_keep_authored(out, &made);
}

/* came: by a migration. */
static int take_in(struct daemon *d, const struct handover_guest *offered,
                   const struct guest_record *r, bool came)
{
    if (!offered->off)
        return keeper_arrived(d->keeper, vi_clock_wall(), r, came);

    struct guest_record off = *r;
    struct offered_file saved;
    (void)handover_saved_decode(offered, &saved); /* it was admitted, so all zeros mean unsaved */
    off.saved = saved.state;
    return keeper_arrived_off(d->keeper, vi_clock_wall(), &off,
                              came && offered->off == HANDOVER_STARTS);
}

static int keep_made(struct daemon *d, const struct handover_guest *offered,
                     const struct hv_description *desc, bool came)
{
    struct guest_record r = guests_made_record(desc, offered->disks, offered->n_disks);
    struct hv_description full = *desc;
    int err;
    if (guest_has_fact(offered->options, FACT_CRASH_ENDS))
        (void)guest_add_fact(full.options, FACT_CRASH_ENDS);
    guest_source_write(full.options, guest_source(offered->options));
    guest_settings_copy(full.options, offered->options);
    if (guest_has_fact(full.options, FACT_AUTHORED))
        (void)hv_options_add(full.options, offered->options);
    err = guest_describe(&r, &full);
    r.env = offered->env;
    if (!err)
        err = take_in(d, offered, &r, came);

    if (err) {
        const struct env *e = envs_by_id(d, &offered->env);
        daemon_tell(d, EVENT_OF_ENV, e ? e->def.name : NULL,
                    "%.64s has arrived, but its record can't be written: it "
                    "won't be started after a reboot of this host",
                    desc->name);
    }
    return err;
}

/* It is described anew once it is in the list, but the host may go off before. */
static void keep_migrated(struct daemon *d, const struct handover_guest *offered,
                          struct hv_description *desc, bool came)
{
    struct guest_record r = {.uuid = offered->uuid, .origin = ORIGIN_MIGRATED};
    memcpy(r.name, desc->name, sizeof r.name);
    (void)hv_options_add(desc->options, offered->options);
    if (guest_describe(&r, desc)) { /* it shall rather start without these than not at all */
        hv_options_split(desc->options, NULL, 0);
        guest_settings_copy(desc->options, offered->options);
        (void)guest_describe(&r, desc);
    }
    (void)take_in(d, offered, &r, came);
}

static void keep_as(struct daemon *d, struct handover_guest offered, struct hv_description *desc,
                    bool came)
{
    const struct env *e = envs_by_id(d, &offered.env);

    /* No limit of another domain's guests was checked for that description. */
    if (e && strcmp(e->def.home, d->me.cert.domain) != 0) {
        guest_forget_started(desc);
        hv_options_drop(offered.options, HV_OPTION_STARTED);
    }
    images_fetch_for_fallback(d, desc, NULL);
    guest_detached_copy(desc->options, offered.options);
    if (!desc->kept || keep_made(d, &offered, desc, came) == VI_EFULL)
        keep_migrated(d, &offered, desc, came);
}

/* The options beside the description are the domain's. */
static void keep_edited(struct daemon *d, struct handover_guest offered,
                        struct hv_description *edited, bool came)
{
    char why[HANDOVER_WHY];

    offered.options[0] = '\0';
    keep_as(d, offered, edited, came);
    images_needed(d, edited, NULL, why, sizeof why);
}

static void keep(struct daemon *d, const struct handover_guest *offered, bool came)
{
    struct hv_description desc, edited;
    provision_disk_back(d, &offered->uuid);
    if (keeper_kept(d->keeper, &offered->uuid, ORIGIN_MADE) ||
        hv_description_decode(&desc, offered->description, offered->description_len))
        return;

    /* Its present memory target may be too small to boot with. */
    desc.target_kb = handover_boot_kb(&desc, offered);
    if (guest_edit_unpack(&desc, &edited))
        keep_edited(d, *offered, &edited, came);
    else
        keep_as(d, *offered, &desc, came);
    d->guests->untold = came && host_polls_wait(d);
    if (!d->guests->untold)
        guests_tell(d);
}

void guests_arrived(struct daemon *d, const struct handover_guest *offered)
{
    keep(d, offered, true);
}

bool guests_fail_over(struct daemon *d, const struct handover_guest *g)
{
    struct kept_guest *kept = keeper_find(d->keeper, &g->uuid);
    const struct vi_id recovered_on = kept ? kept->is.recovered_on : (struct vi_id){0};

    keep(d, g, false);
    kept = keeper_find(d->keeper, &g->uuid);
    if (!kept || !kept->is.len)
        return false;

    (void)keeper_set_recovered(d->keeper, kept, &recovered_on);
    guests_await_receivers(d, kept, apart_knows_recovery(d, &g->env) ? daemon_now() : d->started);
    (void)host_guests_changed(d); /* an older list isn't good enough to build or destroy a domain */
    keeper_fail_over(d->keeper, kept);
    if (guest_may_be_recovered(kept, daemon_now())) { /* so it is started like any other guest */
        kept->failover = FAILOVER_NONE;
        kept->cleared = false;
    }
    return true;
}

void guests_stayed(struct daemon *d, const struct handover_guest *offered)
{
    struct kept_guest *g = keeper_find(d->keeper, &offered->uuid);
    /* Was it the other host's for a moment? Perhaps this host was rebooted since. A failed handover
     * ends only when its destination answers, and by then the guest may have left by another. */
    if (g && g->is.origin == ORIGIN_MIGRATED && g->is.want == WANT_NOTHING &&
        host_owns(d, &offered->uuid)) {
        bool was_stopped = g->watch.stopped; /* by force, while the migration was undecided */

        keep(d, offered, false);
        if (was_stopped)
            (void)keeper_discard(d->keeper, g);
        if (was_stopped && g->is.want == WANT_RUN)
            (void)keeper_off(d->keeper, g);
    }
}

int guests_store_off(struct daemon *d, const struct handover_guest *offered, bool came)
{
    struct kept_guest *g = keeper_find(d->keeper, &offered->uuid);
    if (!g || g->is.want == WANT_NOTHING) /* one that stayed may have left or ended since */
        return came ? VI_EFULL : 0;
    return keeper_store(d->keeper, g);
}

void guests_given(struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *have = host_guest(d, guest);
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    const char *name = have ? have->name : NULL;
    const char *home = host_guest_home(d, guest);
    char in_file[HV_NAME_MAX], full[HV_FULL_NAME_MAX];

    if (g && home) /* nothing else will say that its name isn't one of this domain's */
        name = hv_full_name(name ? name : g->is.name, home, full);
    else if (g && guests_name_in_file(g, in_file))
        name = in_file;
    (void)keeper_given(d->keeper, vi_clock_wall(), guest, name);
    guests_tell(d); /* before the next boot, in which xendomains reads it */
}

void guests_disowned(struct daemon *d, const struct vi_id *guest)
{
    if (keeper_kept(d->keeper, guest, ORIGIN_MADE))
        guests_given(d, guest);
}
