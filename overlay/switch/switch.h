/* The virtual switch, as a pure core: it knows on which host each MAC address of each environment
 * is, and decides where frames go. overlay/switch/README.md has the messages.
 *
 * Statements. Each host tells all other hosts that take part in an environment which MAC addresses
 * its guests there have. This numbered list goes out on mesh channel 2, until it is acknowledged
 * and every 10 s. If one host states an address, another host's statement of it is believed in two
 * cases only: with a transfer signed by the first host (peer/base/transfer.h), or when the first
 * host took the address off its list or is gone. Everything else is a conflict, and is reported.
 * Then both are asked for the transfers that they have. A host that gave the address away, as a
 * transfer shows, loses it. Without such a transfer the first statement stays.
 *
 * Takeovers. A dead host signs no transfer. So in a protected environment, and among hosts of its
 * home domain, the statement with the greatest epoch of a guest counts.
 *
 * Pinned guests. Their addresses stay with their host for an hour after it is gone, whatever others
 * state.
 *
 * Learned addresses. These are of stations on an attached LAN, or of bridges inside guests. The
 * host behind whose TAP they were heard tells the others. They never replace stated ones, and are
 * forgotten 5 minutes after they were last heard.
 *
 * IP addresses. A host also tells which addresses its guests claimed by ARP or neighbour discovery.
 * They only decide to which host a question for an address is sent, and in a strict environment
 * whose an address is. If one is missing or wrong, the question goes to all hosts, so nothing is
 * lost. They are forgotten 20 minutes after the guest last claimed them. */
#ifndef OVERLAY_SWITCH_H
#define OVERLAY_SWITCH_H

#include <stdatomic.h>

#include "overlay/switch/frame_says.h"
#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/transfer.h"

#define SWITCH_ENVS       512  /* environments of one host */
#define SWITCH_MACS       1024 /* MAC addresses that other hosts state, in one environment */
#define SWITCH_LOCAL_MACS 256  /* MAC addresses of our own guests, in one environment */
#define SWITCH_MAC_IPS    8    /* IP addresses of one MAC address; a new one replaces the oldest */
/* IP addresses of one environment; questions for further ones go to all hosts */
#define SWITCH_IPS   1024
#define SWITCH_PEERS 256 /* hosts that take part in one environment */
/* Transfers of one environment that are kept to decide conflicts. A new one replaces the oldest. */
#define SWITCH_TRANSFERS 128
#define SWITCH_CHAIN     8  /* the same for one guest */
#define SWITCH_CONFLICTS 16 /* conflicts that are shown; a new one replaces the oldest */
/* MAC addresses of pinned guests that are told; further ones count as not pinned */
#define SWITCH_PINNED 128
/* addresses that are learned here, in one environment; further ones aren't learned */
#define SWITCH_LEARNED_OWN 128
/* addresses that others have learned, in one environment; further ones are ignored */
#define SWITCH_LEARNED     512
#define SWITCH_MESSAGE_MAX 1150 /* bytes; they fit any path */

/* ---- what the data path reads: immutable ----------------------------------------------------- */

struct switch_mac {
    uint8_t mac[6];
    bool used, local, learned;
    bool doubt;    /* it is learned here, and forgotten unless it is heard again at once */
    uint16_t peer; /* index into switch_env_table.peers; not used for a local one */
};

/* An IP address that a guest claims. */
struct switch_ip {
    uint8_t ip[IP_BYTES], mac[6];
    bool used, local, many; /* many: several MAC addresses claim it */
    uint16_t peer;          /* index into switch_env_table.peers; not used for a local one */
};

/* Where this host is, if the environment is an existing bridge (carry.h). */
enum switch_lan { SWITCH_NO_LAN, SWITCH_LAN_NEAR, SWITCH_LAN_FAR };

struct switch_env_table {
    struct vi_id env;
    bool used, strict;
    bool attached; /* this host has attached a LAN, so a frame could come round again */
    /* Bytes per second that may be sent to other hosts. 0: only forward_limits counts. */
    double bandwidth;
    /* This host takes no part in the environment (any more). It neither sends nor accepts frames,
     * but still passes on those for guests that have left. */
    bool away;
    uint64_t serial; /* changes when the environment is opened again, so that counters begin anew */
    unsigned slot;   /* index in switch_table.envs */
    /* how many tables have it: what hasn't changed is shared with the next table */
    _Atomic unsigned holders;
    unsigned n_peers, n_ips;
    struct vi_id peers[SWITCH_PEERS];
    /* The number by which each peer knows this environment; 0: it hasn't told yet. */
    uint16_t number[SWITCH_PEERS];
    bool shut[SWITCH_PEERS]; /* no frame goes to this peer, or is taken from it */
    unsigned n_shut;
    enum switch_lan lan;
    bool has_carrier;
    uint16_t carrier; /* index of the peer that brings the LAN here */
    /* open addressing, by the address's hash; the numbers of slots are powers of two */
    unsigned mac_slots, ip_slots;
    struct switch_mac *macs;
    struct switch_ip *ips;
};

struct switch_table {
    /* our own number for an environment is its index + 1 */
    struct switch_env_table *envs[SWITCH_ENVS];
};

/* A table for up to so many addresses. Returns NULL if there is no memory. */
struct switch_env_table *switch_env_table_new(unsigned macs, unsigned ips);
/* Gives back what one holder had. */
void switch_env_table_free(struct switch_env_table *t);
const struct switch_mac *switch_table_find(const struct switch_env_table *t, const uint8_t mac[6]);
const struct switch_ip *switch_table_find_ip(const struct switch_env_table *t,
                                             const uint8_t ip[IP_BYTES]);
/* Add an entry to a table that nobody reads yet. If a MAC address is added twice, the first one
 * stays, and NULL is returned. An IP address of two MAC addresses becomes `many`. */
struct switch_mac *switch_table_add(struct switch_env_table *t, const uint8_t mac[6], bool local,
                                    unsigned peer);
void switch_table_add_ip(struct switch_env_table *t, const uint8_t ip[IP_BYTES],
                         const uint8_t mac[6], bool local, unsigned peer);
void switch_table_free(struct switch_table *t);

/* ---- forwarding one frame (overlay/switch/forward.c) ----------------------------------------- */

enum forward_to { FORWARD_DROP, FORWARD_LOCAL, FORWARD_PEER, FORWARD_ALL };

enum forward_why {
    FORWARD_OK,
    FORWARD_SHORT, /* shorter than an Ethernet header */
    /* It comes out of the TAP with the MAC address of a guest elsewhere, or from another host with
     * that of a guest here. In a strict environment: from one that no guest of its host has. */
    FORWARD_SPOOFED,
    FORWARD_STAYS,      /* it is for a guest of this host, and the bridge has delivered it */
    FORWARD_RATE,       /* a broadcast beyond the environment's rate */
    FORWARD_NOT_MEMBER, /* from a peer that takes no part in the environment */
    FORWARD_AGAIN,      /* it was passed on once already, or has come round a LAN */
    FORWARD_GUEST_RATE, /* a broadcast beyond its guest's rate */
    FORWARD_UNKNOWN,    /* to a MAC address that nobody states, beyond the rate for these */
    /* Strict environments: it uses another guest's IP address, or its ARP names another MAC
     * address. */
    FORWARD_ADDRESS,
    FORWARD_AWAY,     /* this host takes no part in the environment */
    FORWARD_ENV_RATE, /* beyond the environment's bandwidth */
    /* It says whose an attached LAN is (overlay/switch/attachment.h), and never leaves that LAN. */
    FORWARD_BEACON,
    FORWARD_NO_TAP, /* it is for a guest here, but the environment has no TAP (yet) */
    FORWARD_REASONS
};
/* A beacon begins with its two MAC addresses, then this type (IEEE 802's second local experimental
 * EtherType), then this text. */
#define FORWARD_BEACON_TYPE  0x88b6
#define FORWARD_BEACON_TEXT  "violinAT"
#define FORWARD_BEACON_MAGIC 8
const char *forward_why_text(enum forward_why w);

struct forward_rate { /* a token bucket */
    double tokens;
    vi_time at;
};
/* How much may be sent. `all`, `guest` and `unknown` are frames per second: broadcasts of an
 * environment, broadcasts of one guest, and frames of an environment to MAC addresses that nobody
 * states. They hold for up to FORWARD_CHEAP other hosts; with twice as many, half as much may be
 * sent, though not less than forward_least. Short bursts may be twice as large. `bytes` counts
 * bytes per second of all frames of an environment; 0: no limit. */
#define FORWARD_CHEAP 8
struct forward_limits {
    double all, guest, unknown, bytes;
};
extern const struct forward_limits forward_defaults, forward_least;

/* The state of these limits for one environment. */
struct forward_rates {
    const struct forward_limits *limits; /* NULL: forward_defaults */
    struct forward_rate all, unknown, bytes;
    struct forward_sender { /* guests that have flooded lately: see rate_of() in forward.c */
        uint8_t mac[6];
        struct forward_rate rate;
    } guest[64];
    struct { /* addresses that were asked for lately: see answerer() in forward.c */
        uint64_t key;
        vi_time at;
    } asked[64];
    struct { /* frames to everybody that were sent lately: see goes_round() */
        uint32_t hash, times;
        vi_time since;
    } sent[64];
};

struct forward_decision {
    enum forward_to to;
    enum forward_why why;
    uint16_t peer; /* FORWARD_PEER */
    /* an ARP request or neighbour solicitation that goes only to the host of the guest that can
     * answer */
    bool asked;
    bool src_known, dst_known; /* is this MAC address stated by a host? */
    bool learn;                /* nobody states the source address: tell the switch about it */
    vi_time learn_again;       /* but not if that was done less than this time ago */
};

/* Decides about a frame that came out of the environment's TAP. */
struct forward_decision forward_from_tap(const struct switch_env_table *t,
                                         struct forward_rates *rates, vi_time now,
                                         const uint8_t *frame, size_t len);
/* Might forward_from_tap() use its rates for this frame? Most frames need none, and so no lock. */
bool forward_needs_rates(const struct switch_env_table *t, const struct forward_limits *limits,
                         const uint8_t *frame, size_t len);
/* Decides about a frame that came from a peer. `again`: a host that its guest has left has passed
 * it on. */
struct forward_decision forward_from_peer(const struct switch_env_table *t,
                                          const struct vi_id *peer, bool again,
                                          const uint8_t *frame, size_t len);

/* ---- the core -------------------------------------------------------------------------------- */

struct switch_config {
    struct vi_id self;
    /* Must be greater than any counter used before: the wall clock in µs, or a stored value. */
    uint64_t first_counter;
    void *arg;
    /* Finds a peer's Ed25519 key. Returns false if it is unknown. Must have no side effects. */
    bool (*key_of)(void *arg, const struct vi_id *peer, uint8_t pk[32]);
    /* Is this peer of our own domain, dead or alive? Only asked for protected environments. */
    bool (*at_home)(void *arg, const struct vi_id *peer);
};

enum switch_event_kind {
    SWITCH_EV_TICK,
    SWITCH_EV_ENV,          /* this host has a bridge for env (on), or no longer has one */
    SWITCH_EV_PARTICIPANTS, /* the list of all other hosts that take part in env */
    SWITCH_EV_ADDRESS,      /* a guest of ours, with this `mac`, claims this IP address */
    SWITCH_EV_LEARNED,      /* a MAC address that nobody states was heard behind our TAP */
    SWITCH_EV_UNPLUGGED,    /* a LAN left env's bridge: its stations aren't behind our TAP now */
    /* Env is an existing bridge, whose LAN this host has (on) or gets from `peer`. Frames are
     * exchanged only with `peers`. */
    SWITCH_EV_LAN,
    /* this host takes part in env again (on = false), or no longer (on = true) */
    SWITCH_EV_AWAY,
    /* at start: a transfer from the store, which SWITCH_FX_KEEP put there */
    SWITCH_EV_KEPT,
    /* Ask `peer` for the transfers by which it has `mac`. What this host has signed itself comes as
     * SWITCH_FX_KEEP then. */
    SWITCH_EV_PROVE,
    SWITCH_EV_LOCAL, /* the MAC addresses of a guest here, or that the guest is gone */
    SWITCH_EV_TAKEN, /* as LOCAL, for a guest that its witnesses have given to this host */
    SWITCH_EV_MESSAGE,
    /* a transfer to this host is in the journal: state its addresses and tell everybody */
    SWITCH_EV_ACTIVATE,
    /* a transfer by this host is in the journal: pass its frames on from now on */
    SWITCH_EV_GIVEN,
    /* There is a new session with a peer. It may have restarted, and know nothing any more. */
    SWITCH_EV_PEER_UP,
    SWITCH_EV_PEER_GONE /* a peer is dead or has left: its statements don't count any more */
};

struct switch_event {
    enum switch_event_kind kind;
    struct vi_id env, peer, guest;
    bool on;          /* ENV, LOCAL: it exists */
    bool strict;      /* ENV: guests may only use their own MAC and IP addresses */
    bool attached;    /* ENV: this host has attached a LAN to it (attachment.h) */
    bool lan;         /* ENV: it is an existing bridge; no frame passes before SWITCH_EV_LAN */
    bool takeovers;   /* ENV: it is protected, and our domain is its home */
    double bandwidth; /* ENV: bytes per second that this host may send; 0: no limit of its own */
    bool pinned;      /* LOCAL: the guest can't migrate */
    bool left;        /* PEER_GONE: it was revoked, so it won't come back */
    uint8_t mac[6], ip[IP_BYTES]; /* ADDRESS, LEARNED; mac: PROVE */
    uint64_t epoch;               /* LOCAL */
    const struct vi_id *peers;    /* PARTICIPANTS */
    unsigned n;                   /* PARTICIPANTS, LOCAL */
    const uint8_t (*macs)[6];     /* LOCAL */
    const uint8_t *data;          /* MESSAGE, ACTIVATE, GIVEN, KEPT */
    size_t len;
};

enum switch_effect_kind {
    SWITCH_FX_SEND, /* send data to peer on channel 2 */
    /* a new table; the receiver owns it and frees it with switch_table_free() */
    SWITCH_FX_TABLE,
    SWITCH_FX_ANNOUNCE, /* announce to our own bridge of env where `mac` is now */
    SWITCH_FX_YIELDED,  /* `mac` of a guest here was taken over: it is behind the TAP of env now */
    SWITCH_FX_CONFLICT, /* `peer` states `mac`, which `other` has as far as we know */
    /* Store `data`, a transfer by this host of guest `peer`, and hand it back with
     * SWITCH_EV_KEPT. */
    SWITCH_FX_KEEP
};

/* How a conflict ended. */
enum switch_decision {
    SWITCH_UNDECIDED, /* the first statement stays */
    SWITCH_STAYS,     /* a transfer shows that `peer` gave the address away itself */
    SWITCH_MOVES      /* a transfer shows that `other` gave it away: it belongs to `peer` now */
};

struct switch_effect {
    enum switch_effect_kind kind;
    struct vi_id peer, other, env;
    uint8_t mac[6];
    enum switch_decision decided;
    bool same_guest; /* CONFLICT: both hosts state the address for the same guest */
    struct switch_table *table;
    size_t len;
    uint8_t data[SWITCH_MESSAGE_MAX];
};

struct vswitch;
struct vswitch *switch_new(const struct switch_config *cfg, vi_time now);
void switch_free(struct vswitch *s);
void switch_step(struct vswitch *s, vi_time now, const struct switch_event *ev);
/* Takes the oldest waiting effect, or returns NULL. It is valid until the next call. At most 512
 * wait. Further messages are dropped, because they are repeated anyway. At most one table waits,
 * the newest. */
const struct switch_effect *switch_effect(struct vswitch *s);
vi_time switch_deadline(const struct vswitch *s);

/* Does this MAC address belong to another host as far as we know, even if a guest here has it too?
 * Then `peer` is set to that host. */
bool switch_elsewhere(const struct vswitch *s, const struct vi_id *env, const uint8_t mac[6],
                      struct vi_id *peer);

/* Is this environment open here? If there was no memory for a SWITCH_EV_ENV it isn't: send that
 * event again. */
bool switch_has(const struct vswitch *s, const struct vi_id *env);

/* A MAC address of an environment and its host, for display. Start with *pos = 0. */
struct switch_place {
    uint8_t mac[6];
    struct vi_id guest, peer;
    uint64_t epoch;
    bool pinned, learned;
    unsigned n_ips;
    uint8_t ips[SWITCH_MAC_IPS][IP_BYTES];
};
bool switch_place_next(const struct vswitch *s, const struct vi_id *env, unsigned *pos,
                       struct switch_place *out);
uint64_t switch_conflicts(const struct vswitch *s);

/* A conflict of the last half minute. Start with *pos = 0. */
struct switch_dispute {
    uint8_t mac[6];
    struct vi_id peer, has;
    enum switch_decision decided;
};
bool switch_dispute_next(const struct vswitch *s, const struct vi_id *env, unsigned *pos,
                         struct switch_dispute *out);

#endif
