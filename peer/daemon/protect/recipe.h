/* What a protected guest is started from. Its owner writes it, standbys fetch it page by page, and
 * all of them store it. The guest's register has its hash. Pure. */
#ifndef PEER_PROTECT_RECIPE_H
#define PEER_PROTECT_RECIPE_H

#include "policy/policy.h"
#include "xen/hypervisor.h"

#define RECIPE_MAX      (HV_DESCRIPTION_MAX + 128 * HANDOVER_DISKS)
#define RECIPE_PAGE     900 /* bytes of an answer; a shorter one is the last */
#define RECIPE_QUESTION 32

/* Among the options of a locked guest. No hypervisor knows this line, so the standby drops it. */
#define RECIPE_LOCK "lock="

struct recipe {
    struct hv_description description; /* with the memory that the guest boots with */
    uint64_t kb;                       /* that it takes of a host */
    uint64_t made_of;                  /* unused, but kept, so that a stored recipe stays equal */
    unsigned n_disks;                  /* the writable ones of the description, in its order */
    struct handover_disk disk[HANDOVER_DISKS];
};

/* Returns the length or a vi_err. */
int recipe_encode(const struct recipe *r, uint8_t out[RECIPE_MAX]);
/* Returns 0 or a vi_err. */
int recipe_decode(struct recipe *r, const uint8_t *data, size_t len);
/* Never 0. */
uint64_t recipe_hash(const uint8_t *data, size_t len);

/* Its entry for that disk, or NULL. */
const struct handover_disk *recipe_disk(const struct recipe *r, const struct vi_id *id);
/* Is a standby of `was` ready for `next`, too? It needs no other copy, image or network then. */
bool recipe_amends(const struct recipe *next, const struct recipe *was);
/* Do they differ only in the order of options, and in what each host has its own way? */
bool recipe_starts_alike(const struct recipe *a, const struct recipe *b);

struct recipe_question {
    struct vi_id guest;
    uint64_t hash;
    size_t offset;
};
size_t recipe_question_encode(const struct recipe_question *q, uint8_t out[RECIPE_QUESTION]);
int recipe_question_decode(struct recipe_question *q, const uint8_t *data, size_t len);

#endif
