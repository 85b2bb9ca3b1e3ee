/* The mesh: encrypted sessions with other peers over UDP, as a pure core. overlay/session/README.md
 * has the packets and the timers.
 *
 * The handshake is Noise_IK_25519_{ChaChaPoly,AESGCM}_BLAKE2b with certificates in the payloads.
 * mac1, mac2 and cookies follow Donenfeld, "WireGuard: Next Generation Kernel Network Tunnel" (NDSS
 * 2017), §5.3–5.4, and the timers its §6.
 *
 * The core carries control messages itself, on queue 0. Guests' frames use the same socket, in
 * packets of type MESH_DATA, with a key for each sending queue. MESH_FX_KEYS gives these keys to
 * the data path, which may run in its own threads. The data path hands back packets whose receiver
 * index it doesn't know (MESH_EV_DATAGRAM), and reports now and then how much it carried
 * (MESH_EV_USED). */
#ifndef OVERLAY_MESH_H
#define OVERLAY_MESH_H

#include "overlay/session/cert.h"
#include "overlay/session/noise.h"
#include "peer/base/rng.h"

/* ---- addresses ------------------------------------------------------------------------------ */

#define MESH_ADDR_TEXT 56 /* "[v6]:port" with its NUL */

#define MESH_VIA 1 /* an address family: the peer is reached through another one, the relay */

struct mesh_addr {
    uint8_t family; /* 4, 6, MESH_VIA, or 0: none */
    uint16_t port;  /* host byte order */
    /* In network byte order. IPv4 uses the first four bytes, and the rest is zero. MESH_VIA: the
     * relay's id. */
    uint8_t ip[16];
    struct vi_id to; /* MESH_VIA: the peer to whom the relay passes packets on; otherwise zero */
    /* Our own address at which the peer reaches us, in the form of `ip`, so that datagrams to it
     * leave from there. All zero: the system chooses. mesh_addr_equal() ignores it. */
    uint8_t at[16];
};

bool mesh_addr_equal(const struct mesh_addr *a, const struct mesh_addr *b);
bool mesh_addr_at(const struct mesh_addr *a); /* is `at` set? */
/* Writes "1.2.3.4:5", "[2001:db8::1]:5", "via 1a2b3c4d", or "-" if there is no address. Returns
 * out. */
char *mesh_addr_format(const struct mesh_addr *a, char out[MESH_ADDR_TEXT]);
#define ADDR_TEXT_OF(a) mesh_addr_format(a, (char[MESH_ADDR_TEXT]){""})
/* Reads the same forms; no host names. Returns 0 or VI_EINVAL. */
int mesh_addr_parse(struct mesh_addr *a, const char *text);

/* ---- limits --------------------------------------------------------------------------------- */

#define MESH_WIRE        1 /* the version that is sent, and the oldest that is understood */
#define MESH_WIRE_OLDEST 1
#define MESH_PAYLOAD_MAX 1200 /* bytes of a control message */
/* So many fit any path, also through a relay: IPv6 carries at least 1280 bytes everywhere, and
 * routers don't divide what is longer. */
#define MESH_PAYLOAD_FITS   1150
#define MESH_HEADER         16 /* bytes before a control or data packet's ciphertext */
#define MESH_OVERHEAD       (MESH_HEADER + NOISE_TAG)
#define MESH_REKEY_AFTER    (120 * VI_SEC)
#define MESH_REJECT_AFTER   (180 * VI_SEC)
#define MESH_REKEY_MESSAGES (UINT64_C(1) << 32) /* with AES-GCM, for each queue */
#define MESH_WINDOW         8192 /* size of the replay window: how many packets late one may come */
#define MESH_QUEUES         17   /* most sending queues of a peer, the control queue included */
#define MESH_INNER_MAX      1440 /* the largest datagram that a relay passes on, in bytes */
#define MESH_VIA_OVERHEAD   64   /* bytes that a relayed datagram has less room for */
#define MESH_RELAYS         8    /* most relays that can be preferred */
#define MESH_ALSO_MOST      3    /* most further addresses of a host */

/* The first byte of a datagram. */
enum mesh_packet {
    MESH_INIT = 1,
    MESH_RESPONSE = 2,
    MESH_COOKIE = 3,
    MESH_CONTROL = 4,
    MESH_DATA = 5,
    /* "I have no session with that index": the other side starts a new handshake */
    MESH_UNKNOWN = 6,
    MESH_RELAY = 7 /* like CONTROL; contains a datagram for, or from, a third peer */
};

/* Control and data packets begin with type 1 byte, zero 1, queue 2, receiver index 4, counter 8,
 * all little endian. Then follow ciphertext and tag. These 16 bytes are the additional data, and
 * the counter is the nonce. */
struct mesh_header {
    uint8_t type;
    uint16_t queue;
    uint32_t receiver;
    uint64_t counter;
};
void mesh_header_write(uint8_t out[MESH_HEADER], const struct mesh_header *h);
int mesh_header_read(struct mesh_header *h, const uint8_t *data, size_t len); /* 0 or VI_EPROTO */

/* A replay window over 64-bit counters. Set it to zero before use. */
struct mesh_window {
    uint64_t next; /* greatest counter accepted + 1 */
    uint64_t bits[MESH_WINDOW / 64 + 1];
};
/* Is n new? Doesn't change the window, so it can be asked before the packet is decrypted. */
bool mesh_window_fresh(const struct mesh_window *w, uint64_t n);
/* Marks n; call it after the packet proved authentic. Returns false if n was marked before or is
 * too old. */
bool mesh_window_mark(struct mesh_window *w, uint64_t n);

/* ---- keys for the data path ----------------------------------------------------------------- */

/* The keys of one session, for every sending queue. Queue 0 is the core's, and a data path uses 1 …
 * queues - 1. */
struct mesh_keys {
    struct vi_id peer;
    uint32_t local;  /* receiver index in packets that come to us */
    uint32_t remote; /* receiver index to write into packets to the peer */
    /* Grows with each session of this core. Use the session with the greatest one that has `send`
     * set. */
    uint64_t generation;
    enum noise_cipher cipher;
    uint16_t tx_queues, rx_queues; /* number of our queues and of the peer's, queue 0 included */
    /* the peer is known to have this session too, so packets may be sent with it */
    bool send;
    bool withdrawn; /* forget this session; only peer, local and generation are valid then */
    vi_time born;   /* no packet is sent or accepted after born + MESH_REJECT_AFTER */
    struct mesh_addr addr;
    uint8_t tx_base[NOISE_HASH], rx_base[NOISE_HASH];
};
/* Derives the key of one queue from tx_base (to send) or rx_base (to receive). */
void mesh_queue_key(const uint8_t base[NOISE_HASH], enum noise_cipher c, uint16_t queue,
                    uint8_t key[NOISE_KEY]);

/* ---- configuration -------------------------------------------------------------------------- */

struct mesh_trust {
    char domain[CERT_NAME_MAX + 1];
    uint8_t authority[CERT_KEY]; /* Ed25519 */
};

struct mesh_config {
    uint8_t secret[NOISE_KEY]; /* our own X25519 secret key */
    bool has_cert;             /* without a certificate only MESH_EV_JOIN works */
    struct cert cert;          /* our own; it must be for the public key of `secret` */
    /* The authorities whose certificates are accepted, our own first. Must stay valid while the
     * core lives. The owner may change them between two steps; existing sessions stay until it
     * closes them. */
    const struct mesh_trust *trust;
    unsigned trusts;
    vi_time wall_minus_now; /* wall clock minus `now`, in µs; see mesh_set_wall() */
    unsigned ciphers;       /* a mask of allowed ciphers; 0: noise_ciphers() */
    /* number of our own sending queues, the control queue included; 0: 2 */
    uint16_t queues;
    uint32_t max_peers;      /* 0: 2048 */
    uint32_t max_admissions; /* how many may be under way at once; 0: 16 */
    /* from this many handshakes per second on, senders must return a cookie; 0: 200 */
    uint32_t load_threshold;
    uint32_t source_limit; /* handshakes per second from one source address; 0: 20 */
    /* control messages that wait for a peer's handshake, in bytes; 0: 32768 */
    uint32_t queue_bytes;
    uint64_t rekey_messages; /* 0: MESH_REKEY_MESSAGES. Tests use less. */
    vi_time rekey_after;     /* 0: MESH_REKEY_AFTER, which is also the maximum */
    uint32_t relay_bytes;    /* bytes per second that we relay between other peers; 0: 12500000 */
    uint32_t relay_packets;  /* datagrams per second that we relay; 0: 20000 */
    bool relay_off;          /* relay nothing */
    void *arg;               /* passed to the functions below */
    /* Finds the secret of a valid invitation. Returns false if there is none. NULL: nobody is
     * admitted. */
    bool (*lookup_psk)(void *arg, const struct vi_id *token, uint8_t psk[32]);
    /* Returns true to refuse a certificate that is otherwise valid, for example a revoked one.
     * NULL: refuse none. */
    bool (*refuse)(void *arg, const struct vi_id *peer, const struct cert *c);
    /* Asked about a certificate that no trusted authority signed, or that is out of its time: do
     * these keys belong to a known member all the same? That happens while a new authority takes
     * over, and after a long time off. If it returns true, only the keys in `c` are used. NULL: no.
     */
    bool (*vouch)(void *arg, const struct vi_id *peer, const struct cert *c, vi_time wall);
    /* May we relay datagrams between these two peers? Both have sessions with us. NULL: yes. */
    bool (*relay)(void *arg, const struct vi_id *from, const struct vi_id *to);
};

/* ---- events --------------------------------------------------------------------------------- */

enum mesh_event_kind {
    MESH_EV_TICK,
    MESH_EV_DATAGRAM, /* a datagram from the socket, except data packets of known sessions */
    MESH_EV_CONNECT,  /* start a handshake with a peer, unless there is a session */
    MESH_EV_SEND,     /* send a control message, after a handshake if there is no session */
    MESH_EV_CLOSE,    /* forget a peer and its session, without telling it */
    MESH_EV_SET_ADDR, /* where a peer may be reached; a live session keeps its present address */
    MESH_EV_USED,     /* the data path has carried packets of a session */
    MESH_EV_JOIN,     /* ask an inviter to admit this host */
    MESH_EV_ADMISSION_REPLY, /* our answer to a MESH_FX_ADMISSION_REQUEST */
    MESH_EV_RELAYED, /* the data path has a packet for a session that goes through a relay */
    MESH_EV_RELAYS,  /* the relays to prefer, best first */
    /* our own address, as we see it; a peer that sees a different one knows of a NAT */
    MESH_EV_SELF,
    /* the system's routes have changed: it chooses the address from which datagrams leave, until
     * the peers' next ones come */
    MESH_EV_ROUTES,
    /* probe the address in `set_addr` once; if it answers, it replaces even a path that works */
    MESH_EV_PREFER
};

struct mesh_event {
    enum mesh_event_kind kind;
    union {
        struct {
            struct mesh_addr from;
            const uint8_t *data;
            size_t len;
        } datagram;
        struct {
            struct vi_id peer;
            const uint8_t *x;      /* its static X25519 key; NULL: the one that is known already */
            struct mesh_addr addr; /* family 0: the address that is known already */
        } connect;
        struct {
            struct vi_id peer;
            /* 1 gossip, 2 switch, 3 handover, 4 call, 7 federation. The core uses 5 and 6
             * itself. */
            uint8_t channel;
            const uint8_t *data;
            size_t len; /* ≤ MESH_PAYLOAD_MAX */
        } send;
        struct {
            struct vi_id peer;
            bool is_welcome; /* it may connect again, so it is told that its session is gone */
        } close;
        struct {
            struct vi_id peer;
            struct mesh_addr addr;
        } set_addr;
        struct {
            uint32_t local; /* receiver index of the session */
            /* packets since the last report; `sent` counts the busiest queue only */
            uint64_t sent, received;
            /* where the newest authentic packet came from; family 0: none came */
            struct mesh_addr from;
        } used;
        struct {
            const uint8_t *x;  /* the inviter's X25519 key, from the token's seed */
            struct vi_id peer; /* its id, from the same seed; zero: any peer that holds x */
            struct mesh_addr addr;
            struct vi_id token;
            const uint8_t *psk;             /* 32 bytes: the token's secret */
            const struct mesh_trust *trust; /* the token's domain and authority */
            const uint8_t *request;         /* made by join_request_encode() */
            size_t len;                     /* ≤ MESH_PAYLOAD_MAX */
        } join;
        struct {
            uint32_t admission;
            const uint8_t *data;
            size_t len; /* ≤ MESH_PAYLOAD_MAX */
        } admission_reply;
        struct {
            uint32_t local; /* receiver index of the session */
            const uint8_t *data;
            size_t len; /* ≤ MESH_INNER_MAX */
        } relayed;
        struct {
            const struct vi_id *id;
            unsigned n; /* at most MESH_RELAYS; further ones are ignored */
        } relays;
        struct {
            struct mesh_addr addr;
            /* those at our other uplinks; family 0 after the last */
            struct mesh_addr also[MESH_ALSO_MOST];
        } self;
    };
};

/* ---- effects -------------------------------------------------------------------------------- */

enum mesh_effect_kind {
    MESH_FX_DATAGRAM,  /* send this datagram */
    MESH_FX_DELIVER,   /* a control message has arrived */
    MESH_FX_PEER_UP,   /* there is a session with a peer that had none */
    MESH_FX_PEER_DOWN, /* the peer has no session any more, or none could be made */
    /* for the data path: a session's keys are new, changed (send, addr) or withdrawn */
    MESH_FX_KEYS,
    /* somebody with an invitation asks to join; answer with ADMISSION_REPLY */
    MESH_FX_ADMISSION_REQUEST,
    MESH_FX_ADMISSION_ANSWER, /* the answer to our MESH_EV_JOIN: data, or err */
    MESH_FX_DATA /* for the data path: one of its packets, which came through a relay */
};

enum mesh_down {
    MESH_DOWN_TIMEOUT, /* it didn't answer our handshakes */
    /* nobody used the session until it expired; the next message makes a new one */
    MESH_DOWN_IDLE,
    MESH_DOWN_CLOSED, /* MESH_EV_CLOSE closed it */
    MESH_DOWN_REFUSED /* its certificate is invalid, or belongs to another peer */
};
const char *mesh_down_text(enum mesh_down why);

struct mesh_effect {
    enum mesh_effect_kind kind;
    struct vi_id peer;     /* DELIVER, PEER_UP, PEER_DOWN, KEYS */
    struct mesh_addr addr; /* DATAGRAM: destination; PEER_UP, ADMISSION_REQUEST: source */
    const uint8_t *data;   /* DATAGRAM, DELIVER, ADMISSION_REQUEST, ADMISSION_ANSWER, DATA */
    size_t len;
    uint8_t channel;    /* DELIVER */
    enum mesh_down why; /* PEER_DOWN */
    /* ADMISSION_ANSWER: 0, VI_ETIMEDOUT or VI_EAUTH. PEER_DOWN with REFUSED: the result of
     * cert_verify(), VI_EREFUSED or VI_EAUTH. */
    int err;
    uint32_t admission;    /* ADMISSION_REQUEST: put this into the reply */
    struct vi_id token;    /* ADMISSION_REQUEST */
    uint8_t x[CERT_KEY];   /* ADMISSION_REQUEST: the joiner's authenticated X25519 key */
    struct cert cert;      /* PEER_UP */
    struct mesh_keys keys; /* KEYS */
};

/* ---- the core ------------------------------------------------------------------------------- */

struct mesh;

/* Copies `cfg`, but not what its pointers show. Keeps `rng` for the core's whole life. Returns NULL
 * if there is no memory, or if the configuration is out of range. */
struct mesh *mesh_new(const struct mesh_config *cfg, struct vi_rng *rng, vi_time now);
void mesh_free(struct mesh *m);
/* Handles one event, and copies what its pointers show. Returns 0, or why the event was refused:
 * VI_ENOTFOUND (SEND or CONNECT without a known key or address), VI_EREFUSED (either side refused a
 * handshake with that peer a short while ago), VI_EFULL, VI_EINVAL or VI_ENOMEM. A bad datagram is
 * counted, and is not an error. */
int mesh_step(struct mesh *m, vi_time now, const struct mesh_event *ev);
/* Takes the oldest waiting effect, or returns NULL. It is valid until the next call with `m`. While
 * 4096 effects wait, further datagrams and deliveries are dropped and counted. Other effects are
 * never dropped. */
const struct mesh_effect *mesh_effect(struct mesh *m);
vi_time mesh_deadline(const struct mesh *m);

/* Call this when the wall clock was set, with the new difference between wall clock and `now`. */
void mesh_set_wall(struct mesh *m, vi_time wall_minus_now);
/* Uses a new certificate of our own for coming handshakes: a renewed one, or the one that joining
 * gave. Returns 0 or VI_EINVAL. */
int mesh_set_cert(struct mesh *m, const struct cert *c);
/* Some of the peers that were closed as welcome may not be any more, so all become strangers. */
void mesh_end_welcomes(struct mesh *m);

/* ---- for display ---------------------------------------------------------------------------- */

struct mesh_peer_info {
    struct vi_id id;
    bool up, has_cert, handshaking;
    struct mesh_addr addr;
    const struct cert *cert; /* valid until the next step */
    vi_time last_rx;         /* 0: never */
};
/* Lists the peers. Start with *pos = 0. Returns false at the end. */
bool mesh_peer_next(const struct mesh *m, size_t *pos, struct mesh_peer_info *out);
bool mesh_peer_find(const struct mesh *m, const struct vi_id *id, struct mesh_peer_info *out);

/* How a peer is reached. A path is direct as long as probes over it are answered. Otherwise packets
 * go through a relay, and direct paths are tried again and again. Both ends do this at the same
 * time, with the addresses that the relay sees, which opens most NATs. */
enum mesh_path_kind { MESH_PATH_NONE, MESH_PATH_DIRECT, MESH_PATH_PUNCHED, MESH_PATH_RELAYED };
enum mesh_path_why {
    MESH_WHY_NONE,
    MESH_WHY_NO_ANSWER, /* no packet gets through directly in either direction */
    MESH_WHY_NOT_THERE, /* its packets reach us, but ours don't reach it */
    MESH_WHY_NOT_HERE,  /* our packets reach it, but its don't reach us */
    MESH_WHY_DOWN       /* there is no session; see mesh_path_info.down */
};
const char *mesh_path_why_text(enum mesh_path_why why);
struct mesh_path_info {
    enum mesh_path_kind kind;
    struct mesh_addr addr; /* DIRECT, PUNCHED */
    struct vi_id relay;    /* RELAYED */
    /* on this path since then; NONE: without a session since then, or 0: never had one */
    vi_time since;
    vi_time rtt; /* 0: not measured yet */
    /* the latest probes over this path (32 at most), and how many of them were lost */
    unsigned probes, lost;
    enum mesh_path_why why; /* RELAYED, NONE: why there is no direct path */
    enum mesh_down down;    /* with MESH_WHY_DOWN */
    vi_time retry;          /* RELAYED: when direct paths are tried next */
};
bool mesh_path_find(const struct mesh *m, const struct vi_id *id, struct mesh_path_info *out);
/* Finds a relay for TCP streams to this peer: the one in use for its packets, or the one that would
 * be used. */
bool mesh_relay_for(const struct mesh *m, vi_time now, const struct vi_id *peer,
                    struct vi_id *relay);
/* Is this host behind a NAT, judging by the addresses that others see? */
bool mesh_behind_nat(const struct mesh *m);

/* Counts packets and events that were dropped, by reason, and some that were not.
 *
 * init_computed and response_computed count handshake messages that cost public-key work: at most
 * four Diffie-Hellman operations and six signature checks each. Under a flood of first messages
 * with a valid mac1 that is at most load_threshold in the first second. After that only sources
 * that have proved their address get so far, each at most source_limit times per second. */
struct mesh_counters {
    uint64_t rx_garbage, rx_version, rx_mac1, rx_cookie_asked, rx_cookie_bad, rx_source_limit;
    uint64_t rx_handshake_bad, rx_cert_bad, rx_cert_expired, rx_refused, rx_stale_init;
    uint64_t rx_simultaneous, rx_response_unknown, rx_wrong_peer, rx_no_token, rx_to_self;
    uint64_t rx_unknown_index, rx_too_old_session, rx_replay, rx_auth, rx_channel, rx_hint_bad;
    uint64_t tx_queue_full, tx_gave_up, tx_session_spent;
    uint64_t peers_full, admissions_full, effects_full, no_memory;
    uint64_t init_computed, response_computed, handshakes_started, handshakes_done, rekeys;
    uint64_t roamed, hints_sent, hints_heeded, control_tx, control_rx;
    uint64_t relay_tx, relay_rx, relay_tx_lost;
    uint64_t relayed, relayed_bytes, relay_refused, relay_limited, relay_full;
    uint64_t probes_sent, probes_answered, paths_lost, paths_direct;
};
const struct mesh_counters *mesh_counters(const struct mesh *m);

#endif
