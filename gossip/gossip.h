/* Membership, failure detection, load summaries and signed records, as a pure core. Two instances
 * of it run in a daemon: one for the hosts of a domain, one for the representatives of a
 * federation. gossip/protocol.md has the messages and the states.
 *
 * The protocol is SWIM with suspicion, incarnation numbers (§4.2) and round-robin probing (§4.3):
 * Das, Gupta, Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
 * Protocol" (DSN 2002). From Lifeguard it has the local health multiplier, dynamic suspicion and
 * the buddy system: Dadgar, Phillips, Currey, "Lifeguard: Local Health Awareness for More Accurate
 * Failure Detection" (2017).
 *
 * It differs from both in three ways. Two guards stop a peer from judging others while its own
 * event loop lags or while it hears nothing. Each record is signed by the host that it is about.
 * And no message declares a member dead: it only starts or shortens a suspicion, which runs out at
 * each peer separately. */
#ifndef GOSSIP_GOSSIP_H
#define GOSSIP_GOSSIP_H

#include "gossip/representative.h"
#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/rng.h"

#define GOSSIP_WIRE          1 /* the version that is sent, in the first byte of every datagram */
#define GOSSIP_DATAGRAM_MAX  1200  /* bytes that are accepted */
#define GOSSIP_DATAGRAM_FITS 1150  /* bytes that are sent: they fit any path */
#define GOSSIP_NAME_MAX      32    /* bytes without NUL */
#define GOSSIP_MEMBERS_MAX   12000 /* of a domain, with the dead */
#define GOSSIP_LARGE         1000  /* with more hosts, a host keeps sessions with only some */
#define GOSSIP_META_MAX      32
#define GOSSIP_CERT_MAX      576
/* family 1 byte, port 2, IP address 4 or 16; the core only copies them */
#define GOSSIP_ADDR_MAX    19
#define GOSSIP_SUMMARY_MAX 64
#define GOSSIP_RECORD_MAX  900
#define GOSSIP_KEY         32 /* Ed25519 public key */
#define GOSSIP_SIG         64

struct gossip_addr {
    uint8_t len; /* 0: none */
    uint8_t b[GOSSIP_ADDR_MAX];
};

/* ---- configuration -------------------------------------------------------------------------- */

struct gossip_pool;
/* Returns NULL if there is no memory. A pool may only be used by one thread. */
struct gossip_pool *gossip_pool_new(void);
/* call it after the cores that use the pool are freed; NULL does nothing */
void gossip_pool_free(struct gossip_pool *p);

struct gossip_config {
    /* This peer itself. `id` must be vi_id_hash("violin peer", key). */
    struct vi_id id;
    uint8_t key[GOSSIP_KEY];
    struct gossip_addr addr; /* may be unknown (len 0) and set later with SET_SELF */
    char name[GOSSIP_NAME_MAX + 1];
    uint8_t meta[GOSSIP_META_MAX];
    uint8_t meta_len;
    uint8_t cert[GOSSIP_CERT_MAX]; /* proves that `key` may be a member; sent with full records */
    uint16_t cert_len;
    /* The greatest number that a GOSSIP_FX_PERSIST of an earlier run asked to keep, or 0 on the
     * first run. */
    uint64_t initial_incarnation;

    vi_time probe_interval; /* one member is probed in each interval × (local health + 1) */
    /* A direct probe must be answered within 3 × the 99th percentile of the round-trip times, at
     * least timeout_min and at most timeout_max, all × (local health + 1). */
    vi_time timeout_min;
    vi_time timeout_max;
    /* members that are asked to probe in our place when a direct probe fails */
    unsigned indirect;
    /* greatest value of the local health; 0 turns Lifeguard's multiplier off */
    unsigned health_max;
    /* A suspicion lasts at least alpha × max(1, log10 n) × probe_interval. Without `confirmations`
     * independent accusers (at most 8) it lasts up to beta times as long. */
    double alpha, beta;
    unsigned confirmations;
    bool buddy; /* a ping to a suspected member tells it first that it is suspected */
    /* While there are rumours, they are sent to `gossip_fanout` members in each interval. */
    vi_time gossip_interval;
    unsigned gossip_fanout;
    unsigned retransmit;   /* each rumour is sent ⌈retransmit × log10(n + 1)⌉ times */
    vi_time sync_interval; /* between two comparisons of the member list with another member */
    /* every so many of these comparisons go to a dead member or a seed, for ever */
    unsigned lost_every;
    vi_time store_interval; /* between two exchanges of summaries and records with one member */
    /* The most datagrams with values that are sent in one exchange, or in answer to a digest; at
     * least 1. */
    unsigned store_datagrams;
    /* a step that comes later than its deadline by more than this means that we lag */
    vi_time lag_limit;
    /* If there are at least 3 others and none is heard for this long, this peer judges nobody.
     * After `silence_most` it concludes that it is alone, and judges again. */
    vi_time silence;
    vi_time silence_most;
    /* After this many of our own probes have failed in a row, without a word from the helpers
     * either, the fault is ours. Then this peer judges nobody and doesn't refute, until
     * `aside_answers` probes in a row were answered. 0 turns this off. */
    unsigned aside_failures;
    unsigned aside_answers;
    /* Behave like SWIM as published, for comparisons: believe others who declare a member dead, and
     * don't spare a member that has spoken since it was accused. */
    bool plain;
    /* Members that left are forgotten after this time. Dead members are forgotten only when the
     * table is full, the oldest first. */
    vi_time dead_keep;

    uint32_t max_members; /* this peer included */
    uint32_t max_records; /* summaries don't count: there is one for each member */
    /* A record that replaces another one of the same origin is accepted beyond this. */
    uint32_t max_per_origin;
    /* Is this record only kept so that an older copy of it can't return? Then it may give way to
     * other records of its origin when these are too many, those with the smallest numbers first.
     * 0: it must stay. All members must answer alike. NULL: all records must stay. */
    uint64_t (*spent)(void *arg, uint8_t kind, const uint8_t *bytes, size_t len);
    /* Records of this kind are published again and again. One that is older than `mortal_life` (1
     * hour at most) is dropped, and not accepted from others. 0: there is no such kind. */
    uint8_t mortal_kind;
    vi_time mortal_life;

    /* The signed statements of members, shared by all cores of this process that use the same pool.
     * What one core has verified, the others accept without verifying it again. The pool must
     * outlive the cores. NULL: this core has statements of its own. */
    struct gossip_pool *pool;

    void *arg; /* passed to the four functions below, which must depend on their arguments only */
    /* Signs with this peer's Ed25519 key. */
    void (*sign)(void *arg, const uint8_t *data, size_t len, uint8_t sig[GOSSIP_SIG]);
    bool (*verify)(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data, size_t len,
                   const uint8_t sig[GOSSIP_SIG]);
    /* May the holder of this key be a member? Checks that the certificate is for this key, by the
     * right authority, and not revoked. Whether it has expired is judged by handshakes, not here.
     * The core has checked already that id and key match. */
    bool (*admit)(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                  const uint8_t *cert, size_t len);
    /* Is this record valid? Checks the signature inside the bytes against kind, key, version and
     * origin. */
    bool (*accept)(void *arg, uint8_t kind, const struct vi_id *key, const struct vi_id *origin,
                   uint64_t version, const uint8_t *bytes, size_t len);
};

/* Fill in the timing and the bounds for a domain or a federation. The caller fills in what
 * describes this peer, and the functions. */
void gossip_config_domain(struct gossip_config *c);
void gossip_config_federation(struct gossip_config *c);

/* ---- events --------------------------------------------------------------------------------- */

enum gossip_event_kind {
    GOSSIP_EV_TICK,      /* gossip_deadline() has come */
    GOSSIP_EV_DATAGRAM,  /* the session has authenticated the sender */
    GOSSIP_EV_REACHABLE, /* there is a new session with this peer */
    /* no session could be made: a reason to probe the peer, but not to suspect it */
    GOSSIP_EV_UNREACHABLE,
    GOSSIP_EV_SEED,  /* join through this peer, and try it again for ever */
    GOSSIP_EV_LEAVE, /* tell others that this peer leaves; GOSSIP_FX_GONE follows */
    /* the event loop stood still for `lag`, and the sockets aren't read yet */
    GOSSIP_EV_LAG,
    GOSSIP_EV_SET_SELF,    /* our own address, meta or certificate has changed */
    GOSSIP_EV_SET_SUMMARY, /* our own load summary; each call makes a new version with age 0 */
    GOSSIP_EV_SET_RECORD,  /* a record of our own, or one from the owner's store after a restart */
    GOSSIP_EV_FORGET,      /* remove a revoked member and everything that it published */
    /* admit() accepts more certificates than before: request those that it refused again. */
    GOSSIP_EV_RECHECK,
    GOSSIP_EV_REFRESH, /* ask this member itself for its latest summary */
    GOSSIP_EV_RETURN   /* after LEAVE: be a member again, as a host is that was suspended */
};

struct gossip_event {
    enum gossip_event_kind kind;
    union {
        struct {
            struct vi_id from;
            const uint8_t *data;
            size_t len;
        } datagram;
        struct vi_id peer; /* REACHABLE, UNREACHABLE, FORGET, REFRESH */
        struct {
            struct vi_id id;
            struct gossip_addr addr;
        } seed;
        vi_time lag;
        struct {
            const struct gossip_addr *addr; /* each pointer may be NULL: unchanged */
            const uint8_t *meta;
            uint8_t meta_len;
            const uint8_t *cert;
            uint16_t cert_len;
        } self;
        struct {
            const uint8_t *bytes;
            size_t len; /* ≤ GOSSIP_SUMMARY_MAX */
        } summary;
        struct {
            uint8_t kind; /* 1 … 255 */
            struct vi_id key, origin;
            uint64_t version;
            const uint8_t *bytes;
            size_t len;  /* 1 … GOSSIP_RECORD_MAX */
            vi_time age; /* 0: published now */
        } record;
    };
};

/* ---- effects -------------------------------------------------------------------------------- */

enum gossip_state { GOSSIP_ALIVE = 1, GOSSIP_SUSPECT, GOSSIP_DEAD, GOSSIP_LEFT };
const char *gossip_state_text(enum gossip_state s);

enum gossip_change {
    GOSSIP_UP = 1, /* a new member, or one that was dead or left is back */
    GOSSIP_SUSPECTED,
    GOSSIP_CONFIRMED, /* another independent accuser, `why`, confirms the suspicion */
    GOSSIP_REFUTED,   /* it is alive: the suspicion has ended */
    GOSSIP_DOWN,      /* its suspicion has run out: it counts as dead */
    GOSSIP_GOODBYE,   /* it said that it leaves */
    GOSSIP_CHANGED,   /* its address, name, meta or certificate is different */
    GOSSIP_FORGOTTEN  /* no longer in the table */
};
const char *gossip_change_text(enum gossip_change c);

enum gossip_reason {
    GOSSIP_WHY_NONE,
    GOSSIP_WHY_PROBE,   /* it answered neither our probe nor those of the helpers */
    GOSSIP_WHY_RUMOUR,  /* `accuser` said so, and `via` passed it on */
    GOSSIP_WHY_TIMEOUT, /* the suspicion ran out; `accuser` began it */
    GOSSIP_WHY_SELF     /* it said so itself, with its signature */
};
const char *gossip_reason_text(enum gossip_reason r);

struct gossip_why {
    enum gossip_reason reason;
    struct vi_id accuser;   /* zero if there is none */
    struct vi_id via;       /* the peer that told us; zero if we found out ourselves */
    unsigned asked;         /* PROBE: how many helpers probed in our place */
    unsigned nacks;         /* PROBE: how many of them got no answer either */
    unsigned confirmations; /* independent accusers after the first */
    vi_time at;
};

enum gossip_effect_kind {
    GOSSIP_FX_SEND,   /* send data to peer `id`, which may be at `addr`; it may get lost */
    GOSSIP_FX_MEMBER, /* a member has changed: see change, was, state, why */
    /* Store `number` (initial_incarnation of the next run) before carrying out any later effect. */
    GOSSIP_FX_PERSIST,
    GOSSIP_FX_RECORD, /* another peer sent a record that is new or newer: see gossip_record_get() */
    GOSSIP_FX_GONE,   /* the others have been told that we leave */
    /* There is a statement with our signature that we haven't made in this run: by an earlier run,
     * or by another machine with our keys. addr: where its maker said it was. */
    GOSSIP_FX_FOREIGN
};

struct gossip_effect {
    enum gossip_effect_kind kind;
    struct vi_id id; /* SEND: receiver; MEMBER: the member; RECORD: the record's key */
    struct gossip_addr addr;
    const uint8_t *data; /* SEND */
    size_t len;
    enum gossip_change change;    /* MEMBER */
    enum gossip_state was, state; /* MEMBER; `was` is 0 if it wasn't known before */
    struct gossip_why why;
    uint64_t number;     /* PERSIST: incarnation; RECORD: version */
    uint8_t record_kind; /* RECORD */
    struct vi_id origin; /* RECORD */
};

/* ---- the core ------------------------------------------------------------------------------- */

struct gossip;

/* Copies `cfg`, but not what its pointers show. Keeps `rng` for the core's whole life. Returns NULL
 * if there is no memory, or if a setting is out of range. */
struct gossip *gossip_new(const struct gossip_config *cfg, struct vi_rng *rng, vi_time now);
void gossip_free(struct gossip *g);
/* Handles one event, and copies everything it points to. Returns 0, or for the owner's own events
 * VI_EINVAL, VI_EFULL, VI_EEXIST (there is an equal or newer version), VI_ESTATE (after LEAVE) or
 * VI_ENOMEM. A bad datagram is counted, and is not an error. */
int gossip_step(struct gossip *g, vi_time now, const struct gossip_event *ev);
/* The same as GOSSIP_EV_SET_RECORD. */
int gossip_put_record(struct gossip *g, vi_time now, unsigned kind, const struct vi_id *key,
                      const struct vi_id *origin, uint64_t version, const uint8_t *bytes,
                      size_t len, vi_time age);
/* Takes the oldest waiting effect, or returns NULL. It is valid until the next call with `g`. At
 * most 4096 datagrams wait: further ones are dropped and counted. Other effects are never
 * dropped. */
const struct gossip_effect *gossip_effect(struct gossip *g);
vi_time gossip_deadline(const struct gossip *g);

/* ---- for display and for the other cores' owners --------------------------------------------- */

struct gossip_member {
    struct vi_id id;
    enum gossip_state state;
    uint64_t incarnation;
    struct gossip_addr addr;
    char name[GOSSIP_NAME_MAX + 1];
    uint8_t meta[GOSSIP_META_MAX];
    uint8_t meta_len;
    const uint8_t *key; /* 32 bytes; key and cert are valid until the next step */
    const uint8_t *cert;
    uint16_t cert_len;
    bool self;
    vi_time since;         /* when it entered this state */
    vi_time heard;         /* when its last datagram came; 0: never */
    struct gossip_why why; /* why it is suspected or dead; otherwise the reason is NONE */
};
/* Lists the members, this peer first. Start with *pos = 0. Returns false at the end. */
bool gossip_member_next(const struct gossip *g, size_t *pos, struct gossip_member *out);
bool gossip_member_find(const struct gossip *g, const struct vi_id *id, struct gossip_member *out);
/* Counts the members that are alive or suspected, this peer included. */
uint32_t gossip_alive(const struct gossip *g);
/* Are these more than GOSSIP_LARGE? */
bool gossip_is_large(const struct gossip *g);

struct gossip_summary {
    struct vi_id id;
    uint64_t version;
    vi_time age;          /* since its host made it, estimated from what each hop reports */
    const uint8_t *bytes; /* valid until the next step */
    size_t len;
};
/* Lists the summaries of members that are alive or suspected, our own included. */
bool gossip_summary_next(const struct gossip *g, vi_time now, size_t *pos,
                         struct gossip_summary *out);
/* The same in a random order that `drawn` decides, each summary once. Valid until the next step. */
struct gossip_round {
    size_t at, step, left;
    vi_time fresh;
};
void gossip_round(const struct gossip *g, uint64_t drawn, struct gossip_round *r);
/* A round in which all summaries that are at most `fresh` old come before the others. It must be
 * drawn with one `now`. */
void gossip_round_fresh(const struct gossip *g, uint64_t drawn, vi_time fresh,
                        struct gossip_round *r);
bool gossip_summary_drawn(const struct gossip *g, vi_time now, struct gossip_round *r,
                          struct gossip_summary *out);
bool gossip_summary_get(const struct gossip *g, vi_time now, const struct vi_id *id,
                        struct gossip_summary *out);

struct gossip_record {
    uint8_t kind;
    struct vi_id key, origin;
    uint64_t version;
    const uint8_t *bytes; /* valid until the next step */
    size_t len;
    /* Time since it was published, estimated from what each hop reports. Ages above one hour are
     * passed on as one hour. */
    vi_time age;
};
bool gossip_record_next(const struct gossip *g, size_t *pos, struct gossip_record *out);
bool gossip_record_get(const struct gossip *g, uint8_t kind, const struct vi_id *key,
                       struct gossip_record *out);
/* Forgets a record here, also during gossip_record_next(). It comes back unless `accept` refuses
 * it.
 */
void gossip_record_drop(struct gossip *g, uint8_t kind, const struct vi_id *key);

struct gossip_counters {
    uint64_t tx, tx_bytes, tx_store_bytes, sends_dropped;
    uint64_t rx, rx_bytes, rx_malformed, rx_version, rx_unknown, rx_forged, rx_stale;
    uint64_t probes, probes_failed, indirect, relays, relays_full;
    uint64_t suspected, refuted, died, self_accused, aside, guard_lag, guard_silence;
    uint64_t syncs, syncs_different, records_refused;
    uint64_t records_full, members_full, seeds_full, no_memory;
};
const struct gossip_counters *gossip_counters(const struct gossip *g);

struct gossip_gauges {
    unsigned health;      /* local health: 0 is good */
    uint64_t incarnation; /* our own */
    uint32_t rumours, suspects, relays, seeds, records, summaries, effects;
    vi_time probe_timeout; /* at present, with the local health included */
    bool guarded;          /* it judges nobody at the moment */
    bool aside;            /* our own probes fail, so we judge nobody and don't refute */
    /* A hash of all living and suspected members and their incarnations: two peers with equal
     * tables have the same. */
    struct vi_id digest;
};
void gossip_gauges(const struct gossip *g, struct gossip_gauges *out);

#endif
