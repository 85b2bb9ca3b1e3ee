/* How loaded the hosts are that might get new guests. A summary is some seconds old and lacks the
 * guests of the command before, so each host is asked (CALL_PLACE). */
#ifndef PEER_PROVISION_LOADS_H
#define PEER_PROVISION_LOADS_H

#include "peer/daemon/core/daemon.h"
#include "peer/daemon/provision/core.h"

struct provision_loads {
    struct daemon *d;
    struct vi_id subject; /* the asker's */
    void (*done)(const struct provision_loads *l);
    unsigned n;
    struct place_host host[PROVISION_HOSTS];
};

/* Lists the living hosts of this domain that take guests, by their summaries. The best ones for
 * such a guest come first. */
unsigned provision_candidates(struct daemon *d, const struct place_guest *g,
                              struct place_host out[PROVISION_HOSTS]);
/* Brings a copy of l up to date, and calls its `done`, but never before this has returned. A host
 * that is silent stays as it was. Returns 0 or VI_ENOMEM. */
int provision_ask_loads(const struct provision_loads *l);
/* Another domain is answered only while this host takes part in one of its environments. */
int provision_load_answer(struct daemon *d, const struct vi_id *from, uint8_t *out);

/* Before an evaluation of the policy: remembers what is promised, as the policy counts it. */
void provision_snapshot(struct daemon *d);
/* Is it paused until its first start, and unknown to the policy? The policy shall first see it
 * running, since it would overlook the start until its next full evaluation. */
bool provision_is_unstarted(struct daemon *d, const struct hv_guest *g);
/* Adds the members of a job's place that the list lacks. Their loads are yet to be asked for. */
void provision_add_place(struct provision_loads *l, const struct turn_place *p);

#endif
