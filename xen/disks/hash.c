/* See hash.h. */
#include "xen/disks/hash.h"

#include <sodium.h>

#include "peer/base/cipher.h"

_Static_assert(DISK_KEY == CIPHER_KEY && DISK_HASH == CIPHER_TAG, "a keyed hash is a tag of GCM");

bool disk_hasher_set_key(struct disk_hasher *h, const uint8_t key[DISK_KEY])
{
    struct cipher *gmac = cipher_new(CIPHER_AESGCM, key, true);
    if (!gmac)
        return false;

    disk_hasher_clear(h);
    h->gmac = gmac;
    return true;
}

void disk_hasher_clear(struct disk_hasher *h)
{
    cipher_free(h->gmac);
    h->gmac = NULL;
}

/* The nonce never changes: equal contents must get equal hashes, and nothing is encrypted. */
static bool gmac_of(struct cipher *gmac, uint8_t out[DISK_HASH], const uint8_t *data, size_t len)
{
    static const uint8_t nonce[CIPHER_NONCE];

    return cipher_seal(gmac, nonce, data, len, out, out, 0);
}

void disk_hash(const struct disk_hasher *h, uint8_t out[DISK_HASH], const uint8_t *data, size_t len)
{
    if (!h || !h->gmac)
        (void)crypto_generichash(out, DISK_HASH, data, len, NULL, 0);
    else if (!gmac_of(h->gmac, out, data, len))
        randombytes_buf(out, DISK_HASH); /* equal to none, so the bytes are sent */
}

void disk_hash_blocks(const struct disk_hasher *h, uint8_t out[DISK_REGION_BLOCKS * DISK_HASH],
                      const uint8_t *region)
{
    for (size_t i = 0; i < DISK_REGION_BLOCKS; i++)
        disk_hash(h, out + i * DISK_HASH, region + i * DISK_BLOCK, DISK_BLOCK);
}
