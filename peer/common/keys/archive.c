/* See archive.h. */
#include "peer/common/keys/archive.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define LABEL   "violin host backup"
#define VERSION 1
#define HEAD    1024 /* more than everything but the files' bytes takes */

/* The file. */
struct box {
    char domain[CERT_NAME_MAX + 1], host[CERT_NAME_MAX + 1];
    uint64_t ops, memory;
    uint8_t salt[16], nonce[crypto_secretbox_NONCEBYTES];
    const uint8_t *bytes; /* the struct archive, encrypted */
    size_t len;
};

static bool file_name_ok(const char *name)
{
    return name[0] && name[0] != '.' && !strchr(name, '/');
}

/* clang-format off */
static const struct codec box_codec = CODEC(box, CODEC_UNBOUNDED, F_TUPLE(
    F_LABEL(LABEL),
    F_VERSION(VERSION),
    F_NAME(box, domain, cert_name_ok),
    F_NAME(box, host, cert_name_ok),
    F_RANGE(box, ops, 1, BACKUP_OPS_MAX),
    F_RANGE(box, memory, 8192, BACKUP_MEMORY_MAX),
    F_BYTES(box, salt),
    F_BYTES(box, nonce),
    F_VIEW(box, bytes, len, ARCHIVE_MOST)));

static const struct codec archive_codec = CODEC(archive, CODEC_UNBOUNDED, F_TUPLE(
    F_TEXT(archive, domain),
    F_TEXT(archive, host),
    F_REST(archive, file, n,
        F_NAME(archive, file[0].name, file_name_ok),
        F_VIEW(archive, file[0].data, file[0].len, ARCHIVE_MOST))));
/* clang-format on */

static int seal(struct box *b, const uint8_t key[32], const uint8_t *plain, size_t n, uint8_t **out,
                size_t *len)
{
    uint8_t *sealed = malloc(n + crypto_secretbox_MACBYTES);
    *out = sealed ? malloc(n + HEAD) : NULL;
    if (*out) {
        crypto_secretbox_easy(sealed, plain, n, b->nonce, key);
        b->bytes = sealed;
        b->len = n + crypto_secretbox_MACBYTES;
        *len = codec_encode_fitting(&box_codec, b, *out, n + HEAD);
    }
    free(sealed);
    return *out ? 0 : VI_ENOMEM;
}

int archive_make(const struct archive *a, const char *passphrase, uint8_t **out, size_t *len)
{
    struct box b = {.ops = BACKUP_OPS, .memory = BACKUP_MEMORY};
    size_t sum = HEAD, n = strlen(passphrase);
    uint8_t key[32], *plain;
    int err;
    if (!cert_name_ok(a->domain) || !cert_name_ok(a->host) || a->n > ARCHIVE_FILES ||
        n < BACKUP_PASSPHRASE_MIN || n > BACKUP_PASSPHRASE_MAX)
        return VI_EINVAL;
    for (unsigned i = 0; i < a->n; i++) {
        if (a->file[i].len > ARCHIVE_MOST - sum)
            return VI_EFULL;
        sum += a->file[i].len;
    }
    plain = malloc(sum);
    if (!plain)
        return VI_ENOMEM;
    memcpy(b.domain, a->domain, sizeof b.domain);
    memcpy(b.host, a->host, sizeof b.host);
    randombytes_buf(b.salt, sizeof b.salt);
    randombytes_buf(b.nonce, sizeof b.nonce);
    err = codec_encode_len(&archive_codec, a, plain, sum, &n);
    if (!err)
        err = backup_key(passphrase, b.salt, b.ops, b.memory, key);
    if (!err)
        err = seal(&b, key, plain, n, out, len);
    sodium_memzero(key, sizeof key);
    sodium_memzero(plain, sum);
    free(plain);
    return err;
}

static int read_head(struct archive *a, struct box *b, const uint8_t *data, size_t len)
{
    int err = decode_as(box, b, data, len);
    memset(a, 0, sizeof *a);
    memcpy(a->domain, b->domain, sizeof a->domain);
    memcpy(a->host, b->host, sizeof a->host);
    return !err && b->len < crypto_secretbox_MACBYTES ? VI_EPROTO : err;
}

int archive_look(struct archive *a, const uint8_t *data, size_t len)
{
    struct box b;
    return read_head(a, &b, data, len);
}

/* The passphrase was right, so this was written by archive_make(), or by somebody who knows it. */
static int read_files(struct archive *a)
{
    struct archive inside;
    if (decode_as(archive, &inside, a->plain, a->plain_len) || strcmp(inside.domain, a->domain) ||
        strcmp(inside.host, a->host))
        return VI_EAUTH;

    a->n = inside.n;
    memcpy(a->file, inside.file, sizeof a->file);
    return 0;
}

int archive_open(struct archive *a, const uint8_t *data, size_t len, const char *passphrase)
{
    struct box b;
    uint8_t key[32];
    int err = read_head(a, &b, data, len);
    if (!err)
        err = backup_key(passphrase, b.salt, b.ops, b.memory, key);
    if (err)
        return err;
    a->plain_len = b.len - crypto_secretbox_MACBYTES;
    a->plain = malloc(a->plain_len + 1);
    if (!a->plain)
        err = VI_ENOMEM;
    else if (crypto_secretbox_open_easy(a->plain, b.bytes, b.len, b.nonce, key))
        err = VI_EAUTH;
    else
        err = read_files(a);
    sodium_memzero(key, sizeof key);
    if (err)
        archive_free(a);
    return err;
}

void archive_free(struct archive *a)
{
    if (a->plain)
        sodium_memzero(a->plain, a->plain_len);
    free(a->plain);
    a->plain = NULL;
    a->n = 0;
}
