/* Sends a disk's marked regions. See copier.h.
 *
 * A region's mark is cleared before its bytes are read, so a later write marks it again.
 *
 * Where the other host has former contents, most blocks of a marked region may be equal. So it is
 * asked first, and the region waits among the `taken` ones for the answer. They are sent in the
 * order in which they were taken, because the relay's window is dear to move. */
#include "xen/disks/copy/copier.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <pthread.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/marks.h"
#include "xen/disks/kernel/zeros.h"

#define RUN_REGIONS   16 /* read and sent at once */
#define RUN_SECTORS   ((uint64_t)RUN_REGIONS * DISK_REGION)
#define HOLE_REGIONS  (DISK_ZEROS_MAX / DISK_REGION_BYTES) /* the same in a hole */
#define BLOCK_SECTORS (DISK_BLOCK / DISK_SECTOR)
#define ALL_EQUAL     ((1U << DISK_REGION_BLOCKS) - 1)
#define TAKEN_MOST    2048
#define STEP_TURNS    32
#define TELL_EVERY    (VI_SEC / 4)
/* No more writes are deferred after a pass that leaves only this many regions. */
#define FEW_DEFERRED 32
/* A copy in passes leaves this part of its progress to the passes after the first. */
#define LATER_PASSES 100

struct taken {
    struct disk_range run;
    uint64_t ticket; /* of the question; 0: none was asked */
    uint32_t equal;  /* its answer */
};

struct copier {
    const struct disk_source *from;
    struct sender *sender;
    struct relay *relay;
    uint64_t regions, differed;
    int disk;
    int file;      /* only asked for errors; -1: there is none */
    int holes;     /* see zeros_open_holes() */
    uint64_t unit; /* sectors that fail together */
    uint8_t *data;

    bool asks;     /* which blocks are equal */
    bool resumes;  /* whole areas are marked for any write to them */
    uint64_t pass; /* regions in the pass under way; 0: the relay defers no writes */
    struct taken taken[TAKEN_MOST]; /* a ring */
    unsigned oldest, n_taken;
    uint64_t in_hand; /* sectors that are no longer marked, and not yet sent */

    struct disk_hasher hasher;
    bool comparing;
    uint64_t compared; /* regions */
    double lacking;    /* sectors that the progress doesn't count as in sync */
    vi_time told_at;

    pthread_mutex_t lock; /* protects what follows */
    struct marks marks;
    bool unanswered; /* for regions whose marks are cleared */
};

struct copier *copier_new(const struct disk_source *from)
{
    struct copier *c = calloc(1, sizeof *c);
    if (!c)
        return NULL;
    pthread_mutex_init(&c->lock, NULL);
    c->from = from;
    c->regions = disk_regions(from->sectors);
    c->disk = c->file = c->holes = -1;
    c->data = aligned_alloc(DISK_SECTOR_MAX, RUN_REGIONS * DISK_REGION_BYTES);

    if (marks_init(&c->marks, from->sectors) && c->data && sodium_init() >= 0)
        return c;
    copier_free(c);
    return NULL;
}

void copier_close(struct copier *c)
{
    file_close(c->disk);
    file_close(c->file);
    file_close(c->holes);
    c->disk = c->file = c->holes = -1;
}

void copier_free(struct copier *c)
{
    if (!c)
        return;
    copier_close(c);
    pthread_mutex_destroy(&c->lock);
    disk_hasher_clear(&c->hasher);
    marks_free(&c->marks);
    free(c->data);
    free(c);
}

/* ---- marks */

void copier_wrote(struct copier *c, uint64_t at, size_t len)
{
    uint64_t size = c->from->sectors * DISK_SECTOR;
    if (!len || at >= size || len > size - at)
        return;

    pthread_mutex_lock(&c->lock);
    marks_add(&c->marks, at, len);
    pthread_mutex_unlock(&c->lock);
}

static void mark(void *copier, uint64_t region)
{
    copier_wrote(copier, region * DISK_REGION_BYTES, 1);
}

static uint64_t in_disk(const struct copier *c, uint64_t sectors)
{
    return sectors < c->from->sectors ? sectors : c->from->sectors;
}

/* Finds the next adjacent marked regions, and clears their marks. Something must be marked. */
static struct disk_range take(struct copier *c)
{
    pthread_mutex_lock(&c->lock);
    uint64_t first = marks_next(&c->marks);
    pthread_mutex_unlock(&c->lock);

    uint64_t most = zeros_hole_at(c->holes, first * DISK_REGION_BYTES) / DISK_REGION_BYTES;
    most = most < RUN_REGIONS ? RUN_REGIONS : most < HOLE_REGIONS ? most : HOLE_REGIONS;

    pthread_mutex_lock(&c->lock);
    uint64_t n = marks_take(&c->marks, most, &first);
    c->unanswered = true;
    pthread_mutex_unlock(&c->lock);

    first *= DISK_REGION;
    return (struct disk_range){first, in_disk(c, first + n * DISK_REGION) - first};
}

static uint64_t marked_now(struct copier *c)
{
    uint64_t n;
    pthread_mutex_lock(&c->lock);
    n = c->marks.n;
    pthread_mutex_unlock(&c->lock);
    return n;
}

bool copier_answered(struct copier *c)
{
    bool all;
    pthread_mutex_lock(&c->lock);
    all = !c->marks.n && !c->unanswered;
    pthread_mutex_unlock(&c->lock);
    return all;
}

/* ---- progress */

static bool is_time_to_tell(struct copier *c)
{
    vi_time now = vi_clock_boottime();
    if (now - c->told_at < TELL_EVERY)
        return false;
    c->told_at = now;
    return true;
}

static void tell(const struct copier *c)
{
    uint64_t in_sync = c->comparing ? (c->compared - c->differed) * DISK_REGION
                                    : c->from->sectors - (uint64_t)(c->lacking + 0.5);
    if (c->from->told)
        c->from->told(c->from->arg, in_disk(c, in_sync), in_disk(c, c->differed * DISK_REGION));
}

static uint64_t sectors_left(struct copier *c)
{
    uint64_t regions = marked_now(c) + (c->pass ? relay_deferred(c->relay) : 0);
    return regions * DISK_REGION + c->in_hand +
           (c->from->user ? c->from->sectors / LATER_PASSES : 0);
}

/* A copy whose progress doesn't grow is given up, and a guest may write faster than it is copied.
 * So what was sent counts as its share of all that is left. */
static void count_sent(struct copier *c, uint64_t sectors)
{
    c->in_hand -= sectors;

    double left = (double)sectors_left(c);
    c->lacking *= left / (left + (double)sectors);
}

/* ---- a disk that ails */

static int say_unreadable(uint64_t sector, char *why, size_t cap)
{
    return vi_fail(VI_EREFUSED, why, cap,
                   "byte %" PRIu64 " can't be read; `violin migrate --salvage` copies the rest",
                   sector * DISK_SECTOR);
}

static int say_writes_lost(char *why, size_t cap)
{
    return vi_fail(VI_EREFUSED, why, cap,
                   "writes were lost; run `sync` in the guest, so that it hears of that");
}

static bool read_into(struct copier *c, uint8_t *to, uint64_t first, uint64_t sectors)
{
    return file_read_all_at(c->disk, to, (size_t)sectors * DISK_SECTOR, first * DISK_SECTOR);
}

/* Reads a run that has failed as a whole. Each error may take the disk many seconds, so each piece
 * counts as progress. */
static int read_in_pieces(struct copier *c, struct disk_range run, char *why, size_t cap)
{
    for (uint64_t done = 0; done < run.sectors; done += c->unit) {
        uint64_t first = run.first + done,
                 n = run.sectors - done < c->unit ? run.sectors - done : c->unit;
        uint8_t *to = c->data + done * DISK_SECTOR;
        if (sender_error(c->sender, why, cap))
            return VI_EIO;
        count_sent(c, n);
        tell(c);
        errno = 0;
        if (read_into(c, to, first, n))
            continue;
        if (errno == ENOMEM || errno == EINVAL) { /* that says nothing about the sectors */
            return vi_fail(VI_EIO, why, cap, "it can't be read: %s", strerror(errno));
        }

        memset(to, 0, (size_t)n * DISK_SECTOR);
        if (!disk_damage_add(c->from->damage, first, n))
            return vi_fail(VI_EREFUSED, why, cap,
                           "more than %d places or %d MiB of it can't be read, which is the limit",
                           DISK_LOST_RANGES_MAX, DISK_LOST_SECTORS_MAX / 2048);
        if (!c->from->salvage)
            return say_unreadable(first, why, cap);
    }
    return 0;
}

/* On another host the guest's next flush would succeed, although its copy may lack those writes. */
static int check_write_back(struct copier *c, char *why, size_t cap)
{
    struct disk_damage *d = c->from->damage;
    if (!loop_file_lost_writes(c->file))
        return 0;
    d->writes_lost = true;
    loop_note_loss(c->from->below);
    return c->from->salvage ? 0 : say_writes_lost(why, cap);
}

/* A file is read by the pages of its cache, and a device by its physical sectors. */
static uint64_t failing_unit(const struct copier *c)
{
    unsigned bytes = 0;
    if (c->from->file || ioctl(c->disk, BLKPBSZGET, &bytes) || !bytes || bytes > DISK_SECTOR_MAX)
        bytes = DISK_SECTOR_MAX;
    return bytes / DISK_SECTOR;
}

int copier_open(struct copier *c, char *why, size_t cap)
{
    const struct disk_source *from = c->from;
    struct disk_damage *d = from->damage;
    uint64_t bad = d->unreadable[0].first;

    c->disk = from->device || from->user ? disk_open_direct(from->below)
                                         : open(from->below, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (from->file)
        c->file = open(from->file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (c->disk < 0 || (from->file && c->file < 0))
        return vi_fail(VI_ENOTFOUND, why, cap, "%s can't be opened",
                       c->disk < 0 ? from->below : from->file);
    c->unit = failing_unit(c);
    c->holes = zeros_open_holes(from->below, from->file);

    d->writes_lost = from->file && loop_has_untold_loss(from->below);
    if (!from->salvage && d->writes_lost)
        return say_writes_lost(why, cap);
    if (!from->salvage && d->n && bad < from->sectors &&
        !read_into(c, c->data, bad, in_disk(c, bad + c->unit) - bad))
        return say_unreadable(bad, why, cap);
    d->n = 0;
    return check_write_back(c, why, cap);
}

/* ---- sending */

/* data is NULL for a hole. */
static void send_read(struct copier *c, uint64_t first, uint64_t sectors, const uint8_t *data)
{
    if (c->relay)
        (void)relay_send_read(c->relay, first, sectors, data);
    else
        (void)sender_write(c->sender, SENDER_COPIER, first * DISK_SECTOR, data,
                           (size_t)sectors * DISK_SECTOR);
}

/* Sends the blocks of a region that has been read, except the equal ones. */
static void send_blocks(struct copier *c, uint64_t first, uint32_t equal)
{
    for (size_t from = 0, to; from < DISK_REGION_BLOCKS; from = to + 1) {
        for (to = from; to < DISK_REGION_BLOCKS && !(equal >> to & 1);)
            to++;
        if (to > from)
            send_read(c, first + from * BLOCK_SECTORS, (to - from) * BLOCK_SECTORS,
                      c->data + from * DISK_BLOCK);
    }
}

/* Sends the beginning of what was taken, and leaves the rest there. */
static int send_some(struct copier *c, struct taken *t, char *why, size_t cap)
{
    struct disk_range run = t->run;
    int err = c->relay ? relay_before_read(c->relay, run.first, run.sectors, why, cap) : 0;
    if (err)
        return err;

    bool hole = zeros_hole_at(c->holes, run.first * DISK_SECTOR) >= run.sectors * DISK_SECTOR;
    if (run.sectors > RUN_SECTORS && !hole)
        run.sectors = RUN_SECTORS;
    if (hole || t->equal == ALL_EQUAL || read_into(c, c->data, run.first, run.sectors))
        count_sent(c, run.sectors);
    else
        err = read_in_pieces(c, run, why, cap);
    if (err || (err = check_write_back(c, why, cap)))
        return err;

    if (t->equal && !hole)
        send_blocks(c, run.first, t->equal);
    else
        send_read(c, run.first, run.sectors, hole ? NULL : c->data);
    t->run.first += run.sectors;
    t->run.sectors -= run.sectors;
    return 0;
}

static int send_oldest(struct copier *c, char *why, size_t cap)
{
    struct taken *t = &c->taken[c->oldest];

    if (sender_await(c->sender, t->ticket))
        return sender_error(c->sender, why, cap);
    int err = send_some(c, t, why, cap);
    if (!t->run.sectors) {
        c->oldest = (c->oldest + 1) % TAKEN_MOST;
        c->n_taken--;
    }
    return err;
}

static struct taken *add_taken(struct copier *c, uint64_t first, uint64_t sectors)
{
    struct taken *t = &c->taken[(c->oldest + c->n_taken++) % TAKEN_MOST];

    *t = (struct taken){.run = {first, sectors}};
    c->in_hand += sectors;
    return t;
}

/* A long run was probably written as a whole, so it isn't worth a question. A region is read again
 * when its answer has come: only then is it certain that no write of the guest is on its way. */
static void take_more(struct copier *c)
{
    struct disk_range run = take(c);
    uint64_t asks_up_to = c->resumes ? RUN_SECTORS : RUN_SECTORS - 1;

    if (!c->asks || run.sectors > asks_up_to || run.sectors % DISK_REGION ||
        !read_into(c, c->data, run.first, run.sectors)) {
        (void)add_taken(c, run.first, run.sectors);
        return;
    }
    for (uint64_t done = 0; done < run.sectors; done += DISK_REGION) {
        struct taken *t = add_taken(c, run.first + done, DISK_REGION);
        t->ticket = sender_compare(c->sender, &c->hasher, t->run.first * DISK_SECTOR,
                                   c->data + done * DISK_SECTOR, &t->equal);
    }
}

static bool can_send(struct copier *c)
{
    return c->n_taken && sender_has_answer(c->sender, c->taken[c->oldest].ticket);
}

static bool can_take(struct copier *c)
{
    return c->n_taken + RUN_REGIONS <= TAKEN_MOST && marked_now(c);
}

static bool has_work(struct copier *c)
{
    return c->n_taken || marked_now(c);
}

static int turn(struct copier *c, char *why, size_t cap)
{
    int err = 0;

    if (sender_room(c->sender, SENDER_COPIER))
        return sender_error(c->sender, why, cap);
    if (!can_send(c) && can_take(c))
        take_more(c);
    else
        err = send_oldest(c, why, cap);

    if (is_time_to_tell(c))
        tell(c);
    return err ? err : sender_error(c->sender, why, cap);
}

/* ---- the beginning */

struct comparison {
    struct copier *copier;
    int err;
    char *why;
    size_t cap;
};

/* The line carries the first differences meanwhile. The comparison never waits for it, because the
 * hashes' stream would be cut if it stood still. */
static bool on_compared(void *arg, uint64_t region, bool equal)
{
    struct comparison *k = arg;
    struct copier *c = k->copier;

    c->compared = region + 1;
    if (!equal) {
        c->differed++;
        mark(c, region);
    }
    if (c->compared % RUN_REGIONS)
        return true;

    while (!k->err && (can_send(c) || can_take(c)) && sender_has_room(c->sender, SENDER_COPIER))
        k->err = turn(c, k->why, k->cap);
    if (is_time_to_tell(c))
        tell(c);
    return !k->err && !sender_error(c->sender, NULL, 0);
}

static int compare(struct copier *c, int hashes, char *why, size_t cap)
{
    struct comparison k = {.copier = c, .why = why, .cap = cap};

    c->asks = true;
    c->comparing = true;
    int err = disk_compare(c->from, hashes, &c->hasher, on_compared, &k);
    c->comparing = false;

    if (err && !k.err && !sender_error(c->sender, why, cap))
        snprintf(why, cap, "the other host's copy can't be compared with this one");
    return k.err ? k.err : err;
}

int copier_begin(struct copier *c, struct sender *sender, struct relay *relay, int hashes,
                 char *why, size_t cap)
{
    int err = 0;
    c->sender = sender;
    c->relay = relay;
    c->pass = relay ? c->regions : 0;

    if (hashes >= 0) {
        err = compare(c, hashes, why, cap);
    } else if (hashes == DISK_MARKED_DIFFERS) {
        c->differed = marked_now(c);
        c->asks = true;
    } else if (hashes != DISK_NOTHING_DIFFERS) {
        c->differed = c->regions;
        copier_wrote(c, 0, c->from->sectors * DISK_SECTOR);
    }
    c->lacking = (double)in_disk(c, sectors_left(c));
    return err ? err : check_write_back(c, why, cap);
}

int copier_resume(struct copier *c, struct sender *sender, struct relay *relay, char *why,
                  size_t cap)
{
    c->resumes = true;
    return copier_begin(c, sender, relay, DISK_MARKED_DIFFERS, why, cap);
}

/* ---- passes */

/* The next pass sends the writes that were deferred. Unless the passes shrink by half, the guest
 * writes faster than the line carries, and has to wait for it from now on. */
static int next_pass(struct copier *c, char *why, size_t cap)
{
    uint64_t deferred = relay_deferred(c->relay);
    bool last = deferred <= FEW_DEFERRED || deferred > c->pass / 2;

    c->pass = last ? 0 : deferred;
    c->asks = true;
    return relay_take_deferred(c->relay, last, mark, c, why, cap);
}

int copier_step(struct copier *c, enum disk_copy_state *state, char *why, size_t cap)
{
    int err = 0;

    *state = DISK_COPY_BUSY;
    for (unsigned i = 0; i < STEP_TURNS && !err && has_work(c); i++)
        err = turn(c, why, cap);
    if (err || has_work(c))
        return err;

    /* Only this thread changes `unanswered`. */
    if (c->unanswered ? sender_drain(c->sender) : sender_error(c->sender, NULL, 0))
        return sender_error(c->sender, why, cap);
    if (c->pass && ((err = next_pass(c, why, cap)) || has_work(c)))
        return err;

    pthread_mutex_lock(&c->lock);
    c->unanswered = false;
    pthread_mutex_unlock(&c->lock);

    /* From now on a question would lengthen the guest's pause. */
    c->asks = false;
    c->lacking = c->from->user ? c->lacking : 0;
    tell(c);
    *state = DISK_COPY_WHOLE;
    return 0;
}
