/* Keys over time: who joins the domain, whose certificate is renewed, whose key is revoked, and who
 * may do these things in the authority's place. README.md has the statements that travel. */
#ifndef PEER_AUTHORITY_AUTHORITY_H
#define PEER_AUTHORITY_AUTHORITY_H

#include "peer/common/keys/keys.h"
#include "peer/daemon/net/net.h"

/* What the folders above must do. */
struct authority_hooks {
    /* This peer was revoked: end what there is with it. */
    void (*turned_out)(struct daemon *d, const struct vi_id *peer);
    /* A host that joins now would not believe records that a revoked host signed, or that this host
     * signed under an older authority. Sign them again with this host's present certificate. all:
     * also those that other hosts signed under an older authority. */
    void (*sign_again)(struct daemon *d, bool all);
};

/* ---- hosts that join ---- */

/* The secret of an invitation's token. false: this host gave out no such token. */
bool authority_psk(void *arg, const struct vi_id *token, uint8_t psk[32]);
/* Answers a host that wants to join, as net_hooks.admission. */
size_t authority_admission(struct daemon *d, const struct mesh_effect *fx, uint8_t out[JOIN_MAX],
                           char admitted[CERT_NAME_MAX + 1]);

/* ---- what other peers say and ask ---- */

/* Judges a statement about keys that arrives by gossip. */
bool authority_accept(struct daemon *d, const struct gossip_record *in);
/* Acts on a statement that the gossip has accepted. Ignores other kinds of records. */
void authority_record(struct daemon *d, unsigned kind, const struct vi_id *key);
/* CALL_REVOKED: another peer tells of a revocation, usually this host's own. */
void authority_told(struct daemon *d, const uint8_t *body, size_t len);
/* CALL_RENEW: renews the certificate in body. Returns the length of the new one, or a vi_err. */
int authority_renew_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                           size_t len, uint8_t *out);

/* ---- answers to people ---- */

/* The fields capabilities, issued_by and cert_until of a member, as far as it has them. */
void authority_write_member(struct daemon *d, struct vi_writer *w, const struct gossip_member *m);
/* When this host's certificate is due for renewal, by the wall clock. */
vi_time authority_renew_at(const struct daemon *d);
void authority_do_cert(struct daemon *d, struct rpc_call *call);
void authority_do_cert_renew(struct daemon *d, struct rpc_call *call);
void authority_do_revocations(struct daemon *d, struct rpc_call *call);
void authority_do_delegate(struct daemon *d, struct rpc_call *call);
void authority_do_rollover(struct daemon *d, struct rpc_call *call);
void authority_do_retire(struct daemon *d, struct rpc_call *call);
void authority_do_invite(struct daemon *d, struct rpc_call *call);

/* ---- for peer/daemon/peer.c and peer/daemon/wiring.c: opening, the turn, closing ---- */

struct authority *authority_new(const struct authority_hooks *hooks);
int authority_open_invites(struct daemon *d);
/* The configuration has changed. */
void authority_configure(struct daemon *d);
/* Reads the store's statements, and from them whom this host trusts. */
int authority_open(struct daemon *d, char *why, size_t cap);
/* Gives the store's statements to the gossip. */
void authority_load(struct daemon *d);
void authority_turn(struct daemon *d, vi_time now);
void authority_free(struct daemon *d);

/* issue.c. who: a member's name, or the beginning of its id. */
bool authority_find_host(struct daemon *d, const char *who, struct vi_id *peer);
/* Returns 0, or a vi_err with why. */
int authority_revoke(struct daemon *d, const char *who, const char *text, struct vi_id *peer,
                     char *why, size_t cap);

#endif
