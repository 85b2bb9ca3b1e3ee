/* Makes the guests of an environment from images, and starts, stops and removes them. The core
 * (core.h) decides each step; the rest of this folder carries it out. */
#ifndef PEER_PROVISION_PROVISION_H
#define PEER_PROVISION_PROVISION_H

#include "peer/envmove/envmove.h"
#include "peer/provision/core.h"

/* provision.c */
int provision_open(struct daemon *d, char *why, size_t cap);
/* Reads the records of the store, and goes on with what they say. The host's boot id must be known,
 * and the handovers' journal read. */
void provision_resume(struct daemon *d);
void provision_turn(struct daemon *d, vi_time now);
vi_time provision_next_turn(const struct daemon *d);
void provision_end(struct daemon *d);
/* For questions of other folders, and for disks that an operator attaches or detaches. */
struct provision *provision_core(const struct daemon *d);

/* The hypervisor is being asked for its list of guests, and then: the list has come. */
void provision_listing(struct daemon *d);
void provision_guests_listed(struct daemon *d);
/* Answers a question about guests from another member (CALL_ENVMAKE). Returns the answer's length
 * or an error. */
int provision_answer_peer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out);

/* Room that is promised to guests that are about to be made, or started. */
unsigned provision_room_promised(const struct daemon *d, uint64_t *kb, double *pct);
/* The same for disks that are about to be made, in sectors, without those of the guest `but` (NULL:
 * of all guests). */
uint64_t provision_sectors_promised(const struct daemon *d, const struct vi_id *but);

/* Guests that Violin made are kept by the host that has them: it knows what they are made from, and
 * starts them again after a reboot. So their record migrates with them.
 *
 * Goes through the descriptions of the guests kept here: *pos begins at 0, and NULL is the end. The
 * pointer is valid until the next call. */
const struct hv_description *provision_next_description(const struct daemon *d, unsigned *pos);
/* Completes a guest's description for its next host, if the guest is kept here. */
void provision_describe_kept(const struct daemon *d, const struct vi_id *guest,
                             struct hv_description *out);
/* A guest has come by a migration, or stays because its migration was given up. */
void provision_guest_arrived(struct daemon *d, const struct handover_guest *g);
void provision_guest_given(struct daemon *d, const struct vi_id *guest);
/* Old copies of these disks of another host's guest stay here. Those that were made with the guest
 * are removed with its environment. */
void provision_copies_left(struct daemon *d, const struct vi_id *env, const struct vi_id *guest,
                           const struct handover_disk *disks, unsigned n);

/* rpc.c: the control socket */
void provision_do_env_make(void *arg, struct rpc_call *call, struct vi_reader *params);
/* Compares an environment's guests with what an environment file asks for. */
void provision_do_env_look(void *arg, struct rpc_call *call, struct vi_reader *params);
void provision_do_env_start(void *arg, struct rpc_call *call, struct vi_reader *params);
void provision_do_env_stop(void *arg, struct rpc_call *call, struct vi_reader *params);
/* Removes the guests with the highest numbers. */
void provision_do_env_shrink(void *arg, struct rpc_call *call, struct vi_reader *params);
void provision_do_env_jobs(void *arg, struct rpc_call *call, struct vi_reader *params);
void provision_do_env_job(void *arg, struct rpc_call *call, struct vi_reader *params);
/* Begins to remove an environment with all guests that Violin made of it, and answers the call. */
void provision_remove(struct daemon *d, struct rpc_call *call, const char *name, bool force);
void provision_write_env(struct daemon *d, struct vi_writer *w,
                         const struct env *e); /* `kept` in env.show */

/* ---- whose.c ---- */
/* Answers CALL_WHOSE: which of some guests are on this host, or kept here. starts: returns the name
 * of a guest that isn't there, but which this host starts after a reboot without having made it;
 * else NULL. */
int provision_whose(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                    const char *(*starts)(const struct daemon *d, const struct vi_id *guest),
                    uint8_t *out);
/* Before a guest is started again that ran on this host: does another one have it? `named`
 * (whose_named()): a running guest of this name counts, too; zero: only the UUID counts. Returns 0
 * if none has it, VI_EAGAIN while that isn't known yet: call it again every second at least, or
 * VI_EEXIST, with the host that has it. *same: it has the guest itself, not only one of its name.
 */
int provision_who_has(struct daemon *d, const struct vi_id *guest, const struct vi_id *named,
                      struct vi_id *host, bool *same);

#endif
