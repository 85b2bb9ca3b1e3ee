/* The signed record with the mode of a whole domain. Its key is all zeros. Pure. */
#ifndef PEER_REMOTE_MODE_RECORD_H
#define PEER_REMOTE_MODE_RECORD_H

#include <stddef.h>
#include <stdint.h>

#define MODE_RECORD     72 /* its kind */
#define MODE_RECORD_MAX 256

enum domain_mode { DOMAIN_MODE_OWN, DOMAIN_MODE_OBSERVE, DOMAIN_MODE_AUTO };

struct mode_record {
    char domain[64];
    enum domain_mode mode;
    uint64_t version;
    uint8_t signer[32];
};

/* Fills in the signer. Returns the length, or a vi_err. */
int mode_record_sign(struct mode_record *r, const uint8_t secret[64], uint8_t out[MODE_RECORD_MAX]);
/* 0 if it is well formed, and signed by its signer. */
int mode_record_read(struct mode_record *r, const uint8_t *bytes, size_t len);

#endif
