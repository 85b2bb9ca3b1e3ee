/* A made-up stream: each block follows three other bytes, and after ROUND blocks their places begin
 * again. */
#ifndef TESTS_UNIT_PACK_MADE_UP_H
#define TESTS_UNIT_PACK_MADE_UP_H

#include "peer/base/blocks.h"

#define GAP   3
#define UNIT  ((size_t)GAP + VI_BLOCK)
#define ROUND 1024

struct made_up {
    uint64_t blocks;
    size_t in_gap;
};

static size_t made_up_skip(void *state, const uint8_t *data, size_t len, struct block_found *next)
{
    struct made_up *m = state;
    size_t n = len < GAP - m->in_gap ? len : GAP - m->in_gap;
    (void)data;

    m->in_gap = (m->in_gap + n) % GAP;
    *next = (struct block_found){!m->in_gap, m->blocks >= ROUND, m->blocks % ROUND};
    m->blocks += next->found;
    return n;
}

static const struct block_finder made_up = {sizeof(struct made_up), true, made_up_skip};

#endif
