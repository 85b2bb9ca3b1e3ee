/* The state of queue/, and what its files share. */
#ifndef PEER_QUEUE_INTERNAL_H
#define PEER_QUEUE_INTERNAL_H

#include "peer/daemon/queue/queue.h"

#define QUEUE_SENT  32
#define QUEUE_TIMES 1024 /* jobs with nodes on one host */

struct queue_times {
    unsigned n;
    struct turn_progress job[QUEUE_TIMES];
};

struct queue {
    struct turns *core;
    queue_sleepers *sleeping_slots;
    rpc_forward *forward;
    bool has_looked; /* at a list of guests, since this process began */
    bool has_new_list;
    struct vi_id sent[QUEUE_SENT]; /* the latest guests whose migration the core has ordered */
    unsigned n_sent;
    struct queue_times times; /* as they were last stored */
    vi_time stores_at;
    vi_time warns_at;                       /* when the warning is next brought up to date */
    struct turn_guest guest[HV_GUESTS_MAX]; /* what the core has last asked for */
};

/* nodes.c */
/* For turns_hooks.guests. */
unsigned queue_list_guests(void *daemon, const struct turn_guest **out);
/* Does a guest of a job run here, or is one still parked or saved? */
bool queue_has_job_guests(const struct daemon *d);
void queue_park(struct daemon *d, const struct vi_id *guest, bool on);
/* Saves a node, or restores one that the queue has saved. */
void queue_save(struct daemon *d, const struct vi_id *guest, bool on);
/* Returns 0 if the migration has begun. */
int queue_migrate(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer);

/* history.c: for TURNS_FX_NOTE and TURNS_FX_ENDED */
void queue_note_parking(struct daemon *d, const struct turns_effect *fx);
void queue_note_end(struct daemon *d, const struct turns_effect *fx);

/* times.c */
void queue_load_times(struct daemon *d);
void queue_store_times(struct daemon *d, vi_time now);

/* reasons.c */
#define QUEUE_REASON 320
/* Says why the job of a row doesn't run, or what it has lost. Only with `names` does that name
 * other jobs and hosts, which an owner must not learn of. */
void queue_explain(struct daemon *d, const struct turn_row *row, bool names,
                   char out[QUEUE_REASON]);
/* Warns of the first job that waits for nothing that will end. */
void queue_warn(struct daemon *d);

#endif
