/* The other peers: encrypted sessions with them, who is a member, questions and answers, and bulk
 * streams. What arrives goes to other folders through struct net_hooks. */
#ifndef PEER_NET_NET_H
#define PEER_NET_NET_H

#include "peer/daemon/core/rpc_fields.h"
#include "overlay/overlay.h"
#include "gossip/gossip.h"
#include "peer/daemon/core/daemon.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/net/doubts.h"
#include "peer/daemon/net/dial.h"
#include "peer/daemon/net/gather.h"
#include "peer/daemon/net/mesh_io.h"
#include "peer/daemon/net/names.h"
#include "peer/daemon/net/roll.h"
#include "peer/daemon/net/senders.h"

/* Hosts of other domains. net/ stands below federation/, which knows them, and so asks it here. */
struct net_foreign {
    /* Records of mortal_kind are forgotten if nobody repeats them for mortal_life. */
    uint8_t mortal_kind;
    vi_time mortal_life;
    /* What is this host of another domain? A mask of enum sender, of which only `asked` counts. */
    unsigned (*sender)(struct daemon *d, const struct vi_id *peer, const struct cert *c,
                       unsigned asked);
    /* Is this domain federated with any other? */
    bool (*any)(const struct daemon *d);
    /* "host.domain", or NULL if no host of another domain is known by that id. */
    const char *(*name)(const struct daemon *d, const struct vi_id *peer);
    bool (*key_of)(const struct daemon *d, const struct vi_id *peer, uint8_t pk[32]);
    /* Has its domain revoked it? */
    bool (*is_revoked)(const struct daemon *d, const struct vi_id *peer);
    /* Tells the mesh the host's key and address. */
    bool (*introduce)(struct daemon *d, const struct vi_id *peer);
    /* May this host relay for it? */
    bool (*has_ways)(struct daemon *d, const struct vi_id *peer);
    /* What this host says of itself for the choice of the domain's representative. */
    void (*own_word)(const struct daemon *d, uint8_t out[REPRESENTATIVE_META]);
    /* This host's address or certificate is new: tells the representatives' gossip, too. */
    void (*own_word_changed)(struct daemon *d, const struct gossip_event *ev);
};

/* What net/ asks of the folders above it, and tells them. The cores call the functions that take a
 * `void *d` directly; it is the struct daemon. */
struct net_hooks {
    /* A message on another channel than the gossip's and the questions'. */
    void (*message)(struct daemon *d, const struct vi_id *from, unsigned channel,
                    const uint8_t *data, size_t len);
    /* Answers a question, as call_hooks.answer. */
    int (*question)(void *d, const struct vi_id *from, unsigned method, const uint8_t *body,
                    size_t len, uint8_t *out);

    /* Does this host wait for such a bulk stream? */
    bool (*expects)(struct daemon *d, const struct vi_id *from, const uint8_t *purpose, size_t len);
    /* The descriptor that an arriving stream is written to, as bulk_listen() wants it. */
    int (*stream)(void *d, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                  bulk_done **done, void **done_arg);

    /* mesh_config.refuse and .lookup_psk. */
    bool (*refuses)(void *d, const struct vi_id *peer, const struct cert *c);
    bool (*psk)(void *d, const struct vi_id *token, uint8_t psk[32]);
    /* Answers a host that wants to join. Returns the answer's length; 0: there is no answer.
     * admitted gets the host's name if it was admitted just now, else "". */
    size_t (*admission)(struct daemon *d, const struct mesh_effect *fx, uint8_t out[JOIN_MAX],
                        char admitted[CERT_NAME_MAX + 1]);
    /* A session's keys for the data path, and a data packet that came through a relay. */
    void (*keys)(void *d, const struct mesh_keys *keys);
    void (*relayed)(void *d, const uint8_t *data, size_t len);

    /* Judges a record that arrives by gossip, as gossip_config.accept. */
    bool (*accept)(void *d, uint8_t kind, const struct vi_id *key, const struct vi_id *origin,
                   uint64_t version, const uint8_t *bytes, size_t len);
    uint64_t (*spent)(void *d, uint8_t kind, const uint8_t *bytes, size_t len); /* as there */
    /* A record is new or has a newer version. */
    void (*record)(struct daemon *d, unsigned kind, const struct vi_id *key);
    /* A member's state changed. */
    void (*member)(struct daemon *d, const struct gossip_effect *fx);
    /* Has the member said that it sleeps? Then its silence is no alarm. */
    bool (*sleeps)(const struct daemon *d, const struct vi_id *peer);
    struct net_foreign foreign;
};

/* ---- messages and records ---- */

/* Sends a control message to a member. Tells the mesh the member's key and address first, if it
 * doesn't know them. */
int net_send(struct daemon *d, const struct vi_id *to, unsigned channel, const void *data,
             size_t len);
/* Gives a signed record to the gossip, which brings it to all members. */
int net_gossip_record(struct daemon *d, unsigned kind, const struct vi_id *key,
                      const struct vi_id *origin, uint64_t version, const uint8_t *bytes,
                      size_t len);
/* Sets this host's load summary, which travels with the gossip. */
void net_gossip_summary(struct daemon *d, const uint8_t *bytes, size_t len);
/* Asks a member for its latest summary. */
void net_gossip_refresh(struct daemon *d, const struct vi_id *peer);

/* ---- members ---- */

/* A member's name, or the beginning of its id if it has none. The text is valid until the next
 * call. */
const char *net_member_name(struct daemon *d, const struct vi_id *peer);
/* Finds a living member, possibly this host, by its name or whole id. Returns 0, VI_ENOTFOUND,
 * or VI_EEXIST if two have that name. On an error it has also answered the call, unless that is
 * NULL. */
int net_member_by_name(struct daemon *d, struct rpc_call *call, const char *name, struct vi_id *id);
/* The Ed25519 key of this host, a member, or a known host of another domain. */
bool net_key_of(void *arg, const struct vi_id *peer, uint8_t pk[32]);
/* What the member may do now in the authority's place: a mask of enum cert_cap. */
uint32_t net_caps_of(const struct daemon *d, const struct vi_id *peer);
/* May the member create environments, and make and start their guests? That is the right `env`. */
bool net_may_run_envs(const struct daemon *d, const struct vi_id *peer);
/* May it also stop and remove them on other hosts? That needs `operate`, too. */
bool net_may_stop_envs(const struct daemon *d, const struct vi_id *peer);
/* Has this host `env`, `operate`, or both? 0, or VI_EAUTH with why. A change of an environment
 * needs both, since its records can stop, copy and unlock the guests of every host. */
int net_check_env_right(const struct daemon *d, char *why, size_t cap);
int net_check_operate(const struct daemon *d, char *why, size_t cap);
int net_check_change_right(const struct daemon *d, char *why, size_t cap);
bool net_may_change_envs(const struct daemon *d);
/* Is the certificate of this host's own domain? */
bool net_ours(const struct daemon *d, const struct cert *c);
/* Is there a session with this peer, and is it of another domain? Then c is its certificate. */
bool net_foreign(struct daemon *d, const struct vi_id *peer, struct cert *c);
/* Is it known to be of this domain? Ask this before trusting a host: one whose session has just
 * ended is neither foreign nor a member. */
bool net_is_member(const struct daemon *d, const struct vi_id *peer);
/* Does the gossip know it, in whatever state? */
bool net_is_listed(const struct daemon *d, const struct vi_id *peer);
/* Has this host only just started, and heard nothing yet of a member that it knew before? */
bool net_awaits_members(struct daemon *d);
/* Is it a member that nobody suspects? */
bool net_is_alive(const struct daemon *d, const struct vi_id *peer);
/* Is it a member that is alive, or only suspected? */
bool net_may_live(const struct daemon *d, const struct vi_id *peer);
static inline bool member_may_live(const struct gossip_member *m)
{
    return m->state == GOSSIP_ALIVE || m->state == GOSSIP_SUSPECT;
}
/* Is it a known host of another domain, with or without a session? */
bool net_is_foreign(const struct daemon *d, const struct vi_id *peer);
/* By this domain, or by the other one to which it has belonged. */
bool net_is_revoked(const struct daemon *d, const struct vi_id *peer);
/* What the store has of a member of an earlier run (STORE_PEER). */
struct known_peer {
    struct mesh_addr at; /* family 0: it can't be read */
    struct cert cert;
};
/* False: the record is damaged. */
bool net_known_peer_read(struct known_peer *p, const uint8_t *record, size_t len);
/* Forgets a member and ends its session. */
void net_forget(struct daemon *d, const struct vi_id *peer);
/* Has the gossip judge all members' certificates again, after keys have changed. */
void net_recheck(struct daemon *d);
/* Who was suspected lately, by whom, and how it ended. */
struct doubts *net_doubts(const struct daemon *d);
void net_write_standing(struct daemon *d, struct vi_writer *w);      /* status: field `standing` */
void net_write_members_count(struct daemon *d, struct vi_writer *w); /* status: field `members` */

/* ---- this host, as others see it ---- */

/* Finds out under which address others reach this host. towards: another host, the route to which
 * counts; or NULL. */
void net_find_address(struct daemon *d, const struct mesh_addr *towards);
const struct mesh_addr *net_own_address(const struct daemon *d); /* family 0: not known */
const char *net_address_text(const struct daemon *d);
/* Tells the members, and the other domains' representatives, this host's new address or
 * certificate. ev is a GOSSIP_EV_SET_SELF. */
void net_gossip_self(struct daemon *d, const struct gossip_event *ev);
/* Bulk streams use this certificate from now on. */
void net_new_certificate(struct daemon *d, const struct cert *c);

/* Has a session failed lately because a certificate has expired, or a clock is wrong? */
bool net_clock_doubted(const struct daemon *d);
/* Is this machine a copy of another one that runs with the same keys? Then it says nothing to other
 * peers. */
bool net_is_copy(const struct daemon *d);

/* ---- ways to other peers ---- */

/* "direct", "punched" (through a NAT), "relayed" or "none". */
const char *net_reach_way(struct daemon *d, const struct vi_id *peer);
void net_do_reachability(struct daemon *d, struct rpc_call *call);
/* What other members see of this host, for `violin doctor`. */
void net_do_doctor(struct daemon *d, struct rpc_call *call);
/* The addresses of "host:port" to which this host can send, as names_find(). Ask again later if
 * there are none: the name is looked up beside the event loop. */
unsigned net_addresses(struct daemon *d, const char *text, struct mesh_addr out[NAMES_ADDRESSES],
                       const char **why);
/* Tells a gossip who this host is, and how it signs. An error: its certificate can't be encoded. */
int net_gossip_identify(struct daemon *d, struct gossip_config *c);
/* An address in the gossip's encoding: family, port, IP. */
void net_gossip_encode_addr(struct gossip_addr *out, const struct mesh_addr *a);
void net_gossip_addr(struct mesh_addr *out, const struct gossip_addr *a); /* family 0: malformed */

/* ---- for the data path ---- */

const struct udp_sockets *net_sockets(const struct daemon *d);
struct bulk_server *net_bulk(const struct daemon *d);
/* The data path used the session `local`: bytes sent and received, and where packets came from. */
void net_used(struct daemon *d, uint32_t local, uint64_t sent, uint64_t received,
              const struct mesh_addr *from);
/* The data path got a packet for the session `local` that is to be relayed. */
void net_relayed(struct daemon *d, uint32_t local, const uint8_t *data, size_t len);

/* ---- for peer/daemon/peer.c and peer/daemon/wiring.c: opening, the turn, closing ---- */

struct net *net_new(const struct net_hooks *hooks);
int net_open_sockets(struct daemon *d, char *why, size_t cap);
/* Finds out whether this host is a copy of another machine, which may take most of a second. Call
 * it before anything is said to other peers. */
void net_twins_open(struct daemon *d);
void net_twins_turn(struct daemon *d, vi_time now);
vi_time net_twins_deadline(const struct daemon *d);
int net_mesh_open(struct daemon *d, char *why, size_t cap);
int net_gossip_open(struct daemon *d, char *why, size_t cap);
int net_members_open(struct daemon *d, char *why, size_t cap);
/* Accepts bulk streams from other peers. */
int net_listen(struct daemon *d, char *why, size_t cap);
/* Contacts the seeds of the configuration and of joining, and then the members of earlier runs. */
void net_connect_seeds(struct daemon *d);
void net_gossip_known_peers(struct daemon *d);

void net_mesh_clock(struct daemon *d);
void net_gossip_address(struct daemon *d, vi_time now);
void net_reach_turn(struct daemon *d, vi_time now);
void net_gossip_turn(struct daemon *d, vi_time now);
void net_members_turn(struct daemon *d, vi_time now);
/* The loop was late by so much, so this host's probes may have failed for that reason. */
void net_gossip_lag(struct daemon *d, vi_time lag);

/* Says good-bye to the members; net_said_goodbye() tells when they have heard it. */
void net_gossip_leave(struct daemon *d);
bool net_said_goodbye(const struct daemon *d);
/* Takes the good-bye back. */
void net_gossip_return(struct daemon *d);
void net_stop_listening(struct daemon *d);
void net_close_sockets(struct daemon *d);
void net_mesh_close(struct daemon *d);
void net_free_members(struct daemon *d);

#endif
