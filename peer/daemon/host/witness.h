/* Hosts with `hypervisor = "none"`. They run no guests, and only witness for protected ones. */
#ifndef PEER_HOST_WITNESS_H
#define PEER_HOST_WITNESS_H

#include "peer/daemon/core/daemon.h"

/* What such a host gossips in place of its load. It is no valid load, so nobody counts
 * the host as room. */
#define HOST_WITNESS_SUMMARY "witness"
/* For messages, after "this host" or "it". */
#define HOST_WITNESS_ONLY "is only a witness, and runs no guests"

bool host_witness_only(const struct daemon *d);
/* The same about any member. False while its summary isn't known. */
bool host_member_witness_only(const struct daemon *d, const struct vi_id *member);

#endif
