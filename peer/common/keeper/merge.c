/* A three-way merge: what differs between the description that has started and the domain is the
 * work of `xl`, and goes into the edit, too. See started.h.
 *
 * The record must have each disk with data that the domain has, so such a disk displaces the
 * edit's. In all other conflicts the edit wins. */
#include "peer/common/keeper/started.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/common/keeper/devices.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/settings.h"

struct merge {
    struct hv_description *to;
    const struct hv_description *base, *now; /* base is NULL if the record doesn't have it */
    struct objections *lost;
};

bool guest_edit_resume(struct hv_description *edited, const struct hv_guest *domain)
{
    struct hv_description former;
    bool fits = guest_started(edited, &former) && guest_add_fact(edited->options, FACT_PENDING);

    for (unsigned i = 0; fits && i < former.n_disks; i++) {
        const struct hv_disk *k = &former.disks[i];
        bool was_removed = guest_disk_holds_data(k) && !guest_same_data(edited, k) &&
                           !guest_disk_by_vdev(edited->disks, edited->n_disks, k->vdev);

        if (was_removed && guest_disk_by_vdev(domain->disks, domain->n_disks, k->vdev))
            fits = guest_add_leaving_disk(edited, k);
    }
    return fits;
}

bool guest_edit_has_added(const struct hv_description *edited, const struct hv_disk *k)
{
    struct hv_description former;

    return guest_started(edited, &former) && guest_find_disk(&former, k) < 0;
}

/* ---- disks ---- */

static bool was_there(const struct merge *m, const struct hv_disk *k)
{
    return !m->base || guest_find_disk(m->base, k) >= 0;
}

static void drop_disk(const struct merge *m, const struct hv_disk *k)
{
    if (!was_there(m, k))
        objections_warn(m->lost, "the edit's disk %s", k->vdev);
    hv_description_drop_disk(m->to, (unsigned)(k - m->to->disks));
}

static void add_disk(const struct merge *m, unsigned i)
{
    const struct hv_disk *k = &m->now->disks[i];
    const struct hv_disk *rival = guest_disk_by_vdev(m->to->disks, m->to->n_disks, k->vdev);

    if (rival && guest_disk_holds_data(k))
        drop_disk(m, rival);
    if ((rival && !guest_disk_holds_data(k)) || !guest_append_disk(m->to, m->now, i))
        objections_warn(m->lost, "the disk %s from `xl`", k->vdev);
}

static void merge_disks(const struct merge *m)
{
    for (unsigned i = m->to->n_disks; i-- > 0;) {
        const struct hv_disk *k = &m->to->disks[i];

        if (guest_disk_holds_data(k) && !guest_same_data(m->now, k))
            drop_disk(m, k);
    }

    for (unsigned i = 0; i < m->now->n_disks; i++) {
        const struct hv_disk *k = &m->now->disks[i];
        bool is_new = guest_disk_holds_data(k) || (k->kind == HV_DISK_IMAGE && !was_there(m, k));

        if (is_new && guest_find_disk(m->to, k) < 0)
            add_disk(m, i);
    }
}

/* ---- interfaces ---- */

static void lose_vif(const struct merge *m, const char *what, const uint8_t mac[6])
{
    objections_warn(m->lost, "%s %s by `xl`", what, MAC_TEXT_OF(mac));
}

static void add_vif(const struct merge *m, unsigned i)
{
    char devid[24];

    /* The edit may have given that number to another interface. */
    snprintf(devid, sizeof devid, "vif%u.devid=", m->to->n_vifs);
    if (guest_append_vif(m->to, m->now, i))
        hv_options_drop(m->to->options, devid);
    else
        lose_vif(m, "the addition of the interface", m->now->vifs[i].mac);
}

/* The first interface says which environment the guest is in, so that can't change. */
static void drop_vif(const struct merge *m, unsigned i)
{
    const struct hv_description *d = m->to;

    if (i > 0 || (d->n_vifs > 1 && vi_id_equal(&d->vifs[1].environment, &d->vifs[0].environment)))
        guest_drop_vif(m->to, i);
    else
        lose_vif(m, "the removal of the interface", d->vifs[i].mac);
}

static void move_vif(const struct merge *m, unsigned i, const struct vi_id *was,
                     const struct vi_id *is)
{
    struct vi_id *edited = &m->to->vifs[i].environment;
    if (vi_id_equal(was, is) || vi_id_equal(edited, is))
        return;

    if (i > 0 && vi_id_equal(edited, was))
        *edited = *is;
    else
        lose_vif(m, "the change of the bridge of", m->to->vifs[i].mac);
}

static void merge_vifs(const struct merge *m)
{
    for (unsigned i = 0; i < m->now->n_vifs; i++) {
        const uint8_t *mac = m->now->vifs[i].mac;
        int was = guest_find_vif(m->base, mac), edited = guest_find_vif(m->to, mac);

        if (was < 0 && edited < 0)
            add_vif(m, i);
        else if (was >= 0 && edited >= 0)
            move_vif(m, (unsigned)edited, &m->base->vifs[was].environment,
                     &m->now->vifs[i].environment);
    }

    for (unsigned i = m->base->n_vifs; i-- > 0;) {
        const uint8_t *mac = m->base->vifs[i].mac;
        int edited = guest_find_vif(m->to, mac);

        if (edited >= 0 && guest_find_vif(m->now, mac) < 0)
            drop_vif(m, (unsigned)edited);
    }

    if (hv_option(m->now->options, HV_OPTION_ENVIRONMENTS) &&
        !hv_option(m->to->options, HV_OPTION_ENVIRONMENTS))
        (void)hv_options_add(m->to->options, HV_OPTION_ENVIRONMENTS "\n");
}

/* ---- sizes ---- */

static uint64_t merged(const struct merge *m, const char *name, uint64_t edited, uint64_t was,
                       uint64_t is, bool suits_edit)
{
    if (is == was || is == edited)
        return edited;
    if (edited == was && suits_edit)
        return is;

    objections_warn(m->lost, "the change of `%s` by `xl`", name);
    return edited;
}

static void merge_sizes(const struct merge *m)
{
    const struct hv_description *was = m->base, *is = m->now;
    struct hv_description *d = m->to;
    bool counts_vcpus = d->cap || hv_option(d->options, "vcpus=") || hv_option(d->options, "cpus");

    d->max_kb = merged(m, "maxmem", d->max_kb, was->max_kb, is->max_kb, is->max_kb >= d->target_kb);
    d->vcpus = (uint32_t)merged(m, "vcpus", d->vcpus, was->vcpus, is->vcpus, !counts_vcpus);
    d->weight = (uint32_t)merged(m, "cpu_weight", d->weight, was->weight, is->weight, true);
}

/* ---- the whole ---- */

static void merge(const struct merge *m)
{
    merge_disks(m);
    if (m->base) {
        merge_vifs(m);
        merge_sizes(m);
    }
}

void guest_edit_merge(struct hv_description *edited, const struct hv_description *now,
                      struct objections *lost)
{
    struct hv_description base, next_base;
    bool has_base = guest_started(edited, &base);

    merge(&(struct merge){edited, has_base ? &base : NULL, now, lost});
    if (!has_base)
        return;

    /* So no change is merged or lost a second time. */
    next_base = base;
    merge(&(struct merge){&next_base, &base, now, &(struct objections){.n = 0}});
    next_base.vcpus = now->vcpus;
    next_base.max_kb = now->max_kb;
    if (next_base.target_kb > now->max_kb)
        next_base.target_kb = now->max_kb;
    (void)guest_note_started(edited, &next_base);
}
