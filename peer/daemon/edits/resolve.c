/* Finds out what the paths and bridges of a text mean on this host.
 *
 * A path is only compared with those of known images and disks, and never opened. Any other file
 * is a need: the command may add or adopt it with its own rights, and then ask again. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/blocks.h"
#include "peer/common/link/iface.h"
#include "peer/daemon/disks/disks.h"
#include "peer/daemon/images/paths.h"
#include "xen/shared/shared.h"
#include "xen/storage_id.h"

#define GENERATION "ms_vm_genid="

bool draft_take_text(struct draft *t)
{
    bool check = rpc_flag(t->call, "check");

    if (!edits_param_text(t->d, t->call, "text", t->text, sizeof t->text) ||
        !rpc_copy_text(t->call, "imports", t->imports, sizeof t->imports)) {
        draft_free(t);
        return false;
    }

    t->only_checks = check;
    return cfg_read(&t->next, t->text, host_machine(t->d)->cpus, &t->found) ||
           draft_refuse(t, VI_EINVAL, 0, "%s", t->found.refusal);
}

/* ---- images ---- */

static bool may_name(struct draft *t, const struct cfg_place *p)
{
    return !t->takes_no_paths || p->text[0] != '/' ||
           draft_refuse(t, VI_EINVAL, p->line,
                        "%s is a path of the command's host: create the guest there, and migrate "
                        "it to %s",
                        p->text, t->d->me.name);
}

bool draft_find_import(const struct draft *t, const char *path, uint8_t hash[HV_HASH_SIZE])
{
    char ending[CFG_PLACE + 2], digits[IMAGE_HASH_TEXT] = "";

    snprintf(ending, sizeof ending, " %s\n", path);
    const char *at = strstr(t->imports, ending);
    if (!at || at - t->imports < 2 * HV_HASH_SIZE)
        return false;

    memcpy(digits, at - 2 * HV_HASH_SIZE, 2 * HV_HASH_SIZE);
    return !image_hash_parse(hash, digits);
}

/* The command may have been given on another host, which has other images. */
static bool refuse_unknown_image(struct draft *t, const struct cfg_place *p)
{
    const char *host = t->d->me.name, *like = image_name_like(t->d, p->text);
    char hint[100] = ": use";

    if (like)
        snprintf(hint, sizeof hint, ": did you mean `%.64s`? Otherwise use", like);
    return draft_refuse(t, VI_EINVAL, p->line,
                        "%s has no image `%.64s`%s `violin -H %s image fetch %.64s`, after "
                        "`violin image add FILE` if no host has it",
                        host, p->text, hint, host, p->text);
}

static bool resolve_image(struct draft *t, const struct cfg_place *p, uint8_t hash[HV_HASH_SIZE])
{
    bool is_path = p->text[0] == '/';
    char why[200];

    if (!may_name(t, p))
        return false;
    if (draft_find_import(t, p->text, hash)) {
        t->lacks_image |= !image_here(t->d, hash);
        return true;
    }
    if (!image_hash_parse(hash, p->text))
        return true;

    struct image_file *named = NULL;
    int err = is_path ? 0 : image_look_up(t->d, p->text, &named, why, sizeof why);
    const struct image_file *f = is_path ? image_at_path(t->d, p->text) : named;

    if (f)
        memcpy(hash, f->hash, HV_HASH_SIZE);
    else if (is_path)
        t->need[t->n_needs++] = (struct draft_need){p, .is_image = true};
    else if (err == VI_ENOTFOUND)
        return refuse_unknown_image(t, p);
    else
        return draft_refuse(t, VI_EINVAL, p->line, "%s", why);
    return true;
}

/* ---- disks ---- */

static const struct disk_info *disk_at(const struct daemon *d, const char *place)
{
    const struct host_disks *all = host_disks(d);

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (!strcmp(k->device, place) || !strcmp(k->record.below, place) ||
            !strcmp(k->volume, place))
            return k;
    return host_disk_named(d, place);
}

/* A disk that the guest has already keeps its identity. False: it is no shared one. */
static bool take_shared(const struct draft *t, const struct cfg_place *p, struct hv_disk *k)
{
    struct allowed allowed;
    struct storage_id id = {0};
    struct hv_disk shared = *k;
    if (strlen(p->text) >= sizeof id.target || !storage_target_ok(p->text))
        return false;

    strcpy(id.target, p->text);
    shared.kind = HV_DISK_SHARED;
    storage_id_write(&id, shared.storage_id);

    const struct hv_disk *had = guest_same_data(&t->was, &shared);
    config_allows(&t->d->cfg, t->d->cfg.image_cache, &allowed);
    if (had)
        (void)storage_id_of(had, &id);
    else if (p->text[0] == '/' && !shared_listed(&allowed, p->text))
        return false;

    id.qcow2 = p->qcow2;
    id.no_discard = p->no_discard;
    k->kind = HV_DISK_SHARED;
    storage_id_write(&id, k->storage_id);
    return true;
}

static bool resolve_writable(struct draft *t, const struct cfg_place *p, struct hv_disk *k)
{
    const struct disk_info *copy = disk_at(t->d, p->text);

    k->kind = HV_DISK_MOVABLE;
    if (copy) {
        k->id = copy->record.id;
    } else if (image_at_path(t->d, p->text)) {
        return draft_refuse(t, VI_EINVAL, p->line, "%s is an image: give it `access=ro`", p->text);
    } else if (p->text[0] == '/') {
        vi_rng_id(&t->d->rng, &k->id);
        t->need[t->n_needs++] = (struct draft_need){p, .is_image = false};
    } else if (vi_id_parse(&k->id, p->text) || !guest_same_data(&t->was, k)) {
        return draft_refuse(t, VI_EINVAL, p->line,
                            "%s has no disk `%s`: `violin guest add-disk` makes a new one",
                            t->d->me.name, p->text);
    }
    return true;
}

static bool resolve_disk(struct draft *t, const struct cfg_place *p, struct hv_disk *k)
{
    if (!p->text[0]) {
        k->kind = HV_DISK_SHARED;
        strcpy(k->storage_id, HV_STORAGE_NO_DISC);
        return true;
    }
    if (!may_name(t, p))
        return false;

    bool is_known = disk_at(t->d, p->text) || image_at_path(t->d, p->text);
    if (!is_known && take_shared(t, p, k))
        return true;
    if (!k->readonly)
        return resolve_writable(t, p, k);
    if (p->qcow2 || disk_at(t->d, p->text))
        return draft_refuse(t, VI_EINVAL, p->line,
                            "%s can't be read-only: only raw images and shared disks can", p->text);

    k->kind = HV_DISK_IMAGE;
    return resolve_image(t, p, k->hash);
}

static const char *other_user(const struct draft *t, const struct hv_disk *k)
{
    const struct hv_description *other;
    struct found_guest user;

    if (host_find_by_disk(t->d, &k->id, &user) && !vi_id_equal(&user.uuid, &t->was.uuid)) {
        /* It is the very guest whose file is given to Violin now. */
        bool is_taken_over = found_is_left_to_xl(&user) && !strcmp(user.name, t->next.is.name);
        return is_taken_over ? NULL : user.name;
    }

    for (unsigned pos = 0; (other = provision_next_description(t->d, &pos));)
        if (guest_same_data(other, k) && !vi_id_equal(&other->uuid, &t->was.uuid))
            return other->name;
    for (unsigned pos = 0; (other = host_next_restored(t->d, &pos));)
        if (guest_same_data(other, k) && other != &t->next.is)
            return other->name;
    return NULL;
}

static bool may_get_disk(struct draft *t, const struct hv_disk *k, unsigned line)
{
    const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(t->d, &k->id) : NULL;
    char why[JOB_WHY];
    if (!copy || guest_same_data(&t->was, k))
        return true;

    const char *name = copy->record.name, *user = other_user(t, k);
    if (user)
        return draft_refuse(t, VI_EEXIST, line, "the disk %s belongs to the guest %s", name, user);
    if (copy->record.kind != DISK_TRUE)
        return draft_refuse(t, VI_ESTATE, line,
                            "%s doesn't have the primary copy of %s: see `violin disk show %s`",
                            t->d->me.name, name, name);
    if (disks_is_being_removed(t->d, &k->id))
        return draft_refuse(t, VI_ESTATE, line, "the disk %s is being removed", name);

    int err = host_job_admit(t->d, job_for_disk(t->d, JOB_DISK_ATTACH, &k->id), why, sizeof why);
    return !err || draft_refuse(t, err, line, "%s", why);
}

bool draft_has_own_disks(struct draft *t)
{
    const struct hv_description *g = &t->next.is;

    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct hv_disk *k = &g->disks[i], *first = guest_same_data(g, k);

        if (first && first != k)
            return draft_refuse(t, VI_EINVAL, t->next.disk[i].line, "%s is the same disk as %s",
                                k->vdev, first->vdev);
        if (!may_get_disk(t, k, t->next.disk[i].line))
            return false;
    }
    return true;
}

/* ---- interfaces ---- */

static bool resolve_bridge(struct draft *t, unsigned i)
{
    struct hv_description *g = &t->next.is;
    const struct cfg_place *p = &t->next.bridge[i];
    const char *name = g->n_vifs ? p->text : IFACE_NO_BRIDGE;
    const struct env *e = envs_by_bridge(t->d, name);
    char why[ENVS_NAMED_WHY];

    e = e ? e : envs_by_declared(t->d, name);
    if (!e && (e = envs_by_name(t->d, name)) && envs_check_named(t->d, e, name, why, sizeof why))
        return draft_refuse(t, VI_EINVAL, p->line, "%s", why);
    if (e && !e->removed) {
        g->vifs[i].environment = e->def.id;
        return true;
    }

    if (i == 1 && g->n_vifs == 2 && !strcmp(name, t->d->cfg.outside_bridge))
        return true;
    if (!g->n_vifs)
        return draft_refuse(
            t, VI_EINVAL, 0,
            "it has no `vif`: add one, or allow such guests with `violin env create "
            "NAME --bridge none`");
    return draft_refuse(t, VI_EINVAL, p->line,
                        "`%s` is neither an environment nor the bridge of one: see `violin env "
                        "list`, or use `violin env create NAME --bridge %s`",
                        name, name);
}

/* An interface without `mac` gets an address that the guest had on that network. The guest may
 * configure its interfaces by address, so none passes to another network. Only a guest's single
 * interface can't be mistaken for another, and keeps its address wherever it is plugged in. */
static void choose_mac(struct draft *t, unsigned i)
{
    struct hv_description *g = &t->next.is;
    bool is_single = g->n_vifs == 1 && t->was.n_vifs == 1;

    if (!vi_all_zeros(g->vifs[i].mac, sizeof g->vifs[i].mac))
        return;
    for (unsigned k = 0; k < t->was.n_vifs; k++) {
        bool has_same_network = vi_id_equal(&t->was.vifs[k].environment, &g->vifs[i].environment);

        if ((is_single || has_same_network) && !guest_has_mac(g, t->was.vifs[k].mac)) {
            memcpy(g->vifs[i].mac, t->was.vifs[k].mac, sizeof g->vifs[i].mac);
            return;
        }
    }
    edits_random_mac(t->d, g->vifs[i].mac);
}

static bool joins_environments(const struct hv_description *g)
{
    for (unsigned i = 1; i < g->n_vifs; i++)
        if (!vi_id_is_zero(&g->vifs[i].environment) &&
            !vi_id_equal(&g->vifs[i].environment, &g->vifs[0].environment))
            return true;
    return false;
}

/* ---- the whole ---- */

/* Another generation ID would tell Windows that it runs from a copy. */
static void choose_generation(struct draft *t)
{
    const size_t len = 2 * VI_ID_SIZE;
    char *options = t->next.is.options;
    const char *former = hv_option(t->was.options, GENERATION),
               *next = hv_option(options, GENERATION);

    if (next && former && strcspn(next, "\n") == len && strcspn(former, "\n") == len)
        memcpy(options + (next - options), former, len);
    else
        hv_options_next_generation(options, &t->next.is.uuid);
}

static bool complete_options(struct draft *t)
{
    struct hv_description *g = &t->next.is;

    choose_generation(t);
    bool fits = guest_add_fact(g->options, FACT_AUTHORED) &&
                cfg_keep_unshown(g->options, t->was.options) &&
                (!joins_environments(g) || hv_options_add(g->options, HV_OPTION_ENVIRONMENTS "\n"));
    return fits || draft_refuse(t, VI_EFULL, 0, "the guest has too many settings");
}

static bool resolve(struct draft *t)
{
    struct hv_description *g = &t->next.is;

    draft_recall_paths(t);
    if ((g->has_kernel && !resolve_image(t, &t->next.kernel, g->kernel)) ||
        (g->has_ramdisk && !resolve_image(t, &t->next.ramdisk, g->ramdisk)))
        return false;
    for (unsigned i = 0; i < g->n_disks; i++)
        if (!resolve_disk(t, &t->next.disk[i], &g->disks[i]))
            return false;

    for (unsigned i = 0; i == 0 || i < g->n_vifs; i++)
        if (!resolve_bridge(t, i))
            return false;
    for (unsigned i = 0; i < g->n_vifs; i++)
        choose_mac(t, i);
    if (!complete_options(t))
        return false;

    draft_note_paths(t);
    return draft_has_own_disks(t);
}

static void on_listed(void *arg, int err)
{
    struct draft *t = arg;

    if (t->d->stopping || (err && host_disks(t->d)->known))
        draft_refuse(t, VI_EIO, 0, "%s can't list its disks", t->d->me.name);
    else if (resolve(t))
        draft_check(t, t->checked);
}

/* The command may just have adopted a disk. */
void draft_resolve_and_check(struct draft *t, draft_step *then)
{
    t->checked = then;
    if (host_disks_ask(t->d, on_listed, t))
        on_listed(t, VI_EIO);
}
