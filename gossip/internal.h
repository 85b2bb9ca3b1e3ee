/* What the files of the gossip core share. */
#ifndef GOSSIP_INTERNAL_H
#define GOSSIP_INTERNAL_H

#include "gossip/codec.h"
#include "peer/base/index/idmap.h"
#include "gossip/suspicion.h"
#include "peer/base/err.h"

#define GOSSIP_NONE IDMAP_NONE /* in place of an index */

#define GOSSIP_SENDS_MAX  4096 /* datagrams that may wait */
#define GOSSIP_SEEDS_MAX  256
#define GOSSIP_RELAYS_MAX 256
#define GOSSIP_HELPERS    8  /* the greatest config.indirect */
#define GOSSIP_TIERS      32 /* how often a rumour may be sent at most */
#define GOSSIP_PULLS      64 /* recent requests that are remembered */
#define GOSSIP_BUCKETS_N  256
#define GOSSIP_CIRCLE     16
#define GOSSIP_SELF       0 /* this peer's own index in the table */
/* bits of a summary's version that count up; the bits above are the incarnation */
#define GOSSIP_COUNTER_BITS 20

/* A member's own statement with its signature, key and certificate. Never changed once it is
 * made. */
struct gossip_word {
    struct gossip_word *chain; /* the next one in the pool's hash chain */
    struct gossip_pool *pool;  /* the pool that shares it; NULL: this core alone has it */
    uint32_t refs;
    struct vi_id hash; /* a hash of id and incarnation, for the digest of all members */
    struct gossip_statement st;
    uint8_t sig[GOSSIP_SIG], key[GOSSIP_KEY];
    uint16_t cert_len;
    uint8_t cert[];
};

/* What is known of a suspected or dead member only. */
struct gossip_doubt {
    struct gossip_why why;
    vi_time start, until; /* the suspicion's begin and end */
    vi_time ask;          /* when others are asked next for its newest statement */
    vi_time told;         /* when we last told it that it is doubted */
    uint32_t at;          /* index in gossip.suspects, or GOSSIP_NONE */
    unsigned n;
    struct vi_id accusers[GOSSIP_ACCUSERS];
};

/* A member. Keep it small: every host has one for each member. */
struct gossip_slot {
    struct gossip_word *word; /* NULL: a free place */
    struct gossip_doubt *doubt;
    vi_time heard;
    uint32_t since;  /* when it entered this state, in units of GOSSIP_SINCE */
    uint32_t order;  /* index in gossip.order, or GOSSIP_NONE; in a free slot: the next free one */
    uint32_t rumour; /* index in gossip.rumour, or GOSSIP_NONE */
    uint16_t part;   /* the id's first two bytes, by which lists are divided */
    uint8_t state;   /* enum gossip_state */
};
#define GOSSIP_SINCE (100 * VI_MSEC)

/* A member whose state is being spread. */
struct gossip_rumour {
    uint32_t member, prev, next; /* the neighbours in its tier's list */
    uint8_t tier;                /* how often it was sent */
};

struct gossip_probe {
    bool on, asked;
    uint32_t seq;
    struct vi_id target;
    /* again: when the member and its silent helpers are asked again */
    vi_time sent, direct_until, again, end;
    unsigned nhelpers, nacks;
    struct vi_id helpers[GOSSIP_HELPERS];
    bool nacked[GOSSIP_HELPERS];
};

struct gossip_relay {
    bool on, nacked;
    uint32_t seq, from_seq;
    struct vi_id from, target;
    vi_time nack_at, until;
};

struct gossip_seed {
    struct vi_id id;
    struct gossip_addr addr;
};

/* A summary (kind 0, its key is its origin) or a record. */
struct gossip_entry {
    bool used;
    uint8_t kind;
    struct vi_id key, origin;
    uint8_t tag[1 + GOSSIP_PREFIX]; /* kind and the key's first bytes: the key in the hash table */
    /* a checksum of the bytes, to notice different contents with the same version */
    uint16_t check;
    uint64_t version;
    vi_time born;
    vi_time ask_at; /* a summary isn't listed among the stalest before this */
    size_t len;
    uint8_t *bytes;
    uint32_t prev, next; /* a list: the records, newest first, then the summaries */
};

struct gossip_store {
    struct gossip_entry *e;
    uint32_t n, cap, free_head, newest, oldest;
    uint32_t records, summaries, cursor;
    uint32_t of_origins[256]; /* how many records there are, by their origin's first byte */
    /* how many more slices and requested datagrams may be sent in this interval */
    unsigned slices, wanted;
    size_t owed; /* bytes of records that were sent, and that summaries have yet to make up for */
    vi_time lacking; /* this peer asks for slices until then, because it lacked a record */
    struct idmap map;
    uint32_t counter;   /* counts our own summaries in this incarnation */
    uint8_t extra_kind; /* see extras.h; 0: there is none */
};

static inline bool gossip_is_extra(const struct gossip_store *s, const struct gossip_entry *e)
{
    return e->kind && e->kind == s->extra_kind;
}

struct gossip_circle {
    uint32_t member[GOSSIP_CIRCLE]; /* GOSSIP_SELF: the seat is free */
    unsigned turn, renewed;
    vi_time renew_at;
};

struct gossip {
    struct gossip_config cfg;
    struct vi_rng *rng;
    vi_time now;
    struct gossip_counters count;

    struct gossip_slot *m;
    uint32_t n, cap, free_head; /* free slots are linked by `next` */
    uint32_t members;
    struct idmap map; /* found by the first GOSSIP_PREFIX bytes of the id */
    uint32_t *order;  /* the other members that are alive or suspected, shuffled */
    uint32_t norder, order_cap, next_probe;
    uint32_t *suspects;
    uint32_t nsuspects, suspects_cap;
    uint32_t ndead;

    /* XOR of the hashes of (id, incarnation) of all living and suspected members */
    uint8_t digest[VI_ID_SIZE];
    uint32_t bucket[GOSSIP_BUCKETS_N];

    struct gossip_rumour *rumour;
    uint32_t rumour_cap, rumour_free; /* free ones are linked by `next` */
    uint32_t tier_head[GOSSIP_TIERS], tier_tail[GOSSIP_TIERS], rumours;

    struct gossip_probe probe;
    struct gossip_rtts rtts;
    unsigned health;
    /* our own probes in a row that failed without a word from the helpers; that were answered */
    unsigned unheard, answered;
    vi_time outcome_at; /* when the latest of these probes ended */
    bool aside;         /* our own probes fail, so we neither judge nor refute */
    bool owed;          /* we were accused meanwhile, and refute when this is over */
    /* when we last repeated our statement to a peer that had an older one */
    vi_time repeated_at;
    vi_time told_over_at; /* when we last told a peer about members that are gone */
    unsigned told_over;   /* how often we did so in this second */
    vi_time refuted_at;   /* when one of our suspicions was last found wrong */
    uint32_t retries;     /* how many dead members are still to be tried soon */
    uint32_t seq;
    struct vi_id hint; /* the member to probe next; zero: none */
    struct gossip_relay *relay;
    unsigned nrelays, relay_cap;

    struct gossip_seed seed[GOSSIP_SEEDS_MAX];
    unsigned nseeds, syncs;
    vi_time join_gap;

    vi_time next_probe_at, next_gossip, next_sync, next_store, next_join;
    vi_time last_rx, hold_until; /* hold_until: judge nobody before */
    vi_time awake_since;         /* the event loop's last long delay ended then */
    uint64_t reserved;           /* the greatest incarnation that was persisted */
    unsigned leaving;            /* how many rounds of good-byes are still to be sent */
    bool left, gone;

    struct {
        uint8_t prefix[GOSSIP_PREFIX];
        vi_time at;
    } pulled[GOSSIP_PULLS];
    unsigned next_pulled;

    struct gossip_store store;
    struct gossip_circle circle;

    struct gossip_effect *fx; /* a ring buffer */
    size_t fx_cap, fx_head, fx_len, fx_sends;
    bool fx_taken; /* the oldest one was handed out */
    uint64_t fx_refused;
};

/* effects.c */
int gossip_fx_reserve(struct gossip *g, size_t n); /* makes room for n effects other than SEND */
/* needs room that was reserved before */
void gossip_fx_push(struct gossip *g, const struct gossip_effect *fx);
/* Both at once. Without memory the effect is dropped, and that is logged. */
void gossip_fx_add(struct gossip *g, const struct gossip_effect *fx);
void gossip_fx_free(struct gossip *g);
/* Sends to a peer; addr may be NULL. */
void gossip_send(struct gossip *g, const struct vi_id *to, const struct gossip_addr *addr,
                 const struct gossip_out *o);

/* word.c */
/* Makes a statement, or takes the same one from the pool. Returns NULL if there is no memory. */
struct gossip_word *gossip_word_new(struct gossip *g, const struct gossip_statement *st,
                                    const uint8_t *sig, const uint8_t *key, const uint8_t *cert,
                                    size_t cert_len);
void gossip_word_free(struct gossip_word *w); /* NULL does nothing */
/* Is the same statement, with key and certificate, in the pool? Then another core has verified
 * it. */
bool gossip_word_shared(const struct gossip *g, const struct gossip_read_item *it);
uint32_t gossip_cert_tag(const uint8_t *cert, size_t len);

/* members.c */
void gossip_members_init(struct gossip *g);
void gossip_members_free(struct gossip *g);
uint32_t gossip_find(const struct gossip *g, const struct vi_id *id);
uint32_t gossip_find_prefix(const struct gossip *g, const uint8_t prefix[GOSSIP_PREFIX]);
bool gossip_is_up(const struct gossip_slot *m); /* alive or suspect */
static inline const struct vi_id *gossip_id(const struct gossip_slot *m)
{
    return &m->word->st.id;
}
/* Adds a member and takes ownership of `word`. Returns its index, or GOSSIP_NONE (then `word` is
 * freed). A living member joins the probing order. */
uint32_t gossip_member_add(struct gossip *g, struct gossip_word *word, enum gossip_state state);
void gossip_member_remove(struct gossip *g, uint32_t i);
/* Replaces a member's statement, and takes ownership of the new one. */
void gossip_member_word(struct gossip *g, uint32_t i, struct gossip_word *word);
/* Every change of a state goes through this function: it updates the lists and the digest, and
 * reports the change. Returns 0, or VI_ENOMEM if nothing was changed. */
int gossip_member_state(struct gossip *g, uint32_t i, enum gossip_state to,
                        enum gossip_change change, const struct gossip_why *why);
int gossip_suspect(struct gossip *g, uint32_t i, const struct vi_id *accusers, unsigned n,
                   const struct gossip_why *why);
void gossip_member_effect(struct gossip *g, uint32_t i, enum gossip_state was,
                          enum gossip_change change, const struct gossip_why *why);
/* Chooses up to n different living members at random. Suspected ones are chosen only if no other is
 * left. */
unsigned gossip_pick(struct gossip *g, const struct vi_id *not_this, unsigned n, uint32_t *out);

/* circle.c */
/* Chooses up to n members, at most GOSSIP_CIRCLE, to exchange news with. */
unsigned gossip_partners(struct gossip *g, unsigned n, uint32_t *out);

/* rumour.c */
void gossip_rumours_init(struct gossip *g);
void gossip_rumour(struct gossip *g, uint32_t i); /* begins to spread the member's present state */
void gossip_unrumour(struct gossip *g, uint32_t i);
/* Writes an item about the member's present state. */
bool gossip_put_about(struct gossip *g, struct gossip_out *o, uint32_t i);
bool gossip_put_full_of(struct gossip *g, struct gossip_out *o, uint32_t i);
void gossip_begin(struct gossip *g, struct gossip_out *o, uint8_t buf[GOSSIP_DATAGRAM_MAX],
                  enum gossip_type type);
/* Adds rumours to a datagram for member `to`; GOSSIP_NONE: for a stranger. */
void gossip_piggyback(struct gossip *g, struct gossip_out *o, uint32_t to);
void gossip_gossip_tick(struct gossip *g);
/* Tells a suspected or dead member what is believed of it. */
void gossip_tell(struct gossip *g, uint32_t i);
/* Makes a new statement of our own, with an incarnation that is greater than the last one and than
 * `least`. */
int gossip_self_word(struct gossip *g, uint64_t least, bool left);

/* receive.c: handles the items of a datagram */
void gossip_items(struct gossip *g, const struct vi_id *via, struct gossip_cur *c,
                  bool *full_of_via);
void gossip_want(struct gossip *g, const struct vi_id *from, const uint8_t prefix[GOSSIP_PREFIX]);

/* aside.c */
/* Takes the result of one of our own probes. `answered` is false if not even the helpers were
 * heard. */
void gossip_outcome(struct gossip *g, bool answered);
bool gossip_aside_holds(const struct gossip *g, const struct gossip_doubt *d);
void gossip_aside_tick(struct gossip *g); /* ends standing aside when no probe can end it */

/* probe.c */
void gossip_dies(struct gossip *g, uint32_t i); /* declares a suspected member dead */
void gossip_probe_tick(struct gossip *g);
void gossip_relay_tick(struct gossip *g);
vi_time gossip_probe_deadline(const struct gossip *g);
vi_time gossip_relay_deadline(const struct gossip *g);
vi_time gossip_probe_timeout(const struct gossip *g);
void gossip_on_ping(struct gossip *g, const struct vi_id *from, uint32_t seq);
void gossip_on_ping_req(struct gossip *g, const struct vi_id *from, uint32_t seq,
                        const struct vi_id *target);
void gossip_on_ack(struct gossip *g, const struct vi_id *from, uint32_t seq);
void gossip_on_nack(struct gossip *g, const struct vi_id *from, uint32_t seq);
vi_time gossip_ask_gap(const struct gossip *g);
void gossip_doubt_tick(struct gossip *g);
vi_time gossip_doubt_deadline(const struct gossip *g);
void gossip_lagged(struct gossip *g, vi_time lag);
void gossip_health(struct gossip *g, int delta);
/* Moves the end of a suspicion forward, never back. */
void gossip_doubt_until(const struct gossip *g, struct gossip_doubt *d, vi_time until);
/* Counts one more accuser. `why` says how the accusation came here. */
void gossip_confirm(struct gossip *g, uint32_t i, const struct vi_id *accuser,
                    const struct gossip_why *why);

/* sync.c */
void gossip_sync_tick(struct gossip *g);
void gossip_join_tick(struct gossip *g);
void gossip_retry_lost(struct gossip *g); /* tries all dead members soon, one after the other */
int gossip_seed_add(struct gossip *g, const struct vi_id *id, const struct gossip_addr *addr);
void gossip_seed_reached(struct gossip *g, const struct vi_id *id);
void gossip_send_hash(struct gossip *g, uint32_t to);
/* asks two other members for a newer statement */
void gossip_ask_about(struct gossip *g, uint32_t i);
void gossip_on_join(struct gossip *g, const struct vi_id *from);
void gossip_on_hash(struct gossip *g, uint32_t from, struct gossip_cur *c);
void gossip_on_buckets(struct gossip *g, uint32_t from, struct gossip_cur *c);
void gossip_on_list(struct gossip *g, uint32_t from, struct gossip_cur *c);
void gossip_on_pull(struct gossip *g, const struct vi_id *from, struct gossip_cur *c);

/* store.c */
void gossip_store_init(struct gossip *g);
void gossip_store_free(struct gossip *g);
int gossip_store_put(struct gossip *g, const struct gossip_entry *in, const uint8_t *bytes,
                     bool *changed);
uint32_t gossip_store_find(const struct gossip *g, uint8_t kind, const struct vi_id *key);
void gossip_store_drop_summary(struct gossip *g, const struct vi_id *id);
void gossip_store_drop_origin(struct gossip *g, const struct vi_id *id);
/* Removes what a peer published about itself. */
void gossip_store_drop_own(struct gossip *g, const struct vi_id *id);
/* is it too old to count? */
bool gossip_store_over(const struct gossip *g, const struct gossip_entry *e);
void gossip_store_drop_over(struct gossip *g);
int gossip_store_set_summary(struct gossip *g, const uint8_t *bytes, size_t len);

/* exchange.c */
void gossip_announce(struct gossip *g, uint32_t record);
void gossip_send_own_records(struct gossip *g, uint32_t to); /* the newest, in one datagram */
void gossip_store_tick(struct gossip *g);
int gossip_refresh(struct gossip *g, const struct vi_id *id);
void gossip_on_digest(struct gossip *g, uint32_t from, struct gossip_cur *c);
void gossip_on_values(struct gossip *g, uint32_t from, struct gossip_cur *c);
void gossip_on_want(struct gossip *g, uint32_t from, struct gossip_cur *c);

#endif
