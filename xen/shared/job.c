/* Takes a step in a thread, and answers in the event loop.
 *
 * A call on storage whose server is down may never return, and can't be interrupted. So the thread
 * isn't one of libuv's few, nobody joins it, and the loop gives up on it after a time. The job is
 * freed by whichever of the two lets go of it last. */
#include "xen/shared/internal.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/base/thread.h"
#include "xen/disks/copy/ring.h"

#define PATIENCE_S   60 /* a destination waits twice as long for a suspended guest */
#define THREADS_MOST 64 /* but for flushes, of which there is one for each guest at most */

struct job {
    atomic_uint holders;
    int ended; /* an eventfd */

    /* the loop's */
    uv_poll_t poll;
    uv_timer_t timer;
    shared_done *done;
    void *arg;

    /* the thread's, until it has ended */
    char root[PATH_MAX];
    struct allowed allowed;
    struct shared_order order;
    char why[SHARED_WHY];
    atomic_int err;
};

static atomic_uint threads;

static void let_go(struct job *j)
{
    if (atomic_fetch_sub(&j->holders, 1) != 1)
        return;
    close(j->ended);
    free(j);
}

static void *run(void *arg)
{
    struct job *j = arg;
    const struct shared_host host = {.root = j->root, .allowed = &j->allowed};
    struct shared_order *o = &j->order;
    int err = 0;

    pthread_setname_np(pthread_self(), "violin-shared");
    for (unsigned i = 0; i < o->n_backends && !err; i++)
        err = ring_await(o->domid, o->backends[i], j->why, sizeof j->why);
    j->err = err ? err : shared_take(&host, o->step, o->disks, o->n_disks, j->why);

    threads--;
    (void)eventfd_write(j->ended, 1);
    let_go(j);
    return NULL;
}

static void on_closed(uv_handle_t *h)
{
    let_go(h->data);
}

static void answer(struct job *j, int err, const char *why)
{
    uv_close((uv_handle_t *)&j->poll, on_closed);
    uv_close((uv_handle_t *)&j->timer, on_closed);
    if (j->done)
        j->done(j->arg, err, why, err ? NULL : j->order.disks);
    else if (err)
        vi_log(VI_LOG_WARN, "disks", "%s", why);
}

static void on_ended(uv_poll_t *poll, int status, int events)
{
    struct job *j = poll->data;
    int err = j->err;

    (void)status, (void)events;
    answer(j, err, j->why);
}

static void on_late(uv_timer_t *timer)
{
    answer(timer->data, VI_EAGAIN, "the guest's shared storage doesn't answer");
}

static struct job *job_new(const struct shared_host *h, const struct shared_order *order)
{
    struct job *j = calloc(1, sizeof *j);

    if (!j || (j->ended = eventfd(0, EFD_CLOEXEC)) < 0) {
        free(j);
        return NULL;
    }
    j->holders = 1;
    snprintf(j->root, sizeof j->root, "%s", h->root);
    j->allowed = *h->allowed;
    j->order = *order;
    return j;
}

int shared_begin(uv_loop_t *loop, const struct shared_host *h, const struct shared_order *order,
                 shared_done *done, void *arg, char why[SHARED_WHY])
{
    unsigned most = THREADS_MOST + (order->step == SHARED_FLUSH ? HV_GUESTS_MAX : 0);
    struct job *j = threads < most ? job_new(h, order) : NULL;
    pthread_t thread;

    snprintf(why, SHARED_WHY, "too much on this host waits for shared storage");
    if (!j)
        return VI_EAGAIN;
    if (uv_poll_init(loop, &j->poll, j->ended)) {
        let_go(j);
        return VI_EAGAIN;
    }
    j->poll.data = j->timer.data = j;

    threads++;
    j->holders = 3; /* the thread and the two handles */
    if (vi_thread_start(&thread, run, j)) {
        threads--;
        j->holders = 1;
        uv_close((uv_handle_t *)&j->poll, on_closed);
        return VI_EAGAIN;
    }
    pthread_detach(thread);

    j->done = done;
    j->arg = arg;
    uv_timer_init(loop, &j->timer);
    uv_timer_start(&j->timer, on_late, PATIENCE_S * 1000, 0);
    uv_poll_start(&j->poll, UV_READABLE, on_ended);
    return 0;
}
