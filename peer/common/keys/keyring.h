/* What this host knows about keys: which authorities are trusted and which succeeded which, which
 * keys are revoked, and who may act for the authority. From this it judges certificates.
 *
 * Pure: the owner loads and stores the statements, and passes the wall clock. There are at most
 * REVOKED_MAX revocations and DELEGATIONS_MAX delegations; further ones are refused. Beyond
 * ROLLOVERS_MAX rollovers the oldest is forgotten.
 *
 * "Kept" below means that this host stored the member's certificate, with the same keys, when the
 * certificate was valid. A kept certificate still counts after its authority was retired, or after
 * the delegate that issued it was revoked, so that a host that was away meanwhile can come back and
 * be renewed. A certificate that isn't kept no longer counts then, because the old key may be
 * stolen. */
#ifndef PEER_KEYRING_H
#define PEER_KEYRING_H

#include "peer/common/keys/identity.h"
#include "peer/common/keys/blocklist.h"
#include "peer/common/keys/trust.h"

#define DELEGATIONS_MAX 256
#define ROLLOVERS_MAX   TRUST_FORMER
/* Revocations by the authority itself have issue numbers from here on, so that a delegate's
 * revocation never replaces one. */
#define REVOKE_ISSUE_AUTHORITY (UINT64_C(1) << 20)

/* A leap of the clock by more than this means that the host was off, or that the clock was set. */
#define KEYRING_LEAP (24 * VI_HOUR)
/* For so long after a leap, kept members count whose certificates have ended within it. */
#define KEYRING_GRACE (30 * 24 * VI_HOUR)

/* What this host's wall clock has shown. The owner stores it. All 0: nothing is known. */
struct keyring_times {
    vi_time seen;               /* most recently, to within CERT_SKEW */
    vi_time latest;             /* the highest ever */
    vi_time off_since, back_at; /* the last leap forward */
};

struct keyring {
    const struct identity *me; /* borrowed */
    struct trust *trust;       /* borrowed */
    struct blocklist revoked;
    struct delegation delegations[DELEGATIONS_MAX];
    unsigned n_delegations;
    struct rollover rollovers[ROLLOVERS_MAX];
    unsigned n_rollovers;
    uint64_t n_taken; /* it grows with each statement that keyring_take() is given */
    struct keyring_times times;
    void *arg;
    /* Gives the kept certificate of a member. False: there is none. */
    bool (*kept)(void *arg, const struct vi_id *peer, struct cert *c);
};

void keyring_init(struct keyring *k, const struct identity *me, struct trust *trust);
void keyring_free(struct keyring *k);

/* For the gossip: is the record genuine, made by a peer that may make it, and is there room for
 * it? */
bool keyring_accept(const struct keyring *k, unsigned kind, const struct vi_id *key,
                    const struct vi_id *origin, uint64_t version, const uint8_t *bytes, size_t len);
/* Is it a genuine rollover to another successor than the one we know? Then two were made at once,
 * or the old key is stolen, and a person must look into it. */
bool keyring_contradicts(const struct keyring *k, const uint8_t *bytes, size_t len);
/* Applies a statement that was accepted or comes from the owner's store, and changes trust and
 * blocklist. Returns 0 if it was new, VI_EEXIST if not, VI_EFULL, VI_ENOMEM or VI_EPROTO. */
int keyring_take(struct keyring *k, unsigned kind, const uint8_t *bytes, size_t len);
/* Call it as time passes. Old authorities become former ones when their overlap with the new one
 * ends. Returns how many did. */
unsigned keyring_tick(struct keyring *k, vi_time wall);

/* Call it as time passes, too. Returns true if k->times has changed. */
bool keyring_saw(struct keyring *k, vi_time wall);
/* Has something that ended at this time missed its renewal because this host was off? */
bool keyring_missed(const struct keyring *k, vi_time end, vi_time wall);

/* ---- judgements: only about members of our own domain ---- */

/* For the mesh: must an otherwise valid certificate be refused? Yes if its key is revoked. Also if
 * its delegate was revoked or has lost the right to issue it, unless the certificate is kept. */
bool keyring_refuses(const struct keyring *k, const struct vi_id *peer, const struct cert *c);
/* For the mesh: may a certificate be accepted although no trusted authority signed it, or it is out
 * of its time? Yes if its keys are kept, and the kept certificate is valid. Also if either one has
 * only missed its renewal, or was made while this host's clock was ahead. */
bool keyring_vouches(const struct keyring *k, const struct vi_id *peer, const struct cert *c,
                     vi_time wall);
/* For the gossip: may the certificate's holder be a member? Ignores the expiry. */
bool keyring_admits(const struct keyring *k, const struct cert *c);

/* Was the peer removed from the domain? k may be NULL, and then nobody was. */
bool keyring_revoked(const struct keyring *k, const struct vi_id *peer);
/* Decodes a certificate. False: it is invalid, or its holder may not be a member. */
bool keyring_reads(const struct keyring *k, const uint8_t *bytes, size_t len, struct cert *c);

/* ---- rights ---- */

/* The newest known delegation to a peer, or NULL. */
const struct delegation *keyring_delegation(const struct keyring *k, const uint8_t ed[CERT_KEY]);
/* The peer's present rights to act for the authority (CERT_ADMIT and so on). */
uint32_t keyring_caps(const struct keyring *k, const uint8_t ed[CERT_KEY], vi_time wall);
/* A bit among a delegation's capabilities: its holder may not change environments, whatever its
 * certificate says. That outlasts the delegation's end. */
#define DELEGATION_NO_ENV 128U
bool keyring_env_withdrawn(const struct keyring *k, const uint8_t ed[CERT_KEY]);
bool keyring_may_change_envs(const struct keyring *k, const struct cert *c);
/* Has the host `operate`? Until a delegation is known, its certificate counts: a new member may get
 * the first host's records before its delegation. */
bool keyring_operates(const struct keyring *k, const struct cert *c, vi_time wall);
/* The same for what it has signed, which outlasts the delegation's end, but not its withdrawal. */
bool keyring_has_operated(const struct keyring *k, const struct cert *c);
/* Our own delegation, if it has the right `cap` now, or NULL. *authority is the authority that gave
 * it. */
const struct cert_delegation *keyring_mine(const struct keyring *k, uint32_t cap, vi_time wall,
                                           struct vi_id *authority);

/* Renews a member's certificate. With `secret`, the newest authority's key, it signs as the
 * authority, and otherwise as its delegate. Returns 0, or an error with a sentence in why. */
int keyring_renew(const struct keyring *k, const uint8_t *secret, const struct cert *old,
                  vi_time wall, vi_time life, struct cert *out, char *why, size_t cap);

#endif
