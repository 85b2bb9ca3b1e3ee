/* Migrates guests: describe, can_receive and suspend on one host, restore on the other.
 *
 * restore works in four steps:
 *   1. A worker thread hashes new images, and the configuration is built from the description.
 *   2. A child `violin stream-check` is started. The stream goes through it: descriptor → child →
 *      pipe → libxl.
 *   3. Once the stream has begun, libxl_domain_create_restore() makes the guest asynchronously,
 *      with the name X--incoming. Its devices are added meanwhile (early.c).
 *   4. When both have ended well, the domain is marked `incoming`, its balloon gets its target, and
 *      the callback gets the domain id.
 *
 * A failure in steps 1 and 2 leaves nothing. In step 3 a bad or broken stream ends the child. libxl
 * then sees the end of the pipe and removes what it has made. If libxl gives up first, the child is
 * killed. If libxl succeeded but the child didn't, the copy is destroyed. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/libxl/affinity.h"
#include "xen/libxl/early.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/parking.h"
#include "xen/stream/check.h"

#define HEAD_BYTES   24 /* libxl's header, and the record at which it starts its helper */
#define HEAD_LOOK_MS 50
#define GATE_PARTS                                                                                 \
    2 /* one of so many parts of the memory may arrive before the devices are there */
#define READS_MS 9000 /* a source waits for 10 s for the answer to its offer */

static void refresh_work(struct backend_op *op)
{
    images_refresh(op->lx->images);
    if (op->d)
        backend_anchor_prepare(op->lx, op->d);
}

void backend_refresh_then(struct backend_op *op, backend_step *then)
{
    backend_work(op, refresh_work, then);
}

/* ---- describe */

/* A destination that misses MEMORY gives the guest no more than target_kb. So target_kb must
 * cover what a shrinking guest still has. */
static void describe_memory(struct backend_op *op, uint64_t has_kb)
{
    const struct backend_dom *dom = backend_find(op->lx, op->domid);
    struct hv_description *d = op->d;

    if (dom)
        d->boot_kb = backend_memory_boot(op->lx, dom);
    if (d->boot_kb > d->max_kb)
        d->boot_kb = d->max_kb;
    if (has_kb > d->target_kb && !balloon_arrived(has_kb, d->target_kb)) {
        d->wanted_kb = d->target_kb;
        d->target_kb = has_kb < d->max_kb ? has_kb : d->max_kb;
    }
}

/* op->config has the guest's configuration. */
static void described(struct backend_op *op)
{
    struct backend *lx = op->lx;
    char why[160] = "";
    libxl_domain_sched_params s;
    libxl_dominfo info;
    int err = backend_lookup(lx, op->domid, &op->uuid, &info);

    if (err || op->rc) {
        if (!err)
            libxl_dominfo_dispose(&info);
        backend_finish(op, err ? err : VI_EIO, "%s",
                       err ? "no such guest"
                           : "libxl doesn't know its configuration; if it is an HVM guest, its "
                             "device model may hang");
        return;
    }
    uint64_t has_kb = info.current_memkb;
    libxl_dominfo_dispose(&info);
    op->d = calloc(1, sizeof *op->d);
    if (!op->d) {
        backend_finish(op, VI_ENOMEM, "out of memory");
        return;
    }
    err = backend_describe_config(lx, op->domid, &op->config, op->d, why, sizeof why);
    libxl_domain_sched_params_init(&s);
    if (!err && backend_sched_get(lx, op->domid, &s) == 0) {
        struct backend_dom *dom = backend_find(lx, op->domid);
        if (dom && backend_own_look(lx, dom))
            op->d->weight = (uint32_t)dom->own.weight.own;
        if (s.cap > 0 && (uint32_t)s.cap <= 100 * op->d->vcpus)
            op->d->cap = (uint32_t)s.cap;
    }
    if (!err) {
        describe_memory(op, has_kb);
        backend_disk_keep(lx, op->d);
    }
    libxl_domain_sched_params_dispose(&s);
    if (err)
        backend_finish(op, err, "%s", why);
    else
        backend_shared_describe(op);
}

/* libxl asks the device model for this, which must say how many CPUs it has. */
static void describe_now(struct backend_op *op)
{
    int err = backend_lookup(op->lx, op->domid, &op->uuid, NULL);

    if (err) {
        backend_finish(op, err, "no such guest");
        return;
    }
    libxl_domain_config_init(&op->config);
    op->config_set = true;
    backend_started(op,
                    libxl_retrieve_domain_configuration(op->lx->ctx, op->domid, &op->config,
                                                        backend_how(op, described)),
                    "reading its configuration");
}

void backend_step_describe(struct backend_op *op)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);

    if (dom) {
        (void)backend_static_of(op->lx, dom); /* so that its files are hashed, too */
        dom->scanning.promised = dom->scanning.why_not == HV_LIVE;
    }
    backend_refresh_then(op, describe_now);
}

/* ---- can_receive */

static bool mac_in_use(struct backend *lx, const uint8_t mac[6])
{
    for (unsigned i = 0; i < lx->n_doms; i++) {
        const struct backend_static *st = backend_static_of(lx, &lx->doms[i]);
        for (unsigned j = 0; j < st->n_vifs; j++)
            if (memcmp(st->vifs[j].mac, mac, 6) == 0)
                return true;
    }
    return false;
}

int backend_receivable(struct backend_op *op, enum backend_purpose purpose, char *why, size_t cap)
{
    bool comes = purpose != BACKEND_CREATE;
    struct backend *lx = op->lx;
    const struct hv_description *d = op->d;

    backend_scan(lx, false);
    for (unsigned i = 0; i < lx->n_doms; i++)
        if (vi_id_equal(&lx->doms[i].uuid, &d->uuid)) {
            snprintf(why, cap, "a guest with this UUID is here already, as %s", lx->doms[i].name);
            backend_destroy_unfinished(lx); /* it may be one that an earlier try left */
            return VI_EEXIST;
        }
    for (unsigned i = 0; i < d->n_vifs; i++)
        if (mac_in_use(lx, d->vifs[i].mac))
            return vi_fail(VI_EEXIST, why, cap, "another guest here has the same MAC address");
    for (unsigned i = 0; comes && !d->kept && i < d->n_vifs; i++)
        if (vi_id_is_zero(&d->vifs[i].environment))
            return vi_fail(VI_EUNSUPPORTED, why, cap,
                           "it has a network interface outside its environment, and such a guest "
                           "can't migrate");
    if (comes && !backend_cpu_suits(lx, d->cpu_features))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "the CPUs of the two hosts offer guests different features");
    if (d->type != HV_PV && !lx->hvm)
        return vi_fail(
            VI_EUNSUPPORTED, why, cap,
            "this host can't run %s guests: its CPU has no hardware virtualisation, or the "
            "firmware has switched it off",
            hv_type_name(d->type));
    libxl_domain_config_init(&op->config);
    op->config_set = true;
    return backend_build_config(op, purpose, why, cap);
}

static void can_receive_now(struct backend_op *op)
{
    char why[160] = "";

    if (backend_shared_waits(op, SHARED_PROVE, can_receive_now))
        return;
    int err = backend_receivable(op, BACKEND_ASK_RECEIVE, why, sizeof why);
    backend_finish(op, err, "%s", why);
}

/* Hashing large images takes minutes. The answer is given now, and the operation ends later. */
static void still_reads(uv_timer_t *t)
{
    struct backend_op *op = t->data;

    if (!op->working || !op->callback)
        return;
    op->callback = false;
    op->cb.done(op->cb.arg, VI_EAGAIN,
                op->shared ? "it still waits for the guest's shared storage; try again soon"
                           : "it still reads the files in its image-dirs; try again soon");
}

void backend_step_can_receive(struct backend_op *op)
{
    backend_timer(op, still_reads, READS_MS, 0);
    backend_refresh_then(op, can_receive_now);
}

/* ---- suspend */

static void suspended(struct backend_op *op)
{
    libxl_dominfo info;
    enum hv_guest_state state = HV_RUNNING;
    enum hv_reason reason;
    int rc = op->rc, err;
    bool same = true;
    const char *why;

    op->scan.cut = backend_nobody_reads(op->fd);
    file_close_once(&op->fd);
    err = backend_lookup(op->lx, op->domid, &op->uuid, &info);
    if (!err) {
        backend_state(&info, &state, &reason);
        same = op->to_file || backend_rested(op, info.current_memkb);
        libxl_dominfo_dispose(&info);
    }
    if (err)
        backend_finish(op, err, "the guest disappeared while it was sent");
    else if (rc && op->late) /* this comes first: nobody else would let the guest go on */
        backend_late_wait(op);
    else if (!same)
        backend_finish(
            op, VI_EAGAIN,
            "its memory was changed while it was copied (is it still starting, or was it `xl "
            "mem-set`?), so the copy isn't whole");
    else if (!backend_shared_fine(op))
        (void)backend_shared_failed(op);
    else if (rc == 0 && state == HV_SUSPENDED)
        backend_finish(op, 0, "%s", "");
    else if (rc == 0)
        backend_finish(op, VI_ESTATE, "the guest was sent, but somebody started it again here");
    else if ((why = backend_scanning_failure(op)))
        backend_finish(op, VI_EAGAIN, "%s; for an hour, it is suspended for the whole copy instead",
                       why);
    /* libxl returns this for every failure before the guest has answered */
    else if (rc == ERROR_GUEST_TIMEDOUT)
        backend_finish(
            op, VI_ETIMEDOUT,
            "sending failed, or the guest did not suspend when asked; the log has libxl's reason");
    else
        backend_finish(op, VI_EIO, "sending failed (libxl error %d); the guest is %s", rc,
                       hv_state_name(state));
}

static void sent(struct backend_op *op)
{
    backend_rounds_end(op);
    backend_scanning_end(op);
    backend_downtime_begins(op->lx);
    backend_shared_leave_then(op, suspended);
}

static void blocking(int fd)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags >= 0 && flags & O_NONBLOCK)
        fcntl(fd, F_SETFL, flags & ~O_NONBLOCK);
}

static void send_now(struct backend_op *op)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);
    bool scans = dom && backend_needs_scanning(op->lx, backend_static_of(op->lx, dom)->type);

    if (scans && !backend_scanning_begin(op, dom))
        return;
    blocking(op->fd);
    if (!scans || op->scan.wanted)
        backend_rounds_begin(op);
    /* Without rounds, nobody tells when it must suspend. And if libxenguest finds a PV guest paused
     * at the start, it takes a page table that changes later for damaged. */
    if (!op->rounds || (dom && backend_static_of(op->lx, dom)->type == HV_PV))
        backend_wake(op);

    bool pauses = scans && !op->scan.wanted;
    backend_started(op,
                    libxl_domain_suspend(op->lx->ctx, op->domid, op->fd,
                                         pauses ? 0 : LIBXL_SUSPEND_LIVE, backend_how(op, sent)),
                    "sending");
}

/* The guest stands still before its first page is read, so its balloon may do what it likes. */
static void send_to_file(struct backend_op *op)
{
    op->vmcoreinfo = backend_report_vmcoreinfo(op->lx, op->domid);
    blocking(op->fd);
    backend_wake(op);
    backend_started(op,
                    libxl_domain_suspend(op->lx->ctx, op->domid, op->fd, 0, backend_how(op, sent)),
                    "saving");
}

void backend_step_suspend(struct backend_op *op)
{
    struct backend *lx = op->lx;
    libxl_dominfo info;
    enum hv_guest_state state;
    enum hv_reason reason;
    int err = backend_lookup(lx, op->domid, &op->uuid, &info);

    if (err) {
        backend_finish(op, err, "no such guest");
        return;
    }
    backend_state(&info, &state, &reason);
    libxl_dominfo_dispose(&info);
    if (state != HV_RUNNING) {
        backend_finish(op, VI_ESTATE, "the guest is %s", hv_state_name(state));
        return;
    }
    if (backend_busy(lx, op->domid, op)) {
        backend_finish(op, VI_ESTATE, "another operation on this guest is running; try again");
        return;
    }
    if (!backend_shared_may_leave(op))
        return;
    op->exclusive = true;
    backend_offer_sending(lx, op->domid, true);
    if (op->to_file)
        send_to_file(op);
    else
        backend_rest_then(op, send_now);
}

/* ---- restore */

static void restore_failed(struct backend_op *op)
{
    int status = (int)op->child_status;

    backend_taps_sweep(op->lx);
    if (backend_shared_failed(op))
        return;
    if (backend_early_failure(op))
        backend_finish(
            op, VI_EIO,
            "a %s could not be added at the destination: see /var/log/xen/xen-hotplug.log there",
            backend_early_failure(op));
    else if (status > STREAM_CHECK_EXIT && status < STREAM_CHECK_EXIT + STREAM_REASONS)
        backend_finish(
            op, VI_EPROTO, "the stream was refused: %s",
            stream_check_reason_name((enum stream_check_reason)(status - STREAM_CHECK_EXIT)));
    else if (status == STREAM_CHECK_CUT)
        backend_finish(op, VI_EIO, "the stream ended too early");
    else if (op->rc)
        backend_finish(op, VI_EIO, "libxl could not restore it: %s",
                       backend_errors_first(&op->lx->errors, op->errors_mark, op->domid, op->rc,
                                            (char[ERROR_TEXT]){0}));
    else if (status == 0 && op->child_signal == 0)
        backend_finish(op, VI_EIO,
                       "it was copied, but xenstore or /var/lib/xen here could not be written");
    else
        backend_finish(op, VI_EIO, "the stream checker died (status %d, signal %d)", status,
                       op->child_signal);
}

/* The guest is complete and paused. Gives its balloon the target that it will have here. */
static int take_memory(struct backend_op *op)
{
    struct backend *lx = op->lx;
    const struct hv_description *d = op->d;
    uint64_t target = d->wanted_kb ? d->wanted_kb : d->target_kb;
    libxl_dominfo info;

    if (libxl_set_memory_target(lx->ctx, op->domid, (int64_t)target, 0, 1) ||
        backend_lookup(lx, op->domid, &op->uuid, &info))
        return VI_EIO;
    op->kb = info.current_memkb;
    libxl_dominfo_dispose(&info);
    backend_memory_keep(lx, &op->uuid, op->domid, d->boot_kb);
    backend_own_built(op, hv_description_own_kb(d));
    return 0;
}

/* Runs when libxl has ended, when the child has, and when the early devices are there. */
static void restore_ended(struct backend_op *op)
{
    struct backend *lx = op->lx;

    if (backend_early_continue(op) || op->ao)
        return;
    file_close_once(&op->pipe);
    if (op->child_running) {
        if (op->rc)
            uv_process_kill(&op->child, SIGKILL);
        return;
    }
    bool whole =
        op->rc == 0 && op->child_status == 0 && op->child_signal == 0 && !backend_early_failure(op);
    if (whole && backend_shared_arrives(op, restore_ended))
        return;
    if (whole && backend_shared_fine(op) && take_memory(op) == 0 && backend_early_finish(op) &&
        backend_mark_set(lx, op->domid, BACKEND_MARK_INCOMING) == 0) {
        backend_obey_cpumask(op);
        backend_dm_started(op);
        backend_finish(op, 0, "%s", "");
        return;
    }
    if (backend_lookup(lx, op->domid, &op->uuid, NULL) == 0 &&
        libxl_domain_destroy(lx->ctx, op->domid, backend_how(op, restore_failed)) == 0)
        return;
    op->ao = false;
    restore_failed(op);
}

static void child_ended(uv_process_t *child, int64_t status, int signal)
{
    struct backend_op *op = child->data;

    op->child_running = false;
    op->child_status = status;
    op->child_signal = signal;
    backend_queue(op, restore_ended);
}

static int start_checker(struct backend_op *op)
{
    struct backend *lx = op->lx;
    int ends[2], err;
    char gate_at[24];
    char *args[] = {lx->self, "stream-check", op->shared ? STREAM_CHECK_HOLD : "-", gate_at, NULL};
    uv_stdio_container_t stdio[] = {
        {.flags = UV_INHERIT_FD, .data.fd = op->fd},
        {.flags = UV_INHERIT_FD},
        {.flags = UV_INHERIT_FD, .data.fd = 2},
        [STREAM_CHECK_GATE] = {.flags = UV_INHERIT_FD},
    };
    uv_process_options_t o = {
        .exit_cb = child_ended, .file = lx->self, .args = args, .stdio = stdio, .stdio_count = 4};

    if (pipe2(ends, O_CLOEXEC) < 0)
        return VI_EIO;
    op->pipe = ends[0];
    /* With the default size, the child and libxl would wake each other four times for a chunk. */
    (void)fcntl(op->pipe, F_SETPIPE_SZ, STREAM_CHECK_CHUNK);

    int gate = backend_early_choose(op, ends[1]);
    if (gate < 0) {
        close(ends[1]);
        return VI_EIO;
    }

    snprintf(gate_at, sizeof gate_at, "%" PRIu64, op->d->target_kb * 1024 / GATE_PARTS);
    stdio[1].data.fd = ends[1];
    stdio[STREAM_CHECK_GATE].data.fd = gate;
    blocking(op->fd);
    op->child.data = op;
    op->child_open = true; /* uv_spawn() opens the handle even if it fails */
    err = uv_spawn(lx->loop, &op->child, &o);
    close(ends[1]);
    close(gate);
    file_close_once(&op->fd);
    op->child_running = err == 0;
    return err ? VI_EIO : 0;
}

static void read_stream(struct backend_op *op)
{
    struct backend *lx = op->lx;
    libxl_domain_restore_params params;
    int rc;

    libxl_domain_restore_params_init(&params);
    params.stream_version = 2;
    backend_choose_nodes(op);
    backend_will_build(op);
    op->errors_mark = backend_errors_mark(&lx->errors);
    rc = libxl_domain_create_restore(lx->ctx, &op->config, &op->domid, op->pipe, -1, &params,
                                     backend_how(op, restore_ended), NULL);
    libxl_domain_restore_params_dispose(&params);
    uint32_t domid = backend_is_building(op);
    if (rc) {
        op->ao = false;
        op->rc = rc;
    }
    backend_early_add(op, op->ao ? domid : INVALID_DOMID_VALUE, restore_ended);
}

/* libxl crashes if a stream ends before it has started its helper, as when the source gives up
 * while the balloon comes to rest. So it gets the pipe only when the stream's head is in it. */
static void look_for_head(uv_timer_t *t)
{
    struct backend_op *op = t->data;
    int bytes = 0;

    if (!op->child_running || ioctl(op->pipe, FIONREAD, &bytes) < 0 || bytes < HEAD_BYTES)
        return;
    uv_timer_stop(t);
    backend_queue(op, read_stream);
}

static void restore_now(struct backend_op *op)
{
    struct backend *lx = op->lx;
    char why[160] = "";

    if (backend_shared_waits(op, SHARED_ARRIVE, restore_now))
        return;
    int err = backend_receivable(op, BACKEND_RECEIVE, why, sizeof why);
    if (!err)
        err = backend_has_room(op, why, sizeof why);
    if (!err && (err = start_checker(op)))
        snprintf(why, sizeof why, "%s stream-check could not be started", lx->self);
    if (err) {
        backend_finish(op, err, "%s", why);
        return;
    }
    op->uuid = op->d->uuid;
    /* the guest may have grown since it was described */
    if (op->d->wanted_kb > op->config.b_info.target_memkb)
        op->config.b_info.target_memkb = op->d->wanted_kb;
    backend_timer(op, look_for_head, 0, HEAD_LOOK_MS);
}

void backend_step_restore(struct backend_op *op)
{
    backend_refresh_then(op, restore_now);
}
