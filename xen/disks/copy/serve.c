/* The destination's side of a disk's copy: an nbd server. See disk.h. There is no handshake,
 * because the two hosts have agreed on the size before. Requests are answered in their order, and
 * the first error of the disk ends the copy. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/history.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/copy/note.h"
#include "xen/disks/copy/undo.h"
#include "xen/disks/kernel/chunks.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/verify/digest.h"

/* Bytes that may wait to be written to the disk. With more, a slow disk could not answer a flush in
 * time. */
#define BEHIND_MOST (32 << 20)
/* A pool is measured again when this copy may have taken this part of it, or so many sectors. Other
 * copies and guests take from it, too. */
#define CREDIT_PART 16
#define CREDIT_MOST ((1 << 30) / DISK_SECTOR)

struct server {
    int fd, disk;
    const struct disk_target *to;
    uint64_t size, behind;
    bool begun;                /* the first request has come */
    bool decided;              /* how a standby's copy catches up */
    bool whole;                /* the source has said that the copy has everything */
    bool written;              /* the first write has come */
    bool syncs_writes;         /* see DISK_KNOWS_SWITCH */
    bool unsynced;             /* a reply that is kept back may be that of such a write */
    int failure;               /* errno of the disk's first error; the copy isn't complete then */
    uint8_t *data, *scratch;   /* of DISK_IO_MAX bytes each */
    struct disk_hasher hasher; /* with the key, once that is made */
    struct nbd_watch *watch;   /* NULL: a migration */
    struct undo undo;
    bool by_history; /* both hosts have agreed on that */
    struct history_server history;
    bool kept;                   /* the answer to the latest question of keep.h */
    uint8_t digest[DISK_SECTOR]; /* the same of digest.h */
    struct pool pool;
    uint64_t credit; /* sectors that may be taken until the pool is measured again */
    /* Small requests that come together take one read, and their replies one write. */
    uint8_t in[64 << 10], out[16 * DISK_REPLY_SIZE];
    size_t in_from, in_to, out_len;
};

static void step(struct server *s)
{
    if (s->watch)
        atomic_fetch_add(&s->watch->steps, 1);
}

static void tell_failure(const struct server *s)
{
    if (s->to->failed)
        s->to->failed(s->to->arg);
}

/* Writes that have come together share one sync. */
static bool sync_writes(struct server *s)
{
    step(s);
    s->unsynced = fdatasync(s->disk) != 0;
    if (s->unsynced && !s->failure)
        s->failure = errno;
    step(s);
    return !s->unsynced;
}

static bool send_replies(struct server *s)
{
    size_t len = s->out_len;
    s->out_len = 0;
    return (!s->unsynced || (!s->failure && sync_writes(s))) && file_send_all(s->fd, s->out, len);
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

static bool answer(struct server *s, const struct disk_request *q, uint32_t value)
{
    disk_answer_encode(s->out + s->out_len, q->handle, value);
    s->out_len += DISK_REPLY_SIZE;
    return s->out_len < sizeof s->out || send_replies(s);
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

static int take_sector_size(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    bool first = !s->begun, says = q->command == DISK_SECTOR_SIZE;
    s->begun = true;
    if (says && (!first || !s->to->sized))
        return vi_fail(VI_EPROTO, why, cap, "the disk's stream has an invalid request");
    if (!first || !s->to->sized)
        return 0;
    return s->to->sized(s->to->arg, says ? q->length : DISK_SECTOR, why, cap);
}

static bool asks_to_resume(const struct disk_request *q)
{
    return q->command == DISK_FLUSH && q->flags & DISK_FLAG_RESUME;
}

enum nbd_start nbd_watch_decide(struct nbd_watch *watch, enum nbd_start wish)
{
    int was = NBD_UNDECIDED;
    return atomic_compare_exchange_strong(&watch->start, &was, (int)wish) ? wish
                                                                          : (enum nbd_start)was;
}

/* A source that doesn't know the note's token may write anywhere, so the note must go first. */
static int decide_start(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    if (!s->watch || s->decided || q->command == DISK_SECTOR_SIZE)
        return 0;
    s->decided = true;

    bool knows = asks_to_resume(q) && q->token == s->watch->token;
    if (nbd_watch_decide(s->watch, knows ? NBD_RESUMES : NBD_TELLS_HASHES) == NBD_RESUMES ||
        note_remove(s->to->note) || !s->watch->token)
        return 0;
    return vi_fail(VI_EIO, why, cap, "the note of the standby copy can't be removed: %s",
                   strerror(errno));
}

/* Writes that an earlier agent has answered must be on the disk before the copy resumes. */
static bool flush(struct server *s, const struct disk_request *q, uint32_t *resumes)
{
    if (fdatasync(s->disk))
        return false;
    *resumes = s->watch && atomic_load(&s->watch->start) == NBD_RESUMES;
    if (!(q->flags & DISK_FLAG_WHOLE))
        return true;

    s->whole = true;
    if (s->to->partial)
        s->to->partial(s->to->arg, false);
    if (s->watch)
        note_write(s->to->note, q->token);
    return true;
}

/* What an incomplete copy holds must never reach the source. A mirror whose own disk fails could
 * give it to the guest, or write it over the true copy. A ping reads the first sector. */
static bool may_read(const struct server *s, const struct disk_request *q)
{
    return s->whole || (s->watch && q->offset == 0 && q->length == DISK_SECTOR);
}

/* The kernel's mirror sends its zeros like any other bytes. */
static bool write_thinly(struct server *s, const struct disk_request *q)
{
    bool well = true, zeros;

    for (size_t at = 0, n; well && at < q->length; at += n) {
        n = zeros_stretch(s->data + at, q->length - at, q->offset + at, &zeros);
        if (zeros)
            well = zeros_write(s->disk, true, q->offset + at, n, s->scratch);
        else if (s->whole) /* a guest waits for it, and the cache answers sooner */
            well = file_write_all_at(s->disk, s->data + at, n, q->offset + at);
        else
            well = chunks_write(s->disk, s->data + at, n, q->offset + at);
    }
    return well;
}

static bool write_data(void *server, uint64_t at, uint32_t len)
{
    struct server *s = server;

    return (s->to->thin ? write_thinly(s, &(struct disk_request){.offset = at, .length = len})
                        : file_write_all_at(s->disk, s->data, len, at)) &&
           go_behind(s, len);
}

/* What can't be read isn't equal, so it is written anew. */
static uint32_t equal_blocks(struct server *s, const struct disk_request *q)
{
    uint8_t ours[DISK_REGION_BLOCKS * DISK_HASH];
    uint32_t equal = 0;

    if (!file_read_all_at(s->disk, s->scratch, q->length, q->offset)) {
        tell_failure(s);
        return 0;
    }
    disk_hash_blocks(q->flags & DISK_FLAG_KEYED ? &s->hasher : NULL, ours, s->scratch);
    for (size_t i = 0; i < DISK_REGION_BLOCKS; i++)
        if (!memcmp(ours + i * DISK_HASH, s->data + i * DISK_HASH, DISK_HASH))
            equal |= 1U << i;
    return equal;
}

/* Zeros take no space, and are charged as one write. */
static uint64_t sectors_taken(const struct server *s, const struct disk_request *q)
{
    uint64_t chunk = s->pool.chunk * DISK_SECTOR,
             last = q->offset + (q->command == DISK_WRITE ? q->length - 1 : 0);

    return (last / chunk - q->offset / chunk + 1) * s->pool.chunk;
}

/* A pool counts a write only when that has left the cache. */
static bool pool_allows(struct server *s, const struct disk_request *q)
{
    if (!s->to->pooled || (q->command != DISK_WRITE && q->command != DISK_ZEROS))
        return true;

    if (!s->credit || s->credit < sectors_taken(s, q)) {
        if (!sync_writes(s))
            return false;
        if (!pool_of_path(&s->pool, s->to->pooled)) /* it was renamed or deleted */
            return true;
        if (s->pool.free < sectors_taken(s, q))
            return false;
        s->credit = MIN(s->pool.free / CREDIT_PART, CREDIT_MOST);
    }
    s->credit -= MIN(s->credit, sectors_taken(s, q));
    return true;
}

static void before_write(struct server *s, const struct disk_request *q)
{
    if (!s->written && !s->whole && !s->to->equal && s->to->partial)
        s->to->partial(s->to->arg, true);
    s->written = true;
    undo_save(&s->undo, s->disk, q->offset, q->length, s->scratch);
}

static bool carry_out(struct server *s, const struct disk_request *q, uint32_t *found)
{
    if (q->command == DISK_WRITE || q->command == DISK_ZEROS)
        before_write(s, q);
    switch (q->command) {
    case DISK_FLUSH: return flush(s, q, found);
    case DISK_WRITE: return write_data(s, q->offset, q->length);
    case DISK_ZEROS:
        return zeros_write(s->disk, s->to->thin, q->offset, q->length, s->scratch) &&
               go_behind(s, q->length);
    case DISK_COMPARE: *found = equal_blocks(s, q); return true;
    case DISK_READ: return file_read_all_at(s->disk, s->data, q->length, q->offset);
    default: return true;
    }
}

/* A standby that syncs all writes anyway has no use for it. */
static bool has_switch(const struct server *s)
{
    return s->watch && !s->watch->sync;
}

static bool answer_hello(struct server *s, const struct disk_request *q)
{
    struct disk_key *key = s->to->key;

    if (q->flags & DISK_FLAG_KEYED && key && !s->hasher.gmac) {
        randombytes_buf(key->bytes, sizeof key->bytes);
        atomic_store(&key->is_made, disk_hasher_set_key(&s->hasher, key->bytes));
    }

    s->by_history |= q->flags & DISK_FLAG_HISTORY && s->to->history;
    if (key)
        atomic_store(s->by_history ? &key->unwanted : &key->wanted, true);
    return answer(s, q,
                  DISK_KNOWS_BLOCKS | (has_switch(s) ? DISK_KNOWS_SWITCH : 0) |
                      (s->by_history ? DISK_KNOWS_HISTORY : 0) |
                      (s->to->wants_snapshots ? DISK_WANTS_SNAPSHOTS : 0) |
                      (s->to->digests ? DISK_KNOWS_DIGESTS : 0) |
                      (s->to->keep ? DISK_KEEPS_SNAPSHOTS : 0));
}

static int answer_keep(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    struct keep_question asked;

    if (!s->to->keep || !keep_decode(&asked, s->data, q->length) ||
        (asked.verb == KEEP_DRAFT && !s->whole))
        return vi_fail(VI_EPROTO, why, cap, "the disk's stream has an invalid request");
    if (!send_replies(s) || (asked.verb == KEEP_DRAFT && !sync_writes(s)))
        return VI_EIO;

    step(s);
    s->kept = s->to->keep(s->to->arg, &asked);
    step(s);
    return 1;
}

static bool is_about_keeping(const struct server *s, const struct disk_request *q)
{
    if (q->command == DISK_HISTORY)
        return q->flags == HISTORY_KEEP;
    return (q->command == DISK_READ || q->command == DISK_WRITE) && q->offset == s->size + KEEP_AT;
}

/* A write gets its reply first, so that a frozen guest doesn't wait for this host's LVM. */
static int serve_keep(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    if (q->command == DISK_WRITE)
        return reply(s, q, true) ? answer_keep(s, q, why, cap) : VI_EIO;

    if (q->command == DISK_READ) {
        memset(s->data, 0, q->length);
        s->data[0] = s->kept;
        return reply(s, q, true) ? 1 : VI_EIO;
    }

    int result = answer_keep(s, q, why, cap);
    return result < 0 || answer(s, q, s->kept) ? result : VI_EIO;
}

static bool is_about_digests(const struct server *s, const struct disk_request *q)
{
    return s->to->digests && (q->command == DISK_READ || q->command == DISK_WRITE) &&
           q->offset == s->size + DIGEST_AT && q->length == DISK_SECTOR;
}

/* What can't be read doesn't end the copy here, because the source repairs it. */
static void make_digest(struct server *s, const struct digest_question *asked)
{
    struct digest d = {0};

    memset(s->digest, 0, sizeof s->digest);
    if (digest_of_disk(&d, asked, s->disk, s->data))
        digest_encode(&d, s->digest);
    if (d.unreadable || asked->distrusts)
        tell_failure(s);

    /* A repair must meet the bytes that were hashed, and not those of the cache. */
    (void)posix_fadvise(s->disk, (off_t)asked->at, asked->length, POSIX_FADV_DONTNEED);
}

/* A write gets its reply first, so that the read of its answer is on the way meanwhile. */
static int serve_digest(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    struct digest_question asked;

    if (q->command == DISK_READ) {
        memcpy(s->data, s->digest, sizeof s->digest);
        return reply(s, q, true) ? 1 : VI_EIO;
    }
    if (!s->whole || !digest_question_decode(&asked, s->data, s->size))
        return vi_fail(VI_EPROTO, why, cap, "the disk's stream has an invalid request");
    if (!reply(s, q, true) || !send_replies(s))
        return VI_EIO;

    step(s);
    make_digest(s, &asked);
    step(s);
    return 1;
}

static int serve_history(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    uint32_t value = 0;

    if (!send_replies(s))
        return VI_EIO;
    if ((q->flags == HISTORY_CHANGES || q->flags == HISTORY_TAKE) && !sync_writes(s))
        return VI_EIO;
    /* A copy that was to resume gets snapshots instead, which may differ from it anywhere. */
    if (q->flags == HISTORY_CHANGES && s->watch && s->watch->token && !note_remove(s->to->note))
        return vi_fail(VI_EIO, why, cap, "the note of the standby copy can't be removed");

    step(s);
    int err =
        s->by_history ? history_answer(&s->history, s->to, q, (char *)s->data, &value) : VI_EPROTO;
    step(s);
    if (err)
        return vi_fail(err, why, cap, "a question about the disk's snapshots can't be answered");
    return answer(s, q, value) ? 1 : VI_EIO;
}

/* Whoever looks for partitions may read there, and gets zeros. */
static int serve_switch(struct server *s, const struct disk_request *q, char *why, size_t cap)
{
    if (q->command == DISK_READ) {
        memset(s->data, 0, q->length);
    } else if (q->command == DISK_WRITE && q->offset == s->size) {
        s->syncs_writes = s->data[0] == 1;
        s->unsynced |= s->syncs_writes;
    } else {
        return vi_fail(VI_EPROTO, why, cap, "the disk's stream has an invalid request");
    }
    return reply(s, q, true) ? 1 : VI_EIO;
}

static bool has_extra_block(const struct server *s)
{
    return has_switch(s) || s->to->keep || s->to->digests;
}

/* Returns 1 to continue, 0 when the source has ended the stream, or a vi_err. */
static int serve_one(struct server *s, char *why, size_t cap)
{
    uint8_t head[DISK_REQUEST_SIZE];
    struct disk_request q;
    uint32_t found = 0;
    bool well;
    int err;

    if (!receive(s, head, sizeof head))
        return VI_EIO;
    if (disk_request_decode(&q, head, s->size + (has_extra_block(s) ? DISK_BLOCK : 0)))
        return vi_fail(VI_EPROTO, why, cap, "the disk's stream has an invalid request");
    if ((err = take_sector_size(s, &q, why, cap)) != 0 ||
        (err = decide_start(s, &q, why, cap)) != 0)
        return err;
    if (disk_request_brings(&q) ? !receive(s, s->data, disk_request_brings(&q)) : !send_replies(s))
        return VI_EIO;
    if (is_about_digests(s, &q))
        return serve_digest(s, &q, why, cap);
    if (is_about_keeping(s, &q))
        return serve_keep(s, &q, why, cap);
    if (q.command == DISK_HISTORY)
        return serve_history(s, &q, why, cap);
    if (s->to->wants_snapshots && !s->by_history && q.command != DISK_FLUSH &&
        q.command != DISK_SECTOR_SIZE)
        return vi_fail(VI_EREFUSED, why, cap, "the disk comes without its snapshots");
    if (q.command == DISK_DISCONNECT)
        return 0;
    if (q.command != DISK_SECTOR_SIZE && q.offset + q.length > s->size)
        return serve_switch(s, &q, why, cap);
    if (q.command == DISK_READ && !may_read(s, &q))
        return reply(s, &q, false) ? 1 : VI_EIO;
    if (q.command == DISK_FLUSH && q.flags & DISK_FLAG_HELLO)
        return answer_hello(s, &q) ? 1 : VI_EIO;
    if (!pool_allows(s, &q)) {
        (void)reply(s, &q, false);
        return vi_fail(VI_EFULL, why, cap,
                       "the thin pool or file system of the receiving host is nearly full");
    }

    step(s);
    errno = 0;
    well = carry_out(s, &q, &found);
    s->unsynced |= s->syncs_writes && (q.command == DISK_WRITE || q.command == DISK_ZEROS);
    if (!well)
        s->failure = errno ? errno : EIO;
    step(s);
    if (well && (q.command == DISK_COMPARE || asks_to_resume(&q)))
        return answer(s, &q, found) ? 1 : VI_EIO;
    return reply(s, &q, well) && well ? 1 : VI_EIO;
}

static void roll_back(struct server *s)
{
    if (s->undo.fd < 0 || !s->written || s->whole || s->failure)
        return;
    shutdown(s->fd, SHUT_RDWR);
    if (undo_replay(&s->undo, s->data, write_data, s) && !fsync(s->disk) && s->to->partial)
        s->to->partial(s->to->arg, false);
}

int nbd_serve(int fd, const struct disk_target *to, struct nbd_watch *watch, char *why, size_t cap)
{
    int sync = watch && watch->sync ? O_DSYNC : 0;
    struct server s = {.fd = fd,
                       .disk = open(to->path, O_RDWR | O_CLOEXEC | sync),
                       .to = to,
                       .watch = watch,
                       .undo = undo_open(to->undo_in),
                       .data = aligned_alloc(DISK_SECTOR_MAX, DISK_IO_MAX),
                       .scratch = malloc(DISK_IO_MAX)};
    uint64_t sectors = 0;
    int err = s.disk < 0 || disk_target_sectors(to, &sectors) ? VI_ENOTFOUND
              : s.data && s.scratch && sodium_init() >= 0     ? 1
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
    if (err)
        roll_back(&s);
    undo_close(&s.undo);
    marks_free(&s.history.changed);

    if (watch)
        watch->failed = s.failure != 0;
    if (watch && s.failure)
        (void)note_remove(to->note);
    if (s.failure) {
        tell_failure(&s);
        snprintf(why, cap, "the storage of the receiving host has failed: %s", strerror(s.failure));
        err = VI_EIO;
    }

    if (s.disk >= 0 && to->close)
        to->close(to->arg, s.disk);
    else
        file_close(s.disk);
    disk_hasher_clear(&s.hasher);
    free(s.data);
    free(s.scratch);
    return err;
}

int disk_serve(int fd, const struct disk_target *to, char *why, size_t cap)
{
    return nbd_serve(fd, to, NULL, why, cap);
}
