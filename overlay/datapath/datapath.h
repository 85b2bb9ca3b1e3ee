/* The data path: carries frames between the environments' TAPs and the UDP sockets, in threads of
 * its own. The rest of the program hands it whole tables and keys, which the threads read without
 * locks, and reads its counters.
 *
 * A data packet's plaintext begins with the environment's number at the receiver (2 bytes) and
 * flags (1). Then follows the frame. With the flag FRAGMENT there follow id 2, offset 2, total
 * length 2, and a part of a frame. All numbers are big-endian.
 *
 * Number 0 is for the data path's own packets: kind 1 byte (probe or answer), id 4. An answer also
 * has the session's receiver index 4, packets received 8, and packets that weren't authentic 8.
 * The answer to a source port's probe (spread.h) has instead the port 2 and the address 16 from
 * which the probe came.
 *
 * A packet with the flag SPREAD has left from a further source port, and says nothing about where
 * its sender can be reached.
 *
 * A frame with the flag PARTIAL has only the pseudo-header's sum in its TCP or UDP checksum field.
 * The AEAD protects it on its way, and the receiver tells its TAP that the checksum is unfinished.
 *
 * Superframes from a TAP are split into one packet for each frame (gso.h), sent with one sendmsg
 * (UDP_SEGMENT), received with one recvmsg (UDP_GRO), and joined again. No frame waits for more to
 * come. */
#ifndef OVERLAY_DATAPATH_H
#define OVERLAY_DATAPATH_H

#include <sys/types.h>

#include "overlay/switch/matrix.h"
#include "overlay/session/mesh.h"
#include "overlay/switch/switch.h"

#define DATAPATH_VNET_HDR  10   /* bytes before each frame that is read from or written to a TAP */
#define DATAPATH_FRAME_MAX 9216 /* superframes may be longer */
#define DATAPATH_OVERHEAD  (MESH_OVERHEAD + 3) /* bytes of a datagram in addition to the frame */
#define DATAPATH_SESSIONS  4096
/* Packets that wait to be sent through a relay, and packets that came through one. Further ones are
 * dropped. */
#define DATAPATH_RELAYED 512
/* packets of unknown sessions, and control datagrams, that wait for the mesh; further ones are
 * dropped */
#define DATAPATH_UNKNOWN 64
#define DATAPATH_THREADS 8
/* Claimed addresses that wait to be collected. Further ones are dropped, and guests claim them
 * again. */
#define DATAPATH_CLAIMS 64
#define DATAPATH_LANES  2
#define DATAPATH_PORTS  16  /* further source ports */
#define DATAPATH_HOLDS  128 /* MAC addresses whose frames are held at once; others' are lost */

/* clang-format off */
#define DATAPATH_COUNTERS(X)                                                                       \
    X(tx_frames) X(tx_bytes) X(tx_packets) X(rx_frames) X(rx_bytes) X(rx_packets)                  \
    X(tx_no_session) X(tx_no_number) X(tx_errors) X(tx_busy) X(tx_too_big) X(tx_superframes)       \
    X(tx_gso) X(tx_gso_refused) X(rx_short) X(rx_unknown) X(rx_replay) X(rx_auth) X(rx_number)     \
    X(rx_old) X(rx_stray) X(rx_moved) X(rx_gro) X(rx_superframes) X(rx_fragments)                  \
    X(rx_incomplete) X(tap_errors) X(tap_refused) X(tap_header) X(too_long) X(tx_asked) X(probes)  \
    X(black_holes) X(gso_off) X(gro_off) X(tx_relayed) X(rx_relayed) X(tx_relay_full)              \
    X(rx_relay_full) X(tx_light) X(tx_backlog) X(rx_backlog) X(tx_spread) X(tx_waits) X(held)      \
    X(held_lost)
/* clang-format on */
struct datapath_counters {
#define X(name) uint64_t name;
    DATAPATH_COUNTERS(X)
#undef X
    uint64_t dropped[FORWARD_REASONS];
};

/* The counters of one environment. */
#define DATAPATH_ENV_COUNTERS(X)                                                                   \
    X(tx_frames) X(tx_bytes) X(rx_frames) X(rx_bytes) X(tx_asked) X(tx_no_session) X(tx_no_number)
struct datapath_env_counters {
#define X(name) uint64_t name;
    DATAPATH_ENV_COUNTERS(X)
#undef X
    uint64_t dropped[FORWARD_REASONS];
};

/* The size of the datagrams that the kernel has joined to this message of `len` bytes (UDP_GRO);
 * the last one may be smaller. It is `len` if there is only one. */
struct msghdr;
size_t datapath_joined_size(struct msghdr *m, size_t len);

struct datapath_config {
    /* The data sockets (see udp.h), which the caller keeps open. Those of thread t begin at t *
     * lanes. Socket i sends with queue i + 1. */
    int udp_fd[DATAPATH_THREADS * DATAPATH_LANES];
    unsigned threads; /* 0 means 1 */
    /* 0 means 1. With 2, flows that carry little (flows.h) have a queue and a socket of their own,
     * which are served first. */
    unsigned lanes;
    unsigned ports; /* further source ports, up to DATAPATH_PORTS; they need two lanes */
    bool is_urgent; /* the threads want a real-time priority: urgency.h */
    bool no_gso;    /* never use UDP_SEGMENT and UDP_GRO, even if datapath_selftest() allows it */
    bool no_vnet;   /* use no superframes and no unfinished checksums at the TAPs */
    /* The UDP payload of a datagram over IPv4, from 548 to 9251 bytes; over IPv6 it is 20 less. 0:
     * each path's size is found by probes (pmtu.h). */
    unsigned path_bytes;
    bool no_learn; /* don't report MAC addresses that nobody states (datapath_collect_claims) */
    /* Limits for each environment, in all threads together. If `all` is 0, forward_defaults is
     * used. */
    struct forward_limits limits;
    void *arg;
    /* Called in a thread of the data path when there is something to collect. It must do nothing
     * but wake the owner. */
    void (*wake)(void *arg);
};

/* Tests whether this kernel handles UDP_SEGMENT and UDP_GRO correctly. It sends to itself over
 * loopback, which takes milliseconds. */
struct datapath_offload {
    bool gso, gro;
};
void datapath_selftest(struct datapath_offload *out);

struct datapath;
/* Tests the kernel and starts the threads. Returns NULL if there is no memory or no thread. */
struct datapath *datapath_start(const struct datapath_config *cfg);
/* Stops the threads and closes the TAPs. */
void datapath_stop(struct datapath *d);
/* Replaces the whole table, and takes ownership of the new one. */
void datapath_set_table(struct datapath *d, struct switch_table *t);
/* Takes new, changed or withdrawn keys of a session. */
void datapath_set_keys(struct datapath *d, const struct mesh_keys *k);
/* Sets the TAP of an environment, and takes ownership of `fd`, which must be non-blocking. -1
 * closes the TAP and its queues. `vnet`: its kernel was tested to handle superframes correctly
 * (peer/root/agent/bridges/tap_check.h). */
void datapath_set_tap(struct datapath *d, const struct vi_id *env, int fd, bool vnet);
/* Shows the bridge that this MAC address is behind the environment's TAP now, by a frame as QEMU
 * and Xen send it for a guest that has migrated: a reverse ARP request (RFC 903). */
void datapath_show(struct datapath *d, const struct vi_id *env, const uint8_t mac[6]);
/* Gives the bridge another short frame. */
void datapath_write(struct datapath *d, const struct vi_id *env,
                    const uint8_t frame[FRAME_ANNOUNCEMENT]);
/* Adds a queue to the same TAP, for the next thread that has none, and takes ownership of `fd`. A
 * queue that no thread needs is closed. */
void datapath_add_queue(struct datapath *d, const struct vi_id *env, int fd);

/* What becomes of the frames for a guest that migrates. held.h has the bounds. */
enum datapath_hold {
    /* It is suspended here. They are held, and follow it when the table has it on another host. */
    DATAPATH_LEAVES,
    /* It will run here. They are held until a frame comes from it. */
    DATAPATH_ARRIVES,
    /* The same for a guest that was to leave, but only if its frames are being held. */
    DATAPATH_RESUMES,
    /* They are delivered to where the table has it, and no further ones are held. */
    DATAPATH_RELEASE
};
void datapath_hold(struct datapath *d, const struct vi_id *env, const uint8_t mac[6],
                   enum datapath_hold what);

/* A saved guest has no port in the bridge. The data path answers ARP in its place, and notes a new
 * TCP connection to it, unless a cluster's housekeeping makes that. */
struct datapath_saved {
    struct vi_id env, guest;
    uint8_t mac[6], ip[IP_BYTES];
};
/* Replaces the list of these guests, and forgets which of them were called. */
void datapath_set_saved(struct datapath *d, const struct datapath_saved *guests, unsigned n);
/* Hands over the guests to which somebody has tried to connect. `each` must not call the data
 * path. */
void datapath_collect_called(struct datapath *d, void (*each)(void *arg, const struct vi_id *guest),
                             void *arg);

void datapath_counters(struct datapath *d, struct datapath_counters *out);
/* Counted since the environment was opened here. Returns false if it isn't open. */
bool datapath_env_counters(struct datapath *d, const struct vi_id *env,
                           struct datapath_env_counters *out);

/* The properties of the path to a peer. */
struct datapath_path {
    unsigned bytes; /* UDP payload of a datagram */
    /* gso: segmentation offload is used; found: the search for the size has ended */
    bool gso, found;
    unsigned ports;                 /* further source ports that reach the peer */
    unsigned lossy_ports, loss_pct; /* those that were left for their loss, and the worst loss */
    enum noise_cipher cipher;
};
/* Returns false if there is no session with this peer. */
bool datapath_path(struct datapath *d, const struct vi_id *peer, struct datapath_path *out);
/* Returns how many bytes of UDP payload this path surely carries now, and finds out whether it
 * carries more, as if it had just been used. */
unsigned datapath_measure(struct datapath *d, const struct vi_id *peer);

struct datapath_state {
    unsigned threads;
    bool gso, gro;            /* the kernel can do it, and it isn't turned off */
    unsigned taps, taps_vnet; /* all TAPs, and those that accept superframes */
};
void datapath_state(struct datapath *d, struct datapath_state *out);

/* How long each thread has run since its start, and how long it has waited for a CPU. */
struct datapath_load {
    unsigned threads;
    vi_time ran[DATAPATH_THREADS], waited[DATAPATH_THREADS];
};
void datapath_load(struct datapath *d, struct datapath_load *out);
/* Hands over the threads that ask for a real-time priority. They give it up by themselves. */
void datapath_collect_urgent(struct datapath *d, void (*each)(void *arg, pid_t thread), void *arg);

/* Hands over what the mesh needs to know: how much each session has carried since the last call
 * (`sent` counts its busiest queue), and datagrams for the mesh. Either function may be
 * NULL. */
void datapath_collect(struct datapath *d,
                      void (*used)(void *arg, uint32_t local, uint64_t sent, uint64_t received,
                                   const struct mesh_addr *from),
                      void (*unknown)(void *arg, const struct mesh_addr *from, const uint8_t *data,
                                      size_t len),
                      void *arg);
/* Hands over packets for peers behind a relay (their address is MESH_VIA), oldest first. The mesh
 * gets them as MESH_EV_RELAYED. */
void datapath_collect_relayed(struct datapath *d,
                              void (*each)(void *arg, uint32_t local, const uint8_t *data,
                                           size_t len),
                              void *arg);
/* Handles a data packet that came through a relay (MESH_FX_DATA), or to a socket for other
 * datagrams, as if it had come from the socket. */
void datapath_inject(struct datapath *d, const uint8_t *data, size_t len);

/* Something that a guest here has shown: by ARP or neighbour discovery, that it has this IP
 * address; or, without an IP address, that there is a MAC address which nobody states. The same
 * claim is reported at most once a minute, unless the table has the address elsewhere. At most
 * DATAPATH_LEARN_PER_S MAC addresses are reported per second. wake() tells when there
 * are new claims. */
struct datapath_claim {
    struct vi_id env;
    uint8_t mac[6], ip[IP_BYTES]; /* ip: all zero if there is none */
};
#define DATAPATH_LEARN_PER_S 50
void datapath_collect_claims(struct datapath *d,
                             void (*each)(void *arg, const struct datapath_claim *c), void *arg);

/* Lists how much this host's guests in env have sent to other hosts and received from them, in at
 * most `cap` rows. */
unsigned datapath_traffic(struct datapath *d, const struct vi_id *env, struct matrix_row *rows,
                          unsigned cap);

#endif
