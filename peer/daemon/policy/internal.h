/* What an operator has ordered of this host, and what the files of policy/ share. */
#ifndef PEER_POLICY_INTERNAL_H
#define PEER_POLICY_INTERNAL_H

#include "peer/daemon/policy/drain_wire.h"
#include "peer/daemon/policy/policy.h"

/* Environments that leave for other domains because this host is being drained (evacuate.c). */
struct evacuation {
    vi_time stuck_since; /* 0: every guest here finds a host in this domain, or some are leaving */
    vi_time at;          /* of the next try */
    vi_time wait;        /* from that to the one after it */
    unsigned tries;      /* orders so far */
    unsigned skipped;    /* guests that were looked at without an order */
    struct vi_id env;    /* the environment that was looked at last */
    char last[DRAINWORD_WHY]; /* what has become of the last order; "": none was given */
};

/* A guest that an operator migrates without saying where to. */
struct policy_choosing {
    struct rpc_call *call; /* NULL: this place is free */
    struct vi_id guest;
    bool force;
    struct handover_wish wish;
    vi_time until; /* so long other hosts are asked again whether they have room */
};
#define CHOOSINGS 8

/* A guest that is off, and shall go to another host (off.c). */
struct errand {
    enum {
        ERRAND_FREE,
        ERRAND_WAITS,  /* until `again` */
        ERRAND_ASKS,   /* the other hosts */
        ERRAND_OFFERS, /* the handover has it */
        ERRAND_FAILED  /* until the job that has sent it hears why, or until `again` */
    } state;
    enum { ERRAND_DRAIN, ERRAND_MIGRATE, ERRAND_START, ERRAND_SEND } kind;
    struct rpc_call *call; /* NULL: nobody waits for an answer */
    struct vi_id guest, peer;
    bool named;      /* the operator has chosen `peer` */
    bool is_new;     /* ERRAND_START: it has just been created */
    bool seeks_cpus; /* ERRAND_START: its vCPUs count, too */
    bool is_queued;  /* a start that hasn't fitted here, and waits for others to leave */
    bool force, salvage, drops_snapshots;
    vi_time began, again;
    unsigned n_failed;
    struct vi_id failed[8];     /* hosts that didn't take it */
    char why[2 * HANDOVER_WHY]; /* the last of them didn't */
};
#define ERRANDS RPC_CLIENTS_MAX /* each command may start a guest */

/* A guest that has the agent (waits.c). */
struct waiting_guest {
    struct vi_id uuid;
    struct guest_waits waits;
};

#define LEASED_KEPT 32 /* more guests than arrive at a time */

/* The room that was leased for an admitted guest. The lease may end before its handover does. */
struct leased_room {
    struct vi_id guest;
    uint64_t kb;
};
/* admit.c: returns it once, and 0 if there was none. */
uint64_t policy_take_leased_kb(struct daemon *d, const struct vi_id *guest);

struct operator_orders {
    vi_time drain_until; /* wall clock; 0: not draining; drain.c has the value for no deadline */
    vi_time drain_since; /* wall clock: the last order */
    bool drain_within;   /* guests may not leave for other domains */
    bool drain_told;     /* an event has said that the host is drained */
    vi_time sent_from, sent_until; /* wall clock: see drain_sent.h */
    vi_time next_drain;
    vi_time left_at;    /* when the last guest left or was leaving, or the drain was ordered */
    unsigned were_here; /* guests, a second ago */
    vi_time figures_of; /* of which time the policy's figures are */
    vi_time look_after; /* the policy must have figures that are younger; 0: it needn't */
    struct evacuation evacuate;
    struct policy_choosing choosing[CHOOSINGS]; /* those that wait to ask again */
    vi_time choose_again;
    struct errand errands[ERRANDS];
    bool said_empty; /* an event has said that the host can be switched off */
    vi_time placement_again;
    vi_time mode_differs_since; /* from the domain's; 0: it doesn't */
    vi_time lacking_since;      /* guarantees.c; 0: every guest has what is its own */

    bool reported; /* reports.c: an urgent one has come */
    vi_time reports_after;

    /* talking.c: the guests' counters in the list of that time */
    struct talker {
        uint32_t domid;
        uint64_t cpu_ns, sent, received;
    } talkers[HV_GUESTS_MAX];
    vi_time talkers_at, talks_until;
    vi_time offers_after;    /* offers.c: its next round */
    unsigned offer_requests; /* of the last one, that are still under way */

    struct waiting_guest waiting[HV_GUESTS_MAX];
    unsigned n_waiting;

    /* The guests of the latest snapshot. */
    struct policy_guest managed[HV_GUESTS_MAX];
    struct policy_unmanaged unmanaged[HV_GUESTS_MAX];
    struct leased_room leased[LEASED_KEPT];
    unsigned next_leased;
};

/* reports.c */
vi_time policy_reports_due(const struct daemon *d);
void policy_reports_taken(struct daemon *d, vi_time began);
void policy_tell_limit(struct daemon *d, const struct policy_effect *fx);
void policy_let_grow(struct daemon *d, const struct vi_id *guest);
void policy_warn_of_kills(struct daemon *d, vi_time now);

/* offers.c */
void policy_offers_turn(struct daemon *d, vi_time now);
/* talking.c */
void policy_talking_turn(struct daemon *d);

/* waits.c: after each evaluation. */
void policy_measure_waits(struct daemon *d, vi_time now);

/* policy.c */
/* Has the policy figures that are younger than this? If not, it soon gets them. */
bool policy_is_younger(struct daemon *d, vi_time than);

/* drain.c */
void policy_drain_open(struct daemon *d); /* after the policy core is there */
void policy_drain_turn(struct daemon *d, vi_time now);

/* guarantees.c. The guest's `min-memory`, else its environment's, else this host's; 0: none. */
uint64_t policy_min_kb(const struct daemon *d, const struct hv_guest *g, const struct env *e);
/* Gives guests that are in no environment any more their configured weight and memory back. */
void policy_restore_unmanaged(struct daemon *d);
void policy_warn_of_guarantees(struct daemon *d, vi_time now);

/* history.c */
void policy_fetch_history(struct daemon *d, const struct vi_id *guest, const struct vi_id *from);

/* migrate.c */
/* Carries out a POLICY_FX_MOVE. */
void policy_send_guest(struct daemon *d, const struct policy_effect *fx);
void policy_migrate_turn(struct daemon *d, vi_time now);

/* off.c */
/* Migrates a guest that has no domain, and answers c->call. peer: NULL if it is to be chosen. */
void policy_off_migrate(struct daemon *d, const struct policy_choosing *c,
                        const struct vi_id *peer);
void policy_off_turn(struct daemon *d, vi_time now);
vi_time policy_off_deadline(const struct daemon *d);
/* As policy_guest_moved(). False: it is none of these guests. */
bool policy_off_moved(struct daemon *d, const struct vi_id *guest, int err, const char *why);
/* Once a second while the host is being drained. */
void policy_off_drain(struct daemon *d);
/* A drain was ordered, so the guests that it has left here are tried again. */
void policy_off_anew(struct daemon *d);
/* Why a drain leaves a guest here that has no domain; NULL: it doesn't. */
const char *policy_off_stays(const struct daemon *d, const struct kept_guest *g);

/* evacuate.c */
/* A drain was ordered: forgets earlier tries. */
void policy_evacuate_anew(struct daemon *d);
/* Once a second while the host is being drained. */
void policy_evacuate_turn(struct daemon *d, vi_time now);
/* Says what is done about a guest that no host of this domain takes. Returns false if the guest is
 * of no environment. */
bool policy_evacuate_word(struct daemon *d, const struct hv_guest *g, char *out, size_t cap);

/* placement.c */
/* Is placement "pack", which keeps guests on few hosts so that others can be switched off? */
bool policy_packs(const struct daemon *d);
/* After each evaluation of the policy. */
void policy_placement_evaluated(struct daemon *d, vi_time now);

/* drain_left.c */
void policy_drain_left(struct daemon *d, struct drainword *w);
/* Counts it, and names it if there is room. */
void policy_drain_add(struct drainword *w, const char *name, const char *why);

/* balloon.c: writes the fields of `guests` that say why a guest's memory stays as it is. */
void policy_write_balloon(struct daemon *d, struct vi_writer *w, const struct hv_guest *g);

/* refusals.c: excludes a host whose refusal of the guest would last, and returns whether it has. */
bool policy_learn_refusal(struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                          int err, const char *why);

#endif
