/* Gives the policy core (policy/host/) what it needs to know, and carries out what it decides:
 * memory targets, CPU weights and migrations. Also does what an operator orders of guests and the
 * host. */
#ifndef PEER_POLICY_POLICY_H
#define PEER_POLICY_POLICY_H

#include "peer/daemon/disks/disks.h"

/* policy.c */
int policy_open(struct daemon *d, char *why, size_t cap);
void policy_turn(struct daemon *d, vi_time now);
vi_time policy_next_turn(const struct daemon *d);
void policy_close(struct daemon *d);
/* The hypervisor has a new list of guests; host_guests() still returns the one before. */
void policy_guests_change(struct daemon *d, const struct hv_guest *guests, unsigned n);
/* reports.c: that list has got a guest's urgent report. */
void policy_reported(struct daemon *d);
/* The mode has changed, or an operator has paused the policy or ended the pause. */
void policy_mode(struct daemon *d);
/* The configuration has changed. */
void policy_reconfigure(struct daemon *d);
/* At the source: a guest's migration has ended, with err 0 if it has migrated. told: an event has
 * said so already. */
void policy_guest_moved(struct daemon *d, const struct vi_id *guest, const struct vi_id *peer,
                        int err, const char *why, bool told);
/* At the destination: the guest belongs to this host now. */
void policy_arrived(struct daemon *d, const struct handover_guest *g, const struct vi_id *from);
/* Answers to other hosts; each returns the answer's length or an error. CALL_LOAD: could this host
 * take a guest? CALL_MOVES: how many guests of an environment have migrated in the last hour? */
int policy_answer_probe(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                        uint8_t *out);
int policy_moves(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);
/* CALL_HISTORY: what did a guest want that has just left, and where has it been? */
int policy_answer_history(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

void policy_write_load(struct daemon *d, struct vi_writer *w); /* `load` in status */
void policy_write_guest(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);
/* balloon.c: fields of a map; the second are of a guest that has the agent. */
void policy_write_headroom(struct daemon *d, struct vi_writer *w);
void policy_write_pressure(struct vi_writer *w, const struct hv_guest *g,
                           const struct policy_view *v);
/* waits.c, for `explain`: more `numbers` of a guest that has the agent; the field `conditions`. */
void policy_write_waits(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);
void policy_write_conditions(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);
/* obstacles.c: the fields of a map that tell what keeps a guest here, and its pause. */
void policy_write_obstacles(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);
/* What another host's summary says; nothing if it has none. */
void policy_write_summary(struct daemon *d, struct vi_writer *w, const struct vi_id *peer);
/* A member's load by its latest summary; all zeros if there is none. */
struct policy_load policy_load_of(struct daemon *d, const struct vi_id *host);
/* The fields of a map that tell the network and disk load. */
void policy_io_write(struct vi_writer *w, const struct policy_load *l);

/* admit.c */
/* May a guest come here that another host has offered at that time? Returns 0, or an error with its
 * reason in why, or HANDOVER_LOOKS. */
int policy_admit(struct daemon *d, const struct handover_guest *g, const struct vi_id *from,
                 vi_time offered, const struct hv_description *desc, char why[HANDOVER_WHY]);

/* migrate.c */
void policy_do_migrate(struct daemon *d, struct rpc_call *call);

/* off.c */
/* The method `guest.start` for this host's own guests. */
void policy_do_guest_start(struct daemon *d, struct rpc_call *call);
/* Lets a guest that is off migrate to that host. It is asked again until the guest has left, and
 * returns VI_EAGAIN, or once an error with why. */
int policy_off_send(struct daemon *d, const struct vi_id *guest, const struct vi_id *to, char *why,
                    size_t cap);
/* Has a drain still to take a guest that is off? */
bool policy_off_leave(const struct daemon *d);

/* guarantees.c: writes the fields with the memory and the weight that the guest was given. */
void policy_write_guarantees(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);

/* command.c */
/* Writes the command by which a person can do what the policy has only suggested; "" if there is
 * none. Returns out. */
const char *policy_command(struct daemon *d, const struct policy_decision *dec, char *out,
                           size_t cap);
/* Returns one of a decision's numbers by its name, or `otherwise` if it has none of that name. */
double policy_figure(const struct policy_decision *dec, const char *name, double otherwise);

/* drain.c */
struct operator_orders *policy_orders_new(void);
bool policy_drain_ordered(const struct daemon *d); /* by an operator */
/* Closes this host to guests, as a drain does, or opens it again unless a drain is ordered. */
void policy_drain_close(struct daemon *d, bool closed);
void policy_do_drain(struct daemon *d, struct rpc_call *call);
void policy_do_drain_show(struct daemon *d, struct rpc_call *call);
void policy_do_undrain(struct daemon *d, struct rpc_call *call);
/* Another member asks about this host's draining, or orders it (CALL_DRAIN). Returns the answer's
 * length or an error. */
int policy_drain_asked(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out);
/* What status says about it. */
void policy_drain_write(struct daemon *d, struct vi_writer *w);

/* placement.c: what status says about placement */
void policy_placement_write(const struct daemon *d, struct vi_writer *w);

#endif
