/* A row in a table of the control socket's methods. The daemon checks each call by it, and the
 * client takes from it the bounds of its options, and whether a call may be repeated. */
#ifndef PEER_METHODS_METHOD_H
#define PEER_METHODS_METHOD_H

#include <stdint.h>

struct daemon;
struct rpc_call;

/* A method answers each call exactly once, now or later, with rpc_begin() and rpc_end() or with
 * rpc_error(). */
typedef void rpc_method(struct daemon *d, struct rpc_call *call);

enum rpc_access {
    RPC_CHANGES = 1,  /* only for root and the peer's own user, and for members that may operate */
    RPC_LOCAL = 2,    /* not for other members: it uses this host's keys, or files of the caller */
    RPC_UNROUTED = 4, /* rpc_use() doesn't apply to it */
    RPC_GUESTS = 8,   /* a peer that has just started must know its guests first */
    RPC_ENVS = 256,   /* this host needs the right to change environments */
    RPC_OTHERS = 512, /* this host needs `operate`, since it moves other hosts' guests */
    RPC_UNRECORDED = 128, /* it only reads, or is a step of a call that is audited */
    RPC_GLANCE = 1024,    /* its caller does without a silent host, and doesn't wait long for it */

    RPC_READ = 0,
    RPC_OPERATE = RPC_CHANGES,
    RPC_ROOT = RPC_CHANGES | RPC_LOCAL
};

#define DAEMON_NAME 160 /* bytes for the name of a guest, an environment or a host */

/* A parameter of a method. No method runs with a value that contradicts this. */
struct rpc_param {
    const char *name; /* NULL ends a list */
    enum {
        RPC_TEXT,
        RPC_NEEDED, /* a text that must be given */
        /* A text that may be left out, but not empty: an order for the host "$HOST" must not be
         * carried out here because a script has forgotten to set HOST. */
        RPC_NAME,
        RPC_NUMBER,
        RPC_OTHER /* a list or a map, which the method checks itself */
    } type;
    uint64_t most; /* the greatest number, or the bytes of a text */
};

struct rpc_entry {
    const char *name;
    rpc_method *method;
    unsigned access;
    const struct rpc_param *takes; /* see rpc_takes.h; NULL: no parameters */
};
/* NULL: the method has no such parameter. */
const struct rpc_param *rpc_takes(const struct rpc_entry *e, const char *name);
/* NULL: the table has no such method. */
const struct rpc_entry *rpc_find(const struct rpc_entry *table, const char *name);

#endif
