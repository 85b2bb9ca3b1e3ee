/* What the files that encode environments' records share. */
#ifndef PEER_ENVDEF_INTERNAL_H
#define PEER_ENVDEF_INTERNAL_H

#include "peer/base/codec.h"

#define ENV_SIG      64 /* bytes of an Ed25519 signature */
#define ENV_BODY_MAX (ENV_RECORD_MAX - ENV_SIG)

/* Encodes a record's body, and appends the signature. Returns the whole length, or an error. */
int env_encode_signed(const struct codec *c, const void *record, const uint8_t sk[64], uint8_t *out,
                      size_t cap);

#endif
