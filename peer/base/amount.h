/* Arithmetic of amounts that can't be negative. */
#ifndef PEER_BASE_AMOUNT_H
#define PEER_BASE_AMOUNT_H

#include <stdint.h>

static inline uint64_t vi_lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t vi_greater(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* By how much a exceeds b; 0 if it doesn't. */
static inline uint64_t vi_excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

#endif
