/* Translates between libxl's configurations and ours: whether a guest can migrate, its description
 * for another host, and the configuration that is built from a description.
 *
 * Nothing in a description can become a path, a script, a device model or a back end. Kernel,
 * ramdisk and read-only disks are found by their hashes in this host's image folders, and writable
 * disks by their ids (disk.c). This host chooses the bridges (nic.c). All other settings are
 * options (options.h), or libxl's defaults. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"

enum hv_action backend_action(libxl_action_on_shutdown a)
{
    switch (a) {
    case LIBXL_ACTION_ON_SHUTDOWN_RESTART:
    case LIBXL_ACTION_ON_SHUTDOWN_RESTART_RENAME:
    case LIBXL_ACTION_ON_SHUTDOWN_COREDUMP_RESTART:
    case LIBXL_ACTION_ON_SHUTDOWN_SOFT_RESET: return HV_ACT_RESTART;
    case LIBXL_ACTION_ON_SHUTDOWN_PRESERVE: return HV_ACT_PRESERVE;
    default: return HV_ACT_DESTROY;
    }
}

static enum hv_type type_of(const libxl_domain_config *c)
{
    return c->c_info.type == LIBXL_DOMAIN_TYPE_PVH  ? HV_PVH
           : c->c_info.type == LIBXL_DOMAIN_TYPE_PV ? HV_PV
                                                    : HV_HVM;
}

static void read_disk(struct backend *lx, const libxl_device_disk *k, struct hv_disk *out)
{
    memset(out, 0, sizeof *out);
    out->kind = HV_DISK_LOCAL;
    out->readonly = !k->readwrite;
    snprintf(out->vdev, sizeof out->vdev, "%s", k->vdev ? k->vdev : "");
    if (k->is_cdrom && (!k->pdev_path || !k->pdev_path[0])) {
        out->kind = HV_DISK_SHARED;
        snprintf(out->storage_id, sizeof out->storage_id, HV_STORAGE_NO_DISC);
        return;
    }
    if (backend_shared_read(lx, k, out))
        return;
    if (backend_disk_moves(lx, k, &out->id))
        out->kind = HV_DISK_MOVABLE;
    else if (out->readonly && k->pdev_path && !k->script && k->format == LIBXL_DISK_FORMAT_RAW &&
             backend_image(lx, k->pdev_path, out->hash) == 0)
        out->kind = HV_DISK_IMAGE;
}

/* Its other devices are options. */
static void judge_disks(struct backend *lx, const libxl_domain_config *c, struct obstacles *o)
{
    int moving = 0;

    for (int i = 0; i < c->num_disks; i++) {
        struct hv_disk k;
        read_disk(lx, &c->disks[i], &k);
        if (backend_shared_judge(lx, c, &c->disks[i], o))
            continue;
        if (k.kind == HV_DISK_LOCAL && !backend_image_keeps(lx, c, &c->disks[i], o))
            backend_disk_why_local(lx, &c->disks[i], o);
        moving += k.kind == HV_DISK_MOVABLE;
    }
    if (moving > HV_MOVABLE_MAX)
        obstacles_add(o, NULL, "it has more than %d disks that would migrate with it",
                      HV_MOVABLE_MAX);
}

static bool by_libvirt(const char *name)
{
    return access(PATH_OF("/run/libvirt/libxl/%s.xml", name), F_OK) == 0;
}

/* Adds all that keeps a guest on this host to o, and fills options with its settings. */
static void judge(struct backend *lx, uint32_t domid, libxl_domain_config *c,
                  char options[HV_OPTIONS_MAX], struct obstacles *o)
{
    const libxl_domain_build_info *b = &c->b_info;
    char why[OBSTACLE_PART];

    (void)backend_dm_unchoose(lx, domid, c);
    if (c->c_info.type == LIBXL_DOMAIN_TYPE_HVM && backend_dm_stays(c, why, sizeof why))
        obstacles_add(o, NULL, "%s", why);
    if (by_libvirt(c->c_info.name ? c->c_info.name : ""))
        obstacles_add(o, NULL, "it is managed by libvirt");
    if (b->cmdline && strlen(b->cmdline) >= sizeof((struct hv_description *)0)->cmdline)
        obstacles_add(o, NULL, "its kernel command line is longer than 511 characters");
    if (c->num_nics > HV_VIFS_MAX)
        obstacles_add(o, NULL, "it has more than %d network interfaces", HV_VIFS_MAX);
    if (c->num_disks > HV_DISKS_MAX)
        obstacles_add(o, NULL, "it has more than %d disks", HV_DISKS_MAX);

    backend_console_leave(c);
    backend_options(lx, domid, c, options, o);
    judge_disks(lx, c, o);
    backend_boot_judge(lx, c, o);
}

/* libxl leaves it out if nobody has said how many. */
static uint32_t vcpus_of(const libxl_domain_build_info *b)
{
    return b->max_vcpus > 0 ? (uint32_t)b->max_vcpus : 1;
}

void backend_static_devices(struct backend *lx, const libxl_domain_config *c,
                            struct backend_static *st)
{
    memset(st, 0, sizeof *st);
    st->type = type_of(c);
    st->vcpus = vcpus_of(&c->b_info);
    st->max_kb = c->b_info.max_memkb;
    backend_nics_read(c, st);
    for (int i = 0; i < c->num_disks && st->n_disks < HV_DISKS_MAX; i++)
        read_disk(lx, &c->disks[i], &st->disks[st->n_disks++]);
    backend_boot_read(lx, c, st);
}

void backend_static_read(struct backend *lx, const struct backend_dom *dom, libxl_domain_config *c,
                         struct backend_static *st)
{
    char options[HV_OPTIONS_MAX];

    backend_spell_plainly(c);
    backend_static_devices(lx, c, st);
    judge(lx, dom->domid, c, options, &st->obstacles);
}

int backend_describe_config(struct backend *lx, uint32_t domid, libxl_domain_config *c,
                            struct hv_description *d, char *why, size_t cap)
{
    const libxl_domain_build_info *b = &c->b_info;
    struct obstacles obstacles = {0};
    const char *fault;

    memset(d, 0, sizeof *d);
    backend_spell_plainly(c);
    judge(lx, domid, c, d->options, &obstacles);
    obstacles_first(&obstacles, why, cap);
    if (obstacles_any(&obstacles))
        return VI_EUNSUPPORTED;
    memcpy(d->uuid.b, libxl_uuid_bytearray_const(&c->c_info.uuid), VI_ID_SIZE);
    (void)backend_guest_name(lx, domid, c->c_info.name ? c->c_info.name : "", d->name);
    d->type = type_of(c);
    d->vcpus = vcpus_of(b);
    /* libxl adds 1 MiB for an HVM guest whose memory was smaller than its maximum at the start */
    d->target_kb = backend_target_kb(lx, domid);
    d->max_kb = b->max_memkb;
    backend_boot_describe(lx, c, d);
    for (int i = 0; i < c->num_nics; i++)
        memcpy(d->vifs[d->n_vifs++].mac, c->nics[i].mac, 6);
    for (int i = 0; i < c->num_disks; i++)
        read_disk(lx, &c->disks[i], &d->disks[d->n_disks++]);
    d->on_poweroff = backend_action(c->on_poweroff);
    d->on_reboot = backend_action(c->on_reboot);
    d->on_crash = backend_action(c->on_crash);
    memcpy(d->cpu_features, lx->cpu_features, sizeof d->cpu_features);
    d->weight = 256;
    fault = hv_description_fault(d);
    if (fault)
        snprintf(why, cap, "%s can't be sent: another host would refuse such values", fault);
    return fault ? VI_EUNSUPPORTED : 0;
}

/* ---- building */

/* A drive without a disc is the same everywhere. Only HVM guests have drives. */
static int build_drive(const struct hv_description *d, const struct hv_disk *k,
                       libxl_device_disk *out, char *why, size_t cap)
{
    if (d->type != HV_HVM || strcmp(k->storage_id, HV_STORAGE_NO_DISC) != 0)
        return vi_fail(VI_EUNSUPPORTED, why, cap, "disk %s: this host has no storage %.40s",
                       k->vdev, k->storage_id);
    out->format = LIBXL_DISK_FORMAT_EMPTY;
    out->is_cdrom = out->removable = 1;
    out->vdev = strdup(k->vdev);
    return out->vdev ? 0 : VI_ENOMEM;
}

static int build_image(struct backend *lx, const struct hv_disk *d, libxl_device_disk *k, char *why,
                       size_t cap)
{
    k->format = LIBXL_DISK_FORMAT_RAW;
    k->readwrite = 0;
    if (!(k->vdev = strdup(d->vdev)))
        return VI_ENOMEM;
    return backend_image_path(lx, "disk", d->hash, &k->pdev_path, why, cap);
}

static int build_disks(struct backend_op *op, enum backend_purpose purpose, char *why, size_t cap)
{
    const struct hv_description *d = op->d;
    libxl_domain_config *c = &op->config;

    for (unsigned i = 0; i < d->n_disks; i++) {
        libxl_device_disk *k = &c->disks[i];
        int err;
        if (d->disks[i].kind == HV_DISK_IMAGE)
            err = build_image(op->lx, &d->disks[i], k, why, cap);
        else if (d->disks[i].kind == HV_DISK_MOVABLE)
            err = backend_disk_build(op, purpose, d->disks[i].vdev, &d->disks[i].id, k, why, cap);
        else if (storage_id_of(&d->disks[i], NULL))
            err = backend_shared_build(op->lx, &d->disks[i], k, why, cap);
        else
            err = build_drive(d, &d->disks[i], k, why, cap);
        if (err)
            return err;
    }
    return 0;
}

libxl_action_on_shutdown backend_libxl_action(enum hv_action a)
{
    return a == HV_ACT_RESTART    ? LIBXL_ACTION_ON_SHUTDOWN_RESTART
           : a == HV_ACT_PRESERVE ? LIBXL_ACTION_ON_SHUTDOWN_PRESERVE
                                  : LIBXL_ACTION_ON_SHUTDOWN_DESTROY;
}

/* The name of a copy that is being received: the guest's own with a suffix, and with a part of its
 * UUID if a domain here has that name. */
static void free_name(struct backend *lx, const struct hv_description *d, char *out, size_t cap)
{
    char own[HV_FULL_NAME_MAX];
    uint32_t domid;

    snprintf(out, cap, "%s" BACKEND_INCOMING, hv_full_name(d->name, d->home, own));
    if (libxl_name_to_domid(lx->ctx, own, &domid) == 0 ||
        libxl_name_to_domid(lx->ctx, out, &domid) == 0)
        snprintf(out, cap, "%s-%02x%02x%02x%02x" BACKEND_INCOMING, own, d->uuid.b[0], d->uuid.b[1],
                 d->uuid.b[2], d->uuid.b[3]);
}

/* The on_* settings as the description says them. Its options have what it can't say. */
static void build_actions(const struct hv_description *d, libxl_domain_config *c)
{
    char value[24];

    if (!options_value(d->options, "on_poweroff", value, sizeof value))
        c->on_poweroff = backend_libxl_action(d->on_poweroff);
    if (!options_value(d->options, "on_reboot", value, sizeof value))
        c->on_reboot = backend_libxl_action(d->on_reboot);
    if (!options_value(d->options, "on_crash", value, sizeof value))
        c->on_crash = backend_libxl_action(d->on_crash);
    if (!options_value(d->options, "on_watchdog", value, sizeof value))
        c->on_watchdog = backend_libxl_action(d->on_crash);
    if (!options_value(d->options, "on_soft_reset", value, sizeof value))
        c->on_soft_reset = LIBXL_ACTION_ON_SHUTDOWN_SOFT_RESET;
}

/* All vCPUs are there unless its options say which. */
static int build_vcpus(struct backend *lx, const struct hv_description *d,
                       libxl_domain_build_info *b)
{
    b->max_vcpus = (int)d->vcpus;
    if (b->avail_vcpus.size)
        return 0;
    if (libxl_cpu_bitmap_alloc(lx->ctx, &b->avail_vcpus, (int)d->vcpus))
        return VI_ENOMEM;
    libxl_bitmap_set_none(&b->avail_vcpus);
    for (unsigned i = 0; i < d->vcpus; i++)
        libxl_bitmap_set(&b->avail_vcpus, (int)i);
    return 0;
}

/* libxl makes such a guest only with its whole memory. Its balloon gets its target later. */
static bool has_altp2m(const libxl_domain_config *c)
{
    return c->b_info.altp2m != LIBXL_ALTP2M_MODE_DISABLED ||
           (c->c_info.type == LIBXL_DOMAIN_TYPE_HVM &&
            !libxl_defbool_is_default(c->b_info.u.hvm.altp2m) &&
            libxl_defbool_val(c->b_info.u.hvm.altp2m));
}

int backend_build_config(struct backend_op *op, enum backend_purpose purpose, char *why, size_t cap)
{
    struct backend *lx = op->lx;
    const struct hv_description *d = op->d;
    libxl_domain_config *c = &op->config;
    char name[BACKEND_NAME_MAX];
    int err;

    snprintf(why, cap, "out of memory");
    err = backend_give_options(lx, d, c, why, cap);
    if (err)
        return err;
    free_name(lx, d, name, sizeof name);
    memcpy(libxl_uuid_bytearray(&c->c_info.uuid), d->uuid.b, VI_ID_SIZE);
    c->c_info.name = strdup(name);
    if (!c->c_info.name || build_vcpus(lx, d, &c->b_info))
        return VI_ENOMEM;
    c->b_info.target_memkb = has_altp2m(c) ? d->max_kb : d->target_kb;
    c->b_info.max_memkb = d->max_kb;
    c->b_info.sched_params.weight = (int)d->weight;
    c->b_info.sched_params.cap = (int)d->cap;
    build_actions(d, c);
    err = backend_console_come(lx, c);
    if (!err)
        err = backend_boot_build(lx, d, c, why, cap);
    if (!err)
        err = backend_nics_build(lx, d, c, purpose, why, cap);
    if (!err)
        err = build_disks(op, purpose, why, cap);
    if (!err)
        err = d->type == HV_HVM ? backend_dm_choose(op, why, cap)
                                : backend_dm_serves(lx, c, why, cap);
    return err ? err : backend_anchor(op, why, cap);
}
