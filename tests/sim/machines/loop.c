/* libuv's loop on virtual time, as far as the daemon uses it, and the clocks. The order within an
 * iteration is libuv's: timers, prepare handles, then what has come in, then closed handles. */
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/machines/machine.h"

#define WORK_TAKES   (5 * VI_MSEC)
#define SERVER_FAILS (2 * VI_SEC)
#define SERVER_ENDS  (30 * VI_SEC) /* the C library's resolver gives a silent name server up */

/* ---- clocks ---- */

STAND_IN(vi_time, vi_clock_boottime, void)
{
    return process_now();
}

STAND_IN(vi_time, vi_clock_wall, void)
{
    return machines_now->here ? machine_wall(machines_now->here)
                              : machine_wall(&machines_now->m[0]) - machines_now->m[0].wall;
}

STAND_IN(bool, vi_clock_kept, void)
{
    return !machines_now->here || machines_now->here->clock_kept;
}

/* ---- handles ---- */

static struct watch *of(const void *handle)
{
    struct process *p = process_here();
    for (unsigned i = 0; i < p->watches; i++)
        if (p->watch[i].handle == handle)
            return &p->watch[i];
    return NULL;
}

static struct watch *add(uv_loop_t *loop, void *handle, int kind)
{
    struct process *p = process_here();
    uv_handle_t *h = handle;
    struct watch *w = p->watches < PROCESS_WATCHES ? &p->watch[p->watches++] : NULL;
    if (!w)
        abort(); /* more than the daemon has ever had */
    h->loop = loop;
    *w = (struct watch){.handle = h, .kind = kind, .fd = -1};
    return w;
}

static int stop(const void *handle)
{
    struct watch *w = of(handle);
    if (w)
        w->active = false;
    return 0;
}

STAND_IN(int, uv_loop_init, uv_loop_t *loop)
{
    struct process *p = process_here();
    memset(loop, 0, sizeof *loop);
    p->d = (struct daemon *)((char *)loop - offsetof(struct daemon, loop));
    return 0;
}

STAND_IN(int, uv_loop_close, uv_loop_t *loop)
{
    (void)loop;
    return process_here()->watches ? UV_EBUSY : 0;
}

STAND_IN(void, uv_update_time, uv_loop_t *loop)
{
    (void)loop;
}

STAND_IN(void, uv_stop, uv_loop_t *loop)
{
    (void)loop;
    process_here()->stopped = true;
}

STAND_IN(int, uv_timer_init, uv_loop_t *loop, uv_timer_t *t)
{
    (void)add(loop, t, WATCH_TIMER);
    return 0;
}

STAND_IN(int, uv_timer_start, uv_timer_t *t, uv_timer_cb cb, uint64_t ms, uint64_t repeat)
{
    struct watch *w = of(t);
    if (!w || repeat)
        abort(); /* the daemon has no such timer */
    w->cb.timer = cb;
    w->due = process_now() + (vi_time)ms * VI_MSEC;
    process_here()->overdue = ms ? 0 : process_here()->overdue + 1;
    w->active = true;
    return 0;
}

STAND_IN(int, uv_timer_stop, uv_timer_t *t)
{
    return stop(t);
}

STAND_IN(int, uv_prepare_init, uv_loop_t *loop, uv_prepare_t *h)
{
    (void)add(loop, h, WATCH_PREPARE);
    return 0;
}

STAND_IN(int, uv_prepare_start, uv_prepare_t *h, uv_prepare_cb cb)
{
    struct watch *w = of(h);
    w->cb.prepare = cb;
    w->active = true;
    return 0;
}

STAND_IN(int, uv_prepare_stop, uv_prepare_t *h)
{
    return stop(h);
}

STAND_IN(int, uv_signal_init, uv_loop_t *loop, uv_signal_t *h)
{
    (void)add(loop, h, WATCH_SIGNAL);
    return 0;
}

STAND_IN(int, uv_signal_start, uv_signal_t *h, uv_signal_cb cb, int number)
{
    (void)h, (void)cb, (void)number; /* nobody sends any */
    return 0;
}

STAND_IN(int, uv_poll_init, uv_loop_t *loop, uv_poll_t *h, int fd)
{
    add(loop, h, WATCH_POLL)->fd = fd;
    return 0;
}

STAND_IN(int, uv_poll_start, uv_poll_t *h, int events, uv_poll_cb cb)
{
    struct watch *w = of(h);
    (void)events;
    w->cb.poll = cb;
    w->active = true;
    return 0;
}

STAND_IN(int, uv_poll_stop, uv_poll_t *h)
{
    return stop(h);
}

STAND_IN(int, uv_async_init, uv_loop_t *loop, uv_async_t *h, uv_async_cb cb)
{
    struct watch *w = add(loop, h, WATCH_ASYNC);
    w->cb.async = cb;
    w->active = true;
    return 0;
}

STAND_IN(int, uv_async_send, uv_async_t *h)
{
    struct watch *w = of(h);
    if (w)
        w->sent = true;
    return 0;
}

STAND_IN(void, uv_close, uv_handle_t *h, uv_close_cb cb)
{
    struct watch *w = of(h);
    if (!w || w->closing)
        abort(); /* libuv would, too */
    w->active = false;
    w->closing = true;
    w->closed = cb;
}

STAND_IN(int, uv_is_closing, const uv_handle_t *h)
{
    const struct watch *w = of(h);
    return !w || w->closing;
}

STAND_IN(void, uv_walk, uv_loop_t *loop, uv_walk_cb cb, void *arg)
{
    struct process *p = process_here();
    (void)loop;
    for (unsigned i = 0; i < p->watches; i++)
        cb(p->watch[i].handle, arg);
}

/* ---- the loop ---- */

static void run_timers(struct process *p)
{
    for (unsigned i = 0; i < p->watches; i++) {
        struct watch *w = &p->watch[i];
        if (w->kind != WATCH_TIMER || !w->active || w->due > process_now())
            continue;
        w->active = false;
        w->cb.timer((uv_timer_t *)w->handle);
    }
}

static void run_prepares(struct process *p)
{
    for (unsigned i = 0; i < p->watches; i++)
        if (p->watch[i].kind == WATCH_PREPARE && p->watch[i].active)
            p->watch[i].cb.prepare((uv_prepare_t *)p->watch[i].handle);
}

static bool readable(const struct process *p, const struct watch *w)
{
    struct pollfd f = {.fd = w->fd, .events = POLLIN};
    if (w->fd == SOCKET_FIRST)
        return queue_count(&p->in) > 0;
    return w->fd < SOCKET_FIRST && p->look_at_files && poll(&f, 1, 0) > 0;
}

static void run_rest(struct process *p)
{
    while (process_run_later(p))
        ;
    for (unsigned i = 0; i < p->watches; i++) {
        struct watch *w = &p->watch[i];
        if (w->active && w->kind == WATCH_POLL && readable(p, w))
            w->cb.poll((uv_poll_t *)w->handle, 0, UV_READABLE);
        if (w->active && w->kind == WATCH_ASYNC && w->sent) {
            w->sent = false;
            w->cb.async((uv_async_t *)w->handle);
        }
    }
    p->look_at_files = false;
}

static void run_closed(struct process *p)
{
    for (unsigned i = 0; i < p->watches;) {
        struct watch w = p->watch[i];
        if (!w.closing) {
            i++;
            continue;
        }
        p->watch[i] = p->watch[--p->watches];
        if (w.closed)
            w.closed(w.handle);
    }
}

static vi_time earliest(const struct process *p)
{
    vi_time at = process_next_later(p);
    for (unsigned i = 0; i < p->watches; i++) {
        const struct watch *w = &p->watch[i];
        if (w->active && w->kind == WATCH_TIMER && w->due < at)
            at = w->due;
        if (w->active && w->kind == WATCH_ASYNC && w->sent)
            at = 0;
    }
    return queue_count(&p->in) || p->look_at_files ? 0 : at;
}

STAND_IN(int, uv_run, uv_loop_t *loop, uv_run_mode mode)
{
    struct process *p = process_here();
    (void)loop;
    if (mode == UV_RUN_NOWAIT) { /* the daemon only ends so */
        process_drop(p, NULL);
        run_closed(p);
        return 0;
    }
    while (!p->stopped && !p->dead) {
        vi_time at;
        run_timers(p);
        run_prepares(p);
        at = earliest(p);
        if (!p->stopped)
            process_wait(at); /* if that has passed already, until the next tick */
        if (p->dead)
            break;
        run_rest(p);
        run_closed(p);
    }
    return 0;
}

/* ---- threads ---- */

struct work {
    uv_work_t *req;
    uv_work_cb work;
    uv_after_work_cb after;
};

static void worked(void *arg, bool gone)
{
    struct work w = *(struct work *)arg;
    free(arg);
    if (!gone)
        w.work(w.req);
    w.after(w.req, gone ? UV_ECANCELED : 0);
}

STAND_IN(int, uv_queue_work, uv_loop_t *loop, uv_work_t *req, uv_work_cb work,
         uv_after_work_cb after)
{
    struct work *w = zeroed(1, sizeof *w);
    *w = (struct work){req, work, after};
    req->loop = loop;
    process_later(WORK_TAKES, worked, w, NULL);
    return 0;
}

/* The only threads that are left are those that look up names: each ends when the name server has
 * answered, or when the resolver has given it up. */
struct thread {
    void *(*run)(void *arg);
    void *arg;
};

static void thread_ends(void *arg, bool gone)
{
    struct thread t = *(struct thread *)arg;
    (void)gone; /* it frees its memory itself */
    free(arg);
    (void)t.run(t.arg);
    process_here()->look_at_files = true;
}

STAND_IN(int, pthread_create, pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *),
         void *arg)
{
    struct thread *t = zeroed(1, sizeof *t);
    enum name_state s = machines_now->names;
    (void)attr;
    *t = (struct thread){run, arg};
    *id = 0;
    process_later(s == NAMES_SILENT ? SERVER_ENDS
                  : s == NAMES_FAIL ? SERVER_FAILS
                                    : 3 * VI_MSEC,
                  thread_ends, t, NULL);
    return 0;
}
