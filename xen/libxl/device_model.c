/* HVM guests' device models. Each guest has one, a QEMU in dom0 that emulates its devices. libxl
 * starts it, and carries its state in the migration stream.
 *
 * A restricted device model runs as a user of its own in an empty folder. When a guest has
 * migrated, its device model opens the emulated disks again, and a restricted one can't: the guest
 * would stay paused at the destination. So a device model is restricted if there are no emulated
 * disks, and a guest for which an operator wants both can't migrate.
 *
 * A restriction that Violin chose is no setting of the guest, which may get an emulated disk later.
 * So xenstore has a note of it, and the choice is made again for each new device model. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "xen/libxl/internal.h"

/* Users that libxl looks for. The number of the first plus the domain id is the device model's
 * user. */
#define USERS      "xen-qemuuser-range-base"
#define ONE_USER   "xen-qemuuser-shared"
#define OVMF       "/usr/share/ovmf/OVMF.fd" /* where Debian's libxl looks for it */
#define IDE_DISKS  4
#define AHCI_DISKS 6

/* libxl emulates all SCSI disks and drives, and the first others. The rest can be seen only by a
 * guest's own drivers. */
static bool is_emulated(const libxl_domain_config *c, const libxl_device_disk *k)
{
    const char *vdev = k->vdev ? k->vdev : "";
    int most = c->b_info.u.hvm.hdtype == LIBXL_HDTYPE_AHCI ? AHCI_DISKS : IDE_DISKS;
    size_t kind = strncmp(vdev, "xvd", 3) == 0 ? 3 : strncmp(vdev, "hd", 2) == 0 ? 2 : 0;

    if (k->is_cdrom || !kind)
        return true;
    return vdev[kind] - 'a' < most && !(vdev[kind + 1] >= 'a' && vdev[kind + 1] <= 'z');
}

static const libxl_device_disk *emulated_disk(const libxl_domain_config *c)
{
    for (int i = 0; i < c->num_disks; i++)
        if (is_emulated(c, &c->disks[i]))
            return &c->disks[i];
    return NULL;
}

bool backend_dm_stays(const libxl_domain_config *c, char *why, size_t cap)
{
    const libxl_device_disk *k = emulated_disk(c);

    if (!k || libxl_defbool_is_default(c->b_info.dm_restrict) ||
        !libxl_defbool_val(c->b_info.dm_restrict))
        return false;
    snprintf(why, cap, "`dm_restrict`: another host couldn't open its emulated disk %.15s",
             k->vdev ? k->vdev : "");
    return true;
}

/* Only libxl knows where the device model would be. If it is missing, libxl chooses another kind.
 */
static bool is_installed(struct backend *lx, const libxl_domain_config *c)
{
    libxl_domain_config whole;
    uint64_t kb;
    bool there;

    (void)backend_defaults(lx, c, &whole, &kb);
    there = whole.b_info.device_model_version == LIBXL_DEVICE_MODEL_VERSION_QEMU_XEN;
    libxl_domain_config_dispose(&whole);
    return there;
}

int backend_dm_serves(struct backend *lx, const libxl_domain_config *c, char *why, size_t cap)
{
    if (!c->num_vfbs || is_installed(lx, c))
        return 0;
    return vi_fail(VI_EUNSUPPORTED, why, cap,
                   "`vfb`: this host has no QEMU to show it: install qemu-system-xen");
}

static bool has_users(void)
{
    return getpwnam(USERS) || getpwnam(ONE_USER);
}

/* The device model serves such a disk, and a restricted one can't open its file. */
static bool has_qcow2(const libxl_domain_config *c)
{
    for (int i = 0; i < c->num_disks; i++)
        if (c->disks[i].format == LIBXL_DISK_FORMAT_QCOW2)
            return true;
    return false;
}

void backend_dm_restrict(struct backend_op *op)
{
    libxl_defbool *restricted = &op->config.b_info.dm_restrict;

    op->restricts = libxl_defbool_is_default(*restricted) && has_users() &&
                    !emulated_disk(&op->config) && !has_qcow2(&op->config);
    if (op->restricts)
        libxl_defbool_set(restricted, true);
}

#define RESTRICTED_NODE "/libxl/%u/violin/restricted"

void backend_dm_started(const struct backend_op *op)
{
    if (op->restricts) /* without the note, the restriction counts as the operator's */
        (void)backend_xs_write(op->lx, "1", RESTRICTED_NODE, op->domid);
}

bool backend_dm_unchoose(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    char *note;

    if (c->c_info.type != LIBXL_DOMAIN_TYPE_HVM ||
        !(note = backend_xs_read(lx, RESTRICTED_NODE, domid)))
        return false;
    free(note);
    libxl_defbool_unset(&c->b_info.dm_restrict);
    return true;
}

int backend_dm_choose(struct backend_op *op, char *why, size_t cap)
{
    libxl_domain_config *c = &op->config;
    libxl_defbool *restricted = &c->b_info.dm_restrict;
    char ovmf[sizeof op->lx->root + sizeof OVMF];

    if (!is_installed(op->lx, c))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "this host has no device model for HVM guests: install qemu-system-xen");
    snprintf(ovmf, sizeof ovmf, "%s" OVMF, op->lx->root);
    if (c->b_info.u.hvm.bios == LIBXL_BIOS_TYPE_OVMF && access(ovmf, R_OK))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "`bios`: this host has no " OVMF ": install ovmf");
    if (backend_dm_stays(c, why, cap))
        return VI_EUNSUPPORTED;
    if (!libxl_defbool_is_default(*restricted) && libxl_defbool_val(*restricted) && !has_users())
        return vi_fail(VI_EUNSUPPORTED, why, cap, "`dm_restrict`: this host has no user " USERS);
    backend_dm_restrict(op);
    return 0;
}
