/* The destination's side of a disk's copy: an nbd server. See disk.h. There is no handshake,
 * because the two hosts have agreed on the size before. Requests are answered in their order, and
 * the first error of the disk ends the copy. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"

/* Bytes that may wait to be written to the disk. With more, a slow disk could not answer a flush in
 * time. */
#define BEHIND_MOST (32 << 20)

struct server {
    int fd, disk;
    const struct disk_target *to;
    uint64_t size, behind;
    bool begun;  /* the first request has come */
    bool whole;  /* the source has said that the copy has everything */
    int failure; /* errno of the disk's first error; the copy isn't complete then */
    uint8_t *data;
    struct nbd_watch *watch; /* NULL: a migration */
    /* Small requests that come together take one read, and their replies one write. */
    uint8_t in[64 << 10], out[16 * DISK_REPLY_SIZE];
    size_t in_from, in_to, out_len;
};

static bool send_replies(struct server *s)
{
    size_t len = s->out_len;
    s->out_len = 0;
    return file_send_all(s->fd, s->out, len);
}

/* No reply is kept back while this waits for the source. */
static bool receive(struct server *s, uint8_t *to, size_t len)
{
    for (;;) {
        size_t have = s->in_to - s->in_from, n = have < len ? have : len;
        ssize_t got;
        memcpy(to, s->in + s->in_from, n);
        s->in_from += n;
        to += n;
        len -= n;
        if (!len || !send_replies(s))
            return !len;
        if (len >= sizeof s->in)
            return file_read_all(s->fd, to, len);
        got = read(s->fd, s->in, sizeof s->in);
        if (got == 0 || (got < 0 && errno != EINTR))
            return false;
        s->in_from = 0;
        s->in_to = got < 0 ? 0 : (size_t)got;
    }
}

static bool reply(struct server *s, const struct disk_request *q, bool well)
{
    disk_reply_encode(s->out + s->out_len, q->handle, well ? 0 : EIO);
    s->out_len += DISK_REPLY_SIZE;
    if (well && q->command == DISK_WRITE && s->out_len < sizeof s->out &&
        !(s->watch && s->watch->sync))
        return true;
    return send_replies(s) &&
           (!well || q->command != DISK_READ || file_send_all(s->fd, s->data, q->length));
}

/* Writes to the disk continuously, so that a flush has little left to do. */
static bool go_behind(struct server *s, uint32_t length)
{
    s->behind += length;
    if (s->behind < BEHIND_MOST)
        return true;
    s->behind = 0;
    return sync_file_range(s->disk, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0;
}

static void step(struct server *s)
{
    if (s->watch)
        atomic_fetch_add(&s->watch->steps, 1);
}

static int take_sector_size(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    bool first = !s->begun, says = q->command == DISK_SECTOR_SIZE;
    s->begun = true;
    if (says && (!first || !s->to->sized)) {
        snprintf(why, cap, "the disk's stream has an invalid request");
        return VI_EPROTO;
    }
    if (!first || !s->to->sized)
        return 0;
    return s->to->sized(s->to->arg, says ? q->length : DISK_SECTOR, why, cap);
}

/* What an incomplete copy holds must never reach the source. An earlier release would give it to
 * the guest, or write it over the true copy, when its own disk fails. A ping reads the first
 * sector. */
static bool may_read(const struct server *s, const struct disk_request *q)
{
    return s->whole || (s->watch && q->offset == 0 && q->length == DISK_SECTOR);
}

static bool is_zeros(const uint8_t *data, size_t len)
{
    return len && !data[0] && !memcmp(data, data + 1, len - 1);
}

/* Piece by piece, since a thin volume takes room in pieces. */
static bool write_thinly(struct server *s, const struct disk_request *q)
{
    for (size_t at = 0, n; at < q->length; at += n) {
        uint8_t *piece = s->data + at;
        n = q->length - at < DISK_REGION_BYTES ? q->length - at : DISK_REGION_BYTES;
        if (is_zeros(piece, n)) {
            if (file_read_all_at(s->disk, piece, n, q->offset + at) && is_zeros(piece, n))
                continue;
            memset(piece, 0, n);
        }
        if (!file_write_all_at(s->disk, piece, n, q->offset + at))
            return false;
    }
    return true;
}

static bool carry_out(struct server *s, const struct disk_request *q)
{
    switch (q->command) {
    case DISK_FLUSH: s->whole |= (q->flags & DISK_FLAG_WHOLE) != 0; return fdatasync(s->disk) == 0;
    case DISK_WRITE:
        return (s->to->thin ? write_thinly(s, q)
                            : file_write_all_at(s->disk, s->data, q->length, q->offset)) &&
               go_behind(s, q->length);
    case DISK_READ: return file_read_all_at(s->disk, s->data, q->length, q->offset);
    default: return true;
    }
}

/* Returns 1 to continue, 0 when the source has ended the stream, or a vi_err. */
static int serve_one(struct server *s, char *why, size_t cap)
{
    uint8_t head[DISK_REQUEST_SIZE];
    struct disk_request q;
    bool well;
    int err;

    if (!receive(s, head, sizeof head))
        return VI_EIO;
    if (disk_request_decode(&q, head, s->size)) {
        snprintf(why, cap, "the disk's stream has an invalid request");
        return VI_EPROTO;
    }
    if ((err = take_sector_size(s, &q, why, cap)) != 0)
        return err;
    if (q.command == DISK_WRITE ? !receive(s, s->data, q.length) : !send_replies(s))
        return VI_EIO;
    if (q.command == DISK_DISCONNECT)
        return 0;
    if (q.command == DISK_READ && !may_read(s, &q))
        return reply(s, &q, false) ? 1 : VI_EIO;

    step(s);
    errno = 0;
    well = carry_out(s, &q);
    if (!well)
        s->failure = errno ? errno : EIO;
    step(s);
    return reply(s, &q, well) && well ? 1 : VI_EIO;
}

int nbd_serve(int fd, const struct disk_target *to, struct nbd_watch *watch, char *why, size_t cap)
{
    int sync = watch && watch->sync ? O_DSYNC : 0;
    struct server s = {.fd = fd,
                       .disk = open(to->path, O_RDWR | O_CLOEXEC | sync),
                       .to = to,
                       .watch = watch,
                       .data = malloc(DISK_IO_MAX)};
    uint64_t sectors = 0;
    int err = s.disk < 0 || disk_sectors(to->path, &sectors) ? VI_ENOTFOUND
              : s.data                                       ? 1
                                                             : VI_ENOMEM;

    s.size = sectors * DISK_SECTOR;
    if (err != 1)
        snprintf(why, cap, "%s: can't receive the disk here", to->path);
    else
        snprintf(why, cap, "the disk's stream ended too early");
    /* Pages that an earlier copy has failed to store may still be cached. In Linux 6.12, ext4 loses
     * what is written to them again, and reports no error. */
    if (err == 1)
        (void)posix_fadvise(s.disk, 0, 0, POSIX_FADV_DONTNEED);
    while (err == 1)
        err = serve_one(&s, why, cap);

    if (s.disk >= 0 && fsync(s.disk) && !s.failure)
        s.failure = errno;
    if (watch)
        watch->failed = s.failure != 0;
    if (s.failure) {
        snprintf(why, cap, "the storage of the receiving host has failed: %s", strerror(s.failure));
        err = VI_EIO;
    }

    if (s.disk >= 0)
        close(s.disk);
    free(s.data);
    return err;
}

int disk_serve(int fd, const struct disk_target *to, char *why, size_t cap)
{
    return nbd_serve(fd, to, NULL, why, cap);
}
