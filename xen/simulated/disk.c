/* The disks of simulated guests, which are files, and the writes that the guests make to them. See
 * internal.h.
 *
 * Every block that a guest writes names its disk, its place and the number of its write, and the
 * rest follows from these. For each block a table has the number of the latest write, and of the
 * one that was begun last. The latter is saved before the block is written. So if the process is
 * killed in between, the block may have either of the two. The table is a file beside the guest's,
 * UUID.DISK.writes.
 *
 * Writes to a disk that holds stay begun until its standby has them, and the guest begins no more
 * meanwhile. So the table says exactly which writes the guest was told are done. */
#include "xen/simulated/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/host/host_verify.h"
#include "xen/disks/store/store.h"

#define MAGIC 0x76696f6c696e6469ULL
#define WORDS (SIM_BLOCK / 8)
/* Writes to one disk per turn of the loop. More that are due are dropped. */
#define AT_ONCE 200

struct entry {
    uint32_t done, intended;
};

struct sim_disk {
    struct sim_disk *next;
    struct vi_id guest, id;
    int fd, table_fd;
    uint32_t blocks, number;
    unsigned errors;
    bool fails, shared;
    bool waits; /* for writes that are begun */
    double due; /* writes that are due, with a fraction */
    struct entry *table;
};

/* ---- blocks and tables */

static void fill(uint64_t data[WORDS], const struct vi_id *disk, uint32_t block, uint32_t number)
{
    uint64_t x;
    memcpy(&x, disk->b, sizeof x);
    data[0] = MAGIC;
    data[1] = block;
    data[2] = number;
    for (unsigned i = 3; i < WORDS; i++) {
        x = x * 6364136223846793005ULL + number * 1000003ULL + block + 1;
        data[i] = x;
    }
}

static bool read_block(const struct sim_disk *d, uint32_t block, uint64_t data[WORDS])
{
    return pread(d->fd, data, SIM_BLOCK, (off_t)block * SIM_BLOCK) == SIM_BLOCK;
}

static bool block_is(const struct sim_disk *d, uint32_t block, uint32_t number,
                     const uint64_t data[WORDS])
{
    uint64_t want[WORDS];
    fill(want, &d->id, block, number);
    return memcmp(data, want, SIM_BLOCK) == 0;
}

static bool save_entry(const struct sim_disk *d, uint32_t block)
{
    return pwrite(d->table_fd, &d->table[block], sizeof d->table[0],
                  (off_t)(block * sizeof d->table[0])) == sizeof d->table[0];
}

static bool save_table(const struct sim_disk *d)
{
    size_t size = d->blocks * sizeof d->table[0];
    return pwrite(d->table_fd, d->table, size, 0) == (ssize_t)size;
}

/* Finds out whether an interrupted write has reached the disk. If so, it still waits. */
static void settle(struct sim_disk *d, uint32_t block)
{
    struct entry *e = &d->table[block];
    uint64_t data[WORDS];
    if (e->done == e->intended)
        return;
    if (read_block(d, block, data) && block_is(d, block, e->intended, data))
        d->waits = true;
    else
        e->intended = e->done;
    save_entry(d, block);
}

#define TABLE_PATH(s, guest, disk)                                                                 \
    PATH_OF("%s/guests/%s.%s.writes", (s)->dir, UUID_TEXT_OF(guest), ID_TEXT_OF(disk))

/* ---- opening */

static void free_disk(struct sim *s, struct sim_disk *d)
{
    if (d->fd >= 0 && !d->shared)
        disk_host_close_file(s->disks, &d->id, d->fd);
    else
        file_close(d->fd);
    file_close(d->table_fd);
    free(d->table);
    free(d);
}

static uint32_t blocks_in(uint64_t bytes)
{
    return bytes / SIM_BLOCK < SIM_BLOCKS_MAX ? (uint32_t)(bytes / SIM_BLOCK) : SIM_BLOCKS_MAX;
}

/* As on a device, the guest sees what the record says, although the file may be longer. */
static uint32_t blocks_seen(struct sim *s, const struct sim_disk *d)
{
    return blocks_in(disk_host_sectors(s->disks, &d->id) * DISK_SECTOR);
}

/* A saved table may be shorter, if the disk has grown since. */
static bool fill_table(struct sim_disk *d, const struct sim_written *written)
{
    size_t size = d->blocks * sizeof d->table[0];
    ssize_t n = written ? 0 : pread(d->table_fd, d->table, size, 0);
    if (n < 0)
        return false;
    for (uint32_t b = 0; written && b < d->blocks && b < written->blocks; b++)
        d->table[b].done = d->table[b].intended = written->numbers[b];
    for (uint32_t b = 0; b < d->blocks; b++) {
        settle(d, b);
        d->number = d->table[b].intended > d->number ? d->table[b].intended : d->number;
    }
    return save_table(d);
}

static int path_of(struct sim *s, const struct sim_guest_disk *k, bool arriving,
                   char path[DISK_PATH], char *why, size_t why_size)
{
    if (k->shared[0])
        return snprintf(path, DISK_PATH, "%s%s", s->storage, k->shared) < DISK_PATH ? 0 : VI_EINVAL;
    return s->disks ? disk_host_device(s->disks, &k->id, arriving, path, why, why_size)
                    : VI_EUNSUPPORTED;
}

static struct sim_disk *open_one(struct sim *s, const struct vi_id *guest,
                                 const struct sim_guest_disk *k, bool arriving,
                                 const struct sim_written *written, int *err, char *why,
                                 size_t why_size)
{
    char path[DISK_PATH];
    struct sim_disk *d = calloc(1, sizeof *d);
    struct stat st;
    *err = d ? path_of(s, k, arriving, path, why, why_size) : VI_ENOMEM;
    if (*err) {
        free(d);
        return NULL;
    }
    d->guest = *guest;
    d->id = k->id;
    d->shared = k->shared[0];
    const char *table = TABLE_PATH(s, guest, &k->id);
    d->table_fd = -1;
    d->fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (d->fd >= 0 && !d->shared && !disk_store_lock_plain(d->fd)) {
        snprintf(why, why_size, "another guest has its disk");
        *err = VI_ESTATE;
    } else if (d->fd < 0 || (d->table_fd = open(table, O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0 ||
               fstat(d->fd, &st)) {
        snprintf(why, why_size, "%s: %s", d->fd < 0 ? path : table, strerror(errno));
        *err = VI_EIO;
    } else {
        d->blocks = d->shared ? blocks_in((uint64_t)st.st_size) : blocks_seen(s, d);
        d->table = calloc(d->blocks ? d->blocks : 1, sizeof *d->table);
        if (!d->table || !fill_table(d, written))
            *err = d->table ? VI_EIO : VI_ENOMEM;
    }
    if (!*err)
        return d;
    free_disk(s, d);
    return NULL;
}

/* tables: what the guest has written. NULL: use the saved tables. */
static int open_all(struct sim *s, const struct sim_guest *g, bool arriving,
                    const struct sim_tables *tables, char *why, size_t why_size)
{
    static const struct sim_written none = {.blocks = 0};
    int err = 0;
    if (!g->cfg.n_disks)
        return 0;
    snprintf(why, why_size, "this host has no disks that migrate");
    for (unsigned i = 0; i < g->cfg.n_disks && !err; i++) {
        struct sim_disk *d = open_one(s, &g->cfg.uuid, &g->cfg.disks[i], arriving,
                                      !tables         ? NULL
                                      : i < tables->n ? &tables->of[i]
                                                      : &none,
                                      &err, why, why_size);
        if (d) {
            d->next = s->open_disks;
            s->open_disks = d;
        }
    }
    return err;
}

int sim_disks_open(struct sim *s, const struct sim_guest *g, bool arriving,
                   const struct sim_tables *tables, char *why, size_t why_size)
{
    static const struct sim_tables none = {.n = 0};
    int err = 0;

    for (unsigned i = 0; s->disks && !arriving && !err && i < g->cfg.n_disks; i++)
        err = disk_host_claim(s->disks, &g->cfg.disks[i].id, why, why_size);
    if (!err)
        err = open_all(s, g, arriving, tables ? tables : &none, why, why_size);
    for (unsigned i = 0; err && i < g->cfg.n_disks; i++)
        sim_disks_close(s, &g->cfg.uuid, &g->cfg.disks[i].id);
    return err;
}

int sim_disks_keep(struct sim *s, const struct sim_guest *g, char *why, size_t why_size)
{
    return open_all(s, g, g->incoming, NULL, why, why_size);
}

int sim_disks_there(struct sim *s, const struct hv_description *d, bool arriving, char *why,
                    size_t why_size)
{
    char path[DISK_PATH];
    int err = 0;
    snprintf(why, why_size, "this host has no disks that migrate");
    for (unsigned i = 0; i < d->n_disks && !err; i++)
        if (d->disks[i].kind == HV_DISK_MOVABLE)
            err = s->disks
                      ? disk_host_device(s->disks, &d->disks[i].id, arriving, path, why, why_size)
                      : VI_EUNSUPPORTED;
    return err;
}

void sim_disks_close(struct sim *s, const struct vi_id *guest, const struct vi_id *disk)
{
    for (struct sim_disk **p = &s->open_disks, *d; (d = *p);) {
        if (!vi_id_equal(&d->guest, guest) || (disk && !vi_id_equal(&d->id, disk))) {
            p = &d->next;
            continue;
        }
        *p = d->next;
        unlink(TABLE_PATH(s, &d->guest, &d->id));
        free_disk(s, d);
    }
}

void sim_disks_close_all(struct sim *s)
{
    while (s->open_disks) {
        struct sim_disk *d = s->open_disks;
        s->open_disks = d->next;
        free_disk(s, d);
    }
}

/* ---- writing */

static void write_done(struct sim_disk *d, uint32_t block)
{
    d->table[block].done = d->table[block].intended;
    if (!save_entry(d, block))
        d->errors++;
}

static bool still_waits(struct sim *s, struct sim_disk *d)
{
    if (!d->waits || (!d->shared && disk_host_waits(s->disks, &d->id)))
        return d->waits;
    for (uint32_t b = 0; b < d->blocks; b++)
        if (d->table[b].done != d->table[b].intended)
            write_done(d, b);
    d->waits = false;
    return false;
}

static void write_one(struct sim *s, struct sim_disk *d)
{
    uint32_t block = vi_rng_below(&s->rng, d->blocks);
    uint64_t data[WORDS];
    if (d->table[block].done != d->table[block].intended)
        return;
    d->table[block].intended = ++d->number;
    fill(data, &d->id, block, d->number);
    if (!d->shared)
        disk_host_will_write(s->disks, &d->id, (uint64_t)block * SIM_BLOCK, SIM_BLOCK);
    if (!save_entry(d, block) || d->fails ||
        pwrite(d->fd, data, SIM_BLOCK, (off_t)block * SIM_BLOCK) != SIM_BLOCK) {
        if (!d->shared && disk_host_write_failed(s->disks, &d->id))
            d->waits = true;
        else
            d->errors++;
        settle(d, block);
        return;
    }
    if (!d->shared) {
        disk_host_wrote(s->disks, &d->id, (uint64_t)block * SIM_BLOCK, SIM_BLOCK);
        d->waits = d->waits || disk_host_waits(s->disks, &d->id);
    }
    if (!d->waits)
        write_done(d, block);
}

static void follow_growth(struct sim *s, struct sim_disk *d)
{
    uint32_t blocks = d->shared ? 0 : blocks_seen(s, d);
    struct entry *table = blocks > d->blocks ? realloc(d->table, blocks * sizeof *table) : NULL;
    if (!table)
        return;
    memset(table + d->blocks, 0, (blocks - d->blocks) * sizeof *table);
    d->table = table;
    d->blocks = blocks;
}

static bool is_stopped(struct sim *s, const struct sim_disk *d)
{
    return !d->shared &&
           (disk_host_is_stopped(s->disks, &d->id) || disk_verify_stops(s->disks, &d->id));
}

void sim_disks_write(struct sim *s)
{
    vi_time now = vi_clock_boottime();
    double seconds = (double)(now - s->wrote_at) / (double)VI_SEC;
    s->wrote_at = now;
    for (struct sim_disk *d = s->open_disks; d; d = d->next) {
        struct sim_guest *g = sim_model_by_uuid(s->model, &d->guest);
        if (!g || g->state != HV_RUNNING || still_waits(s, d) || !g->cfg.load.writes ||
            !d->blocks || is_stopped(s, d)) {
            d->due = 0;
            continue;
        }
        follow_growth(s, d);
        d->due += seconds * g->cfg.load.writes / g->cfg.n_disks;
        d->due = fmin(d->due, AT_ONCE);
        for (; d->due >= 1; d->due--)
            write_one(s, d);
    }
}

void sim_disks_fail(struct sim *s, const struct vi_id *guest)
{
    for (struct sim_disk *d = s->open_disks; d; d = d->next)
        d->fails |= vi_id_equal(&d->guest, guest);
}

/* ---- telling */

void sim_disks_verify(struct sim *s, const struct vi_id *guest, unsigned *blocks, unsigned *bad,
                      unsigned *errors)
{
    uint64_t data[WORDS];
    *blocks = *bad = *errors = 0;
    for (const struct sim_disk *d = s->open_disks; d; d = d->next) {
        if (!vi_id_equal(&d->guest, guest))
            continue;
        *errors += d->errors;
        for (uint32_t b = 0; b < d->blocks; b++) {
            uint32_t number = d->table[b].intended;
            bool got = read_block(d, b, data);
            *blocks += d->table[b].done > 0;
            /* a block that the guest hasn't written may have anything except another place's
             * block */
            *bad +=
                !got || (number ? !block_is(d, b, number, data) : data[0] == MAGIC && data[1] != b);
        }
    }
}

size_t sim_disk_table(struct sim *s, const struct sim_guest *g, unsigned i, uint8_t *out)
{
    for (const struct sim_disk *d = s->open_disks; d; d = d->next) {
        if (!vi_id_equal(&d->guest, &g->cfg.uuid) || !vi_id_equal(&d->id, &g->cfg.disks[i].id))
            continue;
        for (uint32_t b = 0; b < d->blocks; b++)
            put_le(out + (size_t)b * 4, 4, d->table[b].intended);
        return (size_t)d->blocks * 4;
    }
    return 0;
}

int sim_table_take(struct sim_tables *t, unsigned i, const uint8_t *data, size_t len)
{
    struct sim_written *w;
    if (i >= SIM_DISKS_MAX || t->n != i || len % 4 || len / 4 > SIM_BLOCKS_MAX)
        return VI_EPROTO;
    w = &t->of[i];
    w->blocks = (uint32_t)(len / 4);
    w->numbers = calloc(w->blocks ? w->blocks : 1, sizeof *w->numbers);
    if (!w->numbers)
        return VI_ENOMEM;
    t->n++;
    for (uint32_t b = 0; b < w->blocks; b++)
        w->numbers[b] = get_le32(data + (size_t)b * 4);
    return 0;
}

void sim_tables_free(struct sim_tables *t)
{
    for (unsigned i = 0; i < t->n; i++)
        free(t->of[i].numbers);
    memset(t, 0, sizeof *t);
}
