/* Connects libxl's descriptors, timeouts, children and log to the agent's libuv loop.
 *
 * libxl_event.h says what the hooks must do. Four things it doesn't say:
 *   - libxl may register a descriptor twice, which libuv can't handle. So each one is duplicated.
 *   - uv_poll_init() makes the open file non-blocking, and then libxl's reads from its helper fail.
 *     So the file's flags are restored.
 *   - It also registers regular files, such as a device model's state. poll() calls them always
 *     ready, but epoll and thus libuv refuse them.
 *   - A timeout is only ever modified to {0,0}, which means "now". */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"

struct fd_hook {
    bool is_file;
    union {
        uv_handle_t handle;
        uv_poll_t poll;
        uv_idle_t idle; /* of a regular file */
    };
    libxl_ctx *ctx;
    int fd, copy;
    short events;
    void *for_libxl;
};

static void fd_closed(uv_handle_t *h)
{
    struct fd_hook *r = h->data;
    close(r->copy);
    free(r);
}

static void fd_ready(uv_poll_t *h, int status, int events)
{
    struct fd_hook *r = h->data;
    short revents = 0;

    if (events & UV_READABLE)
        revents = POLLIN;
    if (events & UV_WRITABLE)
        revents = (short)(revents | POLLOUT);
    if (events & UV_PRIORITIZED)
        revents = (short)(revents | POLLPRI);
    if (status < 0)
        revents = (short)(revents | POLLERR);
    libxl_osevent_occurred_fd(r->ctx, r->for_libxl, r->fd, r->events, revents);
}

static void file_ready(uv_idle_t *h)
{
    struct fd_hook *r = h->data;
    libxl_osevent_occurred_fd(r->ctx, r->for_libxl, r->fd, r->events,
                              (short)(r->events & (POLLIN | POLLOUT)));
}

static int fd_listen(struct fd_hook *r, short events)
{
    int mask = 0;

    r->events = events;
    if (r->is_file)
        return events & (POLLIN | POLLOUT) ? uv_idle_start(&r->idle, file_ready)
                                           : uv_idle_stop(&r->idle);
    if (events & POLLIN)
        mask |= UV_READABLE;
    if (events & POLLOUT)
        mask |= UV_WRITABLE;
    if (events & POLLPRI)
        mask |= UV_PRIORITIZED;
    return (mask ? uv_poll_start(&r->poll, mask, fd_ready) : uv_poll_stop(&r->poll))
               ? ERROR_OSEVENT_REG_FAIL
               : 0;
}

static int fd_open(struct backend *lx, struct fd_hook *r)
{
    int flags = fcntl(r->fd, F_GETFL), err;
    struct stat st;

    r->copy = fcntl(r->fd, F_DUPFD_CLOEXEC, 0);
    if (r->copy < 0)
        return ERROR_OSEVENT_REG_FAIL;
    r->is_file = fstat(r->copy, &st) == 0 && S_ISREG(st.st_mode);
    err = r->is_file ? uv_idle_init(lx->loop, &r->idle) : uv_poll_init(lx->loop, &r->poll, r->copy);
    if (err) {
        close(r->copy);
        return ERROR_OSEVENT_REG_FAIL;
    }
    fcntl(r->fd, F_SETFL, flags);
    r->handle.data = r;
    return 0;
}

static int fd_register(void *user, int fd, void **out, short events, void *for_libxl)
{
    struct backend *lx = user;
    struct fd_hook *r = calloc(1, sizeof *r);

    if (!r)
        return ERROR_NOMEM;
    r->ctx = lx->ctx;
    r->fd = fd;
    r->for_libxl = for_libxl;
    if (fd_open(lx, r)) {
        free(r);
        return ERROR_OSEVENT_REG_FAIL;
    }
    *out = r;
    if (fd_listen(r, events)) {
        uv_close(&r->handle, fd_closed);
        return ERROR_OSEVENT_REG_FAIL;
    }
    return 0;
}

static int fd_modify(void *user, int fd, void **registration, short events)
{
    (void)user;
    (void)fd;
    return fd_listen(*registration, events);
}

static void fd_deregister(void *user, int fd, void *registration)
{
    struct fd_hook *r = registration;
    (void)user;
    (void)fd;
    uv_close(&r->handle, fd_closed); /* stops it, too */
}

/* Building a large guest blocks the loop for many seconds, and libuv runs timers before it polls.
 * So a timeout is only reported after one more poll, and gets back the time that it was overdue. */
#define OVERDUE_MS 100

struct timeout_hook {
    uv_timer_t timer;
    uv_check_t after_poll;
    uint64_t length, due; /* in the loop's milliseconds */
    bool polled;
    libxl_ctx *ctx;
    void *for_libxl;
};

static void timeout_closed(uv_handle_t *h)
{
    free(h->data);
}

static void timer_closed(uv_handle_t *h)
{
    struct timeout_hook *r = h->data;
    uv_close((uv_handle_t *)&r->after_poll, timeout_closed);
}

static void timeout_polled(uv_check_t *h)
{
    struct timeout_hook *r = h->data;
    r->polled = true;
}

static void timeout_fired(uv_timer_t *t);

static void timeout_start(struct timeout_hook *r, uint64_t ms)
{
    r->due = uv_now(r->timer.loop) + ms;
    uv_timer_start(&r->timer, timeout_fired, ms, 0);
}

static void timeout_fired(uv_timer_t *t)
{
    struct timeout_hook *r = t->data;
    uint64_t overdue = uv_now(t->loop) - r->due;

    if (r->length && (!r->polled || overdue > OVERDUE_MS)) {
        uv_check_start(&r->after_poll, timeout_polled);
        timeout_start(r, overdue < r->length ? overdue + 1 : r->length);
        return;
    }
    uv_close((uv_handle_t *)t, timer_closed);
    libxl_osevent_occurred_timeout(r->ctx, r->for_libxl);
}

static int timeout_register(void *user, void **out, struct timeval at, void *for_libxl)
{
    struct backend *lx = user;
    struct timeout_hook *r = calloc(1, sizeof *r);
    struct timeval now;

    if (!r)
        return ERROR_NOMEM;
    gettimeofday(&now, NULL);
    int64_t ms = ((int64_t)at.tv_sec - now.tv_sec) * 1000 + (at.tv_usec - now.tv_usec) / 1000;
    r->ctx = lx->ctx;
    r->for_libxl = for_libxl;
    uv_timer_init(lx->loop, &r->timer);
    uv_check_init(lx->loop, &r->after_poll);
    r->timer.data = r->after_poll.data = r;
    r->length = ms > 0 ? (uint64_t)ms : 1;
    uv_update_time(lx->loop);
    timeout_start(r, r->length);
    *out = r;
    return 0;
}

static int timeout_modify(void *user, void **registration, struct timeval at)
{
    struct timeout_hook *r = *registration;
    (void)user;
    (void)at;
    r->length = 0;
    timeout_start(r, 0);
    return 0;
}

/* libxl requires this function, but never calls it (see libxl_event.h). */
static void timeout_deregister(void *user, void *registration)
{
    struct timeout_hook *r = registration;
    (void)user;
    uv_timer_stop(&r->timer);
    uv_close((uv_handle_t *)&r->timer, timer_closed);
}

static const libxl_osevent_hooks osevent_hooks = {
    .fd_register = fd_register,
    .fd_modify = fd_modify,
    .fd_deregister = fd_deregister,
    .timeout_register = timeout_register,
    .timeout_modify = timeout_modify,
    .timeout_deregister = timeout_deregister,
};

/* libxl and libuv each wait only for their own children, by process id. */
static const libxl_childproc_hooks childproc_hooks = {.chldowner = libxl_sigchld_owner_mainloop,
                                                      .fork_replacement = backend_rounds_fork};

static void on_sigchld(uv_signal_t *h, int signum)
{
    struct backend *lx = h->data;
    (void)signum;
    if (lx->ctx)
        libxl_childproc_sigchld_occurred(lx->ctx);
}

int backend_loop_open(struct backend *lx)
{
    libxl_osevent_register_hooks(lx->ctx, &osevent_hooks, lx);
    libxl_childproc_setmode(lx->ctx, &childproc_hooks, lx);
    if (uv_signal_init(lx->loop, &lx->sigchld))
        return VI_EIO;
    lx->handles++;
    lx->sigchld.data = lx;
    return uv_signal_start(&lx->sigchld, on_sigchld, SIGCHLD) ? VI_EIO : 0;
}

static void logger_message(xentoollog_logger *logger, xentoollog_level level, int errnoval,
                           const char *context, const char *format, va_list args)
{
    struct backend *lx = (struct backend *)((char *)logger - offsetof(struct backend, logger));
    char text[1024];
    enum vi_level l = level >= XTL_ERROR  ? VI_LOG_ERROR
                      : level >= XTL_WARN ? VI_LOG_WARN
                                          : VI_LOG_DEBUG;
    if (level < XTL_NOTICE)
        return;
    vsnprintf(text, sizeof text, format, args);
    backend_late_log(lx, text);
    if (level >= XTL_ERROR)
        backend_errors_add(&lx->errors, text, errnoval);
    vi_log(l, "libxl", "%s%s%s", context ? context : "", context ? ": " : "", text);
}

static void logger_destroy(xentoollog_logger *logger)
{
    (void)logger;
}

void backend_logger_init(struct backend *lx)
{
    lx->logger = (xentoollog_logger){.vmessage = logger_message, .destroy = logger_destroy};
}
