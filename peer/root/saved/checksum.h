/* XXH64, which finds damage in a saved guest's file as fast as memory is read. It is no defence
 * against forgery. Pure. */
#ifndef PEER_SAVED_CHECKSUM_H
#define PEER_SAVED_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

uint64_t saved_checksum(uint64_t seed, const void *data, size_t len);

#endif
