/* What load_log.c, tell.c and ask.c share. */
#ifndef PEER_ANSWERS_DETAILS_H
#define PEER_ANSWERS_DETAILS_H

#include "peer/answers/details/wire.h"
#include "peer/answers/internal.h"

const struct load_day *answers_load_day(const struct daemon *d);
/* Encodes the page of this host that begins at that place into out, which has CALL_BODY_MAX
 * bytes. */
int answers_details_own(struct daemon *d, uint32_t place, uint8_t *out);

#endif
