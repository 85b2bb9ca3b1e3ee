/* A guest reaches another domain's host before the news of that host comes home. A job that began
 * meanwhile would pass the guest over. */
#ifndef PEER_PROVISION_HOSTS_WAIT_H
#define PEER_PROVISION_HOSTS_WAIT_H

#include "peer/daemon/core/rpc.h"
#include "peer/daemon/envs/envs.h"

/* It must last as long as its call. */
struct hosts_wait {
    struct rpc_call *call;
    void (*go_on)(void *arg);
    void *arg;
    char missing[160]; /* says which domain's hosts were awaited in vain; "": none */
};

/* Calls `go_on`, perhaps at once, unless a domain has more hosts of e than are known here. Then the
 * call is refused with VI_EAGAIN, but only for some seconds. e may be NULL. */
typedef void hosts_await(struct daemon *d, const struct env *e, struct hosts_wait *w);

/* rpc_orders.c: remote/ asks the other domains, and stands above this folder. */
void provision_use_await(struct daemon *d, hosts_await *await);

#endif
