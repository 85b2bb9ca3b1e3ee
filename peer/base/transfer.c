/* Encoding and signing of transfers. See transfer.h. */
#include "peer/base/transfer.h"

#include "peer/base/signed.h"

static const char label[] = "violin guest transfer";

/* clang-format off */
static const struct signed_codec transfer_signed = {label, 0,
    CODEC(transfer, TRANSFER_MAX - SIGNATURE_SIZE, F_TUPLE(
        F_VERSION(1),
        F_BYTES(transfer, handover),
        F_BYTES(transfer, guest),
        F_BYTES(transfer, env),
        F_BYTES(transfer, from),
        F_BYTES(transfer, to),
        F_ANY(transfer, epoch),
        F_BIN(transfer, macs, n_macs)))};
/* clang-format on */

int transfer_sign(const struct transfer *t, const uint8_t sk[64], uint8_t *out, size_t cap)
{
    return encode_signed(transfer, t, sk, out, cap);
}

int transfer_decode(struct transfer *t, const uint8_t *data, size_t len)
{
    return decode_signed(transfer, t, data, len);
}

int transfer_verify(const uint8_t *data, size_t len, const uint8_t pk[32])
{
    return signed_verify(label, 0, data, len, pk);
}
