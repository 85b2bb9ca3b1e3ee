/* XXH64, as doc/xxhash_spec.md of the xxHash project specifies it. */
#include "peer/root/saved/checksum.h"

#include <endian.h>
#include <string.h>

#include "peer/base/bytes.h"

#define PRIME_1 UINT64_C(0x9e3779b185ebca87)
#define PRIME_2 UINT64_C(0xc2b2ae3d27d4eb4f)
#define PRIME_3 UINT64_C(0x165667b19e3779f9)
#define PRIME_4 UINT64_C(0x85ebca77c2b2ae63)
#define PRIME_5 UINT64_C(0x27d4eb2f165667c5)
#define STRIPE  32

static inline uint64_t rotate(uint64_t x, unsigned bits)
{
    return x << bits | x >> (64 - bits);
}

static inline uint64_t mix(uint64_t sum, uint64_t word)
{
    return rotate(sum + word * PRIME_2, 31) * PRIME_1;
}

static inline uint64_t word_at(const uint8_t *p)
{
    uint64_t word;

    memcpy(&word, p, sizeof word);
    return le64toh(word);
}

static uint64_t merge(uint64_t sum, uint64_t lane)
{
    return (sum ^ mix(0, lane)) * PRIME_1 + PRIME_4;
}

static uint64_t sum_stripes(uint64_t seed, const uint8_t *p, const uint8_t *end)
{
    uint64_t a = seed + PRIME_1 + PRIME_2, b = seed + PRIME_2, c = seed, d = seed - PRIME_1;

    for (; p < end; p += STRIPE) {
        a = mix(a, word_at(p));
        b = mix(b, word_at(p + 8));
        c = mix(c, word_at(p + 16));
        d = mix(d, word_at(p + 24));
    }

    uint64_t sum = rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18);
    return merge(merge(merge(merge(sum, a), b), c), d);
}

uint64_t saved_checksum(uint64_t seed, const void *data, size_t len)
{
    const uint8_t *bytes = data;
    size_t at = len - len % STRIPE;
    uint64_t sum = (at ? sum_stripes(seed, bytes, bytes + at) : seed + PRIME_5) + len;

    for (; len - at >= 8; at += 8)
        sum = rotate(sum ^ mix(0, word_at(bytes + at)), 27) * PRIME_1 + PRIME_4;
    for (; len - at >= 4; at += 4)
        sum = rotate(sum ^ get_le32(bytes + at) * PRIME_1, 23) * PRIME_2 + PRIME_3;
    for (; at < len; at++)
        sum = rotate(sum ^ bytes[at] * PRIME_5, 11) * PRIME_1;

    sum = (sum ^ sum >> 33) * PRIME_2;
    sum = (sum ^ sum >> 29) * PRIME_3;
    return sum ^ sum >> 32;
}
