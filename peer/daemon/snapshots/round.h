/* Leads hosts through steps: none begins a step before all have finished the one before. Pure.
 *
 * The caller asks what round_next() gives, and reports each answer, or that none will come. After
 * an error in taking a snapshot, each host is told to undo it. README.md has the reasons. */
#ifndef PEER_SNAPSHOTS_ROUND_H
#define PEER_SNAPSHOTS_ROUND_H

#include "xen/disks/snap.h"

#define ROUND_HOSTS   256
#define ROUND_AT_ONCE 16

struct round {
    /* From the caller. */
    unsigned n;
    enum snap_step step, last;

    bool hooks_have_ended; /* the first half of SNAP_PREPARE is over */
    unsigned waiting;
    int err; /* the first */
    struct round_host {
        /* From the caller: it takes SNAP_PREPARE in two halves. Its guests run their hooks in the
         * first, and freeze in the second. This is cleared when it is asked for that. */
        bool awaits_hooks;
        bool begun, waits;
        enum snap_step step;
    } host[ROUND_HOSTS];
};

/* False: nobody is to be asked now. */
bool round_next(struct round *r, unsigned *host, enum snap_step *step);
void round_answered(struct round *r, unsigned host, int err);
/* Ask it after round_next() has returned false. */
bool round_is_over(const struct round *r);

#endif
