/* The state of disks/, and what its files share. */
#ifndef PEER_DISKS_INTERNAL_H
#define PEER_DISKS_INTERNAL_H

#include <sys/queue.h>

#include "peer/base/objections.h"
#include "peer/daemon/disks/copy_wire.h"
#include "peer/daemon/disks/disks.h"

#define DISK_MAKINGS 8 /* disks that are being made; a further one is refused with VI_EFULL */

/* A disk that is being made or moved, or was lately. */
struct disk_making {
    bool used, over;
    struct daemon *d;
    struct vi_id id, disk; /* they differ for a move */
    struct vi_id guest;    /* that had the disk when its move began, or zero */
    char name[DISK_NAME], why[256];
    uint64_t sectors;     /* its size */
    uint64_t written, of; /* progress: sectors of the image; of is 0 for an empty disk */
    int err;
    vi_time ended;
    char warning[OBJECTION_TEXT]; /* about its image */
};

#define DISK_GROWTHS 32 /* disks that wait to grow; a further one is refused with VI_EFULL */

struct disk_growth {
    struct vi_id id;
    struct vi_id guest; /* that has the disk during its turn, or zero */
    char name[DISK_NAME];
    uint64_t sectors, former;
    struct rpc_call *call; /* NULL: somebody has enlarged its volume or file */
    vi_time until;         /* it gives up waiting; 0: its turn hasn't begun */
    vi_time again;         /* the agent may be asked again */
    bool asking, had_standby;
    bool answered; /* by the agent, with err and why */
    int err;
    char why[256];
};

/* As DISKCOPY_REMOVED, and its stale copies are to go, too: see provision/deleted.h. */
#define DISKCOPY_DELETED VI_EEXPIRED

/* What the other hosts have said of their copies of a disk. */
struct disk_copies {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id disk;
    void (*then)(struct disk_copies *q, const struct disk_info *here);
    bool force, only_checks; /* for `then` */
    bool removed;            /* an operator has just removed the true copy */
    const char *silent;      /* a host whose answer didn't come in time */
    struct roll roll;
    struct diskcopy copy[ROLL_MAX];
};

/* Where the true copy of one of this host's old copies is. */
struct disk_spare {
    struct vi_id disk, by; /* of the old copy's record */
    struct vi_id holder;   /* who had it last, or has got it from here; zero: not known */
    bool asked, confirmed, visitor;
    size_t member; /* where the search among the members goes on */
    vi_time again, wait;
};

struct disk_orders {
    struct disk_making making[DISK_MAKINGS];
    struct disk_growth growth[DISK_GROWTHS]; /* it is the first one's turn */
    unsigned n_growths;
    vi_time next_notice;
    struct disk_spare spare[DISKS_MAX];
    unsigned n_spares, telling;
    vi_time next_spares;
    LIST_HEAD(, disk_change) changes; /* attach.c */
    LIST_HEAD(, order) removals;      /* orders.c */
};

/* A disk's size is rounded up to a multiple of the largest sector. */
static inline uint64_t disks_sectors_for(uint64_t bytes)
{
    return (bytes + DISK_SECTOR_MAX - 1) / DISK_SECTOR_MAX * (DISK_SECTOR_MAX / DISK_SECTOR);
}

/* copies.c */
/* Asks the other hosts, and has `then` answer the call later. NULL: the call has its error. */
struct disk_copies *
disks_ask_copies(struct daemon *d, struct rpc_call *call, const struct vi_id *disk,
                 void (*then)(struct disk_copies *q, const struct disk_info *here));
/* The answer of `disk.show`. */
void disks_answer_copies(struct disk_copies *q, const struct disk_info *here);
/* Is it a true copy, and not one from before this old copy, as a restore makes? */
bool disks_supersedes(const struct diskcopy *other, const struct disk_record *old);

/* spares.c */
/* Begins an empty roll with the host that probably has the disk's true copy, if one is known. */
void disks_roll_holder(struct daemon *d, const struct vi_id *disk, struct roll *roll);
/* False: the agent can't be asked now. */
bool disks_tell_worth(struct daemon *d, const struct vi_id *disk, enum disk_worth worth);

/* orders.c */
/* Both return NULL when the call has its error. The second reads its parameter `id`. */
struct disk_making *disks_making_new(struct daemon *d, struct rpc_call *call, const char *name,
                                     uint64_t sectors);
const struct disk_making *disks_making_named(struct daemon *d, struct rpc_call *call);
disks_progress disks_making_progress;

/* rpc.c */
/* Finds a disk of this host by its name or id. Returns NULL if there is none: then it has answered
 * the call with an error. */
const struct disk_info *disks_named(struct daemon *d, struct rpc_call *call, const char *text);
/* Writes the name of the guest that uses the disk, also of a kept guest that isn't running, or "".
 * Returns out. */
const char *disks_user(struct daemon *d, const struct vi_id *disk, char *out, size_t cap);
/* Describes a copy on this host in words, with the migration that it takes part in: "true copy,
 * being moved to host2, 41 %". Returns out. */
/* Is it in `disk-folder`, because this host had no place for the volume or file that it was? */
bool disks_is_displaced(const struct disk_info *k);
const char *disks_state(struct daemon *d, const struct disk_info *k, char *out, size_t cap);
/* Describes any host's copy, from what its host tells. since: seconds since 1970; 0: not known.
 * Returns out. */
const char *disks_kind_text(enum disk_kind kind, int64_t since, bool stays, char *out, size_t cap);
#define DISKS_PARTIAL_TEXT "old copy, half overwritten by a copy that broke off"
/* Writes a disk's fields into an open map. */
void disks_write(struct daemon *d, struct vi_writer *w, const struct disk_info *k);

#endif
