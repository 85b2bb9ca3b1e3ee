/* Sends a copy's requests, and counts their answers. See sender.h. */
#include "xen/disks/copy/sender.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/window.h"
#include "xen/disks/kernel/zeros.h"

/* Bytes of each lane that may be without an answer, unless the window allows more. Those of
 * SENDER_GUEST are few, because they have to get through while the guest is suspended. */
static const size_t least_room[SENDER_LANES] = {
    [SENDER_GUEST] = 1 << 20, [SENDER_EARLY] = 4 << 20, [SENDER_COPIER] = 4 << 20};

/* On a packed stream a block takes longer than the shortest answer: its name goes there and back
 * first, and it waits for those that are being compressed. */
#define COPIER_WINDOWS 3
/* The copier's zeros take no room on the line, but a slow disk may have to write them. */
#define ZEROS_ROOM   (8 * (uint64_t)DISK_ZEROS_MAX)
#define SENT_AT_ONCE 64 /* requests */

/* The other host's cache is flushed at least this often, so that the last flush is short. */
#define FLUSH_EVERY  (10 * VI_SEC)
#define LVM_PATIENCE (60 * VI_SEC)
#define LOOK_MS      500
#define WHY          160

struct item {
    STAILQ_ENTRY(item) link;
    enum sender_lane lane;
    enum disk_command command;
    uint64_t handle;
    uint32_t *answer; /* NULL: it isn't a question */
    vi_time queued_at;
    uint64_t carried_before;
    size_t room, zeros; /* what it takes of its lane, and of ZEROS_ROOM */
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
    uint64_t zeros;
    uint64_t carried; /* bytes of all requests that were answered */
    struct window window;
    uint32_t known; /* the answer to DISK_FLAG_HELLO */
    struct {
        uint8_t *to; /* it is its caller's again once the sender has failed */
        size_t left;
        bool begun; /* its reply has come, and its bytes follow */
    } read;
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

static struct item *new_item(enum sender_lane lane, const struct disk_request *q, const void *data)
{
    size_t brings = disk_request_brings(q), len = DISK_REQUEST_SIZE + brings;
    struct item *it = malloc(sizeof *it + len);
    if (!it)
        return NULL;

    *it = (struct item){.lane = lane, .command = q->command, .room = len, .len = len};
    if (q->command == DISK_ZEROS && lane == SENDER_COPIER)
        it->zeros = q->length;
    else if (q->command == DISK_ZEROS)
        it->room = q->length;

    if (data)
        memcpy(it->bytes + DISK_REQUEST_SIZE, data, brings);
    else
        memset(it->bytes + DISK_REQUEST_SIZE, 0, brings);
    return it;
}

/* Returns the request's handle, or 0 if nothing is sent any more. */
static uint64_t enqueue(struct sender *s, enum sender_lane lane, struct disk_request q,
                        const void *data, uint32_t *answer)
{
    struct item *it = new_item(lane, &q, data);
    bool idle = false;
    if (!it) {
        sender_fail(s, "out of memory");
        return 0;
    }
    it->answer = answer;
    it->queued_at = vi_clock_boottime();

    pthread_mutex_lock(&s->lock);
    q.handle = it->handle = s->failed || s->retired ? 0 : ++s->queued;
    if (q.handle) {
        disk_request_encode(it->bytes, &q);
        STAILQ_INSERT_TAIL(&s->queue, it, link);
        s->lane_bytes[lane] += it->room;
        s->zeros += it->zeros;
        it->carried_before = s->carried;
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
    s->lane_bytes[it->lane] -= it->room;
    s->zeros -= it->zeros;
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

/* With the lock. */
static void take_reply(struct sender *s, const struct item *it, const uint8_t *reply, vi_time now)
{
    if (it->answer)
        *it->answer = disk_reply_answer(reply);
    s->carried += it->len;
    window_answered(&s->window, s->carried - it->carried_before, now - it->queued_at);
    answered(s);
}

/* Takes what belongs to sender_read() of these bytes, and returns how much. With the lock. */
static size_t take_read(struct sender *s, const uint8_t *bytes, size_t len)
{
    if (!s->read.begun)
        return 0;

    size_t n = MIN(len, s->read.left);
    if (!s->failed)
        s->read.to = mempcpy(s->read.to, bytes, n);
    s->read.left -= n;
    s->read.begun = s->read.left > 0;
    if (!s->read.begun)
        answered(s);
    return n;
}

/* These two return NULL, or why the stream is of no use any more. */
static const char *send_some(struct sender *s, vi_time now)
{
    struct iovec parts[SENT_AT_ONCE];
    struct msghdr all = {.msg_iov = parts};

    pthread_mutex_lock(&s->lock);
    for (struct item *it = s->unsent; it && all.msg_iovlen < SENT_AT_ONCE;
         it = STAILQ_NEXT(it, link))
        parts[all.msg_iovlen++] = (struct iovec){it->bytes + it->sent, it->len - it->sent};
    pthread_mutex_unlock(&s->lock);

    ssize_t n = sendmsg(s->fd, &all, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? NULL : DISK_LOST_TEXT;
    s->moved_at = now;

    pthread_mutex_lock(&s->lock);
    s->unsent->sent += (size_t)n;
    while (s->unsent && s->unsent->sent >= s->unsent->len) {
        size_t beyond = s->unsent->sent - s->unsent->len;
        if ((s->unsent = STAILQ_NEXT(s->unsent, link)))
            s->unsent->sent = beyond;
    }
    settle_disconnect(s);
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

static const char *take_replies(struct sender *s, vi_time now)
{
    const char *trouble = NULL;
    ssize_t n =
        recv(s->fd, s->replies + s->replies_len, sizeof s->replies - s->replies_len, MSG_DONTWAIT);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : DISK_LOST_TEXT;
    s->moved_at = s->heard_at = now;
    s->replies_len += (size_t)n;

    pthread_mutex_lock(&s->lock);
    size_t at = take_read(s, s->replies, s->replies_len);
    while (!trouble && s->replies_len - at >= DISK_REPLY_SIZE) {
        const struct item *first = STAILQ_FIRST(&s->queue);
        uint64_t handle;
        int err = disk_reply_decode(s->replies + at, &handle);
        if (err == VI_EPROTO || !first || first == s->unsent || handle != first->handle ||
            (!err && !first->answer && disk_reply_answer(s->replies + at)))
            trouble = "the disk's stream has an invalid reply";
        else if (err)
            trouble = "the storage of the receiving host has failed";
        else if (first->command == DISK_READ)
            s->read.begun = true;
        else
            take_reply(s, first, s->replies + at, now);

        at += DISK_REPLY_SIZE;
        at += take_read(s, s->replies + at, s->replies_len - at);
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
    (void)enqueue(s, SENDER_COPIER, (struct disk_request){.command = DISK_FLUSH}, NULL, NULL);
}

/* Returns false when the thread's work is over. */
static bool turn(struct sender *s)
{
    struct pollfd p[2] = {{.fd = s->fd, .events = POLLIN}, {.fd = s->wake, .events = POLLIN}};
    const char *trouble = NULL;
    bool unsent, idle, over;
    eventfd_t count;
    vi_time now;

    pthread_mutex_lock(&s->lock);
    unsent = s->unsent != NULL;
    idle = STAILQ_EMPTY(&s->queue);
    bool waits_for_lvm = !idle && STAILQ_FIRST(&s->queue)->command == DISK_HISTORY;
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
        trouble = send_some(s, now);
    if (!trouble && now - s->moved_at > (waits_for_lvm ? LVM_PATIENCE : s->patience))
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
    file_close(s->wake);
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

/* With the lock. */
static bool is_full(const struct sender *s, enum sender_lane lane)
{
    size_t bytes = s->lane_bytes[lane],
           room = s->window.bytes * (lane == SENDER_COPIER ? COPIER_WINDOWS : 1);
    return !s->failed && ((bytes >= least_room[lane] && (bytes >= room || bytes >= WINDOW_MOST)) ||
                          (lane == SENDER_COPIER && s->zeros >= ZEROS_ROOM));
}

int sender_room(struct sender *s, enum sender_lane lane)
{
    bool failed;
    pthread_mutex_lock(&s->lock);
    while (is_full(s, lane))
        pthread_cond_wait(&s->changed, &s->lock);
    failed = s->failed;
    pthread_mutex_unlock(&s->lock);
    return failed ? VI_EIO : 0;
}

bool sender_has_room(struct sender *s, enum sender_lane lane)
{
    pthread_mutex_lock(&s->lock);
    bool has = !is_full(s, lane);
    pthread_mutex_unlock(&s->lock);
    return has;
}

int sender_write(struct sender *s, enum sender_lane lane, uint64_t at, const void *data, size_t len)
{
    for (size_t done = 0, n; done < len; done += n) {
        const uint8_t *bytes = data ? (const uint8_t *)data + done : NULL;
        bool zeros = !data;
        size_t most = zeros ? DISK_ZEROS_MAX : DISK_IO_MAX;

        n = len - done < most ? len - done : most;
        if (data)
            n = zeros_stretch(bytes, n, at + done, &zeros);

        struct disk_request q = {
            .command = zeros ? DISK_ZEROS : DISK_WRITE, .offset = at + done, .length = (uint32_t)n};
        if (!enqueue(s, lane, q, bytes, NULL)) {
            sender_fail(s, "the guest wrote after its copy had ended");
            return VI_EIO;
        }
    }
    return 0;
}

int sender_read(struct sender *s, uint64_t at, uint8_t *data, size_t len)
{
    const struct disk_request q = {.command = DISK_READ, .offset = at, .length = (uint32_t)len};

    pthread_mutex_lock(&s->lock);
    s->read.to = data;
    s->read.left = len;
    pthread_mutex_unlock(&s->lock);
    return sender_ask(s, q);
}

uint64_t sender_compare(struct sender *s, const struct disk_hasher *h, uint64_t at,
                        const uint8_t *region, uint32_t *equal)
{
    const struct disk_request q = {.command = DISK_COMPARE,
                                   .flags = h->gmac ? DISK_FLAG_KEYED : 0,
                                   .offset = at,
                                   .length = DISK_REGION_BYTES};
    uint8_t hashes[DISK_REGION_BLOCKS * DISK_HASH];

    disk_hash_blocks(h, hashes, region);
    return enqueue(s, SENDER_COPIER, q, hashes, equal);
}

bool sender_has_answer(struct sender *s, uint64_t ticket)
{
    pthread_mutex_lock(&s->lock);
    bool has = s->answered >= ticket;
    pthread_mutex_unlock(&s->lock);
    return has;
}

int sender_await(struct sender *s, uint64_t ticket)
{
    pthread_mutex_lock(&s->lock);
    while (!s->failed && s->answered < ticket)
        pthread_cond_wait(&s->changed, &s->lock);
    bool failed = s->failed;
    pthread_mutex_unlock(&s->lock);
    return failed ? VI_EIO : 0;
}

int sender_drain(struct sender *s)
{
    pthread_mutex_lock(&s->lock);
    uint64_t last = s->queued;
    pthread_mutex_unlock(&s->lock);
    return sender_await(s, last);
}

int sender_ask(struct sender *s, struct disk_request q)
{
    uint64_t handle = enqueue(s, SENDER_COPIER, q, NULL, NULL);
    return handle ? sender_await(s, handle) : VI_EIO;
}

uint64_t sender_queue(struct sender *s, struct disk_request q, const void *data, uint32_t *answer)
{
    return enqueue(s, SENDER_COPIER, q, data, answer);
}

int sender_question(struct sender *s, uint16_t flags, uint64_t token, uint32_t *answer)
{
    const struct disk_request q = {.command = DISK_FLUSH, .flags = flags, .token = token};
    uint64_t handle = enqueue(s, SENDER_COPIER, q, NULL, answer);
    return handle ? sender_await(s, handle) : VI_EIO;
}

int sender_greet(struct sender *s, bool keyed)
{
    return sender_question(s, DISK_FLAG_HELLO | (keyed ? DISK_FLAG_KEYED : 0), 0, &s->known);
}

int sender_offer_history(struct sender *s)
{
    return sender_question(s, DISK_FLAG_HELLO | DISK_FLAG_KEYED | DISK_FLAG_HISTORY, 0, &s->known);
}

uint32_t sender_known(struct sender *s)
{
    pthread_mutex_lock(&s->lock);
    uint32_t known = s->known;
    pthread_mutex_unlock(&s->lock);
    return known;
}

bool sender_knows(struct sender *s, uint32_t what)
{
    return sender_known(s) & what;
}

int sender_retire(struct sender *s)
{
    pthread_mutex_lock(&s->lock);
    s->retired = true;
    pthread_mutex_unlock(&s->lock);
    return sender_drain(s);
}
