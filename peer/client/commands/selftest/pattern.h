/* What the self-test's guest writes to its memory and its disk. Pure.
 *
 * Writes are numbered, and a write's number gives both its place and its bytes. So the count of
 * writes alone says what an area must contain, and a page that is stale, lost or misplaced differs.
 * The bytes can't be compressed. */
#ifndef PEER_COMMANDS_SELFTEST_PATTERN_H
#define PEER_COMMANDS_SELFTEST_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

#define PATTERN_UNIT   4096 /* bytes of a page or a block */
#define PATTERN_MEMORY UINT64_C(0x76696f6c696e2d6d)
#define PATTERN_DISK   UINT64_C(0x76696f6c696e2d64)

struct pattern {
    uint64_t kind; /* PATTERN_MEMORY or PATTERN_DISK */
    uint64_t seed;
    uint64_t units; /* of the area; any so many writes in a row cover it */
};

struct pattern_unit {
    uint64_t kind, number;
    uint64_t noise[PATTERN_UNIT / sizeof(uint64_t) - 2];
};

uint64_t pattern_place(const struct pattern *p, uint64_t number);
void pattern_fill(const struct pattern *p, uint64_t number, struct pattern_unit *out);
bool pattern_holds(const struct pattern *p, uint64_t number, const struct pattern_unit *u);
/* Counts the wrong units in a copy of the area, which must be of one instant at which at least
 * `least` writes were done. */
uint64_t pattern_wrong_in_copy(const struct pattern *p, const struct pattern_unit *copy,
                               uint64_t least);

#endif
