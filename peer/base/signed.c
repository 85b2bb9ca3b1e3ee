/* Signs records and checks their signatures. See signed.h. */
#include "peer/base/signed.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/err.h"

static void hash(crypto_sign_state *st, const char *label, uint8_t kind, const uint8_t *body,
                 size_t len)
{
    crypto_sign_init(st);
    crypto_sign_update(st, (const uint8_t *)label, strlen(label) + 1);
    if (kind)
        crypto_sign_update(st, &kind, 1);
    crypto_sign_update(st, body, len);
}

int signed_encode(const struct signed_codec *c, const void *from, const uint8_t sk[64],
                  uint8_t *out, size_t cap)
{
    crypto_sign_state st;
    int len = codec_encode(&c->body, from, out, codec_without(cap, SIGNATURE_SIZE));
    if (len < 0)
        return len;

    hash(&st, c->label, c->kind, out, (size_t)len);
    crypto_sign_final_create(&st, out + len, NULL, sk);
    return len + SIGNATURE_SIZE;
}

int signed_decode(const struct signed_codec *c, void *into, const uint8_t *data, size_t len)
{
    return codec_decode(&c->body, into, data, codec_without(len, SIGNATURE_SIZE));
}

int signed_verify(const char *label, uint8_t kind, const uint8_t *data, size_t len,
                  const uint8_t pk[32])
{
    crypto_sign_state st;
    size_t body = codec_without(len, SIGNATURE_SIZE);
    if (!body)
        return VI_EAUTH;

    hash(&st, label, kind, data, body);
    return crypto_sign_final_verify(&st, data + body, pk) == 0 ? 0 : VI_EAUTH;
}
