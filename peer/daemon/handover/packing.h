/* How the streams of a migration are packed (overlay/pack/README.md), and which blocks of this host
 * an arriving guest may use: those of its own environment. */
#ifndef PEER_HANDOVER_PACKING_H
#define PEER_HANDOVER_PACKING_H

#include "peer/daemon/handover/handover.h"

#define PACKING_LIBRARIES 8 /* environments that can share blocks at the same time */

struct env_library {
    struct library *library; /* NULL: this place is free */
    struct vi_id env;
    char owner[GRANT_OWNER]; /* of the guests that share it; "": the operator */
    struct lender *lender;   /* NULL: it has no disks */
    vi_time used_at;
};

/* At the source. blocks: stream_pages or disk_blocks. */
struct pack_options packing_for(struct daemon *d, const struct handover_guest *g,
                                const struct block_finder *blocks);
/* At the destination, from within bulk_accept. disk: the one that the stream writes; NULL: it has
 * the guest's memory. */
void packing_let_in(struct daemon *d, const struct handover_guest *g,
                    const struct handover_disk *disk, const void *done_arg);
/* Gives up the libraries that no migration has needed for a while, or all. */
void packing_tidy(struct daemon *d, bool all);

/* ---- shelves.c ---- */

/* This host's agent, which reads its disks. NULL: it doesn't. */
struct lender *lender_open(struct daemon *d);
void lender_release(struct lender *l);
/* These return the shelf's number, or 0. sectors: those that have their bytes already. */
unsigned shelve_disk(struct env_library *e, const struct vi_id *disk, uint64_t sectors);
unsigned shelve_image(struct daemon *d, struct env_library *e, const uint8_t hash[HV_HASH_SIZE]);

#endif
