/* See change.h. */
#include "peer/common/keeper/change.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/started.h"
#include "xen/storage_id.h"

/* ---- drives ---- */

/* An HVM guest that Violin has made has no other images than discs. */
bool guest_disk_is_disc(const struct hv_description *d, unsigned i)
{
    const struct hv_disk *k = &d->disks[i];
    char line[32];

    snprintf(line, sizeof line, "disk%u.cdrom=1\n", i);
    bool is_drive = hv_option(d->options, line) || (d->kept && k->kind == HV_DISK_IMAGE);
    return d->type == HV_HVM && is_drive && !hv_drive_is_empty(k);
}

bool guest_has_disc(const struct hv_description *d)
{
    for (unsigned i = 0; i < d->n_disks; i++)
        if (guest_disk_is_disc(d, i))
            return true;
    return false;
}

static void eject(struct hv_description *d)
{
    for (unsigned i = 0; i < d->n_disks; i++) {
        if (!guest_disk_is_disc(d, i))
            continue;
        d->disks[i].kind = HV_DISK_SHARED;
        strcpy(d->disks[i].storage_id, HV_STORAGE_NO_DISC);
    }
}

static void detach(struct hv_description *d, const struct hv_disk *k)
{
    if (k)
        hv_description_drop_disk(d, (unsigned)(k - d->disks));
}

/* `xl` may have detached another disk from that vdev a moment ago. */
static int attach(struct hv_description *d, const struct guest_plug *p)
{
    const struct hv_disk *present = guest_disk_by_id(d->disks, d->n_disks, &p->disk);
    if (present && !strcmp(present->vdev, p->vdev))
        return 0;

    detach(d, present);
    detach(d, guest_disk_by_vdev(d->disks, d->n_disks, p->vdev));
    if (d->n_disks == HV_DISKS_MAX)
        return VI_EFULL;

    struct hv_disk *k = &d->disks[d->n_disks++];
    *k = (struct hv_disk){.kind = HV_DISK_MOVABLE, .id = p->disk};
    memcpy(k->vdev, p->vdev, sizeof k->vdev);
    return 0;
}

static int apply_plug(struct hv_description *d, const struct guest_plug *p)
{
    switch (p->kind) {
    case PLUG_ATTACH: return attach(d, p);
    case PLUG_DETACH: detach(d, guest_disk_by_id(d->disks, d->n_disks, &p->disk)); break;
    case PLUG_EJECT: eject(d); break;
    case PLUG_NONE: break;
    }
    return 0;
}

/* Changes the present and the last started description, so that undoing an edit keeps the disk. */
static int plug_both(struct hv_description *d, const struct guest_plug *p)
{
    struct hv_description started;

    if (guest_started(d, &started) && !apply_plug(&started, p))
        (void)guest_note_started(d, &started);
    return apply_plug(d, p);
}

/* ---- the record ---- */

static int edit(const struct guest_record *g, const struct guest_change *c,
                struct hv_description *d)
{
    if (!guest_described(g, d) && c->kind != GUEST_DESCRIBE)
        return VI_ENOTFOUND;

    switch (c->kind) {
    case GUEST_DESCRIBE: *d = *c->description; break;
    case GUEST_RENAME:
        return snprintf(d->name, sizeof d->name, "%s", c->name) < HV_NAME_MAX ? 0 : VI_EINVAL;
    case GUEST_SET: return guest_settings_write(&c->settings, d->options) ? 0 : VI_EFULL;
    case GUEST_WEIGH: d->weight = c->weight; break;
    case GUEST_PLUG:
    case GUEST_INTEND: return plug_both(d, &c->plug);
    case GUEST_CONFIRM: return plug_both(d, &g->intent);
    case GUEST_WITHDRAW:
    case GUEST_GIVE_UP: break;
    }
    return 0;
}

static void disown_missing_disks(struct guest_record *g, const struct hv_description *d)
{
    struct vi_id id;

    for (unsigned place = 0; place < GUEST_DISKS; place++) {
        guest_disk_id(&g->uuid, place, &id);
        if (!guest_disk_by_id(d->disks, d->n_disks, &id))
            g->disks.sectors[place] = 0;
    }
}

static int redescribe(struct guest_record *g, const struct guest_change *c)
{
    struct hv_description d;
    int err = edit(g, c, &d);
    if (err)
        return err;
    if (hv_description_fault(&d) || !vi_id_equal(&d.uuid, &g->uuid))
        return VI_EINVAL;

    if (g->origin == ORIGIN_MADE && strcmp(d.name, g->name) != 0)
        guest_note_first_name(d.options, g->name);
    err = guest_describe(g, &d);
    if (!err)
        disown_missing_disks(g, &d);
    return err;
}

/* The domain isn't asked for what the record couldn't take afterwards. */
static int intend(struct guest_record *g, const struct guest_change *c)
{
    struct guest_record trial = *g;
    int err = g->intent.kind ? VI_EAGAIN : redescribe(&trial, c);

    if (!err)
        g->intent = c->plug;
    return err;
}

static void end_intent(struct guest_record *g, const struct guest_change *c)
{
    bool may_be_detached = g->intent.kind == PLUG_DETACH && c->kind != GUEST_WITHDRAW;

    /* It fails only if the description has grown since. An open intent would block the guest. */
    if (c->kind == GUEST_CONFIRM)
        (void)redescribe(g, c);

    unsigned place = guest_disk_place(&g->uuid, &g->intent.disk);
    if (may_be_detached && place < GUEST_DISKS)
        g->disks.sectors[place] = 0;
    g->intent = (struct guest_plug){.kind = PLUG_NONE};
}

int guest_apply(struct guest_record *g, const struct guest_change *c)
{
    switch (c->kind) {
    case GUEST_INTEND: return intend(g, c);
    case GUEST_CONFIRM:
    case GUEST_WITHDRAW:
    case GUEST_GIVE_UP: end_intent(g, c); return 0;
    default: return redescribe(g, c);
    }
}

/* ---- the domain ---- */

static bool has_image(const struct hv_disk *disks, unsigned n, const uint8_t *hash_or_any)
{
    for (const struct hv_disk *k = disks; k < disks + n; k++)
        if (k->kind == HV_DISK_IMAGE &&
            (!hash_or_any || !memcmp(k->hash, hash_or_any, HV_HASH_SIZE)))
            return true;
    return false;
}

bool guest_domain_shows(const struct hv_guest *domain, const struct guest_plug *plug)
{
    if (plug->kind == PLUG_EJECT)
        return !has_image(domain->disks, domain->n_disks, NULL);

    bool has_disk = guest_disk_by_id(domain->disks, domain->n_disks, &plug->disk) != NULL;
    return has_disk == (plug->kind == PLUG_ATTACH);
}

/* The list has neither identity nor proof. */
static bool is_same_volume(const struct hv_disk *described, const struct hv_disk *listed)
{
    struct storage_id a, b;
    bool has_a = storage_id_of(described, &a), has_b = storage_id_of(listed, &b);

    if (!has_a || !has_b)
        return has_a == has_b;
    return !strcmp(a.target, b.target) && a.qcow2 == b.qcow2 &&
           described->readonly == listed->readonly;
}

static bool describes_disk(const struct hv_description *d, const struct hv_disk *listed)
{
    const struct hv_disk *k = guest_disk_by_vdev(d->disks, d->n_disks, listed->vdev);

    switch (listed->kind) {
    case HV_DISK_IMAGE: return has_image(d->disks, d->n_disks, listed->hash);
    case HV_DISK_MOVABLE: return k && vi_id_equal(&k->id, &listed->id);
    case HV_DISK_SHARED: return k && k->kind == HV_DISK_SHARED && is_same_volume(k, listed);
    default: return true; /* no description has it, and a disk that fails is listed so, too */
    }
}

bool guest_has_devices_of(const struct hv_description *d, const struct hv_guest *domain)
{
    if (d->n_vifs != domain->n_vifs)
        return false;
    for (unsigned i = 0; i < d->n_vifs; i++)
        if (memcmp(d->vifs[i].mac, domain->vifs[i].mac, sizeof d->vifs[i].mac) != 0)
            return false;

    for (unsigned i = 0; i < domain->n_disks; i++)
        if (!describes_disk(d, &domain->disks[i]))
            return false;

    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++) {
        bool holds_data = k->kind == HV_DISK_MOVABLE || storage_id_of(k, NULL);
        if (holds_data && !guest_disk_by_vdev(domain->disks, domain->n_disks, k->vdev))
            return false;
    }
    return true;
}

void guest_outline(const struct hv_guest *domain, struct hv_description *out)
{
    *out = (struct hv_description){
        .uuid = domain->uuid,
        .type = domain->type,
        .vcpus = domain->vcpus,
        .target_kb = domain->own_kb < domain->max_kb ? domain->own_kb : domain->max_kb,
        .max_kb = domain->max_kb,
        .weight = domain->own_weight,
        .on_crash = domain->restarts_at_crash ? HV_ACT_RESTART : HV_ACT_DESTROY,
        .n_vifs = domain->n_vifs,
        .n_disks = domain->n_disks};
    memcpy(out->name, domain->name, sizeof out->name);

    for (unsigned i = 0; i < domain->n_vifs; i++)
        memcpy(out->vifs[i].mac, domain->vifs[i].mac, sizeof out->vifs[i].mac);

    for (unsigned i = 0; i < domain->n_disks; i++) {
        out->disks[i] = domain->disks[i];
        if (out->disks[i].kind == HV_DISK_LOCAL) {
            out->disks[i].kind = HV_DISK_SHARED;
            strcpy(out->disks[i].storage_id, "local");
        }
    }
}
