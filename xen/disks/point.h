/* What an agent knows of a restore point, and the orders about points. Pure. */
#ifndef XEN_DISK_POINT_H
#define XEN_DISK_POINT_H

#include "peer/base/codec.h"
#include "xen/disks/disks.h"

#define POINTS_MAX       2048 /* on one host */
#define POINT_RECORD_MAX 2048
#define POINT_NOTE_MAX   36000
#define POINT_ROUNDS_MAX 4 /* that a host receives at once, and that it sends */

/* How a round has found what to send. All but the first read all data. These numbers are sent and
 * stored. Of several disks' ways, the greatest stands for the round. */
enum point_way {
    POINT_BY_CHANGES,
    POINT_FIRST,
    POINT_NO_POOL, /* at the source */
    /* The rest is unexpected. */
    POINT_NO_BASE,
    POINT_NO_DELTA,
    POINT_NO_SNAPSHOT,
    POINT_WAYS
};

struct point_disk {
    struct vi_id id;   /* at its source */
    struct vi_id base; /* the source's snapshot with the same bytes; zero: it has kept none */
    uint64_t sectors;
    uint32_t sector_size;
    uint64_t used;        /* sectors that it doesn't share with the point before it */
    bool is_estimate;     /* `used` may be too high */
    uint64_t verified_to; /* the sector at which the next round's verification begins */
};

/* In bytes. */
struct point_figures {
    uint64_t compared, verified; /* each host has read both */
    uint64_t sent;               /* both ways, without the verification */
    uint64_t repaired;           /* what the verification has found to differ */
};

struct disk_point {
    struct vi_id id, replica, env;
    uint64_t number; /* it rises among a replica's points, whatever the clock does */
    uint64_t taken;  /* microseconds since 1970, by this host's clock */
    bool is_whole;   /* otherwise it is no point yet, but what the next round goes on with */
    bool is_damaged; /* only in a list: a volume is missing, was changed or has lost data */
    enum point_way way;
    struct point_figures figures;
    unsigned n;
    struct point_disk disk[BACKUP_DISKS_MAX];
    uint32_t note_revision; /* only in a list; 0: the pool has no note of it */
};

/* What the daemon knows of a whole point. The agent keeps it in the pool, and doesn't read it. */
struct point_note {
    struct vi_id point;
    uint32_t revision; /* from 1 */
    unsigned len;
    uint8_t bytes[POINT_NOTE_MAX];
};

enum point_verb {
    /* At the source. */
    POINT_SEND,
    POINT_FORGET, /* removes the snapshots that it keeps for `receiver` */
    /* At the receiver. */
    POINT_RECEIVE,
    POINT_REMOVE
};

struct point_order {
    enum point_verb verb;
    struct vi_id receiver;         /* SEND, FORGET */
    struct vi_id id, replica, env; /* REMOVE has only the first, and FORGET a disk's id there */
    uint64_t quota;                /* sectors for all points of `env` */
    uint32_t verify_parts;         /* one of so many parts of each disk is verified */
};

/* The progress of POINT_SEND has one of these as `in_sync`. That of POINT_RECEIVE has the sectors
 * that are done, of `sectors`. */
enum point_stage {
    POINT_PREPARES,
    POINT_TAKEN,   /* its snapshots exist, and the disks are busy as in a backup */
    POINT_DETACHED /* they are volumes of their own, so anything may happen to the disks */
};

extern const struct codec disk_point_codec, point_note_codec, point_order_codec;

uint64_t point_used(const struct disk_point *p);
/* NULL: it hasn't that disk. */
const struct point_disk *point_disk_of(const struct disk_point *p, const struct vi_id *disk);
/* One word, for programs. */
const char *point_way_name(enum point_way way);
/* Why all data were read, as a clause. NULL: they weren't. */
const char *point_way_reason(enum point_way way);

static inline bool point_way_is_unexpected(enum point_way way)
{
    return way >= POINT_NO_BASE;
}

#endif
