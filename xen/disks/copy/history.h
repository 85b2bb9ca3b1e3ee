/* Copies a disk between pools by way of its snapshots. README.md has the steps. */
#ifndef XEN_DISK_HISTORY_H
#define XEN_DISK_HISTORY_H

#include "xen/disks/copy/copier.h"
#include "xen/disks/copy/marks.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/snap.h"

#define HISTORY_OWN  2 /* snapshots of Violin's own that a disk keeps */
#define HISTORY_MOST (SNAPS_A_DISK + HISTORY_OWN + SNAP_BASES)

_Static_assert(SNAP_TEXT <= DISK_SECTOR, "a DISK_HISTORY brings less than a sector");

/* The flags of a DISK_HISTORY, which brings a snapshot's record or has a number as its token. The
 * answer is 1 for yes, unless it is named here. */
enum history_question {
    HISTORY_HAS,
    HISTORY_FITS, /* is there space for so many of the operator's? 0: for one of Violin's */
    /* Finds where the copy differs from this snapshot, or from zeros if none is named. */
    HISTORY_CHANGES,
    HISTORY_LENGTH, /* the regions in the next such range; 0: there is none */
    HISTORY_FIRST,  /* the first region of that range */
    /* The copy has this snapshot's bytes now. With the token 1 they are doubtful: the source's
       storage may have changed them. */
    HISTORY_TAKE,
    HISTORY_DROP,
    HISTORY_KEEP /* it brings a question of keep.h instead of a record */
};

/* A snapshot that doesn't give way until fd is closed. */
struct history_pin {
    struct disk_snap snap;
    char path[DISK_PATH * 2];
    int fd; /* -1: it stands for a disk of zeros */
};

/* The snapshots of the copy at either end. Each function gets the `arg` of that end. */
struct history_store {
    /* Oldest first. */
    unsigned (*list)(void *arg, struct disk_snap all[HISTORY_MOST]);
    /* Finds it by pin->snap.id. */
    int (*pin)(void *arg, struct history_pin *pin, char *why, size_t cap);
    /* Is it here, and known to have kept its bytes? An operator's snapshot then belongs to the
     * arriving guest from now on. */
    bool (*confirm)(void *arg, const struct disk_snap *snap);
    bool (*fits)(void *arg, uint64_t n);
    /* Completes the record. A doubtful one is never confirmed. */
    bool (*take)(void *arg, struct disk_snap *snap, bool doubtful);
    /* Leaves an operator's alone. */
    void (*drop)(void *arg, const struct vi_id *id);
    /* Visits all in which `now` may differ from `base`, and maybe sectors behind the disk's end.
     * now: NULL for the copy itself. False: that isn't known, so all was visited. */
    bool (*changes)(void *arg, const struct history_pin *base, const struct history_pin *now,
                    delta_visitor *visit, void *visited);
    /* A read of it has failed. From now on it can't be pinned for a standby, so that the next
     * mirror does without it. */
    void (*note_unreadable)(void *arg, const struct disk_snap *snap);
};

/* ---- the source: history.c */

struct history;

/* Call it once the other host has answered DISK_KNOWS_HISTORY. It takes over from->told. What still
 * comes over `hashes`, unless that is negative, is thrown away. NULL: out of memory. */
struct history *history_new(struct disk_source *from, struct sender *sender, int hashes);
/* Only after the sender. h may be NULL. */
void history_free(struct history *h);
/* Brings the other copy to the newest snapshot. */
int history_send(struct history *h, char *why, size_t cap);
/* Couldn't one of the operator's snapshots be read? */
bool history_met_failure(const struct history *h);
/* Takes the place of copier_begin(), once each write comes to the relay. */
int history_begin_rest(struct history *h, struct copier *copier, struct relay *relay, char *why,
                       size_t cap);

/* ---- the destination: history_serve.c */

/* It begins as zeros, and ends with marks_free(). */
struct history_server {
    struct marks changed;
    uint64_t first;
};

/* The copy must be synced. VI_EPROTO: the question is invalid. */
int history_answer(struct history_server *s, const struct disk_target *to,
                   const struct disk_request *q, const char *record, uint32_t *answer);

#endif
