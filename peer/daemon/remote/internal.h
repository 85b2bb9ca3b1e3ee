/* What the files of remote/ share. */
#ifndef PEER_REMOTE_INTERNAL_H
#define PEER_REMOTE_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/remote/outcomes.h"
#include "peer/daemon/remote/remote.h"

struct remote {
    struct vi_id run; /* of this process */
    LIST_HEAD(, remote_call) calls;
    unsigned n_calls;
    LIST_HEAD(, tunnel) tunnels;
    uint64_t mode_version; /* of the domain's mode that is in force */
    vi_time next_sweep;
    struct outcomes outcomes;
};

/* remote.c */
bool remote_may_operate(const struct daemon *d, const uint8_t key[CERT_KEY]);
/* The sentence that refuses this host or another, and says how to get the right. */
void remote_say_no_right(const char *host, char *out, size_t cap);

/* serve.c */
bool remote_member_operates(const struct daemon *d, const struct vi_id *member);

/* tunnel.c. offer takes ownership of the guest's socket, and keeps it for whoever brings the
 * ticket. False: the call has its error. join answers its call. */
bool remote_tunnel_offer(struct daemon *d, struct rpc_call *call, int guest, struct vi_id *ticket);
void remote_tunnel_join(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                        const struct vi_id *ticket);
void remote_tunnels_turn(struct daemon *d, vi_time now);
void remote_tunnels_free(struct daemon *d);

/* ask.c */
void remote_calls_turn(struct daemon *d, vi_time now);

#endif
