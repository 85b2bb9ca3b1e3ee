/* Encoding and signing of transfers. See transfer.h. */
#include "peer/base/transfer.h"

#include <sodium.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

#define SIG 64
static const char label[] = "violin guest transfer";

static void input(crypto_sign_state *st, const uint8_t *body, size_t len)
{
    crypto_sign_init(st);
    crypto_sign_update(st, (const uint8_t *)label, sizeof label);
    crypto_sign_update(st, body, len);
}

/* clang-format off */
static const struct codec body_codec = CODEC(transfer, TRANSFER_MAX - SIG, F_TUPLE(
    F_VERSION(1),
    F_BYTES(transfer, handover),
    F_BYTES(transfer, guest),
    F_BYTES(transfer, env),
    F_BYTES(transfer, from),
    F_BYTES(transfer, to),
    F_ANY(transfer, epoch),
    F_BIN(transfer, macs, n_macs)));
/* clang-format on */

int transfer_sign(const struct transfer *t, const uint8_t sk[64], uint8_t *out, size_t cap)
{
    crypto_sign_state st;
    int len = codec_encode(&body_codec, t, out, codec_without(cap, SIG));
    if (len < 0)
        return len;

    input(&st, out, (size_t)len);
    crypto_sign_final_create(&st, out + len, NULL, sk);
    return len + SIG;
}

int transfer_decode(struct transfer *t, const uint8_t *data, size_t len)
{
    return codec_decode(&body_codec, t, data, codec_without(len, SIG));
}

int transfer_verify(const uint8_t *data, size_t len, const uint8_t pk[32])
{
    crypto_sign_state st;
    if (len <= SIG)
        return VI_EAUTH;
    input(&st, data, len - SIG);
    return crypto_sign_final_verify(&st, data + len - SIG, pk) == 0 ? 0 : VI_EAUTH;
}
