/* A disk's bytes as they were at one instant, while its guest goes on writing. Before a chunk is
 * first overwritten, it is saved in the snapshot's room. If that fails, the snapshot is lost, and
 * the guest notices nothing. README.md has the tables.
 *
 * The functions block. They return 0, or a vi_err with a sentence in why. */
#ifndef XEN_DISK_SNAPSHOT_H
#define XEN_DISK_SNAPSHOT_H

#include <pthread.h>

#include "xen/disks/internal.h"

#define SNAPSHOT_CHUNK 64 /* sectors that are saved as one: 32 KiB */
#define SNAPSHOT_FULL  "its snapshot is full or can't be written: try a larger `--room`"

struct snapshot {
    /* From the caller. */
    char device[DISK_NAME]; /* the guest's */
    char below[DISK_PATH * 2];
    char room[DISK_PATH * 2]; /* a file whose blocks are allocated, or one in memory */
    uint64_t sectors, room_sectors;

    int fd, room_fd; /* the caller sets them to -1 */
    bool holds;
    /* The guest's device without the snapshot, and its table with it. */
    char target[DM_TARGET], table[DM_TEXT], diverted[DM_TEXT];

    /* For plain files. */
    uint32_t *saved; /* for each chunk its place in the room, from 1; NULL: not taken yet */
    uint32_t n_saved;
    bool lost;
};

/* ---- snapshot.c. `tables` is held by whoever else changes a guest's device meanwhile. */

/* Makes the inner devices, which the guest doesn't use yet. Call it with `tables`. */
int snapshot_prepare(struct snapshot *s, char *why, size_t cap);
/* Takes all snapshots at one instant. The guest's requests wait meanwhile. */
int snapshots_take(struct snapshot *const *all, unsigned n, pthread_mutex_t *tables, char *why,
                   size_t cap);
/* Has everything that was read from `fd` so far been of that instant? */
int snapshot_check(struct snapshot *s, char *why, size_t cap);
/* Gives the guest's device its former table, and removes the inner devices. Call it after a failure
 * of the others, too. With `hurry` a device that holds is left to its release, since it can't be
 * suspended without its standby. */
void snapshot_end(struct snapshot *s, pthread_mutex_t *tables, bool hurry);
/* Removes the inner devices, if there are any. VI_ESTATE: they are still in use. */
int snapshot_remove(const char *device, char *why, size_t cap);

/* ---- snapshot_plain.c: for simulated guests, whose disk is the file `below`. One thread at a time
 * may call these. */

int snapshot_plain_open(struct snapshot *s, char *why, size_t cap);
void snapshot_plain_take(struct snapshot *s);
/* Call it before each write to the disk. */
void snapshot_plain_save(struct snapshot *s, uint64_t at, size_t len);
/* `at` is a multiple of DISK_SECTOR. */
bool snapshot_plain_read(const struct snapshot *s, uint8_t *data, size_t len, uint64_t at);
void snapshot_plain_close(struct snapshot *s);

#endif
