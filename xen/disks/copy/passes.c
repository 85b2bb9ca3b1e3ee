/* See passes.h.
 *
 * A pass takes the regions whose writes were queued, waits until the guest's requests are complete,
 * and only then reads. Without that wait it could read a region before its write has arrived, and
 * would never hear of that region again. */
#include "xen/disks/copy/passes.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/copy/user.h"
#include "xen/disks/kernel/watch.h"

/* The copy counts as whole after a pass that was this short, or this small. */
#define SHORT_PASS     VI_SEC
#define SMALL_PASS     ((2 << 20) / DISK_REGION_BYTES)
#define PASSES_MOST    30
#define LAST_PASS_MOST (20 * VI_SEC) /* the guest is suspended meanwhile */

struct passes {
    const struct disk_source *from;
    struct copier *copier;
    struct watch *watch;
    int disk;
    unsigned number;  /* of the pass under way, from 0 */
    uint64_t regions; /* that it has taken */
    vi_time began;
    bool copying, whole;
};

static void on_written(void *passes, uint64_t region)
{
    struct passes *p = passes;

    copier_wrote(p->copier, region * DISK_REGION_BYTES, 1);
    p->regions++;
}

static int await_guest(const struct passes *p, char *why, size_t cap)
{
    return p->from->user->of->await(p->from->user, why, cap);
}

/* An emulated disk writes to the host's cache, and is heard of when that is written back. Unlike
 * fsync() this sends no flush, whose error only the guest may get. */
static int write_back(const struct passes *p, char *why, size_t cap)
{
    if (!sync_file_range(p->disk, 0, 0,
                         SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                             SYNC_FILE_RANGE_WAIT_AFTER) ||
        p->from->salvage)
        return 0;
    return vi_fail(VI_EIO, why, cap, "this host's storage has failed one of the guest's writes");
}

static int next_pass(struct passes *p, char *why, size_t cap)
{
    int err = write_back(p, why, cap);

    p->number++;
    p->regions = 0;
    if (!err)
        err = watch_take(p->watch, on_written, p, why, cap);
    if (!err && p->regions)
        err = await_guest(p, why, cap);

    p->began = vi_clock_boottime();
    p->copying = true;
    return err;
}

static int check_size(const struct passes *p, char *why, size_t cap)
{
    uint64_t sectors = 0;

    if (!disk_sectors(p->from->below, &sectors) && sectors == p->from->sectors)
        return 0;
    return vi_fail(VI_ESTATE, why, cap, "its size has changed; try again");
}

int passes_begin(struct passes **out, const struct disk_source *from, struct copier *copier,
                 char *why, size_t cap)
{
    struct passes *p = *out = malloc(sizeof *p);

    snprintf(why, cap, "%s can't be opened", from->below);
    if (!p)
        return VI_ENOMEM;
    *p = (struct passes){.from = from,
                         .copier = copier,
                         .disk = open(from->below, O_RDONLY | O_CLOEXEC),
                         .began = vi_clock_boottime(),
                         .copying = true};

    int err = p->disk < 0 ? VI_ENOTFOUND : check_size(p, why, cap);
    if (!err)
        err = watch_open(&p->watch, from->below, from->sectors, why, cap);
    /* Nobody hears of the writes that were queued before. */
    return err ? err : await_guest(p, why, cap);
}

int passes_step(struct passes *p, enum disk_copy_state *state, char *why, size_t cap)
{
    int err = p->copying ? 0 : next_pass(p, why, cap);

    if (!err)
        err = copier_step(p->copier, state, why, cap);
    if (err || *state == DISK_COPY_BUSY)
        return err;

    p->copying = false;
    p->whole |=
        p->number && (p->regions <= SMALL_PASS || vi_clock_boottime() - p->began <= SHORT_PASS);
    if (p->whole)
        return 0;

    *state = DISK_COPY_BUSY;
    if (p->number < PASSES_MOST)
        return 0;
    return vi_fail(VI_ETIMEDOUT, why, cap,
                   "the guest writes faster than the line carries; try when it is quieter");
}

int passes_finish(struct passes *p, char *why, size_t cap)
{
    enum disk_copy_state state = DISK_COPY_BUSY;

    /* A request that still waits in a ring hasn't been queued yet. */
    int err = await_guest(p, why, cap);
    if (!err)
        err = next_pass(p, why, cap);

    while (!err && state == DISK_COPY_BUSY) {
        err = copier_step(p->copier, &state, why, cap);
        if (!err && state == DISK_COPY_BUSY && vi_clock_boottime() - p->began > LAST_PASS_MOST) {
            err = vi_fail(VI_ETIMEDOUT, why, cap,
                          "its last writes would keep the guest suspended for too long");
        }
    }
    return err ? err : check_size(p, why, cap);
}

void passes_end(struct passes *p)
{
    if (!p)
        return;
    watch_close(p->watch);
    file_close(p->disk);
    free(p);
}
