/* The operation `view`: finds a guest's terminal for xen/consoles.h, or its screen for vnc.c.
 *
 * xenconsoled keeps a console's output until somebody reads it. A device model drops that of a
 * serial port, so it is recorded for the guests that Violin has started or received. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "xen/consoles.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/vnc.h"

#define LOCK_PREFIX "/var/lock/xenconsole." /* as Debian builds xenconsole */
#define PTS         "/dev/pts/"
#define SERIAL      "serial/0/tty"

/* A value below the domain's own node, to be freed; or NULL. */
static char *read_node(struct backend *lx, uint32_t domid, const char *name)
{
    return backend_xs_read(lx, "/local/domain/%u/%s", domid, name);
}

/* 0: there is none. */
static int read_number(struct backend *lx, uint32_t domid, const char *name)
{
    char *text = read_node(lx, domid, name);
    long n = text ? strtol(text, NULL, 10) : 0;

    free(text);
    return n > 0 && n <= INT32_MAX ? (int)n : 0;
}

/* 0: none runs. */
static pid_t device_model(struct backend *lx, uint32_t domid)
{
    pid_t pid = read_number(lx, domid, "image/device-model-pid");
    return pid && !kill(pid, 0) ? pid : 0;
}

/* ---- the console ---- */

/* A device model has named the path, and a pty's number is used again. So only a raw pty is taken
 * for a console: that of a person's shell is not raw. */
static int open_pty(const char *path)
{
    struct termios t;
    if (strncmp(path, PTS, strlen(PTS)) != 0 ||
        path[strlen(PTS) + strspn(path + strlen(PTS), "0123456789")])
        return -1;

    int fd = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0 && (tcgetattr(fd, &t) || t.c_lflag & ICANON || t.c_oflag & OPOST)) {
        close(fd);
        return -1;
    }
    return fd;
}

/* As `xl console`, but an HVM guest without a serial port has Xen's own console. */
static int open_tty(void *arg, uint32_t domid, char *why, size_t cap)
{
    char *path = device_model(arg, domid) ? read_node(arg, domid, SERIAL) : NULL;
    if (!path && !(path = read_node(arg, domid, "console/tty")))
        return vi_fail(VI_EAGAIN, why, cap, "it has no console yet: does xenconsoled run?");

    int fd = open_pty(path);
    free(path);
    if (fd < 0)
        snprintf(why, cap, "its terminal can't be opened: does xenconsoled run?");
    return fd < 0 ? VI_EAGAIN : fd;
}

static struct consoles *consoles_of(struct backend *lx)
{
    char prefix[sizeof lx->root + sizeof LOCK_PREFIX];

    snprintf(prefix, sizeof prefix, "%s" LOCK_PREFIX, lx->root);
    if (!lx->consoles)
        lx->consoles = consoles_new(lx->loop, prefix, open_tty, lx);
    return lx->consoles;
}

void backend_view_seen(struct backend *lx, struct backend_dom *dom)
{
    if (dom->state == HV_SUSPENDED)
        consoles_dismiss(lx->consoles, dom->domid);
    if (dom->serial_known || dom->mark == BACKEND_UNMARKED)
        return;

    /* libxl names the port before the guest first runs. */
    char *path = read_node(lx, dom->domid, SERIAL);
    dom->serial_known = path || dom->state == HV_RUNNING;
    if (path && device_model(lx, dom->domid) && consoles_of(lx))
        consoles_record(lx->consoles, dom->domid);
    free(path);
}

/* ---- the operation ---- */

static int open_screen(struct backend_op *op, char *why, size_t cap)
{
    pid_t pid = device_model(op->lx, op->domid);
    int port = read_number(op->lx, op->domid, "console/vnc-port");
    char path[sizeof VNC_SOCKETS + VI_ID_TEXT];

    snprintf(path, sizeof path, VNC_SOCKETS "%s", ID_TEXT_OF(&op->uuid));
    if (pid)
        return vnc_connect(pid, port, path, why, cap);

    return vi_fail(VI_EUNSUPPORTED, why, cap, HV_NO_SCREEN);
}

static void step(struct backend_op *op)
{
    enum hv_guest_state state;
    char why[200] = "out of memory";
    int fd = VI_ENOMEM;

    if (!backend_guest_state(op, &state, NULL))
        return;
    if (state == HV_SUSPENDED) {
        backend_finish(op, VI_EAGAIN, HV_VIEW_SUSPENDED);
        return;
    }

    if (op->view.screen)
        fd = open_screen(op, why, sizeof why);
    else if (consoles_of(op->lx))
        fd = consoles_view(op->lx->consoles, op->domid, &op->view.position, why, sizeof why);
    if (fd >= 0) {
        op->callback = false;
        op->cb.view(op->cb.arg, 0, "", fd, op->view.position);
    }
    backend_finish(op, fd < 0 ? fd : 0, "%s", why);
}

int backend_view(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                 const struct hv_view *view, hv_view_done *done, void *arg)
{
    struct backend_op *op = backend_request(h, step, domid, uuid, HV_REPLY(VIEW, view, done, arg));
    if (!op)
        return VI_EFULL;

    op->view = *view;
    return 0;
}
