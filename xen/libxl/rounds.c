/* Lets the peer steer the rounds of a live migration, by a hook in libxl's save helper (hook/).
 *
 *   1. Before libxl starts its helper, a socket listens in the agent's folder.
 *   2. As long as one listens, libxl's children are forked with the hook in LD_PRELOAD. libxl
 *      doesn't tell which child is the helper, and the hook does nothing in the others.
 *   3. The hook connects, and reports the end of each round. The peer gets HV_EV_ROUND, and its
 *      order goes back to the hook.
 *   4. Where Xen can't count the changed pages, HV_STEP_COUNT has the hook scan for them.
 *
 * If the hook is missing or never connects, Xen makes its own five rounds. If the agent or the
 * stream ends while the hook waits, the copy fails, and the guest runs on. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/libxl/early.h"
#include "xen/libxl/hook/rounds.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/parking.h"

/* libxenguest looks at the guest right after the hook has connected. */
#define SAVE_BEGINS_WITHIN (3 * VI_SEC)

#define SOCKETS "/rounds-"
#define PAGE_KB 4

/* One socket of a suspend: first the one that listens, and then the hook's. */
struct backend_rounds {
    uv_poll_t poll;
    struct backend_op *op;
    int fd;
    bool connected;
    bool waits; /* the hook does, for an order */
    struct sockaddr_un address;
};

/* ---- the hook's file ---- */

/* It is installed with the program, or is beside it where that was built. */
void backend_rounds_open(struct backend *lx)
{
    static const char *const places[] = {"../lib/violin/", "", "../"};
    char folder[PATH_MAX] = "", path[PATH_MAX + 32], *name;

    if (readlink("/proc/self/exe", folder, sizeof folder - 1) < 0 || !(name = strrchr(folder, '/')))
        return;
    name[1] = '\0';

    for (unsigned i = 0; i < ARRAY_SIZE(places) && !lx->hook; i++) {
        snprintf(path, sizeof path, "%s%s" HOOK_FILE, folder, places[i]);
        if (access(path, R_OK) == 0 && !strpbrk(path, " :")) /* these divide LD_PRELOAD */
            lx->hook = strdup(path);
    }
    if (!lx->hook)
        vi_log(VI_LOG_WARN, "xen",
               "%s%s" HOOK_FILE " is missing, so Xen suspends a migrating guest after five rounds, "
               "however much is left, and arriving guests get no superpages: install Violin again",
               folder, places[0]);
}

/* libxl is restoring a guest that can have superpages (hook/superpages.c). */
static bool restores_superpages(const struct backend_op *op)
{
    return op->pipe >= 0 && op->ao && op->d && op->d->type != HV_PV;
}

/* Lets the hook leave out the free memory of the guests that are being saved (hook/unused.c). */
static void name_vmcoreinfos(const struct backend *lx)
{
    char frames[1024] = "", word[48];

    for (const struct backend_op *op = lx->ops; op; op = op->next) {
        snprintf(word, sizeof word, " %u=%" PRIu64, op->domid, op->vmcoreinfo);
        if (op->vmcoreinfo && op->ao && strlen(frames) + strlen(word) < sizeof frames)
            vi_text_add(frames, sizeof frames, "%s", word);
    }
    if (lx->hook && frames[0]) {
        setenv(HOOK_VMCOREINFO, frames, 1);
        setenv("LD_PRELOAD", lx->hook, 1);
    }
}

pid_t backend_rounds_fork(void *backend)
{
    const struct backend *lx = backend;
    pid_t pid = fork();

    if (pid == 0)
        name_vmcoreinfos(lx);
    for (const struct backend_op *op = lx->ops; pid == 0 && op; op = op->next)
        if (op->rounds && !op->rounds->connected) {
            char sockets[sizeof op->rounds->address.sun_path];

            snprintf(sockets, sizeof sockets, "%s" SOCKETS, lx->state_folder);
            setenv(HOOK_VARIABLE, sockets, 1);
            setenv("LD_PRELOAD", lx->hook, 1);
        } else if (lx->hook && restores_superpages(op)) {
            setenv("LD_PRELOAD", lx->hook, 1);
        }
    return pid;
}

/* ---- the sockets ---- */

static void on_closed(uv_handle_t *h)
{
    struct backend_rounds *r = h->data;

    close(r->fd);
    free(r);
}

static void close_socket(struct backend_op *op)
{
    struct backend_rounds *r = op->rounds;

    if (!r)
        return;
    if (!r->connected)
        unlink(r->address.sun_path);
    op->rounds = NULL;
    uv_close((uv_handle_t *)&r->poll, on_closed);
}

/* Makes fd the operation's socket. False: that has failed, and fd is closed. */
static bool watch(struct backend_op *op, int fd, uv_poll_cb readable)
{
    struct backend_rounds *r = fd < 0 ? NULL : calloc(1, sizeof *r);

    if (!r || uv_poll_init(op->lx->loop, &r->poll, fd)) {
        free(r);
        file_close_once(&fd);
        return false;
    }

    r->poll.data = r;
    r->op = op;
    r->fd = fd;
    op->rounds = r;
    uv_poll_start(&r->poll, UV_READABLE, readable);
    return true;
}

/* Xen counts the changed pages without forgetting them. If it can't, the copy can't go on either.
 */
static void tell_round(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct hv_event ev = {.kind = HV_EV_ROUND, .domid = op->domid, .uuid = op->uuid};
    xc_shadow_op_stats_t stats = {0};

    if (!op->scan.pages &&
        xc_logdirty_control(lx->xc, op->domid, XEN_DOMCTL_SHADOW_OP_PEEK, NULL, 0, 0, &stats) < 0) {
        vi_log(VI_LOG_ERROR, "xen", "domain %u: its changed pages can't be counted: %s", op->domid,
               strerror(errno));
        close_socket(op);
        return;
    }

    ev.changed_kb = (uint64_t)stats.dirty_count * PAGE_KB;
    if (op->scan.pages) {
        ev.changed_kb = op->scan.took_us ? op->scan.changed_kb : op->kb;
        ev.tables_kb = op->scan.tables_kb;
        ev.scan_us = op->scan.took_us ? op->scan.took_us : 1;
    }
    if (lx->base.on_event && !lx->closing)
        lx->base.on_event(lx->base.event_arg, &ev);
}

static void answer(struct backend_op *op, char word)
{
    op->rounds->waits = false;
    if (send(op->rounds->fd, &word, 1, MSG_NOSIGNAL) != 1)
        close_socket(op);
}

static void take_report(struct backend_op *op, const struct hook_report *report)
{
    if (report->word == HOOK_MAY_SCAN) {
        answer(op, backend_scanning_allows(op, report->pages) ? HOOK_GO_ON : HOOK_STOP);
    } else if (report->word == HOOK_SCANNED) {
        op->scan.changed_kb = report->pages * PAGE_KB;
        op->scan.tables_kb = report->tables * PAGE_KB;
        backend_scanning_measured(op, report->took_us);
        tell_round(op);
    } else {
        op->scan.failed = true;
        answer(op, HOOK_STOP);
    }
}

static void on_word(uv_poll_t *poll, int status, int events)
{
    struct backend_rounds *r = poll->data;
    struct hook_report report;
    ssize_t n = status < 0 ? 0 : read(r->fd, &report, sizeof report);
    (void)events;

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    r->waits = true;
    if (n == 1 && report.word == HOOK_ROUND_ENDED)
        tell_round(r->op);
    else if (n == sizeof report)
        take_report(r->op, &report);
    else
        close_socket(r->op);
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
    struct backend_rounds *r = poll->data;
    struct backend_op *op = r->op;
    int fd = accept4(r->fd, NULL, NULL, SOCK_CLOEXEC);
    (void)status;
    (void)events;

    close_socket(op);
    if (!watch(op, fd, on_word))
        return;

    op->scan.hooked = op->rounds->connected = true;
    if (op->wakes)
        backend_wake_only_for(op, SAVE_BEGINS_WITHIN);
}

void backend_rounds_begin(struct backend_op *op)
{
    struct backend *lx = op->lx;
    struct backend_dom *dom = backend_find(lx, op->domid);
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int fd;

    if (!dom || !dom->steered || !lx->hook || !lx->state_folder || !lx->xc)
        return;
    dom->steered = false;
    if ((size_t)snprintf(at.sun_path, sizeof at.sun_path, "%s" SOCKETS "%u", lx->state_folder,
                         op->domid) >= sizeof at.sun_path)
        return;

    unlink(at.sun_path);
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (bind(fd, (struct sockaddr *)&at, sizeof at) || listen(fd, 1)))
        file_close_once(&fd);
    if (watch(op, fd, on_connection))
        op->rounds->address = at;
    else
        vi_log(VI_LOG_WARN, "xen", "%s: %s; so Xen decides when domain %u is suspended",
               at.sun_path, strerror(errno), op->domid);
}

void backend_rounds_end(struct backend_op *op)
{
    struct backend_dom *dom = op->slows ? backend_find(op->lx, op->domid) : NULL;

    close_socket(op);
    op->slows = false;
    if (dom)
        backend_unslow(op->lx, dom);
}

/* ---- the peer's orders ---- */

static struct backend_op *waiting_copy(const struct backend_op *order)
{
    struct backend_op *op = order->lx->ops;

    while (op && !(op->rounds && op->rounds->waits && op->domid == order->domid))
        op = op->next;
    return op;
}

/* The guest gets its speed back before it is suspended, because it has to do that itself. */
static void release(struct backend_op *copy, struct backend_dom *dom, bool stops, uint32_t cap)
{
    if (stops)
        backend_wake(copy);
    copy->slows = !stops && cap;
    if (copy->slows)
        backend_slow(copy->lx, dom, cap);
    else
        backend_unslow(copy->lx, dom);
    if (stops)
        backend_downtime_begins(copy->lx);
    answer(copy, stops ? HOOK_STOP : HOOK_GO_ON);
}

void backend_step_steer(struct backend_op *op)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);
    struct backend_op *copy = waiting_copy(op);

    if (!dom || !vi_id_equal(&dom->uuid, &op->uuid)) {
        backend_finish(op, VI_ENOTFOUND, "no such guest");
        return;
    }
    if (!copy && op->round_step != HV_STEP_ASK) {
        backend_finish(op, VI_ESTATE, "no copy of the guest waits");
        return;
    }

    if (op->round_step == HV_STEP_ASK)
        dom->steered = true;
    else if (op->round_step == HV_STEP_COUNT && copy->scan.pages)
        answer(copy, HOOK_SCAN);
    else if (op->round_step == HV_STEP_COUNT)
        tell_round(copy);
    else
        release(copy, dom, op->round_step == HV_STEP_STOP, op->cap);
    backend_finish(op, 0, "%s", "");
}
