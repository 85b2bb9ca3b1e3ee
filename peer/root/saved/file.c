/* The kernel writes a file behind the packer's back, and reads it ahead of the unpacker. So the
 * storage and the CPU work at once, and the packer compresses only while it waits for the storage.
 * What is done with leaves the page cache at once. */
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
#include "xen/stream/pages.h"

/* The page cache is steered in aligned steps, since it drops only whole folios. */
#define STEP (UINT64_C(2) << 20)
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

static void advise(int file, uint64_t at, uint64_t len, int advice)
{
    (void)posix_fadvise(file, (off_t)at, (off_t)len, advice);
}

/* ---- writing ---- */

struct writer {
    int file;
    const struct saved_source *from;
    struct saved_seal *seal;
    struct packer *packer;
    struct effort effort;
    uint64_t started, stored; /* the storage has been given so many bytes, and has taken so many */
};

static int write_failed(char *why)
{
    if (errno == ENOSPC || errno == EDQUOT || errno == EFBIG)
        return FAIL(VI_EFULL, NO_SPACE);
    return FAIL(VI_EIO, "the file for its memory can't be written: %s", strerror(errno));
}

/* Returns false if the storage has failed, which a later fsync() wouldn't report again. */
static bool write_behind(struct writer *w)
{
    const unsigned waits =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

    for (; w->started + STEP <= w->seal->file_bytes; w->started += STEP)
        if (sync_file_range(w->file, (off_t)w->started, STEP, SYNC_FILE_RANGE_WRITE))
            return false;

    for (; w->started - w->stored > SAVED_CACHED - 2 * STEP; w->stored += STEP) {
        vi_time began = vi_clock_boottime();

        if (sync_file_range(w->file, (off_t)w->stored, STEP, waits))
            return false;
        effort_waited(&w->effort, vi_clock_boottime() - began, true);
        effort_delivered(&w->effort, STEP, 1);
        advise(w->file, w->stored, STEP, POSIX_FADV_DONTNEED);
    }
    return true;
}

static int write_chunk(struct writer *w, const struct pack_message *m, char *why)
{
    uint8_t head[SAVED_RECORD_HEAD];
    const uint64_t at = w->seal->file_bytes, len = sizeof head + m->len;

    if (at + len > w->from->room || saved_free_bytes(w->file) < len)
        return FAIL(VI_EFULL, NO_SPACE);

    saved_record_begin(head, &w->seal->last_checksum, m->bytes, m->len);
    w->seal->file_bytes += len;
    if (!file_write_all_at(w->file, head, sizeof head, at) ||
        !file_write_all_at(w->file, m->bytes, m->len, at + sizeof head) || !write_behind(w))
        return write_failed(why);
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
    if (!w.packer)
        return FAIL(VI_ENOMEM, "out of memory");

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
    advise(file, 0, 0, POSIX_FADV_DONTNEED);
    return 0;
}

/* ---- reading ---- */

/* Returns 0 or an error. A file that ends too early is damaged, but a failing drive may recover. */
static int read_at(int file, void *into, size_t len, uint64_t at, char *why)
{
    struct stat st;

    if (file_read_all_at(file, into, len, at))
        return 0;

    const int cause = errno;
    if (!fstat(file, &st) && at + len > (uint64_t)st.st_size)
        return FAIL(VI_EPROTO, DAMAGED ": it is too short");
    return FAIL(VI_EIO, "the file with its memory can't be read: %s", strerror(cause));
}

int saved_file_open(int file, struct saved_seal *seal, struct saved_head *head, char *why)
{
    uint8_t front[SAVED_CHUNKS_AT];
    struct stat st;
    int err = read_at(file, front, sizeof front, 0, why);

    if (err)
        return err;

    err = saved_front_decode(seal, head, front);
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
    uint64_t dropped, asked; /* the page cache has what lies between these */
};

static void read_ahead(struct reader *r)
{
    for (; r->dropped + STEP <= r->at; r->dropped += STEP)
        advise(r->file, r->dropped, STEP, POSIX_FADV_DONTNEED);
    for (; r->asked < r->dropped + SAVED_CACHED && r->asked < r->seal->file_bytes; r->asked += STEP)
        advise(r->file, r->asked, STEP, POSIX_FADV_WILLNEED);
}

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

static int read_chunk(struct reader *r, char *why)
{
    uint8_t head[SAVED_RECORD_HEAD];
    int err = read_at(r->file, head, sizeof head, r->at, why);

    if (err)
        return err;

    const size_t len = saved_record_length(head);
    r->at += sizeof head;
    if (len > SAVED_CHUNK_MAX || r->at + len > r->seal->file_bytes)
        return damaged_here(r, why);
    if ((err = read_at(r->file, r->chunk, len, r->at, why)) != 0)
        return err;

    r->at += len;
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
    int err = r.unpacker && r.chunk ? 0 : FAIL(VI_ENOMEM, "out of memory");

    while (!err && r.at < seal->file_bytes) {
        read_ahead(&r);
        err = read_chunk(&r, why);
    }
    if (!err && r.sent != seal->stream_bytes)
        err = damaged_here(&r, why);

    advise(file, 0, 0, POSIX_FADV_DONTNEED);
    unpacker_free(r.unpacker);
    free(r.chunk);
    return err;
}
