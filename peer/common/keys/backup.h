/* Encrypts the authority's secret key with a passphrase, into a file that may leave the host. It
 * uses libsodium's pwhash (Argon2id) and secretbox (XSalsa20-Poly1305). Pure, except that
 * backup_make() needs random numbers. */
#ifndef PEER_BACKUP_H
#define PEER_BACKUP_H

#include "overlay/overlay.h"

#define BACKUP_MAX            512 /* size of the file in bytes */
#define BACKUP_PASSPHRASE_MIN 8
#define BACKUP_PASSPHRASE_MAX 1024

/* Cost of the passphrase's hash: 64 MiB and three passes take about 0.2 s, and fit into a small
 * dom0. A file that asks for more than the maxima is refused. */
#define BACKUP_OPS        3
#define BACKUP_OPS_MAX    16
#define BACKUP_MEMORY     (UINT64_C(64) << 20)
#define BACKUP_MEMORY_MAX (UINT64_C(1) << 30)
/* Returns 0 or VI_ENOMEM. */
int backup_key(const char *passphrase, const uint8_t salt[16], uint64_t ops, uint64_t memory,
               uint8_t key[32]);

struct backup {
    char domain[CERT_NAME_MAX + 1];
    uint8_t authority[CERT_KEY]; /* its public key */
    uint64_t ops, memory;        /* cost of the passphrase's hash; memory in bytes */
    uint8_t salt[16], nonce[24],
        /* encrypted: the secret key, and a hash of the domain and the public key; with the tag */
        box[64 + VI_ID_SIZE + 16];
};

/* Encrypts the secret key and encodes the file. Returns 0, VI_EINVAL for a bad domain or
 * passphrase, or VI_ENOMEM. */
int backup_make(const char *domain, const uint8_t secret[64], const char *passphrase, uint8_t *out,
                size_t cap, size_t *len);
/* Returns 0, VI_EPROTO or VI_EVERSION. A file that asks for more than 1 GiB or 16 passes for the
 * hash is refused. */
int backup_decode(struct backup *b, const uint8_t *data, size_t len);
/* Decrypts the secret key. VI_EAUTH: the passphrase is wrong, or the file was changed.
 * VI_ENOMEM. */
int backup_open(const struct backup *b, const char *passphrase, uint8_t secret[64]);

#endif
