/* An operation: an order that takes time, from its first call to its result. Pure.
 *
 * It consists of calls of the control socket's methods, so that it can act on any member. Whoever
 * runs it makes the call `next` when that is due, and passes the answer to operation_answered().
 * peer/daemon/operations/rules.md lists the kinds. */
#ifndef PEER_OPERATION_OPERATION_H
#define PEER_OPERATION_OPERATION_H

#include "peer/base/clock.h"
#include "peer/common/methods/failure.h"
#include "peer/base/wire.h"

#define OPERATION_ID     17 /* 8 digits of its host's id, and 8 of its own */
#define OPERATION_METHOD 32
#define OPERATION_NAME   160
#define OPERATION_TEXT   800

#define OPERATION_STOP_MAX (3 * VI_MIN) /* for a guest that is asked to power off or reboot */
/* For so long, an operation waits for a host that restarts, and a command for its peer. */
#define OPERATION_OUTAGE_MAX VI_MIN

struct operation;
struct operation_answer;
typedef void operation_step(struct operation *o, const struct operation_answer *a);

struct operation_kind {
    const char *method;                   /* that gives the order */
    const char *subject;                  /* the parameter that names what it acts on */
    operation_step *accepted;             /* gets the order's result */
    operation_step *recover;              /* see recovery.c; NULL: a restart ends it */
    void (*prepare)(struct operation *o); /* begins the calls before the order; NULL: none */
    bool fleeting;                        /* its host forgets the work at a restart */
    bool alone;                           /* it waits for earlier ones of its kind */
    bool unlisted;                        /* it only asks */
};

struct operation_call {
    const char *method;
    char host[OPERATION_NAME]; /* a member's name or id; "": this host */
    bool is_order;             /* its parameters are the operation's own */
    size_t len;
    uint8_t params[2 * OPERATION_NAME];
};

struct operation_value {
    uint8_t *bytes; /* msgpack; NULL: there is none */
    size_t len;
};

struct operation {
    const struct operation_kind *kind;
    char subject[OPERATION_NAME];
    char name[OPERATION_NAME]; /* that is shown instead of `subject`; "": none */
    char host[OPERATION_NAME]; /* where it acts, as in a call */
    char work[OPERATION_NAME]; /* the id of its handover, job or the like there */
    struct operation_value params, accepted, progress, kept;
    bool with_disks; /* its caller wants all writable disks of a removed guest to go, too */
    char shown[OPERATION_METHOD]; /* the method that has answered `progress` */
    double part;                  /* of the work that is done; below 0: not known */
    uint64_t version;             /* counts the answers */

    struct operation_call next;
    operation_step *then;
    vi_time began, answered, rest; /* `next` is due `rest` after `answered` */
    vi_time until, lost_since;     /* bounds of the present step */
    unsigned count;
    double since; /* `began` in seconds since 1970, if whoever runs it has set that */

    bool in_doubt;          /* it isn't known yet what has become of its order */
    bool abridged;          /* `params` lacks secrets, so the order can't be repeated */
    bool is_stale;          /* it is too late to repeat the order */
    bool has_missed_host;   /* that was silent for a while, so a failover may have happened */
    unsigned interruptions; /* by restarts */
    unsigned milestones;    /* counts the changes that must be stored before its next call */
    vi_time look_until, repeat_until, refused_since, silent_since;

    struct operation_call cancel; /* without a method, it can't be cancelled now */
    bool cancelled;               /* that call has succeeded */

    bool over;
    int err;
    enum vi_reason reason;
    char why[OPERATION_TEXT], note[OPERATION_TEXT];
};

/* NULL: that method takes no time. */
const struct operation_kind *operation_kind_of(const char *method);
/* The same for those whose work a command does. They have no steps. */
const struct operation_kind *operation_attached_kind(const char *method);
/* params: a map, which is copied. Without memory, it is over at once. */
void operation_begin(struct operation *o, vi_time now, const struct operation_kind *kind,
                     const char *host, const void *params, size_t len);
/* For a migration from this host that was begun otherwise. */
void operation_follow_migration(struct operation *o, vi_time now, const char *guest,
                                const char *handover);
void operation_free(struct operation *o);

const uint8_t *operation_params(const struct operation *o, const struct operation_call *c,
                                size_t *len);
/* bytes: the result of `next`, or those of vi_failure_pack(). */
void operation_answered(struct operation *o, vi_time now, int err, const void *bytes, size_t len);
/* Between two calls. Cancels it if it only waits to give its order, and returns whether it did. */
bool operation_withdraw(struct operation *o, vi_time now);

/* Writes its fields into an open map. */
void operation_write(const struct operation *o, struct vi_writer *w, bool with_progress);

/* record.c: what a restart must know of it. Progress that doesn't fit is left out. */
void operation_encode(const struct operation *o, struct vi_writer *w);
/* Returns 0, VI_EPROTO, VI_EVERSION or VI_ENOMEM. The caller sets `began` and `answered`, and
 * resumes an operation that isn't over. */
int operation_decode(struct operation *o, const uint8_t *data, size_t len);

/* recovery.c. may_repeat: the outage was so short that its command still waits. */
void operation_resume(struct operation *o, vi_time now, bool may_repeat);

#endif
