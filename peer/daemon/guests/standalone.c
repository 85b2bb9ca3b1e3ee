/* See standalone.h. The text comes from the guest's description, since its own file lacks all that
 * was changed since, and may have come from another host. */
#include "peer/daemon/guests/standalone.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/envs/stored.h"
#include "peer/daemon/guests/file_here.h"
#include "peer/daemon/guests/internal.h"
#include "peer/daemon/images/stored.h"
#include "xen/libxl/cfg/cfg.h"
#include "xen/storage_id.h"

#define LVM_USUAL_EXTENT ((4U << 20) / DISK_SECTOR)

struct writing {
    const struct standalone_host *host;
    struct objections *found;
    struct cfg_guest guest;
};

static void set_place(struct writing *w, struct cfg_place *at, const char *path)
{
    if ((size_t)snprintf(at->text, sizeof at->text, "%s", path) >= sizeof at->text)
        objections_refuse(w->found, "the path %.100s... is too long", path);
}

/* ---- kernels and disks ---- */

static void place_image(struct writing *w, struct cfg_place *at, const char *what,
                        const uint8_t hash[HV_HASH_SIZE])
{
    struct image_file f;

    if (!images_stored_file(w->host->store, hash, &f)) {
        objections_refuse(w->found,
                          "this host lacks the image of its %s: start the guest here once", what);
        return;
    }

    set_place(w, at, f.path);
    if (f.cached)
        objections_warn(
            w->found,
            "its %s is in Violin's image cache: keep that, or copy the file and change its path",
            what);
}

static const struct disk_info *copy_of(const struct standalone_host *h, const struct vi_id *disk)
{
    for (const struct disk_info *k = h->disks; k < h->disks + h->n_disks; k++)
        if (vi_id_equal(&k->record.id, disk))
            return k;
    return NULL;
}

/* It follows the disk's name. NULL: `xl` can use its bytes as they lie. */
static const char *obstacle_of(const struct disk_info *k)
{
    if (!k || k->missing)
        return "is missing on this host";
    if (k->record.kind == DISK_STANDBY)
        return "has only a standby copy on this host";
    if (k->record.kind != DISK_TRUE)
        return "has only a stale or incomplete copy on this host";
    if (k->replaced)
        return "was replaced by another volume or file: see `violin disk list`";
    if (k->partial || disk_is_misnamed(&k->record))
        return "is in the middle of a change, which a running Violin finishes";
    if (k->record.sector_size > 512)
        return "has large sectors, which only Violin's device gives it: copy it to a device that "
               "has them";
    return NULL;
}

static void place_copy(struct writing *w, struct cfg_place *at, const struct hv_disk *disk)
{
    const struct disk_info *k = copy_of(w->host, &disk->id);
    char folder[STANDALONE_FOLDER];

    if (obstacle_of(k)) {
        objections_refuse(w->found, "its disk %s %s", disk->vdev, obstacle_of(k));
        return;
    }

    bool is_volume = k->volume[0] == '/';
    standalone_disk_folder(w->host->config, folder);
    at->qcow2 = disk_is_qcow2(&k->record);
    if (k->record.below[0])
        set_place(w, at, k->record.below);
    else
        set_place(w, at,
                  is_volume ? k->volume : PATH_OF("%s/%s.img", folder, ID_TEXT_OF(&disk->id)));

    /* Only Violin's device hides the rest of the volume's last extent. */
    if (is_volume && k->record.sectors % LVM_USUAL_EXTENT)
        objections_warn(w->found,
                        "the guest may see zeros added to its disk %s, because LVM rounds "
                        "volumes up to whole extents",
                        disk->vdev);
}

static void place_disk(struct writing *w, struct cfg_place *at, const struct hv_disk *disk)
{
    struct storage_id shared;

    if (disk->kind == HV_DISK_MOVABLE) {
        place_copy(w, at, disk);
    } else if (disk->kind == HV_DISK_IMAGE) {
        place_image(w, at, disk->vdev, disk->hash);
    } else if (storage_id_of(disk, &shared)) {
        *at = (struct cfg_place){.qcow2 = shared.qcow2, .no_discard = shared.no_discard};
        set_place(w, at, shared.target);
    } else if (!hv_drive_is_empty(disk)) {
        objections_refuse(w->found, "Violin doesn't know where its disk %s is", disk->vdev);
    }
}

/* ---- interfaces ---- */

static void place_interface(struct writing *w, unsigned i)
{
    const struct standalone_host *h = w->host;
    const struct vi_id *env = &w->guest.is.vifs[i].environment;
    struct cfg_place *at = &w->guest.bridge[i];

    if (vi_id_is_zero(env))
        set_place(w, at, h->config->outside_bridge);
    else
        (void)envs_stored_bridge(h->store, h->domain, env, at->text);
    if (at->text[0] && if_nametoindex(at->text))
        return;

    if (h->bridge[0]) {
        set_place(w, at, h->bridge);
        return;
    }

    if (!at->text[0])
        env_bridge_name(env, at->text);
    strcpy(at->note, "choose a bridge that exists without Violin");
    objections_add(w->found, h->needs_network,
                   "its interface %u is on %.15s, which this host doesn't have without Violin: "
                   "name another bridge with `--bridge`",
                   i, at->text);
}

static void check_named_bridge(struct writing *w)
{
    const char *bridge = w->host->bridge;
    uint8_t env[ENV_BRIDGE_BYTES];

    if (env_bridge_reads(bridge, env))
        objections_refuse(w->found, "%s ends with Violin: name one of the host's own bridges",
                          bridge);
    else if (bridge[0] && !if_nametoindex(bridge))
        objections_add(w->found, w->host->needs_network, "its host has no bridge %.40s", bridge);
}

/* ---- the whole ---- */

static void write_described(struct writing *w, char out[XL_FILE_SIZE])
{
    struct cfg_guest *g = &w->guest;

    guest_edit_settle(&g->is);
    if (g->is.has_kernel)
        place_image(w, &g->kernel, "kernel", g->is.kernel);
    if (g->is.has_ramdisk)
        place_image(w, &g->ramdisk, "ramdisk", g->is.ramdisk);
    for (unsigned i = 0; i < g->is.n_disks; i++)
        place_disk(w, &g->disk[i], &g->is.disks[i]);
    for (unsigned i = 0; i < g->is.n_vifs; i++)
        place_interface(w, i);

    if (!cfg_write(g, out))
        objections_refuse(w->found, "its file would be too long");
}

/* Of a guest that has always been `xl`'s, Violin knows only the disks and interfaces. */
static void adapt_own_file(struct writing *w, char out[XL_FILE_SIZE])
{
    struct cfg_guest *g = &w->guest;
    struct here_places at = {0};
    char adapted[HERE_SIZE];
    size_t len;

    if (store_get(w->host->store, STORE_GUEST_FILE, &g->is.uuid, out, HV_FILE_MAX, &len)) {
        objections_refuse(w->found, "`xl` starts it from a file that Violin doesn't know: put in "
                                    "the volumes or files that `violin disk show` names");
        return;
    }

    for (unsigned i = 0; i < g->is.n_disks; i++) {
        if (g->is.disks[i].kind == HV_DISK_MOVABLE && copy_of(w->host, &g->is.disks[i].id))
            place_copy(w, &g->disk[i], &g->is.disks[i]);
        else
            g->is.disks[i].kind = HV_DISK_SHARED; /* as its file says */
        strcpy(at.disk[i], g->disk[i].text);
        at.qcow2[i] = g->disk[i].qcow2;
    }
    for (unsigned i = 0; i < g->is.n_vifs; i++) {
        if (!vi_id_equal(&g->is.vifs[i].environment, &GUESTS_NO_ENVIRONMENT))
            place_interface(w, i);
        snprintf(at.bridge[i], sizeof at.bridge[i], "%.15s", g->bridge[i].text);
    }

    xl_file_clean(out, len);
    file_for_here(out, &g->is, &at, adapted);
    if (strlen(adapted) < XL_FILE_SIZE)
        strcpy(out, adapted);
    else
        objections_refuse(w->found, "its file would be too long");
}

void standalone_write(const struct standalone_host *h, const struct guest_record *g,
                      struct standalone_file *out)
{
    struct writing w = {.host = h, .found = &out->found};

    *out = (struct standalone_file){.uuid = g->uuid, .released = guest_is_released(g)};
    memcpy(out->name, g->name, sizeof out->name);
    check_named_bridge(&w);

    if (!guest_described(g, &w.guest.is))
        objections_refuse(w.found, "Violin doesn't know what it is made of");
    else if (guest_is_kept(g) || out->released)
        write_described(&w, out->text);
    else
        adapt_own_file(&w, out->text);

    if (out->found.refusal[0])
        out->text[0] = '\0';
}
