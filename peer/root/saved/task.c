/* Runs the operations on saved guests: their threads, their turns, and their ends. */
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "peer/root/saved/internal.h"

#define SOCKET_BUFFER (2 << 20) /* so that each side works on whole chunks before it waits */
#define RATE_FADES    4         /* each measurement takes one part in so many from the former */

static void answer(const struct hv_reply *reply, const struct saved_task *t, int err,
                   const char *why)
{
    if (reply->kind == REPLY_DONE)
        reply->done(reply->arg, err, why);
    else if (reply->kind == REPLY_RESTORE)
        reply->restore(reply->arg, err, why, err ? 0 : t->domid, err ? 0 : t->kb);
    else if (reply->kind == REPLY_DESCRIBE)
        reply->describe(reply->arg, err, why, err ? NULL : &t->head.description);
}

/* ---- steps ---- */

static void go_on(struct saved_task *t)
{
    if (t->is_working || t->is_asking)
        return;
    if (t->s->is_closing)
        saved_task_end(t, VI_ECANCELED, "the root process ends");
    else
        t->then(t);
}

static void *run_work(void *task)
{
    struct saved_task *t = task;

    t->err = t->work(t);
    (void)uv_async_send(&t->wake);
    return NULL;
}

static void join(struct saved_task *t)
{
    if (t->work)
        pthread_join(t->thread, NULL);
    t->work = NULL;
}

static void free_task(uv_handle_t *wake)
{
    struct saved_task *t = wake->data;

    file_close(t->file); /* if there was no thread for that */
    saved_release(t->s);
    free(t);
}

static void on_wake(uv_async_t *wake)
{
    struct saved_task *t = wake->data;

    join(t);
    t->is_working = false;
    if (t->has_ended)
        uv_close((uv_handle_t *)wake, free_task);
    else
        go_on(t);
}

static void cut_stream(const struct saved_task *t)
{
    if (t->stream >= 0)
        (void)shutdown(t->stream, SHUT_RDWR);
}

/* Takes the next step from the loop, as after work that has nothing to do. */
static void go_on_soon(struct saved_task *t)
{
    t->is_working = true;
    (void)uv_async_send(&t->wake);
}

void saved_task_work(struct saved_task *t, saved_work *work, saved_step *then)
{
    VI_ASSERT(!t->is_working);
    t->then = then;
    t->work = work;
    t->is_working = true;
    if (!vi_thread_start(&t->thread, run_work, t))
        return;

    t->work = NULL;
    t->err = vi_fail(VI_ENOMEM, t->why, sizeof t->why, "out of memory");
    cut_stream(t);
    go_on_soon(t);
}

void saved_task_answered(void *task, int err, const char *detail)
{
    struct saved_task *t = task;

    t->is_asking = false;
    t->hv_err = vi_fail(err, t->hv_why, sizeof t->hv_why, "%s",
                        detail[0] || !err ? detail : vi_strerror(err));
    if (err)
        cut_stream(t);
    go_on(t);
}

void saved_task_asked(struct saved_task *t, int err, saved_step *then)
{
    t->then = then;
    t->is_asking = true;
    if (err)
        saved_task_answered(t, err, "");
}

int saved_task_connect(struct saved_task *t)
{
    int ends[2], bytes = SOCKET_BUFFER / 2; /* the kernel doubles it */

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -1;
    for (unsigned i = 0; i < 2; i++)
        (void)setsockopt(ends[i], SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
    t->stream = ends[0];
    return ends[1];
}

/* ---- turns ---- */

static unsigned count_turns(const struct saved_guests *s)
{
    unsigned n = 0;

    for (const struct saved_task *t = s->tasks; t; t = t->next)
        n += t->turn == TURN_TAKEN;
    return n;
}

/* Divides the time since the last call among the tasks that have a turn. */
static void charge_turns(struct saved_guests *s)
{
    const vi_time now = vi_clock_boottime();
    const unsigned n = count_turns(s);

    for (struct saved_task *t = s->tasks; n && t; t = t->next)
        if (t->turn == TURN_TAKEN)
            t->took += (now - s->charged_at) / n;
    s->charged_at = now;
}

static void give_turns(struct saved_guests *s)
{
    charge_turns(s);
    for (struct saved_task *t = s->tasks; t; t = t->next)
        if (t->turn == TURN_AWAITED && (count_turns(s) < SAVED_AT_ONCE || s->is_closing)) {
            t->turn = TURN_TAKEN;
            go_on_soon(t);
        }
}

void saved_task_await_turn(struct saved_task *t, saved_step *then)
{
    t->turn = TURN_AWAITED;
    t->then = then;
    give_turns(t->s);
}

static void give_up(struct saved_task *t)
{
    saved_task_end(t, VI_ECANCELED, "the peer has ended");
}

void saved_peer_gone(struct saved_guests *s)
{
    for (struct saved_task *t = s ? s->tasks : NULL; t; t = t->next)
        if (t->turn == TURN_AWAITED) {
            t->turn = TURN_NONE;
            t->then = give_up;
            go_on_soon(t);
        }
}

void saved_task_measure(struct saved_task *t, struct saved_rate *rate)
{
    if (t->turn != TURN_TAKEN)
        return;

    charge_turns(t->s);
    rate->kb += t->head.memory_kb - rate->kb / RATE_FADES;
    rate->us += (uint64_t)t->took - rate->us / RATE_FADES;
    saved_rates_store(t->s);
}

/* ---- beginning and end ---- */

struct saved_task *saved_task_of(const struct saved_guests *s, const struct vi_id *uuid)
{
    struct saved_task *t = s->tasks;

    while (t && !vi_id_equal(&t->uuid, uuid))
        t = t->next;
    return t;
}

static struct saved_task **place_of(struct saved_guests *s, const struct saved_task *t)
{
    struct saved_task **place = &s->tasks;

    while (*place != t)
        place = &(*place)->next;
    return place;
}

struct saved_task *saved_task_new(struct saved_guests *s, const struct vi_id *uuid,
                                  struct hv_reply reply)
{
    if (saved_task_of(s, uuid)) {
        answer(&reply, NULL, VI_EAGAIN, "its memory is being saved, restored or sent; try again");
        return NULL;
    }

    struct saved_task *t = calloc(1, sizeof *t);
    if (!t || uv_async_init(s->loop, &t->wake, on_wake)) {
        free(t);
        answer(&reply, NULL, VI_ENOMEM, "out of memory");
        return NULL;
    }

    t->wake.data = t;
    t->s = s;
    t->reply = reply;
    t->uuid = *uuid;
    t->file = t->stream = -1;
    *place_of(s, NULL) = t;
    s->references++;
    return t;
}

static int close_file(struct saved_task *t)
{
    file_close_once(&t->file);
    return 0;
}

/* Closing a large file that has been removed takes long, so that follows the answer, in a thread.
 */
void saved_task_end(struct saved_task *t, int err, const char *why)
{
    struct saved_entry *entry = saved_entry_of(t->s, &t->uuid);

    VI_ASSERT(!t->is_working && !t->is_asking && !t->has_ended);
    t->has_ended = true;
    if (entry)
        entry->since = vi_clock_boottime();
    charge_turns(t->s);
    *place_of(t->s, t) = t->next;
    give_turns(t->s);

    cut_stream(t);
    file_close_once(&t->stream);
    answer(&t->reply, t, err, err ? why : "");
    saved_task_work(t, close_file, NULL);
}

void saved_task_end_with_work(struct saved_task *t)
{
    saved_task_end(t, t->err, t->why);
}

/* Threads may use the disks, so they end before this returns. */
void saved_tasks_cancel(struct saved_guests *s)
{
    for (struct saved_task *t = s->tasks; t; t = t->next)
        cut_stream(t);
    for (struct saved_task *t = s->tasks; t; t = t->next)
        join(t);
    give_turns(s);
}
