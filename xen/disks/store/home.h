/* A disk's home: the volume or file of the operator's that a guest had before Violin knew it, and
 * its namesake on each host that the guest comes to. Only a true copy has the home's name. Any
 * other copy is set aside under another one, so that nobody takes it for the true one. */
#ifndef XEN_DISK_HOME_H
#define XEN_DISK_HOME_H

#include <sys/types.h>

#include "peer/base/id.h"
#include "xen/disks/disk.h"
#include "xen/disks/properties.h"

enum home_kind {
    HOME_NONE,
    HOME_FILE,
    HOME_QCOW2,
    HOME_LVM,
    HOME_THIN,
    HOME_ZVOL,
    HOME_DEVICE /* any other, such as a partition; it can be neither made nor renamed */
};

struct disk_home {
    enum home_kind kind;
    char path[DISK_PATH]; /* of a volume: /dev/GROUP/NAME or /dev/zvol/POOL/NAME */
};

/* Sectors by which a volume may be larger than was asked for. */
#define HOME_ROUNDED_MOST ((64 << 20) / DISK_SECTOR)

/* ---- pure: home_name.c */

#define HOME_WISH 160

/* What a source tells the destination. It is only a wish, and may be hostile. */
struct home_wish {
    struct disk_home home;
    uint64_t used; /* sectors that a thin copy needs */
    struct disk_demand demand;
};

const char *home_kind_name(enum home_kind kind);
/* Is it a whole path without `.`, `..` and control characters, and of a form that its kind has? */
bool home_ok(const struct disk_home *h);
/* "KIND PATH". False: it isn't valid. */
bool home_decode(struct disk_home *h, const char *text);
/* out has only the demand if there is no home to wish for, or if that doesn't fit. Then decode
 * returns false, and sets only the demand. */
void home_wish_encode(const struct home_wish *w, char out[HOME_WISH]);
bool home_wish_decode(struct home_wish *w, const char *text);
/* Might a program of this host run or obey a file at that path? Then no disk arrives there, since
 * another host chooses its bytes. */
bool home_is_delicate(const char *path);
/* What a path's spelling says: /dev/mapper/vg-a--b is the volume /dev/vg/a-b. */
bool home_of_spelling(struct disk_home *h, const char *path, bool qcow2);
/* What root names in `disk-adopt` to allow it: its folder or group, or a device itself. */
void home_entry(const struct disk_home *h, char out[DISK_PATH]);
const char *home_leaf(const char *path);
/* The path of a copy that `by` has set aside. */
void home_aside(const struct disk_home *h, const struct vi_id *by, char out[DISK_PATH]);

/* ---- home.c. These block, and return 0 or a vi_err with a sentence in why. */

#define HOME_ENTRIES_MAX 32
#define HOME_ENTRY       256

/* The settings `disk-adopt` and `disk-properties`. */
struct home_entries {
    unsigned n;
    char at[HOME_ENTRIES_MAX][HOME_ENTRY];
    unsigned declared;
};

/* What a new volume or file must offer. */
struct home_need {
    uint64_t sectors, used;
    struct disk_demand demand;
    /* Sectors of that pool (pool.h) which other copies are still going to take. */
    uint64_t (*promised)(const struct home_need *need, dev_t pool);
};

/* Finds out what is at a path that a guest has. If nothing is, its spelling counts. */
bool home_of_path(struct disk_home *h, const char *path, bool qcow2);
/* VI_ENOTFOUND: no entry has it. VI_EREFUSED: others than root may write to its folder. */
int home_allowed(const struct disk_home *h, const struct home_entries *entries);
/* The size that a guest sees, and how much of it takes room; both in sectors. */
int home_measure(enum home_kind kind, const char *path, uint64_t *sectors, uint64_t *used);
/* How many internal snapshots the file has. */
unsigned home_qcow2_snapshots(const char *path);
/* False for a thin volume that isn't fully mapped, in a pool that doesn't zero new chunks. */
bool home_keeps_zeros(const char *path);
/* Of a volume, or of a file that may still be missing. */
unsigned home_properties(const char *path);
/* Do its first bytes say that a file isn't raw? Returns the format's name, or NULL. */
const char *home_other_format(int fd);
/* The same for a file that begins with these bytes. */
#define HOME_FORMAT_HEAD 128
const char *home_format_of(const uint8_t head[HOME_FORMAT_HEAD]);

/* How much space a pool must have for it. */
uint64_t home_thin_sectors(const struct home_need *need);
/* Finds the place for a disk that comes. HOME_NONE: it becomes a file of the disks' folder. */
int home_choose(struct disk_home *h, const struct disk_home *wish, const struct home_need *need,
                const struct home_entries *entries, char *why, size_t cap);
bool home_exists(enum home_kind kind, const char *path);
int home_make(enum home_kind kind, const char *path, const struct home_need *need, char *why,
              size_t cap);
/* Never replaces anything. */
int home_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap);
int home_remove(enum home_kind kind, const char *path, char *why, size_t cap);

#endif
