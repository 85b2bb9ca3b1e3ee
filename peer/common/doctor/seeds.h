/* What may be wrong with the seed of a cloud guest (peer/daemon/provision/seed.h). Pure. */
#ifndef PEER_DOCTOR_SEEDS_H
#define PEER_DOCTOR_SEEDS_H

#include "peer/base/fat.h"

#define SEED_NOTE 800

enum seed_fault {
    SEED_FALSE_NAMES, /* a single guest has the names of nodes */
    SEED_OTHER_MAC,
    SEED_SETS_UP_AGAIN, /* it may be a clone, and lacks the boothook */
    SEED_FAULTS
};

struct seed_owner {
    const char *uuid, *mac; /* of its first interface */
    bool has_own_disk;      /* the seed's disk was made with the guest, and not copied */
};

/* Returns a bit for each fault. */
unsigned doctor_judge_seed(const struct fat_contents *seed, const struct seed_owner *guest);
/* What is wrong with these guests, and what to do. */
void doctor_seed_note(enum seed_fault fault, const char *guests, char out[SEED_NOTE]);

#endif
