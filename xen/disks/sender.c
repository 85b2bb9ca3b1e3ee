/* Sends a copy's requests, and counts their answers. See sender.h. */
#include "xen/disks/sender.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"

/* Bytes of each lane that may be without an answer. The copier's keep a long line full. The guest's
 * are fewer, because they have to get through while the guest is suspended. */
static const size_t lane_room[SENDER_LANES] = {[SENDER_GUEST] = 1 << 20, [SENDER_COPIER] = 4 << 20};

/* The other host's cache is flushed at least this often, so that the last flush is short. */
#define FLUSH_EVERY (10 * VI_SEC)
#define LOOK_MS     500
#define WHY         160

struct item {
    STAILQ_ENTRY(item) link;
    enum sender_lane lane;
    enum disk_command command;
    uint64_t handle;
    size_t len, sent;
    uint8_t bytes[]; /* the request, and what a write brings */
};

struct sender {
    int fd, wake;
    vi_time patience;
    pthread_t thread;
    /* only the thread uses these */
    vi_time moved_at; /* when a byte last passed, or the queue was empty */
    vi_time heard_at, flushed_at;
    uint8_t replies[64 * DISK_REPLY_SIZE];
    size_t replies_len;

    pthread_mutex_t lock; /* protects what follows */
    pthread_cond_t changed;
    STAILQ_HEAD(, item) queue; /* without an answer; only the thread takes items out */
    struct item *unsent;       /* the first one that isn't sent whole, or NULL */
    uint64_t queued, answered; /* handles, which count from 1 */
    size_t lane_bytes[SENDER_LANES];
    bool retired, failed;
    char why[WHY];
};

/* ---- the queue */

void sender_fail(struct sender *s, const char *why)
{
    pthread_mutex_lock(&s->lock);
    if (!s->failed)
        snprintf(s->why, sizeof s->why, "%s", why);
    s->failed = true;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    (void)eventfd_write(s->wake, 1);
}

int sender_error(struct sender *s, char *why, size_t cap)
{
    bool failed;
    pthread_mutex_lock(&s->lock);
    failed = s->failed;
    if (failed)
        snprintf(why, cap, "%s", s->why);
    pthread_mutex_unlock(&s->lock);
    return failed ? VI_EIO : 0;
}

/* Returns the request's handle, or 0 if nothing is sent any more. */
static uint64_t enqueue(struct sender *s, enum sender_lane lane, struct disk_request q,
                        const void *data)
{
    size_t len = DISK_REQUEST_SIZE + (data ? q.length : 0);
    struct item *it = malloc(sizeof *it + len);
    bool idle = false;
    if (!it) {
        sender_fail(s, "out of memory");
        return 0;
    }
    *it = (struct item){.lane = lane, .command = q.command, .len = len};
    if (data)
        memcpy(it->bytes + DISK_REQUEST_SIZE, data, q.length);

    pthread_mutex_lock(&s->lock);
    q.handle = it->handle = s->failed || s->retired ? 0 : ++s->queued;
    if (q.handle) {
        disk_request_encode(it->bytes, &q);
        STAILQ_INSERT_TAIL(&s->queue, it, link);
        s->lane_bytes[lane] += len;
        s->retired = q.command == DISK_DISCONNECT;
        idle = !s->unsent;
        if (idle)
            s->unsent = it;
    } else {
        free(it);
    }
    pthread_mutex_unlock(&s->lock);

    if (idle)
        (void)eventfd_write(s->wake, 1);
    return q.handle;
}

/* Takes the oldest request out. Call it with the lock. */
static void answered(struct sender *s)
{
    struct item *it = STAILQ_FIRST(&s->queue);
    STAILQ_REMOVE_HEAD(&s->queue, link);
    s->lane_bytes[it->lane] -= it->len;
    s->answered = it->handle;
    free(it);
    pthread_cond_broadcast(&s->changed);
}

/* ---- the thread */

/* A DISK_DISCONNECT gets no answer. It counts as answered when all before it are. With the lock. */
static void settle_disconnect(struct sender *s)
{
    const struct item *first = STAILQ_FIRST(&s->queue);
    if (first && first != s->unsent && first->command == DISK_DISCONNECT)
        answered(s);
}

/* These two return NULL, or why the stream is of no use any more. */
static const char *send_some(struct sender *s, struct item *it, vi_time now)
{
    ssize_t n = send(s->fd, it->bytes + it->sent, it->len - it->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? NULL : DISK_LOST_TEXT;
    s->moved_at = now;
    it->sent += (size_t)n;
    if (it->sent < it->len)
        return NULL;

    pthread_mutex_lock(&s->lock);
    s->unsent = STAILQ_NEXT(it, link);
    settle_disconnect(s);
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

static const char *take_replies(struct sender *s, vi_time now)
{
    const char *trouble = NULL;
    size_t at = 0;
    ssize_t n =
        recv(s->fd, s->replies + s->replies_len, sizeof s->replies - s->replies_len, MSG_DONTWAIT);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : DISK_LOST_TEXT;
    s->moved_at = s->heard_at = now;
    s->replies_len += (size_t)n;

    pthread_mutex_lock(&s->lock);
    for (; !trouble && s->replies_len - at >= DISK_REPLY_SIZE; at += DISK_REPLY_SIZE) {
        const struct item *first = STAILQ_FIRST(&s->queue);
        uint64_t handle;
        int err = disk_reply_decode(s->replies + at, &handle);
        if (err == VI_EPROTO || !first || first == s->unsent || handle != first->handle)
            trouble = "the disk's stream has an invalid reply";
        else if (err)
            trouble = "the storage of the receiving host has failed";
        else
            answered(s);
        settle_disconnect(s);
    }
    pthread_mutex_unlock(&s->lock);

    s->replies_len -= at;
    memmove(s->replies, s->replies + at, s->replies_len);
    return trouble;
}

/* Silent streams are taken for dead, so an idle one gets a flush, too. */
static void flush_now_and_then(struct sender *s, bool idle, vi_time now)
{
    vi_time quiet_since = s->heard_at > s->flushed_at ? s->heard_at : s->flushed_at;
    if (now - s->flushed_at < FLUSH_EVERY && !(idle && now - quiet_since >= DISK_QUIET_S * VI_SEC))
        return;
    s->flushed_at = now;
    (void)enqueue(s, SENDER_COPIER, (struct disk_request){.command = DISK_FLUSH}, NULL);
}

/* Returns false when the thread's work is over. */
static bool turn(struct sender *s)
{
    struct pollfd p[2] = {{.fd = s->fd, .events = POLLIN}, {.fd = s->wake, .events = POLLIN}};
    const char *trouble = NULL;
    struct item *unsent;
    bool idle, over;
    eventfd_t count;
    vi_time now;

    pthread_mutex_lock(&s->lock);
    unsent = s->unsent;
    idle = STAILQ_EMPTY(&s->queue);
    over = s->failed || (s->retired && idle);
    pthread_mutex_unlock(&s->lock);
    if (over)
        return false;

    if (unsent)
        p[0].events |= POLLOUT;
    (void)poll(p, 2, LOOK_MS);
    now = vi_clock_boottime();
    if (idle)
        s->moved_at = now;
    if (p[1].revents)
        (void)eventfd_read(s->wake, &count);
    if (p[0].revents & ~POLLOUT)
        trouble = take_replies(s, now);
    if (!trouble && unsent && p[0].revents & POLLOUT)
        trouble = send_some(s, unsent, now);
    if (!trouble && now - s->moved_at > s->patience)
        trouble = "the other host doesn't answer, or its storage stands still";

    if (trouble)
        sender_fail(s, trouble);
    else
        flush_now_and_then(s, idle, now);
    return true;
}

static void *run(void *arg)
{
    while (turn(arg))
        ;
    return NULL;
}

/* ---- sender.h */

static void destroy(struct sender *s)
{
    while (!STAILQ_EMPTY(&s->queue))
        answered(s);
    if (s->wake >= 0)
        close(s->wake);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

struct sender *sender_start(int fd, unsigned patience_s)
{
    struct sender *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->fd = fd;
    s->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    s->patience = patience_s * VI_SEC;
    s->moved_at = s->heard_at = s->flushed_at = vi_clock_boottime();
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->changed, NULL);
    STAILQ_INIT(&s->queue);

    if (s->wake >= 0 && !vi_thread_start(&s->thread, run, s))
        return s;
    destroy(s);
    return NULL;
}

void sender_free(struct sender *s)
{
    if (!s)
        return;
    sender_fail(s, "the copy has ended");
    pthread_join(s->thread, NULL);
    destroy(s);
}

int sender_room(struct sender *s, enum sender_lane lane)
{
    bool failed;
    pthread_mutex_lock(&s->lock);
    while (!s->failed && s->lane_bytes[lane] >= lane_room[lane])
        pthread_cond_wait(&s->changed, &s->lock);
    failed = s->failed;
    pthread_mutex_unlock(&s->lock);
    return failed ? VI_EIO : 0;
}

int sender_write(struct sender *s, enum sender_lane lane, uint64_t at, const void *data, size_t len)
{
    struct disk_request q = {.command = DISK_WRITE, .offset = at, .length = (uint32_t)len};
    if (enqueue(s, lane, q, data))
        return 0;
    sender_fail(s, "the guest wrote after its copy had ended");
    return VI_EIO;
}

/* With the lock. */
static int await(struct sender *s, uint64_t handle)
{
    while (!s->failed && s->answered < handle)
        pthread_cond_wait(&s->changed, &s->lock);
    return s->failed ? VI_EIO : 0;
}

int sender_drain(struct sender *s)
{
    int err;
    pthread_mutex_lock(&s->lock);
    err = await(s, s->queued);
    pthread_mutex_unlock(&s->lock);
    return err;
}

int sender_ask(struct sender *s, struct disk_request q)
{
    uint64_t handle = enqueue(s, SENDER_COPIER, q, NULL);
    int err;
    pthread_mutex_lock(&s->lock);
    err = handle ? await(s, handle) : VI_EIO;
    pthread_mutex_unlock(&s->lock);
    return err;
}

int sender_retire(struct sender *s)
{
    pthread_mutex_lock(&s->lock);
    s->retired = true;
    pthread_mutex_unlock(&s->lock);
    return sender_drain(s);
}
