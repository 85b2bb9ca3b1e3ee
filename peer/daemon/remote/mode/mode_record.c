/* See mode_record.h. */
#include "peer/daemon/remote/mode/mode_record.h"

#include <sodium.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define SIGNATURE crypto_sign_BYTES

/* clang-format off */
static const struct codec record_codec = CODEC(mode_record, MODE_RECORD_MAX - SIGNATURE, F_TUPLE(
    F_LABEL("violin domain mode"),
    F_TEXT(mode_record, domain),
    F_UINT(mode_record, mode, DOMAIN_MODE_AUTO),
    F_UINT(mode_record, version, INT64_MAX),
    F_BYTES(mode_record, signer)));
/* clang-format on */

int mode_record_sign(struct mode_record *r, const uint8_t secret[64], uint8_t out[MODE_RECORD_MAX])
{
    crypto_sign_ed25519_sk_to_pk(r->signer, secret);
    int len = codec_encode(&record_codec, r, out, MODE_RECORD_MAX - SIGNATURE);
    if (len < 0)
        return len;

    crypto_sign_detached(out + len, NULL, out, (unsigned)len, secret);
    return len + (int)SIGNATURE;
}

int mode_record_read(struct mode_record *r, const uint8_t *bytes, size_t len)
{
    size_t body = codec_without(len, SIGNATURE);
    int err = codec_decode(&record_codec, r, bytes, body);
    if (!err && crypto_sign_verify_detached(bytes + body, bytes, body, r->signer))
        return codec_refuse(&record_codec, r, VI_EAUTH);
    return err;
}
