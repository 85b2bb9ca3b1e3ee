/* Lets parallel jobs take turns. The core in policy/turns/ decides; this folder tells it about this
 * host's guests, parks and migrates them as it says, and shows the queue. */
#ifndef PEER_QUEUE_QUEUE_H
#define PEER_QUEUE_QUEUE_H

#include "peer/common/config/node_list.h"
#include "peer/daemon/envmove/envmove.h"
#include "policy/turns/turns.h"

/* queue.c */
/* forward: passes a call on to the representative. */
int queue_open(struct daemon *d, rpc_forward *forward, char *why, size_t cap);
void queue_turn(struct daemon *d, vi_time now);
vi_time queue_deadline(const struct daemon *d);
void queue_free(struct daemon *d);

/* After each new list of guests. */
void queue_guests_listed(struct daemon *d);
/* At the source: a migration of this guest has ended, with err 0 if the guest has migrated.
 * `passes` says that the destination will soon be able to take it. */
void queue_moved(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer, int err,
                 bool passes);
/* CALL_TURNS, which has no answer. */
int queue_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len);

/* These are as in policy/turns/turns.h. */
void queue_wish(struct daemon *d, const struct vi_id *env, const struct turn_request *r);
void queue_verdict(struct daemon *d, const struct vi_id *job, struct turn_verdict *out);
bool queue_take_new_verdicts(struct daemon *d);
int queue_planned(const struct daemon *d, const struct vi_id *env, struct vi_id out[TURN_NODES]);
struct turn_here queue_here(const struct daemon *d, const struct vi_id *job);
struct turn_waking queue_waking(const struct daemon *d);

/* Tells the queue whom to ask for `sleeping_slots` of struct turns_hooks. */
typedef unsigned queue_sleepers(void *daemon, unsigned vcpus, uint64_t kb);
void queue_use_sleepers(struct daemon *d, queue_sleepers *slots);

/* nodes.c */
/* Returns the serial of the job to which a node on this host belongs. */
uint32_t queue_serial_of(const struct daemon *d, const struct vi_id *guest);
/* Does the queue choose this guest's host, so that the policy must leave it where it is? */
bool queue_places(struct daemon *d, const struct hv_guest *g, const struct env *e);
/* A job may be parked at any time, so a drain need not slow its node in steps. Returns the node's
 * cap during the copy, or 0 if the guest is no node or this host isn't being drained. */
uint32_t queue_drain_cap(struct daemon *d, const struct vi_id *guest);
/* Does neither a pin, nor protection, a snapshot or other work keep the node on this host? */
bool queue_is_free_to_go(struct daemon *d, const struct found_guest *g);

/* reasons.c */
/* Writes a job's name for people: its environment's, and with a serial also its nodes, as in
 * "physics[1-4]". Returns out. */
#define QUEUE_LABEL (ENV_NAME_MAX + NODE_LIST_RANGES + 2)
const char *queue_label(const struct env *e, uint32_t serial, uint64_t numbers,
                        char out[QUEUE_LABEL]);
#define QUEUE_LABEL_OF(e, serial, numbers) queue_label(e, serial, numbers, (char[QUEUE_LABEL]){""})
/* For people, such as "other jobs have the CPUs". */
const char *queue_why(enum turn_why why);
/* The same with the filter's reason, if there is one. The text is valid until the next call. */
const char *queue_verdict_text(const struct turn_verdict *v);

/* rpc.c */
void queue_do_list(struct daemon *d, struct rpc_call *call);
/* Writes a row of that method's result, unless its environment is gone. why: NULL, or the reason
 * that takes the place of the row's own. */
void queue_write_row(struct daemon *d, struct vi_writer *w, const struct turn_row *row,
                     const char *why);

#endif
