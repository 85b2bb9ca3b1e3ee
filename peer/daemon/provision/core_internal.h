/* What the files of the provisioning core share. */
#ifndef PEER_ENVMAKE_INTERNAL_H
#define PEER_ENVMAKE_INTERNAL_H

#include "peer/base/queue.h"
#include "peer/base/codec.h"
#include "peer/daemon/provision/core.h"

#define PROVISION_EFFECTS    256
#define PROVISION_GRANTS     PROVISION_QUEUED /* locks at one arbiter; further jobs wait */
#define PROVISION_COUNTED    1100             /* hosts of a census: more than can take part */
#define PROVISION_AT_ONCE    8                /* questions of one job that may wait for an answer */
#define PROVISION_SOON       (300 * VI_MSEC)  /* until a question or a survey is repeated */
#define PROVISION_BUSY_EVERY (250 * VI_MSEC)  /* between two looks at work that takes long */
#define PROVISION_LOOK_MOST  (8 * VI_SEC)     /* then a host counts as silent */
#define PROVISION_SEEK_MOST  (30 * VI_SEC) /* for a guest that has left a host to reach another */
/* Percent of one CPU that each vCPU of a guest is expected to use, until the guest was measured. */
#define PROVISION_PCT_VCPU 20.0

#define PROVISION_WITHDRAWN "it was stopped while it waited for its turn"

enum provision_ask {
    PROVISION_ASK_LEASE = 1,
    PROVISION_ASK_MAKE,
    PROVISION_ASK_RUN,
    PROVISION_ASK_DROP,
    PROVISION_ASK_LIST,
    PROVISION_ASK_SET,
    PROVISION_ASK_WHAT,
    /* For these, `env` is a provision_lock_key(). The answer is GUEST_LEASED or GUEST_WAIT. */
    PROVISION_ASK_LOCK,
    PROVISION_ASK_RESERVE,
    PROVISION_ASK_UNLOCK,
    /* To another domain's representative, and from that to its hosts: take part in `env`, since
     * `number` guests of this description may come. visitors.c answers it, and not the core. */
    PROVISION_ASK_INVITE,
    /* The stopped `guest` is to migrate. Its host answers GUEST_MOVING, then GUEST_NONE or
     * GUEST_REFUSED. The destination `to` gets the question, too, and takes part in `env`. */
    PROVISION_ASK_SEND,
    /* `guest` belongs to `node_job` from now on, unless it is off. The answers are those of SEND.
     */
    PROVISION_ASK_ASSIGN,
    /* `description` is the record of a job that waits, or empty once that is over. The deputy
     * answers GUEST_LEASED or GUEST_REFUSED. If it has gone on with the job, it answers GUEST_WAIT,
     * and then GUEST_COMMITTED, or GUEST_STOPPED if the job was withdrawn. */
    PROVISION_ASK_DEPOSIT
};

/* The state of a guest, as its host tells it. The numbers are sent to other hosts. */
enum provision_state {
    GUEST_NONE = 0,
    GUEST_CHECKING,
    GUEST_LEASED,
    GUEST_REFUSED,
    GUEST_MAKING,
    GUEST_MADE,
    GUEST_FAILED,
    GUEST_STARTING,
    GUEST_RUNNING,
    GUEST_STOPPING,
    GUEST_STOPPED,
    GUEST_MOVING,
    GUEST_DROPPING,
    GUEST_FETCHING,
    /* These three are a job's answers to PROVISION_ASK_WHAT. */
    GUEST_WAIT,
    GUEST_COMMITTED,
    GUEST_UNKNOWN,
    /* Only a guest with writable disks has this state. */
    GUEST_COPYING
};

struct provision_question {
    enum provision_ask ask;
    struct vi_id job, guest, env;
    unsigned number; /* LIST: tell of guests from this number on */
    bool head;       /* LIST: it is for a census, so guests count that have no record */
    /* MAKE: the job is committed, so no lease is needed. LIST: the asker wants traits, and a
     * removal takes snapshots along; for a census: the environment is new. SET: the job has its
     * turn. */
    bool committed;
    /* LIST: WANT_REMOVE if these guests are to be removed, and the asker heeds GUEST_WAIT.
     * WANT_RUN if they are to start or stop, which brings `start`, and with traits `may_leave`. */
    enum guest_want want;
    size_t len; /* of the description, which belongs to the caller */
    const uint8_t *description;
    struct guest_disks disks; /* LEASE, MAKE */
    bool cloud;               /* LEASE, MAKE: its last disk is a seed */
    struct vi_id to;
    bool save; /* SET with WANT_STOP: the guest is saved, and doesn't power off */
    /* SET with WANT_RUN: the node's job. Without a serial, a node that runs keeps its job, whose
     * run time can only grow. */
    struct node_job node_job;
    uint64_t
        stops; /* LIST: the set of nodes that are being stopped, which withdraws their starts */
};

/* What is compared with a spec one by one. */
struct provision_traits {
    uint32_t mib, max_mib, vcpus, weight;
    uint32_t disc; /* 0: it has no drive; 1: that is empty; else from the image's hash */
    uint64_t source;
    uint32_t on_crash; /* an hv_action */
    bool crash_ends;
};

struct provision_listed {
    struct vi_id uuid;
    unsigned number;
    bool head;
    enum provision_state state;
    uint64_t print;
    struct provision_traits traits;
    struct guest_start start;
    bool may_leave;
    uint32_t disk_mib;
    uint32_t stopped_ms; /* since a job has last ordered its stop; 0: none has */
};

/* The states of a list: one of its guests has snapshots, or it leaves recovered guests out. */
#define LIST_HAS_SNAPSHOTS GUEST_REFUSED
#define LIST_WITHHOLDS     GUEST_FAILED

struct provision_answer {
    enum provision_state state;
    bool more; /* LIST: there are more guests than fit */
    /* LIST: the name of a running guest that Violin hasn't made. With GUEST_WAIT, it says which job
     * keeps the environment from being removed. */
    char why[PROVISION_WHY];
    unsigned n;
    struct provision_listed listed[PROVISION_LISTED];
    unsigned hosts; /* INVITE: so many hosts of that domain take part, or soon will */
};

/* A guest at its host: core_guest.c has the order of the phases. */
enum provision_phase {
    PHASE_CHECKING = 1,
    PHASE_LEASED,
    PHASE_REFUSED,
    PHASE_MAKING,
    PHASE_MADE,
    PHASE_FAILED,
    PHASE_DROPPING
};

struct provision_guest {
    bool used;
    enum provision_phase phase;
    struct guest_record is;
    uint64_t kb;
    vi_time until; /* when a lease ends, or why it was refused or failed is forgotten */
    vi_time heard; /* when its job has last asked for it */
    vi_time asked; /* when its job was last asked about it */
    bool asking;   /* that question, with this token, has no answer yet */
    uint64_t token;
    bool fetching; /* its images are being fetched */

    /* Operations of the hypervisor and on disks. */
    bool busy;     /* one is under way */
    vi_time again; /* the next one may begin */
    unsigned tries;
    unsigned deferred; /* times that the agent has answered "try again" */
    bool disks_there;  /* they were made since this process began */
    bool create_asked; /* by this process */
    bool copying;      /* its disks are being filled from images: KEEPER_OP_DISKS */
    unsigned percent;  /* of that, as far as it has come */
    bool wiped;        /* the disks are removed */
    bool failed;       /* it is being dropped because it could not be made */
    char why[PROVISION_WHY];
};

/* A guest in its job. */
struct provision_item {
    struct vi_id uuid, host;
    unsigned number;
    bool head, placed;
    bool fixed; /* a person has chosen the host, so no other one is tried */
    bool done;  /* for the job's present phase */
    unsigned differs;
    struct guest_start start;
    bool has_failed;
    /* START */
    struct vi_id from; /* its present host, while another is chosen */
    bool may_leave;
    uint32_t vcpus, mib, disk_mib;

    bool cleared; /* for `remake`: nobody else has made it meanwhile */
    bool remake;  /* the job is committed, and the host has lost the guest */
    enum provision_state state;
    uint64_t token;   /* of the question under way; 0: none */
    vi_time again;    /* when to ask next */
    vi_time since;    /* since when the host doesn't answer; 0: it does */
    vi_time left_at;  /* when its host said that it has migrated away; 0: its host is known */
    vi_time off_at;   /* since when a stop waits only for its standby; else 0 */
    uint64_t refused; /* a bit for each of the job's hosts that has refused it */
    char why[PROVISION_WHY];
};

/* A host in a job. */
struct provision_job_host {
    struct place_host h;
    bool refused; /* it has no room for another guest */
    /* JOB_LOOKING */
    bool other;               /* it has no guests by the survey, and needn't answer */
    bool listed;              /* it has told of all its guests */
    unsigned after;           /* else: the number from which it is to go on */
    bool has_snapshots;       /* of a guest that the job is for */
    char unmade[HV_NAME_MAX]; /* a guest that runs there, and that Violin hasn't made */
    uint64_t token;
    vi_time again, since;
};

/* A lock, at one of its arbiters and at its job. */
struct provision_grant {
    struct vi_id key, host, job;
    vi_time until;
};

struct provision_lock {
    bool held;
    unsigned n, at;      /* the arbiter that is asked next */
    struct vi_id silent; /* one that was passed over, or zero */
    struct vi_id arbiter[PROVISION_ARBITERS];
    uint64_t token;
    vi_time again;
};

/* A host that a census is asking. */
struct provision_visit {
    bool used;
    unsigned host, from; /* the number at which its next page begins */
    uint64_t token;
};

/* A job's surveys. */
struct provision_search_state {
    uint64_t token; /* of the one under way; 0: none */
    vi_time began;  /* that one */
    vi_time again;  /* the next may begin */
    /* JOB_LOOKING */
    bool is_done; /* the hosts are listing their nodes */
};

struct provision_census {
    bool surveyed, is_complete;
    bool taken[PROVISION_GUESTS + 1];
    struct {
        struct vi_id uuid, host;
    } by[PROVISION_GUESTS + 1];
    unsigned n, next;
    unsigned known; /* so many of the n hosts are known to take part */
    vi_time again, doubted;
    struct provision_visit visit[PROVISION_AT_ONCE];
    struct vi_id host[PROVISION_COUNTED]; /* the last member */
};

enum provision_job_phase {
    JOB_PLACING = 1,
    JOB_MAKING,
    JOB_RUNNING,
    JOB_DROPPING,
    JOB_LOOKING,
    JOB_SETTING,
    JOB_WAITING,
    JOB_MOVING,
    JOB_OVER
};

/* A MAKE's or START's dealings with other domains. */
struct provision_away {
    enum {
        AWAY_UNDECIDED,
        AWAY_NOT,
        AWAY_CHOSEN, /* the head gets its host first */
        AWAY_SOUGHT, /* from here on, a failure makes the job begin anew */
        AWAY_FOUND   /* the job's hosts are that domain's */
    } stage;
    bool has_made; /* hosts there were asked to make guests, and not only for leases */
    bool retries;  /* it is dropping its guests, and then begins anew */
    struct provision_site site;
    struct place_home home;
    unsigned n_tried;
    char tried[PROVISION_DOMAINS][PROVISION_DOMAIN];
};

#define PROVISION_RETURNS 3 /* of a MAKE's place to the queue; then it fails */

/* A MAKE's or START's dealings with the queue. */
struct provision_turn {
    vi_time ticked_at;
    bool has_no_room;                /* its wait is over, but the host is busy with other orders */
    struct turn_request request;     /* of kind NONE while it has no wish */
    char nodes_in[PROVISION_DOMAIN]; /* where the nodes must be; "": this domain, or any */
    struct provision_verdict verdict;
    unsigned tries; /* how often it has begun to wait */
    bool has_come;
    bool is_noted;             /* its record says that it waits */
    vi_time since, since_wall; /* it has waited, by both clocks */
    vi_time again, describe_at;
    unsigned returns;  /* how often it has given its place back */
    bool has_returned; /* that is why it waits now */
    unsigned n_excluded;
    struct place_exclusion excluded[PROVISION_RETURNS]; /* hosts that have let it down */
    bool is_resumed; /* after a restart; so it has been accepted, and hosts may only be away */

    /* START */
    struct node_job job;
    bool has_own_estimate; /* `job` hasn't just got its environment's */
    bool joins;            /* its nodes run in another start's job */
    enum turn_why cue;     /* with which the queue has made it look again */
    /* Other jobs have some of its nodes, or have had. Their stops are not meant for it. */
    bool overlaps, has_overlapped;
    unsigned counted_vcpus; /* that ran when it began to wait */
};

/* A waiting job's dealings with the member that goes on with it if this host is away. */
struct provision_deputy {
    struct vi_id host, asked; /* the one that has its record, and the last that was asked */
    bool may_have_gone_on;    /* so the job doesn't, until it knows */
    struct vi_id former;      /* one that fell silent while it had the record */
    bool former_was_away;
    unsigned failures;
    uint64_t token;
    vi_time again;
};

/* How far a START is with the choice of its hosts. */
struct provision_start {
    enum { START_UNPLACED, START_CLAIMING, START_MIGRATING, START_PLACED } stage;
    bool stays;            /* a migration has failed, so the nodes start where they are */
    bool is_needy;         /* in mode `observe`, a node only leaves a host that lacks its memory */
    bool was_stopped;      /* by an order on another host, while it waited */
    unsigned nodes, vcpus; /* that it starts, without the head */
    unsigned all_vcpus;    /* the same with those of its nodes that run already */
    uint64_t numbers;      /* the set of all those */
};

struct provision_job {
    struct provision_job *next; /* a later one */
    bool used;
    bool is_queued; /* it does nothing until provision_jobs_dequeue() lets it begin */
    enum provision_kind kind;
    enum provision_job_phase phase;
    struct vi_id id, env;
    char name[PROVISION_NAME];
    struct provision_spec spec;
    bool force;
    bool saves;          /* STOP */
    bool ignores_absent; /* hosts that are known to be away */
    bool is_own_fault;
    bool misses_node; /* such a host has one that no other has taken over */
    bool killing;     /* guests that didn't stop in time are being destroyed */
    bool fresh;       /* MAKE: the environment was created for this job; LOOK: there is a spec */
    bool written;     /* there is a record of the job */
    bool counted;     /* what had to wait for the lock or the first census has begun */
    struct vi_id surplus[PROVISION_GUESTS + 1]; /* a resize has found these, from `least` on */
    struct vi_id surplus_id, confirmed; /* their hash, or zero; the one that was agreed to */
    struct vi_id withholder;            /* a host that has answered LIST_WITHHOLDS, or zero */
    char found_name[PROVISION_GUESTS + 1][HV_NAME_MAX]; /* by number; "": no survey has told it */
    struct provision_search_state search;
    struct provision_lock lock;
    struct provision_census census;
    struct provision_away away;
    struct provision_turn turn;
    struct provision_deputy deputy;
    struct provision_nodes nodes;
    struct provision_start start;
    /* What a START gives its environment, but only once nothing refuses that START. */
    struct {
        enum { RUN_TIME_STAYS, RUN_TIME_ORDERED, RUN_TIME_GIVEN } stage;
        uint32_t seconds, former;
    } run_time;
    unsigned running_vcpus; /* by the latest survey */
    unsigned least;
    unsigned wave;         /* guests of one wave are told together, the lowest wave first */
    vi_time delayed_until; /* START: the next wave waits until then */
    vi_time began, since, wave_since, ended;
    vi_time asked_since; /* STOP: an earlier job has asked its first wave then; 0: none has */
    int err;
    char why[PROVISION_WHY];
    unsigned n, n_hosts;
    struct provision_item item[PROVISION_GUESTS + 1];
    struct provision_job_host host[PROVISION_LOOKED_AT];
};

struct provision {
    struct provision_config cfg;
    bool loaded;
    vi_time due; /* of the next tick */
    uint64_t next_token;
    struct provision_guest guest[PROVISION_HERE];
    struct provision_job *jobs;
    struct provision_deposit *deposits; /* of other hosts' jobs */
    unsigned n_deposits;
    struct provision_grant grant[PROVISION_GRANTS];
    struct provision_deleted {
        struct vi_id disk;
        vi_time until;
    } deleted[PROVISION_GUESTS * GUEST_DISKS]; /* a ring; see deleted.h */
    unsigned n_deleted;
    VI_QUEUE(struct provision_effect, PROVISION_EFFECTS) effects;
};

/* core.c */
/* Returns a new, cleared effect, or NULL if too many are waiting. */
struct provision_effect *provision_push(struct provision *m, enum provision_effect_kind kind);
void provision_fault(struct provision *m, const char *name);
void provision_say(char out[PROVISION_WHY], const char *text);
/* Asks a host. Returns false if that isn't possible now. */
bool provision_ask(struct provision *m, const struct vi_id *peer, uint64_t token,
                   const struct provision_question *q);

/* The present name of the job's node with that number. */
void provision_node_name(const struct provision_job *j, unsigned number, char out[HV_NAME_MAX]);
/* Begins a survey for the job, unless one is under way or it is too early for the next. */
void provision_survey(struct provision *m, vi_time now, struct provision_job *j);

/* core_guest.c */
void provision_guest_asked(struct provision *m, vi_time now, const struct vi_id *from,
                           const struct provision_question *q, struct provision_answer *a);
void provision_guest_answered(struct provision *m, vi_time now, struct provision_guest *g, int err,
                              const struct provision_answer *a);
void provision_guest_tick(struct provision *m, vi_time now);
struct provision_guest *provision_guest_find(struct provision *m, const struct vi_id *uuid);
struct provision_guest *provision_guest_place(struct provision *m);
/* Takes the room that it needs from its description. False: that can't be read. */
bool provision_guest_measure(const struct provision *m, struct provision_guest *g);
const char *provision_state_word(enum provision_state s);
/* Returns whether the latest answer of its host has said so. */
bool provision_item_is_saved(const struct provision_item *t);

/* core_shown.c */
enum provision_state provision_making_state(const struct provision_guest *g);
enum provision_state provision_kept_state(const struct provision *m, const struct kept_guest *g);
/* Is that guest out of this question's reach? With NULL: any guest of its environment. */
bool provision_withholds(const struct provision *m, const struct vi_id *from,
                         const struct provision_question *q, const struct vi_id *guest);
void provision_list(const struct provision *m, vi_time now, const struct vi_id *from,
                    const struct provision_question *q, struct provision_answer *a);

/* core_job.c, core_order.c */
void provision_job_what(struct provision *m, const struct provision_question *q,
                        struct provision_answer *a);
void provision_job_answered(struct provision *m, vi_time now, uint64_t token, int err,
                            const struct provision_answer *a);
void provision_job_tick(struct provision *m, vi_time now);
void provision_job_over(struct provision *m, struct provision_job *j, int err, const char *why);
/* Drops the guests of a MAKE that isn't committed, whichever domain it is trying. */
void provision_job_call_off(struct provision_job *j, vi_time now, const char *why);
void provision_job_put(struct provision *m, vi_time now, struct provision_job *j,
                       struct provision_item *i, const struct provision_question *q);
void provision_order_tick(struct provision *m, vi_time now, struct provision_job *j);
void provision_order_surveyed(struct provision *m, vi_time now, struct provision_job *j,
                              const struct provision_survey *s);
void provision_order_answered(struct provision *m, vi_time now, struct provision_job *j,
                              struct provision_item *i, const struct provision_answer *a);
struct provision_job *provision_job_of(const struct provision *m, const struct vi_id *id);
int provision_job_write(struct provision *m, struct provision_job *j);
/* Removes a job's record. If that fails, the ticks after its end try again. */
/* Until the job looks again at a host that is at work. */
vi_time provision_rest(const struct provision_job *j, vi_time now);
void provision_job_forget(struct provision *m, struct provision_job *j);
/* Makes a MAKE begin again with the lock and the census. */
void provision_job_anew(vi_time now, struct provision_job *j);
bool provision_has_lost_env(const struct provision *m, vi_time now, const struct provision_job *j);

/* Begins a MAKE whose spec and numbers are filled in. */
int provision_job_begin(struct provision *m, vi_time now, struct provision_job *j,
                        const struct vi_id *id, const struct vi_id *env, const char *env_name,
                        char *why, size_t cap);
const char *provision_host_name(const struct provision *m, const struct vi_id *host);
void provision_order_conclude(struct provision *m, struct provision_job *j);
bool provision_has_list(const struct provision_nodes *nodes);
bool provision_is_meant(const struct provision_nodes *nodes, unsigned number);
/* May such an order be under way beside that job of the same environment? */
bool provision_goes_beside(const struct provision_job *j, enum provision_kind kind,
                           const struct provision_nodes *nodes);
/* May it also be under way because the queue lets the two take turns? */
bool provision_is_queued_with(const struct provision *m, const struct provision_job *j,
                              enum provision_kind kind, const struct provision_nodes *nodes);
/* Returns the set of the nodes that are meant, without the head. */
uint64_t provision_set_of(const struct provision_nodes *nodes);
/* Ends the starts that a stop of these nodes withdraws. */
void provision_withdraw_starts(struct provision *m, const struct vi_id *env, uint64_t stopped);

/* core_look.c */
/* Makes it a job that has just begun to look. */
void provision_order_look(vi_time now, struct provision_job *j);
void provision_look_tick(struct provision *m, vi_time now, struct provision_job *j);
void provision_look_surveyed(struct provision *m, vi_time now, struct provision_job *j,
                             const struct provision_survey *s);
void provision_order_listed(struct provision *m, vi_time now, struct provision_job *j,
                            struct provision_job_host *h, int err,
                            const struct provision_answer *a);

/* place/core_hosts.c */
/* Describes a guest for the matcher. Its rules are the environment's and the file's, and are valid
 * until the next call. */
struct place_guest provision_asks(const struct provision *m, const struct provision_job *j,
                                  const struct provision_item *t);
/* Gives each guest a host that has none. Returns 0, VI_EAGAIN while the hosts aren't known yet, or
 * VI_EFULL with why. */
int provision_place(struct provision *m, vi_time now, struct provision_job *j,
                    char why[PROVISION_WHY]);
/* The guest's host doesn't take it. */
void provision_place_refused(struct provision_job *j, struct provision_item *t, const char *why);

/* place/core_domain.c */
/* Chooses the nodes' domain, once the job has its hosts at home. */
void provision_choose_domain(struct provision *m, struct provision_job *j);
/* Are the hosts of the chosen domain, which the job has by now, still the better ones? */
bool provision_is_worth_leaving(const struct provision_job *j);
/* The job has failed. Notes whether it begins anew after dropping its guests. */
void provision_domain_failed(struct provision_job *j);
/* Is it a host of another domain? `domain` gets that one's name, or "". */
bool provision_domain_is(const struct provision *m, const struct vi_id *host,
                         char domain[PROVISION_DOMAIN]);
bool provision_is_abroad(const struct provision *m, const struct vi_id *host);
/* Is it a host of a domain that the job has tried in vain? */
bool provision_has_given_up(const struct provision *m, const struct provision_job *j,
                            const struct vi_id *host);
unsigned provision_count_nodes(const struct provision_job *j);

/* place/core_start.c */
struct provision_terms provision_terms_of(const struct provision *m, const struct provision_job *j);
/* Returns 0 if the grant lets so many more vCPUs run, or VI_EFULL with the job's `why`. */
int provision_check_vcpus(const struct provision *m, struct provision_job *j, unsigned vcpus);
/* Ends the job if its environment's grant has ended, and returns whether it has. */
bool provision_outlives_grant(struct provision *m, struct provision_job *j);
/* Returns a host that has one of the nodes which the job's own join: one at home if there is any.
 * NULL: there is no such node. */
const struct vi_id *provision_host_of_others(const struct provision *m,
                                             const struct provision_job *j);
/* The orders of a host share its lock, so they must not count at the same time. Returns whether
 * another one of the environment has the lock, or asks for it. */
bool provision_is_lock_in_use(const struct provision *m, const struct provision_job *j);
/* Starts on several hosts would each find the same vCPUs free. So if a grant limits these, a START
 * has the lock from its survey until its nodes run. False: it waits for that. */
bool provision_may_count(struct provision *m, vi_time now, struct provision_job *j);
/* Must the START wait for its grant, or for an earlier one? Then its `why` says so. */
bool provision_is_held(const struct provision *m, struct provision_job *j);
/* Returns whether the item is a node that the START is to start. */
bool provision_is_off_node(const struct provision_item *t);
/* Returns the wish for the nodes that it starts, of kind NONE if they need no turn. `domain` gets
 * the other domain in which they must run, or "". */
struct turn_request provision_start_request(const struct provision *m,
                                            const struct provision_job *j,
                                            char domain[PROVISION_DOMAIN]);
/* For a START that has found its nodes. False: it waits, places them, or has failed. */
bool provision_may_start(struct provision *m, vi_time now, struct provision_job *j);
void provision_start_tick(struct provision *m, vi_time now, struct provision_job *j);
void provision_start_answered(vi_time now, struct provision_item *t, enum provision_state state);

/* place/core_own_job.c */
/* Returns whether the START's nodes are to take turns, also by a run time that it brings. */
bool provision_takes_turns(const struct provision *m, const struct provision_job *j);
/* Decides which job the nodes of a START are, and gives the environment the run time if that is
 * due. Returns an error with the job's `why`. */
int provision_choose_job(struct provision *m, struct provision_job *j);
/* Gives the environment its former run time back, if this START has changed it. */
void provision_undo_run_time(struct provision *m, struct provision_job *j);
/* Returns what a START tells its nodes' hosts of their job. */
struct node_job provision_node_job(const struct provision_job *j);
/* Stores a node's job as a SET or an ASSIGN says. False: that has failed, and `a` says so. */
bool provision_assign(struct provision *m, vi_time now, struct kept_guest *g,
                      const struct provision_question *q, struct provision_answer *a);

/* place/core_deputy.c */
/* Gives the record of a job that waits to its deputy, if that is due. */
void provision_deposit(struct provision *m, vi_time now, struct provision_job *j);
void provision_deposit_end(struct provision *m, struct provision_job *j);
void provision_deposit_answered(struct provision *m, vi_time now, struct provision_job *j, int err,
                                const struct provision_answer *a);
void provision_deposit_asked(struct provision *m, vi_time now, const struct vi_id *from,
                             const struct provision_question *q, struct provision_answer *a);
/* Returns whether the job is the copy of an absent host's order. */
bool provision_is_taken_over(struct provision *m, const struct provision_job *j);
/* Notes that a START's nodes are about to run, so that no other host repeats it whatever follows.
 */
void provision_note_start(struct provision *m, const struct provision_job *j);
/* Notes how a job has ended, for the host from which it may have been taken over. */
void provision_note_outcome(struct provision *m, const struct provision_job *j);
/* Takes the environment's jobs of absent hosts over at once, so that a stop finds them. */
void provision_take_deposits(struct provision *m, vi_time now, const struct vi_id *env);
/* Takes jobs over whose hosts have been away for long. Returns whether others may follow. */
bool provision_deposits_tick(struct provision *m, vi_time now);
/* Reads the record of a job that this host took over before its restart. */
int provision_load_taken(struct provision *m, vi_time now, const struct vi_id *copy,
                         const uint8_t *data, size_t len);
void provision_deposits_free(struct provision *m);

/* place/core_table.c */
/* A new job is all zeros, and goes at the next tick unless it is `used`. NULL: no memory. */
struct provision_job *provision_job_add(struct provision *m);
/* The same if the host may begin one, for `any` even beside another of that environment. */
struct provision_job *provision_job_place(struct provision *m, const struct vi_id *env, bool any,
                                          char *why, size_t cap, int *err);
/* Those that have waited for a turn are counted apart, so that they keep no order from beginning.
 */
unsigned provision_jobs_at_work(const struct provision *m, bool have_waited);
/* Lets the oldest queued jobs begin, as far as there are places. Returns whether any does. */
bool provision_jobs_dequeue(struct provision *m, vi_time now);
/* Frees jobs that have ended. Returns whether more are to go later. */
bool provision_jobs_sweep(struct provision *m, vi_time now);

/* place/core_turn.c */
/* For a job that knows its nodes. True: it doesn't go on now, because it waits or has failed. */
bool provision_awaits_turn(struct provision *m, vi_time now, struct provision_job *j);
/* Returns whether the order has nothing to do until the queue's answer changes. */
bool provision_waits_calmly(const struct provision_job *j, vi_time now);
void provision_turn_tick(struct provision *m, vi_time now, struct provision_job *j);
void provision_turn_end(struct provision *m, struct provision_job *j);
/* Completes a waiting job that was read from its record. */
void provision_turn_resume(struct provision *m, vi_time now, struct provision_job *j);
/* For a MAKE that has begun to drop its guests: lets it wait for another place, if it has a turn
 * and other hosts might do. `culprit`, which may be NULL, isn't used again. */
void provision_return_place(struct provision_job *j, const struct vi_id *culprit,
                            enum place_reason reason);
/* NULL: it has got none. */
const struct turn_place *provision_turn_place(const struct provision_job *j);

/* core_lock.c */
/* Takes or renews the lock. False: the job must wait. */
bool provision_lock(struct provision *m, vi_time now, struct provision_job *j);
void provision_unlock(struct provision *m, struct provision_job *j);
void provision_lock_asked(struct provision *m, vi_time now, const struct vi_id *from,
                          const struct provision_question *q, struct provision_answer *a);
void provision_lock_answered(vi_time now, struct provision_job *j, int err,
                             const struct provision_answer *a);
void provision_reserve_tick(struct provision *m, vi_time now, struct provision_job *j);

/* core_census.c */
/* Goes on with the census. 0: it is complete; VI_EAGAIN: not yet; else see the job's `why`. */
int provision_census(struct provision *m, vi_time now, struct provision_job *j);
void provision_census_reset(struct provision_job *j);
void provision_census_surveyed(vi_time now, struct provision_job *j,
                               const struct provision_survey *s);
void provision_census_answered(struct provision *m, vi_time now, struct provision_job *j,
                               struct provision_visit *v, int err,
                               const struct provision_answer *a);

/* core_missing.c. The first two return as provision_census(). */
int provision_find_missing(struct provision *m, vi_time now, struct provision_job *j);
int provision_may_commit(struct provision *m, vi_time now, struct provision_job *j);
void provision_clear_remakes(struct provision *m, vi_time now, struct provision_job *j);
/* Makes a REMOVE of a resize whose missing guests are made. False: there is nothing to remove. */
bool provision_trim(vi_time now, struct provision_job *j);

/* core_compare.c */
struct provision_traits provision_traits_of(const struct hv_description *d);
/* Bits of enum provision_difference, between the job's spec and a guest. */
unsigned provision_differences(const struct provision_job *j, const struct provision_listed *l);

/* core_disks.c */
void provision_note_deleted(struct provision *m, vi_time now, const struct guest_record *g);
void provision_disks_of_spec(const struct provision_spec *s, struct guest_disks *out);
/* Are these exactly the disks that the description names? */
bool provision_disks_fit(const struct guest_disks *k, const struct hv_description *d);

/* core_wire.c: encoders return the length or an error, decoders 0 or an error. */
int provision_question_encode(const struct provision_question *q, uint8_t *out, size_t cap);
int provision_question_decode(struct provision_question *q, const uint8_t *data, size_t len);
extern const struct codec provision_answer_codec;
int provision_job_encode(const struct provision_job *j, uint8_t *out, size_t cap);
int provision_job_decode(struct provision_job *j, const uint8_t *data, size_t len);

/* core_spec.c */
/* Might provision_describe() have made this description, for a node of that job and environment?
 * Another domain gets nothing else made. */
bool provision_is_node(const struct hv_description *d, const struct provision_question *q,
                       const char *env_name);
/* As provision_describe(), for a guest that is no node. net4 is its own address. */
int provision_describe_single(const struct provision_spec *s, const struct vi_id *job,
                              const struct vi_id *env, const char *name, struct hv_description *d);

#endif
