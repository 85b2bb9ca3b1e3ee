#define OPENSSL_SUPPRESS_DEPRECATED /* for SHA256_Init(), which can't fail */
#include "overlay/pack/block.h"

#include <openssl/sha.h>
#include <sodium.h>
#include <stdatomic.h>
#include <string.h>

_Static_assert(PACK_SALT == crypto_generichash_blake2b_SALTBYTES, "the salt is BLAKE2b's own");

static atomic_size_t taken;

void block_name(const uint8_t *block, const struct pack_naming *naming, uint8_t name[PACK_NAME])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256_CTX sha;

    if (naming->hash == PACK_BLAKE2B) {
        (void)crypto_generichash_blake2b_salt_personal(name, PACK_NAME, block, VI_BLOCK, NULL, 0,
                                                       naming->salt, NULL);
        return;
    }

    SHA256_Init(&sha);
    SHA256_Update(&sha, naming->salt, PACK_SALT);
    SHA256_Update(&sha, block, VI_BLOCK);
    SHA256_Final(digest, &sha);
    memcpy(name, digest, PACK_NAME);
}

unsigned block_xor(uint8_t *out, const uint8_t *a, const uint8_t *b)
{
    unsigned differ = 0;

    for (size_t at = 0; at < VI_BLOCK; at += sizeof(uint64_t)) {
        uint64_t x, y;
        memcpy(&x, a + at, sizeof x);
        memcpy(&y, b + at, sizeof y);
        x ^= y;
        differ += x != 0;
        memcpy(out + at, &x, sizeof x);
    }
    return differ;
}

bool pack_budget_take(size_t bytes)
{
    if (atomic_fetch_add(&taken, bytes) + bytes <= PACK_BUDGET)
        return true;
    pack_budget_return(bytes);
    return false;
}

void pack_budget_return(size_t bytes)
{
    atomic_fetch_sub(&taken, bytes);
}
