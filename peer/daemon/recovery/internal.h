/* What the files of recovery/ share. */
#ifndef PEER_RECOVERY_INTERNAL_H
#define PEER_RECOVERY_INTERNAL_H

#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/recovery/recovery.h"
#include "peer/daemon/replicas/likeness.h"

#define PLAN_LIST 512 /* bytes of names, with commas between them */

struct recovery {
    const struct rpc_entry *methods;
    vi_time next_look, next_ages, next_check, next_hold;
    unsigned hold_surveys; /* that are under way */
    LIST_HEAD(, recovering) orders;
    LIST_HEAD(, yielding) yields;
    LIST_HEAD(, watched) watched;
    LIST_HEAD(, search) searches;
    LIST_HEAD(, adoptee) adoptees;
};

/* ---- recovery.c ---- */

/* Does this host know its guests and migrations, if it can have any? */
bool recovery_knows_guests(const struct daemon *d);
bool recovery_is_recovered(const struct daemon *d, const struct claim *c,
                           const struct found_guest *g);
void recovery_read_facts(struct daemon *d, struct claim *c, const struct env *e);

/* ---- survey.c: asks some hosts for their rivals of some guests ---- */

struct rival_survey {
    struct daemon *d;
    struct claim_question question; /* without guests */
    /* Each page's answer, whose bits stand for guests[0] on. It is NULL after an error. */
    void (*heard)(struct rival_survey *s, unsigned host, int err, const struct claim_answer *a,
                  const struct claim_guest *guests, unsigned n);
    void (*done)(struct rival_survey *s);
    void *arg;

    unsigned n_guests, n_hosts;
    struct claim_guest guest[HV_GUESTS_MAX];
    struct surveyed {
        struct vi_id id;
        unsigned asked; /* guests that it has answered for, with the page that is being heard */
        enum claim_standing standing; /* for the caller */
    } host[CLAIM_PEERS];
};

/* NULL: out of memory. */
struct rival_survey *rivals_new(struct daemon *d, const struct env *e);
void rivals_add_participants(struct rival_survey *s, const struct env *e, bool abroad_too);
/* Both leave out what doesn't fit. The first ignores this host, zero and repetitions. */
void rivals_add_host(struct rival_survey *s, const struct vi_id *host);
void rivals_add_guest(struct rival_survey *s, struct claim_guest guest);
void rivals_begin(struct rival_survey *s);

/* ---- ask.c ---- */

void recovery_ask(struct daemon *d, struct claim *c, struct env *e);

/* ---- search.c ---- */

/* At the home, for a question from abroad: sets the bits of the guests that a third domain has.
 * VI_EAGAIN: that isn't known yet. */
int recovery_search(struct daemon *d, const struct env *e, const struct claim_question *q,
                    uint16_t *abroad);
void recovery_searches_turn(struct daemon *d, vi_time now);
void recovery_searches_free(struct daemon *d);

/* ---- hold.c ---- */

/* on: the host that has its recovered copy; zero ends the hold. */
void recovery_hold(struct daemon *d, const struct vi_id *guest, const struct vi_id *on);
/* Lets all originals of the environment start. Returns whether any was held. */
bool recovery_release(struct daemon *d, const struct env *e);
/* Returns out, or NULL if no guest is held. */
const char *recovery_hold_warning(struct daemon *d, char out[WARNING_TEXT]);
/* Adds this domain's part to the answer to a question without an epoch. */
void recovery_tell_recovered(const struct daemon *d, const struct claim_question *q,
                             struct claim_answer *a);
void recovery_holds_turn(struct daemon *d, vi_time now);

/* ---- yield.c ---- */

/* Stops the guest, keeps its disks and gives it to that host. It may be repeated. */
void recovery_yield(struct daemon *d, const struct claim *c, const struct vi_id *guest,
                    const struct vi_id *to);
/* A sentence about a guest that fails to yield, or NULL. */
const char *recovery_yield_problem(const struct daemon *d);
void recovery_yields_turn(struct daemon *d, vi_time now);
void recovery_yields_free(struct daemon *d);

/* ---- plan.c: what a recovery does with each guest ---- */

struct planned_guest {
    struct vi_id replica, uuid;
    char name[HV_NAME_MAX];
    struct vi_id point; /* zero: it is here already, is left out, or has `why` */
    struct point_label label;
    const char *point_state;
    vi_time age;
    bool starts;
    const char *left_out;  /* why it isn't meant to come back; NULL: it is */
    char why[REPLICA_WHY]; /* it doesn't come back, although it is meant to */
};

struct plan {
    /* From the caller. */
    char only[DAEMON_NAME], without[PLAN_LIST];
    uint64_t before; /* seconds since 1970; 0: now */
    bool is_drill;   /* as if all other hosts were lost */

    unsigned n;
    struct planned_guest guest[REPLICAS_MAX];
};

void plan_choose(struct plan *p, struct daemon *d, const struct replication *of);
/* The name in `without` that no guest has, in out; false: there is none. */
bool plan_misses_name(const struct plan *p, char out[PLAN_LIST]);
/* Gives each guest whose restore or start would fail its `why`. */
void plan_rehearse(struct plan *p, struct daemon *d);

/* ---- adopt.c ---- */

/* Moves this host's guests of adopted environments. Returns a sentence about one that is late. */
const char *recovery_adoptions_turn(struct daemon *d, vi_time now);
void recovery_adoptions_free(struct daemon *d);

/* ---- recover.c ---- */

void recovery_orders_turn(struct daemon *d, vi_time now);
void recovery_orders_free(struct daemon *d);

/* ---- ages.c ---- */

void recovery_write_ages(struct daemon *d, struct vi_writer *w);
void recovery_watch_ages(struct daemon *d);
void recovery_ages_free(struct daemon *d);

#endif
