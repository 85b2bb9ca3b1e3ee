/* Numbers of n bytes at any address: big-endian, as networks have them, and little-endian. With a
 * constant n, the compiler makes one load or store of each. */
#ifndef PEER_BASE_BYTES_H
#define PEER_BASE_BYTES_H

#include <stdint.h>

static inline uint64_t get_be(const uint8_t *p, unsigned n)
{
    uint64_t value = 0;
#pragma GCC unroll 8
    for (unsigned i = 0; i < n; i++)
        value = value << 8 | p[i];
    return value;
}

static inline uint64_t get_le(const uint8_t *p, unsigned n)
{
    uint64_t value = 0;
#pragma GCC unroll 8
    for (unsigned i = 0; i < n; i++)
        value |= (uint64_t)p[i] << 8 * i;
    return value;
}

static inline void put_be(uint8_t *p, unsigned n, uint64_t value)
{
#pragma GCC unroll 8
    for (unsigned i = 0; i < n; i++)
        p[i] = (uint8_t)(value >> 8 * (n - 1 - i));
}

static inline void put_le(uint8_t *p, unsigned n, uint64_t value)
{
#pragma GCC unroll 8
    for (unsigned i = 0; i < n; i++)
        p[i] = (uint8_t)(value >> 8 * i);
}

#define get_be16(p) ((uint16_t)get_be(p, 2))
#define get_be32(p) ((uint32_t)get_be(p, 4))
#define get_le16(p) ((uint16_t)get_le(p, 2))
#define get_le32(p) ((uint32_t)get_le(p, 4))

#endif
