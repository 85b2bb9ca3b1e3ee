/* A client's request outlives a call that has failed, so that it can be made again: later, or on
 * the host that has its guest or disk. */
#ifndef PEER_RPC_REQUEST_H
#define PEER_RPC_REQUEST_H

#include <sys/queue.h>

#include "peer/daemon/core/rpc.h"

#define RPC_SUBJECT 128

struct rpc_route {
    rpc_forward *forward; /* NULL: the call is for this host */
    struct vi_id host;
};

/* What has become of a request so far. */
struct rpc_course {
    vi_time retry_until; /* 0: the client hasn't asked for that */
    bool has_waited;

    char subject[RPC_SUBJECT]; /* the guest or disk that it follows; "": none */
    bool is_disk;
    bool is_announced; /* by the client, whose connection then follows, too */
    bool is_led;       /* by `route`, and not by that of its connection */
    struct rpc_route route;
    unsigned tries;
    unsigned misses;       /* answers and surveys that contradict each other */
    vi_time follows_until; /* 0: no survey has begun */
};

struct rpc_request {
    TAILQ_ENTRY(rpc_request) link;
    struct client *client; /* NULL: it has gone */
    const char *method;
    uint32_t id;
    struct rpc_course course;
    struct rpc_route tried;    /* by its latest call, */
    struct vi_failure failure; /* which has ended so */

    /* The follower's own. */
    TAILQ_ENTRY(rpc_request) followers_link;
    bool is_surveyed;

    size_t len;
    uint8_t params[];
};

/* The follower, one for the whole process, sees each failure of a client's call. If it returns true
 * it keeps the request, and later ends it with one of the three functions below. */
typedef bool rpc_follower(struct daemon *d, struct rpc_request *q);
void rpc_requests_are_followed_by(rpc_follower *follower);

/* May it be followed although its client hasn't announced a subject? */
bool rpc_request_is_free(const struct rpc_request *q);
/* Where a call of its connection was last led. */
struct rpc_route rpc_request_latest_route(const struct rpc_request *q);

/* Answers with q->failure. */
void rpc_request_fail(struct rpc_request *q);
/* Makes the call again in a moment. */
void rpc_request_repeat(struct rpc_request *q);
/* Makes it at once at that host, which has this name. */
void rpc_request_lead(struct rpc_request *q, struct rpc_route to, const char *name);

#endif
