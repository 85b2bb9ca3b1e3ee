/* Tests whether this kernel's TAPs carry superframes (segmentation offload) correctly. Some kernels
 * refuse them, and some damage them. */
#ifndef PEER_AGENT_TAPTEST_H
#define PEER_AGENT_TAPTEST_H

#include <stdbool.h>
#include <stddef.h>

/* Makes a temporary TAP in no bridge, writes a TCP superframe with an unfinished checksum into it,
 * and reads one from it. Takes milliseconds. Returns false with a sentence in why if superframes
 * fail. Needs CAP_NET_ADMIN and CAP_NET_RAW. */
bool agent_tap_superframes(char *why, size_t why_size);

#endif
