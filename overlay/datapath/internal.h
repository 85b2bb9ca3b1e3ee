/* What the files of the data path share.
 *
 * Threads read three things that the owner replaces as a whole: the switch's table, the keyring,
 * and the TAPs. They load these pointers once for each batch. During a batch a thread publishes the
 * epoch in which it began, and after it 0. What was replaced is freed when each thread is in no
 * batch, or in one that began later ("quiescent state based reclamation"). Every other field has a
 * comment that says who may use it. */
#ifndef OVERLAY_DATAPATH_INTERNAL_H
#define OVERLAY_DATAPATH_INTERNAL_H

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "overlay/session/aead.h"
#include "overlay/datapath/datapath.h"
#include "overlay/datapath/fair.h"
#include "overlay/datapath/flows.h"
#include "overlay/datapath/gso.h"
#include "overlay/datapath/health.h"
#include "overlay/datapath/held.h"
#include "overlay/switch/matrix.h"
#include "overlay/datapath/pmtu.h"
#include "overlay/datapath/reassembly.h"
#include "overlay/datapath/shares.h"
#include "overlay/datapath/spread.h"
#include "overlay/datapath/uplink.h"

#define INNER            3 /* environment's number 2 bytes, flags 1 */
#define FRAGMENT         6 /* id 2 bytes, offset 2, total length 2 */
#define FLAG_FRAGMENT    1
#define FLAG_AGAIN       4
#define FLAG_PARTIAL     8
#define FLAG_SPREAD      16
#define KIND_PROBE       1
#define KIND_ANSWER      2
#define KIND_PORT_PROBE  (3 | FLAG_SPREAD)
#define KIND_PORT_ANSWER 4
#define ANSWER           (3 + 4 + 4 + 8 + 8)
#define PORT_ANSWER      (3 + 4 + 2 + 16)

#define HEAVY     0 /* the two lanes */
#define LIGHT     1
#define TX_QUEUES (DATAPATH_THREADS * DATAPATH_LANES)

#define PATH_MOST     (DATAPATH_FRAME_MAX + DATAPATH_OVERHEAD)
#define RECV_MSGS     4
#define RECV_BYTES    65536
#define OTHER_BYTES   2048 /* more than any control datagram has */
#define SEND_BYTES    65000
#define SEND_SEGMENTS 64 /* UDP_MAX_SEGMENTS of kernels before 6.9 */
#define TAP_BYTES     (VNET_HDR + PARCEL_MOST)
/* A turn sends frames of so much cost (fair.h), and writes as much to the TAPs. A conversation
 * waits for a whole turn at each of its hops, so beside one a turn has a single superframe.
 * Otherwise turns are longer, which saves system calls and wake-ups. */
#define TURN_SHORT (64u << 10)
#define TURN_LONG  (256u << 10)
#define TALK_LASTS (250 * VI_MSEC)
/* A descriptor is read further than a turn passes on, so that frames wait in the fair queues and
 * not in the kernel's. */
#define READ_FRAMES 64
#define READ_AHEAD  (192u << 10) /* at a TAP */
#define RETIRED     256
#define PATH_IDLE   (5 * VI_SEC)
/* With the relay's headers around it, such a datagram still fits an Ethernet frame. */
#define VIA_MOST (MESH_INNER_MAX - MESH_VIA_OVERHEAD)

union udp_addr {
    struct sockaddr s;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Where a message came from, and to which of our addresses (mesh_addr.at). */
struct origin {
    union udp_addr from;
    uint8_t at[16];
};

/* The path to a peer. It survives the peer's sessions. */
struct path {
    struct path *next; /* the owner's */
    unsigned refs;     /* the owner's: number of sessions that use it */
    struct vi_id peer;
    struct mesh_addr addr;  /* the owner's */
    _Atomic unsigned bytes; /* size of a datagram */
    _Atomic bool gso;       /* segmentation offload may be used */
    _Atomic bool resting;   /* nobody uses the path, so it isn't probed */
    _Atomic vi_time used_at;
    /* Sets of source ports: those that reach the peer, and those that frames have left from since
     * the first thread last looked. */
    _Atomic uint32_t ports, used_ports;
    struct recent sent; /* of heavy flows; protected by outlets.lock */
    /* protects the following fields; taken only for probes and their answers */
    pthread_mutex_t lock;
    struct pmtu pmtu;
    struct spread spread;
    struct health health;
    uint32_t counted; /* the peer's index of the session that these counts are of */
    uint64_t counted_good, counted_bad;
};

struct tx_queue {
    struct aead_key key;
    uint64_t counter;      /* only for its thread */
    _Atomic uint64_t sent; /* packets since the session began */
};

struct rx_queue {
    struct aead_key key;
    struct mesh_window window; /* only for its thread */
    _Atomic uint64_t received, failed;
    _Atomic uint64_t direct; /* of those received: they came from the peer's main port */
};

struct session {
    struct mesh_keys keys; /* `addr` and `send` may be outdated: the route has the present ones */
    struct path *path;
    struct tx_queue *tx[TX_QUEUES];
    struct rx_queue *_Atomic rx[MESH_QUEUES]; /* created by the threads that use them */
    /* for each thread: where the newest packet came from */
    struct origin seen[DATAPATH_THREADS];
    /* the same for the owner; protected by datapath.mail */
    struct mesh_addr from;
    uint64_t said_sent[TX_QUEUES], said_received; /* the owner's: what it has reported already */
};

struct route {
    struct session *s;
    bool send;
    struct mesh_addr addr;
    union udp_addr to;
    socklen_t to_len;
    size_t leave_len; /* of `leave`, which says from which of our addresses: uplink.h */
    _Alignas(struct cmsghdr) uint8_t leave[UPLINK_LEAVES];
};

struct keyring {
    unsigned n, mask;
    struct route *routes;
    /* Hash tables with index into routes + 1. by_peer finds the newest route that may be used to
     * send. */
    uint32_t *by_local, *by_peer;
};

struct tap {
    struct vi_id env;
    unsigned n; /* number of queues; 0: there is no TAP */
    int fd[DATAPATH_THREADS];
    bool vnet, udp; /* accepts superframes; of UDP too */
};

struct taps {
    struct tap tap[SWITCH_ENVS];
};

/* The place in env_at or tap_at that is for this environment, and for few others. */
static inline unsigned env_bucket(const struct vi_id *env)
{
    return (unsigned)(env->b[0] | env->b[1] << 8) % SWITCH_ENVS;
}

struct counters {
#define X(name) _Atomic uint64_t name;
    DATAPATH_COUNTERS(X)
#undef X
    _Atomic uint64_t dropped[FORWARD_REASONS];
};

struct env_counters {
    /* the opening of the environment (see switch_env_table) that these counters belong to */
    _Atomic uint64_t serial;
#define X(name) _Atomic uint64_t name;
    DATAPATH_ENV_COUNTERS(X)
#undef X
    _Atomic uint64_t dropped[FORWARD_REASONS];
};

/* Only one thread writes each counter, so no lock is needed. */
static inline void count(_Atomic uint64_t *c, uint64_t n)
{
    atomic_store_explicit(c, atomic_load_explicit(c, memory_order_relaxed) + n,
                          memory_order_relaxed);
}

/* How a packet leaves. */
struct way {
    unsigned lane;
    int socket; /* of a further source port; 0: the thread's own for that lane */
    /* The frame isn't needed afterwards, and INNER bytes before it are free. That saves a copy. */
    bool may_spoil;
};

/* Datagrams to one peer that one sendmsg can send. All have the same size, except that the last may
 * be smaller. */
struct send_batch {
    const struct route *to;
    struct way way;
    size_t size, bytes;
    unsigned n;
    bool closed;
    uint8_t buf[SEND_BYTES + PATH_MOST];
};

struct receive_batch {
    bool is_bulky; /* the latest messages were large */
    struct mmsghdr msg[RECV_MSGS];
    struct iovec iov[RECV_MSGS];
    struct origin from[RECV_MSGS];
    _Alignas(struct cmsghdr) uint8_t control[RECV_MSGS][UPLINK_CONTROL];
    uint8_t buf[RECV_MSGS][RECV_BYTES];
};

/* A packet to or from a relay. */
struct via_packet {
    uint32_t local;
    size_t len;
    uint8_t bytes[PATH_MOST];
};

#define SEEN_CLAIMS 128

struct seen_claim {
    struct datapath_claim claim;
    vi_time at; /* 0: there is none */
};

/* What was decided about the latest frame from a peer, in this batch. The segments of a superframe
 * all have the same Ethernet header, so they need no further look into the table. */
struct latest_frame {
    const struct switch_env_table *table; /* NULL: there is none */
    const struct session *session;
    bool again;
    uint8_t header[14];
    struct forward_decision decision;
    uint64_t frames, bytes; /* that have gone to the TAP, and aren't counted yet */
};

struct worker {
    struct datapath *d;
    unsigned index;
    pthread_t thread;
    bool running;      /* the owner's */
    _Atomic pid_t tid; /* 0: it hasn't begun yet */
    atomic_bool wants_priority;
    int epoll, event, udp_fd[DATAPATH_LANES];
    _Atomic uint64_t epoch; /* 0: not in a batch */
    struct counters n;
    unsigned n_injected; /* protected by datapath.mail */
    struct via_packet *injected;
    /* Only the thread itself uses this and the following fields. */
    vi_time now, next_tick;
    vi_time next_hold;          /* when the first thread looks after the held frames again */
    struct switch_table *table; /* the table of the present batch */
    struct keyring *keyring;
    struct taps *taps;
    /* where an environment was found last in the table and in taps, by its id */
    uint16_t env_at[SWITCH_ENVS], tap_at[SWITCH_ENVS];
    vi_time learns_at; /* no MAC address may be reported before */
    struct seen_claim claims[SEEN_CLAIMS];
    uint16_t fragment;
    struct way way; /* of the frame that is being sent */
    bool gro;
    struct health gro_health, tap_health;
    uint64_t gro_good, gro_bad; /* as last reported */
    vi_time judge_at;
    struct latest_frame latest;
    const struct tap *run_tap;
    struct gso_run run;
    struct send_batch send[DATAPATH_LANES];
    struct flows flows;
    struct parcels parcels;
    struct parcel *reading; /* the next frame from a TAP is read into this */
    struct fair out, in;
    vi_time unpark_at, parked_for; /* when the flows that wait for their link try again */
    vi_time talked_at;             /* when a light frame last carried something */
    unsigned in_lane;              /* of the socket whose messages are being handled */
    bool is_behind;                /* more may wait in the socket than what is being handled */
    uint64_t last_flow;            /* of the latest frame that came in */
    struct receive_batch receive[DATAPATH_LANES];
    struct reassembly parts;
    struct matrix matrix;                 /* other threads read it */
    struct env_counters env[SWITCH_ENVS]; /* other threads read these too */
    uint8_t segment[TAP_BYTES], probe[PATH_MOST];
};

static inline size_t turn_of(const struct worker *w)
{
    return w->now - w->talked_at < TALK_LASTS ? TURN_SHORT : TURN_LONG;
}

/* Notes a light frame. The acknowledgements of streams are no conversation. */
static inline void turn_sees(struct worker *w, const struct vnet_frame *f, size_t len)
{
    if (f->proto != IPPROTO_TCP || len > f->payload)
        w->talked_at = w->now;
}

struct unknown {
    struct mesh_addr from;
    size_t len;
    uint8_t bytes[OTHER_BYTES];
};

/* The limits of an environment, which all threads share. */
struct env_rates {
    vi_time now; /* the latest that a thread has brought */
    struct forward_rates rates;
};

/* The sockets of the further source ports. Light flows share one for each port. Heavy flows have
 * one for each port and peer, so that it shows what the kernel has still to send there. */
#define OUTLET_PEERS 4 /* for each port; flows to further ones share */
struct outlets {
    unsigned n;
    struct source_port {
        uint16_t number;
        int light;
        struct outlet {
            int socket; /* 0: not opened yet; it stays open until the data path stops */
            struct vi_id peer;
            size_t most, unsent;
            vi_time looked_at, used_at;
        } heavy[OUTLET_PEERS];
    } port[DATAPATH_PORTS + 1]; /* by the numbers of spread.h */
    pthread_mutex_t lock;       /* protects each `heavy`, and what follows */
    struct shares shares;
};

struct holds {
    /* One bit for each held address, by its last byte. So other frames need no lock. */
    _Atomic uint64_t filter;
    pthread_mutex_t lock; /* protects what follows */
    size_t bytes;
    unsigned n;
    struct hold {
        struct vi_id env;
        uint8_t mac[6];
        enum datapath_hold state;
        bool flows;       /* its frames are being delivered */
        size_t came;      /* bytes that have come since the last delivery */
        vi_time paced_at; /* none of the older ones leaves before */
        struct held frames;
    } hold[DATAPATH_HOLDS];
};

struct saved_list {
    pthread_mutex_t lock; /* protects what follows, but `n` may be read without it */
    _Atomic unsigned n;
    struct saved_listener {
        struct datapath_saved is;
        bool is_called;
    } * guest;
};

struct datapath {
    struct datapath_config cfg;
    struct datapath_offload offload;
    unsigned threads, lanes;
    struct worker *worker[DATAPATH_THREADS];
    _Atomic bool ending;
    _Atomic uint64_t epoch;
    struct switch_table *_Atomic table;
    struct keyring *_Atomic keyring;
    struct taps *_Atomic taps;
    uint64_t seed; /* of the flows' keys */
    struct forward_limits limits;
    struct env_rates rates[SWITCH_ENVS];
    pthread_mutex_t rates_lock[SWITCH_ENVS]; /* apart, so that unused rates take no memory */
    struct outlets outlets;
    struct holds holds;
    struct saved_list saved;
    /* protects what the owner writes against other callers; our own threads never take it */
    pthread_mutex_t owner;
    struct path *paths;
    unsigned n_routes;
    struct route routes[DATAPATH_SESSIONS]; /* the next keyring is made of these */
    struct counters n;
    unsigned n_retired;
    struct retired {
        uint64_t epoch;
        void (*end)(struct datapath *d, void *what);
        void *what;
    } retired[RETIRED];
    pthread_mutex_t mail; /* protects what threads leave for the owner */
    unsigned n_unknown;
    struct unknown unknown[DATAPATH_UNKNOWN];
    struct forward_rate learn;
    unsigned n_claims;
    struct datapath_claim claims[DATAPATH_CLAIMS];
    unsigned n_relayed;
    /* room for DATAPATH_RELAYED packets, allocated with the first one */
    struct via_packet *relayed;
};

/* datapath.c: frees what was replaced when no thread reads it any more */
void datapath_retire(struct datapath *d, void (*end)(struct datapath *d, void *what), void *what);
void datapath_synchronize(struct datapath *d);
void datapath_poke(struct worker *w);

/* keys.c */
const struct route *route_find(const struct keyring *k, uint32_t local);
const struct route *route_to(const struct keyring *k, const struct vi_id *peer, vi_time now);
/* Returns the set of further source ports that frames may take. */
uint32_t route_ports(const struct route *r);
void keys_free(struct datapath *d);

/* tap.c */
int tap_queue(const struct worker *w, const struct tap *t);
/* These return NULL if the environment isn't there (yet). */
const struct tap *tap_of(struct worker *w, const struct vi_id *env);
const struct switch_env_table *tap_table(struct worker *w, const struct vi_id *env);
uint64_t tap_flow(const struct worker *w, const struct tap *t, const uint8_t *frame, size_t len,
                  const struct vnet_frame *f);
void taps_free(struct datapath *d);

/* out.c */
/* Reads what waits at a TAP into the fair queues. */
void out_read(struct worker *w, unsigned slot);
/* Sends from them, up to the limit of a turn. */
void out_turn(struct worker *w);

/* in.c */
/* Collects a frame for a TAP. It must stay valid until in_flush(). */
void in_frame(struct worker *w, const struct tap *t, uint8_t *frame, size_t len, bool partial);
/* Writes what was collected, or puts it into the fair queues. */
void in_flush(struct worker *w);
/* Writes from them, up to the limit of a turn. */
void in_turn(struct worker *w);
/* Writes a frame or a superframe at once. It may be changed. */
void in_write(struct worker *w, const struct tap *t, uint8_t *frame, size_t len,
              const struct vnet_frame *f);

/* outlets.c */
void outlets_open(struct datapath *d);
void outlets_close(struct datapath *d);
/* Returns the socket on which the environment of this TAP may now send so many bytes of a heavy
 * flow. -1: they must wait for the link. */
int outlets_admit(struct worker *w, unsigned slot, struct path *p, unsigned port, size_t bytes);

/* hold.c */
/* Looks at a frame that came from a TAP (`f` describes it), or from a peer (with these flags).
 * Returns true if it is held, so that it must not go where it was decided to. */
bool hold_from_tap(struct worker *w, const struct switch_env_table *t,
                   const struct forward_decision *to, const uint8_t *frame, size_t len,
                   const struct vnet_frame *f);
bool hold_from_peer(struct worker *w, const struct switch_env_table *t,
                    const struct forward_decision *to, const uint8_t *frame, size_t len,
                    uint8_t flags);
/* Delivers what may go on. Only for the first thread. Returns when to call it again. */
vi_time hold_turn(struct worker *w);
void holds_free(struct datapath *d);
/* A bridge that gets a station's frame from the TAP looks for that station there. So frames in the
 * name of one that isn't behind the TAP get this sender, which IP and ARP don't mind. */
extern const uint8_t datapath_stand_in[6];

/* saved.c */
void saved_hear(struct worker *w, const struct switch_env_table *t, const uint8_t *frame,
                size_t len);
/* Returns whether a frame with this decision may be for a saved guest. It is cheap enough for every
 * frame. */
static inline bool saved_may_hear(const struct worker *w, const struct forward_decision *f)
{
    return !f->dst_known && (f->to != FORWARD_DROP || f->why == FORWARD_STAYS) &&
           atomic_load_explicit(&w->d->saved.n, memory_order_relaxed);
}

/* tx.c */
void tx_frame(struct worker *w, const struct switch_env_table *t, unsigned peer, struct way way,
              uint8_t flags, uint8_t *frame, size_t len, const struct vnet_frame *super);
void tx_flush(struct worker *w);
void tx_flush_light(struct worker *w);
/* Sends a packet of the data path's own at once. `len` is the plaintext's length. Returns 0 or an
 * errno. */
int tx_own(struct worker *w, const struct route *r, unsigned port, uint8_t *datagram, size_t len);

/* seen.c */
void seen_claim(struct worker *w, const struct vi_id *env, const uint8_t *frame, size_t len);
/* Not if it was reported less than `again` ago. */
void seen_stranger(struct worker *w, const struct vi_id *env, const uint8_t *frame, vi_time again);
struct env_counters *seen_counters(struct worker *w, const struct switch_env_table *t);
void seen_drop(struct worker *w, const struct switch_env_table *t, enum forward_why why);
void seen_traffic(struct worker *w, const struct vi_id *env, const struct forward_decision *f,
                  const uint8_t *frame, uint64_t frames, size_t len);

/* rx.c */
void rx_socket(struct worker *w, unsigned lane);
void rx_gro(struct worker *w, bool on);
void rx_address(struct mesh_addr *a, const struct origin *o);

/* Handles one datagram in place, without a source address. Frames in it must stay valid until
 * rx_flush(). */
void rx_packet(struct worker *w, uint8_t *p, size_t len);
void rx_flush(struct worker *w);

/* via.c */
/* Returns 0 or an errno. */
int via_send(struct worker *w, const struct route *r, const uint8_t *datagram, size_t len);
void via_receive(struct worker *w);
/* Does another thread have this receiving queue? */
bool via_is_others(const struct worker *w, unsigned queue);
/* Gives a data packet to the thread that has its queue. False: it is no such packet, or too many
 * wait. */
bool via_hand_over(struct datapath *d, const uint8_t *data, size_t len);
void via_free(struct datapath *d);

/* path.c */
unsigned path_start_bytes(const struct datapath *d, const struct mesh_addr *addr);
void path_used(struct worker *w, struct path *p);
/* The path is in use. Returns whether it rested: the first thread must look after it again then. */
bool path_wake(struct path *p, vi_time now);
void path_refused(struct worker *w, struct path *p, size_t size);
void path_gso_failed(struct worker *w, struct path *p);
void path_packet(struct worker *w, const struct route *r, const struct origin *from,
                 const uint8_t *plain, size_t len);
/* Probes all paths in use. Returns when to call it again. */
vi_time path_tick(struct worker *w);

#endif
