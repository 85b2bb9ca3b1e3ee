/* See qemu_server.h.
 *
 * The guest's writes and the job's come over one connection. Only the job should wait for the line,
 * so both are queued at once, and a second thread holds the job's replies back until there is room.
 * A write counts as the job's if it has the job's grain. A wrong guess only costs time. */
#include "xen/disks/copy/qemu_server.h"

#include <endian.h>
#include <fcntl.h>
#include <linux/nbd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/zeros.h"

#define PIECE (256 << 10)
/* Regions of an old copy whose hashes are kept: 64 MiB of them, for the disk's first 128 GiB. */
#define OLD_REGIONS_MOST ((uint64_t)1 << 22)

enum { READ_END, WRITE_END };

struct qemu_server {
    int fd;
    const struct disk_source *from;
    struct sender *sender;
    pthread_t thread, replier;
    int held[2];              /* a pipe of the replies that are held back */
    pthread_mutex_t replying; /* protects writing to fd */
    atomic_uint_least64_t taken;

    /* The hashes of the other host's regions. One that was written since is zeros. */
    uint8_t (*old)[DISK_HASH];
    uint64_t n_old;
    uint8_t data[PIECE];
};

/* ---- the old copy */

/* The other host sends them all before it lets go of its stream. */
static void read_hashes(struct qemu_server *s, int hashes)
{
    uint64_t regions = disk_regions(s->from->sectors),
             kept = regions < OLD_REGIONS_MOST ? regions : OLD_REGIONS_MOST;
    const uint64_t at_once = DISK_SECTOR / DISK_HASH;

    s->old = sodium_init() < 0 ? NULL : calloc((size_t)kept, DISK_HASH);
    s->n_old = s->old ? kept : 0;

    for (uint64_t done = 0, n; done < regions; done += n) {
        n = regions - done < at_once ? regions - done : at_once;
        if (!file_read_all(hashes, s->data, (size_t)n * DISK_HASH))
            return;
        if (done + n <= s->n_old)
            memcpy(s->old[done], s->data, (size_t)n * DISK_HASH);
        if (s->from->told)
            s->from->told(s->from->arg, 0, s->from->sectors - (regions - done));
    }
}

/* The bytes are inside one region. If the other host lacks them, it will be written to. */
static bool is_there(struct qemu_server *s, uint64_t at, const uint8_t *data, size_t len)
{
    uint64_t region = at / DISK_REGION_BYTES;
    uint8_t hash[DISK_HASH];

    if (region >= s->n_old || vi_all_zeros(s->old[region], DISK_HASH))
        return false;
    if (len == DISK_REGION_BYTES) {
        disk_hash(NULL, hash, data, len);
        if (!memcmp(hash, s->old[region], DISK_HASH))
            return true;
    }
    memset(s->old[region], 0, DISK_HASH);
    return false;
}

static bool send_piece(struct qemu_server *s, enum sender_lane lane, uint64_t at, size_t len)
{
    size_t from = 0;

    for (size_t done = 0, n; done < len; done += n) {
        n = DISK_REGION_BYTES - (at + done) % DISK_REGION_BYTES;
        n = n < len - done ? n : len - done;
        if (!is_there(s, at + done, s->data + done, n))
            continue;
        if (sender_write(s->sender, lane, at + from, s->data + from, done - from))
            return false;
        from = done + n;
    }
    return !sender_write(s->sender, lane, at + from, s->data + from, len - from);
}

/* ---- the server */

/* nbd's old greeting needs no answer. With TRIM, what the guest discards becomes zeros: QEMU takes
 * those sectors for copied, and the other host may have anything there. WRITE_ZEROES isn't offered,
 * because QEMU would begin by clearing the old copy. */
static bool greet(const struct qemu_server *s)
{
    struct {
        char magic[8];
        uint64_t old_style, bytes;
        uint32_t flags;
        uint8_t zeros[124];
    } greeting = {.old_style = htobe64(0x420281861253),
                  .bytes = htobe64(s->from->sectors * DISK_SECTOR),
                  .flags = htobe32(NBD_FLAG_HAS_FLAGS | NBD_FLAG_SEND_TRIM)};

    memcpy(greeting.magic, "NBDMAGIC", sizeof greeting.magic);
    return file_send_all(s->fd, &greeting, sizeof greeting);
}

static bool pass_on(struct qemu_server *s, enum sender_lane lane, uint64_t at, uint64_t len,
                    bool zeros)
{
    uint64_t size = s->from->sectors * DISK_SECTOR;

    if (at > size || len > size - at || (at | len) % DISK_SECTOR)
        return false;
    if (zeros)
        memset(s->data, 0, sizeof s->data);

    for (uint64_t done = 0, n; done < len; done += n) {
        bool waits = lane != SENDER_COPIER || done >= QEMU_JOB_BUFFER;
        n = len - done < PIECE ? len - done : PIECE;
        if ((!zeros && !file_read_all(s->fd, s->data, (size_t)n)) ||
            (waits && sender_room(s->sender, lane)) || !send_piece(s, lane, at + done, (size_t)n))
            return false;
        atomic_fetch_add(&s->taken, n);
    }
    return true;
}

static bool send_reply(struct qemu_server *s, const struct nbd_reply *reply)
{
    pthread_mutex_lock(&s->replying);
    bool sent = file_send_all(s->fd, reply, sizeof *reply);
    pthread_mutex_unlock(&s->replying);
    return sent;
}

static bool serve_one(struct qemu_server *s)
{
    struct nbd_request q;
    struct nbd_reply reply = {.magic = htobe32(NBD_REPLY_MAGIC)};

    if (!file_read_all(s->fd, &q, sizeof q) || be32toh(q.magic) != NBD_REQUEST_MAGIC)
        return false;
    uint16_t command = (uint16_t)be32toh(q.type);
    uint64_t at = be64toh(q.from), len = be32toh(q.len);
    bool of_job = (at | len) % QEMU_JOB_GRAIN == 0;
    memcpy(reply.handle, q.handle, sizeof reply.handle);

    if ((command != NBD_CMD_WRITE && command != NBD_CMD_TRIM) ||
        !pass_on(s, of_job ? SENDER_COPIER : SENDER_EARLY, at, len, command == NBD_CMD_TRIM))
        return false;
    if (of_job && !sender_has_room(s->sender, SENDER_COPIER))
        return write(s->held[WRITE_END], &reply, sizeof reply) == sizeof reply;
    return !sender_error(s->sender, NULL, 0) && send_reply(s, &reply);
}

static void *serve(void *server)
{
    struct qemu_server *s = server;

    for (bool on = greet(s); on;)
        on = serve_one(s);
    sender_fail(s->sender, "the guest's QEMU has ended the copy");
    shutdown(s->fd, SHUT_RDWR);
    return NULL;
}

/* It empties the pipe after an error, too, so that the server never waits for it in vain. */
static void *reply_later(void *server)
{
    struct qemu_server *s = server;
    struct nbd_reply reply;

    while (file_read_all(s->held[READ_END], &reply, sizeof reply))
        if (sender_room(s->sender, SENDER_COPIER) || !send_reply(s, &reply))
            shutdown(s->fd, SHUT_RDWR);
    return NULL;
}

/* ---- qemu_server.h */

static void destroy(struct qemu_server *s, bool has_replier)
{
    close(s->held[WRITE_END]);
    if (has_replier)
        pthread_join(s->replier, NULL);
    close(s->held[READ_END]);
    pthread_mutex_destroy(&s->replying);
    free(s->old);
    free(s);
}

struct qemu_server *qemu_server_start(int fd, const struct disk_source *from, struct sender *sender,
                                      int hashes)
{
    struct qemu_server *s = calloc(1, sizeof *s);
    if (!s || pipe2(s->held, O_CLOEXEC)) {
        free(s);
        return NULL;
    }
    s->fd = fd;
    s->from = from;
    s->sender = sender;
    pthread_mutex_init(&s->replying, NULL);
    if (hashes >= 0)
        read_hashes(s, hashes);

    bool has_replier = !vi_thread_start(&s->replier, reply_later, s);
    if (has_replier && !vi_thread_start(&s->thread, serve, s))
        return s;
    destroy(s, has_replier);
    return NULL;
}

uint64_t qemu_server_taken(struct qemu_server *s)
{
    return atomic_load(&s->taken);
}

void qemu_server_end(struct qemu_server *s)
{
    sender_fail(s->sender, "the copy has ended");
    shutdown(s->fd, SHUT_RDWR);
    pthread_join(s->thread, NULL);
    destroy(s, true);
}
