/* The parameter `allow`, with which a new environment is allowed in other domains at once. */
#ifndef PEER_FEDERATION_ALLOW_H
#define PEER_FEDERATION_ALLOW_H

#include "peer/daemon/federation/federation.h"

struct allowed_domains {
    unsigned n;
    char name[ENV_ALLOWED][CERT_NAME_MAX + 1];
};

/* False: the call has its error. */
bool federation_param_allow(struct daemon *d, struct rpc_call *call, struct allowed_domains *out);
/* As `env.allow` for each of them. Returns 0, or a vi_err with why. */
int federation_allow_all(struct daemon *d, const char *env, const struct allowed_domains *all,
                         char *why, size_t cap);

#endif
