/* A spool writes a file behind the packer's back, and reads it ahead of the unpacker. So the
 * storage and the CPU work at once, and the packer compresses only while it waits for the storage.
 */
#include "peer/root/saved/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "overlay/pack/packer.h"
#include "overlay/pack/spares.h"
#include "overlay/pack/unpacker.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/root/saved/spool.h"
#include "xen/stream/pages.h"

/* The host's own state and its sparse disks may share the file system, and keep this much of it. */
#define RESERVE_PARTS 20
#define RESERVE_MOST  (UINT64_C(2) << 30)

#define FAIL(err, ...) vi_fail(err, why, SAVED_WHY, __VA_ARGS__)
#define NO_SPACE       "the host has too little space for its memory: free some in agent-dir"
#define DAMAGED        "the file with its memory is damaged"

uint64_t saved_free_bytes(int fd)
{
    struct statvfs fs;

    if (fstatvfs(fd, &fs))
        return 0;

    uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize;
    uint64_t reserve = (uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_PARTS;
    if (reserve > RESERVE_MOST)
        reserve = RESERVE_MOST;
    return available > reserve ? available - reserve : 0;
}

/* ---- writing ---- */

struct writer {
    int file;
    const struct saved_source *from;
    struct saved_seal *seal;
    struct packer *packer;
    struct effort effort;
    struct spool spool;
};

static int write_failed(char *why)
{
    if (errno == ENOSPC || errno == EDQUOT || errno == EFBIG)
        return FAIL(VI_EFULL, NO_SPACE);
    return FAIL(VI_EIO, "the file for its memory can't be written: %s", strerror(errno));
}

static int write_chunk(struct writer *w, const struct pack_message *m, char *why)
{
    uint8_t head[SAVED_RECORD_HEAD];
    const uint64_t len = sizeof head + m->len, ended = w->spool.ended;
    const vi_time waited = w->spool.waited;

    if (w->seal->file_bytes + len > w->from->room || saved_free_bytes(w->file) < len)
        return FAIL(VI_EFULL, NO_SPACE);

    saved_record_begin(head, &w->seal->last_checksum, m->bytes, m->len);
    w->seal->file_bytes += len;
    if (!spool_write(&w->spool, head, sizeof head) || !spool_write(&w->spool, m->bytes, m->len))
        return write_failed(why);

    effort_waited(&w->effort, w->spool.waited - waited, true);
    effort_delivered(&w->effort, (w->spool.ended - ended) * SPOOL_STEP, 1);
    return 0;
}

static int read_stream(struct writer *w, uint8_t *into, size_t room, char *why)
{
    const uint64_t exactly = w->from->exactly, left = exactly - w->seal->stream_bytes;
    const size_t wanted = exactly && left < room ? (size_t)left : room;
    const vi_time began = vi_clock_boottime();
    ssize_t n = 0;

    while (wanted && (n = recv(w->from->stream, into, wanted, MSG_WAITALL)) < 0 && errno == EINTR)
        ;
    if (n < 0 || (n == 0 && exactly && left))
        return FAIL(VI_ECANCELED, "the stream ended too early");

    const vi_time now = vi_clock_boottime();
    effort_waited(&w->effort, now - began, false);
    w->seal->stream_bytes += (uint64_t)n;
    packer_came(w->packer, now, (size_t)n);
    return 0;
}

int saved_file_write(int file, const struct saved_source *from, struct saved_seal *seal, char *why)
{
    struct writer w = {.file = file, .from = from, .seal = seal};
    int err = 0;

    seal->file_bytes = SAVED_CHUNKS_AT;
    seal->stream_bytes = seal->last_checksum = 0;
    effort_init(&w.effort, vi_clock_boottime(), 0, 0);
    w.packer =
        packer_new(&(struct pack_options){.packs = true, .blocks = &stream_pages}, &w.effort);
    if (!spool_open_to_write(&w.spool, file, SAVED_CHUNKS_AT) || !w.packer)
        err = FAIL(VI_ENOMEM, "out of memory");

    spares_open();
    while (!err && !packer_is_done(w.packer)) {
        struct pack_message *m = packer_next(w.packer, vi_clock_boottime(), true);
        size_t room;
        uint8_t *into = m ? NULL : packer_room(w.packer, &room);

        if (m)
            err = write_chunk(&w, m, why);
        else
            err = into ? read_stream(&w, into, room, why) : FAIL(VI_ENOMEM, "out of memory");
        spares_give(m);
    }
    if (!err && !spool_flush(&w.spool))
        err = write_failed(why);

    spool_close(&w.spool);
    packer_free(w.packer);
    spares_close();
    return err;
}

int saved_file_seal(int file, const struct saved_seal *seal, const struct saved_head *head,
                    char *why)
{
    uint8_t front[SAVED_CHUNKS_AT];

    if (!head)
        saved_seal_encode(seal, front);
    else if (saved_front_encode(seal, head, front))
        return FAIL(VI_EINVAL, "its description isn't valid");

    if (!file_write_all_at(file, front, head ? sizeof front : SAVED_SEAL, 0) || fdatasync(file))
        return write_failed(why);
    (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    return 0;
}

/* ---- reading ---- */

/* A file that ends before `end` is damaged, but a failing drive may recover. */
static int read_failed(int file, uint64_t end, char *why)
{
    const int cause = errno;
    struct stat st;

    if (!fstat(file, &st) && end > (uint64_t)st.st_size)
        return FAIL(VI_EPROTO, DAMAGED ": it is too short");
    return FAIL(VI_EIO, "the file with its memory can't be read: %s", strerror(cause));
}

int saved_file_open(int file, struct saved_seal *seal, struct saved_head *head, char *why)
{
    uint8_t front[SAVED_CHUNKS_AT];
    struct stat st;

    if (!file_read_all_at(file, front, sizeof front, 0))
        return read_failed(file, sizeof front, why);

    int err = saved_front_decode(seal, head, front);
    if (err == VI_EVERSION)
        return FAIL(err, "a later release of Violin has saved it");
    if (err)
        return FAIL(VI_EPROTO, DAMAGED " at its beginning");
    if (!fstat(file, &st) && (uint64_t)st.st_size != seal->file_bytes)
        return FAIL(VI_EPROTO, DAMAGED ": it has another size than it was written with");
    return 0;
}

struct reader {
    int file, stream;
    const struct saved_seal *seal;
    struct unpacker *unpacker;
    uint8_t *chunk;
    uint64_t at, checksum, sent;
    struct spool spool;
};

static int damaged_here(const struct reader *r, char *why)
{
    return FAIL(VI_EPROTO, DAMAGED " before byte %llu", (unsigned long long)r->at);
}

static int unpack_chunk(struct reader *r, size_t len, char *why)
{
    for (size_t at = 0, used, n; at < len; at += used) {
        const uint8_t *bytes = NULL;
        int err = unpacker_feed(r->unpacker, 0, r->chunk + at, len - at, &used, &bytes, &n);

        if (err == VI_ENOMEM)
            return FAIL(err, "out of memory");
        if (err || n > r->seal->stream_bytes - r->sent)
            return damaged_here(r, why);
        if (n && !file_send_all(r->stream, bytes, n))
            return FAIL(VI_ECANCELED, "the other end of the stream is closed");
        r->sent += n;
    }
    return unpacker_may_end(r->unpacker) ? 0 : damaged_here(r, why);
}

static int take(struct reader *r, uint8_t *into, size_t len, char *why)
{
    if (r->at + len > r->seal->file_bytes)
        return damaged_here(r, why);
    if (!spool_read(&r->spool, into, len))
        return read_failed(r->file, r->seal->file_bytes, why);

    r->at += len;
    return 0;
}

static int read_chunk(struct reader *r, char *why)
{
    uint8_t head[SAVED_RECORD_HEAD];
    int err = take(r, head, sizeof head, why);

    if (err)
        return err;

    const size_t len = saved_record_length(head);
    if ((err = len > SAVED_CHUNK_MAX ? damaged_here(r, why) : take(r, r->chunk, len, why)) != 0)
        return err;

    const bool is_last = r->at == r->seal->file_bytes;
    if (!saved_record_is_intact(head, &r->checksum, r->chunk) ||
        (is_last && r->checksum != r->seal->last_checksum))
        return damaged_here(r, why);
    return unpack_chunk(r, len, why);
}

int saved_file_read(int file, const struct saved_seal *seal, int stream, char *why)
{
    struct reader r = {.file = file,
                       .stream = stream,
                       .seal = seal,
                       .unpacker = unpacker_new(&(struct unpack_options){0}, -1),
                       .chunk = malloc(SAVED_CHUNK_MAX),
                       .at = SAVED_CHUNKS_AT};
    const bool is_open = spool_open_to_read(&r.spool, file, SAVED_CHUNKS_AT, seal->file_bytes);
    int err = is_open && r.unpacker && r.chunk ? 0 : FAIL(VI_ENOMEM, "out of memory");

    while (!err && r.at < seal->file_bytes)
        err = read_chunk(&r, why);
    if (!err && r.sent != seal->stream_bytes)
        err = damaged_here(&r, why);

    spool_close(&r.spool);
    unpacker_free(r.unpacker);
    free(r.chunk);
    return err;
}
