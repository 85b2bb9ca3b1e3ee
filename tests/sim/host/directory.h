/* Who the hosts of a simulated world are, and the ids of things that have numbers. */
#ifndef TESTS_SIM_DIRECTORY_H
#define TESTS_SIM_DIRECTORY_H

#include "peer/base/index/idmap.h"
#include "peer/base/id.h"
#include "peer/base/rng.h"

#define NOBODY IDMAP_NONE /* in place of a number */

/* It outlives the host's crashes. */
struct directory_entry {
    struct vi_id id;
    uint8_t pk[32], sk[64];
    struct vi_rng rng;                            /* for the host's cores */
    uint64_t incarnation, federation_incarnation; /* as its gossip has stored them */
};

struct directory {
    struct directory_entry *of;
    struct idmap by_id;
};

/* Draws n identities from the seed. The first `id_bytes` of an id tell whose it is. */
void directory_open(struct directory *all, uint64_t seed, unsigned n, size_t id_bytes);
void directory_close(struct directory *all);
unsigned directory_find(const struct directory *all, const struct vi_id *id);

/* The id of a guest (kind 'g') or of an environment ('e'). Such ids are ordered by chance. */
struct vi_id numbered_id(uint8_t kind, unsigned n);
/* NOBODY: it is no such id, or its number isn't below `count`. */
unsigned id_number(const struct vi_id *id, uint8_t kind, unsigned count);

#endif
