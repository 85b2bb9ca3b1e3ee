/* The state of queue/, and what its files share. */
#ifndef PEER_QUEUE_INTERNAL_H
#define PEER_QUEUE_INTERNAL_H

#include "peer/daemon/queue/queue.h"

struct queue {
    struct turns *core;
    rpc_forward *forward;
    bool has_looked; /* at a list of guests, since this process began */
    bool has_new_list;
    struct turn_guest guest[HV_GUESTS_MAX]; /* what the core has last asked for */
};

/* nodes.c */
/* For turns_hooks.guests. */
unsigned queue_list_guests(void *daemon, const struct turn_guest **out);
/* Does a guest of a job run here, or one that is still parked? */
bool queue_has_job_guests(const struct daemon *d);
void queue_park(struct daemon *d, const struct vi_id *guest, bool on);
/* Returns 0 if the migration has begun. */
int queue_migrate(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer);

#endif
