/* The libxl backend's public operations, which only check, copy and queue, and how it is opened. */
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/copy/rebind.h"
#include "xen/disks/copy/ring.h"
#include "xen/disks/aliases/aliases.h"
#include "xen/libxl/early.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/parking.h"
#include "xen/libxl/pulses.h"

#define NOBODY 65534

/* ---- operations */

static struct backend_op *guest_op(struct hypervisor *h, backend_step *step, uint32_t domid,
                                   const struct vi_id *uuid, hv_done *done, void *arg)
{
    return backend_request(h, step, domid, uuid, HV_REPLY(DONE, done, done, arg));
}

static int do_host(struct hypervisor *h, hv_host_done *done, void *arg)
{
    return backend_request(h, backend_step_host, 0, NULL, HV_REPLY(HOST, host, done, arg))
               ? 0
               : VI_EFULL;
}

static int do_list(struct hypervisor *h, hv_list_done *done, void *arg)
{
    return backend_request(h, backend_step_list, 0, NULL, HV_REPLY(LIST, list, done, arg))
               ? 0
               : VI_EFULL;
}

static int do_describe(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                       hv_describe_done *done, void *arg)
{
    struct hv_reply reply = HV_REPLY(DESCRIBE, describe, done, arg);
    return backend_request(h, backend_step_describe, domid, uuid, reply) ? 0 : VI_EFULL;
}

/* Checks a description by encoding it, because it may not have come from
 * hv_description_decode(). */
static bool sound(const struct hv_description *d)
{
    uint8_t encoded[HV_DESCRIPTION_MAX];
    return hv_description_encode(d, encoded, sizeof encoded) > 0;
}

/* An operation on a description. It owns fd, unless that is -1. full: what too many give. */
static int described_op(struct hypervisor *h, backend_step *step, const struct hv_description *d,
                        int fd, int full, struct hv_reply reply)
{
    bool is_sound = sound(d);
    struct hv_description *copy = is_sound ? malloc(sizeof *copy) : NULL;
    struct backend_op *op = copy ? backend_request(h, step, 0, NULL, reply) : NULL;
    if (!op) {
        int err = !is_sound ? VI_EINVAL : copy ? full : VI_ENOMEM;
        file_close_once(&fd);
        free(copy);
        return err;
    }

    *copy = *d;
    op->d = copy;
    op->fd = fd;
    return 0;
}

static int do_can_receive(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                          void *arg)
{
    return described_op(h, backend_step_can_receive, d, -1, VI_EFULL,
                        HV_REPLY(DONE, done, done, arg));
}

static int do_can_create(struct hypervisor *h, const struct hv_description *d, hv_done *done,
                         void *arg)
{
    return described_op(h, backend_step_can_create, d, -1, VI_EFULL,
                        HV_REPLY(DONE, done, done, arg));
}

static int do_set_memory(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                         uint64_t kb, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_set_memory, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->kb = kb;
    return 0;
}

static int do_set_sched(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                        uint32_t weight, uint32_t cap, hv_done *done, void *arg)
{
    struct backend_op *op;
    if (weight < 1 || weight > 65535)
        return VI_EINVAL;
    op = guest_op(h, backend_step_set_sched, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->weight = weight;
    op->cap = cap;
    return 0;
}

static int do_set_dom0_weight(struct hypervisor *h, uint32_t weight, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_dom0_weight, 0, NULL, done, arg);
    if (!op)
        return VI_EFULL;
    op->weight = weight;
    return 0;
}

static int do_change(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     enum hv_setting what, uint64_t value, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_change, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->setting = what;
    op->value = value;
    return 0;
}

static int suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                   bool to_file, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_suspend, domid, uuid, done, arg);
    if (!op) {
        close(fd);
        return VI_EFULL;
    }
    op->fd = fd;
    op->to_file = to_file;
    return 0;
}

static int do_suspend(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, int fd,
                      hv_done *done, void *arg)
{
    return suspend(h, domid, uuid, fd, false, done, arg);
}

static int do_suspend_to_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                              int fd, hv_done *done, void *arg)
{
    return suspend(h, domid, uuid, fd, true, done, arg);
}

static int do_steer(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                    enum hv_step step, uint32_t cap, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_steer, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->round_step = step;
    op->cap = cap;
    return 0;
}

static int do_restore(struct hypervisor *h, const struct hv_description *d, int fd,
                      hv_restore_done *done, void *arg)
{
    return described_op(h, backend_step_restore, d, fd, VI_EINVAL,
                        HV_REPLY(RESTORE, restore, done, arg));
}

static int do_create(struct hypervisor *h, const struct hv_description *d, hv_restore_done *done,
                     void *arg)
{
    return described_op(h, backend_step_create, d, -1, VI_EINVAL,
                        HV_REPLY(RESTORE, restore, done, arg));
}

static int do_image(struct hypervisor *h, const char *name, hv_image_done *done, void *arg)
{
    struct backend_op *op;
    if (strlen(name) >= sizeof op->name)
        return VI_EINVAL;
    op = backend_request(h, backend_step_image, 0, NULL, HV_REPLY(IMAGE, image, done, arg));
    if (!op)
        return VI_EFULL;
    snprintf(op->name, sizeof op->name, "%s", name);
    return 0;
}

static int do_attach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, const char *vdev, hv_done *done, void *arg)
{
    struct backend_op *op;
    size_t n = strlen(vdev);
    if (n == 0 || n >= sizeof op->moving[0].vdev ||
        strspn(vdev, "abcdefghijklmnopqrstuvwxyz0123456789") != n)
        return VI_EINVAL;
    op = guest_op(h, backend_step_attach, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->disk_id = *disk;
    snprintf(op->name, sizeof op->name, "%s", vdev);
    return 0;
}

static int do_detach(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                     const struct vi_id *disk, hv_done *done, void *arg)
{
    struct backend_op *op = guest_op(h, backend_step_detach, domid, uuid, done, arg);
    if (!op)
        return VI_EFULL;
    op->disk_id = *disk;
    return 0;
}

#define GUEST_OPERATION(name)                                                                      \
    static int do_##name(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,           \
                         hv_done *done, void *arg)                                                 \
    {                                                                                              \
        return guest_op(h, backend_step_##name, domid, uuid, done, arg) ? 0 : VI_EFULL;            \
    }
GUEST_OPERATION(unpause)
GUEST_OPERATION(pause)
GUEST_OPERATION(resume)
GUEST_OPERATION(destroy)
GUEST_OPERATION(shutdown)
GUEST_OPERATION(ask_reboot)
GUEST_OPERATION(flush)

static const struct hypervisor_ops libxl_ops = {
    .host = do_host,
    .list = do_list,
    .describe = do_describe,
    .can_receive = do_can_receive,
    .set_memory = do_set_memory,
    .set_sched = do_set_sched,
    .set_dom0_weight = do_set_dom0_weight,
    .change = do_change,
    .suspend = do_suspend,
    .steer = do_steer,
    .restore = do_restore,
    .unpause = do_unpause,
    .pause = do_pause,
    .resume = do_resume,
    .destroy = do_destroy,
    .create = do_create,
    .can_create = do_can_create,
    .shutdown = do_shutdown,
    .reboot = do_ask_reboot,
    .image = do_image,
    .file = backend_file,
    .view = backend_view,
    .attach = do_attach,
    .detach = do_detach,
    .rename = backend_rename,
    .suspend_to_file = do_suspend_to_file,
    .flush = do_flush,
    .peer = backend_offers_peer,
    .close = backend_close,
};

/* ---- opening */

static int copy_config(struct backend *lx, const struct hypervisor_libxl_config *cfg)
{
    const struct passwd *pw = cfg->user ? getpwnam(cfg->user) : NULL;
    const char *folders[ALLOWED_MAX];

    if (!pw)
        pw = getpwnam("nobody");
    lx->uid = pw ? pw->pw_uid : NOBODY;
    lx->gid = pw ? pw->pw_gid : NOBODY;
    lx->self = strdup(cfg->self ? cfg->self : "/proc/self/exe");
    lx->disks = cfg->disks;
    lx->allowed = *cfg->allowed;
    lx->images = images_new(folders, allowed_pointers(&lx->allowed.image_dirs, folders));
    if (cfg->state_folder && !(lx->state_folder = strdup(cfg->state_folder)))
        return VI_ENOMEM;
    if (cfg->outside_bridge && !(lx->outside = strdup(cfg->outside_bridge)))
        return VI_ENOMEM;
    if (lx->images)
        images_set_anchors(lx->images, lx->state_folder);
    return lx->self && lx->images ? 0 : VI_ENOMEM;
}

static bool hypervisor_there(void)
{
    return access("/dev/xen/privcmd", R_OK | W_OK) == 0 ||
           access("/proc/xen/privcmd", R_OK | W_OK) == 0;
}

/* New images have been hashed. This happens at the start, so that the first list knows them, and
 * when a guest has an image that came later. */
static void looked_through(struct backend_op *op)
{
    op->lx->looking = false;
    for (unsigned i = 0; i < op->lx->n_doms; i++)
        op->lx->doms[i].st.read_at = 0;
    backend_finish(op, 0, "%s", "");
}

static void look_through_work(struct backend_op *op)
{
    images_refresh(op->lx->images);
}

static void look_through(struct backend_op *op)
{
    backend_work(op, look_through_work, looked_through);
}

void backend_look_through(struct backend *lx)
{
    if (lx->looking || !backend_op_new(lx, look_through))
        return;
    lx->looking = true;
    lx->unread = false;
    lx->looked_at = vi_clock_boottime();
}

void hypervisor_libxl_allow(struct hypervisor *h, const struct allowed *allowed)
{
    struct backend *lx = (struct backend *)h;
    const char *folders[ALLOWED_MAX];

    lx->allowed = *allowed;
    images_set_folders(lx->images, folders, allowed_pointers(&allowed->image_dirs, folders));
    for (unsigned i = 0; i < lx->n_doms; i++)
        lx->doms[i].st.read_at = 0;
    backend_look_through(lx);
}

struct hypervisor *hypervisor_libxl_open(uv_loop_t *loop, const struct hypervisor_libxl_config *cfg,
                                         char *why, size_t why_size)
{
    struct backend *lx = calloc(1, sizeof *lx);

    snprintf(why, why_size, "out of memory");
    if (!lx)
        return NULL;
    lx->base.ops = &libxl_ops;
    lx->loop = loop;
    lx->queue_end = &lx->queue;
    uv_timer_init(loop, &lx->queue_timer);
    lx->queue_timer.data = lx;
    lx->handles++;
    if (copy_config(lx, cfg))
        goto fail;
    if (!hypervisor_there()) {
        snprintf(why, why_size,
                 "no Xen hypervisor: neither /dev/xen/privcmd nor /proc/xen/privcmd can be opened "
                 "(boot the host with Xen, or use hypervisor = \"simulated\")");
        goto fail;
    }
    signal(SIGPIPE, SIG_IGN);
    backend_boot_restrict();
    backend_rounds_open(lx);
    backend_logger_init(lx);
    lx->xs = xs_open(0);
    if (!lx->xs) {
        snprintf(why, why_size,
                 "no Xen hypervisor: xenstored does not answer (is it running? or "
                 "use hypervisor = \"simulated\")");
        goto fail;
    }
    if (libxl_ctx_alloc(&lx->ctx, LIBXL_VERSION, 0, &lx->logger) || backend_host_facts(lx)) {
        snprintf(why, why_size,
                 "no Xen hypervisor: libxl can't talk to it (is this dom0? or use "
                 "hypervisor = \"simulated\")");
        goto fail;
    }
    if (backend_loop_open(lx) || backend_events_open(lx)) {
        snprintf(why, why_size, "can't receive libxl's events; the log has its reason");
        goto fail;
    }
    if (!(lx->aliases = aliases_watch_start())) {
        snprintf(why, why_size, "the guests' disks can't be watched in xenstore");
        goto fail;
    }
    if (!(lx->pulses = pulses_new()) || pulses_start(lx->pulses)) {
        snprintf(why, why_size, "the thread that keeps parked guests alive can't be started");
        goto fail;
    }
    lx->fence = cfg->fence;
    lx->swept_at = lx->anchors_swept_at = vi_clock_boottime();
    rebind_leftovers();
    (void)hypervisor_libxl_follow_rebinds(&lx->base);
    ring_unpause_leftovers();
    backend_unpark_leftovers(lx);
    backend_scan(lx, true);
    backend_offers_inherit(lx);
    backend_sampler_open(lx);
    backend_destroy_unfinished(lx);
    backend_taps_sweep(lx);
    backend_reboot_leftovers(lx);
    backend_look_through(lx);
    lx->looked_at -= BACKEND_LOOK_AGAIN; /* guests' own files are only known after the first list */
    return &lx->base;
fail:
    backend_close(&lx->base);
    return NULL;
}
