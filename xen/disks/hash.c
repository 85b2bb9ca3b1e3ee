/* See hash.h. */
#include "xen/disks/hash.h"

#include <openssl/evp.h>
#include <sodium.h>

#define NONCE 12

bool disk_hasher_set_key(struct disk_hasher *h, const uint8_t key[DISK_KEY])
{
    EVP_CIPHER_CTX *gmac = EVP_CIPHER_CTX_new();

    if (!gmac || EVP_EncryptInit_ex(gmac, EVP_aes_256_gcm(), NULL, key, NULL) != 1) {
        EVP_CIPHER_CTX_free(gmac);
        return false;
    }

    disk_hasher_clear(h);
    h->gmac = gmac;
    return true;
}

void disk_hasher_clear(struct disk_hasher *h)
{
    EVP_CIPHER_CTX_free(h->gmac);
    h->gmac = NULL;
}

/* The nonce never changes: equal contents must get equal hashes, and nothing is encrypted. */
static bool gmac_of(EVP_CIPHER_CTX *gmac, uint8_t out[DISK_HASH], const uint8_t *data, size_t len)
{
    static const uint8_t nonce[NONCE];
    int n;

    return EVP_EncryptInit_ex(gmac, NULL, NULL, NULL, nonce) == 1 &&
           EVP_EncryptUpdate(gmac, NULL, &n, data, (int)len) == 1 &&
           EVP_EncryptFinal_ex(gmac, out, &n) == 1 &&
           EVP_CIPHER_CTX_ctrl(gmac, EVP_CTRL_AEAD_GET_TAG, DISK_HASH, out) == 1;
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
