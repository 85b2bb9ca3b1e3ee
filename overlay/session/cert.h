/* Certificates: what a domain's authority says about a host.
 *
 * The authority issues a certificate itself, or a delegate does: a host that holds a delegation.
 * That is a short statement signed by the authority ("this key may issue certificates until then"),
 * and every certificate that the delegate issues contains it. So a chain has at most two links, and
 * a fixed maximum size. A delegate can give no right except `env`, and only if its delegation has
 * it. A certificate expires no later than its delegation.
 *
 * A delegate that may only renew can't make new members. Therefore a certificate that it renewed
 * contains its root: what is needed to check the certificate with which the host was admitted, by
 * the authority or by a delegate that may admit. It is valid as long as both delegations, and has
 * no right that its root didn't have.
 *
 * Encoding: a msgpack array, then the 64 bytes of the Ed25519 signature over a label and the
 * array. */
#ifndef OVERLAY_CERT_H
#define OVERLAY_CERT_H

#include "peer/base/clock.h"
#include "peer/base/id.h"

#define CERT_VERSION 1
/* most bytes of a certificate; usually 170 to 350, and 530 with a root */
#define CERT_MAX       576
#define CERT_NAME_MAX  63  /* for names of domains and hosts: letters, digits, '-', '.', '_' */
#define CERT_DELEG_MAX 160 /* most bytes of a delegation */
#define CERT_KEY       32
#define CERT_SIG       64
#define CERT_SKEW      VI_HOUR /* how far two clocks may differ at a handshake */

enum cert_cap {
    CERT_ADMIT = 1,     /* admits hosts */
    CERT_RENEW = 2,     /* renews certificates of members */
    CERT_REVOKE = 4,    /* revokes certificates */
    CERT_ENV = 8,       /* creates environments */
    CERT_FEDERATE = 16, /* represents the domain to other domains */
    CERT_OPERATE = 32   /* changes something on other hosts; all of the others together imply it */
};
#define CERT_CAPS_ALL   31U /* of the authority's power */
#define CERT_CAPS_KNOWN (CERT_CAPS_ALL | CERT_OPERATE)

struct cert_delegation {
    uint8_t issuer[CERT_KEY];      /* Ed25519 public key of the delegate */
    vi_time not_before, not_after; /* wall clock, µs since 1970 */
    uint32_t caps;
    uint8_t sig[CERT_SIG]; /* the authority's signature */
};

/* The certificate that a renewed one is based on: only the fields that differ. */
struct cert_root {
    vi_time not_before, not_after;
    uint32_t caps;
    bool delegated;
    struct cert_delegation by;
    uint8_t sig[CERT_SIG];
};

struct cert {
    char domain[CERT_NAME_MAX + 1];
    char host[CERT_NAME_MAX + 1];
    struct vi_id authority;        /* cert_authority_id() of the authority's key */
    uint8_t ed[CERT_KEY];          /* the host's Ed25519 public key */
    uint8_t x[CERT_KEY];           /* its X25519 public key */
    vi_time not_before, not_after; /* wall clock, µs since 1970 */
    uint32_t caps;
    bool delegated; /* a delegate issued it: `by` is set, and is part of what is signed */
    struct cert_delegation by;
    /* a delegate that may only renew issued it: `root` is set, and is part of what is signed */
    bool renewed;
    struct cert_root root;
    uint8_t sig[CERT_SIG]; /* the issuer's signature */
};

/* Is this a valid name? It has 1 to CERT_NAME_MAX letters, digits, '-', '.' or '_'. */
bool cert_name_ok(const char *name);
void cert_authority_id(struct vi_id *id, const uint8_t authority[CERT_KEY]);
/* Computes a peer's id: vi_id_hash("violin peer", Ed25519 key). */
void cert_peer_id(struct vi_id *id, const uint8_t ed[CERT_KEY]);

/* Signs `c` with the authority's Ed25519 secret key (64 bytes, in libsodium's form). The caller
 * fills in all fields except authority, delegated, by, renewed, root and sig. Returns 0 or
 * VI_EINVAL. */
int cert_issue(struct cert *c, const uint8_t authority_secret[64]);
/* Makes the authority's permission for the holder of `issuer` to issue certificates of `domain`. */
int cert_delegate(struct cert_delegation *d, const char *domain, const uint8_t issuer[CERT_KEY],
                  vi_time not_before, vi_time not_after, uint32_t caps,
                  const uint8_t authority_secret[64]);
/* Signs `c` as a delegate of the authority. c->authority must be set. Shortens not_after to the
 * delegation's, and removes rights that a delegate can't give. Returns 0 or VI_EINVAL. */
int cert_issue_as_delegate(struct cert *c, const struct cert_delegation *d,
                           const uint8_t issuer_secret[64]);

/* Renews `old`, which the caller has verified, as a delegate with CERT_RENEW. `c` gets old's names,
 * keys and rights. Its own not_before and not_after are shortened to what the delegations allow.
 *
 * The delegate issues a normal certificate if it also has CERT_ADMIT, and either can give all of
 * old's rights or `old` is from another authority. Otherwise `c` contains old's root. Returns 0,
 * VI_EINVAL if the delegation doesn't allow it, or VI_EFULL if the names are too long for a root
 * beside them. */
int cert_renew_as_delegate(struct cert *c, const struct cert *old, const struct vi_id *authority,
                           const struct cert_delegation *d, const uint8_t issuer_secret[64]);

/* Returns 0 and sets *len, or returns VI_EFULL or VI_EINVAL. */
int cert_encode(const struct cert *c, uint8_t *out, size_t cap, size_t *len);
/* Returns 0, VI_EPROTO or VI_EVERSION. This doesn't check whether the certificate is authentic. */
int cert_decode(struct cert *c, const uint8_t *data, size_t len);
int cert_delegation_encode(const struct cert_delegation *d, uint8_t *out, size_t cap, size_t *len);
int cert_delegation_decode(struct cert_delegation *d, const uint8_t *data, size_t len);

/* Returns 0 or an error. VI_EAUTH: another authority's, or changed, or issued by a delegate that
 * gave more than it may. VI_EEXPIRED: outside its own validity, or the delegation's, by more than
 * CERT_SKEW. */
int cert_verify(const struct cert *c, const uint8_t authority[CERT_KEY], vi_time wall);
int cert_delegation_verify(const struct cert_delegation *d, const char *domain,
                           const uint8_t authority[CERT_KEY], vi_time wall);
/* Checks only its dates. Returns 0 or VI_EEXPIRED. */
int cert_delegation_in_time(const struct cert_delegation *d, vi_time wall);

#endif
