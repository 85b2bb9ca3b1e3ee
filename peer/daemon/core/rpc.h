/* The control socket: msgpack-RPC over a UNIX stream socket.
 *
 * The protocol is https://github.com/msgpack-rpc/msgpack-rpc/blob/master/spec.md. A request is
 * [0, id, method, params], a response [1, id, error, result] and a notification [2, method,
 * params]. rpc_params.h says which forms params may have.
 *
 * Root, the peer's own user and members of the configured group may read. Only root and the peer's
 * own user may change something. The kernel says who the client is (SO_PEERCRED); anybody else gets
 * an error, and the connection is closed.
 *
 * A connection is closed if its request is longer than RPC_REQUEST_MAX bytes (after an error), or
 * if it reads so slowly that more than RPC_BACKLOG_MAX bytes wait for it. With RPC_CLIENTS_MAX
 * connections open, a new one closes the one that was silent for longest. */
#ifndef PEER_RPC_H
#define PEER_RPC_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "peer/base/clock.h"
#include "peer/common/methods/failure.h"
#include "peer/common/methods/method.h"
#include "peer/common/methods/params.h"

#define RPC_CLIENTS_MAX 512
#define RPC_REQUEST_MAX 65536
#define RPC_RESULT_MAX  (7u << 20) /* for `members` of the largest domain */
#define RPC_BACKLOG_MAX (1u << 20)

struct rpc;

/* Who has made a call, for the audit trail. Each text may be empty. */
struct rpc_caller {
    char user[96];
    char address[48]; /* that the user has logged in from */
    char host[80];    /* where the command was given; "": here */
};

/* Listens at path, with mode 0660; the socket belongs to the group if that exists and the process
 * may do so. table ends with a NULL name and must outlive the server. Returns NULL, with a sentence
 * in why, on failure. */
struct rpc *rpc_open(uv_loop_t *loop, const char *path, const char *group,
                     const struct rpc_entry *table, struct daemon *d, char *why, size_t why_cap);
/* A server for others than the operator, with connections of its own. The guard alone decides, and
 * a method that the table lacks is refused with VI_EAUTH. */
struct rpc_guard {
    size_t session_size;
    bool (*admits)(const struct daemon *d, uid_t uid);
    /* False: it has answered the call. */
    bool (*allows)(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e);
};
struct rpc *rpc_open_guarded(uv_loop_t *loop, const char *path, const struct rpc_guard *guard,
                             const struct rpc_entry *table, struct daemon *d, char *why,
                             size_t why_cap);
/* For its methods, until they return. The connection's session is zeroed at first. */
void *rpc_session(const struct rpc_call *call);
const struct rpc_entry *rpc_entry_of(const struct rpc_call *call);
/* Says who makes this call, and the connection's later ones. */
void rpc_identify(struct rpc_call *call, const struct rpc_caller *by);

/* Closes every connection and removes the socket file. Methods may still answer their open calls;
 * those answers go nowhere. */
void rpc_close(struct rpc *r);

/* The call's parameters, a map that may be empty. They are valid until the method returns. */
struct vi_reader rpc_params(const struct rpc_call *call);

/* Zeroed memory for a method that answers later, once for each call. It ends with the answer, so
 * nothing may use it after that. NULL: there is none, and the call has been answered. */
void *rpc_state(struct rpc_call *call, size_t size);

/* Starts the result of a call, of at most RPC_RESULT_MAX bytes. If that is too little, or there is
 * no memory, the writer fails and rpc_end() answers with an error. */
struct vi_writer *rpc_begin(struct rpc_call *call);
/* The same for a result that is a map or an array, which is open then. */
struct vi_writer *rpc_begin_map(struct rpc_call *call);
struct vi_writer *rpc_begin_array(struct rpc_call *call);
/* Sends the result, and closes its outermost map or array if that is open. */
void rpc_end(struct rpc_call *call);
/* The same, and then takes the connection away from the server, for other bytes than calls. Returns
 * its socket. -1: the client has gone, or hasn't read its earlier answers. */
int rpc_end_and_take(struct rpc_call *call);
/* Answers the call with an error. */
void rpc_error(struct rpc_call *call, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with a reason that a program may act on. */
void rpc_error_for(struct rpc_call *call, enum vi_reason reason, int code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The same with what an rpc_done has got. */
void rpc_pass_error(struct rpc_call *call, int code, const void *bytes, size_t len);
/* For a call that has done nothing, since too many of its kind are under way. A client's call and
 * an operation's order are repeated for a while. Afterwards, it fails with VI_EFULL. */
void rpc_busy(struct rpc_call *call);

/* Sends a result that is encoded already. */
void rpc_pass(struct rpc_call *call, const void *result, size_t len);
/* False: its client has gone. */
bool rpc_is_awaited(const struct rpc_call *call);

/* From now on, the calls of this connection go to `forward`, which answers them like a method; NULL
 * ends that. The client's own rights are checked first. */
#define RPC_USE "host.use"
typedef void rpc_forward(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                         const struct rpc_entry *e, const uint8_t *params, size_t len);
void rpc_use(struct rpc_call *call, const struct vi_id *host, rpc_forward *forward);
/* NULL: the connection's calls are for this host. */
const struct vi_id *rpc_used_host(const struct rpc_call *call);
bool rpc_may_change(const struct rpc_call *call);

/* For so long, the connection's next call is made again when it fails with VI_EAGAIN. */
void rpc_retry_next(struct rpc_call *call, vi_time span);

/* Calls a method without a client. `done` gets the encoded result, or an error and the bytes of
 * vi_failure_pack(). */
typedef void rpc_done(void *arg, int err, const void *bytes, size_t len);
void rpc_run(const struct rpc_entry *e, struct daemon *d, const uint8_t *params, size_t len,
             rpc_done *done, void *done_arg);
/* Such a call, for a caller that has it answered otherwise. NULL: `done` has got an error. */
struct rpc_call *rpc_call_new(rpc_done *done, void *done_arg);

/* NULL: the daemon itself has made the call, which then leaves no audit record. */
const struct rpc_caller *rpc_caller(const struct rpc_call *call);
/* Returns that caller, for further calls whose records stand for this one's. */
struct rpc_caller rpc_hand_caller_on(struct rpc_call *call);
/* Tells the audit record what the call is about, if its parameters don't. */
void rpc_set_subject(struct rpc_call *call, const char *subject);
/* As rpc_run(), on behalf of `by`, which may be NULL. */
void rpc_run_for(const struct rpc_caller *by, const struct rpc_entry *e, struct daemon *d,
                 const uint8_t *params, size_t len, rpc_done *done, void *done_arg);
/* Says the same of a call from rpc_call_new() that goes to the host `target`. */
void rpc_attribute(struct rpc_call *call, struct daemon *d, const struct rpc_caller *by,
                   const struct rpc_entry *e, struct vi_reader params, const struct vi_id *target);

/* The gate, one for the whole process, sees each call before its method runs. If it returns true it
 * holds the call, and must later answer it or pass it to rpc_go_on(). Calls that are forwarded to
 * another host aren't held here. */
typedef bool rpc_gate(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e);
void rpc_calls_pass(rpc_gate *gate);
void rpc_go_on(struct rpc_call *call, struct daemon *d);

/* From now on this connection gets the notifications that rpc_notify() sends. */
void rpc_follow(struct rpc_call *call);
bool rpc_has_followers(const struct rpc *r);
/* Sends a notification to every follower. params is one encoded value. */
void rpc_notify(struct rpc *r, const char *method, const void *params, size_t len);

/* How many connections are open. */
unsigned rpc_clients(const struct rpc *r);

#endif
