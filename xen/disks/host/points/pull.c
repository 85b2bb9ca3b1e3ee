/* Asks the source for the blocks that differ, and writes them to an unfinished point.
 *
 * Several questions are under way, so that a long link stays full. Together they fit into the
 * socket's buffer: otherwise both hosts could wait to send. Each keeps the bytes that it has
 * hashed. So whole chunks are written, and the pool needn't read a shared one to copy it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/chunks.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/store/store_history.h"

#define OPEN_MOST       64
#define OPEN_BYTES_MOST ((size_t)8 << 20)

struct question {
    struct round_record range;
    uint8_t *data;
    bool is_unreadable; /* it counts as zeros, and all of it is written */
};

struct window {
    struct question open[OPEN_MOST];
    uint64_t asked, answered;
    size_t bytes;
};

static struct disk_host *host_of(const struct pull *p)
{
    return p->line->job->host;
}

static bool storage_fails(struct pull *p)
{
    (void)disk_job_fail(p->line->job, VI_EIO, "the receiver's storage has failed: %s",
                        strerror(errno));
    disk_history_note_failure(host_of(p)->store);
    return false;
}

static bool ignores_discards(const char *volume)
{
    char most[24];
    dev_t device;

    return !dm_number(volume, &device, NULL, 0) &&
           disk_attribute(device, "queue/discard_max_bytes", most, sizeof most) && most[0] == '0';
}

bool pull_open(struct pull *p)
{
    const struct disk_file volume = disk_point_path(host_of(p)->store, p->volume);
    struct pool pool;

    p->discards = !ignores_discards(volume.path);
    p->chunk = ROUND_CHUNK;
    if (pool_of_path(&pool, volume.path))
        p->chunk = MAX(p->chunk, pool.chunk * DISK_SECTOR);

    p->scratch = malloc(DISK_IO_MAX);
    p->reader = disk_open_direct(volume.path);
    p->writer = open(volume.path, O_RDWR | O_CLOEXEC);
    if (!p->scratch || p->reader < 0 || p->writer < 0)
        return disk_job_fail(p->line->job, VI_EIO, "%.128s can't be opened", volume.path);

    (void)posix_fadvise(p->writer, 0, 0, POSIX_FADV_RANDOM);
    return true;
}

void pull_close(struct pull *p)
{
    file_close(p->reader);
    file_close(p->writer);
    free(p->scratch);

    disk_turn_begin(host_of(p), NULL);
    p->volume.point->is.disk[p->volume.place].used -= p->credit;
    disk_turn_end(host_of(p));
}

/* ---- writing */

/* Writes come in rising order, so each chunk is paid for once. */
static bool pay_for(struct pull *p, uint64_t at, size_t len)
{
    uint64_t first = MAX(at - at % p->chunk, p->charged_to), end = roundup(at + len, p->chunk);
    uint64_t sectors = (end - first) / DISK_SECTOR;
    char why[DISK_WHY];

    if (sectors > p->credit) {
        uint64_t more = sectors - p->credit;

        disk_turn_begin(host_of(p), NULL);
        int err = disk_point_charge(host_of(p)->store, p->volume, p->quota, &more, why, sizeof why);
        disk_turn_end(host_of(p));
        if (err)
            return disk_job_fail(p->line->job, err, "%s", why);
        p->credit += more;
    }
    p->credit -= sectors;
    p->charged_to = end;
    return true;
}

/* Zeros are discards. They take space only in a part of a chunk, or if the pool ignores those. */
static bool write_zeros(struct pull *p, uint64_t at, size_t len)
{
    bool takes_no_space = p->discards && at % p->chunk == 0 && len % p->chunk == 0;

    return (takes_no_space || pay_for(p, at, len)) &&
           (zeros_write(p->writer, true, at, len, p->scratch) || storage_fails(p));
}

static bool write_data(struct pull *p, uint64_t at, const uint8_t *data, size_t len)
{
    return pay_for(p, at, len) && (chunks_write(p->writer, data, len, at) || storage_fails(p));
}

/* Gives all blocks of each chunk the same state. */
static void widen_to_chunks(const struct question *q, uint8_t *states)
{
    _Static_assert(BLOCK_EQUAL == 0, "an equal chunk has only zeros as its states");

    for (size_t at = 0; at < q->range.length; at += ROUND_CHUNK) {
        size_t len = MIN(ROUND_CHUNK, q->range.length - at);
        uint8_t *own = states + at / DISK_BLOCK;

        if (q->is_unreadable || !vi_all_zeros(own, round_blocks(len)))
            memset(own, vi_all_zeros(q->data + at, len) ? BLOCK_ZEROS : BLOCK_DATA,
                   round_blocks(len));
    }
}

static bool write_chunks(struct pull *p, const struct question *q, uint8_t *states)
{
    bool well = true;

    widen_to_chunks(q, states);
    for (size_t at = 0, n; well && at < q->range.length; at += n) {
        n = round_run(states, q->range.length, at);
        if (states[at / DISK_BLOCK] == BLOCK_ZEROS)
            well = write_zeros(p, q->range.offset + at, n);
        else if (states[at / DISK_BLOCK] == BLOCK_DATA)
            well = write_data(p, q->range.offset + at, q->data + at, n);
    }
    return well;
}

/* ---- asking */

static bool ask(struct pull *p, struct window *w, struct marks *m)
{
    struct question *q = &w->open[w->asked++ % OPEN_MOST];
    uint8_t hashes[ROUND_BRINGS];

    (void)round_take_range(p->line, m, ROUND_PIECE, &q->range);
    size_t len = q->range.length;
    w->bytes += len;
    if (!(q->data = aligned_alloc(DISK_SECTOR_MAX, roundup(len, (size_t)DISK_SECTOR_MAX))))
        return disk_job_fail(p->line->job, VI_ENOMEM, "out of memory");

    q->is_unreadable = !file_read_all_at(p->reader, q->data, len, q->range.offset);
    if (q->is_unreadable) {
        disk_history_note_failure(host_of(p)->store);
        memset(q->data, 0, len);
    }

    q->range.kind = vi_all_zeros(q->data, len) ? ROUND_BLANK : ROUND_HASHES;
    if (q->range.kind == ROUND_BLANK)
        return round_say(p->line, q->range, NULL);
    round_hash(&p->line->hasher, q->data, len, hashes);
    return round_say(p->line, q->range, hashes);
}

static bool take_blocks(struct pull *p, const struct question *q, const uint8_t *states)
{
    bool well = true;

    for (size_t at = 0, n; well && at < q->range.length; at += n) {
        n = round_run(states, q->range.length, at);
        switch (states[at / DISK_BLOCK]) {
        case BLOCK_EQUAL: continue;
        case BLOCK_ZEROS: memset(q->data + at, 0, n); break;
        case BLOCK_DATA: well = round_pass(p->line, false, q->data + at, n); break;
        default: return round_is_out_of_order(p->line);
        }
        p->differed += n;
    }
    return well;
}

static bool take_answer(struct pull *p, struct window *w)
{
    const struct question *q = &w->open[w->answered % OPEN_MOST];
    struct round_line *l = p->line;

    if (!round_expect(l, ROUND_ANSWER))
        return false;
    if (l->heard.offset != q->range.offset || l->heard.length != q->range.length)
        return round_is_out_of_order(l);
    if (!take_blocks(p, q, l->brought) || !write_chunks(p, q, l->brought))
        return false;

    p->compared += q->range.length;
    *p->done += q->range.length / DISK_SECTOR;
    w->bytes -= q->range.length;
    w->answered++;
    free(q->data);
    return true;
}

bool pull_marked(struct pull *p, struct marks *m)
{
    struct window w = {0};
    bool well = true;

    p->compared = p->differed = p->charged_to = 0;
    while (well && (m->n || w.answered < w.asked)) {
        bool may_ask = m->n && w.asked - w.answered < OPEN_MOST && w.bytes < OPEN_BYTES_MOST;

        well = may_ask ? ask(p, &w, m) : take_answer(p, &w);
    }

    while (w.answered < w.asked)
        free(w.open[w.answered++ % OPEN_MOST].data);
    return (!fsync(p->writer) || storage_fails(p)) && well;
}
