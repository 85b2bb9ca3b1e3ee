/* The control socket's server, as rpc.c and rpc_retry.c share it. */
#ifndef PEER_RPC_SERVER_H
#define PEER_RPC_SERVER_H

#include <sys/queue.h>

#include "peer/daemon/core/rpc.h"

struct client {
    uv_pipe_t pipe;
    struct rpc *rpc;
    TAILQ_ENTRY(client) link; /* sorted by the last request, the oldest first */
    LIST_HEAD(, rpc_call) calls;
    unsigned n_calls;
    uint8_t *in;
    size_t in_len, in_cap;
    bool may_change, follows, closing;
    rpc_forward *forward; /* NULL: its calls are for this host */
    struct vi_id host;
    vi_time retry_until; /* for its next request */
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
    struct retry *retry;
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
    TAILQ_HEAD(, retry) retries; /* each counts as a call of its client */
    uv_timer_t retry_timer;
    unsigned n_clients, n_followers, open_handles;
    bool closing;
    gid_t gid;
    bool has_gid;
    char path[108];
};

/* rpc.c. retry_until: 0 if the call isn't repeated. */
void rpc_dispatch(struct client *c, const char *method, size_t mlen, uint32_t id,
                  struct vi_reader *params, vi_time retry_until);

/* rpc_retry.c */
/* Without memory, the call just isn't repeated. */
void rpc_keep_for_retry(struct rpc_call *call, const char *method, struct vi_reader params,
                        vi_time until);
/* For a call that has failed, and still has its client. True: the client hears nothing yet. */
bool rpc_retries_later(struct rpc_call *call, int code);
void rpc_retries_drop(const struct client *c);

#endif
