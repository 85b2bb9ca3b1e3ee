/* A guest that writes, reads and flushes from several threads, and holds each answer against what
 * its medium has really done. */
#ifndef TESTS_UNIT_JUDGING_GUEST_H
#define TESTS_UNIT_JUDGING_GUEST_H

#include <sys/resource.h>
#include <stdarg.h>
#include <sys/uio.h>

#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/xen/disks/ailing_medium.h"

#define THREADS        2   /* each has its own stripes */
#define MIRROR_BLOCKS  128 /* in a region of the kernel's mirror */
#define CHUNK_BLOCKS   16  /* in a chunk of a pool */
#define AFTER_BREACH_S 5   /* the case may hang then, and isn't waited for any longer */
#define FIRST_VERSION  2   /* an old copy has version 1 in some blocks */

static bool pooled; /* the volumes are those of `disk-pool` */

static struct {
    const struct medium *own;
    char device[DISK_PATH];
    int cache; /* the file below the device, whose cache would keep reads from the medium; or -1 */
    bool fua;  /* some writes have it */
    bool started;
    uint64_t seed;

    atomic_bool stop;
    atomic_bool uses_spares;
    /* In each round, each thread does all that a fault can meet, and then goes on at random. */
    atomic_uint round, round_done;
    atomic_bool is_full;
    atomic_uint met_full;
    bool salvaged;
    atomic_bool no_room; /* the file system below was full at some time */
    atomic_bool was_held;
    atomic_bool has_second; /* a standby answers for a read that fails */
    atomic_uint ops, threads;
    atomic_uint goal; /* it hurries until it has done so many */
    atomic_bool told; /* a flush has failed */
    _Atomic uint64_t acked[BLOCKS], begun[BLOCKS];
    atomic_uint fua_open[BLOCKS]; /* such writes that are under way, or have failed */
    pthread_t thread[THREADS];
} guest;

/* The first breach of the rule in this case, or "". */
static char breach[256];
static pthread_mutex_t breach_lock = PTHREAD_MUTEX_INITIALIZER;

static inline __attribute__((format(printf, 2, 3))) bool demand(bool holds, const char *format, ...)
{
    va_list args;
    if (holds)
        return true;
    va_start(args, format);
    pthread_mutex_lock(&breach_lock);
    if (!breach[0]) {
        vsnprintf(breach, sizeof breach, format, args);
        alarm(AFTER_BREACH_S);
    }
    pthread_mutex_unlock(&breach_lock);
    va_end(args);
    return false;
}

/* ---- the judge */

/* Only a cache in between can lose a write that was answered. */
static inline bool may_be_lost(unsigned b)
{
    return guest.cache >= 0 && guest.own->write_failed[b];
}

/* Returns whether the block is older than the guest's last write. */
static inline bool judge_block(const char *where, unsigned b, const void *data)
{
    uint8_t want[BLOCK];
    struct stamp s;
    uint64_t version = read_stamp(data, &s) ? s.version : 0, acked = guest.acked[b];
    stamp_block(want, b, version);
    demand(!memcmp(data, want, BLOCK) && version <= guest.begun[b],
           "%s: block %u has what the guest never wrote", where, b);
    demand(version >= acked || (may_be_lost(b) && (version >= FIRST_VERSION || IS_SPARE(b))),
           "%s: block %u has version %llu, not %llu", where, b, (unsigned long long)version,
           (unsigned long long)acked);
    return version < acked;
}

/* A pool copies all of a shared chunk before it is written to. */
static inline bool chunk_has_failed(unsigned b)
{
    bool has = false;
    for (unsigned i = 0, first = b - b % CHUNK_BLOCKS; pooled && i < CHUNK_BLOCKS; i++)
        has |= guest.own->read_failed[first + i] || guest.own->write_failed[first + i];
    return has;
}

static inline bool write_may_fail(unsigned b)
{
    bool flush_may_fail =
        guest.own->flush_failed || (guest.cache >= 0 && guest.own->any_write_failed);
    return guest.own->write_failed[b] || chunk_has_failed(b) || (guest.no_room && IS_SPARE(b)) ||
           (guest.fua_open[b] && flush_may_fail);
}

/* The exception that README.md of xen/disks/ names: with FUA, a write may fail together with
 * another one. In a copy that is one of its region. */
static inline void judge_write_error(unsigned b)
{
    bool may = write_may_fail(b);
    for (unsigned other = 0; other < BLOCKS && (guest.fua || guest.salvaged); other++)
        may |=
            write_may_fail(other) && (guest.was_held || other / MIRROR_BLOCKS == b / MIRROR_BLOCKS);
    demand(may, "the write of block %u has failed, though the disk has done it", b);
}

/* ---- its work */

static inline void guest_writes(int fd, void *data, unsigned b, bool fua)
{
    const struct iovec v = {data, BLOCK};
    uint64_t version = guest.begun[b] = (guest.begun[b] ? guest.begun[b] : FIRST_VERSION) + 1;
    stamp_block(data, b, version);
    guest.fua_open[b] += fua;
    guest.met_full += guest.is_full && IS_SPARE(b) && !guest.acked[b];
    if (pwritev2(fd, &v, 1, (off_t)b * BLOCK, fua ? RWF_DSYNC : 0) == BLOCK) {
        guest.acked[b] = version;
        guest.fua_open[b] -= fua;
        return;
    }
    judge_write_error(b);
    if (fua)
        guest.told = true;
}

static inline void guest_reads(int fd, void *data, unsigned b)
{
    bool has_second = guest.has_second;
    if (guest.cache >= 0)
        (void)posix_fadvise(guest.cache, (off_t)b * BLOCK, BLOCK, POSIX_FADV_DONTNEED);
    if (pread(fd, data, BLOCK, (off_t)b * BLOCK) == BLOCK)
        judge_block("the guest's read", b, data);
    else
        demand(guest.own->read_failed[b] && !(has_second && guest.has_second),
               "the read of block %u has failed, though a disk could answer it", b);
}

static inline void guest_flushes(int fd)
{
    if (!fdatasync(fd))
        return;
    guest.told = true;
    demand(guest.own->flush_failed || (guest.cache >= 0 && guest.own->any_write_failed),
           "a flush has failed, though the disk has failed nothing");
}

static inline unsigned some_block(struct vi_rng *rng, unsigned thread)
{
    unsigned stripe = vi_rng_below(rng, BLOCKS / STRIPE / THREADS) * THREADS + thread,
             kind = vi_rng_below(rng, 4),
             place = kind == 0   ? WEAK
                     : kind == 1 ? SPARE
                                 : vi_rng_below(rng, STRIPE);
    return stripe * STRIPE + (place == SPARE && !guest.uses_spares ? 0 : place);
}

static inline void play_round(int fd, void *data, struct vi_rng *rng, unsigned thread)
{
    unsigned first = some_block(rng, thread) / STRIPE * STRIPE;
    guest_reads(fd, data, first + WEAK);
    guest_writes(fd, data, first + (vi_rng_below(rng, 2) ? WEAK : SPARE), false);
    guest_writes(fd, data, first + WEAK, false);
    guest_writes(fd, data, first + SPARE, false);
    guest_flushes(fd);
}

static inline void *run_guest(void *arg)
{
    _Alignas(BLOCK) uint8_t data[BLOCK];
    unsigned thread = (unsigned)(uintptr_t)arg, round = guest.round_done;
    int fd = open(guest.device, O_RDWR | O_DIRECT | O_CLOEXEC);
    struct vi_rng rng;
    vi_rng_seed(&rng, guest.seed * THREADS + thread);
    if (pooled) /* it would take most of the only CPU from LVM */
        setpriority(PRIO_PROCESS, (id_t)gettid(), 19);
    while (demand(fd >= 0, "the guest's device can't be opened") && !guest.stop) {
        unsigned b = some_block(&rng, thread), what = vi_rng_below(&rng, 16);
        if (round != guest.round) {
            round = guest.round;
            play_round(fd, data, &rng, thread);
            guest.round_done = round;
        }
        if (what < 8)
            guest_writes(fd, data, b, guest.fua && what == 0);
        else if (what < 14)
            guest_reads(fd, data, b);
        else
            guest_flushes(fd);
        if (++guest.ops > guest.goal && guest.ops % 2)
            nap(0.01);
    }
    close(fd);
    guest.threads--;
    return NULL;
}

static inline void guest_start(void)
{
    guest.stop = false;
    guest.started = true;
    guest.seed++;
    guest.threads = THREADS;
    for (uintptr_t i = 0; i < THREADS; i++)
        pthread_create(&guest.thread[i], NULL, run_guest, (void *)i);
}

static inline void guest_stop(void)
{
    guest.stop = true;
    while (guest.threads)
        wait_for(NULL, 0.005);
    for (unsigned i = 0; i < THREADS && guest.started; i++)
        pthread_join(guest.thread[i], NULL);
    guest.started = false;
}

/* Flushes the copy at `path` as its guest would, and reads it all. A write may be missing only if
 * the medium has lost it, and a flush has said so. */
static inline void judge_copy(const char *where, const char *path, const char *file)
{
    uint8_t *all = aligned_alloc(BLOCK, (size_t)BLOCKS * BLOCK);
    int fd = open(path, O_RDWR | O_DIRECT | O_CLOEXEC), cache = open(file, O_RDONLY | O_CLOEXEC);
    guest_flushes(fd);
    (void)posix_fadvise(cache, 0, 0, POSIX_FADV_DONTNEED);

    if (demand(file_read_all_at(fd, all, (size_t)BLOCKS * BLOCK, 0), "%s can't be read", where))
        for (unsigned b = 0; b < BLOCKS; b++)
            demand(!judge_block(where, b, all + (size_t)b * BLOCK) || guest.told,
                   "%s lacks a write to block %u, and no flush has failed", where, b);
    close(cache);
    close(fd);
    free(all);
}

#endif
