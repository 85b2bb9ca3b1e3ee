/* What hosts ask each other about disks on shared storage. Pure, and trusts no input. */
#ifndef PEER_SHARED_WIRE_H
#define PEER_SHARED_WIRE_H

#include "peer/base/codec.h"
#include "xen/storage_id.h"

/* A guest's shared disks. It is the question of CALL_WRITERS, and the answer of CALL_PROOFS, whose
 * question is the guest's UUID. */
struct shared_disks {
    struct vi_id guest;
    unsigned n;
    struct shared_disk {
        uint64_t target; /* a hash of it */
        uint64_t identity, proof;
        bool readonly;
    } disk[HV_DISKS_MAX];
};

/* The answer of CALL_WRITERS, unless that is empty. */
struct shared_rival {
    unsigned disk;          /* its place in the question */
    char name[HV_NAME_MAX]; /* of the guest that has it, too */
};

void shared_disks_of(struct shared_disks *out, const struct vi_id *guest,
                     const struct hv_disk *disks, unsigned n);
/* Gives a description the proofs. False: they are of other disks. */
bool shared_disks_prove(const struct shared_disks *proofs, struct hv_description *d);

extern const struct codec shared_disks_codec, shared_rival_codec;

#endif
