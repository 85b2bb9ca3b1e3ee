/* Other domains: which ones this domain trusts, which of their hosts take part in an environment
 * with us, and which member represents us to them. README.md has what is said between domains. */
#ifndef PEER_FEDERATION_FEDERATION_H
#define PEER_FEDERATION_FEDERATION_H

#include "peer/daemon/federation/record.h"
#include "peer/daemon/handover/handover.h"

/* How long a host of another domain is remembered that doesn't repeat its presence. */
#define FEDERATION_FORGET (35 * VI_MIN)

/* What the running guests of one domain use in another. */
struct federation_use {
    bool is_known;
    uint32_t guests, memory_mib, cpu_pct;
};

/* Its guests here, and ours there. envmove/lending.c finds that out. */
struct federation_lending {
    struct federation_use here, there;
    struct federation_limits limits_there; /* known with `there` */
};

/* A domain that this domain trusts. Whether it trusts us, too, shows only when something is heard
 * of it. */
struct federation_domain {
    bool used;
    struct federation_trust trust;
    struct federation_view view; /* version 0: nothing is known of it */
    vi_time heard;               /* when its latest summary came; 0: never */
    struct federation_lending lending;
    bool viewed; /* a view came since this process started */
    /* Where the host names in trust.with.seed led last; family 0: nowhere, or it has digits. */
    struct mesh_addr named[FEDERATION_SEEDS];
};

/* ---- domains ---- */

/* The domain of that name, or NULL if this domain doesn't trust it (any more). */
struct federation_domain *federation_find(struct daemon *d, const char *domain);
struct federation_domain *federation_find_key(struct daemon *d, const struct vi_id *key);
bool federation_knows(struct daemon *d, const char *domain);
/* Returns 0, or a vi_err with why. */
int federation_unfederate(struct daemon *d, const char *domain, char *why, size_t cap);
/* May this domain's guests go there even if they can't return? */
bool federation_is_one_way(struct daemon *d, const char *domain);
/* Does this domain trust any other? */
bool federation_any(const struct daemon *d);
/* The i-th place of the table, up to FEDERATION_DOMAINS; see `used`. */
const struct federation_domain *federation_domain_at(const struct daemon *d, unsigned i);
/* Why the other domain would not take an environment that needs kb of memory and pct of a CPU, as
 * far as is known here; NULL: nothing speaks against it. The text may be in out. */
const char *federation_refuses_env(struct daemon *d, const struct env *e, const char *domain,
                                   uint64_t kb, double pct, char *out, size_t cap);

/* ---- what hosts of other domains may do ---- */

/* Members of our own domain may do all of this, unless they were revoked. */

/* Must there be no session with this peer? As mesh_config.refuse. */
bool federation_refuses(void *arg, const struct vi_id *peer, const struct cert *c);
/* As net_foreign.sender. */
unsigned federation_sender(struct daemon *d, const struct vi_id *peer, const struct cert *c,
                           unsigned asked);
/* Was this host of another domain revoked? */
bool federation_gone(const struct daemon *d, const struct vi_id *peer);
/* May this host relay for this peer? */
bool federation_has_ways(struct daemon *d, const struct vi_id *peer);

/* ---- hosts of other domains that take part in an environment with us ---- */

/* "host.domain", valid until the next call, or NULL if no such host is known. */
const char *federation_name(const struct daemon *d, const struct vi_id *peer);
bool federation_key_of(const struct daemon *d, const struct vi_id *peer, uint8_t pk[32]);
/* Tells the mesh the host's key and address. */
bool federation_introduce(struct daemon *d, const struct vi_id *peer);
/* Writes those that take part in e to out, at most `most`, and returns how many. */
unsigned federation_participants(struct daemon *d, const struct env *e, struct vi_id *out,
                                 unsigned most);

/* ---- records ---- */

/* Judges a record of this folder that arrives by the domain's gossip. */
bool federation_accepts(struct daemon *d, const struct gossip_record *in);
/* Acts on a record that was accepted. */
void federation_record(struct daemon *d, unsigned kind, const struct vi_id *key);
/* Is this a valid definition of another domain's environment that may be here? Then c is the
 * signer's certificate. */
bool federation_definition(struct daemon *d, const struct env_definition *e, struct cert *c);
/* Is there room for one more environment of that domain? A definition that g has already has its
 * room. */
bool federation_room_definition(struct daemon *d, const struct gossip *g,
                                const struct env_definition *e);
/* The limit that keeps further environments of that domain out, as a phrase, or NULL. */
const char *federation_env_limit_met(void *daemon, const struct vi_id *domain);

/* ---- the member that represents this domain ---- */

/* Who that is, as far as known; else NULL. */
const struct vi_id *federation_representative(struct daemon *d);
/* Does this host represent the domain? */
bool federation_represents(const struct daemon *d);
/* Does this member say that it represents the domain? */
bool federation_is_representative(const struct gossip_member *m);
/* What this host says of itself for the choice of the representative. */
void federation_meta(const struct daemon *d, uint8_t out[REPRESENTATIVE_META]);
/* An environment's definition has changed, which other domains shall hear soon. */
void federation_env_changed(struct daemon *d, const struct env *e);
/* This host may have begun or ceased to take part in environments. */
void federation_presence_changed(struct daemon *d);
/* A member was added, lost or changed, so the choice is made again. */
void federation_member_changed(struct daemon *d);
/* CALL_DECLARE: a member says that it represents the domain. false: it is no member. */
bool federation_declared(struct daemon *d, const struct vi_id *from);
/* CALL_REDIRECT: another domain's host tells who represents that domain. */
void federation_redirected(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                           size_t len);
/* A message of another representative's gossip. */
void federation_message(struct daemon *d, const struct vi_id *from, const uint8_t *data,
                        size_t len);
/* Tells the other representatives this host's new address or certificate, as net_gossip_self(). */
void federation_self(struct daemon *d, const struct gossip_event *ev);

/* ---- the control socket ---- */

void federation_do_domains(struct daemon *d, struct rpc_call *call);
void federation_do_federation_card(struct daemon *d, struct rpc_call *call);
void federation_do_federate(struct daemon *d, struct rpc_call *call);
void federation_do_env_allow(struct daemon *d, struct rpc_call *call);

/* ---- for peer/daemon/peer.c: opening, the turn, closing ---- */

int federation_open(struct daemon *d, char *why, size_t cap);
/* Reads what the store has, and gives it to the gossip. */
void federation_load(struct daemon *d);
void federation_turn(struct daemon *d, vi_time now);
vi_time federation_deadline(const struct daemon *d);
/* Says good-bye to the other domains' representatives. */
void federation_leave(struct daemon *d);
void federation_close(struct daemon *d);

#endif
