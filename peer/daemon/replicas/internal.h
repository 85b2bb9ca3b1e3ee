/* What the files of replicas/ share. */
#ifndef PEER_REPLICAS_INTERNAL_H
#define PEER_REPLICAS_INTERNAL_H

#include "peer/daemon/handover/disk_line.h"
#include "peer/daemon/replicas/replicas.h"

#define REPLICATIONS_MAX 64
#define ROUND_SILENCE    (30 * VI_SEC) /* then either end gives a round up */

struct point_removal {
    struct vi_id point, replica; /* zero: none is under way */
    struct rpc_call *call;       /* of an operator; may be NULL */
};

struct replicas {
    const struct rpc_entry *methods;

    /* The receiver's. */
    LIST_HEAD(, replication) all;
    LIST_HEAD(, replica_round) rounds;
    struct point *points; /* of each replica, the newest comes first */
    unsigned n_points;
    bool are_listed, may_prune;
    bool have_disks_changed; /* since the host was last told so */
    vi_time tell_host_at;
    vi_time list_at;
    struct vi_id listed_pool; /* a hash of the pool's state at the latest list */
    bool has_list;            /* `are_listed` follows when the descriptions are known, too */
    struct point_removal removal;
    struct rpc_call *purge; /* waits until no replica `is_purged`; may be NULL */
    struct notes {
        struct vi_id point; /* whose note is being written or read; zero: none */
        uint32_t revision;  /* that is being written */
        bool may_be_due;
        char problem[REPLICA_WHY];
    } notes;

    /* The source's. */
    LIST_HEAD(, replica_offer) offers;
    LIST_HEAD(, reader) readers;
    vi_time look_at_readers;
    unsigned forgets;                          /* such orders that the agent has */
    char image_user[HV_NAME_MAX + POINT_NAME]; /* what replicas_need_image() returns */
};

/* ---- replicas.c */

/* Stores the record, and takes it over. NULL: the store has failed. */
struct replication *replication_put(struct daemon *d, const struct replication_record *is);
void replication_delete(struct daemon *d, struct replication *r);
/* Answers the call that waits for a survey, if there is one. */
void replication_answer(struct daemon *d, struct replication *r);
/* Stores which of its guests are gone or lack points, if that has changed. */
void replication_store_guests(struct daemon *d, const struct replication *r);
/* Finds it, or adds it. NULL: there are too many. */
struct replica *replica_get(struct replication *of, const struct vi_id *id);
/* Returns whether the choice leaves its guest out. A round that is under way goes on. */
bool replica_leave_out_if_unchosen(struct replica *r);
void replica_free(struct replica *r);

/* ---- points.c: the list of points, and their descriptions in the store */

typedef void points_listed(struct daemon *d, void *arg, int err);

/* Asks the agent anew. `then` may be NULL, and may be called at once. */
void points_list(struct daemon *d, points_listed *then, void *arg);
/* The same for one replica. */
void points_list_of(struct daemon *d, const struct vi_id *replica, points_listed *then, void *arg);
/* Ends the first listing, once the descriptions in the pool have been read. */
void points_settle(struct daemon *d);
/* Takes up the description that the store has now. */
void points_reload(struct daemon *d, struct point *p);
int points_read_row(struct daemon *d, const struct vi_id *id, struct point_row *row);
struct point *points_find(const struct daemon *d, const struct vi_id *id);
int points_store_row(struct daemon *d, const struct vi_id *id, const struct point_row *row);
/* Stores the label as a further edit, which its note then gets, too. */
int points_relabel(struct daemon *d, const struct point *p, const struct point_label *label);
/* Gives a point that begins now a name which no other point of such a guest has. */
void points_name(const struct daemon *d, const struct replica *r, struct point_label *label);
/* The disks' sectors, also of unfinished points. only: NULL for all guests. */
uint64_t points_used(const struct daemon *d, const struct replication *of,
                     const struct replica *only);

/* ---- notes.c: the copies of the descriptions in the pool */

void notes_turn(struct daemon *d, vi_time now);
/* Has the pool a description that the store lacks, or a later one? */
bool notes_know_more(const struct point *p);
/* Is a note still to be read? And is one to be read or written? */
bool notes_are_unread(const struct daemon *d);
bool notes_are_due(const struct daemon *d);

/* ---- limits.c */

/* Will its points pass one of this host's limits? Then out says which, and what helps. */
bool limits_foresee(const struct daemon *d, const struct replication *r, char *out, size_t cap);

/* ---- quota.c: all in sectors */

uint64_t quota_of(const struct daemon *d, const struct replication *of);
uint64_t quota_used(struct daemon *d, const struct replication *of);
/* Of the images that its points have, and those that are coming will have. Each counts once. */
uint64_t quota_images(struct daemon *d, const struct replication *of,
                      const struct manifest *const *coming, unsigned n_coming);

/* ---- prune.c */

/* Points may have become surplus. NULL: those of any replica. */
void prune_consider(struct daemon *d, const struct vi_id *replica);
void prune_turn(struct daemon *d, vi_time now);
/* How many points that retention would remove. */
unsigned prune_count(const struct daemon *d, const struct replica *r, const struct retention *keep);
/* No other removal may be under way. The call, if there is one, gets the result. */
void prune_remove(struct daemon *d, const struct point *p, struct rpc_call *call);

/* ---- survey.c */

/* Why this host can't have rounds of the environment; 0: nothing is known. e may be NULL. */
int replication_obstacle(struct daemon *d, const struct env *e, char *why, size_t cap);
void survey_begin(struct daemon *d, struct replication *r);
/* Tells the environment's hosts to expect no further rounds, and perhaps to remove their bases. */
void survey_take_leave(struct daemon *d, const struct replication *r, bool drops_bases);

/* ---- line.c: calls and streams between the two ends */

/* Makes a call's error an answer with a sentence about that host. */
void replica_read_answer(struct daemon *d, const struct vi_id *from, int err, const uint8_t *body,
                         size_t len, struct replica_answer *a);
/* As calls_ask(). For this host, `done` is called at once. It may be NULL. */
int replica_ask(struct daemon *d, const struct vi_id *host, const struct replica_question *q,
                call_done *done, void *arg);
/* *refs counts its open streams. */
void replica_line_init(struct disk_line *l, struct daemon *d, const struct vi_id *peer,
                       const struct vi_id *round, unsigned *refs);
int replica_line_dial(struct disk_line *l, char *why, size_t cap);

/* ---- round.c: the receiver's end */

unsigned rounds_count(const struct daemon *d);
/* Is the round that makes this point not over yet? */
bool rounds_have(const struct daemon *d, const struct vi_id *point);
/* The name of a guest whose round needs the image, or NULL. */
const char *rounds_need_image(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE]);
void round_begin(struct daemon *d, struct replica *r);
/* It ends soon, without a point unless the agent has all of it. */
void round_cancel(struct replica_round *round);
void round_write_progress(struct vi_writer *w, const struct replica_round *round);
/* The line of the round that waits for this stream, or NULL. */
struct disk_line *round_awaiting(struct daemon *d, const struct vi_id *from,
                                 const struct vi_id *id);
/* Has the agent receive that round from fd, which it takes. */
void round_connect(struct daemon *d, const struct vi_id *id, int fd);
void replica_rounds_turn(struct daemon *d, vi_time now);
vi_time replica_rounds_deadline(const struct daemon *d);
void replica_rounds_close(struct daemon *d);
void replica_rounds_free(struct daemon *d);

/* ---- source.c: what a source answers */

/* 0, CALL_LATER, or VI_EAUTH with why. */
int source_judge_reader(struct daemon *d, const struct vi_id *host, const struct env *e, char *why,
                        size_t cap);
/* May that absent host have guests of the environment which no other host has started? */
bool source_is_missed(const struct daemon *d, const struct absent_host *h, const struct env *e);
/* False: this host has no such guest in the environment. */
bool source_find_guest(struct daemon *d, const struct vi_id *env, const struct vi_id *uuid,
                       struct replica_guest *out);
/* For replicas_were_sent(). */
void source_note_receiver(struct daemon *d, const struct vi_id *receiver,
                          const struct replica_question *q);

/* Goes through all that have an interface there, with their omissions. *pos begins at 0. */
bool source_next_guest(struct daemon *d, const struct env *e, unsigned *pos,
                       struct found_guest *found, enum replica_omission *omission);

/* ---- readers.c: the receivers whose rounds a source expects */

void readers_open(struct daemon *d);
/* It has asked for the guests. */
void readers_hear(struct daemon *d, const struct vi_id *receiver, const struct replica_question *q);
/* why: NULL if the round has sent everything. */
void readers_round_ended(struct daemon *d, const struct vi_id *receiver,
                         const struct replica_question *q, const char *why);
bool readers_cover(const struct daemon *d, const struct vi_id *env, const struct found_guest *g);
void readers_forget(struct daemon *d, const struct vi_id *env, const struct vi_id *receiver);
/* Returns how many there were. */
unsigned readers_forget_silent(struct daemon *d, const struct vi_id *env);
void readers_turn(struct daemon *d, vi_time now);
void readers_free(struct daemon *d);

/* ---- offer.c: the source's end of a round */

/* Returns 0, or an error with its sentence in the answer. */
int offer_answer(struct daemon *d, const struct vi_id *from, const struct replica_question *q,
                 struct replica_answer *a);
void offers_withdraw(struct daemon *d, const struct vi_id *from, const struct vi_id *env);
struct disk_line *offer_awaiting(struct daemon *d, const struct vi_id *from,
                                 const struct vi_id *id);
bool offers_are_sending(const struct daemon *d, const struct vi_id *receiver,
                        const struct vi_id *guest);
void offers_turn(struct daemon *d, vi_time now);
void offers_close(struct daemon *d);
void offers_free(struct daemon *d);

/* ---- show.c */

/* Does an operator wait for rounds of it? */
bool replication_is_awaited(const struct replication *r);
/* Into an open map. */
void replication_write(struct vi_writer *w, struct daemon *d, const struct replication *r);
/* That the parameter `env` names. NULL: the call has its error. */
struct replication *replication_of_call(struct daemon *d, struct rpc_call *call);
/* Whose guests a bare name finds. Only a listing takes those of other domains, too. */
enum replica_naming { OF_NAMED_DOMAIN, OF_ANY_DOMAIN };
/* Goes through the replicas whose guest has or had this name or UUID. `after` is NULL at first. */
struct replica *replica_next_meant(const struct daemon *d, const struct replica *after,
                                   const char *guest, enum replica_naming naming);
/* True: only another domain's guests have this name, and the call has its error. */
bool replicas_refuse_bare_name(struct daemon *d, struct rpc_call *call, const char *guest);
/* That the parameters `guest` and `point` name; likewise. */
const struct point *point_of_call(struct daemon *d, struct rpc_call *call);

#endif
