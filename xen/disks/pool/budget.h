/* How much the thin pool of `disk-pool` may promise, and when its operator is warned. Pure. */
#ifndef XEN_DISK_BUDGET_H
#define XEN_DISK_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define POOL_NAME_PART 48 /* characters of a group's name, and of a pool's */
#define POOL_NAME      (2 * POOL_NAME_PART + 2)

#define DISK_NO_POOL "this host has no pool: set `disk-pool`, and use `violin config reload`"

struct pool_setting {
    char name[POOL_NAME]; /* GROUP/POOL; "": this host has none */
    unsigned overcommit;  /* percent that may be promised beyond its capacity */
    uint64_t simulated;   /* its sectors, if this host is simulated */
};

enum pool_health {
    POOL_OK,
    POOL_FULL, /* its data or metadata are down to the guests' reserve */
    POOL_MISSING,
    POOL_UNLISTED, /* LVM doesn't answer */
    POOL_NO_ZEROING,
    POOL_LARGE_SECTORS,
    POOL_FAILED
};

#define POOL_SENTENCE 160

/* What LVM says of the pool's volume group. */
struct pool_group {
    uint64_t area_size, area_used; /* sectors for the group's own metadata */
    uint32_t missing_drives;
    uint32_t inactive;  /* of Violin's volumes */
    uint32_t threshold; /* percent of the pool above which LVM makes no volume; 0: none */
};

/* All sizes are in sectors. */
struct pool_budget {
    char name[POOL_NAME];
    enum pool_health health;
    uint64_t size, used, metadata_size, metadata_used;
    uint64_t reserved; /* the sizes of all its volumes, also the operator's */
    uint64_t capacity; /* volumes of this size can't fill it */
    uint64_t limit;    /* for `reserved` */

    struct pool_group group;
    bool pinned;                   /* another program has its metadata snapshot */
    uint32_t snapshot_ms;          /* that one is expected to take */
    char renamed[POOL_NAME];       /* the name that a missing pool seems to have now */
    char complaint[POOL_SENTENCE]; /* LVM's, if its latest command has failed */
    char stalled[POOL_SENTENCE];   /* about a command on any storage, also without a pool */
};

/* Takes GROUP/POOL or /dev/GROUP/POOL. False: it is neither, and out is "". */
bool pool_name_parse(char out[POOL_NAME], const char *text);
/* The device mapper's name of a pool, without the suffix that it gets with its first volume. */
void pool_device_name(const char *name, char out[2 * POOL_NAME]);
/* Sets capacity and limit. usable: the size without the reserve. */
void pool_set_limit(struct pool_budget *b, uint64_t usable, uint64_t chunk, unsigned overcommit);
/* What new volumes may have, once volumes of `yielding` sectors are removed. */
uint64_t pool_room(const struct pool_budget *b, uint64_t yielding);
/* Restore points never give way. So they leave the guests all that is reserved, and don't fill the
 * pool's data, its metadata or its group beyond the level of a warning. */
bool pool_takes_points(const struct pool_budget *b);
uint64_t pool_room_for_points(const struct pool_budget *b);
/* Says which of these keeps it from taking a point, and what helps. Returns VI_EFULL. */
int pool_refuse_point(const struct pool_budget *b, char *why, size_t cap);
/* How many further volumes of points the group's metadata area takes. UINT64_MAX: it has none. */
uint64_t pool_volumes_for_points(const struct pool_budget *b);
/* Must Violin remove what it can do without? */
bool pool_is_tight(const struct pool_budget *b);
/* One word, for programs. */
const char *pool_state_name(const struct pool_budget *b);
/* Is there a known reason for which LVM makes no volume? out then has it, and what fixes it. */
bool pool_refusal(const struct pool_budget *b, char *out, size_t cap);
/* Says what is wrong, and the command that fixes it. False: all is well. */
bool pool_warning(const struct pool_budget *b, char *out, size_t cap);

#endif
