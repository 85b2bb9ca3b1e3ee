/* A host's note as a record of the gossip: [note, name, certificate], and the host's signature.
 * Name and certificate are empty unless the host sleeps. A sleeper's record needs them, because the
 * gossip forgets a member one day after it has left. Pure, and trusts no input. */
#ifndef PEER_SLEEP_RECORD_H
#define PEER_SLEEP_RECORD_H

#include "gossip/gossip.h"
#include "overlay/overlay.h"
#include "policy/policy.h"

#define SLEEP_RECORD_NOTE 64 /* its kind; key and origin are the host's id */

struct sleep_record {
    struct sleep_note note;
    char name[CERT_NAME_MAX + 1];
    const uint8_t *cert; /* after decoding, it points into the record's bytes */
    size_t cert_len;
};

/* Returns the length, or VI_EFULL. */
int sleep_record_sign(const struct sleep_record *r, const uint8_t secret[64],
                      uint8_t out[GOSSIP_RECORD_MAX]);
/* Doesn't look at the signature. Returns 0 or VI_EPROTO. */
int sleep_record_decode(struct sleep_record *r, const uint8_t *bytes, size_t len);
bool sleep_record_verify(const uint8_t *bytes, size_t len, const uint8_t key[CERT_KEY]);

#endif
