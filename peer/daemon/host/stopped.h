/* A stop of a protected guest holds only when its standbys know of it. */
#ifndef PEER_HOST_STOPPED_H
#define PEER_HOST_STOPPED_H

#include <stdbool.h>

struct vi_id;

/* Is the guest meant to be off, while a failover may still start it, or has done so unnoticed? */
bool host_stop_is_unconfirmed(void *daemon, const struct vi_id *guest);

#endif
