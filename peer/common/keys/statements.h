/* Signed statements about keys, which the gossip's record store carries:
 *   revocation   "this key is no longer a member"; by the authority, or a delegate that may revoke
 *   delegation   "this key may do that for the authority until then"; by the authority
 *   rollover     "our next authority is that key"; by both authorities. Later also "the old one is
 *                retired"; by the new one
 *
 * This only encodes and checks them. On the wire a statement is a msgpack array, followed by an
 * Ed25519 signature of 64 bytes over a label and the array. A rollover has two signatures, and a
 * third one when the old authority is retired. */
#ifndef PEER_STATEMENTS_H
#define PEER_STATEMENTS_H

#include "overlay/overlay.h"

/* Kinds of records in the gossip's store. */
#define KEY_RECORD_REVOCATION 16
#define KEY_RECORD_DELEGATION 17
#define KEY_RECORD_ROLLOVER   18

#define STATEMENT_MAX  640 /* size of any statement in bytes */
#define REVOKE_WHY_MAX 120 /* length of a revocation's reason in bytes */

/* The id under which the record store keeps a statement about this key, which is also the record's
 * origin. It isn't the peer's id, because everything that a revoked peer has published is dropped,
 * but the statements about it must stay. kind is KEY_RECORD_…. */
void statement_key(struct vi_id *out, unsigned kind, const uint8_t ed[CERT_KEY]);

/* ---- revocation ---- */

struct revocation {
    char domain[CERT_NAME_MAX + 1];
    uint8_t key[CERT_KEY];        /* the revoked Ed25519 key of a host */
    char host[CERT_NAME_MAX + 1]; /* the host's name; "": unknown */
    char why[REVOKE_WHY_MAX + 1];
    vi_time at; /* wall */
    /* The record's version. It is 1, and increases when somebody else signs the revocation
     * again. */
    uint64_t issue;
    struct vi_id authority; /* the authority that signed, or whose delegate did */
    bool delegated;
    struct cert_delegation by;
    uint8_t sig[CERT_SIG];
};

/* Signs r, in which everything is set except authority, delegated, by and sig. by is NULL if
 * `secret` is the authority's key. Otherwise it is the authority's delegation, with CERT_REVOKE, to
 * the owner of `secret`. Returns 0 or VI_EINVAL. */
int revocation_sign(struct revocation *r, const struct vi_id *authority,
                    const struct cert_delegation *by, const uint8_t secret[64]);
int revocation_encode(const struct revocation *r, uint8_t *out, size_t cap, size_t *len);
int revocation_decode(struct revocation *r, const uint8_t *data,
                      size_t len); /* 0, VI_EPROTO, VI_EVERSION */
/* Returns 0 or VI_EAUTH. A delegate's revocation is valid if the delegation was valid at r->at, and
 * stays valid after the delegation has ended. */
int revocation_verify(const struct revocation *r, const uint8_t authority[CERT_KEY]);

/* ---- delegation ---- */

/* A cert_delegation with what is needed to check it. Its not_before is the record's version. */
struct delegation {
    char domain[CERT_NAME_MAX + 1];
    struct vi_id authority;
    struct cert_delegation d; /* caps is 0 if all rights were taken back */
    bool is_verified;         /* only in a keyring, which has checked its signature */
};
int delegation_encode(const struct delegation *d, uint8_t *out, size_t cap, size_t *len);
int delegation_decode(struct delegation *d, const uint8_t *data, size_t len);
/* Returns 0, VI_EAUTH, or VI_EEXPIRED if it isn't valid at the time `wall`. */
int delegation_verify(const struct delegation *d, const uint8_t authority[CERT_KEY], vi_time wall);

/* Rights as text: "admit,renew" is CERT_ADMIT | CERT_RENEW, and "none" is 0. */
int caps_parse(uint32_t *caps, const char *text); /* VI_EINVAL */
#define CAPS_TEXT 48
char *caps_format(uint32_t caps, char out[CAPS_TEXT]);
#define CAPS_TEXT_OF(caps) caps_format(caps, (char[CAPS_TEXT]){""})
#define CAPS_NAMES         6
extern const char *const caps_names[CAPS_NAMES]; /* of the bits, from the lowest */
bool caps_operate(uint32_t caps);

/* ---- rollover ---- */

struct rollover {
    char domain[CERT_NAME_MAX + 1];
    uint8_t before[CERT_KEY], after[CERT_KEY]; /* authorities */
    /* Wall clock. at: when the rollover was made. until: when `before` stops being trusted. */
    vi_time at, until;
    /* when `before` was retired, wall clock; 0: not yet */
    vi_time retired;
    uint8_t sig_before[CERT_SIG], sig_after[CERT_SIG], sig_retired[CERT_SIG];
};
/* Signs everything except `retired`, with both authorities' secret keys. */
int rollover_sign(struct rollover *r, const uint8_t before_secret[64],
                  const uint8_t after_secret[64]);
/* Sets and signs `retired`: the old authority is retired. */
int rollover_retire(struct rollover *r, vi_time at, const uint8_t after_secret[64]);
int rollover_encode(const struct rollover *r, uint8_t *out, size_t cap, size_t *len);
int rollover_decode(struct rollover *r, const uint8_t *data, size_t len);
int rollover_verify(const struct rollover *r); /* 0 or VI_EAUTH */
/* The record's version: 1, and 2 when the old authority is retired. */
uint64_t rollover_version(const struct rollover *r);

#endif
