/* Carries out on_poweroff, on_reboot, on_crash, on_watchdog and on_soft_reset. The monitor process
 * of `xl create` does this for its guests. The agent does it for guests that have no monitor: those
 * that Violin made or received here, and those that were resumed after a suspend, which ends the
 * monitor.
 *
 * To start a guest again, its configuration is kept in memory and, if there is a state folder, in a
 * file. The domain is destroyed, made again with the same configuration and UUID, marked `owned`
 * and unpaused. Then the file is removed.
 *
 * Memory: the guest gets what it was configured with, and not what its balloon had left
 * (guest_memory.h). If the host has too little, it waits for 14 s and then starts the guest with
 * what there is. If the guest crashes soon after that, or soon after it was made, and before its
 * first report, it is started once more with its maximum, even if `on_crash` is `destroy`.
 *
 * Failures: if the domain can't be made, this is tried again at growing intervals, since the old
 * domain's memory may still be being scrubbed. If the agent dies in between, the next one finds the
 * file and continues. A file from an earlier boot of the host is removed, because the guest ended
 * with that boot. Disks that migrate are kept by their ids (kept_disks.h), because another disk may
 * be at the same path later. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/folder.h"
#include "xen/libxl/internal.h"

#define ATTEMPTS 12 /* attempts that libxl refuses before the guest is given up */
/* after this many refusals the guest gets only the memory that it had last */
#define REFUSED 3
/* attempts, 14 s in all, that wait until the host has all of the guest's memory */
#define PATIENCE    3
#define WAIT_FIRST  (2 * VI_SEC) /* between two attempts */
#define WAIT_MOST   VI_MIN
#define CONFIG_MAX  (1 << 20)
#define FILE_PREFIX "reboot-"

static void create(struct backend_op *op);

static bool boot_text(char out[40])
{
    return file_read_line("/proc/sys/kernel/random/boot_id", out, 40);
}

static bool kept_path(const struct backend *lx, const struct vi_id *uuid, char *out, size_t cap)
{
    char boot[40];
    if (!lx->state_folder || !boot_text(boot))
        return false;
    return snprintf(out, cap, "%s/" FILE_PREFIX "%s.%s", lx->state_folder, UUID_TEXT_OF(uuid),
                    boot) < (int)cap;
}

/* Writes and syncs the file before the guest is destroyed. If this fails, the reboot goes on
 * without it. */
static void keep(struct backend_op *op)
{
    char path[512];
    char *json = libxl_domain_config_to_json(op->lx->ctx, &op->config);
    size_t len = json ? strlen(json) : 0;
    char *text = json ? malloc(KEPT_DISKS_MAX + len) : NULL;
    int n = text ? kept_disks_encode(op->moving, op->n_moving, text) : -1;

    if (n >= 0 && kept_path(op->lx, &op->uuid, path, sizeof path)) {
        memcpy(text + n, json, len);
        if (file_replace(path, text, (size_t)n + len, FILE_DURABLE))
            vi_log(VI_LOG_WARN, "xen",
                   "%s: %s; if the root process crashes during this reboot, the guest is lost",
                   path, strerror(errno));
    }
    free(text);
    free(json);
}

void backend_reboot_forget(struct backend_op *op)
{
    char path[512];
    if (kept_path(op->lx, &op->uuid, path, sizeof path))
        unlink(path);
}

static void created(struct backend_op *op);

static void destroy(struct backend_op *op);

static void give_up(struct backend_op *op)
{
    vi_log(VI_LOG_INFO, "xen", "%s isn't started again: it was ended, or is another host's",
           op->config.c_info.name);
    backend_reboot_forget(op);
    op->restart = false;
    if (backend_lookup(op->lx, op->domid, &op->uuid, NULL) == 0)
        destroy(op);
    else
        backend_finish(op, VI_ECANCELED, "given up");
}

static void running_again(struct backend_op *op)
{
    if (op->given_up) {
        give_up(op);
        return;
    }
    if (op->rc)
        vi_log(VI_LOG_ERROR, "xen", "%s was created but not unpaused (libxl error %d)",
               op->config.c_info.name, op->rc);
    else
        vi_log(VI_LOG_INFO, "xen", "%s has rebooted as domain %u", op->config.c_info.name,
               op->domid);
    backend_reboot_forget(op);
    backend_scan(op->lx, false);
    backend_finish(op, 0, "%s", "");
}

static void later(struct backend_op *op);

static void unpause(struct backend_op *op)
{
    backend_unpause_then(op, running_again);
}

static void let_run(struct backend_op *op)
{
    struct backend *lx = op->lx;

    if (backend_mark_set(lx, op->domid, BACKEND_MARK_OWNED))
        vi_log(VI_LOG_WARN, "xen", "domain %u can't be marked as Violin's in xenstore", op->domid);
    backend_obey_cpumask(op);
    backend_dm_started(op);
    unpause(op);
}

static void created(struct backend_op *op)
{
    if (op->rc == 0) {
        backend_memory_started(op->lx, op, op->start.boot_kb);
        backend_cpu_level(op);
        let_run(op);
        return;
    }
    if (++op->refused >= ATTEMPTS) {
        vi_log(
            VI_LOG_ERROR, "xen",
            "%s could not be started again, and stays down; start it with `xl create`. libxl: %s",
            op->config.c_info.name,
            backend_errors_first(&op->lx->errors, op->errors_mark, op->domid, op->rc,
                                 (char[ERROR_TEXT]){0}));
        backend_reboot_forget(op); /* the operator may start it on another host */
        backend_finish(op, VI_EIO, "canceled");
        return;
    }
    later(op);
}

static void later(struct backend_op *op)
{
    vi_time wait = vi_backoff(op->attempts, WAIT_FIRST, WAIT_MOST);

    op->attempts++;
    backend_queue_after(op, (uint64_t)(wait / VI_MSEC), create);
}

/* Sets the memory that the guest starts with. False: the host has too little now, so wait. */
static bool has_memory(struct backend_op *op)
{
    uint64_t free_kb = backend_free_kb(op->lx), more = backend_extra_kb(op->lx, &op->config) +
                                                       backend_memory_awaited(op->lx, op, true);
    uint64_t want = guest_start_wants(&op->start), kb;
    const char *name = op->config.c_info.name;

    free_kb = free_kb > more ? free_kb - more : 0;
    kb = guest_start_with(&op->start, free_kb, op->attempts < PATIENCE, op->refused >= REFUSED);
    if (!kb && op->attempts == 0)
        vi_log(VI_LOG_INFO, "xen",
               "%s waits for memory: it should start with %llu MiB, and the host has %llu MiB free",
               name, (unsigned long long)want / 1024, (unsigned long long)free_kb / 1024);
    else if (kb && kb < want)
        vi_log(VI_LOG_WARN, "xen",
               "%s is started with %llu MiB instead of %llu: the host has no more free", name,
               (unsigned long long)kb / 1024, (unsigned long long)want / 1024);
    if (kb)
        op->config.b_info.target_memkb = kb;
    return kb != 0;
}

/* An attempt that failed leaves the NUMA nodes that libxl chose, and that it needn't choose again.
 * xl can't set them. */
static void forget_nodes(libxl_domain_build_info *b)
{
    if (!b->nodemap.size)
        return;
    libxl_bitmap_dispose(&b->nodemap);
    libxl_defbool_unset(&b->numa_placement);
}

/* False: it is tried again later, as after a refusal by libxl. */
static bool has_anchors(struct backend_op *op)
{
    char why[160] = "out of memory";
    int err = backend_anchor(op, why, sizeof why);

    if (!err)
        return true;
    if (err != VI_EAGAIN || op->refused)
        vi_log(VI_LOG_WARN, "xen", "%s can't be started again: %s", op->config.c_info.name, why);
    op->rc = ERROR_FAIL;
    if (err == VI_EAGAIN)
        backend_anchor_copy_then(op, created);
    else
        created(op);
    return false;
}

static void create(struct backend_op *op)
{
    char why[160];
    int err;

    if (op->given_up) {
        give_up(op);
        return;
    }
    if (backend_build_waits(op, op->start.boot_kb, create))
        return;
    err = backend_disk_find_again(op, why, sizeof why);
    if (err == VI_EAGAIN) {
        vi_log(VI_LOG_WARN, "xen", "%s is started again later: %s", op->config.c_info.name, why);
        later(op);
        return;
    }
    if (err) {
        vi_log(VI_LOG_ERROR, "xen", "%s isn't started again: %s", op->config.c_info.name, why);
        if (err == VI_ESTATE || err == VI_ENOTFOUND)
            backend_reboot_forget(op);
        backend_finish(op, err, "%s", why);
        return;
    }
    if (!has_anchors(op))
        return;
    if (!has_memory(op)) {
        later(op);
        return;
    }
    forget_nodes(&op->config.b_info);
    op->config.c_info.domid = INVALID_DOMID_VALUE;
    backend_make_then(op, created);
}

static void destroyed(struct backend_op *op)
{
    if (op->rc) {
        vi_log(VI_LOG_ERROR, "xen", "domain %u could not be destroyed (libxl error %d)", op->domid,
               op->rc);
        backend_finish(op, VI_EIO, "not destroyed");
        return;
    }
    backend_scan(op->lx, false);
    if (!op->restart)
        backend_finish(op, 0, "%s", "");
    else
        create(op);
}

static void destroy(struct backend_op *op)
{
    if (!op->restart)
        backend_will_destroy(op);
    backend_started(op, libxl_domain_destroy(op->lx->ctx, op->domid, backend_how(op, destroyed)),
                    "destroying");
}

/* A guest whose soft reset has failed is started again. */
static void was_reset(struct backend_op *op)
{
    if (op->rc == 0)
        let_run(op);
    else if (backend_lookup(op->lx, op->domid, &op->uuid, NULL) == VI_ENOTFOUND)
        create(op);
    else
        destroy(op);
}

static bool astray(const char *path)
{
    return path && images_led_astray(path);
}

/* Such a guest isn't even destroyed. What protects root from a later link is has_anchors(). */
static bool images_astray(const libxl_domain_config *c)
{
    bool bad = astray(c->b_info.kernel) || astray(c->b_info.ramdisk);
    for (int i = 0; i < c->num_disks; i++)
        bad = bad || (!c->disks[i].readwrite && astray(c->disks[i].pdev_path));
    return bad;
}

static void begin(struct backend_op *op)
{
    /* Somebody may have dealt with the guest since the event. */
    if (backend_lookup(op->lx, op->domid, &op->uuid, NULL) || backend_busy(op->lx, op->domid, op)) {
        struct backend_dom *dom = backend_find(op->lx, op->domid);
        if (dom)
            dom->acted = false; /* the next scan looks again */
        backend_finish(op, 0, "%s", "");
        return;
    }
    if (op->restart && images_astray(&op->config)) {
        vi_log(VI_LOG_ERROR, "xen",
               "%s isn't started again: another user has replaced its images by links",
               op->config.c_info.name);
        backend_finish(op, VI_EAUTH, "its images were replaced by links");
        return;
    }
    op->exclusive = true;
    if (op->dumps) {
        op->dumps = false;
        backend_dump_then(op, begin);
        return;
    }
    if (op->restart) {
        op->config.b_info.target_memkb = guest_start_wants(&op->start);
        keep(op);
    }
    if (op->resets)
        backend_soft_reset_then(op, was_reset);
    else
        destroy(op);
}

static libxl_action_on_shutdown wanted(const libxl_domain_config *c, enum hv_reason reason)
{
    switch (reason) {
    case HV_REBOOT: return c->on_reboot;
    case HV_CRASH: return c->on_crash;
    case HV_WATCHDOG: return c->on_watchdog;
    default: return c->on_poweroff;
    }
}

void backend_act(struct backend *lx, struct backend_dom *dom)
{
    struct backend_op *op = backend_op_new(lx, begin);

    if (!op) {
        dom->acted = false; /* the next scan tries again */
        return;
    }
    op->domid = dom->domid;
    op->uuid = dom->uuid;
    libxl_domain_config_init(&op->config);
    op->config_set = true;
    if (backend_present(lx, dom->domid, &dom->uuid, &op->config)) {
        vi_log(VI_LOG_ERROR, "xen", "%s: %s, but libxl does not know its configuration", dom->name,
               hv_reason_name(dom->reason));
        backend_finish(op, VI_EIO, "libxl doesn't know its configuration");
        return;
    }
    if (backend_own_look(lx, dom)) {
        op->own_kb = dom->own.kb.own;
        op->config.b_info.sched_params.weight = (int)dom->own.weight.own;
    }
    backend_disk_remember(op);
    if (backend_dm_unchoose(lx, dom->domid, &op->config))
        backend_dm_restrict(op);
    bool kexec = backend_asks_soft_reset(lx->ctx, dom->domid);
    libxl_action_on_shutdown asked =
        kexec ? op->config.on_soft_reset : wanted(&op->config, dom->reason);
    enum hv_action action = backend_action(asked);
    op->dumps = asked == LIBXL_ACTION_ON_SHUTDOWN_COREDUMP_DESTROY ||
                asked == LIBXL_ACTION_ON_SHUTDOWN_COREDUMP_RESTART;
    op->resets = kexec && asked == LIBXL_ACTION_ON_SHUTDOWN_SOFT_RESET;
    backend_start_facts(lx, dom, &op->config, &op->start);
    if (op->start.died_young && action == HV_ACT_DESTROY && dom->reason != HV_REBOOT)
        action = HV_ACT_RESTART;
    vi_log(VI_LOG_INFO, "xen", "%s: %s, so it is %s", dom->name,
           kexec ? "kexec" : hv_reason_name(dom->reason),
           op->resets ? "reset if Xen can do that"
           : action == HV_ACT_RESTART && op->start.died_young
               ? "started once more, with its maximum memory"
           : action == HV_ACT_RESTART ? "started again"
           : action == HV_ACT_DESTROY ? "destroyed"
                                      : "kept as it is");
    op->restart = action == HV_ACT_RESTART;
    if (op->restart)
        backend_tell_of_lost_update(op);
    if (action == HV_ACT_PRESERVE)
        backend_finish(op, 0, "%s", "");
}

/* ---- after a restart of the agent */

/* Continues the reboot from its file. Ends the one that the first scan has queued, whose
 * configuration lacks the devices that were destroyed already. */
static void take_over(struct backend_op *op)
{
    struct backend_op *o, *next;

    for (o = op->lx->ops; o; o = next) {
        next = o->next;
        if (o != op && o->domid == op->domid && o->step == begin)
            backend_finish(o, 0, "%s", "");
    }
    backend_queue(op, begin);
}

/* A domain with the guest's UUID is there: the old one, or the new one. libxl pauses a domain
 * before it destroys anything of it. */
static void go_on_with(struct backend_op *op, const struct backend_dom *dom)
{
    bool owned = dom->mark == BACKEND_MARK_OWNED, paused = false, ran = true;
    libxl_dominfo info;

    op->domid = dom->domid;
    if (backend_lookup(op->lx, op->domid, &op->uuid, &info) == 0) {
        paused = info.paused;
        ran = info.cpu_time != 0;
        libxl_dominfo_dispose(&info);
    }
    if (owned && paused && !ran) {
        backend_queue(op, unpause);
    } else if ((paused && (!owned || dom->state == HV_SHUTDOWN)) ||
               (!owned && backend_asks_soft_reset(op->lx->ctx, dom->domid))) {
        take_over(op); /* it was only partly destroyed, made or reset */
    } else {
        backend_reboot_forget(op); /* it is untouched, or runs again already; the scan handles it */
        backend_finish(op, 0, "%s", "");
        return;
    }
    vi_log(VI_LOG_INFO, "xen", "%s: its reboot was interrupted, and continues now",
           op->config.c_info.name);
}

static void go_on(struct backend *lx, const char *path, const struct vi_id *uuid)
{
    char *text = file_load(path, CONFIG_MAX, &(size_t){0});
    const char *json;
    struct backend_op *op = text ? backend_op_new(lx, create) : NULL;
    struct backend_dom *half = NULL;

    for (unsigned i = 0; i < lx->n_doms; i++)
        if (vi_id_equal(&lx->doms[i].uuid, uuid))
            half = &lx->doms[i];
    if (!op)
        goto out;
    op->uuid = *uuid;
    op->restart = true;
    libxl_domain_config_init(&op->config);
    op->config_set = true;
    json = kept_disks_decode(op->moving, &op->n_moving, text);
    if (json && libxl_domain_config_from_json(lx->ctx, &op->config, json) == 0) {
        /* the configuration has the memory that the guest should get */
        uint64_t kb = op->config.b_info.target_memkb;
        struct guest_memory m = {.target_kb = kb};
        (void)backend_memory_kept(lx, uuid,
                                  /* without a note, Violin may have reduced it */
                                  &m);
        op->start = (struct start_memory){.boot_kb = m.boot_kb,
                                          .max_kb = op->config.b_info.max_memkb,
                                          .last_kb = m.target_kb < kb ? m.target_kb : kb,
                                          .reports = true};
    } else {
        json = NULL;
    }
    if (!json) {
        vi_log(VI_LOG_ERROR, "xen",
               "%s isn't a valid configuration, so its guest isn't started again", path);
        backend_finish(op, VI_EIO, "unreadable");
    } else if (half) {
        go_on_with(op, half);
    } else {
        vi_log(VI_LOG_INFO, "xen", "%s: its reboot was interrupted, and continues now",
               op->config.c_info.name);
    }
out:
    free(text);
}

void backend_reboot_leftovers(struct backend *lx)
{
    const size_t prefix = strlen(FILE_PREFIX), uuid_len = VI_UUID_TEXT - 1;
    char boot[40], text[VI_UUID_TEXT] = "";
    struct vi_id uuid;
    if (!lx->state_folder || !boot_text(boot))
        return;

    EACH_NAME (f, lx->state_folder) {
        if (strncmp(f.name, FILE_PREFIX, prefix) != 0 || strlen(f.name) < prefix + uuid_len + 1)
            continue;

        const char *path = PATH_OF("%s/%s", lx->state_folder, f.name);
        memcpy(text, f.name + prefix, uuid_len);
        if (strcmp(f.name + prefix + uuid_len + 1, boot) != 0 || vi_id_parse(&uuid, text))
            unlink(path);
        else
            go_on(lx, path, &uuid);
    }
}
