/* Ballots, stamps and quorums of a register. */
#ifndef POLICY_SURVIVE_ENTRY_H
#define POLICY_SURVIVE_ENTRY_H

#include "policy/survive/survive.h"

/* The nonce is random, so no two attempts have the same ballot, not even after a restart. */
struct survive_ballot {
    uint64_t round, nonce;
};

struct survive_stamp {
    struct survive_ballot ballot;
    uint64_t serial; /* 0: there is no entry */
};

/* Both return <0, 0 or >0. */
int survive_ballot_compare(const struct survive_ballot *a, const struct survive_ballot *b);
int survive_stamp_compare(const struct survive_stamp *a, const struct survive_stamp *b);

/* Are the voters of this mask a majority of both sets of witnesses? */
bool survive_quorum(const struct survive_entry *e, unsigned voters);
/* The index of a voter in the entry, or -1. */
int survive_voter_index(const struct survive_entry *e, const struct survive_voter *voter);
/* The rank of a copy among the entry's standbys, or -1. */
int survive_rank(const struct survive_entry *e, const struct vi_id *host, const struct vi_id *copy);
/* False if `id` is zero. */
bool survive_copy_is(const struct survive_copy *c, const struct vi_id *host,
                     const struct vi_id *id);

#endif
