/* Replicas of environments on this host, their restore points, and the rounds that make those.
 * README.md has the design. Pointers are valid until the event loop's next iteration. */
#ifndef PEER_REPLICAS_REPLICAS_H
#define PEER_REPLICAS_REPLICAS_H

#include <sys/queue.h>

#include "peer/daemon/backup/backup.h"
#include "peer/daemon/replicas/schedule.h"
#include "peer/daemon/replicas/wire.h"

/* Without a name it is unfinished, or lacks its description. Only this folder sees those. */
struct point {
    struct disk_point is;
    struct point_label label;
    unsigned n_images;
    uint8_t image[MANIFEST_IMAGES][HV_HASH_SIZE];
    bool is_doubtful;     /* a disk was known to differ from its other copy */
    vi_time spared_until; /* it was in use when it was to be pruned */
    vi_time note_again;   /* after its note couldn't be written or read */
};

/* One guest of a replicated environment. What its points don't say is in the environment's record.
 */
struct replica {
    LIST_ENTRY(replica) link;
    struct replication *of;
    struct vi_id id, guest, likeness;
    char name[HV_NAME_MAX];
    struct vi_id source;       /* the host that has it, or may have it */
    char problem[REPLICA_WHY]; /* of its latest round; "": none */
    bool freeze_failed;        /* in that round */
    enum replica_omission omission;
    unsigned n_disks;
    bool may_have_surplus, is_purged; /* the second: an operator wants all of its points removed */
    struct replica_schedule schedule;
    vi_time gone_since;          /* by the wall clock; 0: a host may have the guest */
    struct replica_round *round; /* NULL: none is under way */
    vi_time round_began;
};

/* An environment that this host replicates, or has points of. */
struct replication {
    LIST_ENTRY(replication) link;
    struct replication_record is;
    LIST_HEAD(, replica) replicas;
    char problem[REPLICA_WHY]; /* why guests may be missing among them; "": none */
    struct schedule schedule;
    bool verifies_all, accepts_older, holds; /* in the rounds that an operator has asked for */
    struct rpc_call *call;                   /* is answered after the next survey; may be NULL */
};

/* ---- looking ---- */

/* Has the agent listed the points since this process started? */
bool replicas_are_known(const struct daemon *d);
/* `after` is NULL at first, and so is the result after the last. */
struct replication *replicas_next(const struct daemon *d, const struct replication *after);
struct replication *replicas_of_env(const struct daemon *d, const struct vi_id *env);
/* NAME or NAME@DOMAIN. It needs neither the environment nor its home. */
struct replication *replicas_by_name(struct daemon *d, const char *name);
/* Those whose guest is known, by name. Returns how many. */
unsigned replicas_sorted(const struct replication *of, const struct replica *out[REPLICAS_MAX]);
/* How this name of its guest is typed here: with the domain, if that is another. Returns out. */
char *replica_full_name(const struct daemon *d, const struct replica *r, const char *name,
                        char out[HV_FULL_NAME_MAX]);

/* The newest comes first, and *pos begins at 0. Damaged ones are among them. */
const struct point *replica_next_point(const struct daemon *d, const struct replica *r,
                                       unsigned *pos);
/* The newest one that isn't damaged, or NULL. */
const struct point *replica_newest(const struct daemon *d, const struct replica *r);
vi_time point_age(const struct point *p);
/* One word, as `violin guest points` shows it. */
const char *point_state(struct daemon *d, const struct point *p);
/* Reads what the source has said about the guest from the store. */
int point_describe(struct daemon *d, const struct point *p, struct point_description *out);

struct replica_health {
    bool has_point;
    vi_time age;                  /* of the newest point */
    bool is_gone;                 /* no host has the guest any more */
    bool has_missed;              /* a round has failed, or is late by an interval: see `problem` */
    const char *full_copy;        /* why the latest round has unexpectedly read all data, or NULL */
    const struct point *disputed; /* the newest one that a repair holds, or NULL */
};
struct replica_health replica_health(const struct daemon *d, const struct replica *r);

/* For host_next_replicated(). */
const char *replicas_next_with_points(const struct daemon *d, unsigned *pos);
/* Why the points wouldn't outlive this host's system disk, or NULL. */
const char *replicas_note_problem(const struct daemon *d);

/* ---- as a source ---- */

struct served_guest {
    const char *name; /* NULL: this is about the whole environment */
    const char *env, *receiver;
    unsigned every_s;
    const char *why; /* it has no fresh point; NULL: it has one, or isn't late yet */
    bool is_left_out;
};
typedef void served_visitor(void *arg, const struct served_guest *g);

/* Visits this host's guests once for each other host that replicates them. */
void replicas_each_served(const struct daemon *d, served_visitor *visit, void *arg);
/* The same as the field `sent` of an open map. */
void replicas_write_served(const struct daemon *d, struct vi_writer *w);
/* For host_only_receiver(). */
struct vi_id replicas_only_receiver(const struct daemon *d, const struct vi_id *env,
                                    const struct vi_id *guest, const char *name);
/* Has that domain had a round of this guest, while the guest was in the environment? */
bool replicas_were_sent(const struct found_guest *g, const struct vi_id *env, const char *domain);

/* ---- changing ---- */

/* Begins its schedule anew, from the ages of its points. */
void replication_reschedule(struct daemon *d, struct replication *r);
/* Ends its rounds, also after a restart. Returns the store's error. */
int replicas_stop(struct daemon *d, struct replication *r);

/* ---- for peer.c, wiring.c and methods.c ---- */

int replicas_open(struct daemon *d, const struct rpc_entry *methods);
void replicas_turn(struct daemon *d, vi_time now);
vi_time replicas_deadline(const struct daemon *d);
void replicas_close(struct daemon *d);
/* Call this after the event loop's last iteration. */
void replicas_free(struct daemon *d);

/* Has this host a schedule to keep, or a round to send? */
bool replicas_keep_awake(const struct daemon *d);
/* GUEST@POINT of a point that needs the image, or NULL. */
const char *replicas_need_image(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE]);
/* Is the image part of a round that this host offers that one? */
bool replicas_offer_image(const struct daemon *d, const struct vi_id *to,
                          const uint8_t hash[HV_HASH_SIZE]);
job_reporter replicas_report_jobs;

/* CALL_REPLICA */
int replicas_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                    uint8_t *out);
/* As the hooks `expects` and `stream` of net/. */
bool replicas_expect(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                     size_t len);
int replicas_stream(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                    bulk_done **done, void **done_arg);

rpc_method replicas_do_receiver, replicas_do_replicate, replicas_do_stop, replicas_do_remove,
    replicas_do_list, replicas_do_points, replicas_do_point_remove, replicas_do_point_hold,
    replicas_do_purge, replicas_do_point_read;

#endif
