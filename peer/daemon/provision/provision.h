/* Makes the guests of an environment from images, and starts, stops and removes them. The core
 * (core.h) decides each step; the rest of this folder carries it out. */
#ifndef PEER_PROVISION_PROVISION_H
#define PEER_PROVISION_PROVISION_H

#include "peer/base/objections.h"
#include "peer/daemon/envmove/envmove.h"
#include "peer/daemon/provision/core.h"

/* called.c. Call it after each new list of guests. */
void provision_listen_for_saved(struct daemon *d);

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
/* Does a start of e's nodes need more than a host of their present domain: a turn, or the choice
 * of a domain? Only `env.start` has those. */
bool provision_starts_together(struct daemon *d, const struct env *e);
/* Begins the survey of PROVISION_FX_SURVEY. False: too many are under way. It is remote/ that
 * surveys, which stands above this folder. */
typedef bool provision_surveyor(struct daemon *d, const struct vi_id *env, uint64_t token);
void provision_use_surveyor(struct daemon *d, provision_surveyor *survey);
/* As policy_off_send(), which stands above this folder, too. */
typedef int provision_sender(struct daemon *d, const struct vi_id *guest, const struct vi_id *to,
                             char *why, size_t cap);
void provision_use_sender(struct daemon *d, provision_sender *send);
/* Can this host, as a standby, still start a node of a revoked host? Then why says so. No survey
 * finds such a node, and it must not be made again. */
typedef bool provision_standbys(struct daemon *d, const struct vi_id *env, char *why, size_t cap);
void provision_use_standbys(struct daemon *d, provision_standbys *say_orphaned_node);

/* Answers a question about guests from another member (CALL_ENVMAKE). Returns the answer's length
 * or an error. */
int provision_answer_peer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out);

/* visitors.c: the same from a host of another domain. */
int provision_answer_home(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out);

/* Room that is promised to guests that are about to be made, or started. */
unsigned provision_room_promised(const struct daemon *d, uint64_t *kb, double *pct);
/* The same for disks that are about to be made, in sectors, without those of the guest `but` (NULL:
 * of all guests). */
uint64_t provision_sectors_promised(const struct daemon *d, const struct vi_id *but);

/* Goes through the descriptions of the guests that Violin made or makes here: *pos begins at 0, and
 * NULL is the end. The pointer is valid until the next call. */
const struct hv_description *provision_next_description(const struct daemon *d, unsigned *pos);
/* Does that host need the image for a guest that this one has asked it to make? */
bool provision_offers_image(const struct daemon *d, const struct vi_id *to,
                            const uint8_t hash[HV_HASH_SIZE]);
/* Has the environment's home domain removed it? */
bool provision_env_gone(struct daemon *d, const struct vi_id *id);

/* Updates the warnings, and which environments have guests here, after a tick of the keeper. */
void provision_guests_changed(struct daemon *d);
/* Does that in the next turn, because hosts tell their nodes as soon as those are protected. */
void provision_env_changed(struct daemon *d);
/* Does what the keeper asks for, and tells it of the end. */
void provision_operate_kept(struct daemon *d, const struct keeper_effect *fx);
/* For host_hooks.check_save. */
int provision_check_save(struct daemon *d, const struct hv_guest *g, char *why, size_t cap);

/* Those of a guest's disks that were made with it, and never detached. */
struct guest_disks provision_made_with(const struct hv_description *guest,
                                       const struct handover_disk *disks, unsigned n);
/* The guest has gone, and their old copies are removed with its environment; or it is back. */
void provision_disk_left(struct daemon *d, const struct vi_id *env, const struct vi_id *guest,
                         const struct guest_disks *disks);
void provision_disk_back(struct daemon *d, const struct vi_id *guest);
/* Old copies of these disks of another host's guest stay here. Those that were made with the guest
 * are removed with its environment. */
void provision_copies_left(struct daemon *d, const struct hv_description *guest,
                           const struct handover_disk *disks, unsigned n);

/* rpc.c: the control socket */
void provision_do_env_make(struct daemon *d, struct rpc_call *call);
/* Compares an environment's guests with what an environment file asks for. */
void provision_do_env_look(struct daemon *d, struct rpc_call *call);
void provision_do_env_start(struct daemon *d, struct rpc_call *call);
void provision_do_env_stop(struct daemon *d, struct rpc_call *call);
/* Removes the guests with the highest numbers. */
void provision_do_env_shrink(struct daemon *d, struct rpc_call *call);
void provision_do_env_jobs(struct daemon *d, struct rpc_call *call);
void provision_do_env_job_cancel(struct daemon *d, struct rpc_call *call);
void provision_do_env_job(struct daemon *d, struct rpc_call *call);
/* Begins to remove an environment with all guests that Violin made of it, and answers the call. */
void provision_remove(struct daemon *d, struct rpc_call *call, const char *name, bool force);
void provision_write_env(struct daemon *d, struct vi_writer *w,
                         const struct env *e); /* `kept` in env.show */

/* resize.c */
void provision_do_env_resize(struct daemon *d, struct rpc_call *call);
/* What `env.resize` makes new guests from. False: the environment has no template. */
bool provision_template(const struct env *e, struct provision_spec *out);
/* cloud.c: the seed of a template `s` with a cloud image. Reading fails as images_obtain() does. */
struct seed_template;
int provision_template_seed(struct daemon *d, const struct env *e, const struct provision_spec *s,
                            struct seed_template *out);
int provision_template_set_seed(struct daemon *d, struct env *e, struct provision_spec *s,
                                const struct seed_template *t, char *why, size_t cap);
struct grant_size provision_size_of(const struct provision_spec *s);
unsigned provision_exposure_of(const struct provision_spec *s); /* see envs/tenants.h */
/* As envs_check_grant(), for a new node of this kind. */
int provision_check_grant(const struct env *e, unsigned number, const struct provision_spec *s,
                          char *why, size_t cap);

/* May e have guests on a host that no job can ask? Then why says which, and what to do. */
bool provision_unsure(struct daemon *d, const struct env *e, char *why, size_t cap);

/* input/sizes.c. What is 0 isn't checked. certain: more memory than any host has is refused. */
struct provision_size {
    uint64_t kb, max_kb;
    uint32_t vcpus;
};
void provision_check_size(struct daemon *d, const struct provision_size *s, bool certain,
                          struct objections *f);

#endif
