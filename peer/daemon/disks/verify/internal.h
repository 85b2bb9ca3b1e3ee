/* The state of verify/, and what its files share. */
#ifndef PEER_VERIFY_INTERNAL_H
#define PEER_VERIFY_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/disks/verify/ledger.h"
#include "peer/daemon/disks/verify/verify.h"

#define VERIFY_PASSES 16 /* of operators; a further one is refused with VI_EFULL */

/* A primary copy of a protected guest. */
struct verified_disk {
    LIST_ENTRY(verified_disk) link;
    struct vi_id id;
    struct verify_ledger ledger;
    vi_time store_at; /* 0: the store has the ledger */
    vi_time retry_at; /* after a periodic pass that has failed, or the order to set it aside */
};

struct verify_pass {
    struct daemon *d; /* NULL: the place was never used */
    struct vi_id id, disk, guest;
    char name[DISK_NAME];
    uint64_t generation;
    struct vi_id standby; /* the copy that its present piece is compared with */
    enum verify_side wrong;
    uint64_t first, next, end; /* sectors */
    bool covers_all;

    bool runs, asking, cancelled;
    vi_time again;      /* the agent is asked for the next piece; or when the pass has ended */
    vi_time give_up_at; /* while the disk has no whole standby copy; otherwise 0 */

    struct verify_ranges differences, repairs;
    uint64_t differing, repaired; /* sectors */
    char why[WARNING_TEXT];       /* it has failed, or the copies differ */
};

struct verifying {
    LIST_HEAD(, verified_disk) disks;
    struct verify_pass ordered[VERIFY_PASSES], periodic;
    vi_time next_review, next_warning;
    unsigned n_warned; /* disks */
};

/* disks.c */
/* NULL: nothing is known of it. */
struct verified_disk *verify_find(const struct daemon *d, const struct vi_id *disk);
/* Is it a primary copy that has a standby copy, or is to get one? */
bool verify_is_protected(struct daemon *d, const struct disk_info *k);
/* Call this before a comparison: a ledger is about one standby copy. */
void verify_follow_standby(struct daemon *d, struct verified_disk *v);
/* Follows the host's list of disks, stores ledgers that are due, and warns. */
void verify_review(struct daemon *d, vi_time now);
void verify_describe(const char *disk, const struct verify_ranges *r, char out[WARNING_TEXT]);

/* doubts.c */
uint32_t doubts_finder(const struct vi_id *disk, const struct vi_id *standby_copy);
/* Gives the guests' descriptions what the ledgers say. */
void doubts_publish(struct daemon *d);
/* Returns how many disks are doubtful, and describes the first one. */
unsigned doubts_describe(const struct daemon *d, char out[WARNING_TEXT]);
/* False: the disk isn't doubtful. */
bool doubts_of_disk(const struct daemon *d, const struct vi_id *disk, struct verify_ranges *out);
/* Ends the doubts about it. Returns the keeper's error. */
int doubts_accept(struct daemon *d, const struct found_guest *user, const struct vi_id *disk);

/* passes.c */
/* A pass over the whole disk, which begins in the next turn. */
struct verify_pass verify_pass_over(struct daemon *d, const struct disk_info *k);

#endif
