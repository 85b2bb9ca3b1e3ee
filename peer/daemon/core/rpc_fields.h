/* Reads the named parameters of a call. peer/base/fields.h writes the fields of its result. */
#ifndef PEER_RPC_WRITE_H
#define PEER_RPC_WRITE_H

#include "peer/base/fields.h"
#include "peer/daemon/core/rpc.h"

#define DAEMON_COMMAND 200 /* bytes for a command that an answer suggests */

/* These read a parameter that the method's row has checked. One that isn't given, or that this
 * method doesn't take, reads as "", 0 or false. */
/* For a text that isn't LONG. It is valid until the method returns, even after its answer. */
const char *rpc_text(const struct rpc_call *call, const char *key);
uint64_t rpc_number_or(const struct rpc_call *call, const char *key, uint64_t otherwise);
#define rpc_number(call, key) rpc_number_or(call, key, 0)
#define rpc_flag(call, key)   (rpc_number(call, key) != 0)
bool rpc_is_given(const struct rpc_call *call, const char *key);
/* Sets the reader to a value of any type. False: it isn't given. */
bool rpc_param(const struct rpc_call *call, const char *key, struct vi_reader *value);

/* These two answer the call with an error if they return false. */
bool rpc_copy_text(struct rpc_call *call, const char *key, char *out, size_t cap);
/* For a parameter that is needed only together with others. */
bool rpc_require(struct rpc_call *call, const char *key);

/* Answers the call as rpc_error() does, and is false. */
#define rpc_refuse(...)     (rpc_error(__VA_ARGS__), false)
#define rpc_refuse_for(...) (rpc_error_for(__VA_ARGS__), false)
/* If err isn't 0, answers the call with it and its sentence, which may be "", and returns true. */
bool rpc_failed(struct rpc_call *call, int err, const char *why);
/* Answers the call with an empty map. */
void rpc_answer_nothing(struct rpc_call *call);

#endif
