/* Records that a host signs: a body as a table of codec.h describes it, and then the Ed25519ph
 * signature of a label and the body. The label keeps a signature from passing for one of another
 * purpose. */
#ifndef PEER_BASE_SIGNED_H
#define PEER_BASE_SIGNED_H

#include "peer/base/codec.h"

#define SIGNATURE_SIZE 64

struct signed_codec {
    const char *label;
    uint8_t kind; /* is signed behind the label, unless it is 0 */
    struct codec body;
};

/* Returns the length with the signature, or a vi_err. sk is a secret key as libsodium has it. */
int signed_encode(const struct signed_codec *c, const void *from, const uint8_t sk[64],
                  uint8_t *out, size_t cap);
/* As codec_decode(). It doesn't check the signature. */
int signed_decode(const struct signed_codec *c, void *into, const uint8_t *data, size_t len);
/* Has the key pk signed the record? Returns 0 or VI_EAUTH. */
int signed_verify(const char *label, uint8_t kind, const uint8_t *data, size_t len,
                  const uint8_t pk[32]);

/* As encode_as() and decode_as(), for a `struct T` whose header declares T_signed. */
#define encode_signed(T, from, sk, out, cap)                                                       \
    signed_encode(&T##_signed, (const struct T *){from}, sk, out, cap)
#define decode_signed(T, into, data, len) signed_decode(&T##_signed, (struct T *){into}, data, len)

#endif
