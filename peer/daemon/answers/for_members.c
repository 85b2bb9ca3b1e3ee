/* The methods that only members call, for their own answers: see remote_ask_everyone(). */
#include "peer/daemon/answers/internal.h"

const struct rpc_entry answers_for_members[] = {
    {"host.news", answers_do_host_news, RPC_READ | RPC_GLANCE, "since_s"},
    {"host.details", answers_do_host_details, RPC_READ | RPC_GLANCE, "most"},
    {"host.takes", answers_do_host_takes, RPC_READ | RPC_GLANCE, "description from kb pct"},
    {.name = NULL}};
