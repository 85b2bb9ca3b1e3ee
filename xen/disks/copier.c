/* Sends a disk's marked regions. See copier.h.
 *
 * A region's mark is cleared before its bytes are read, so a later write marks it again. */
#include "xen/disks/copier.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"

#define RUN_REGIONS 16 /* read and sent at once */
#define STEP_RUNS   16
#define TELL_EVERY  (VI_SEC / 4)

struct copier {
    const struct disk_source *from;
    struct sender *sender;
    struct relay *relay;
    uint64_t regions, differed;
    uint64_t next; /* the region at which the search for marks goes on */
    int disk;
    int file;      /* only asked for errors; -1: there is none */
    uint64_t unit; /* sectors that fail together */
    uint8_t *data;
    vi_time told_at;

    pthread_mutex_t lock; /* protects what follows */
    uint8_t *marks;
    uint64_t marked;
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
    c->disk = c->file = -1;
    c->marks = calloc(1, (size_t)(c->regions + 7) / 8);
    c->data = aligned_alloc(DISK_SECTOR_MAX, RUN_REGIONS * DISK_REGION_BYTES);

    if (c->marks && c->data)
        return c;
    copier_free(c);
    return NULL;
}

void copier_free(struct copier *c)
{
    if (!c)
        return;
    if (c->disk >= 0)
        close(c->disk);
    if (c->file >= 0)
        close(c->file);
    pthread_mutex_destroy(&c->lock);
    free(c->marks);
    free(c->data);
    free(c);
}

/* ---- marks */

static bool is_marked(const struct copier *c, uint64_t region)
{
    return c->marks[region / 8] >> (region % 8) & 1;
}

static void mark(struct copier *c, uint64_t region, bool on)
{
    uint8_t bit = (uint8_t)(1U << (region % 8));
    if (is_marked(c, region) == on)
        return;
    c->marks[region / 8] ^= bit;
    c->marked = on ? c->marked + 1 : c->marked - 1;
}

static void mark_all(struct copier *c, uint64_t first, uint64_t last)
{
    pthread_mutex_lock(&c->lock);
    for (uint64_t r = first; r <= last; r++)
        mark(c, r, true);
    pthread_mutex_unlock(&c->lock);
}

void copier_wrote(struct copier *c, uint64_t at, size_t len)
{
    uint64_t size = c->from->sectors * DISK_SECTOR;
    if (len && at < size && len <= size - at)
        mark_all(c, at / DISK_REGION_BYTES, (at + len - 1) / DISK_REGION_BYTES);
}

/* Finds the next adjacent marked regions, and clears their marks. No sectors: nothing is marked. */
static struct disk_range take(struct copier *c)
{
    struct disk_range run;
    uint64_t n = 0;

    pthread_mutex_lock(&c->lock);
    while (c->marked && (c->next == c->regions || !is_marked(c, c->next)))
        c->next = c->next == c->regions ? 0 : c->next + 1;
    run.first = c->next * DISK_REGION;
    for (; n < RUN_REGIONS && c->next < c->regions && is_marked(c, c->next); n++)
        mark(c, c->next++, false);
    c->unanswered |= n > 0;
    pthread_mutex_unlock(&c->lock);

    run.sectors = n * DISK_REGION;
    if (n && run.sectors > c->from->sectors - run.first)
        run.sectors = c->from->sectors - run.first;
    return run;
}

static uint64_t marked_now(struct copier *c)
{
    uint64_t n;
    pthread_mutex_lock(&c->lock);
    n = c->marked;
    pthread_mutex_unlock(&c->lock);
    return n;
}

bool copier_answered(struct copier *c)
{
    bool all;
    pthread_mutex_lock(&c->lock);
    all = !c->marked && !c->unanswered;
    pthread_mutex_unlock(&c->lock);
    return all;
}

/* ---- progress */

static uint64_t in_disk(const struct copier *c, uint64_t sectors)
{
    return sectors < c->from->sectors ? sectors : c->from->sectors;
}

static bool is_time_to_tell(struct copier *c)
{
    vi_time now = vi_clock_boottime();
    if (now - c->told_at < TELL_EVERY)
        return false;
    c->told_at = now;
    return true;
}

static void tell(const struct copier *c, uint64_t in_sync)
{
    if (c->from->told)
        c->from->told(c->from->arg, in_disk(c, in_sync), in_disk(c, c->differed * DISK_REGION));
}

/* in_hand: sectors that are no longer marked, and not yet sent. */
static void tell_sent(struct copier *c, uint64_t in_hand)
{
    tell(c, c->from->sectors - in_disk(c, marked_now(c) * DISK_REGION + in_hand));
}

/* ---- a disk that ails */

static int say_unreadable(uint64_t sector, char *why, size_t cap)
{
    snprintf(why, cap, "byte %" PRIu64 " can't be read; `violin migrate --salvage` copies the rest",
             sector * DISK_SECTOR);
    return VI_EREFUSED;
}

static int say_writes_lost(char *why, size_t cap)
{
    snprintf(why, cap, "writes were lost; run `sync` in the guest, so that it hears of that");
    return VI_EREFUSED;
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
        tell_sent(c, run.sectors - done);
        errno = 0;
        if (read_into(c, to, first, n))
            continue;
        if (errno == ENOMEM || errno == EINVAL) { /* that says nothing about the sectors */
            snprintf(why, cap, "it can't be read: %s", strerror(errno));
            return VI_EIO;
        }

        memset(to, 0, (size_t)n * DISK_SECTOR);
        if (!disk_damage_add(c->from->damage, first, n)) {
            snprintf(why, cap,
                     "more than %d places or %d MiB of it can't be read, which is the limit",
                     DISK_LOST_RANGES_MAX, DISK_LOST_SECTORS_MAX / 2048);
            return VI_EREFUSED;
        }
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
    if (c->disk < 0 || (from->file && c->file < 0)) {
        snprintf(why, cap, "%s can't be opened", c->disk < 0 ? from->below : from->file);
        return VI_ENOTFOUND;
    }
    c->unit = failing_unit(c);

    d->writes_lost = from->file && loop_has_untold_loss(from->below);
    if (!from->salvage && d->writes_lost)
        return say_writes_lost(why, cap);
    if (!from->salvage && d->n && bad < from->sectors &&
        !read_into(c, c->data, bad, in_disk(c, bad + c->unit) - bad))
        return say_unreadable(bad, why, cap);
    d->n = 0;
    return check_write_back(c, why, cap);
}

/* ---- copying */

static bool on_compared(void *arg, uint64_t region, bool equal)
{
    struct copier *c = arg;
    if (!equal) {
        c->differed++;
        mark_all(c, region, region);
    }
    if (!is_time_to_tell(c))
        return true;
    tell(c, (region + 1 - c->differed) * DISK_REGION);
    return !sender_error(c->sender, NULL, 0);
}

int copier_begin(struct copier *c, struct sender *sender, struct relay *relay, int hashes,
                 char *why, size_t cap)
{
    int err = 0;
    c->sender = sender;
    c->relay = relay;
    if (hashes >= 0) {
        err = disk_compare(c->from->below, c->from->sectors, hashes, on_compared, c);
    } else {
        c->differed = c->regions;
        mark_all(c, 0, c->regions - 1);
    }
    if (err && !sender_error(sender, why, cap))
        snprintf(why, cap, "the other host's copy can't be compared with this one");
    return err ? err : check_write_back(c, why, cap);
}

static int send_run(struct copier *c, struct disk_range run, char *why, size_t cap)
{
    int err = 0;
    if (sender_room(c->sender, SENDER_COPIER))
        return sender_error(c->sender, why, cap);
    if (c->relay)
        err = relay_before_read(c->relay, run.first, run.sectors, why, cap);
    if (!err && !read_into(c, c->data, run.first, run.sectors))
        err = read_in_pieces(c, run, why, cap);
    if (!err)
        err = check_write_back(c, why, cap);
    if (err)
        return err;

    if (c->relay)
        (void)relay_send_read(c->relay, run.first, run.sectors, c->data);
    else
        (void)sender_write(c->sender, SENDER_COPIER, run.first * DISK_SECTOR, c->data,
                           (size_t)run.sectors * DISK_SECTOR);
    if (is_time_to_tell(c))
        tell_sent(c, 0);
    return sender_error(c->sender, why, cap);
}

int copier_step(struct copier *c, enum disk_copy_state *state, char *why, size_t cap)
{
    *state = DISK_COPY_BUSY;
    for (unsigned i = 0; i < STEP_RUNS; i++) {
        struct disk_range run = take(c);
        int err = run.sectors ? send_run(c, run, why, cap) : 0;
        if (err)
            return err;
        if (!run.sectors || !marked_now(c)) {
            *state = DISK_COPY_WHOLE;
            break;
        }
    }
    if (*state == DISK_COPY_BUSY)
        return 0;

    /* Only this thread changes `unanswered`. */
    if (c->unanswered ? sender_drain(c->sender) : sender_error(c->sender, NULL, 0))
        return sender_error(c->sender, why, cap);
    pthread_mutex_lock(&c->lock);
    c->unanswered = false;
    pthread_mutex_unlock(&c->lock);
    tell(c, c->from->sectors);
    return 0;
}
