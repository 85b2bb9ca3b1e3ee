/* Puts a guest's writes and the copier's into one order. See relay.h.
 *
 * The mirror writes to both legs at once. So the copier may read a sector's former bytes although
 * the relay has passed the new ones on already. Therefore the relay notes which sectors the guest
 * writes, and the copier's bytes for these aren't sent. A write that comes later is sent later.
 *
 * To bound the memory, only the window in which the copier works is noted. When the window moves, a
 * barrier makes sure that the copier reads all that was written before. It begins anew
 * when deferred writes are taken, because a sector that it has noted may be among them. */
#include "xen/disks/copy/relay.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/marks.h"

struct relay {
    struct relay_config cfg;
    pthread_t thread;
    uint8_t *data;
    uint8_t in[16 << 10];
    size_t in_from, in_to;
    atomic_bool saw_fua;

    pthread_mutex_t lock; /* protects what follows, and the order in which writes are queued */
    uint64_t first, end;  /* the window; only the copier's thread changes it */
    uint8_t *written;     /* a bit for each sector of it */
    bool defers;
    struct marks deferred;
};

static size_t bitmap_bytes(const struct relay *r)
{
    return (size_t)(r->cfg.window + 7) / 8;
}

static bool is_written(const struct relay *r, uint64_t sector)
{
    uint64_t bit = sector - r->first;
    return r->written[bit / 8] >> (bit % 8) & 1;
}

/* ---- the guest's writes */

static void note_written(struct relay *r, uint64_t first, uint64_t end)
{
    for (uint64_t s = first > r->first ? first : r->first; s < end && s < r->end; s++)
        r->written[(s - r->first) / 8] |= (uint8_t)(1U << ((s - r->first) % 8));
}

/* These two need the lock. The sender remembers an error, and the copy ends with it. */
static void queue(struct relay *r, enum sender_lane lane, const struct disk_request *q)
{
    note_written(r, q->offset / DISK_SECTOR, (q->offset + q->length) / DISK_SECTOR);
    (void)sender_write(r->cfg.sender, lane, q->offset, r->data, q->length);
}

static void queue_or_defer(struct relay *r, const struct disk_request *q)
{
    if (sender_has_room(r->cfg.sender, SENDER_EARLY))
        queue(r, SENDER_EARLY, q);
    else
        marks_add(&r->deferred, q->offset, q->length);
}

static void pass_on(struct relay *r, const struct disk_request *q)
{
    if (q->flags & DISK_FLAG_FUA)
        atomic_store(&r->saw_fua, true);

    pthread_mutex_lock(&r->lock);
    bool early = r->defers;
    if (early)
        queue_or_defer(r, q);
    pthread_mutex_unlock(&r->lock);
    if (early || sender_room(r->cfg.sender, SENDER_GUEST))
        return;

    pthread_mutex_lock(&r->lock);
    queue(r, SENDER_GUEST, q);
    pthread_mutex_unlock(&r->lock);
}

/* Each read of the socket wakes the kernel's thread at its other end, in vain. So a small write
 * takes only one, for the request and its bytes. */
static bool receive(struct relay *r, uint8_t *to, size_t len)
{
    if (r->in_from == r->in_to && len < sizeof r->in) {
        ssize_t got = read(r->cfg.fd, r->in, sizeof r->in);
        r->in_from = 0;
        r->in_to = got > 0 ? (size_t)got : 0;
    }

    size_t have = r->in_to - r->in_from, n = have < len ? have : len;
    memcpy(to, r->in + r->in_from, n);
    r->in_from += n;
    return file_read_all(r->cfg.fd, to + n, len - n);
}

/* Flushes mean nothing here: the other host is flushed before its copy counts. The guest's reads
 * take another route. Only this host reads here, to look for partitions, and it gets zeros. */
static bool serve_one(struct relay *r)
{
    uint8_t head[DISK_REQUEST_SIZE], reply[DISK_REPLY_SIZE];
    struct disk_request q;
    if (!receive(r, head, sizeof head) ||
        disk_request_decode(&q, head, r->cfg.sectors * DISK_SECTOR) || q.command == DISK_DISCONNECT)
        return false;

    if (q.command == DISK_WRITE) {
        if (!receive(r, r->data, q.length))
            return false;
        pass_on(r, &q);
    }
    disk_reply_encode(reply, q.handle, 0);
    if (q.command != DISK_READ)
        return file_send_all(r->cfg.fd, reply, sizeof reply);
    memset(r->data, 0, q.length);
    return file_send_all(r->cfg.fd, reply, sizeof reply) &&
           file_send_all(r->cfg.fd, r->data, q.length);
}

static void *run(void *arg)
{
    struct relay *r = arg;
    while (serve_one(r))
        ;
    shutdown(r->cfg.fd, SHUT_RDWR);
    return NULL;
}

/* ---- relay.h */

static void destroy(struct relay *r)
{
    pthread_mutex_destroy(&r->lock);
    marks_free(&r->deferred);
    free(r->written);
    free(r->data);
    free(r);
}

struct relay *relay_start(const struct relay_config *cfg)
{
    struct relay *r = calloc(1, sizeof *r);
    if (!r)
        return NULL;
    r->cfg = *cfg;
    r->defers = true;
    r->data = malloc(DISK_IO_MAX);
    r->written = malloc(bitmap_bytes(r));
    pthread_mutex_init(&r->lock, NULL);

    if (r->data && r->written && marks_init(&r->deferred, cfg->sectors) &&
        !vi_thread_start(&r->thread, run, r))
        return r;
    destroy(r);
    return NULL;
}

void relay_free(struct relay *r)
{
    if (!r)
        return;
    shutdown(r->cfg.fd, SHUT_RDWR);
    pthread_join(r->thread, NULL);
    destroy(r);
}

int relay_before_read(struct relay *r, uint64_t first, uint64_t sectors, char *why, size_t cap)
{
    if (first >= r->first && first + sectors <= r->end)
        return 0;

    pthread_mutex_lock(&r->lock);
    r->first = first;
    r->end = first + r->cfg.window;
    memset(r->written, 0, bitmap_bytes(r));
    pthread_mutex_unlock(&r->lock);
    return r->cfg.barrier(r->cfg.arg, why, cap);
}

int relay_send_read(struct relay *r, uint64_t first, uint64_t sectors, const uint8_t *data)
{
    int err = 0;
    pthread_mutex_lock(&r->lock);
    for (uint64_t from = 0, to; from < sectors && !err; from = to + 1) {
        for (to = from; to < sectors && !is_written(r, first + to);)
            to++;
        if (to > from)
            err = sender_write(r->cfg.sender, SENDER_COPIER, (first + from) * DISK_SECTOR,
                               data ? data + from * DISK_SECTOR : NULL,
                               (size_t)(to - from) * DISK_SECTOR);
    }
    pthread_mutex_unlock(&r->lock);
    return err;
}

uint64_t relay_deferred(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    uint64_t n = r->deferred.n;
    pthread_mutex_unlock(&r->lock);
    return n;
}

int relay_take_deferred(struct relay *r, bool last, void (*each)(void *arg, uint64_t region),
                        void *arg, char *why, size_t cap)
{
    pthread_mutex_lock(&r->lock);
    bool any = r->deferred.n > 0;
    r->defers &= !last;
    r->end = r->first;
    for (uint64_t region; marks_take(&r->deferred, 1, &region);)
        each(arg, region);
    pthread_mutex_unlock(&r->lock);

    return any ? r->cfg.barrier(r->cfg.arg, why, cap) : 0;
}

bool relay_saw_fua(struct relay *r)
{
    return atomic_load(&r->saw_fua);
}
