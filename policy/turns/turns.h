/* Lets parallel jobs take turns on whole CPUs, as a pure core. A job is the nodes of one
 * start, in an environment with a `run-time`. Every host has this core, which plays up to three
 * parts:
 *
 *   share   A host with nodes of a job reports them to the domain's representative. It parks,
 *           resumes and migrates them as that orders, for as long as the orders are repeated.
 *   wish    A host that is to make or start a job's nodes asks the representative for their turn.
 *   book    The representative ranks all jobs, and decides who runs where. For a job without a good
 *           place it asks the representatives of other domains, which decide for their own hosts.
 *
 * Each side keeps telling the other its whole state, so the book stores nothing: the next
 * representative rebuilds it from the reports. README.md has the rules and the messages. */
#ifndef POLICY_TURNS_TURNS_H
#define POLICY_TURNS_TURNS_H

#include "policy/envmove/envmove.h"
#include "policy/turns/request.h"

#define TURN_JOBS        2048 /* in a domain, with those that only ask for an offer */
#define TURN_IDLE_HOSTS  1024 /* of a domain, among which a job's place is chosen */
#define TURN_MESSAGE_MAX 1000

/* ---- what the core asks of its owner ---- */

/* An environment's settings. */
struct turn_terms {
    uint32_t run_time_s; /* 0: it is no job */
    uint32_t priority, shares;
    bool has_rules;  /* so only the host's policy, which knows them, migrates its nodes */
    bool stays_home; /* a LAN is attached, whose machines are there */
    /* Whose share of the domain it uses up: its owner's. Zero: the environment's own. */
    struct vi_id account;

    /* What this domain has promised the environment's home, if that is another domain. */
    bool has_equal_turns;
    double promised_part; /* of each host's CPUs, for all jobs from there together */
};

/* What keeps the queue from saving a job. The numbers are sent. */
enum turn_unsaved {
    TURN_UNSAVED_NONE,
    TURN_UNSAVED_RELEASE, /* one of its hosts has a release without saving */
    TURN_UNSAVED_MODE,    /* one of its hosts parks no jobs */
    TURN_UNSAVED_SILENT,  /* one of its hosts doesn't answer */
    TURN_UNSAVED_HEAD,    /* its head would give its nodes up */
    TURN_UNSAVED_ABROAD,  /* its head, or other nodes, may be in another domain */
    TURN_UNSAVED_PROTECTED,
    TURN_UNSAVED_DISK, /* others may write to a disk of a node */
    TURN_UNSAVED_BUSY, /* a node starts, stops, migrates or is being changed */
    TURN_UNSAVED_FAILED,
    TURN_UNSAVED_RECENT, /* it has only just been restored */
    TURN_UNSAVED_SLOW,   /* waiting takes less time */
    TURN_UNSAVED_LONG,   /* its head wouldn't keep its connections for so long */
    TURN_UNSAVED_REASONS
};

struct turn_guest {
    struct vi_id uuid, env; /* env is zero if the guest is in none */
    bool is_of_job;         /* its environment has a `run-time` */
    bool is_head;           /* of a job: it is never parked, and doesn't migrate with the nodes */
    bool is_parked, is_migrating, is_movable;
    bool is_new;      /* it was started a moment ago */
    bool cannot_park; /* under its host's scheduler */
    unsigned vcpus;
    uint64_t kb, disk_kb;

    /* The queue has saved the node, or is saving it, and hasn't ordered it back. */
    bool is_held;
    bool is_called;             /* a user has tried to connect to it meanwhile */
    bool is_saved;              /* the node has no domain that runs, and needs `kb` to get one */
    enum turn_unsaved obstacle; /* of a head: TURN_UNSAVED_HEAD unless Violin has prepared it */
    bool has_head;              /* the node is known to be in a cluster with a head */
    uint32_t save_s, restore_s; /* at this host's rates */

    /* Of a node. */
    unsigned number;     /* 0: Violin hasn't made it */
    uint32_t serial;     /* of its job */
    uint32_t run_time_s; /* that its start has given it; 0: none has */
    bool has_new_turn;   /* a start has just told it that its turn has come */
};

struct turns_hooks {
    /* Who belongs to which domain, and where an environment may be. Its `arg` is used for all. */
    struct envmove_hooks domains;
    /* False: the environment isn't known. */
    bool (*terms)(void *arg, const struct vi_id *env, struct turn_terms *out);
    /* Lists the guests that run here and those that the queue has saved, and returns their number.
     * The list is valid until the next call. */
    unsigned (*guests)(void *arg, const struct turn_guest **out);
    /* As in struct policy_config. */
    bool (*next_peer)(void *arg, vi_time now, size_t *pos, struct place_host *out);
    /* May this member make and start nodes? */
    bool (*may_wish)(void *arg, const struct vi_id *host);
    /* Does this host lead a move of the environment to another domain? */
    bool (*leads_move)(void *arg, const struct vi_id *env);
    /* Has a guest of it been found unable to migrate to that host? It may be NULL. */
    bool (*avoids)(void *arg, const struct vi_id *env, const struct vi_id *host);
    /* Describes what the job's nodes on this host ask of other hosts. It may be NULL. */
    void (*needs)(void *arg, const struct vi_id *env, size_t bytes, struct place_request *out);
    /* Returns how many such nodes the hosts could take that sleep, or are being woken. It may be
     * NULL. */
    unsigned (*sleeping_slots)(void *arg, unsigned vcpus, uint64_t kb);
};

struct turns_config {
    struct vi_id self;
    const struct policy *policy; /* tells this host's load and mode, and what its guests use */
    vi_time period;              /* between the policy's evaluations; all waits are multiples */
    double abroad_kb_s;          /* to another domain, until a job's move has measured that */
    struct turns_hooks hooks;
    /* A job that has its CPUs migrates at most once in `cooldown`, and to no host that it has left
     * within `no_return`. */
    vi_time cooldown, no_return;
};

/* ---- events and effects ---- */

enum turns_event_kind {
    TURNS_EV_TICK,
    TURNS_EV_MESSAGE, /* peer, data */
    TURNS_EV_GUESTS,  /* the guests have changed, or the policy has measured them */
    TURNS_EV_STAYED,  /* the migration of a node of `env` and `serial` has failed */
    /* `request` asks for a turn in `env`. It lapses unless it is repeated within a period. Its kind
     * NONE ends it at once. */
    TURNS_EV_WISH
};

struct turns_event {
    enum turns_event_kind kind;
    struct vi_id peer, env;
    const uint8_t *data;
    size_t len;
    const struct turn_request *request;
    uint32_t serial;
};

enum turns_effect_kind {
    TURNS_FX_SEND,    /* `data` to `peer` */
    TURNS_FX_PARK,    /* park `guest` (on), or let it run; it is repeated until `guests` shows it */
    TURNS_FX_MIGRATE, /* `guest` of `env` to `peer` */
    TURNS_FX_LEAVE,   /* begin the move of `env` to the domain `peer` */
    TURNS_FX_SAVE,    /* save `guest` (on), or restore it; only the latter is repeated */
    /* For people: `job` is parked here for a job of the environment `peer` (on), or runs again. */
    TURNS_FX_NOTE,
    TURNS_FX_ENDED /* for people: `job` is over; `data` has the ids of its first hosts */
};

/* What an effect says of a job of `env`. Only TURNS_FX_ENDED has the times. */
struct turn_summary {
    uint32_t serial;
    uint64_t numbers;
    uint32_t used_s, waited_s, parked_s; /* `waited_s` includes `parked_s` */
};

struct turns_effect {
    enum turns_effect_kind kind;
    struct vi_id peer, env, guest;
    bool on;
    struct turn_summary job;
    size_t len;
    uint8_t data[TURN_MESSAGE_MAX];
};

struct turns;
struct turns *turns_new(const struct turns_config *cfg); /* NULL: out of memory */
void turns_configure(struct turns *s, const struct turns_config *cfg);
void turns_free(struct turns *s);
void turns_step(struct turns *s, vi_time now, const struct turns_event *ev);
/* Takes the oldest effect, or returns NULL. It is valid until the next call of any function. An
 * effect for which there is no memory is lost as a datagram may be, and made again later. */
const struct turns_effect *turns_effect(struct turns *s);
vi_time turns_deadline(const struct turns *s);

/* ---- queries ---- */

/* The answer to this host's wish. `job` is a turn_job_id(), as in turns_here(). */
void turns_verdict(const struct turns *s, vi_time now, const struct vi_id *job,
                   struct turn_verdict *out);

/* Returns whether an answer to this host's wishes has changed since the last call. */
bool turns_take_new_verdicts(struct turns *s);

/* Of a job's nodes on this host. */
struct turn_here {
    bool has_turn; /* it runs or is parked, so the representative decides where it goes */
    bool is_parked;
    /* Asked with an environment's id: CPUs are kept here for nodes of any of its jobs. */
    bool awaits_nodes;
    struct vi_id parked_for; /* an environment; zero: not known */
    uint32_t until_s;        /* that it is expected to stay parked */
    uint64_t numbers;        /* of its nodes on all hosts */
};
struct turn_here turns_here(const struct turns *s, const struct vi_id *job);

/* Returns whether this host is to send ordinary guests away, whose `is_movable` then counts. */
bool turns_vacates(const struct turns *s);

/* What a host should store of a job that has nodes there. */
struct turn_progress {
    struct vi_id env;
    uint32_t used_s, waited_s, parked_s;
    uint32_t serial;
};
/* Lists that for the jobs, from *pos = 0 on. */
bool turns_next_progress(const struct turns *s, unsigned *pos, struct turn_progress *out);
/* Gives a new core what the last one has listed. Call it before the first step. */
void turns_recall(struct turns *s, const struct turn_progress *p);

/* These are answered by the representative alone. */
enum turn_state {
    TURN_RUNS,
    TURN_STARTS,
    TURN_MOVES,
    TURN_PARKED,
    TURN_WAITS,
    TURN_SAVED, /* from the order to save its nodes until the order to restore them */
    TURN_STATES
};

struct turn_row {
    struct vi_id env;
    struct vi_id domain; /* where it is or will be; zero: here */
    enum turn_state state;
    enum turn_why why;
    struct vi_id parked_for;
    unsigned nodes, vcpus, hosts;
    uint32_t used_s, waited_s;
    uint32_t until_s; /* until it ends if it runs, and else until it runs; 0: not known */
    unsigned lost_nodes;

    /* Of a job that waits or is saved. */
    bool is_stuck;             /* it waits for nothing that will end */
    struct vi_id waits_for;    /* the environment of a job that has its memory; zero: none */
    enum turn_unsaved unsaved; /* why that job isn't saved */
    bool waits_for_idle;       /* that job's nodes are idle */
    enum place_reason reason;  /* why `unsuited`, a host that has room, doesn't take it */
    struct vi_id unsuited;

    uint32_t serial, run_time_s;
    uint64_t numbers; /* the set of its nodes */
};
/* Lists the jobs in their order, from *pos = 0 on. */
bool turns_next_row(const struct turns *s, unsigned *pos, struct turn_row *out);
/* Is this host the representative, and has it heard the hosts for long enough to know all jobs? */
bool turns_knows_all(const struct turns *s, vi_time now);
/* How many hosts get no nodes, because the domain has more than TURN_IDLE_HOSTS. */
unsigned turns_hosts_left_out(const struct turns *s);
/* Lists the hosts whose scheduler can't park their nodes, from *pos = 0 on. NULL follows the last.
 */
const struct vi_id *turns_next_host_without_parking(const struct turns *s, unsigned *pos);
/* Lists the host of each of the environment's nodes for which CPUs are kept in this domain, and
 * returns their number. That is -1 if none of its jobs has a turn here. */
int turns_planned(const struct turns *s, const struct vi_id *env, struct vi_id out[TURN_NODES]);
/* Returns whether a job with a serial has some of the environment's nodes, here or abroad. Its
 * other nodes may then be in another domain. */
bool turns_divides(const struct turns *s, const struct vi_id *env);

/* The nodes of the first waiting job for which hosts are to be woken. */
struct turn_waking {
    unsigned nodes, vcpus;
    uint64_t kb;
};
struct turn_waking turns_waking(const struct turns *s);

/* ---- for tests ---- */

/* Decodes a message, and encodes it again. Returns the length, or an error. */
int turns_message_copy(const uint8_t *data, size_t len, uint8_t out[TURN_MESSAGE_MAX]);

#endif
