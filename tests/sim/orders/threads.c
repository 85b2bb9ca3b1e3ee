/* POSIX threads, and libuv's pool, as tasks. A mutex or a condition of zeros is ready for use. */
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "tests/sim/orders/orders.h"

struct mutex {
    const struct process *owner; /* One that was killed has left only static mutexes behind. */
    struct task *waiters;
};

struct condition {
    struct task *waiters;
    clockid_t clock;
};

_Static_assert(sizeof(struct mutex) <= sizeof(pthread_mutex_t) &&
                   sizeof(struct condition) <= sizeof(pthread_cond_t) && CLOCK_REALTIME == 0,
               "they take the place of the real ones");

/* ---- threads ---- */

STAND_IN(int, pthread_create, pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *),
         void *arg)
{
    (void)attr;
    *id = (pthread_t)task_begin(process_here(), run, arg);
    return 0;
}

STAND_IN(int, pthread_join, pthread_t id, void **result)
{
    void *returned = task_join((struct task *)id);

    if (result)
        *result = returned;
    return 0;
}

STAND_IN(int, pthread_detach, pthread_t id)
{
    (void)id;
    return 0;
}

STAND_IN(pthread_t, pthread_self, void)
{
    return (pthread_t)task_here();
}

STAND_IN(int, pthread_setname_np, pthread_t id, const char *name)
{
    (void)id, (void)name;
    return 0;
}

/* These would change the one real thread. */
STAND_IN(int, prctl, int option, ...)
{
    (void)option;
    return 0;
}

STAND_IN(int, pthread_sigmask, int how, const sigset_t *set, sigset_t *before)
{
    (void)how, (void)set;
    return before ? sigemptyset(before) : 0;
}

STAND_IN(int, setpriority, __priority_which_t which, id_t who, int nice)
{
    (void)which, (void)who, (void)nice;
    return 0;
}

/* ---- queues of waiting tasks ---- */

static struct task **place_of(struct task **queue, const struct task *t)
{
    while (*queue && *queue != t)
        queue = &(*queue)->next_waiter;
    return queue;
}

/* False: nobody has woken it until then. */
static bool wait_in(struct task **queue, vi_time until)
{
    struct task *t = task_here();

    t->next_waiter = NULL;
    *place_of(queue, NULL) = t;
    task_wait(until);

    struct task **place = place_of(queue, t);
    if (!*place)
        return true;
    *place = t->next_waiter;
    return false;
}

static void wake_first(struct task **queue)
{
    for (struct task *t; (t = *queue);) {
        *queue = t->next_waiter;
        if (!t->has_ended) {
            task_wake(t);
            return;
        }
    }
}

/* ---- mutexes ---- */

static int lock(pthread_mutex_t *mutex, vi_time until)
{
    struct mutex *m = (struct mutex *)mutex;

    while (m->owner && !m->owner->has_ended) {
        if (lab_now() >= until)
            return ETIMEDOUT;
        (void)wait_in(&m->waiters, until);
    }
    m->owner = process_here();
    return 0;
}

STAND_IN(int, pthread_mutex_init, pthread_mutex_t *mutex, const pthread_mutexattr_t *attr)
{
    (void)attr;
    memset(mutex, 0, sizeof *mutex);
    return 0;
}

STAND_IN(int, pthread_mutex_destroy, pthread_mutex_t *mutex)
{
    assert(!((struct mutex *)mutex)->owner);
    return 0;
}

STAND_IN(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
    return lock(mutex, VI_NEVER);
}

STAND_IN(int, pthread_mutex_trylock, pthread_mutex_t *mutex)
{
    return lock(mutex, 0) ? EBUSY : 0;
}

STAND_IN(int, pthread_mutex_timedlock, pthread_mutex_t *mutex, const struct timespec *until)
{
    return lock(mutex, clock_to_lab(CLOCK_REALTIME, until));
}

STAND_IN(int, pthread_mutex_unlock, pthread_mutex_t *mutex)
{
    struct mutex *m = (struct mutex *)mutex;

    assert(m->owner == process_here());
    m->owner = NULL;
    wake_first(&m->waiters);
    return 0;
}

/* ---- conditions ---- */

static int await(pthread_cond_t *condition, pthread_mutex_t *mutex, vi_time until)
{
    (void)pthread_mutex_unlock(mutex);
    bool is_woken = wait_in(&((struct condition *)condition)->waiters, until);
    (void)lock(mutex, VI_NEVER);
    return is_woken || lab_now() < until ? 0 : ETIMEDOUT;
}

STAND_IN(int, pthread_cond_init, pthread_cond_t *condition, const pthread_condattr_t *attr)
{
    memset(condition, 0, sizeof *condition);
    return attr ? pthread_condattr_getclock(attr, &((struct condition *)condition)->clock) : 0;
}

STAND_IN(int, pthread_cond_destroy, pthread_cond_t *condition)
{
    assert(!((struct condition *)condition)->waiters);
    return 0;
}

STAND_IN(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    return await(condition, mutex, VI_NEVER);
}

STAND_IN(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
         const struct timespec *until)
{
    return await(condition, mutex, clock_to_lab(((struct condition *)condition)->clock, until));
}

STAND_IN(int, pthread_cond_clockwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
         clockid_t clock, const struct timespec *until)
{
    return await(condition, mutex, clock_to_lab(clock, until));
}

STAND_IN(int, pthread_cond_signal, pthread_cond_t *condition)
{
    wake_first(&((struct condition *)condition)->waiters);
    return 0;
}

STAND_IN(int, pthread_cond_broadcast, pthread_cond_t *condition)
{
    struct condition *c = (struct condition *)condition;

    while (c->waiters)
        wake_first(&c->waiters);
    return 0;
}

/* ---- libuv's pool, whose threads would belong to the first process that uses it ---- */

struct work {
    uv_async_t done; /* first */
    uv_work_t *request;
    uv_work_cb work;
    uv_after_work_cb after;
};

static void free_work(uv_handle_t *done)
{
    free(done);
}

static void on_worked(uv_async_t *done)
{
    const struct work *w = (struct work *)done;

    uv_close((uv_handle_t *)done, free_work);
    if (w->after)
        w->after(w->request, 0);
}

static void *do_work(void *work)
{
    struct work *w = work;

    w->work(w->request);
    if (!uv_is_closing((uv_handle_t *)&w->done))
        (void)uv_async_send(&w->done);
    return NULL;
}

STAND_IN(int, uv_queue_work, uv_loop_t *loop, uv_work_t *request, uv_work_cb work,
         uv_after_work_cb after)
{
    struct work *w = zeroed(1, sizeof *w);

    *w = (struct work){.request = request, .work = work, .after = after};
    request->loop = loop;
    (void)task_begin(process_here(), do_work, w);
    return uv_async_init(loop, &w->done, on_worked);
}
