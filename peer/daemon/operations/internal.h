/* What the files of operations/ share. */
#ifndef PEER_OPERATIONS_INTERNAL_H
#define PEER_OPERATIONS_INTERNAL_H

#include <sys/queue.h>

#include "peer/common/operation/operation.h"
#include "peer/daemon/operations/operations.h"

#define OPERATIONS_MAX 1024 /* those that have ended make way */
#define HOST_DIGITS    8    /* with which an operation's id begins */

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
    bool calling;                         /* its next call is under way */
    bool refused;                         /* its order was, so nobody has got its id */
    struct rpc_call *starter, *canceller; /* these wait for an answer, too */
    bool attached;                        /* a command does its work, */
    int command;                          /* at this socket; -1: that was lost */
    LIST_HEAD(, waiter) waiters;
};

struct operations {
    const struct rpc_entry *methods;
    TAILQ_HEAD(, running) active, ended; /* the oldest first */
    unsigned n_active, n_ended;
};

/* operations.c */
/* The caller begins its `op`. NULL: so many are active already, or there is no memory. */
struct running *operations_add(struct daemon *d, unsigned most);
void operations_call(struct running *r, const struct operation_call *c, rpc_done *done);

/* commands.c */
void operations_cancel_command(struct running *r);
void operations_watch_command(struct running *r);

/* rpc.c */
struct running *operations_find(struct daemon *d, const char *id);
/* Answers the calls that have waited for what has happened by now. */
void operations_tell(struct running *r, vi_time now);

#endif
