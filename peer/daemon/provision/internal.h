/* The state of provision/, and what its files share. */
#ifndef PEER_PROVISION_INTERNAL_H
#define PEER_PROVISION_INTERNAL_H

#include "peer/daemon/provision/place/loads.h"
#include "peer/daemon/provision/provision.h"
#include "peer/daemon/provision/seed.h"
#include "peer/daemon/provision/single.h"
#include "xen/disks/store/record.h"

/* The last step of removing an environment: its guests are gone, and its definition is removed as
 * soon as no host takes part in it any more. */
struct env_closing {
    bool used, over;
    struct vi_id job, env;
    char name[ENV_NAME_MAX];
    vi_time until; /* then it fails */
    int err;
    char why[PROVISION_WHY];
};

/* An old copy of a disk that a guest left here when it migrated. It is removed with its
 * environment, since nobody can build on it any more. */
struct left_disk {
    bool used;
    struct vi_id disk, env;
};

/* A job's search for hosts. */
struct host_search {
    struct vi_id job;
    enum {
        SEARCH_NEW,
        SEARCH_FETCHES, /* the images, since another domain gets them only from this host */
        SEARCH_INVITES, /* that domain's hosts, until they are known here */
        SEARCH_ASKS,    /* for their loads */
        SEARCH_JUDGES,  /* whether nodes could return from them */
        SEARCH_OVER
    } stage;
    char domain[PROVISION_DOMAIN];
    vi_time polled; /* when the job has last asked */
    vi_time began;
    vi_time since, again; /* of the stage; of the next invitation, or of the next search at home */
    bool inviting;        /* one has no answer yet */
    unsigned invited;     /* hosts, by the latest answer */
    char refusal[PROVISION_WHY];
    struct provision_loads loads;
};

#define PROVISION_SEARCHES (2 * PROVISION_JOBS)
#define PROVISION_CLOSINGS 64 /* many jobs that wait may be cancelled at once */

struct provision_daemon {
    struct provision *core;
    struct host_search search[PROVISION_SEARCHES];
    vi_time invites_from;     /* this host passes no invitation on before */
    double snapshot_pct;      /* the CPU that was promised when the policy last evaluated */
    struct making *reserving; /* the list of orders that wait for their names: rpc.c */
    bool counts_again;        /* an environment has changed since its guests were counted */
    unsigned next_closing;
    struct env_closing closing[PROVISION_CLOSINGS];
    struct left_disk left[DISKS_MAX];
    unsigned sweeping; /* of `left`, disks that are being removed just now */
    vi_time next_sweep;
    provision_surveyor *survey;
    provision_standbys *say_orphaned_node;
    provision_sender *send;
};

/* provision.c */
/* Returns the closing that a job has begun, or NULL. */
const struct env_closing *provision_closing(const struct daemon *d, const struct vi_id *job);

/* place/loads.c, place/search.c: the hooks `newcomers`, `candidates`, `domains` and `is_abroad` of
 * core.h */
bool provision_newcomers(void *daemon);
int provision_search(void *daemon, const struct provision_search *q,
                     struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY]);
unsigned provision_domains(void *daemon, const struct vi_id *env,
                           struct provision_domain out[PROVISION_DOMAINS]);
bool provision_domain_of(void *daemon, const struct vi_id *host, char domain[PROVISION_DOMAIN]);

/* place/turn.c: its hooks from `is_job` to `send` */
bool provision_is_job(void *daemon, const struct vi_id *env);
int provision_set_run_time(void *arg, const struct vi_id *env, uint32_t seconds, char *why,
                           size_t cap);
void provision_wish(void *daemon, const struct vi_id *env, const struct turn_request *r,
                    const char *domain);
void provision_verdict(void *daemon, const struct vi_id *env, uint32_t serial,
                       struct provision_verdict *out);
bool provision_knows_serials(void *daemon, const struct vi_id *env);
void provision_job_changed(void *daemon);
vi_time provision_wall(void *daemon);
void provision_terms(void *daemon, const struct vi_id *env, struct provision_terms *out);
bool provision_may_leave(void *daemon, const struct vi_id *guest, uint32_t *disk_mib);
int provision_send(void *daemon, const struct vi_id *env, const struct vi_id *guest,
                   const struct vi_id *to, char why[PROVISION_WHY]);

/* visitors.c */
/* For a while, if guests of it may come here. e may be NULL. */
void provision_take_part(struct daemon *d, struct env *e);
/* Is it an invitation, which a member passes on? Then this host follows it. */
bool provision_takes_invitation(struct daemon *d, const uint8_t *body, size_t len);
/* May that host's domain make guests here, of an environment in which this host takes part? */
bool provision_expects(struct daemon *d, const struct vi_id *host);
/* Updates `ordered`, which counts against the limits for its home. */
void provision_count_ordered(struct daemon *d, struct env *e);

/* rpc_shown.c: tells people in which domain a job has made its nodes. Returns out, which is "" if
 * that goes without saying. */
#define PROVISION_NOTE 512
const char *provision_note(const struct provision_job_view *v, char out[PROVISION_NOTE]);

/* existing.c, resize.c: more of its hooks */
unsigned provision_arbiters(void *daemon, const struct vi_id *key,
                            struct vi_id out[PROVISION_ARBITERS]);
bool provision_named(void *daemon, const struct vi_id *key);
void provision_present(void *daemon, const struct vi_id *env,
                       struct vi_id out[PROVISION_GUESTS + 1]);
/* For an environment's first guests. silent: a member that seems alive and didn't answer, or zero.
 */
void provision_warn_of_unasked(struct daemon *d, const char *env, const struct vi_id *silent,
                               struct objections *f);
int provision_spread(void *daemon, const struct vi_id *env, const struct vi_id *guests, unsigned n,
                     char *why, size_t cap);
int provision_may_make(void *daemon, const struct vi_id *env, const struct provision_spec *s,
                       unsigned number, char *why, size_t cap);
/* Returns whether that host's question would make a node of an environment that isn't its own. */
bool provision_adds_to_anothers(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                                size_t len);

void provision_keep_template(struct daemon *d, struct env *e, const struct provision_spec *s);
/* rpc.c: answers a call with the job that it has begun. f may be NULL. */
void provision_answer_job(struct rpc_call *call, const struct vi_id *id,
                          const struct objections *f);
/* rpc.c: this PROVISION_RESERVE is over. NULL stands for all. */
void provision_reserved(struct daemon *d, const struct vi_id *job, const struct vi_id *silent,
                        int err, const char *why);

/* The guests that an order would make. */
struct provision_wanted {
    const struct provision_spec *spec;
    const char *name;
    const struct env *env; /* NULL: it is new */
    unsigned first, guests;
    bool head;
};

/* input/addresses.c, input/sizes.c */
void provision_check_addresses(struct daemon *d, const struct provision_wanted *w,
                               const struct seed_template *t, struct objections *f);
void provision_check_boot(struct daemon *d, const struct provision_spec *s, struct objections *f);

/* disks.c: writable disks of guests that Violin makes */
/* Is the true copy of each writable disk in the description on this host? Else VI_ESTATE. */
int provision_disk_there(struct daemon *d, const struct hv_description *desc, hv_done *done,
                         void *arg);
/* Does the guest have a writable disk that migrates with it? */
bool provision_disk_has(const struct hv_description *desc);
/* Replaces the guest's own disks, which don't exist yet, by the images that they begin with: then
 * the hypervisor can say whether the guest could be made. */
void provision_disk_as_images(struct hv_description *desc, const struct guest_disks *disks);

/* Old copies that guests have left here: reads the list from the store, and removes those whose
 * environment is gone. */
void provision_disk_load(struct daemon *d);
void provision_disk_turn(struct daemon *d, vi_time now);

/* cloud.c */
/* Reads the template from an order with a checked spec. Keys and user data that it has already
 * stay. False: the call is answered. */
bool provision_cloud_read(struct rpc_call *call, const struct provision_spec *s,
                          struct seed_template *t);
/* Checks the cloud image, which the order calls `image`, and fills in the first disk's size, GRUB
 * and the template's hash. keep: these two become images. */
int provision_cloud_complete(struct daemon *d, struct provision_spec *s, const char *image,
                             const struct seed_template *t, bool keep, char *why, size_t cap);
/* For an order without a type. e: the environment if it exists, whose nodes keep their type. */
bool provision_cloud_suits_pvh(struct daemon *d, const struct env *e,
                               const struct provision_spec *s);
/* Sets `owners_seed` if an order with these keys may replace the seed that a grant has chosen. */
void provision_judge_seed(const struct env *e, struct provision_spec *s, const char *keys);
/* Gives any other order the grant's seed. Returns whether it had another one. */
bool provision_use_owners_seed(const struct env *e, struct provision_spec *s);
/* Returns NULL, or why this host can't make the guest's disk from its cloud image, which is here.
 */
const char *provision_cloud_lacks(struct daemon *d, const struct hv_description *desc,
                                  const struct guest_disks *disks);
/* Writes a guest's seed where the agent can fill a disk from it, until it is dropped. hash is the
 * template's before, and the seed's afterwards. */
int provision_seed_put(struct daemon *d, const struct hv_description *desc,
                       uint8_t hash[HV_HASH_SIZE]);
void provision_seed_drop(struct daemon *d, const struct hv_description *desc);

/* operate.c */
void provision_operate_made(struct daemon *d, const struct provision_effect *fx);

#endif
