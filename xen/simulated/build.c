/* Makes a simulated guest from a description, as xen/libxl/create.c makes a real one. Pure. See
 * model.h. */
#include "xen/simulated/model.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "xen/start_rules.h"

bool sim_share_disk(struct sim_guest_disk *k, const char *target)
{
    if (!storage_target_ok(target) || !storage_target_is_file(target) || strpbrk(target, " :") ||
        strlen(target) >= sizeof k->shared)
        return false;
    strcpy(k->shared, target);
    vi_id_hash(&k->id, "simulated shared disk", target, strlen(target), "", 0);
    return true;
}

void sim_take_images(struct sim_guest_config *c, const struct hv_description *d)
{
    struct storage_id shared;

    c->n_images = c->n_disks = 0;
    memset(c->disks, 0, sizeof c->disks);
    for (unsigned i = 0; i < d->n_disks && i < HV_DISKS_MAX; i++) {
        if (d->disks[i].kind == HV_DISK_IMAGE && c->n_images < SIM_IMAGES_MAX) {
            memcpy(c->images[c->n_images++], d->disks[i].hash, HV_HASH_SIZE);
        } else if (d->disks[i].kind == HV_DISK_MOVABLE && c->n_disks < SIM_DISKS_MAX) {
            struct sim_guest_disk *k = &c->disks[c->n_disks++];
            k->id = d->disks[i].id;
            memcpy(k->vdev, d->disks[i].vdev, sizeof k->vdev);
        } else if (storage_id_of(&d->disks[i], &shared) && c->n_disks < SIM_DISKS_MAX &&
                   sim_share_disk(&c->disks[c->n_disks], shared.target)) {
            memcpy(c->disks[c->n_disks++].vdev, d->disks[i].vdev, sizeof c->disks[0].vdev);
        }
    }
    sim_carry(c, d);
    sim_boot_take(c, d);
    c->has_kernel = d->has_kernel;
    memcpy(c->kernel, d->kernel, sizeof c->kernel);
    c->has_ramdisk = d->has_ramdisk;
    memcpy(c->ramdisk, d->ramdisk, sizeof c->ramdisk);
}

static bool vdev_taken(const struct sim_guest *g, const char *vdev)
{
    for (unsigned i = 0; i < g->cfg.n_disks; i++)
        if (!strcmp(g->cfg.disks[i].vdev, vdev))
            return true;
    return false;
}

/* Images without a drive of their own get the first device names that no disk uses. */
unsigned sim_put_disks(const struct sim_guest *g, struct hv_disk *out)
{
    char letter = 'a';
    unsigned n = 0;
    for (unsigned i = 0; i < g->cfg.n_images; i++, n++) {
        out[n].kind = HV_DISK_IMAGE;
        out[n].readonly = true;
        bool has_name = sim_carried_drive(&g->cfg, i, out[n].vdev);
        for (; !has_name || vdev_taken(g, out[n].vdev); has_name = true)
            snprintf(out[n].vdev, sizeof out[n].vdev, "xvd%c", letter++);
        memcpy(out[n].hash, g->cfg.images[i], HV_HASH_SIZE);
    }
    for (unsigned i = 0; i < g->cfg.n_disks; i++, n++) {
        struct storage_id shared = {0};
        strcpy(shared.target, g->cfg.disks[i].shared);
        out[n].kind = shared.target[0] ? HV_DISK_SHARED : HV_DISK_MOVABLE;
        if (shared.target[0])
            storage_id_write(&shared, out[n].storage_id);
        else
            out[n].id = g->cfg.disks[i].id;
        memcpy(out[n].vdev, g->cfg.disks[i].vdev, sizeof out[n].vdev);
    }
    return n;
}

unsigned sim_devid(const struct sim_guest_config *c, unsigned i)
{
    return (uint8_t)(i + c->vif_gap[i]);
}

void sim_set_devid(struct sim_guest_config *c, unsigned i, unsigned devid)
{
    c->vif_gap[i] = (uint8_t)(devid - i);
}

void sim_describe_devices(const struct sim_guest *g, struct hv_description *d)
{
    const unsigned online = g->cfg.vcpus > g->offline_vcpus ? g->cfg.vcpus - g->offline_vcpus : 1;

    memcpy(d->cmdline, g->cfg.cmdline, sizeof g->cfg.cmdline);
    if (online < g->cfg.vcpus)
        vi_text_add(d->options, sizeof d->options, online > 1 ? "vcpus=0-%u\n" : "vcpus=%u\n",
                    online - 1);
    for (unsigned i = 0; g->cfg.type == HV_HVM && i < g->cfg.n_images; i++) /* they are discs */
        vi_text_add(d->options, sizeof d->options, "disk%u.cdrom=1\n", i);
    for (unsigned i = 0; i < g->cfg.n_vifs; i++)
        if (sim_devid(&g->cfg, i) != i)
            vi_text_add(d->options, sizeof d->options, "vif%u.devid=%u\n", i,
                        sim_devid(&g->cfg, i));
}

void sim_card_bridge(const struct hv_description *d, unsigned card, char out[16])
{
    if (d->vifs[card].bridge[0])
        memcpy(out, d->vifs[card].bridge, sizeof d->vifs[card].bridge);
    else
        sim_bridge_name(&d->vifs[card].environment, out);
}

static int fill(struct sim_guest_config *c, const struct hv_description *d, const char *outside,
                const char **why)
{
    memset(c, 0, sizeof *c);
    c->uuid = d->uuid;
    memcpy(c->name, d->name, sizeof c->name);
    memcpy(c->home, d->home, sizeof c->home);
    c->type = d->type;
    c->vcpus = d->vcpus;
    c->memory_kb = d->target_kb;
    c->max_kb = d->max_kb;
    c->weight = d->weight;
    c->cap = d->cap;
    c->n_vifs = d->n_vifs;
    c->movable = true;
    sim_take_images(c, d);
    c->on_poweroff = d->on_poweroff;
    c->on_reboot = d->on_reboot;
    c->on_crash = d->on_crash;
    c->load.used_kb = d->target_kb / 2; /* a guess for an idle guest of this size */
    snprintf(c->ifname, sizeof c->ifname, "eth0");
    for (unsigned i = 0; i < d->n_vifs && i < HV_VIFS_MAX; i++) {
        bool out = vi_id_is_zero(&d->vifs[i].environment);
        memcpy(c->vifs[i].mac, d->vifs[i].mac, 6);
        sim_set_devid(c, i, start_devid_of(d, i));
        if (out && !outside) {
            *why =
                "it wants a network interface to the outside, and this host's configuration has no "
                "outside-bridge";
            return VI_EUNSUPPORTED;
        }
        if (out)
            snprintf(c->vifs[i].bridge, sizeof c->vifs[i].bridge, "%s", outside);
        else
            sim_card_bridge(d, i, c->vifs[i].bridge);
    }
    return 0;
}

static bool taken(struct sim_model *m, const struct sim_guest_config *c)
{
    if (sim_model_by_uuid(m, &c->uuid) || sim_model_of_home(m, c->name, c->home))
        return true;
    for (unsigned i = 0; i < c->n_disks; i++)
        if (sim_model_has_disk(m, &c->disks[i].id))
            return true;
    for (unsigned i = 0; i < sim_model_count(m); i++) {
        const struct sim_guest *g = sim_model_at(m, i);
        for (unsigned a = 0; a < g->cfg.n_vifs; a++)
            for (unsigned b = 0; b < c->n_vifs; b++)
                if (!memcmp(g->cfg.vifs[a].mac, c->vifs[b].mac, 6))
                    return true;
    }
    return false;
}

int sim_model_build(struct sim_model *m, const struct hv_description *d, const char *outside,
                    const char *netns_prefix, bool create, uint32_t *domid, const char **why)
{
    struct sim_guest_config c;
    int err = fill(&c, d, outside, why);
    if (err)
        return err;
    if (netns_prefix[0] &&
        snprintf(c.netns, sizeof c.netns, "%s%s", netns_prefix, c.name) >= (int)sizeof c.netns) {
        *why = "its namespace's name would be too long";
        return VI_EINVAL;
    }
    *why =
        "a guest with its UUID, its name, one of its MAC addresses or of its disks is here already";
    if (taken(m, &c))
        return VI_EEXIST;
    *why = "";
    if (!create)
        return 0;
    err = sim_model_create(m, &c, domid);
    if (err) {
        *why = err == VI_EFULL ? "not enough free memory here"
                               : "its description has an invalid value";
        return err;
    }

    struct sim_guest *g = sim_model_find(m, *domid, &c.uuid);
    g->offline_vcpus = sim_offline_vcpus(d);
    return sim_model_pause(m, g);
}
