/* Adds up the snapshots of disks to those of guests, and these over hosts. Pure. */
#ifndef PEER_SNAPSHOTS_TALLY_H
#define PEER_SNAPSHOTS_TALLY_H

#include "peer/base/codec.h"
#include "xen/disks/snap.h"

#define TALLY_ROWS 512

struct tally_row {
    struct vi_id id;
    char name[SNAP_NAME];
    uint64_t taken, sectors;
    uint32_t guests, of_guests; /* that have it, and as in struct disk_snap */
    uint32_t disks, of_disks;   /* that these guests have now, and had */
    struct vi_id counted;       /* the latest guest; it isn't sent */
};

struct tally {
    uint32_t guests, with_disks, disks, protected;
    uint32_t covered; /* protected guests whose standbys lack no snapshot */
    uint32_t wait_ms; /* that a new snapshot is expected to keep the last disk waiting */
    bool has_halves;  /* always set: its host takes SNAP_PREPARE in two halves (round.h) */
    unsigned n;       /* oldest first; further ones are left out */
    struct tally_row row[TALLY_ROWS];
};

extern const struct codec tally_codec;

/* Add one guest's snapshots in a row. attached: it has that disk now. */
void tally_add(struct tally *t, const struct vi_id *guest, const struct disk_snap *snap,
               bool attached);
void tally_merge(struct tally *t, const struct tally *more);
/* How many have this name or id. *found is the latest. */
unsigned tally_find(const struct tally *t, const char *text, const struct tally_row **found);
/* Why a rollback wouldn't give the whole guest or environment its former state. NULL: it would. */
const char *tally_gap(const struct tally *t, const struct tally_row *row, bool of_env);

#endif
