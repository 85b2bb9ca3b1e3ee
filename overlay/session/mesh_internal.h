/* What the files of the mesh core share. overlay/bulk/stream.c uses the handshake's part of it. */
#ifndef OVERLAY_MESH_INTERNAL_H
#define OVERLAY_MESH_INTERNAL_H

#include "overlay/session/hello.h"
#include "overlay/session/mesh.h"

/* first messages are padded to this size, so that no answer is longer than its request */
#define MESH_INIT_SIZE     768
#define MESH_INIT_HEAD     24
#define MESH_RESPONSE_HEAD 12
#define MESH_MAC           16
#define MESH_COOKIE_SIZE   64
#define MESH_UNKNOWN_SIZE  16
#define MESH_HELLO_MAX     (MESH_INIT_SIZE - 2 * MESH_MAC - MESH_INIT_HEAD - NOISE_IK_1)
#define MESH_DATAGRAM_MAX  (MESH_PAYLOAD_MAX + 1 + MESH_OVERHEAD)

/* between two attempts; doubled each time, with jitter, up to: */
#define MESH_RETRY_FIRST (500 * VI_MSEC)
#define MESH_RETRY_MOST  (8 * VI_SEC)
/* after a refusal no handshake for this long; doubled each time up to: */
#define MESH_REFUSED_FIRST VI_SEC
#define MESH_REFUSED_MOST  (30 * VI_SEC)
#define MESH_GIVE_UP       (20 * VI_SEC)
/* A session that received packets, and sent none for this long, sends an empty one. */
#define MESH_KEEPALIVE (10 * VI_SEC)
/* after sending packets and receiving none for this long: new handshake */
#define MESH_EXPECT (15 * VI_SEC)
/* how long a responder's session waits for its first packet */
#define MESH_PENDING        (10 * VI_SEC)
#define MESH_CONFIRM        (250 * VI_MSEC)
#define MESH_CONFIRMS       8
#define MESH_COOKIE_LIFE    (120 * VI_SEC)
#define MESH_ADMISSION_LIFE (30 * VI_SEC)
/* closed peers that still get MESH_UNKNOWN */
#define MESH_RELEASED 64
/* a peer's MESH_UNKNOWN is obeyed no more often than this */
#define MESH_HINT_GAP     (3 * VI_SEC)
#define MESH_EFFECTS      4096            /* most datagrams and deliveries that may wait */
#define MESH_TRY_AGAIN    (100 * VI_MSEC) /* when something that found no memory is tried again */
#define MESH_CHANNEL_JOIN 5
#define MESH_CHANNEL_PATH 6
#define MESH_CHANNEL_LAST 9
/* Is this one of the owner's channels? */
static inline bool mesh_channel_ok(uint8_t channel)
{
    return channel && channel <= MESH_CHANNEL_LAST && channel != MESH_CHANNEL_JOIN &&
           channel != MESH_CHANNEL_PATH;
}
/* a relay packet's plaintext begins with kind 1 byte and the other peer's id 16 */
#define MESH_RELAY_HEAD 17
#define MESH_RELAY_MAX  (MESH_OVERHEAD + MESH_RELAY_HEAD + MESH_INNER_MAX)
_Static_assert(40 + 8 + MESH_OVERHEAD + MESH_RELAY_HEAD + MESH_OVERHEAD + 1 + MESH_PAYLOAD_FITS <=
                   1280,
               "headers of IPv6 and UDP, the relay's, and the message");
#define MESH_PATH_MAX 60 /* most bytes of a path message */
#define MESH_SOURCES  256
#define MESH_BUCKETS  1024

enum { MESH_KIND_MEMBER = 0, MESH_KIND_ADMISSION = 1 };

/* How a peer is reached; mesh_path.c. */
/* after sending packets and receiving none for this long, the path is probed */
#define MESH_QUIET (2 * VI_SEC)
/* a probe that isn't answered within this time counts as lost */
#define MESH_PROBE_WAIT  VI_SEC
#define MESH_PROBE_SOON  (500 * VI_MSEC) /* between two probes while answers are missing */
#define MESH_PROBE_EVERY (10 * VI_SEC)
/* Often enough to keep a NAT's mapping. RFC 4787 requires 2 min, but many NATs only keep it for 30
 * s. */
#define MESH_PROBE_NAT (25 * VI_SEC)
/* after this many lost probes in a row the path counts as lost */
#define MESH_PROBES_LOST 4
/* while relayed, a direct path is tried at least this often */
#define MESH_RETRY_DIRECT (60 * VI_SEC)
#define MESH_RELAY_BAD    (30 * VI_SEC) /* time before a relay that failed is tried again */
#define MESH_CANDIDATES   4
#define MESH_PROBES       24
#define MESH_BAD          3
#define MESH_PAIRS        256

struct mesh_probe {
    uint64_t nonce; /* 0: unused */
    vi_time at;
    struct mesh_addr to;
    bool current; /* sent over the path in use, so it counts for that path */
};

struct mesh_path {
    /* the direct address in use, or the last one that was */
    struct mesh_addr direct;
    struct mesh_addr preferred; /* it is being probed for MESH_EV_PREFER */
    vi_time stays_until;        /* it has answered, and the peer may not have followed yet */
    struct mesh_addr cand[MESH_CANDIDATES]; /* other addresses where the peer was seen */
    unsigned next_cand;
    struct mesh_probe probe[MESH_PROBES];
    unsigned next_probe, lost_in_row;
    vi_time probe_at, quiet_at, burst_at, retry_at, retry_gap;
    unsigned burst; /* number of the present round of probes to all direct addresses */
    vi_time burst_began, heard_direct, heard_here, told_direct, proven_at, since, rtt, meet_at;
    unsigned probes;    /* how many probes over this path have ended, at most 32 */
    uint32_t lost;      /* a bit for each of them, the newest in bit 0 */
    vi_time refused_at; /* when a relay's refusal was passed on to it */
    bool punched, was_relayed;
    bool dropped; /* the relay no longer has a session with us */
    bool urgent;  /* an answer is missing, so probes go out more often */
    bool failing; /* the path is lost, and there is no other */
    enum mesh_path_why why;
    enum mesh_down down;
    struct {
        struct vi_id id;
        vi_time until;
    } bad[MESH_BAD];
};

/* Traffic that we relay between two peers, in one direction. */
struct mesh_pair {
    struct vi_id from, to;
    bool used;
    vi_time filled, last;
    int64_t bytes, packets; /* how much may be relayed now */
};

struct mesh_peer;
struct mesh_admission;

struct mesh_session {
    uint32_t local, remote;
    uint64_t generation, counter; /* counter: the one in the initiator's hello */
    bool confirmed, told;         /* told: the data path has this session's keys */
    enum noise_cipher cipher;
    uint16_t rx_queues;
    vi_time born, confirm_at;
    unsigned confirms;
    uint64_t tx_next, data_sent;
    uint8_t tx_base[NOISE_HASH], rx_base[NOISE_HASH], tx[NOISE_KEY], rx[NOISE_KEY];
    struct mesh_window window;
};

/* A handshake that we began and that isn't answered yet. */
struct mesh_half {
    bool on;
    struct noise_handshake hs;
    uint32_t local;
    vi_time first, next;
    unsigned attempts, bad;
    bool mac_sent, has_cookie;
    uint8_t mac1[MESH_MAC], cookie[MESH_MAC];
    vi_time cookie_until;
};

struct mesh_queued {
    struct mesh_queued *next;
    size_t len;
    uint8_t data[]; /* channel and payload */
};

struct mesh_peer {
    struct vi_id id;
    struct mesh_peer *chain;
    size_t at; /* index in mesh.peers */
    bool up, has_x, has_cert;
    uint8_t x[CERT_KEY];
    struct cert cert, next_cert;
    unsigned ciphers;
    struct mesh_addr addr, hint;
    struct mesh_addr also[MESH_ALSO_MOST]; /* its addresses at other uplinks, as it has told us */
    struct mesh_session *cur, *prev, *next;
    struct mesh_half half;
    struct mesh_queued *head, **tail;
    uint32_t queued;
    uint64_t greatest;     /* hello counter of the newest session that the peer began */
    unsigned refusals;     /* refused handshakes in a row */
    vi_time refused_until; /* no new handshake before */
    vi_time due, last_rx, last_use, keepalive_at, expect_at, rekey_at, hint_after;
    struct mesh_path path;
};

struct mesh_admission {
    bool joiner, asked, answered;
    uint32_t id;
    struct mesh_half half;
    struct mesh_session *s;
    struct vi_id token, peer;
    uint8_t psk[32], x[CERT_KEY];
    struct mesh_trust trust;
    struct mesh_addr addr;
    vi_time born, next, heard; /* heard: when the newest packet came */
    size_t request_len, reply_len;
    uint8_t request[MESH_PAYLOAD_MAX], reply[MESH_PAYLOAD_MAX];
};

struct mesh_slot {
    uint32_t index; /* 0: unused */
    struct mesh_peer *peer;
    struct mesh_admission *adm;
};

struct mesh_node {
    struct mesh_node *next;
    struct mesh_effect fx;
    uint8_t data[];
};

struct mesh_source {
    uint8_t ip[16];
    vi_time since;
    uint32_t unproved, proved;
};

struct mesh {
    struct mesh_config cfg;
    struct vi_rng *rng;
    uint8_t x[CERT_KEY], mac1_key[32], cookie_key[32];
    struct vi_id id;
    vi_time due, now; /* now: the time of the present step */
    struct vi_id relays[MESH_RELAYS];
    unsigned n_relays;
    struct mesh_addr self; /* our own address, which we tell others */
    struct mesh_addr also[MESH_ALSO_MOST];
    vi_time nat_at;          /* when a peer last saw us at another address; 0: never */
    struct mesh_pair *pairs; /* room for MESH_PAIRS, allocated when the first packet is relayed */
    struct mesh_peer **peers, *bucket[MESH_BUCKETS];
    size_t npeers, peers_cap;
    struct mesh_slot *slots;
    uint32_t nslots, slot_hand;
    struct mesh_admission **adm; /* cfg.max_admissions pointers; NULL where free */
    struct mesh_admission *join;
    uint64_t generation, hello_counter;
    uint8_t cookie_secret[32];
    vi_time cookie_born, load_since, hints_since;
    uint32_t load, load_before, hints_out, hints_in;
    struct mesh_source source[MESH_SOURCES];
    struct mesh_released {
        struct mesh_addr addr;
        vi_time until;         /* its session ends there, too */
    } released[MESH_RELEASED]; /* the latest peers that were closed, and are welcome */
    unsigned next_released;
    struct mesh_node *first, **last, *taken, *spare;
    unsigned spares;
    size_t waiting;
    struct mesh_counters n;
};

/* ---- mesh_wire.c: packets and what is in a handshake ----------------------------------------- */

void mesh_label_key(const char *label, const uint8_t x[32], uint8_t key[32]);
void mesh_mac(const void *data, size_t len, const uint8_t *key, size_t key_len,
              uint8_t out[MESH_MAC]);
bool mesh_mac_ok(const void *data, size_t len, const uint8_t *key, size_t key_len,
                 const uint8_t *mac);

enum mesh_path_message {
    MESH_PROBE = 1, /* contains flags and nonce */
    MESH_ACK,       /* contains flags, nonce, and the address that the probe came from */
    MESH_MEET,      /* to a relay, with a peer's id: tell both of us where you see the other */
    MESH_SEEN,      /* from a relay: a peer's id and address */
    MESH_REFUSED,   /* from a relay: a peer's id and the reason */
    MESH_ALSO       /* our other addresses; family 0 after the last */
};
enum { MESH_HEARD = 1 }; /* a flag: your packets reach me directly */
enum mesh_refusal {
    MESH_NO_PEER = 1,
    MESH_NO_SESSION,
    MESH_NOT_DIRECT,
    MESH_TOO_MUCH,
    MESH_NOT_ALLOWED
};
struct mesh_path_msg {
    enum mesh_path_message kind;
    uint8_t flags; /* for REFUSED: the reason */
    uint64_t nonce;
    struct vi_id peer;
    struct mesh_addr addr, also[MESH_ALSO_MOST];
};
/* Writes the channel's byte and the message, at most MESH_PATH_MAX bytes. Returns the length. */
size_t mesh_path_write(const struct mesh_path_msg *msg, uint8_t out[MESH_PATH_MAX]);
/* Reads a message without its channel's byte. Returns 0 or VI_EPROTO. */
int mesh_path_read(struct mesh_path_msg *msg, const uint8_t *data, size_t len);

/* ---- mesh_table.c: peers, indices, effects --------------------------------------------------- */

struct mesh_peer *mesh_peer_get(const struct mesh *m, const struct vi_id *id);
struct mesh_peer *mesh_peer_make(struct mesh *m, const struct vi_id *id);
void mesh_peer_free(struct mesh *m, struct mesh_peer *p);
/* Returns 0 if there is none. */
uint32_t mesh_index_new(struct mesh *m, struct mesh_peer *p, struct mesh_admission *a);
void mesh_index_free(struct mesh *m, uint32_t index);
struct mesh_slot *mesh_index_find(const struct mesh *m, uint32_t index);
bool mesh_reserve(struct mesh *m, unsigned n);
/* uses memory that mesh_reserve() has set aside */
struct mesh_effect *mesh_say(struct mesh *m, enum mesh_effect_kind kind);
int mesh_say_bytes(struct mesh *m, const struct mesh_effect *fx, const void *data, size_t len);
void mesh_datagram(struct mesh *m, const struct mesh_addr *to, const void *data, size_t len);
void mesh_queue_clear(struct mesh_peer *p);
void mesh_touch(struct mesh *m, struct mesh_peer *p);

/* ---- mesh_session.c: transport --------------------------------------------------------------- */

struct mesh_session *mesh_session_new(struct mesh *m, const struct noise_handshake *hs,
                                      uint32_t local, uint32_t remote, enum noise_cipher c,
                                      uint16_t rx_queues, vi_time now);
void mesh_session_drop(struct mesh *m, struct mesh_peer *p, struct mesh_session **s);
void mesh_session_replace(struct mesh *m, struct mesh_peer *p, struct mesh_session *s);
void mesh_session_seal(struct mesh *m, struct mesh_session *s, const struct mesh_addr *to,
                       const uint8_t *data, size_t len);
/* The same for any type of packet on queue 0. `len` is at most MESH_RELAY_MAX - MESH_OVERHEAD. */
void mesh_session_seal_as(struct mesh *m, struct mesh_session *s, enum mesh_packet type,
                          const struct mesh_addr *to, const uint8_t *data, size_t len);
void mesh_say_keys(struct mesh *m, struct mesh_peer *p, struct mesh_session *s);
void mesh_peer_up(struct mesh *m, struct mesh_peer *p);
void mesh_peer_down(struct mesh *m, struct mesh_peer *p, enum mesh_down why, int err);
int mesh_peer_send(struct mesh *m, struct mesh_peer *p, uint8_t channel, const uint8_t *data,
                   size_t len, vi_time now);
void mesh_keepalive(struct mesh *m, struct mesh_peer *p, vi_time now);
void mesh_flush(struct mesh *m, struct mesh_peer *p, vi_time now);
void mesh_on_control(struct mesh *m, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                     size_t len);
void mesh_on_unknown(struct mesh *m, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                     size_t len);
void mesh_on_used(struct mesh *m, vi_time now, uint32_t local, uint64_t sent, uint64_t received,
                  const struct mesh_addr *from);

/* ---- mesh_uplink.c: hosts with several addresses --------------------------------------------- */

/* The same address, but the system chooses from which of ours datagrams leave. */
struct mesh_addr mesh_from_any(const struct mesh_addr *a);
/* Datagrams to the peer leave from this address of ours from now on. */
void mesh_leave_from(struct mesh *m, struct mesh_peer *p, const uint8_t at[16]);
void mesh_routes_changed(struct mesh *m, struct mesh_peer *p, vi_time now);
/* Tells a peer with a new session our other addresses. */
void mesh_tell_also(struct mesh *m, struct mesh_peer *p);
bool mesh_is_self(const struct mesh *m, const struct mesh_addr *a);
/* Is this one of the addresses that the peer states? */
bool mesh_told_us(const struct mesh_peer *p, const struct mesh_addr *a);
void mesh_set_self(struct mesh *m, const struct mesh_addr *self,
                   const struct mesh_addr also[MESH_ALSO_MOST]);

/* ---- mesh_path.c: which way to a peer -------------------------------------------------------- */

void mesh_path_reset(struct mesh_path *path); /* forgets everything about the path */
/* The peer's address is now *to, because of a handshake or because its packets come from there. */
void mesh_path_set(struct mesh_peer *p, const struct mesh_addr *to, vi_time now);
/* An authentic packet came from this address. `newest`: no packet of the current session with a
 * greater counter has come. */
void mesh_path_heard(struct mesh *m, struct mesh_peer *p, const struct mesh_addr *from, bool newest,
                     vi_time now);
/* Sends a path message to the peer at this address. */
void mesh_path_say(struct mesh *m, struct mesh_peer *p, const struct mesh_path_msg *msg,
                   const struct mesh_addr *to);
void mesh_path_said(struct mesh_peer *p, vi_time now);
void mesh_path_down(struct mesh *m, struct mesh_peer *p, enum mesh_down why, vi_time now);
void mesh_path_hint(struct mesh_peer *p, const struct mesh_addr *a, vi_time now);
void mesh_path_prefer(struct mesh *m, struct mesh_peer *p, const struct mesh_addr *a, vi_time now);
void mesh_path_message(struct mesh *m, struct mesh_peer *p, const struct mesh_addr *from,
                       const uint8_t *data, size_t len, vi_time now);
void mesh_path_tick(struct mesh *m, struct mesh_peer *p, vi_time now);
vi_time mesh_path_due(const struct mesh_peer *p);
/* Chooses the address for attempt number n of a handshake. */
void mesh_path_for_init(struct mesh *m, struct mesh_peer *p, unsigned n, vi_time now,
                        struct mesh_addr *to);

/* ---- mesh_relay.c: through another ----------------------------------------------------------- */

static inline bool mesh_direct(const struct mesh_addr *a)
{
    return a->family == 4 || a->family == 6;
}
/* Chooses a relay to p, or returns NULL. It must have direct sessions and not have failed for p
 * recently. Of several it takes preferred ones first, then the fastest, then the lowest id. */
struct mesh_peer *mesh_relay_pick(const struct mesh *m, const struct mesh_peer *p, vi_time now);
void mesh_via(struct mesh_addr *a, const struct vi_id *relay, const struct vi_id *to);
void mesh_relay_send(struct mesh *m, const struct mesh_addr *via, const void *data, size_t len);
/* Handles the plaintext of a relay packet from p. */
void mesh_relay_packet(struct mesh *m, struct mesh_peer *p, const uint8_t *data, size_t len,
                       vi_time now);
void mesh_relay_meet(struct mesh *m, struct mesh_peer *p, const struct vi_id *other, vi_time now);
/* Handles a datagram from the socket or from a relay, by its type. */
void mesh_dispatch(struct mesh *m, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                   size_t len);
int mesh_relay_data(struct mesh *m, uint32_t local, const uint8_t *data, size_t len);

/* ---- mesh_handshake.c ------------------------------------------------------------------------ */

/* Writes the prologue of the handshake that begins with this INIT. Returns its length. */
size_t mesh_prologue(const uint8_t *init, uint8_t out[64]);
void mesh_half_begin(struct mesh *m, struct mesh_peer *p, vi_time now);
void mesh_half_send(struct mesh *m, struct mesh_peer *p, vi_time now);
void mesh_half_end(struct mesh *m, struct mesh_half *h);
int mesh_init_build(struct mesh *m, struct mesh_half *h, int kind, enum noise_cipher c,
                    const uint8_t *x, const struct vi_id *token, const uint8_t *psk, vi_time now,
                    uint8_t out[MESH_INIT_SIZE]);
int mesh_response_build(struct mesh *m, struct noise_handshake *hs, int kind, uint32_t local,
                        uint32_t remote, enum noise_cipher c, int err, uint8_t *out, size_t *len);
int mesh_response_read(struct mesh_half *h, const uint8_t *data, size_t len,
                       struct noise_handshake *hs, struct mesh_hello *hello, uint8_t *buf);
void mesh_on_init(struct mesh *m, vi_time now, const struct mesh_addr *from, const uint8_t *data,
                  size_t len);
void mesh_on_response(struct mesh *m, vi_time now, const struct mesh_addr *from,
                      const uint8_t *data, size_t len);
void mesh_on_cookie(struct mesh *m, vi_time now, const uint8_t *data, size_t len);

/* ---- mesh_admission.c ------------------------------------------------------------------------ */

int mesh_join_begin(struct mesh *m, vi_time now, const struct mesh_event *ev);
int mesh_admission_reply(struct mesh *m, vi_time now, const struct mesh_event *ev);
void mesh_admission_init(struct mesh *m, vi_time now, const struct mesh_addr *from,
                         const uint8_t *data, size_t len);
void mesh_join_response(struct mesh *m, vi_time now, const struct mesh_addr *from,
                        const uint8_t *data, size_t len);
void mesh_admission_control(struct mesh *m, vi_time now, struct mesh_admission *a,
                            const struct mesh_addr *from, const uint8_t *plain, size_t len);
void mesh_admission_free(struct mesh *m, struct mesh_admission **a);
void mesh_admission_tick(struct mesh *m, vi_time now);
vi_time mesh_admission_due(const struct mesh *m);

#endif
