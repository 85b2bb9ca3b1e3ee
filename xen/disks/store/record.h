/* The record of one copy of a disk, and what follows from it alone. Pure. The daemon knows copies
 * by this, and only the agent has the store. */
#ifndef XEN_DISK_RECORD_H
#define XEN_DISK_RECORD_H

#include "peer/base/id.h"
#include "xen/disks/store/home.h"

#define DISKS_MAX       1024 /* copies of disks on one host */
#define DISK_RECORD_MAX 1024

enum disk_kind {
    DISK_TRUE,     /* the copy that its guest runs on, or starts from */
    DISK_ARRIVING, /* being made by a handover; not usable yet */
    /* Left by a handover at the source. No guest starts from it. It saves copying when the guest
     * comes back. */
    DISK_OLD,
    /* Follows the true copy on another host. It has no device, and keeps its room. */
    DISK_STANDBY
};

/* What a migration has done to a standby copy. It isn't stored, and ends with the copy's kind. */
enum disk_swap {
    DISK_NO_SWAP,
    DISK_IS_NEW,       /* its volume or file was made for a guest that hasn't been offered yet */
    DISK_AWAITS_GUEST, /* it has a device, for the guest that is being received */
    DISK_IS_EQUAL      /* it was the true copy, and its next mirror needn't look for differences */
};

/* Whether an old copy in the folder may be removed when its room is needed. */
enum disk_worth {
    DISK_MAY_BE_LAST, /* no: it may be all that is left of the disk */
    DISK_IS_SPARE,    /* another host has the true copy; this isn't stored */
    DISK_IS_VISITORS, /* its guest belongs to another domain, where nobody can be asked */
    DISK_IS_ORPHAN    /* only as an order: its disk was restored, so it gets an id of its own */
};

struct disk_record {
    struct vi_id id;
    /* [A-Za-z0-9_.-], beginning with a letter or digit; also names the device */
    char name[DISK_NAME];
    enum disk_kind kind;
    uint64_t sectors, generation;
    /* The handover that made this copy, or that took the guest away from it. Zero: an operator made
     * the disk here. A standby copy has its own id here, and keeps it when its kind changes. */
    struct vi_id by;
    /* The adopted block device or raw file. "": the bytes are in the folder or the pool. */
    char below[DISK_PATH];
    /* Bytes in a sector of the loop device on the file. 0: 512, or the bytes are on a device. */
    unsigned sector_size;
    /* With `below`, the bytes are at this home, or set aside there. Without it, this host had no
     * place for them. Adopted disks have none. */
    struct disk_home home;
    bool made; /* Violin has made `below`, and may remove it */
    enum disk_swap swap;
    enum disk_worth worth;
    unsigned replacements; /* how often a start has found another `below`; it isn't stored */
    uint64_t promised; /* sectors that a thin copy will take when it is whole; it isn't stored */
};

/* A record as text. encode returns its length, and decode returns VI_EPROTO for anything that isn't
 * a valid record. */
int disk_record_encode(const struct disk_record *r, char *out, size_t cap);
int disk_record_decode(struct disk_record *r, const char *text, size_t len);
bool disk_name_ok(const char *name);
/* "true", "arriving", "old" or "standby" */
const char *disk_kind_name(enum disk_kind kind);
/* The same in a sentence for people: "primary" and "stale" for the first and third. */
const char *disk_kind_word(enum disk_kind kind);
bool disk_kind_has_device(enum disk_kind kind);
/* The device mapper's name for the disk's device, as disk_copy_begin() wants it. */
void disk_device_name(const char *name, char out[DISK_NAME]);

/* A misnamed copy is still to be renamed. */
bool disk_is_at_home(const struct disk_record *r);
/* Is it on a device that can't be renamed when it becomes a stale copy, such as a partition? */
bool disk_keeps_its_name(const struct disk_record *r);
bool disk_is_qcow2(const struct disk_record *r);
bool disk_is_misnamed(const struct disk_record *r);
/* Is it a stale copy with a name like GUEST-xvda? A guest that is made again needs that name for
 * its new disk, so the copy gets another one then. */
bool disk_yields_name(const struct disk_record *r);
void disk_name_of_home(const struct disk_home *h, char out[DISK_NAME]);

/* Does its room count as free? */
bool disk_gives_way(const struct disk_record *r);
/* Does disk_store_remove() delete its bytes? */
bool disk_is_deleted_by_remove(const struct disk_record *r);
#define DISK_OLD_ADVICE 150
/* For an operator who wants to use it. The advice never deletes anything. Returns out. */
const char *disk_old_advice(const struct disk_record *r, char out[DISK_OLD_ADVICE]);

#define DISK_ADVICE (DISK_PATH + 80)
/* How its operator enlarges `below`: "use `lvextend …`". Returns out. */
const char *disk_growth_advice(const struct disk_record *r, uint64_t sectors,
                               char out[DISK_ADVICE]);

/* See disk_store_stay(). */
bool disk_can_stay(const struct disk_record *r);
bool disk_has_device(const struct disk_record *r);

#endif
