/* The state of net/, and what its files share. */
#ifndef PEER_NET_INTERNAL_H
#define PEER_NET_INTERNAL_H

#include "peer/common/keys/keys.h"
#include "peer/daemon/net/net.h"
#include "peer/daemon/net/checkup.h"
#include "peer/daemon/net/doubts.h"
#include "peer/daemon/net/echo.h"
#include "peer/daemon/net/interfaces.h"
#include "peer/daemon/net/names.h"

struct net_seed {
    struct seed seed;
    struct vi_id id;
    struct mesh_addr at;    /* the address that was tried last */
    struct mesh_addr known; /* the one of earlier runs, or family 0 */
    vi_time next, pause;    /* when another one is tried, and the pause after all of them */
    bool said;              /* the log has why its name isn't found */
};

/* The question whether others reach this host at its address: check.c. */
struct net_check {
    struct mesh_addr about, seen; /* our address, and the one that the other host sees */
    struct vi_id whom;
    uint8_t nonce[ECHO_NONCE];
    bool asked, answered, heard;
    unsigned misses;
    vi_time next;
};

/* Another machine with this host's keys: twins.c. */
struct net_twins {
    struct twin t;
    bool copy;                 /* this host is one, and is silent */
    bool written;              /* `copy-of` is there, for the next start */
    struct mesh_addr original; /* family 0: not known */
    struct mesh_addr before;   /* where this host was at its last start; family 0: here */
    vi_time met;               /* since when this host has other members; 0: it has none */
    vi_time next, next_ask, repair_at;
    /* Statements with this host's signature that it hasn't made, and came from there. */
    unsigned foreign;
    vi_time foreign_since;
    struct mesh_addr foreign_at;
};

/* Another member has asked whether its port is open: checkup.c. */
struct checkup_probe {
    bool used;
    uint8_t nonce[ECHO_NONCE]; /* of the question */
    struct mesh_addr to;
    int fd; /* -1: there is no connection, or its result is known */
    enum checkup_tcp tcp;
    vi_time began;
};
#define CHECKUP_PROBES  16
#define CHECKUP_MEMBERS 32 /* that are asked at once */

/* Members are reached over another network than that of `advertise`. */
struct net_fallback {
    vi_time next, since; /* since: 0 if none is */
    bool had_address;    /* the advertised address has been one of this host's own */
    char warning[240];
};

#define NET_UNSTORED 256

struct net {
    const struct net_hooks *hooks;
    struct udp_sockets udp;
    struct mesh_config mesh_cfg; /* bulk streams use it too */
    struct bulk_server *bulk;
    char address[MESH_ADDR_TEXT + SEED_ADDR_MAX]; /* own_addr as text */
    struct mesh_addr own_addr; /* where others reach this host; family 0: not known */
    struct mesh_addr proven;   /* one of our addresses that others see; family 0: none needed */
    bool advertised;           /* own_addr is from the setting `advertise` */
    bool v6;                   /* the sockets can send to IPv6 addresses */
    vi_time next_address, next_routes;
    struct vi_id unstored[NET_UNSTORED]; /* members that have come or changed in this turn */
    unsigned n_unstored;
    vi_time expired_at; /* a session has failed for a certificate's times; 0: none */
    vi_time refused_at; /* this host or another one has refused the other's certificate; 0: no */
    struct mesh_addr uplink[MESH_ALSO_MOST + 1]; /* own addresses at network cards */
    struct mesh_addr outside[2]; /* the source addresses of the default routes, IPv4 and IPv6 */
    struct net_check check;
    struct net_fallback fallback;
    struct net_twins twins;
    struct checkup_probe probe[CHECKUP_PROBES];
    struct checkup_run *checkup; /* NULL: nobody asks what other members see of this host */
    vi_time next_echo;           /* when this host sends one again for another */
    /* For `violin status`; "": nothing is wrong. */
    char wrong_advertise[300], wrong_address[300], wrong_seed[300];
    struct names *names;
    char no_v6[128]; /* why the latest name can't be used */
    int wake;        /* an eventfd: a name was looked up */
    uv_poll_t woken;
    struct net_seed seed[CONFIG_LIST + IDENTITY_SEEDS];
    unsigned n_seeds;
    vi_time next_seeds, next_nearby;
    unsigned nearby;                  /* broadcasts so far */
    struct vi_id relays[MESH_RELAYS]; /* relays that this host prefers: its seeds */
    unsigned n_relays;
    vi_time next_reach;
    struct doubts *doubts;
    vi_time next_standing, aside_since; /* aside_since: since when own probes fail; 0: they don't */
    bool said_goodbye;
};

/* gossip.c */
void net_gossip_message(struct daemon *d, const struct vi_id *from, const uint8_t *data,
                        size_t len);
/* Tell the gossip that there is a session with the peer, or that there can be none. */
void net_gossip_session(struct daemon *d, const struct vi_id *peer);
void net_gossip_unreachable(struct daemon *d, const struct vi_id *peer);
void net_gossip_seed(struct daemon *d, const struct vi_id *id, const struct mesh_addr *a);
/* Tells the mesh a member's key and address. addr: a newer address than the member's record has, or
 * NULL. */
bool net_introduce(struct daemon *d, const struct vi_id *peer, const struct gossip_addr *addr);

/* own/advertised.c */
void net_advertised_turn(struct daemon *d, vi_time now);
/* Finds a member's address in the network of `advertise`. False: it isn't reached there now. */
bool net_advertised_address(const struct daemon *d, const struct vi_id *peer,
                            struct mesh_addr *out);

/* members.c */
void net_members_changed(struct daemon *d, const struct gossip_effect *fx);

/* lookups.c */
int net_names_open(struct daemon *d, char *why, size_t cap);
void net_names_close(struct daemon *d);

/* seeds.c */
/* Reads the list of seeds. */
void net_seeds_open(struct daemon *d);
void net_seeds_turn(struct daemon *d, vi_time now);
/* This peer had that address when the process ended last time. */
void net_seeds_known(struct daemon *d, const struct vi_id *peer, const struct mesh_addr *at);
/* Is there a session with this peer, or do other members reach it? */
bool net_reached(struct daemon *d, const struct vi_id *peer);

/* nearby.c */
/* Was it ever a member of this domain, and not a host of another one? */
bool net_was_member(struct daemon *d, const struct vi_id *id);
void net_nearby_turn(struct daemon *d, vi_time now);
/* There is a session with this peer. */
void net_nearby_found(struct daemon *d, const struct vi_id *peer, const struct mesh_addr *at);

/* own/address.c */
/* The source address that the system's routes give for packets to `to`. Nothing is sent. */
bool net_local_towards(const struct mesh_addr *to, struct mesh_addr *out);
/* This host's addresses at other uplinks, so that the members can reach it when the first one
 * fails. */
void net_other_addresses(struct daemon *d, struct mesh_addr out[MESH_ALSO_MOST]);

/* own/check.c */
void net_check_turn(struct daemon *d, vi_time now);
/* An echo has arrived. */
void net_check_heard(void *arg, const uint8_t nonce[ECHO_NONCE]);
/* Answers CALL_ECHO, as call_hooks.answer. */
int net_check_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                     uint8_t *out);

/* Is this the IP address of a network interface of this host? */
bool net_is_here(const struct daemon *d, const struct mesh_addr *ip);

/* home.c */
/* Reads from the store where this host was at its last start (family 0: not known), and writes
 * where it is now, and since when: µs since 1970. Sets its name. */
void net_home_open(struct daemon *d, struct mesh_addr *before, uint64_t *since);
/* This host has got another address while it runs. */
void net_home_moved(struct daemon *d);

/* twins.c */
void net_twin_heard(void *arg, const struct mesh_addr *from, const uint8_t *data, size_t len);
/* The gossip has shown a statement of this host that it hasn't made. */
void net_twins_foreign(struct daemon *d, const struct gossip_effect *fx);
/* Another peer has taken this machine for the host. */
void net_twins_spoke(struct daemon *d);

/* checkup.c */
void net_checkup_turn(struct daemon *d, vi_time now);
void net_checkup_heard(struct daemon *d, const uint8_t nonce[ECHO_NONCE]);
/* Answers CALL_CHECKUP, as call_hooks.answer. */
int net_checkup_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out);
/* Call this after the event loop's last iteration. */
void net_checkup_close(struct daemon *d);

/* reachability.c */
bool net_reach_may_relay(void *arg, const struct vi_id *from, const struct vi_id *to);
/* Makes this seed a preferred relay. */
void net_reach_seed(struct daemon *d, const struct vi_id *seed);

/* ---- gate.c: may the sender send that? A call gets 0 or its error. */
bool net_gate_channel(struct daemon *d, const struct vi_id *from, unsigned channel);
int net_gate_call(struct daemon *d, const struct vi_id *from, unsigned method);
void net_gate_turn(struct daemon *d);

#endif
