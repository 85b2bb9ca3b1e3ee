/* Converts what earlier releases have stored, once. README.md lists the conversions. */
#ifndef PEER_CONVERT_CONVERT_H
#define PEER_CONVERT_CONVERT_H

#include "peer/daemon/core/daemon.h"

/* Call it when the store is open, and before any folder reads its guests. */
int convert_store(struct daemon *d, char *why, size_t cap);

/* weights.c needs the hypervisor's list, so it goes on in the first turns. */
int convert_weights_open(struct daemon *d);
void convert_weights_turn(struct daemon *d);

#endif
