/* What the files that encode environments' records share. */
#ifndef PEER_ENVDEF_INTERNAL_H
#define PEER_ENVDEF_INTERNAL_H

#include "peer/base/wire.h"

#define ENV_SIG 64 /* bytes of an Ed25519 signature */

/* Signs what was written and appends the signature. Returns the record's whole length, or
 * VI_EFULL. */
int env_sign_body(struct vi_writer *w, const uint8_t sk[64]);
/* Begins to read a record whose body has so many fields, and reads the first, which is the format.
 * Returns 0, VI_EPROTO or VI_EVERSION. */
int env_read_body(struct vi_reader *r, const uint8_t *data, size_t len, uint32_t fields);

#endif
