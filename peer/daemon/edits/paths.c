/* Lets a guest's file keep its meaning on other hosts, where its paths mean nothing or something
 * else. See peer/common/keeper/paths.h.
 *
 * Before a text is resolved, each path that has a meaning is replaced by a name that holds on all
 * hosts. Afterwards the meanings are noted. An image's file may be replaced under its path, so the
 * command is told to compare its host's file with the note, which counts only if there is none. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/daemon/envs/lookup.h"

/* Beside the present paths, a few former ones stay, so that a file can be changed back. */
#define PATHS_KEPT 4

enum { KERNEL, RAMDISK, DISKS = HV_BOOT_MAX, BRIDGES = DISKS + HV_DISKS_MAX };

static uint32_t tag_of(const char *text)
{
    return guest_path_tag(text, strlen(text));
}

static const char *other_caller(const struct draft *t)
{
    const struct rpc_caller *by = rpc_caller(t->call);

    return by && by->host[0] ? by->host : NULL;
}

static uint16_t callers_tag(const struct draft *t)
{
    return (uint16_t)tag_of(other_caller(t) ? other_caller(t) : t->d->me.name);
}

static struct cfg_place *place_at(struct cfg_guest *g, unsigned slot)
{
    if (slot >= DISKS)
        return slot >= BRIDGES ? &g->bridge[slot - BRIDGES] : &g->disk[slot - DISKS];
    return slot == KERNEL ? &g->kernel : &g->ramdisk;
}

/* NULL: the slot has no image. */
static const uint8_t *image_at(const struct hv_description *g, unsigned slot)
{
    if (slot == KERNEL)
        return g->has_kernel ? g->kernel : NULL;
    if (slot == RAMDISK)
        return g->has_ramdisk ? g->ramdisk : NULL;

    bool is_image = slot < DISKS + g->n_disks && g->disks[slot - DISKS].kind == HV_DISK_IMAGE;
    return is_image ? g->disks[slot - DISKS].hash : NULL;
}

static bool has_meaning(const struct guest_paths *all, uint32_t means)
{
    for (const struct guest_path *one = all->all; one < all->all + all->n; one++)
        if (one->means == means)
            return true;
    return false;
}

/* ---- a guest of `xl`, whose paths were never noted ---- */

/* The slot of `was` for which the guest's own file has had this path; BRIDGES: there is none. */
static unsigned slot_by_own_file(const struct draft *t, const char *path)
{
    struct cfg_guest *own = malloc(sizeof *own);
    struct objections ignored = {.n = 0};
    char text[XL_FILE_SIZE];
    unsigned slot = BRIDGES;

    if (own && guests_file_stored(t->d, &t->was.uuid, text) &&
        cfg_read(own, text, host_machine(t->d)->cpus, &ignored))
        for (slot = 0; slot < BRIDGES && strcmp(place_at(own, slot)->text, path) != 0;)
            slot++;

    if (slot >= DISKS && slot < BRIDGES) {
        const struct hv_disk *k =
            guest_disk_by_vdev(t->was.disks, t->was.n_disks, own->is.disks[slot - DISKS].vdev);
        slot = k ? DISKS + (unsigned)(k - t->was.disks) : BRIDGES;
    }
    free(own);
    return slot;
}

static const struct disk_info *copy_at(const struct draft *t, const struct hv_description *g,
                                       unsigned slot)
{
    bool is_movable = slot >= DISKS && slot < DISKS + g->n_disks &&
                      g->disks[slot - DISKS].kind == HV_DISK_MOVABLE;

    return is_movable ? host_disk(t->d, &g->disks[slot - DISKS].id) : NULL;
}

static const struct disk_info *disk_of_xl(const struct draft *t, const char *path)
{
    const struct host_disks *all = host_disks(t->d);

    for (unsigned slot = DISKS; slot < BRIDGES; slot++) {
        const struct disk_info *k = copy_at(t, &t->was, slot);
        if (k && !strcmp(k->record.home.path, path))
            return k;
    }
    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (k->record.kind == DISK_TRUE && !strcmp(k->record.below, path))
            return NULL;

    const struct disk_info *in_its_place = copy_at(t, &t->was, slot_by_own_file(t, path));
    bool has_other_path =
        in_its_place && has_meaning(&t->paths.former, tag_of(in_its_place->record.name));
    return has_other_path ? NULL : in_its_place;
}

/* ---- recalling ---- */

static const struct disk_info *noted_disk(const struct draft *t, uint32_t means)
{
    const struct host_disks *all = host_disks(t->d);

    for (unsigned slot = DISKS; slot < BRIDGES; slot++) {
        const struct disk_info *k = copy_at(t, &t->was, slot);
        if (k && tag_of(k->record.name) == means)
            return k;
    }
    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (k->record.kind == DISK_TRUE && tag_of(k->record.name) == means)
            return k;
    return NULL;
}

static void recall_disk(struct draft *t, struct cfg_place *p, const struct guest_path *noted)
{
    const struct disk_info *k = noted ? noted_disk(t, noted->means) : disk_of_xl(t, p->text);

    if (k)
        vi_id_format(&k->record.id, p->text);
}

static const uint8_t *noted_image(const struct draft *t, uint32_t means)
{
    for (unsigned slot = 0; slot < BRIDGES; slot++) {
        const uint8_t *hash = image_at(&t->was, slot);
        if (hash && guest_path_tag(hash, HV_HASH_SIZE) == means)
            return hash;
    }
    return NULL;
}

static void recall_image(struct draft *t, unsigned slot, const struct guest_path *noted)
{
    struct cfg_place *p = place_at(&t->next, slot);
    struct draft_path *given = &t->paths.given[slot];
    uint8_t imported[HV_HASH_SIZE];

    given->host = callers_tag(t);
    if (draft_find_import(t, p->text, imported)) {
        if (noted && noted->means == guest_path_tag(imported, HV_HASH_SIZE))
            given->host = noted->host; /* an equal file on another host is no news */
        return;
    }

    bool has_stayed = !other_caller(t) && host_guest_epoch(t->d, &t->was.uuid) == 1;
    const uint8_t *hash = noted        ? noted_image(t, noted->means)
                          : has_stayed ? NULL
                                       : image_at(&t->was, slot_by_own_file(t, p->text));
    if (!hash)
        return;

    given->host = noted ? noted->host : 0;
    given->former_image = hash;
    if (given->host != callers_tag(t) || other_caller(t))
        image_hash_format(hash, p->text);
}

/* Gives an interface that names no bridge the one that `xl` would give it on this host. */
static void take_default_bridge(struct cfg_place *p)
{
    char conf[XL_CONF_MOST];
    struct xl_piece name;

    if (p->is_default && file_read_text(XL_CONF, conf, sizeof conf) &&
        (xl_file_value(conf, "vif.default.bridge", &name) ||
         xl_file_value(conf, "defaultbridge", &name)) &&
        name.len)
        snprintf(p->text, sizeof p->text, "%.*s", (int)name.len, name.at);
}

/* A host may have another name for a declared bridge, or lack it. */
static void recall_bridge(struct draft *t, unsigned i, const struct guest_path *noted)
{
    struct cfg_place *p = &t->next.bridge[i];
    const struct vi_id *had = &t->was.vifs[i].environment;
    const struct env *its = envs_by_id(t->d, had);
    bool means_it = noted ? noted->means == guest_path_tag(had, sizeof *had)
                          : its && !strcmp(its->def.bridge, p->text);

    if (i < t->was.n_vifs && means_it) {
        if (vi_id_is_zero(had))
            snprintf(p->text, sizeof p->text, "%.64s", t->d->cfg.outside_bridge);
        else
            env_bridge_name(had, p->text);
        return;
    }

    take_default_bridge(p);
    for (const struct env *e = envs_first(t->d); e; e = envs_next(t->d, e))
        if (!e->removed && !strcmp(e->def.bridge, p->text) && !envs_by_name(t->d, p->text))
            env_bridge_name(&e->def.id, p->text);
}

void draft_recall_paths(struct draft *t)
{
    guest_paths_read(&t->paths.former, t->was.options);

    for (unsigned slot = 0; slot < GUEST_PATHS_MAX; slot++) {
        struct cfg_place *p = place_at(&t->next, slot);
        if (slot >= BRIDGES ? !p->text[0] : p->text[0] != '/')
            continue;

        const struct guest_path *noted = guest_path_find(&t->paths.former, tag_of(p->text));
        strcpy(t->paths.given[slot].text, p->text);
        if (slot >= BRIDGES)
            recall_bridge(t, slot - BRIDGES, noted);
        else if (slot < DISKS || t->next.is.disks[slot - DISKS].readonly)
            recall_image(t, slot, noted);
        else
            recall_disk(t, p, noted);
    }
}

/* ---- noting ---- */

static uint32_t meaning_of_bridge(const struct draft *t, const char *name, const struct vi_id *id)
{
    const struct env *e = envs_by_id(t->d, id);

    bool holds_everywhere = e && (!strcmp(name, e->def.name) || !strcmp(name, e->def.bridge) ||
                                  !strcmp(name, ENV_BRIDGE_OF(id)));
    return holds_everywhere ? 0 : guest_path_tag(id, sizeof *id);
}

/* 0: it needs no note, as for a shared disk. */
static uint32_t meaning_of(const struct draft *t, unsigned slot)
{
    const struct hv_description *g = &t->next.is;
    if (slot >= BRIDGES)
        return meaning_of_bridge(t, t->paths.given[slot].text,
                                 &g->vifs[slot - BRIDGES].environment);

    const struct disk_info *k = copy_at(t, g, slot);
    const uint8_t *hash = image_at(g, slot);
    return k ? tag_of(k->record.name) : hash ? guest_path_tag(hash, HV_HASH_SIZE) : 0;
}

static bool is_noted(const struct guest_paths *all, const struct guest_path *one)
{
    const struct guest_path *noted = guest_path_find(all, one->path);

    return noted && noted->means == one->means && noted->host == one->host;
}

void draft_note_paths(struct draft *t)
{
    const struct guest_paths *former = &t->paths.former;
    struct guest_paths all = {0};
    bool has_news = false;

    for (unsigned slot = 0; slot < GUEST_PATHS_MAX; slot++) {
        const struct draft_path *given = &t->paths.given[slot];
        uint32_t means = given->text[0] ? meaning_of(t, slot) : 0;
        if (!means)
            continue;

        struct guest_path one = {tag_of(given->text), means, given->host};
        has_news |= !is_noted(former, &one);
        guest_paths_add(&all, one);
    }

    /* A text with names, as from an editor, leaves the file's paths as they are. A new path's disk
     * may have got the name of a former one's, which must not lead to it. */
    for (const struct guest_path *one = former->all; one < former->all + former->n; one++)
        if (!has_news || (all.n < PATHS_KEPT && !has_meaning(&all, one->means)))
            guest_paths_add(&all, *one);

    if (!guest_paths_write(&all, t->next.is.options))
        objections_warn(&t->found, "%s has too many settings for its paths to work on other hosts",
                        t->next.is.name);
    else
        t->paths.has_news = has_news;
}

void draft_write_paths(const struct draft *t, struct vi_writer *w)
{
    put_flag(w, "new_paths", t->paths.has_news);
    put_array(w, "image_files");
    for (const struct draft_path *p = t->paths.given; p < t->paths.given + BRIDGES; p++) {
        if (!p->former_image)
            continue;

        vi_open_map(w);
        put_text(w, "path", p->text);
        put_text(w, "hash", HASH_TEXT_OF(p->former_image));
        vi_close(w);
    }
    vi_close(w);
}
