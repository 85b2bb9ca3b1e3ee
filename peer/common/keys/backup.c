/* The backup of the authority's key. See backup.h. The file is a msgpack array: label, version,
 * domain, public key, ops, memory, salt, nonce, box. The public key shows without the passphrase
 * which domain's key it is, and is checked when the file is opened. */
#include "peer/common/keys/backup.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define LABEL   "violin authority backup"
#define VERSION 1

/* clang-format off */
static const struct codec backup_codec = CODEC(backup, BACKUP_MAX, F_TUPLE(
    F_LABEL(LABEL),
    F_VERSION(VERSION),
    F_NAME(backup, domain, cert_name_ok),
    F_BYTES(backup, authority),
    F_RANGE(backup, ops, 1, BACKUP_OPS_MAX),
    F_RANGE(backup, memory, 8192, BACKUP_MEMORY_MAX),
    F_BYTES(backup, salt),
    F_BYTES(backup, nonce),
    F_BYTES(backup, box)));
/* clang-format on */

int backup_key(const char *passphrase, const uint8_t salt[16], uint64_t ops, uint64_t memory,
               uint8_t key[32])
{
    if (crypto_pwhash(key, 32, passphrase, strlen(passphrase), salt, ops, (size_t)memory,
                      crypto_pwhash_ALG_ARGON2ID13))
        return VI_ENOMEM;
    return 0;
}

/* Hashes the readable fields that are also protected by the passphrase. */
static void tie(struct vi_id *id, const char *domain, const uint8_t authority[CERT_KEY])
{
    vi_id_hash(id, LABEL, domain, strlen(domain), authority, CERT_KEY);
}

int backup_make(const char *domain, const uint8_t secret[64], const char *passphrase, uint8_t *out,
                size_t cap, size_t *len)
{
    struct backup b = {.ops = BACKUP_OPS, .memory = BACKUP_MEMORY};
    size_t n = strlen(passphrase);
    uint8_t key[32], plain[64 + VI_ID_SIZE];
    struct vi_id id;
    int err;
    if (!cert_name_ok(domain) || n < BACKUP_PASSPHRASE_MIN || n > BACKUP_PASSPHRASE_MAX)
        return VI_EINVAL;
    crypto_sign_ed25519_sk_to_pk(b.authority, secret);
    randombytes_buf(b.salt, sizeof b.salt);
    randombytes_buf(b.nonce, sizeof b.nonce);
    err = backup_key(passphrase, b.salt, b.ops, b.memory, key);
    if (err)
        return err;
    tie(&id, domain, b.authority);
    memcpy(plain, secret, 64);
    memcpy(plain + 64, id.b, VI_ID_SIZE);
    crypto_secretbox_easy(b.box, plain, sizeof plain, b.nonce, key);
    sodium_memzero(key, sizeof key);
    sodium_memzero(plain, sizeof plain);
    memcpy(b.domain, domain, strlen(domain));
    return codec_encode_len(&backup_codec, &b, out, cap, len);
}

int backup_decode(struct backup *b, const uint8_t *data, size_t len)
{
    return codec_decode(&backup_codec, b, data, len);
}

int backup_open(const struct backup *b, const char *passphrase, uint8_t secret[64])
{
    uint8_t key[32], pk[CERT_KEY], plain[64 + VI_ID_SIZE];
    struct vi_id id;
    int err = backup_key(passphrase, b->salt, b->ops, b->memory, key);
    if (err)
        return err;
    err = crypto_secretbox_open_easy(plain, b->box, sizeof b->box, b->nonce, key) ? VI_EAUTH : 0;
    sodium_memzero(key, sizeof key);
    if (!err) {
        crypto_sign_ed25519_sk_to_pk(pk, plain);
        tie(&id, b->domain, b->authority);
        if (memcmp(pk, b->authority, CERT_KEY) || memcmp(id.b, plain + 64, VI_ID_SIZE))
            err = VI_EAUTH;
    }
    if (!err)
        memcpy(secret, plain, 64);
    sodium_memzero(plain, sizeof plain);
    return err;
}
