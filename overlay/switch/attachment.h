/* Makes sure that only one host bridges a LAN into an environment, since two would make a loop. A
 * pure state machine, one for each environment and LAN.
 *
 * Each host that has attached an interface sends a beacon there once a second. That is a signed
 * broadcast frame, which no environment carries further. If two hosts hear each other, they have
 * attached the same LAN. The one that attached it first keeps it. The other takes its interface out
 * of the bridge and waits.
 *
 *   LISTENING --3 s without a beacon--> ON            (claims the LAN, then joins the bridge)
 *   LISTENING, ON --beacon of an older one--> HELD    (leaves the bridge)
 *   HELD --10 s without one--> ON
 *
 * A host that is HELD is a spare. One that becomes ON sends a beacon, and joins the bridge only
 * after ATTACH_CLAIM, so that all others have given way by then. A process that restarts while the
 * interface is in the bridge begins with ON.
 *
 * If a cable joins two attached LANs, both hosts stay ON until the next beacon. forward.c drops
 * what would go round meanwhile. */
#ifndef PEER_ATTACH_H
#define PEER_ATTACH_H

#include "peer/base/clock.h"
#include "peer/base/id.h"

/* The beacons' EtherType: IEEE 802's second local experimental type (RFC 9542, appendix B.2). */
#define ATTACH_TYPE   0x88b6
#define ATTACH_FRAME  135 /* length of a beacon in bytes */
#define ATTACH_LISTEN (3 * VI_SEC)
#define ATTACH_EVERY  VI_SEC
#define ATTACH_CLAIM  (500 * VI_MSEC)
#define ATTACH_HOLD   (10 * VI_SEC)

/* The same frame also proves that two hosts have one LAN (peer/daemon/ethernet/proof.c). */
enum attach_kind { ATTACH_BEACON, ATTACH_QUESTION, ATTACH_ANSWER };

struct attach_beacon {
    struct vi_id env, host;
    /* When the LAN was attached, in µs since 1970. The lower rank wins, and of equal ones the lower
     * id. */
    uint64_t rank;
    uint64_t count; /* grows with each beacon */
    enum attach_kind kind;
};

/* Writes a whole frame, signed with the host's Ed25519 secret key (64 bytes). */
void attach_beacon_encode(const struct attach_beacon *b, const uint8_t sk[64],
                          uint8_t out[ATTACH_FRAME]);
/* Reads a beacon without checking its signature. Returns false if the frame isn't a beacon. */
bool attach_beacon_decode(struct attach_beacon *b, const uint8_t *frame, size_t len);
/* Has the frame, from which b was read, the MAC addresses that attach_beacon_encode() gives it? */
bool attach_beacon_has_addresses(const struct attach_beacon *b, const uint8_t frame[ATTACH_FRAME]);
/* Checks the signature of a frame that attach_beacon_decode() has accepted. */
bool attach_beacon_verify(const uint8_t frame[ATTACH_FRAME], const uint8_t pk[32]);

enum attach_state { ATTACH_LISTENING, ATTACH_ON, ATTACH_HELD };

struct attach {
    struct vi_id self;
    uint64_t rank;
    enum attach_state state;
    vi_time until;   /* LISTENING, HELD: when this state ends; ON: when the claim does */
    vi_time next;    /* when the next beacon is due */
    struct vi_id by; /* the last host heard that was older than us */
    uint64_t by_count;
};

/* `on`: the interface is in the bridge already. */
void attach_begin(struct attach *a, const struct vi_id *self, uint64_t rank, bool on, vi_time now);
/* Call this with an authentic beacon of the same environment that came in at our interface. */
void attach_heard(struct attach *a, vi_time now, const struct attach_beacon *b);
/* Changes the state when it is time. Returns true if a beacon is due. */
bool attach_tick(struct attach *a, vi_time now);
/* Is the interface to be in the bridge? */
bool attach_is_joined(const struct attach *a, vi_time now);
vi_time attach_deadline(const struct attach *a);

#endif
