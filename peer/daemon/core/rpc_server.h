/* The control socket's server, as rpc.c, rpc_call.c and rpc_request.c share it. */
#ifndef PEER_RPC_SERVER_H
#define PEER_RPC_SERVER_H

#include <sys/queue.h>

#include "peer/daemon/core/rpc_changed.h"
#include "peer/daemon/core/rpc_request.h"

struct client {
    uv_pipe_t pipe;
    struct rpc *rpc;
    TAILQ_ENTRY(client) link; /* sorted by the last request, the oldest first */
    LIST_HEAD(, rpc_call) calls;
    unsigned n_calls;
    uint8_t *in;
    size_t in_len, in_cap;
    bool may_change, follows, closing;
    struct rpc_route route;  /* of its calls */
    struct rpc_course next;  /* of its next request */
    bool chooses_hosts;      /* so a call is only followed if it asks for that */
    struct rpc_route latest; /* where a call of it was last led */
    struct rpc_caller caller;
    max_align_t session[]; /* with a guard */
};

struct rpc_call {
    LIST_ENTRY(rpc_call) link;
    struct client *client; /* NULL once it went away */
    uint32_t id;
    const struct rpc_entry *entry;
    struct vi_reader params;
    uint8_t *own_params; /* a copy of them, for a call that may wait at the gate */
    void *state;
    struct vi_writer w; /* its bytes are mapped, so that only those that are written take memory */
    size_t result_at;
    rpc_done *done; /* of a call without a client */
    void *done_arg;
    struct rpc_caller caller;
    struct audit *audit;
    struct rpc_route route;
    struct rpc_request *request;
    struct rpc_before before;
};

TAILQ_HEAD(client_list, client);

struct rpc {
    uv_pipe_t listener;
    uv_loop_t *loop;
    const struct rpc_entry *table;
    const struct rpc_guard *guard; /* may be NULL */
    vi_time warn_at;               /* before then, no other ignored parameter is logged */
    struct daemon *d;
    struct client_list clients;
    /* Each counts as a call of its client. */
    TAILQ_HEAD(rpc_requests, rpc_request) retries, set_aside;
    uv_timer_t retry_timer;
    unsigned n_clients, n_followers, open_handles;
    bool closing;
    gid_t gid;
    bool has_gid;
    char path[108];
};

/* rpc.c */
/* Sends a copy of the bytes, or closes the connection. */
void rpc_client_send(struct client *c, const uint8_t *bytes, size_t len);
void rpc_client_close(struct client *c);
void rpc_dispatch(struct client *c, const char *method, size_t mlen, uint32_t id,
                  struct vi_reader *params, const struct rpc_course *course);

/* rpc_call.c */
void rpc_send_error(struct client *c, uint32_t id, const struct vi_failure *f);
void rpc_send_notification(struct client *c, const char *method, const void *params, size_t len);

/* rpc_request.c */
/* Without memory, the call just isn't repeated. */
void rpc_keep_request(struct rpc_call *call, const char *method, struct vi_reader params,
                      const struct rpc_course *course);
/* These two are for a call that has failed, and still has its client. True: the client hears
 * nothing yet. */
bool rpc_retries_later(struct rpc_call *call, const struct vi_failure *f);
bool rpc_is_followed(struct rpc_call *call, const struct vi_failure *f);
/* The notification `follow`. */
void rpc_take_subject(struct client *c, struct vi_reader params);
void rpc_requests_drop(const struct client *c);

#endif
