/* One call of `env.grant`, and its steps outside grants.c. */
#ifndef PEER_OWNERS_GRANTING_H
#define PEER_OWNERS_GRANTING_H

#include "peer/daemon/owners/internal.h"
#include "peer/daemon/provision/input/input.h"
#include "peer/daemon/provision/seed.h"

struct granting {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id env;
    struct env_grant before, is;
    struct objections found;
    char keys[SEED_KEYS + 1], user_data[SEED_USER_DATA + 1]; /* "": not given */
    unsigned n_included;
    char included[GRANT_NAMED][HV_NAME_MAX];
    bool reseeded;
    uint64_t keeps_guests; /* a new owner gets the former one's */
};

/* reseed.c: takes from the template what belongs to a former owner, or to a withdrawn key. Returns
 * 0, or an error with why. */
int grant_reseed(struct granting *g, struct env *e, char *why, size_t cap);
/* The same for the grant's end. The user data may be the owner's, so it goes, too. */
int grant_unseed(struct granting *g, struct env *e, char *why, size_t cap);
/* Would the guests go to somebody else than their last owner? */
bool grant_passes_on(const struct granting *g, const struct env *e);

/* differences.c: writes the field `changes`, records each in the audit, and adds warnings of what
 * is lost by the way. */
void grant_tell_changes(struct granting *g, const struct env *e, struct vi_writer *w);

#endif
