/* Which authorities' keys are trusted. For our own domain these are the authority that admitted us
 * and, around a rollover, its successor and its predecessors. For each domain that we are federated
 * with, they are that domain's.
 *
 * Pure data. The mesh uses `slot` directly as its list (mesh_config.trust, TRUST_MAX entries). A
 * free slot has an empty domain name, which no certificate has, so the list may change at any time
 * without telling the mesh. Times are wall clock. */
#ifndef PEER_TRUST_H
#define PEER_TRUST_H

#include "overlay/overlay.h"

#define TRUST_MAX 128 /* trusted authorities of all domains; one more is VI_EFULL */
/* how many retired authorities of our own domain are remembered; the oldest is forgotten */
#define TRUST_FORMER 16

struct trust {
    char domain[CERT_NAME_MAX + 1];    /* our own domain */
    struct mesh_trust slot[TRUST_MAX]; /* [0] is our domain's newest authority */
    vi_time until[TRUST_MAX];          /* when the trust ends; VI_NEVER: when it is dropped */
    struct mesh_trust former[TRUST_FORMER];
    unsigned n_former;
};

/* Begins with one trusted authority, our own domain's newest. */
void trust_init(struct trust *t, const char *domain, const uint8_t authority[CERT_KEY]);
/* Our domain's newest authority. */
const uint8_t *trust_newest(const struct trust *t);
/* Makes another authority our domain's newest. The previous one stays trusted until `until`.
 * Returns 0 or VI_EFULL. */
int trust_succeed(struct trust *t, const uint8_t authority[CERT_KEY], vi_time until);

/* Trusts an authority until `until`, or changes that time if it is trusted already. Returns 0,
 * VI_EFULL, or VI_EINVAL for a bad domain name. For our own domain, add only what a rollover says.
 * For a foreign authority, the caller must make sure that its domain doesn't have our domain's
 * name. */
int trust_add(struct trust *t, const char *domain, const uint8_t authority[CERT_KEY],
              vi_time until);
/* Stops trusting an authority. One of our own domain becomes a former one. Our domain's newest
 * can't be dropped. */
void trust_drop(struct trust *t, const char *domain, const uint8_t authority[CERT_KEY]);
/* Remembers an authority of our own domain that was retired before this host joined. */
void trust_former(struct trust *t, const uint8_t authority[CERT_KEY]);
/* Stops trusting the authorities whose time ended more than CERT_SKEW ago. Returns how many. */
unsigned trust_expire(struct trust *t, vi_time wall);

/* Is it trusted now? */
bool trust_has(const struct trust *t, const char *domain, const uint8_t authority[CERT_KEY]);
/* Is the certificate valid, and signed by a trusted authority of its domain? Returns 0, VI_EAUTH or
 * VI_EEXPIRED, as cert_verify() does. */
int trust_check(const struct trust *t, const struct cert *c, vi_time wall);
/* The same for our own domain only, former authorities included. */
int trust_check_former(const struct trust *t, const struct cert *c, vi_time wall);
/* The key of the authority of our own domain with this id, or NULL. Former authorities count, too.
 * *trusted (may be NULL) tells whether it is trusted now. */
const uint8_t *trust_own_key(const struct trust *t, const struct vi_id *id, bool *trusted);

#endif
