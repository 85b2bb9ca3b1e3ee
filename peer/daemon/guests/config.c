/* See config.h. */
#include "peer/daemon/guests/config.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/base/text.h"
#include "peer/common/keeper/edited.h"
#include "xen/storage_id.h"

/* ---- places ---- */

static bool set_place(struct cfg_place *p, const char *text)
{
    if (!text[0] || strlen(text) >= sizeof p->text || !vi_text_is_printable(text))
        return false;

    strcpy(p->text, text);
    return true;
}

/* The hash stands in for a name that is missing, or that means another image. */
static void place_image(struct daemon *d, const uint8_t hash[HV_HASH_SIZE], enum config_style style,
                        struct cfg_place *p)
{
    const struct image_file *f = image_here(d, hash);
    char why[200];

    image_hash_format(hash, p->text);
    if (!f || (style == CONFIG_WITH_PATHS && set_place(p, f->path)))
        return;

    const struct image_file *named = f->name[0] ? image_by_text(d, f->name, why, sizeof why) : NULL;
    if (named && !memcmp(named->hash, hash, HV_HASH_SIZE) && !host_disk_named(d, f->name))
        (void)set_place(p, f->name);
}

static void place_movable(struct daemon *d, const struct vi_id *id, enum config_style style,
                          struct cfg_place *p)
{
    const struct disk_info *k = host_disk(d, id);

    vi_id_format(id, p->text);
    if (!k)
        return;

    p->qcow2 = disk_is_qcow2(&k->record);
    if (host_disk_named(d, k->record.name) == k)
        (void)set_place(p, k->record.name);
    if (style == CONFIG_WITH_PATHS && k->record.kind == DISK_TRUE)
        (void)set_place(p, disk_is_at_home(&k->record) ? k->record.below : k->device);
}

static void place_disk(struct daemon *d, const struct hv_disk *k, enum config_style style,
                       struct cfg_place *p)
{
    struct storage_id shared;

    if (k->kind == HV_DISK_IMAGE) {
        place_image(d, k->hash, style, p);
    } else if (k->kind == HV_DISK_MOVABLE) {
        place_movable(d, &k->id, style, p);
    } else if (storage_id_of(k, &shared)) {
        (void)set_place(p, shared.target);
        p->qcow2 = shared.qcow2;
        p->no_discard = shared.no_discard;
    }
}

static void place_network(struct daemon *d, const struct vi_id *id, enum config_style style,
                          struct cfg_place *p)
{
    const struct env *e = envs_by_id(d, id);
    const char *name = e ? e->def.name : "";
    bool name_is_plain =
        e && !envs_is_foreign(d, e) && envs_by_name(d, name) == e && !envs_by_declared(d, name);

    if (vi_id_is_zero(id))
        (void)set_place(p, d->cfg.outside_bridge);
    else if (style == CONFIG_WITH_NAMES && name_is_plain)
        (void)set_place(p, name);
    else if (!e || !e->lan.proved || !set_place(p, e->lan.bridge))
        env_bridge_name(id, p->text);

    if (strcmp(p->text, name) != 0)
        snprintf(p->note, sizeof p->note, "%s", name);
}

bool guests_config(struct daemon *d, const struct hv_description *g, enum config_style style,
                   char out[XL_FILE_SIZE])
{
    struct cfg_guest c = {.is = *g};

    guest_edit_settle(&c.is);
    if (g->has_kernel)
        place_image(d, g->kernel, style, &c.kernel);
    if (g->has_ramdisk)
        place_image(d, g->ramdisk, style, &c.ramdisk);

    for (unsigned i = 0; i < c.is.n_disks; i++)
        place_disk(d, &c.is.disks[i], style, &c.disk[i]);
    for (unsigned i = 0; i < g->n_vifs; i++)
        place_network(d, &g->vifs[i].environment, style, &c.bridge[i]);
    return cfg_write(&c, out);
}

/* ---- fields of answers ---- */

static const char *kind_of(const struct hv_disk *k)
{
    if (k->kind == HV_DISK_IMAGE || k->kind == HV_DISK_MOVABLE)
        return k->kind == HV_DISK_IMAGE ? "image" : "disk";
    return hv_drive_is_empty(k) ? "empty" : storage_id_of(k, NULL) ? "shared" : "local";
}

static void write_disk(struct daemon *d, struct vi_writer *w, const struct hv_disk *k,
                       const char *kind)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
    const struct image_file *image = k->kind == HV_DISK_IMAGE ? image_here(d, k->hash) : NULL;
    struct cfg_place place = {0};

    place_disk(d, k, CONFIG_WITH_NAMES, &place);
    vi_open_map(w);
    put_text(w, "vdev", k->vdev);
    put_text(w, "kind", kind);
    put_text_if_any(w, "name", place.text);
    put_bool(w, "writable", !k->readonly);
    if (copy || image)
        put_uint(w, "size", copy ? copy->record.sectors * DISK_SECTOR : image->size);
    if (copy && disk_keeps_its_name(&copy->record))
        put_text(w, "partition", copy->record.below);
    if (copy && copy->qcow2_snapshots)
        put_uint(w, "qcow2_snapshots", copy->qcow2_snapshots);
    vi_close(w);
}

void guests_write_disk(struct daemon *d, struct vi_writer *w, const struct hv_disk *k)
{
    write_disk(d, w, k, kind_of(k));
}

static void write_interface(struct daemon *d, struct vi_writer *w, const struct hv_description *g,
                            unsigned i)
{
    const struct env *e = envs_by_id(d, &g->vifs[i].environment);
    struct cfg_place place = {0};
    char mac[GUEST_KEY];

    mac_format(g->vifs[i].mac, mac);
    if (!set_place(&place, g->vifs[i].bridge))
        place_network(d, &g->vifs[i].environment, CONFIG_WITH_PATHS, &place);

    vi_open_map(w);
    put_text(w, "mac", mac);
    put_text_if_any(w, "environment", e ? e->def.name : NULL);
    put_text_if_any(w, "bridge", place.text);
    vi_close(w);
}

/* A domain doesn't say which of its disks are CD-ROM drives, and may have other names for them. */
static bool is_disc(const struct hv_disk *k, const struct hv_description *recorded)
{
    for (unsigned i = 0; recorded && k->kind == HV_DISK_IMAGE && i < recorded->n_disks; i++)
        if (guest_disk_is_disc(recorded, i) &&
            !memcmp(recorded->disks[i].hash, k->hash, sizeof k->hash))
            return true;
    return false;
}

/* recorded: may be NULL. */
static void write_devices(struct daemon *d, struct vi_writer *w, const struct hv_description *g,
                          const struct hv_description *recorded)
{
    put_text(w, "type", hv_type_name(g->type));
    put_array_of(w, "disks", g->n_disks);
    for (unsigned i = 0; i < g->n_disks; i++)
        write_disk(d, w, &g->disks[i],
                   is_disc(&g->disks[i], recorded) ? "cdrom" : kind_of(&g->disks[i]));

    put_array_of(w, "interfaces", g->n_vifs);
    for (unsigned i = 0; i < g->n_vifs; i++)
        write_interface(d, w, g, i);
}

void guests_write_devices(struct daemon *d, struct vi_writer *w, const struct hv_description *g)
{
    write_devices(d, w, g, g);
}

static void write_domain(struct daemon *d, struct vi_writer *w, const struct hv_guest *domain,
                         const struct hv_description *recorded)
{
    struct hv_description g;

    guest_outline(domain, &g);
    for (unsigned i = 0; i < g.n_vifs; i++) {
        const struct env *e = envs_by_bridge(d, domain->vifs[i].bridge);

        memcpy(g.vifs[i].bridge, domain->vifs[i].bridge, sizeof g.vifs[i].bridge);
        if (e)
            g.vifs[i].environment = e->def.id;
    }
    write_devices(d, w, &g, recorded);
}

void guests_write_details(struct daemon *d, struct vi_writer *w, const struct hv_guest *domain,
                          const struct kept_guest *record)
{
    struct hv_description next;
    bool is_described = record && guest_described(&record->is, &next);

    if (domain)
        write_domain(d, w, domain, is_described ? &next : NULL);
    if (!is_described)
        return;

    guest_edit_settle(&next);
    if (!domain) {
        guests_write_devices(d, w, &next);
    } else if (guest_edit_is_pending(&record->is)) {
        put_map(w, "next_start");
        guests_write_devices(d, w, &next);
        vi_close(w);
    }
}

void guests_take_sizes(const struct daemon *d, struct hv_description *g,
                       const struct hv_guest *domain)
{
    g->max_kb = domain->max_kb;
    g->target_kb = g->target_kb < g->max_kb ? g->target_kb : g->max_kb;
    g->vcpus = domain->vcpus;
    if (host_recalled(d))
        g->weight = domain->own_weight;
}
