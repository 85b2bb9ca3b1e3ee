/* For the tables of methods: how a row says which parameters its method takes. */
#ifndef PEER_DAEMON_RPC_TAKES_H
#define PEER_DAEMON_RPC_TAKES_H

#include "peer/daemon/core/rpc.h"

/* clang-format off */
#define TAKES(...) ((const struct rpc_param[]){__VA_ARGS__, {.name = NULL}})

/* Texts that are shorter than DAEMON_NAME. */
#define NEEDED(key) {key, RPC_NEEDED, .most = DAEMON_NAME - 1}
#define TEXT(key)   {key, RPC_TEXT, .most = DAEMON_NAME - 1}
#define NAME(key)   {key, RPC_NAME, .most = DAEMON_NAME - 1}
/* Longer ones, which the method reads with rpc_copy_text(). */
#define LONG_NEEDED(key) {key, RPC_NEEDED, .most = RPC_REQUEST_MAX}
#define LONG_TEXT(key)   {key, RPC_TEXT, .most = RPC_REQUEST_MAX}
#define LONG_NAME(key)   {key, RPC_NAME, .most = RPC_REQUEST_MAX}

#define FLAG(key)          NUMBER(key, 1)
#define NUMBER(key, limit) {key, RPC_NUMBER, .most = (limit)}
#define OTHER(key)         {key, RPC_OTHER, .most = 0}
/* clang-format on */

#endif
