/* 128-bit identifiers. See id.h. */
#include "peer/base/id.h"

#include <pthread.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/err.h"

bool vi_id_equal(const struct vi_id *a, const struct vi_id *b)
{
    return memcmp(a->b, b->b, VI_ID_SIZE) == 0;
}

int vi_id_compare(const struct vi_id *a, const struct vi_id *b)
{
    return memcmp(a->b, b->b, VI_ID_SIZE);
}

bool vi_id_is_zero(const struct vi_id *a)
{
    return vi_id_equal(a, &(struct vi_id){0});
}

char *vi_id_format(const struct vi_id *id, char out[VI_ID_TEXT])
{
    return sodium_bin2hex(out, VI_ID_TEXT, id->b, VI_ID_SIZE);
}

char *vi_uuid_format(const struct vi_id *id, char out[VI_UUID_TEXT])
{
    const char *hex = ID_TEXT_OF(id);
    snprintf(out, VI_UUID_TEXT, "%.8s-%.4s-%.4s-%.4s-%.12s", hex, hex + 8, hex + 12, hex + 16,
             hex + 20);
    return out;
}

int vi_id_parse(struct vi_id *id, const char *text)
{
    size_t len = strnlen(text, 3 * VI_ID_SIZE), n;
    struct vi_id v;

    /* libsodium would also skip dashes at the ends. */
    if (!len || text[len] || text[0] == '-' || text[len - 1] == '-' || strstr(text, "--") ||
        sodium_hex2bin(v.b, sizeof v.b, text, len, "-", &n, NULL) || n != sizeof v.b)
        return VI_EINVAL;
    *id = v;
    return VI_OK;
}

static void hash_part(crypto_generichash_state *st, const void *p, size_t len)
{
    uint8_t n[8];
    put_le(n, sizeof n, len);
    crypto_generichash_update(st, n, sizeof n);
    if (len)
        crypto_generichash_update(st, p, len);
}

void vi_id_hash(struct vi_id *id, const char *label, const void *a, size_t alen, const void *b,
                size_t blen)
{
    crypto_generichash_state st;
    crypto_generichash_init(&st, NULL, 0, VI_ID_SIZE);
    hash_part(&st, label, strlen(label));
    hash_part(&st, a, alen);
    hash_part(&st, b, blen);
    crypto_generichash_final(&st, id->b, VI_ID_SIZE);
}

static uint8_t hash_key[crypto_shorthash_KEYBYTES];

static void make_hash_key(void)
{
    crypto_shorthash_keygen(hash_key);
}

uint64_t vi_bucket(const void *key, size_t len)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT; /* the data path's thread calls this, too */
    uint8_t out[crypto_shorthash_BYTES];
    uint64_t v;
    pthread_once(&once, make_hash_key);
    crypto_shorthash(out, key, len, hash_key);
    memcpy(&v, out, sizeof v);
    return v;
}

uint64_t vi_id_bucket(const struct vi_id *id)
{
    return vi_bucket(id->b, VI_ID_SIZE);
}
