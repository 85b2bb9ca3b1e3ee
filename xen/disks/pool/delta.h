/* Where two volumes of a thin pool differ, from the pool's metadata by thin_delta(8). The pool
 * knows every write and discard, whoever made it, and also after a reboot. Any thread may call
 * these. */
#ifndef XEN_DISK_DELTA_H
#define XEN_DISK_DELTA_H

#include <sys/types.h>

#include "xen/disks/disk.h"

typedef void delta_visitor(void *arg, struct disk_range changed);

struct delta {
    const char *base; /* NULL: a volume of zeros */
    const char *volume;
    bool only_mapped;   /* what only the base has is left out */
    const char *folder; /* for temporary files */
    int socket;         /* it gives up when this is shut down */
    delta_visitor *visit;
    void *arg;
};

bool delta_is_installed(void);
/* Visits at least what differed when it was called. After an error, anything may differ. */
int delta_find(const struct delta *d, char *why, size_t cap);
/* Has the pool a snapshot of its metadata that no delta_find() is using? */
bool delta_is_held_by_others(dev_t pool);
/* Releases the snapshot of a pool's metadata that a crash has left. */
void delta_recover(const char *folder);

/* Pure, in xen/disks/pool/delta_parse.c. The parser begins as zeros. */
struct delta_parser {
    uint64_t chunk; /* sectors */
    bool in_list, complete;
    bool only_in_base; /* the latest range */
};

enum delta_line { DELTA_INVALID, DELTA_FRAME, DELTA_SAME, DELTA_DIFFERS };

/* The last two set the range, which ends at DISK_SECTORS_MAX at the latest. */
enum delta_line delta_parse(struct delta_parser *p, const char *line, struct disk_range *range);
/* Takes what `thin_delta -V` prints. */
bool delta_version_is_sound(const char *text);

#endif
