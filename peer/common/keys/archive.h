/* The backup of a host: files of its state folder, encrypted with a passphrase, in one file that
 * may leave the host. It uses libsodium's pwhash (Argon2id) and secretbox (XSalsa20-Poly1305).
 * Pure, except that archive_make() needs random numbers. */
#ifndef PEER_KEYS_ARCHIVE_H
#define PEER_KEYS_ARCHIVE_H

#include "peer/common/keys/backup.h"

#define ARCHIVE_FILES 12
#define ARCHIVE_NAME  24           /* with NUL */
#define ARCHIVE_MOST  (512u << 20) /* bytes of all files together */

struct archive {
    char domain[CERT_NAME_MAX + 1], host[CERT_NAME_MAX + 1];
    unsigned n;
    struct archive_file {
        char name[ARCHIVE_NAME];
        const uint8_t *data;
        size_t len;
    } file[ARCHIVE_FILES];
    uint8_t *plain; /* archive_open(): what the files point into */
    size_t plain_len;
};

/* Encrypts the files. Returns 0 with *out, which the caller frees, or VI_EINVAL (a bad name or
 * passphrase), VI_EFULL (more than ARCHIVE_MOST) or VI_ENOMEM. */
int archive_make(const struct archive *a, const char *passphrase, uint8_t **out, size_t *len);
/* Reads domain and host only, which need no passphrase. VI_EPROTO: it is no such backup.
 * VI_EVERSION: of a later version. */
int archive_look(struct archive *a, const uint8_t *data, size_t len);
/* Decrypts the files. VI_EAUTH: the passphrase is wrong, or the file was changed. Call
 * archive_free() after 0. */
int archive_open(struct archive *a, const uint8_t *data, size_t len, const char *passphrase);
void archive_free(struct archive *a);

#endif
