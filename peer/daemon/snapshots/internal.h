/* What the files of snapshots/ share. */
#ifndef PEER_SNAPSHOTS_INTERNAL_H
#define PEER_SNAPSHOTS_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/snapshots/snapshots.h"
#include "peer/daemon/snapshots/tally.h"

#define PUT_OFF_REMOVALS 16
#define FAILURES_TOLD    8 /* of guests that haven't frozen; the history has all */

struct snapshots {
    const struct rpc_entry *methods;
    LIST_HEAD(, part) waiting; /* rollbacks, for the end of standby copies */
    LIST_HEAD(, frozen_guests) frozen;
    unsigned n;
    struct snapshot_pin {
        struct vi_id guest, snapshot;
        vi_time until;
        enum job_kind kind;
        bool of_disk; /* `guest` is the id of a disk that no guest has */
    } pin[HV_GUESTS_MAX];
    /* Removals that a busy host has put off, perhaps after others have done all that was left. */
    struct put_off_removal {
        char env[DAEMON_NAME];
        struct tally_row snapshot;
        vi_time until;
    } put_off[PUT_OFF_REMOVALS];
    unsigned n_put_off;
};

/* The values of the parameter `step`. */
extern const char *const snapshots_steps[SNAP_ROLL_BACK + 1];

/* Those for the two halves of SNAP_PREPARE (round.h). */
#define SNAPSHOTS_FIRST_HALF  "hooks"
#define SNAPSHOTS_SECOND_HALF "quiesce"

/* frozen.c. Those with a call answer it when the guests have answered. */
/* With `only_hooks`, the guests freeze only at snapshots_freeze_guests(). */
void snapshots_prepare_guests(struct daemon *d, const struct snap_order *o, bool only_hooks,
                              struct rpc_call *call);
void snapshots_freeze_guests(struct daemon *d, const struct vi_id *snapshot, struct rpc_call *call);
void snapshots_thaw_guests(struct daemon *d, const struct vi_id *snapshot);
void snapshots_answer_commit(struct daemon *d, const struct vi_id *snapshot, struct rpc_call *call);
/* With VI_NEVER, a daemon that is stopping forgets all. */
void snapshots_frozen_turn(struct daemon *d, vi_time now);

#endif
