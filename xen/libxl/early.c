/* Adds a guest's devices while its memory still arrives. libxl would run their hotplug scripts
 * after the stream, while the guest is down.
 *
 * So libxl restores a configuration without them, and they are hotplugged into the empty domain.
 * Until their scripts have ended, the stream checker passes only a part of the stream. That makes
 * any source wait before it suspends the guest. A backend does nothing until the guest connects to
 * it, and goes with its domain.
 *
 * The interfaces follow the disks, as with `xl`. libxl gives each script 40 s, which a slow dom0
 * would exceed sooner if all ran at once.
 *
 * If a device fails, the stream is cut. If the stream fails, libxl sees its end only after the
 * scripts, so that it removes no device that is half made. */
#include "xen/libxl/early.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <xen/sys/gntdev.h>

#include "peer/base/file.h"

struct backend_early {
    libxl_domain_config whole; /* without the defaults that libxl fills in */
    libxl_domain_config added; /* only its devices count */
    struct backend_static st;
    int gate, pipe;
    uint32_t domid;
    unsigned pending;
    bool nics_wait; /* for the disks' scripts */
    const char *failure;
    backend_step *then;
};

/* A shared disk may be opened only when the source has flushed it. QEMU starts after the stream,
 * and libxl gives it only the disks that it adds itself. */
static bool disk_is_early(const struct backend_op *op, int i)
{
    const libxl_device_disk *k = &op->config.disks[i];

    return op->d->type != HV_HVM && op->d->disks[i].kind != HV_DISK_SHARED && !k->is_cdrom &&
           (k->backend == LIBXL_DISK_BACKEND_PHY || k->backend == LIBXL_DISK_BACKEND_UNKNOWN);
}

/* QEMU finds a TAP by its name, which a script may change. The order of emulated interfaces decides
 * their PCI slots, so all are early or none. */
static bool nics_are_early(const libxl_domain_config *c)
{
    for (int i = 0; i < c->num_nics; i++) {
        const libxl_device_nic *nic = &c->nics[i];

        if (nic->nictype == LIBXL_NIC_TYPE_VIF_IOEMU &&
            (nic->ifname || (nic->script && !backend_nic_script_is_usual(nic->script))))
            return false;
    }
    return true;
}

static void take_devices(struct backend_op *op, libxl_domain_config *to)
{
    libxl_domain_config *c = &op->config;
    int late = 0;

    for (int i = 0; i < c->num_disks; i++)
        if (disk_is_early(op, i))
            to->disks[to->num_disks++] = c->disks[i];
        else
            c->disks[late++] = c->disks[i];
    c->num_disks = late;

    if (!nics_are_early(c))
        return;
    to->nics = c->nics;
    to->num_nics = c->num_nics;
    c->nics = NULL;
    c->num_nics = 0;
}

int backend_early_choose(struct backend_op *op, int pipe)
{
    struct backend_early *e = op->early = calloc(1, sizeof *e);
    int gate[2];

    if (!e)
        return -1;
    libxl_domain_config_init(&e->whole);
    libxl_domain_config_init(&e->added);
    e->gate = -1;
    e->pipe = fcntl(pipe, F_DUPFD_CLOEXEC, 3);
    e->added.disks = calloc(HV_DISKS_MAX, sizeof *e->added.disks);
    if (e->pipe < 0 || !e->added.disks || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, gate))
        return -1;
    e->gate = gate[0];

    libxl_domain_config_copy(op->lx->ctx, &e->whole, &op->config);
    backend_static_devices(op->lx, &e->whole, &e->st);
    e->st.extra_kb = backend_extra_kb(op->lx, &e->whole);
    e->st.restarts_at_crash = backend_action(e->whole.on_crash) == HV_ACT_RESTART;
    take_devices(op, &e->added);
    return gate[1];
}

/* May run inside any libxl call. */
static void one_ended(struct backend_op *op, const char *failure)
{
    struct backend_early *e = op->early;

    if (failure && !e->failure) {
        e->failure = failure;
        backend_cut(op);
    }
    if (--e->pending)
        return;

    if (e->failure)
        e->nics_wait = false;
    if (!e->nics_wait) {
        (void)shutdown(e->gate, SHUT_RDWR);
        file_close_once(&e->pipe);
    }
    backend_queue(op, e->then);
}

static void disk_added(libxl_ctx *ctx, int rc, void *op)
{
    (void)ctx;
    one_ended(op, rc ? "disk" : NULL);
}

static void nic_added(libxl_ctx *ctx, int rc, void *op)
{
    (void)ctx;
    one_ended(op, rc ? "network interface" : NULL);
}

static void add_disk(struct backend_op *op, uint32_t domid, libxl_device_disk *k)
{
    const libxl_asyncop_how how = {.callback = disk_added, .u.for_callback = op};

    op->early->pending++;
    k->backend = LIBXL_DISK_BACKEND_PHY;
    if (libxl_device_disk_add(op->lx->ctx, domid, k, &how))
        disk_added(NULL, ERROR_FAIL, op);
}

/* libxl reads the device model's arguments from op->config after the stream. */
static void add_nic(struct backend_op *op, uint32_t domid, libxl_device_nic *nic)
{
    const libxl_asyncop_how how = {.callback = nic_added, .u.for_callback = op};

    op->early->pending++;
    if ((nic->nictype == LIBXL_NIC_TYPE_VIF_IOEMU &&
         !backend_tap_make(op->lx, domid, nic, &op->config.b_info.extra)) ||
        libxl_device_nic_add(op->lx->ctx, domid, nic, &how))
        nic_added(NULL, ERROR_FAIL, op);
}

/* Linux sets up 128 MiB of address space when the first grant is mapped. On a host that has had no
 * guest, xenconsoled would cause that in the downtime. This request maps nothing. */
static void prepare_grants(uint32_t domid)
{
    struct ioctl_gntdev_map_grant_ref request = {.count = 1, .refs = {{.domid = domid}}};
    int fd = open("/dev/xen/gntdev", O_RDWR | O_CLOEXEC);

    if (fd >= 0)
        (void)ioctl(fd, IOCTL_GNTDEV_MAP_GRANT_REF, &request);
    file_close_once(&fd);
}

static void add_disks(struct backend_op *op)
{
    struct backend_early *e = op->early;

    for (int i = 0; i < e->added.num_disks; i++)
        add_disk(op, e->domid, &e->added.disks[i]);
}

static void add_nics(struct backend_op *op)
{
    struct backend_early *e = op->early;

    for (int i = 0; i < e->added.num_nics; i++)
        add_nic(op, e->domid, &e->added.nics[i]);
}

/* libxl hotplugs only into a domain with a stored configuration, and only if that needs no QEMU.
 * The blank one goes again at once, since everybody takes it for the sign of a finished domain. */
static void with_blank_config(struct backend_op *op, backend_step *add)
{
    uint32_t domid = op->early->domid;
    libxl_domain_config blank;

    libxl_domain_config_init(&blank);
    blank.c_info.type = op->config.c_info.type;
    libxl_domain_build_info_init_type(&blank.b_info, blank.c_info.type);
    (void)backend_store(op->lx, domid, &blank); /* else the devices fail */
    libxl_domain_config_dispose(&blank);

    add(op);
    (void)libxl_userdata_store(op->lx->ctx, domid, "libxl-json", NULL, 0);
}

void backend_early_add(struct backend_op *op, uint32_t domid, backend_step *then)
{
    struct backend_early *e = op->early;

    e->then = then;
    e->domid = domid;
    e->pending = 1;
    if (domid == INVALID_DOMID_VALUE) { /* libxl reports why */
        backend_cut(op);
        one_ended(op, NULL);
        return;
    }

    prepare_grants(domid);
    e->nics_wait = e->added.num_disks && e->added.num_nics;
    with_blank_config(op, e->added.num_disks ? add_disks : add_nics);
    one_ended(op, NULL);
}

bool backend_early_continue(struct backend_op *op)
{
    struct backend_early *e = op->early;
    if (!e || !(e->pending || e->nics_wait))
        return false;
    if (e->pending)
        return true;

    const char *failure = NULL;
    e->nics_wait = false;
    e->pending = 1;
    if (op->lx->closing)
        failure = "network interface";
    else if (op->ao)
        with_blank_config(op, add_nics);
    else if (!op->rc) /* A stream that was shorter than the gate has been restored already. */
        add_nics(op);
    one_ended(op, failure);
    return true;
}

const char *backend_early_failure(const struct backend_op *op)
{
    return op->early->failure;
}

/* libxl has stored the rest, with what it has decided about the guest. */
static bool store_devices(struct backend_op *op)
{
    const libxl_domain_config *whole = &op->early->whole;
    libxl_domain_config stored;

    libxl_domain_config_init(&stored);
    bool good = backend_stored(op->lx, op->domid, &stored);
    libxl_domain_config both = stored;

    both.disks = whole->disks;
    both.num_disks = whole->num_disks;
    both.nics = whole->nics;
    both.num_nics = whole->num_nics;
    good = good && backend_store(op->lx, op->domid, &both);
    libxl_domain_config_dispose(&stored);
    return good;
}

/* Until the guest runs, lists show what it was built from. */
bool backend_early_finish(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct backend_dom *dom;

    if (!store_devices(op))
        return false;

    backend_downtime_begins(lx);
    backend_scan(lx, false);
    if ((dom = backend_find(lx, op->domid))) {
        dom->restored = true;
        dom->st = op->early->st;
        backend_cpu_guest(lx, dom->domid, dom->st.type, &dom->st.cpu);
        dom->st.tsc_khz = backend_cpu_tsc(lx, dom->domid);
        dom->st.read_at = vi_clock_boottime();
    }
    return true;
}

void backend_early_free(struct backend_op *op)
{
    struct backend_early *e = op->early;

    if (!e)
        return;
    file_close_once(&e->gate);
    file_close_once(&e->pipe);
    libxl_domain_config_dispose(&e->whole);
    libxl_domain_config_dispose(&e->added);
    free(e);
}
