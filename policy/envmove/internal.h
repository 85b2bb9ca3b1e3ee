/* What the files of the environment moves' core share. */
#ifndef POLICY_ENVMOVE_INTERNAL_H
#define POLICY_ENVMOVE_INTERNAL_H

#include "peer/base/codec.h"
#include "peer/base/queue.h"
#include "policy/envmove/envmove.h"

#define ENVMOVE_EFFECTS  640
#define ENVMOVE_OWN_MSGS 192
#define ENVMOVE_RELEASED 16 /* a new one replaces the oldest */
/* guests that recently came with a lease; a new one replaces the oldest */
#define ENVMOVE_CAME     64
#define ENVMOVE_LOOKS    6 /* looks at a time; if none is free, the caller tries again later */
#define ENVMOVE_SHIFTING 8 /* guests of this host that make room at a time */
#define ENVMOVE_CHOICES  8
#define ENVMOVE_RECENT   64 /* environments that moved recently; a new one replaces the oldest */
/* other domains whose shifts are counted; a new one replaces the oldest */
#define ENVMOVE_BUDGETS 32
#define ENVMOVE_ROUNDS  4 /* how often another place is requested for guests that got stuck */
#define ENVMOVE_TRIES   3
#define ENVMOVE_BARS    256
#define ENVMOVE_REPLANS 16  /* of a room, for failed trials */
#define ENVMOVE_TRACKED 128 /* environments whose whereabouts a host remembers */

#define ENVMOVE_VERSION_MOST 60000 /* of a plan */
#define ENVMOVE_WHOLE_MAX    6900  /* bytes of a message */
#define ENVMOVE_PART         1150  /* of them in one datagram */
#define ENVMOVE_PARTIALS     96    /* messages that lack parts; a new one replaces the oldest */

#define ENVMOVE_AGAIN    (1 * VI_SEC) /* between two repetitions of a message */
#define ENVMOVE_LOOK_FOR (4 * VI_SEC)
/* An overloaded domain looks this often for an environment that could leave, while no other domain
 * is known to have room. */
#define ENVMOVE_LOOK_EVERY (10 * VI_SEC)
#define ENVMOVE_GRANT_FOR  (30 * VI_SEC) /* how long a lead waits for all grants */
#define ENVMOVE_ANSWER     (12 * VI_SEC) /* how long a lead waits for a room that is silent */
/* how long a lead waits for a room that says WAIT; also how long a room is kept without a GO */
#define ENVMOVE_ASK_FOR  (10 * VI_MIN)
#define ENVMOVE_TAKE_FOR (15 * VI_SEC)
#define ENVMOVE_BACK_FOR (20 * VI_SEC)
#define ENVMOVE_RENEW    (10 * VI_SEC)
/* this much of the trusted time must be left, so that a GO arrives in time */
#define ENVMOVE_MARGIN (6 * VI_SEC)
/* after this time without a message the lead counts as silent */
#define ENVMOVE_SILENT (12 * VI_SEC)
/* after this time without the lead, its hosts continue without turns */
#define ENVMOVE_ALONE     (30 * VI_SEC)
#define ENVMOVE_LEASE_FOR (20 * VI_SEC)
/* by then a guest that came is in the list of guests, or has left again */
#define ENVMOVE_CAME_FOR  (5 * VI_SEC)
#define ENVMOVE_SHIFT_FOR (3 * VI_MIN)
/* a room is forgotten if its lead is silent for this long */
#define ENVMOVE_HEARD (30 * VI_SEC)
/* At least, between two attempts of a lead. */
#define ENVMOVE_BACKS_OFF (5 * VI_SEC)
/* if a host with GO is silent for this long, its guests are left where they are */
#define ENVMOVE_HOST_LOST (5 * VI_MIN)
/* if a guest is stuck and no lead says anything for this long, it stays */
#define ENVMOVE_LEAVE       (10 * VI_MIN)
#define ENVMOVE_SHOWN_FOR   (10 * VI_MIN)
#define ENVMOVE_SPLIT_SHOWN (24 * VI_HOUR) /* unless its place is needed */

/* A ballot is a round above 16 bits of its lead's id. The ballots of a move that nobody has ordered
 * begin here, and the others at round 1. A move's ballots only grow, and all versions pass them on
 * and write them down. So every host of the move knows its kind, also after a restart or a
 * takeover. */
#define ENVMOVE_UNORDERED (UINT64_C(1) << 31)

static inline bool envmove_is_ordered(uint64_t ballot)
{
    return ballot < ENVMOVE_UNORDERED;
}

enum envmove_kind {
    ENVMOVE_MSG_LOOK = 1,
    ENVMOVE_MSG_SEEN,
    ENVMOVE_MSG_SHORT,
    ENVMOVE_MSG_GRANT,
    ENVMOVE_MSG_GRANTED,
    ENVMOVE_MSG_BUSY,
    ENVMOVE_MSG_YIELD,
    ENVMOVE_MSG_TAKE,
    ENVMOVE_MSG_HELD,
    ENVMOVE_MSG_NONE,
    ENVMOVE_MSG_RELEASE,
    ENVMOVE_MSG_GO,
    ENVMOVE_MSG_ASK,
    ENVMOVE_MSG_WAIT,
    ENVMOVE_MSG_ROOM,
    ENVMOVE_MSG_REFUSE,
    ENVMOVE_MSG_BACK,
    ENVMOVE_MSG_LEASE,
    ENVMOVE_MSG_LEASED,
    ENVMOVE_MSG_NOLEASE,
    ENVMOVE_MSG_RENEW_LEASE,
    ENVMOVE_MSG_DROP,
    ENVMOVE_MSG_SHIFT,
    ENVMOVE_MSG_SHIFTED,
    ENVMOVE_MSG_PART,
    ENVMOVE_MSG_WHEREABOUTS,
    ENVMOVE_MSG_COUNT,
    ENVMOVE_MSG_COUNTED,
    ENVMOVE_MSG_SEND,
    ENVMOVE_MSG_TRYING,
    ENVMOVE_MSG_UNFIT
};

struct envmove_whereabouts {
    struct vi_id env, move, domain;
    vi_time at; /* by the wall clock */
    bool by_policy;
    double claims_pct; /* the vCPUs of its nodes, if they were made there; else 0 */
};
extern const struct codec envmove_whereabouts_codec;

/* The guests of an environment that a move would take from one domain. */
struct envmove_tally {
    unsigned guests;
    uint64_t kb, size_kb;
    double pct, busy_pct, traffic;
    double lacking; /* the part of its demand that the slowest busy guest doesn't get */
    bool by_order;
    bool moving; /* or a host is silent: the numbers can't be trusted */
};

/* Recent questions and when they were asked, so that an answer's time is counted from its own
 * question. */
struct envmove_asked {
    uint64_t seq;
    vi_time at[4];
};
uint64_t envmove_asking(struct envmove_asked *a, vi_time now);
/* Returns false if the question was never asked, or too long ago. */
bool envmove_answered(const struct envmove_asked *a, uint64_t seq, vi_time *asked);

struct envmove_moving { /* one guest of a move */
    struct vi_id uuid, from, to;
    uint64_t kb;
    double pct;
    enum envmove_guest_state state;
};

struct envmove_places {
    struct vi_id env, domain, lead;
    /* Counts how often places were assigned, from GO on. In an ASK it is envmove_stamp(). */
    unsigned version;
    unsigned n;
    struct envmove_moving g[ENVMOVE_GUESTS];
};

/* What a guest would have on its place, in the terms of policy/place/served.h. */
struct envmove_offered {
    uint32_t speed;
    double sharing, limit_pct;
};

struct envmove_msg {
    enum envmove_kind kind;
    struct vi_id move; /* COUNT: a return that has failed, if that keeps happening; else zero */
    uint64_t n;        /* a ballot, or the number of a question */
    /* ASK and its answers: the round; GO: number of turns; GRANT, GRANTED: the question's number */
    unsigned round;
    /* HELD: the host has GO; NONE: its guests are gone; COUNT: it was found whole; ROOM: it has
     * `offered`, which only a first ASK with a stamp gets */
    bool flag;
    struct vi_id env, home, guest, peer;
    uint64_t kb;
    double pct;
    vi_time left;
    int err;
    enum envmove_obstacle obstacle;
    char why[ENVMOVE_WHY];
    const uint8_t *part; /* PART: `n` is the whole length, and `round` the part's number */
    size_t part_len;
    struct envmove_whereabouts whereabouts;
    struct envmove_tally tally;
    struct envmove_places plan;
    unsigned n_offered;
    struct envmove_offered offered[ENVMOVE_GUESTS];
    struct envmove_seen seen;
};

struct envmove_look {
    bool used, done;
    uint64_t n;
    struct vi_id env, home;
    vi_time next, until;
    unsigned n_hosts;
    unsigned n_unlikely; /* the last hosts, which aren't known to have guests, and may be silent */
    struct vi_id host[ENVMOVE_HOSTS];
    bool answered[ENVMOVE_HOSTS];
    struct envmove_seen *seen; /* of each host; zeros until it has answered */
};

struct envmove_lead_host {
    struct vi_id id;
    bool granted, went, answered, over;
    struct envmove_asked asked;
    vi_time granted_at;  /* when the GRANT that was answered had been sent */
    uint64_t tries_from; /* the first GRANT that has named the present places */
    bool has_passed;     /* the trials of all its guests there */
    vi_time heard;
    unsigned slots;
};

struct envmove_lead {
    bool used, over, by_operator, is_cancelled, moved_any;
    /* the environment has more guests than one move takes, so another move follows */
    bool more;
    bool incomplete;   /* a host didn't tell which guests it has */
    bool lost_host;    /* it fell silent after GO, and may still use its leases */
    bool for_home;     /* it reunites the environment, or returns it */
    bool computes;     /* some of its guests are busy, and not parked */
    uint32_t placed_s; /* guests stay that were placed by hand within so many seconds */
    double cpu_part;   /* room is asked for this part of each guest's demand */
    /* The move pays only where served_speed() against `speed`, times served_sharing(), is at least
     * `least_pace`. */
    uint32_t speed;
    double least_pace;
    double least_host_pct[ENVMOVE_GUESTS]; /* as in struct envmove_guest */
    unsigned looks;
    enum envmove_phase phase, then; /* then: the phase after GIVING_BACK */
    struct vi_id id;
    uint64_t ballot;
    struct envmove_places plan;
    unsigned n_domains, domain;
    struct vi_id domains[ENVMOVE_DOMAINS];
    vi_time since, entered, next, until, renewed;
    int look; /* index of its look; -1: none */
    unsigned attempts, n_hosts;
    struct envmove_lead_host host[ENVMOVE_GUESTS];
    /* asking */
    bool again; /* for guests that are stuck, while the others migrate */
    unsigned round;
    struct envmove_asked asked;
    vi_time heard, ask_until, ask_next;
    struct vi_id place[ENVMOVE_GUESTS]; /* that are being tried; they are the plan's from GO on */
    vi_time unfit_since;                /* one of them has failed; 0: none has */
    char why[ENVMOVE_WHY];
};

struct envmove_place {
    struct vi_id host;
    struct envmove_offered offered; /* zeros: it isn't known */
    bool leased;
    struct envmove_asked asked;
    vi_time leased_at; /* when the lease that was given had been requested */
};

struct envmove_room {
    bool used;
    enum envmove_phase phase;
    struct vi_id move, lead, domain, home;
    bool at_home;
    bool crowds;        /* the guests come home, and only their memory is reserved */
    bool is_given_back; /* and therefore ROOM_REFUSED */
    struct place_limits limits;
    struct envmove_places plan;
    unsigned round;
    vi_time since, entered, next, heard, room_at;
    int look;
    unsigned tries, looks, replans;
    /* Make a new plan when the shifts that are under way have ended. Until then they take up two
     * places each. */
    bool shift_failed;
    struct envmove_plan shifts;
    struct vi_id bins[ENVMOVE_HOSTS];
    enum { ENVMOVE_TO_DO, ENVMOVE_DOING, ENVMOVE_DONE } shifted[ENVMOVE_SHIFTS];
    vi_time shift_at[ENVMOVE_SHIFTS];
    struct envmove_place place[ENVMOVE_GUESTS];
    char why[ENVMOVE_WHY];
};

struct envmove_bar {
    struct vi_id env, guest, host;
    struct vi_id refused; /* the guest whose trial has failed; `guest` may have made way for it */
    uint64_t cpu;         /* it holds for all hosts with this digest; 0: for `host` */
    unsigned stamp;
    vi_time until;
    char why[ENVMOVE_WHY];
};

struct envmove_trial {
    struct vi_id to; /* zero: no place is to be tried */
    bool runs, has_passed;
    vi_time next, fails_since;
};

struct envmove_granted_guest {
    struct envmove_trial trial;
    unsigned tries;
    vi_time next; /* no new attempt before */
    struct envmove_asked asked;
    bool leased;
    vi_time leased_at; /* when the renewal that was answered had been requested */
    /* When to request a renewal, and since when requests aren't answered. */
    vi_time ask_next, silent_since;
};

struct envmove_grant {
    bool used, over;
    bool writing, rewrite; /* the record is being written; it must be written again after that */
    /* It was read after a restart, or granted again after GO, so guests may have left unseen. */
    bool resumed;
    enum envmove_phase phase;
    struct vi_id move;
    uint64_t ballot;
    struct envmove_places plan;
    vi_time since, until, heard, next, tell_next;
    unsigned slots;
    struct vi_id answer_to;
    unsigned answer_round;
    struct envmove_granted_guest g[ENVMOVE_GUESTS];
    char why[ENVMOVE_WHY];
};

struct envmove_lease {
    bool used;
    enum envmove_phase phase;
    struct vi_id move, env, home, guest, from, asker;
    uint64_t kb;
    double pct;
    uint64_t sectors; /* of its guest's disks; they aren't in the record */
    uint64_t asked;   /* the question's number */
    bool came;        /* its guest has come; kept only until the hypervisor lists it */
    bool is_dropped;  /* while it was being written; kept only until that has ended */
    vi_time since, until;
};

struct envmove_shifting {
    bool used, over;
    struct vi_id move, guest, to, asker;
    int err;
    vi_time at;
    char why[ENVMOVE_WHY];
};

struct envmove_short {
    bool used;
    struct vi_id host;
    unsigned n;
    vi_time since, at; /* its first report, and its latest */
};

struct envmove_partial {
    struct vi_id from, hash;
    vi_time since;
    unsigned have; /* a bit for each part; 0: this place is free */
    size_t len;
    uint8_t *data;
};

struct envmove_tracked {
    struct envmove_whereabouts is;
    vi_time next; /* its guests are counted, or the representative is told */
    /* The rest is the representative's. */
    bool whole;
    unsigned splits, at_home, abroad; /* how often in a row it was found split, and how */
    vi_time fits_since;      /* home has had capacity for the guests abroad; 0: it hasn't */
    vi_time displaced_since; /* it has got much less abroad than it would at home; 0: it hasn't */
    unsigned tries;
    vi_time retry_at;
    struct vi_id last_try; /* the id of that move */
    bool is_stranded;      /* it should return, and that keeps failing */
};

struct envmove_census {
    struct envmove_tracked *of; /* NULL: none is under way */
    int look;
    uint64_t question;
    vi_time next, until;
    unsigned n, answered; /* a bit for each domain */
    struct vi_id domain[1 + ENVMOVE_DOMAINS];
    struct envmove_tally tally[1 + ENVMOVE_DOMAINS];
    double traffic_at_home;
};

struct envmove_counting { /* for another domain's census */
    int look;
    struct vi_id asker;
    uint64_t question;
    vi_time next;
    bool is_stranded; /* so its home says */
};

struct own_message {
    size_t len;
    uint8_t data[ENVMOVE_MESSAGE_MAX];
};

struct envmoves {
    struct envmove_config cfg;
    struct vi_rng *rng;
    bool represents;
    struct envmove_lead lead[ENVMOVE_LEADS];
    struct envmove_room room[ENVMOVE_ROOMS];
    struct {
        struct vi_id move;
        uint64_t ballot;
    } released[ENVMOVE_RELEASED]; /* remembers the ballot, so that an older lead is refused */
    unsigned next_released;
    struct {
        struct vi_id move, guest;
    } came[ENVMOVE_CAME]; /* these guests need no lease of that move any more */
    unsigned next_came;
    struct envmove_grant grant, last; /* last: one that has ended, kept for hosts that ask again */
    struct envmove_lease lease[ENVMOVE_LEASES];
    struct envmove_shifting shifting[ENVMOVE_SHIFTING];
    struct envmove_look looks[ENVMOVE_LOOKS];
    struct envmove_partial partial[ENVMOVE_PARTIALS];
    unsigned n_tracked, next_tracked;
    struct envmove_tracked tracked[ENVMOVE_TRACKED];
    struct envmove_census census;
    struct envmove_counting counting;
    struct envmove_short shorts[ENVMOVE_SHORTS];
    unsigned n_bars;
    struct envmove_bar bar[ENVMOVE_BARS];
    struct {
        struct vi_id env;
        vi_time until;
    } stranded; /* a visitor, as its home says */
    vi_time said_short, ticked;
    struct {
        struct vi_id env;
        vi_time until;
    } recent[ENVMOVE_RECENT];
    unsigned next_recent;
    struct {
        struct vi_id domain;
        unsigned n;
        vi_time since;
    } budget[ENVMOVE_BUDGETS];
    /* an automatic decision */
    int deciding; /* index of its look; -1: none */
    struct envmove_choice choice[ENVMOVE_CHOICES];
    unsigned n_choices, next_choice;
    bool choice_asked; /* another domain was asked to take one of them */
    /* Look before decide_at if another domain is heard of that may have room for one of them. */
    bool look_early;
    vi_time decide_at, decide_wait;
    VI_QUEUE(struct envmove_effect, ENVMOVE_EFFECTS) effects;
    /* Messages of this host to itself, which are handled at the end of the step. */
    VI_QUEUE(struct own_message, ENVMOVE_OWN_MSGS) own;
};

/* envmove.c */
struct envmove_effect *envmove_push(struct envmoves *s, enum envmove_effect_kind kind);
bool envmove_has_turn(const struct envmoves *s, const struct vi_id *env);
void envmove_fault(struct envmoves *s, const char *name);
void envmove_tell(struct envmoves *s, const struct vi_id *move, const struct vi_id *env,
                  const char *fmt, ...) __attribute__((format(printf, 4, 5)));
/* Adds to the note just made what is expected of the move. */
void envmove_expect(struct envmoves *s, struct policy_outlook outlook);
/* Adds to the note just made to which domain the environment would move. */
void envmove_would(struct envmoves *s, const struct vi_id *domain);
/* Sends a message. If it is for this host itself, it is handled at the end of the step. */
void envmove_send(struct envmoves *s, vi_time now, const struct vi_id *to,
                  const struct envmove_msg *m);

/* parts.c */
/* Writes the datagram with part i of a message. Returns its length; 0 after the last. */
size_t envmove_part(const uint8_t *data, size_t len, unsigned i, uint8_t out[ENVMOVE_MESSAGE_MAX]);
/* Returns the message that this part completes, valid until the next call; else NULL. */
const struct envmove_partial *envmove_join(struct envmoves *s, vi_time now,
                                           const struct vi_id *from, const struct envmove_msg *m);

/* whereabouts.c */
bool envmove_is_marked(const struct vi_id *move, const struct vi_id *env);
vi_time envmove_wall(const struct envmoves *s, vi_time now);
struct envmove_tracked *envmove_tracked(struct envmoves *s, const struct vi_id *env);
/* Is this its home, while another domain takes part in it? */
bool envmove_may_be_abroad(const struct envmoves *s, const struct vi_id *env);
/* A move takes the environment to that domain. Only its home notes that. */
void envmove_whereabouts_note(struct envmoves *s, vi_time now, const struct vi_id *move,
                              const struct vi_id *env, const struct vi_id *domain, bool by_policy);
/* The same for an ENVMOVE_EV_MADE_ABROAD. */
void envmove_whereabouts_made(struct envmoves *s, vi_time now, const struct envmove_event *ev);
void envmove_whereabouts_tell(struct envmoves *s, vi_time now, const struct vi_id *env,
                              const struct vi_id *to);
void envmove_whereabouts_heard(struct envmoves *s, vi_time now,
                               const struct envmove_whereabouts *w);
int envmove_whereabouts_load(struct envmoves *s, vi_time now, const uint8_t *data, size_t len);

/* census.c */
vi_time envmove_census_period(const struct envmoves *s);
void envmove_census_tick(struct envmoves *s, vi_time now);
void envmove_census_message(struct envmoves *s, const struct vi_id *domain,
                            const struct envmove_msg *m);
void envmove_census_end(struct envmoves *s);

/* hosting.c */
struct envmove_tally envmove_count(const struct envmoves *s, const struct envmove_look *k,
                                   uint32_t placed_s);
void envmove_hosting_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                             const struct envmove_msg *m);
/* The `placed_s` with which a lead of this move begins. */
uint32_t envmove_placed_limit(const struct envmoves *s, const struct vi_id *move,
                              const struct vi_id *env);
void envmove_hosting_tick(struct envmoves *s, vi_time now);

/* look.c */
int envmove_look_begin(struct envmoves *s, vi_time now, const struct vi_id *env,
                       const struct vi_id *home);
/* For the guests that a move takes. It also asks hosts that may have just got one. */
int envmove_look_widely(struct envmoves *s, vi_time now, const struct vi_id *env);
void envmove_look_end(struct envmoves *s, int *look);
/* Have all hosts answered, apart from the unlikely ones? */
bool envmove_look_whole(const struct envmove_look *k);
/* The CPU of the largest host. A guest that wants more gets a whole one. */
double envmove_largest_pct(const struct envmove_look *k);
void envmove_look_tick(struct envmoves *s, vi_time now);
void envmove_look_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m);
void envmove_decide_tick(struct envmoves *s, vi_time now);
void envmove_decide_short(struct envmoves *s, vi_time now, const struct vi_id *host);
void envmove_decide_ended(struct envmoves *s, vi_time now, const struct envmove_lead *l);
void envmove_remember(struct envmoves *s, vi_time now, const struct vi_id *env);
bool envmove_recent(const struct envmoves *s, vi_time now, const struct vi_id *env);

/* lead.c */
int envmove_lead_start(struct envmoves *s, vi_time now, const struct vi_id *id,
                       const struct vi_id *env, const struct vi_id *domains, unsigned n,
                       bool by_operator);
/* Begins the move that an ENVMOVE_MSG_SEND describes, if it can. */
void envmove_lead_for_home(struct envmoves *s, vi_time now, const struct envmove_msg *m,
                           uint32_t placed_s);
/* Does the guest belong in a move of env? placed_s: as in struct envmove_lead. */
bool envmove_goes_along(const struct envmove_guest *g, const struct vi_id *env, uint32_t placed_s);
/* The environment is whole, so a move that once left guests behind is shown no longer. */
void envmove_lead_forget_split(struct envmoves *s, vi_time now, const struct vi_id *env);
int envmove_lead_cancel(struct envmoves *s, vi_time now, const struct vi_id *id);
void envmove_lead_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m);
void envmove_lead_tick(struct envmoves *s, vi_time now);
struct envmove_lead *envmove_lead_find(struct envmoves *s, const struct vi_id *id);
void envmove_lead_phase(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        enum envmove_phase p, const char *why);
void envmove_lead_over(struct envmoves *s, vi_time now, struct envmove_lead *l,
                       enum envmove_phase p);

/* going.c: a lead after GO, and one that takes a move over */
void envmove_going_begin(struct envmoves *s, vi_time now, struct envmove_lead *l);
void envmove_going_tick(struct envmoves *s, vi_time now, struct envmove_lead *l);
void envmove_going_held(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct vi_id *from, const struct envmove_msg *m);
void envmove_going_none(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct vi_id *from, const struct envmove_msg *m);
void envmove_going_room(struct envmoves *s, vi_time now, struct envmove_lead *l,
                        const struct envmove_msg *m);
void envmove_going_refused(struct envmoves *s, vi_time now, struct envmove_lead *l,
                           const struct envmove_msg *m);
void envmove_taking_over(struct envmoves *s, vi_time now, const struct vi_id *from,
                         const struct envmove_msg *m);
void envmove_taking_over_tick(struct envmoves *s, vi_time now, struct envmove_lead *l);
void envmove_lead_give_back(struct envmoves *s, vi_time now, struct envmove_lead *l,
                            const char *why);
void envmove_lead_free_room(struct envmoves *s, vi_time now, const struct envmove_lead *l);
/* All guests have come, so their room mustn't count as a move that is under way. */
void envmove_lead_end_room(struct envmoves *s, vi_time now, const struct envmove_lead *l);
void envmove_lead_ask(struct envmoves *s, vi_time now, struct envmove_lead *l);
struct envmove_lead_host *envmove_lead_host(struct envmove_lead *l, const struct vi_id *id);
void envmove_lead_hosts(struct envmove_lead *l);

/* room.c */
void envmove_room_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                          const struct envmove_msg *m);
void envmove_room_tick(struct envmoves *s, vi_time now);

/* bars.c */
/* Stands for all in the lead's domain that a bar depends on; 0 for an ordered move. */
unsigned envmove_stamp(const struct envmoves *s, const struct envmove_lead *l);
/* A move with that stamp begins. */
void envmove_bars_review(struct envmoves *s, const struct vi_id *env, unsigned stamp);
/* Notes what an UNFIT says. */
void envmove_bar(struct envmoves *s, vi_time now, const struct envmove_room *r,
                 const struct envmove_msg *m);

/* trial.c */
/* Takes the places of a GRANT before GO. */
void envmove_trials_take(struct envmove_grant *g, const struct envmove_places *p);
bool envmove_trials_passed(const struct envmoves *s, const struct envmove_grant *g);
void envmove_trials_tick(struct envmoves *s, vi_time now, struct envmove_grant *g);
/* True: it was the last one to pass. */
bool envmove_trial_over(struct envmoves *s, vi_time now, struct envmove_grant *g,
                        const struct envmove_event *ev);

/* grant.c */
void envmove_grant_tried(struct envmoves *s, vi_time now, const struct envmove_event *ev);
void envmove_grant_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                           const struct envmove_msg *m);
void envmove_grant_tick(struct envmoves *s, vi_time now);
void envmove_grant_moved(struct envmoves *s, vi_time now, const struct envmove_event *ev);
bool envmove_grant_persisted(struct envmoves *s, vi_time now, const struct vi_id *key, int err);
void envmove_grant_recover(struct envmoves *s, vi_time now, const struct envmove_grant *g);

/* lease.c */
void envmove_lease_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                           const struct envmove_msg *m);
void envmove_lease_tick(struct envmoves *s, vi_time now);
void envmove_lease_came(struct envmoves *s, vi_time now, const struct vi_id *guest);
bool envmove_lease_persisted(struct envmoves *s, vi_time now, const struct vi_id *key, int err);
int envmove_lease_recover(struct envmoves *s, vi_time now, const struct envmove_lease *e);

/* wire.c */
void envmove_grant_key(struct vi_id *key, const struct vi_id *move);
void envmove_lease_key(struct vi_id *key, const struct vi_id *move, const struct vi_id *guest);
extern const struct codec envmove_msg_codec;
int envmove_grant_encode(const struct envmove_grant *g, const struct vi_id *boot, uint8_t *out,
                         size_t cap);
int envmove_lease_encode(const struct envmove_lease *e, const struct vi_id *boot, uint8_t *out,
                         size_t cap);
/* Decodes a record of either kind; *is_lease tells which. `boot` is the boot id of the host when it
 * was written. */
int envmove_record_decode(bool *is_lease, struct envmove_grant *g, struct envmove_lease *e,
                          struct vi_id *boot, const uint8_t *data, size_t len);

#endif
