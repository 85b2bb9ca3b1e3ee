/* What the files of operations/ share. */
#ifndef PEER_OPERATIONS_INTERNAL_H
#define PEER_OPERATIONS_INTERNAL_H

#include <sys/queue.h>

#include "peer/common/operation/operation.h"
#include "peer/daemon/operations/operations.h"

#define OPERATIONS_MAX 1024 /* those that have ended make way */
#define ANNOUNCED_MAX  64
#define SELFTESTS_MAX  16
#define HOST_DIGITS    8 /* with which an operation's id begins */

struct waiter {
    LIST_ENTRY(waiter) link;
    struct rpc_call *call;
    uint64_t after; /* a later version answers it */
    vi_time until;
};

struct running {
    TAILQ_ENTRY(running) link;
    struct daemon *d;
    char id[OPERATION_ID];
    struct operation op;
    struct vi_id env; /* whose owner has begun it; zero: nobody's */
    struct rpc_caller caller;
    bool calling; /* its next call is under way */
    vi_time called_at;
    bool refused;                         /* its order was, so nobody has got its id */
    struct rpc_call *starter, *canceller; /* these wait for an answer, too */
    bool attached;                        /* a command does its work, */
    int command;                          /* at this socket; -1: that was lost */
    bool resumed;                         /* it is from before this peer's start */
    bool told;                            /* a starter has got its error */
    struct {
        struct vi_id key;
        unsigned milestones;
        vi_time at; /* 0: never */
    } stored;
    vi_time announced; /* to the member where it acts; 0: it is not */
    LIST_HEAD(, waiter) waiters;
};

/* Another member's operation that acts here. */
struct announced {
    char id[OPERATION_ID], method[OPERATION_METHOD], subject[OPERATION_NAME];
    vi_time since, until;
};

struct operations {
    const struct rpc_entry *methods;
    TAILQ_HEAD(, running) active, ended; /* the oldest first */
    unsigned n_active, n_ended;
    bool settled; /* this peer knows enough for those that it has resumed */
    unsigned n_announcing;
    struct announced announced[ANNOUNCED_MAX];
    struct selftest_lease *selftest[SELFTESTS_MAX];
    unsigned n_selftests;
};

/* operations.c */
void operations_new_id(struct daemon *d, char id[OPERATION_ID]);
/* The caller begins its `op`. NULL: so many are active already, or there is no memory. */
struct running *operations_add(struct daemon *d, unsigned most);
double operations_since(const struct running *r); /* its beginning, in seconds since 1970 */
void operations_call(struct running *r, const struct operation_call *c, rpc_done *done);
/* Does this peer know enough to go on with work from before its start? */
bool operations_have_settled(struct daemon *d, vi_time now);

/* announced.c */
void operations_announce(struct running *r, vi_time now);

/* stored.c */
/* Stores it if a restart must know something new of it. */
void operations_store(struct running *r);
void operations_unstore(struct running *r);

/* commands.c */
void operations_cancel_command(struct running *r);
void operations_watch_command(struct running *r);

/* rpc.c */
bool operations_is_id_of(const struct vi_id *host, const char *id);
struct running *operations_find(struct daemon *d, const char *id);
/* Answers the calls that have waited for what has happened by now. */
void operations_tell(struct running *r, vi_time now);

#endif
