/* Tells whether a read-only volume of the pool can be taken to have its bytes still, unread.
 *
 * That nobody has written to it doesn't prove this. A pool's repair drops the mappings that it
 * can't read, and the rescue of a drive leaves zeros. Both hit a snapshot and its origin alike, so
 * thin_delta shows no difference. A seal has what such events change:
 *
 *   - the number of sectors that the volume maps;
 *   - the place of the pool's metadata, which `lvconvert --repair` exchanges;
 *   - the host's epoch, a random number that ends with each failure of its storage. It is one for
 *     all disks, because a drive that has failed one of them is rescued with all. */
#ifndef XEN_DISK_SEAL_H
#define XEN_DISK_SEAL_H

#include <stdatomic.h>
#include <stdbool.h>

/* It begins as zeros, but for the folder. */
struct seals {
    int folder;           /* has their files; it stays the caller's */
    atomic_uint failures; /* how often seals_break() was called */
    atomic_uint stored;   /* how many of those have reached the folder */
};

enum seal_state {
    SEAL_INTACT,
    SEAL_BROKEN, /* or missing: the volume may be right, but only reading it can show that */
    SEAL_DAMAGED /* the volume maps other sectors than it did, so it is wrong */
};

/* Storage of this host has failed. Any thread may call this, also again for the same failure. */
void seals_break(struct seals *s);

/* Only one thread at a time calls the rest. A volume is named by its path. */

/* Call it now and then: the folder may have failed together with a disk. */
void seals_store_failures(struct seals *s);
/* If this fails, the volume has no seal. That of a doubtful one is broken from the start. */
void seal_make(struct seals *s, const char *volume, bool doubtful);
enum seal_state seal_check(const struct seals *s, const char *volume);
void seal_remove(const struct seals *s, const char *volume);

#endif
