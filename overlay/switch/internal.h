/* The switch core's state, which only its own files use. */
#ifndef OVERLAY_SWITCH_INTERNAL_H
#define OVERLAY_SWITCH_INTERNAL_H

#include "overlay/switch/switch.h"
#include "overlay/switch/wire.h"
#include "peer/base/index/id_index.h"
#include "peer/base/queue.h"

#define EFFECTS 512
#define AGAIN   (500 * VI_MSEC)
#define REFRESH (10 * VI_SEC)
/* After a change, a statement is repeated so many times at intervals of REFRESH. From then on, a
 * host repeats the statement of only one environment in each REFRESH_SPACING. */
#define REFRESHES       6
#define REFRESH_SPACING (VI_SEC / 3)
#define ASKS            20 /* how often a statement is requested, at intervals of AGAIN */
#define RECORD_MOST     (60 * VI_SEC) /* how long a record may take by gossip */
/* this many new hosts are asked for their statements at once; more than that are asked by the
 * tick */
#define GREETED 8
/* a statement from before a migration comes no later than this */
#define ECHO_MOST (60 * VI_SEC)
#define TRANSFERS 128
/* how long a pinned guest's MAC address stays with a host that is gone */
#define STICKY    (3600 * VI_SEC)
#define ASK_AGAIN (2 * VI_SEC) /* between two requests for transfers during a conflict */
/* transfers are shown no more often than this, because the answer is longer than the request */
#define SHOW_EVERY   (100 * VI_MSEC)
#define DISPUTE_MOST (30 * VI_SEC) /* how long a conflict is shown after it was last seen */
/* Hosts that know nothing of a protection believe a takeover only when the former host is dead or
 * has withdrawn the address. For this long the statement is repeated for them. */
#define INSIST (30 * VI_SEC)

/* The IP addresses of one MAC address. */
struct says {
    unsigned n;
    uint8_t ip[SWITCH_MAC_IPS][IP_BYTES];
    vi_time at[SWITCH_MAC_IPS]; /* for a guest here: when it last claimed each */
    /* for a guest elsewhere: the counter of the message that told them */
    uint64_t counter;
};

struct stated {
    bool used, gone; /* gone: nobody states it now; the entry stays to remember its epoch */
    bool pinned;     /* together with `gone`: it stays with its host for STICKY */
    uint8_t mac[6];
    struct vi_id guest, peer;
    uint64_t epoch;
    uint64_t counter; /* of the last statement that contained it */
    vi_time gone_at;
    bool unstated; /* only a transfer says where it is, since moved_at */
    vi_time moved_at;
    struct says says;
};

struct local_mac {
    uint8_t mac[6];
    bool pinned;
    struct vi_id guest;
    uint64_t epoch;
    struct says says;
};

struct other {
    struct vi_id peer;
    uint16_t number;     /* the peer's number for this environment */
    uint64_t counter;    /* of its newest statement */
    vi_time heard;       /* when that statement came last */
    uint32_t parts_seen; /* the parts of that statement that have come */
    uint64_t acked;      /* the newest of our statements that it has acknowledged */
    vi_time last_sent;
    unsigned refreshes; /* that are left of REFRESHES */
    bool is_whole;      /* all parts of its newest statement have come */
    unsigned n_told;    /* MAC addresses in that statement */
    vi_time checked;    /* when we last compared it with what we believe */
    unsigned asks;      /* how often we have requested its statement */
    /* For a host that is known by a transfer only, while its own record is under way: when it is
     * forgotten. Otherwise VI_NEVER. */
    vi_time until;
};

struct learned {
    uint8_t mac[6];
    struct vi_id peer; /* for an address learned elsewhere: the host that told it */
    vi_time at;        /* when it was heard, or told */
    /* sightings.c: */
    uint32_t turn;    /* how often it has changed its host; 0: told by a host that doesn't say */
    bool fresh;       /* heard here, and not told yet */
    vi_time doubt;    /* 0, or when it is forgotten unless it is heard again */
    unsigned changes; /* since changed_at */
    vi_time changed_at;
};

/* A transfer that was believed, or that leads to one. */
struct kept {
    bool used, write; /* write: it is to be stored on disk at the next tick */
    struct transfer t;
    size_t len;
    uint8_t data[TRANSFER_MAX];
};

struct dispute {
    bool used;
    uint8_t mac[6];
    struct vi_id peer, has;
    bool same; /* both state it for the same guest */
    enum switch_decision decided;
    vi_time at, asked;
};

struct senv {
    bool strict, away, takeovers, attached;
    /* what the next tick must do: publish new addresses in the table, and tell others ours */
    bool addresses_new, addresses_tell;
    bool learned_tell, pinned_tell; /* what the next tick must tell others */
    struct switch_env_table *table; /* as it was published last; NULL: it has changed since */
    struct vi_id id;
    uint64_t serial;
    double bandwidth;
    uint64_t counter; /* of our own statements */
    unsigned n_own, n_learned, next_kept;
    unsigned n_stated, n_kept; /* places in `stated` and `kept` that were ever used */
    vi_time learn_from;    /* what is heard earlier isn't learned: a LAN has just left the bridge */
    vi_time insists_until; /* after a takeover: our statement is repeated at each tick until then */
    vi_time shown;         /* when we last showed transfers to somebody who asked */
    struct learned own[SWITCH_LEARNED_OWN], learned[SWITCH_LEARNED];
    struct kept kept[SWITCH_TRANSFERS];
    struct dispute disputes[SWITCH_CONFLICTS];
    enum switch_lan lan; /* the next three are as in SWITCH_EV_LAN */
    struct vi_id carrier, partners[SWITCH_PEERS];
    unsigned n_partners;
    unsigned n_local, n_others;
    struct local_mac local[SWITCH_LOCAL_MACS];
    struct other others[SWITCH_PEERS];
    struct stated stated[SWITCH_MACS];
};

struct vswitch {
    struct switch_config cfg;
    uint64_t counter, conflicts;
    bool changed;
    vi_time now, next;
    vi_time soon, claimed_at; /* sightings.c: when something must be told before the next tick */
    struct senv *envs[SWITCH_ENVS];
    struct id_index env_places;
    struct { /* transfers that are still repeated, so that a lost datagram does no harm */
        struct vi_id env;
        unsigned times;
        size_t len;
        uint8_t data[TRANSFER_MAX];
    } tell[TRANSFERS];
    unsigned next_tell;
    VI_QUEUE(struct switch_effect, EFFECTS) effects;
};

/* Returns NULL if the environment isn't open here. */
struct senv *switch_env(const struct vswitch *s, const struct vi_id *id);
bool switch_is_local(const struct senv *e, const uint8_t mac[6]);

/* What the data path knows of this environment is outdated. */
void switch_changed(struct vswitch *s, struct senv *e);

/* Returns a new effect to be filled in, with its kind set, or NULL if too many wait. */
struct switch_effect *switch_push(struct vswitch *s, enum switch_effect_kind kind);

/* returns -1 if the environment isn't open here */
int switch_env_index(const struct vswitch *s, const struct vi_id *id);

/* Adds an effect that is only about one address. */
void switch_push_mac(struct vswitch *s, enum switch_effect_kind kind, const struct senv *e,
                     const uint8_t mac[6]);

/* say.c */
void switch_say(struct vswitch *s, struct senv *e, struct other *o, vi_time now);
void switch_ask(struct vswitch *s, const struct senv *e, struct other *o);
void switch_say_to_all(struct vswitch *s, struct senv *e, vi_time now);
void switch_tell_transfer(struct vswitch *s, const struct senv *e, const uint8_t *data, size_t len);
/* Repeats statements that are due, and asks for those that we lack. n_envs: of this host. */
void switch_say_tick(struct vswitch *s, struct senv *e, unsigned n_envs, vi_time now);
/* The same when there is a new session with that host. */
void switch_say_anew(struct vswitch *s, struct senv *e, struct other *o, unsigned n_envs,
                     vi_time now);

/* believe.c */
/* Do we have that host's whole statement, and believe each address in it? */
bool switch_believes_all(const struct senv *e, const struct other *o);
/* Returns NULL if there is none, or with `make` if there is no room. */
struct stated *switch_find_stated(struct senv *e, const uint8_t mac[6], bool make);
/* Returns the index of a host that has a guest by a valid transfer. It takes part in the
 * environment even if its record isn't here yet. Returns -1 if there is no room. */
int switch_known_by_transfer(struct vswitch *s, vi_time now, struct senv *e,
                             const struct vi_id *peer);
void switch_drop_local(struct senv *e, const uint8_t mac[6]);
/* Forgets addresses that a transfer gave to a host which has never stated them. */
void switch_unstated_tick(struct vswitch *s, struct senv *e);
void switch_take_message(struct vswitch *s, vi_time now, const struct switch_event *ev);

void switch_chain_add(struct senv *e, const struct transfer *t, const uint8_t *data, size_t len,
                      bool write);
/* Does it lead to a transfer of the same guest that is kept? */
bool switch_chain_links(const struct senv *e, const struct transfer *t);
/* Finds the transfer by which `peer` gave this MAC address away after it had it with this epoch.
 * Returns NULL if none is known. */
const struct kept *switch_given_away(const struct senv *e, const uint8_t mac[6],
                                     const struct vi_id *guest, uint64_t epoch,
                                     const struct vi_id *peer);
/* Reports that `peer` states `mac` for `guest` at `epoch`, although the host `has` has it. */
void switch_conflict(struct vswitch *s, struct senv *e, const uint8_t mac[6],
                     const struct vi_id *guest, uint64_t epoch, const struct vi_id *peer,
                     const struct vi_id *has);
/* a transfer was believed, which may have ended a conflict */
void switch_moved(struct vswitch *s, struct senv *e, const uint8_t mac[6], const struct vi_id *from,
                  const struct vi_id *to);
void switch_chain_show(struct vswitch *s, struct senv *e, const struct vi_id *to,
                       const uint8_t mac[6]);
/* Asks a peer for the transfers by which it states `mac`. */
void switch_chain_ask(struct vswitch *s, const struct senv *e, const struct vi_id *peer,
                      const uint8_t mac[6]);
void switch_chain_tick(struct vswitch *s, vi_time now, struct senv *e);

/* takeover.c */
enum switch_rank {
    SWITCH_UNRANKED, /* epochs decide nothing: the usual rules hold */
    SWITCH_OUTDATED, /* another host has the guest with a greater epoch */
    SWITCH_SUCCEEDS  /* the host that has the address has the same guest with a smaller epoch */
};
/* May this host, which may be ourselves, take guests over and lose them so? */
bool switch_may_take(const struct vswitch *s, const struct senv *e, const struct vi_id *peer);
/* Compares what `peer` states with what is believed. */
enum switch_rank switch_rank(const struct vswitch *s, struct senv *e, const struct vi_id *peer,
                             const uint8_t mac[6], const struct vi_id *guest, uint64_t epoch);
/* Takes the address from the host that has it, for its successor `peer`. */
void switch_vacate(struct vswitch *s, struct senv *e, const struct vi_id *peer,
                   const uint8_t mac[6]);

/* pinned.c, learned.c */
/* does it stay with a host that is gone? */
bool switch_sticks(const struct vswitch *s, const struct stated *m);
void switch_pinned_tick(const struct vswitch *s, struct senv *e);
void switch_say_pinned(struct vswitch *s, const struct senv *e, const struct other *o, bool empty);
void switch_take_pinned(struct vswitch *s, const struct vi_id *from,
                        const struct switch_message *m);
void switch_say_learned(struct vswitch *s, const struct senv *e, const struct other *o, bool empty);
void switch_take_learned(struct vswitch *s, vi_time now, const struct vi_id *from,
                         const struct switch_message *m);
void switch_learned(struct vswitch *s, vi_time now, const struct switch_event *ev);
void switch_unplugged(struct vswitch *s, vi_time now, const struct switch_event *ev);
/* a host states this address now, so it isn't learned any more */
void switch_unlearn(struct senv *e, const uint8_t mac[6]);
void switch_learned_tick(struct vswitch *s, vi_time now, struct senv *e);
void switch_tell_learned(struct vswitch *s, struct senv *e); /* if there is something to tell */
struct learned *switch_find_learned(struct learned *list, unsigned n, const uint8_t mac[6]);
void switch_drop_learned(struct learned *list, unsigned *n, struct learned *l);
bool switch_is_stated(const struct senv *e, const uint8_t mac[6]);
/* sightings.c */
void switch_say_seen(struct vswitch *s, const struct senv *e, const struct other *o, bool fresh);
void switch_take_seen(struct vswitch *s, vi_time now, const struct vi_id *from,
                      const struct switch_message *m);
/* An address is new here, and must be told soon. */
void switch_seen_here(struct vswitch *s, vi_time now);
/* Has this address changed its host so often lately that it must stay for a while? */
bool switch_changes_too_often(struct learned *l, vi_time now);
/* A guest has left this host: forget what isn't heard again. */
void switch_doubt(struct vswitch *s, vi_time now, struct senv *e);
void switch_soon(struct vswitch *s, vi_time now);

/* table.c */
/* Returns the index in e->others, or -1 if the host takes no part. */
int switch_other(const struct senv *e, const struct vi_id *peer);
struct switch_env_table *switch_env_table_make(const struct senv *e);

/* address.c */
/* `empty`: include guests that claim no address (any more). */
void switch_say_addresses(struct vswitch *s, const struct senv *e, const struct other *o,
                          bool empty);
void switch_take_addresses(struct vswitch *s, const struct vi_id *from,
                           const struct switch_message *m);
void switch_address(struct vswitch *s, vi_time now, const struct switch_event *ev);
void switch_addresses_tick(struct vswitch *s, vi_time now, struct senv *e);
/* The guest has come to this host: its addresses count as claimed now. */
void switch_addresses_here(struct says *says, vi_time now);

#endif
