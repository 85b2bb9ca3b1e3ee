/* Moves a whole environment to another domain, as a pure core. Every host has one, which can play
 * four parts. policy/envmove/README.md has messages, states and bounds.
 *
 *   lead    a representative that moves an environment away. It finds out which hosts of its domain
 *           have guests of it, gets a grant from each, asks another domain for room, then says GO.
 *   room    the representative that is asked. It makes a plan for its domain, moves small guests
 *           there to make room, and gets a lease from every destination host before it says yes.
 *   grant   a host with guests of the environment. It takes part in one move at a time. After GO
 *           it migrates its guests by itself, one after another, each with a handover.
 *   lease   a destination host that reserves room for one guest of a move.
 *
 * All leases and grants exist, and every guest has passed a trial of its migration, before the
 * first GO. Otherwise all are given back. After GO there is no way
 * back. Whatever must survive a crash is kept by the hosts: they write each grant and lease into
 * their journal before they confirm it. A lead or a room keeps nothing, so any other representative
 * can continue its work. Hosts whose lead is silent report to the present representative. It takes
 * the move over with a higher ballot (Lamport, "The Part-Time Parliament", 1998, §2.2). If one of
 * the hosts has GO, it continues, else it gives everything back.
 *
 * The holder of a lease trusts it for 0.8 of its term only, because clocks may drift (Gray and
 * Cheriton, "Leases", 1989, §2). With a drift of at most 10 % that is safe: 0.8 ÷ 0.9 < 1 ÷ 1.1. */
#ifndef POLICY_ENVMOVE_H
#define POLICY_ENVMOVE_H

#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/rng.h"
#include "policy/host/host.h"
#include "policy/place/domain.h"
#include "policy/place/served.h"

/* Most guests of one move. The policy leaves an environment with more; after an order they follow
 * in another move. */
#define ENVMOVE_GUESTS 64
/* moves that this host leads, with those that ended recently; no further one begins */
#define ENVMOVE_LEADS       8
#define ENVMOVE_ROOMS       8  /* environments that other domains may ask us to take at a time */
#define ENVMOVE_ROOMS_EACH  2  /* the same for one domain; further ones are refused for now */
#define ENVMOVE_LEASES      64 /* most leases that a host gives; further ones are refused */
#define ENVMOVE_HOSTS       68 /* hosts of a domain that are looked at at a time */
#define ENVMOVE_SEEN        20 /* guests that a host tells of, the smallest first */
#define ENVMOVE_LISTED      72 /* the same, of one environment; or environments that it sums up */
#define ENVMOVE_DOMAINS     8  /* domains that are asked in one move */
#define ENVMOVE_SHIFTS      16 /* most guests of its own that a domain moves to make room */
#define ENVMOVE_SHORTS      64 /* hosts whose shortage is remembered; further ones are ignored */
#define ENVMOVE_MESSAGE_MAX 1200
#define ENVMOVE_RECORD_MAX  4800
#define ENVMOVE_WHY         160
#define ENVMOVE_NAME        64 /* of a guest */

/* how long a lease or a grant lasts, by the clock of the host that gives it */
#define ENVMOVE_TERM (60 * VI_SEC)
/* How long its holder relies on it, by its own clock, from the moment when it asked. */
#define ENVMOVE_TRUSTED (48 * VI_SEC)

/* ---- what the core asks of its owner: questions without side effects ------------------------- */

enum envmove_kin { ENVMOVE_STRANGER, ENVMOVE_OWN, ENVMOVE_FOREIGN };

/* What a failed trial of a migration is due to. The numbers are sent. */
enum envmove_obstacle {
    ENVMOVE_OF_HOST,   /* the destination's disks, images or networks */
    ENVMOVE_OF_CPU,    /* its CPU or its Xen */
    ENVMOVE_OF_RETURN, /* the guest couldn't come back from there */
    ENVMOVE_OF_GUEST   /* no destination would do */
};

/* An environment, and what our domain allows it. */
struct envmove_env {
    struct vi_id home; /* the id of its home domain */
    bool at_home;      /* our domain is its home */
    bool allowed;      /* it may have guests here */
    bool only_here;    /* no host of another domain takes part in it */
    /* For all guests here whose home domain is the same, together. Not used at home. */
    struct place_limits limits;
};

struct envmove_guest {
    struct vi_id uuid, env;
    uint64_t kb;      /* the memory that it should have */
    uint64_t size_kb; /* what a migration would carry: its memory, and the data on its disks */
    double pct;
    /* how long it has been on that host; told in steps of 10 s, to hosts that understand it */
    vi_time age;
    /* Only an operator may move it: its environment changed domains recently, or has no migration
     * left in this hour, or a guest of it would stand still for too long. */
    bool stays;
    bool movable; /* it isn't pinned, and nothing else prevents its migration */
    bool running;
    bool by_order; /* `stays`, for the last of those reasons, or because it is `edited` */
    bool edited;   /* an edit waits for its next start, so no other domain takes it */
    /* Seconds since an operator started it by hand on that host; 0: Violin put it there. */
    uint32_t placed_s;
    /* To choose an environment, a host sums each one up as a single guest. That stands for
     * `others` movable guests more. */
    unsigned others;
    /* The network traffic of those, and of whatever would stay behind, in KiB/s. */
    double traffic, traffic_behind;
    double busy_pct; /* the part of `pct` that guests want which compute, as a job's ranks do */
    struct policy_visit visit;
    double least_host_pct; /* see compare_least_host_pct(); only in a look for its environment */
};

/* What a host tells about itself. */
struct envmove_seen {
    /* Only `total_kb` and `capacity_pct` are sent. The asker takes the rest from the summary. */
    struct policy_load load;
    /* What is left after all that its guests should have, and everything that is promised, leases
     * included. < 0: the host is short. */
    int64_t free_kb;
    double free_pct;
    /* what guests and leases of the home domain in question use here */
    struct place_limits of_home;
    char edited_name[ENVMOVE_NAME]; /* of a listed guest that is `edited` */
    unsigned more;                  /* how many guests it has beside those that it tells of */
    unsigned n;
    struct envmove_guest guest[ENVMOVE_LISTED];
};

struct envmove_hooks {
    void *arg;
    /* What is this peer to us? For FOREIGN, sets `domain` to the id of its domain. A peer is only
     * FOREIGN if our domains trust each other. */
    enum envmove_kin (*kin)(void *arg, const struct vi_id *peer, struct vi_id *domain);
    /* Will that member never answer again? It may be NULL. */
    bool (*is_revoked)(void *arg, const struct vi_id *host);
    /* Finds the present representative of a domain (NULL: our own). Returns false if none is
     * known. */
    bool (*representative)(void *arg, const struct vi_id *domain, struct vi_id *peer);
    bool (*env)(void *arg, const struct vi_id *env, struct envmove_env *out);
    /* Why no further environment of that domain gets known here, or NULL. May be NULL. */
    const char *(*shuts_out)(void *arg, const struct vi_id *domain);
    /* May the environment be in that other domain? NULL: in any. */
    bool (*allows)(void *arg, const struct vi_id *env, const struct vi_id *domain);
    /* May this domain's guests go to that one even if they can't return? NULL: to none. */
    bool (*is_one_way)(void *arg, const struct vi_id *domain);
    /* Lists living hosts of our domain, this one included. With `env`: those that have guests of
     * it. Without: first those that may have guests of the domain `home` (if that isn't NULL), then
     * those with the most room. */
    unsigned (*hosts)(void *arg, const struct vi_id *env, const struct vi_id *home,
                      struct vi_id *out, unsigned most);
    /* The summary of a host of our domain. NULL: all are alike, and have no threads. */
    bool (*load)(void *arg, const struct vi_id *host, struct policy_load *out);
    /* Lists domains where the environment may find this much room, the best ones first. */
    unsigned (*domains)(void *arg, const struct vi_id *env, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most);
    /* KiB/s of the link to that domain; 0: not known. NULL: `bandwidth_kbps` holds for all. */
    double (*link)(void *arg, const struct vi_id *domain);
    /* Has that link measured, unless that was tried lately. True: the result is still to come. */
    bool (*measure)(void *arg, const struct vi_id *domain);
    /* Describes this host. If `env` isn't zero, only guests of env are listed. Leave leases out of
     * of_home and of what is free, because the core adds them. */
    void (*look)(void *arg, const struct vi_id *env, const struct vi_id *home,
                 struct envmove_seen *out);
    /* Is this guest here, and not just arriving? `busy`: it is in a handover, or not ready for one.
     * Both are true while this host doesn't know its guests. */
    bool (*guest)(void *arg, const struct vi_id *uuid, bool *busy);
    /* Does a job keep that guest busy? Then `why` names it. It may be NULL. */
    bool (*job)(void *arg, const struct vi_id *uuid, char *why, size_t cap);
    /* Was its migration given up for its pause a short while ago? NULL: no guest's was. */
    bool (*too_busy)(void *arg, const struct vi_id *uuid);
    /* Might its migration never end without a person? It may be NULL. */
    bool (*needs_person)(void *arg, const struct vi_id *uuid);
    /* The host that has stale copies of a returning guest's disks, or zero. It may be NULL. */
    struct vi_id (*former_host)(void *arg, const struct vi_id *uuid);
    /* Is a handover bringing this guest here, with its needs reserved? */
    bool (*arriving)(void *arg, const struct vi_id *uuid);
    /* Is there room for this, beside everything that is promised and what leases reserve? A pct of
     * 0 asks only for the memory. */
    int (*can_take)(void *arg, uint64_t kb, double pct, uint64_t leased_kb, double leased_pct,
                    char *why, size_t cap);
    /* Returns the known rules of all environments, valid until the next call. The places in them
     * aren't used. NULL: there are none. */
    const struct policy_rules *(*rules)(void *arg);
    /* As turns_planned(). A job with a turn only moves when that decides so, and to its hosts. It
     * may be NULL. */
    int (*turn)(void *arg, const struct vi_id *env, struct vi_id hosts[ENVMOVE_GUESTS]);
    /* As turns_divides(). Such an environment is neither reunited nor recalled. It may be NULL. */
    bool (*has_several_jobs)(void *arg, const struct vi_id *env);
    /* A clock that the hosts of a domain share. NULL: `now` is one. */
    vi_time (*wall)(void *arg);
};

struct envmove_config {
    struct vi_id self, boot;
    const char *domain; /* its name in refusals: "that domain" */
    /* A representative acts on shortages. false: it only tells what it would do. Default: true. */
    bool automatic;
    unsigned per_host;    /* guests of a move that leave one host at the same time: 2 */
    unsigned links;       /* the same for the whole domain: 4 */
    unsigned arrivals;    /* guests of a move that are planned for one host: ENVMOVE_GUESTS */
    unsigned shifts_most; /* guests that are moved to make room for one environment: 8; 0: none */
    unsigned shifts_hour; /* the same within an hour, for one other domain: 16 */
    /* After a move the environment stays this long, unless an operator moves it: 10 min. Every host
     * that had a guest of the move remembers this, so that each later representative hears of
     * it. */
    vi_time cooldown;
    vi_time return_wait;   /* the longest that a return waits for a job to end: 24 h */
    vi_time horizon;       /* how long a shortage is expected to last at least: 10 min */
    double range_high;     /* greatest wanted utilisation of a guest: 0.75 */
    double bandwidth_kbps; /* KiB/s of a link to another domain that isn't known: 100 000 */
    double stream_kbps;    /* KiB/s of a link for each busy guest that crosses it: 102 400 */
    double pause_s;        /* expected pause of each guest in seconds: 0.3 */
    /* How many reports that one host is short lead to an action: 3. Reports older than short_stale
     * don't count. */
    unsigned needed;
    vi_time short_stale; /* 30 s */
    struct envmove_hooks hooks;
    /* Called when a named fault point is reached; may end the process. NULL in builds without fault
     * points. */
    void (*fault)(void *arg, const char *name);
};
/* Sets the defaults that are named above. The caller sets self, boot and hooks. */
void envmove_config_init(struct envmove_config *c);

/* ---- events ---------------------------------------------------------------------------------- */

enum envmove_event_kind {
    ENVMOVE_EV_TICK,
    ENVMOVE_EV_REPRESENT, /* this host represents its domain from now on (on), or no longer does */
    /* An operator wants to move `env` to `domain`. The caller chooses the id. Only for
     * representatives. */
    ENVMOVE_EV_START,
    ENVMOVE_EV_TURN,   /* the same for a job that has a place there, which counts as the policy's */
    ENVMOVE_EV_CANCEL, /* an operator cancels the move `id`, which is possible until GO is said */
    /* This host is short, and no host of the domain can help: guest of env; kb and pct are what is
     * missing. */
    ENVMOVE_EV_SHORT,
    ENVMOVE_EV_MESSAGE,   /* peer, data */
    ENVMOVE_EV_PERSISTED, /* id is the record's key; err */
    /* ENVMOVE_FX_MOVE has ended: guest, peer; err, why. `on`: it failed for its downtime. */
    ENVMOVE_EV_MOVED,
    /* The same for ENVMOVE_FX_TRY, with `obstacle`. `on`: the destination is getting ready. */
    ENVMOVE_EV_TRIED,
    ENVMOVE_EV_CAME,   /* a handover has brought `guest` here, and has ended */
    ENVMOVE_EV_RECORD, /* at start: a record with id and data */
    ENVMOVE_EV_KEPT,   /* at start: the data of an ENVMOVE_FX_KEEP */
    /* At home: the job `id` makes the guests of `env` in `domain`, as if the policy had sent them.
     */
    ENVMOVE_EV_MADE_ABROAD
};

struct envmove_event {
    enum envmove_event_kind kind;
    struct vi_id id, env, domain, guest, peer;
    const uint8_t *data;
    size_t len;
    int err;
    const char *why;
    enum envmove_obstacle obstacle;
    bool on;
    uint64_t kb;
    double pct;
};

/* ---- effects --------------------------------------------------------------------------------- */

enum envmove_effect_kind {
    ENVMOVE_FX_SEND,    /* send `data` to `peer` */
    ENVMOVE_FX_PERSIST, /* write the record with the key `id`; answer with PERSISTED */
    ENVMOVE_FX_FORGET,  /* remove the record with the key `id` */
    /* Migrate `guest` to `peer`; answer with MOVED. `shift`: it makes room within the domain.
     * `ordered`: the move began with ENVMOVE_EV_START. */
    ENVMOVE_FX_MOVE,
    /* Check all that this migration would check, without beginning it; answer with TRIED. Unless it
     * is `ordered`, the guest must also be able to return. */
    ENVMOVE_FX_TRY,
    /* A guest of env will come here, so prepare to take part in env (on), or it won't come any
     * more. */
    ENVMOVE_FX_EXPECT,
    /* A message for people: env, id, why. If it only tells what would be done, `peer` is the domain
     * where env would move; otherwise zero. */
    ENVMOVE_FX_NOTE,
    ENVMOVE_FX_KEEP /* store `data` under `id`, in place of what is there; none: delete that */
};

struct envmove_effect {
    enum envmove_effect_kind kind;
    struct vi_id id, env, guest, peer;
    bool shift, ordered, on;
    struct policy_outlook outlook; /* NOTE: of the one with which the policy begins a move */
    char why[ENVMOVE_WHY];
    size_t len;
    uint8_t data[ENVMOVE_RECORD_MAX];
};

struct envmoves;
/* Keeps `rng`. Returns NULL if there is no memory, or if a setting is out of range. */
struct envmoves *envmoves_new(const struct envmove_config *cfg, struct vi_rng *rng, vi_time now);
/* Takes other settings; moves under way go on. False: one of them is out of range, and nothing has
 * changed. */
bool envmoves_configure(struct envmoves *s, const struct envmove_config *cfg);
void envmoves_free(struct envmoves *s);
/* Sets this host's boot id once it is known. Call this before handing in any record. */
void envmoves_set_boot(struct envmoves *s, const struct vi_id *boot);
void envmoves_set_automatic(struct envmoves *s, bool automatic);
/* Returns 0 or an error. START: VI_ESTATE (this host isn't the representative), VI_EEXIST (the
 * environment is moving already), VI_EFULL, VI_ENOTFOUND (no such environment or domain). CANCEL:
 * VI_ENOTFOUND, VI_ESTATE (GO was said). RECORD: VI_EPROTO, VI_EVERSION, VI_EFULL. */
int envmoves_step(struct envmoves *s, vi_time now, const struct envmove_event *ev);
/* Takes the oldest waiting effect, or returns NULL. It is valid until the next call. At most 640
 * wait. Further messages are lost, as may happen on the network, and writing a further record
 * counts as failed. */
const struct envmove_effect *envmoves_effect(struct envmoves *s);
vi_time envmoves_deadline(const struct envmoves *s);

/* ---- queries --------------------------------------------------------------------------------- */

/* Adds up what leases reserve here, without guests that are already arriving. It must be counted
 * against everything else. */
unsigned envmove_leased(const struct envmoves *s, uint64_t *kb, double *pct);
/* Finds the lease of a guest that comes from that host. Guests from other domains aren't accepted
 * without one. */
bool envmove_lease_of(const struct envmoves *s, vi_time now, const struct vi_id *guest,
                      const struct vi_id *from, uint64_t *kb, double *pct);
/* The same for a guest of that environment, whoever offers it. */
bool envmove_lease_in(const struct envmoves *s, const struct vi_id *guest, const struct vi_id *env,
                      uint64_t *kb);
/* The guest's lease, if it has one, keeps so much space for its disks from now on. */
void envmove_lease_disks(struct envmoves *s, const struct vi_id *guest, uint64_t sectors);
/* Adds that up, as envmove_leased() does. `but` is a guest that is left out, or NULL. */
uint64_t envmove_leased_sectors(const struct envmoves *s, const struct vi_id *but);
/* Adds the leases of that home domain's guests that aren't here yet. */
void envmove_lease_of_home(const struct envmoves *s, const struct vi_id *home,
                           struct place_limits *add);
/* Is this guest in a move for which its host has given a grant? Then nothing else may migrate
 * it. */
bool envmove_holds(const struct envmoves *s, const struct vi_id *guest);

/* At a representative: why a trial has ruled that host out for the guest, or with NULL for any
 * guest of the environment. NULL: none has. */
const char *envmove_barred(const struct envmoves *s, vi_time now, const struct vi_id *env,
                           const struct vi_id *guest, const struct vi_id *host);

/* A destination doesn't see a move's ballot, so the id tells it that no person has chosen it. */
void envmove_mark_by_policy(struct vi_id *move, const struct vi_id *env);

/* At the representatives of both domains: an environment whose return keeps failing, or NULL. */
const struct vi_id *envmove_stranded(const struct envmoves *s, vi_time now);

/* Does this host lead a move of that environment, or with NULL of any? */
bool envmove_lead_busy(const struct envmoves *s, const struct vi_id *env);

/* At the representative of their home: environments whose movable guests are in several domains. */
struct envmove_split {
    struct vi_id env;
    unsigned at_home, abroad;
};
bool envmove_split_next(const struct envmoves *s, unsigned *pos, struct envmove_split *out);
/* The domain of the environment's latest move, if an operator has ordered that. Else NULL. */
const struct vi_id *envmove_ordered_domain(struct envmoves *s, const struct vi_id *env);

enum envmove_part { ENVMOVE_LEAD = 1, ENVMOVE_ROOM, ENVMOVE_GRANT, ENVMOVE_LEASE };
enum envmove_phase {
    /* The lead's phases. */
    LEAD_LOOKING = 1,
    LEAD_GRANTING,
    LEAD_ASKING,
    LEAD_GOING,
    LEAD_BACKING_OFF,
    LEAD_TAKING_OVER,
    LEAD_GIVING_BACK,
    LEAD_MOVED,
    LEAD_SPLIT,
    LEAD_REFUSED,
    /* The room's phases. */
    ROOM_LOOKING = 32,
    ROOM_SHIFTING,
    ROOM_LEASING,
    ROOM_CHECKING,
    ROOM_ROOM,
    ROOM_REFUSED,
    /* The grant's phases. */
    GRANT_WRITING = 64,
    GRANT_GRANTED,
    GRANT_GO,
    /* The lease's phases. */
    LEASE_WRITING = 96,
    LEASE_LEASED
};
const char *envmove_phase_text(enum envmove_phase p);

enum envmove_guest_state {
    ENVMOVE_WAITS,
    ENVMOVE_MOVES,
    ENVMOVE_MOVED,
    ENVMOVE_STUCK,
    ENVMOVE_LEFT
};
const char *envmove_guest_text(enum envmove_guest_state g);

struct envmove_view {
    enum envmove_part part;
    enum envmove_phase phase;
    /* domain: the destination (lead, grant), or who asked (room) */
    struct vi_id id, env, domain, lead;
    vi_time since; /* when the move began, as far as this host knows */
    vi_time until; /* when a lease ends, or a grant without GO */
    bool over;
    char why[ENVMOVE_WHY];
    unsigned n;
    struct {
        struct vi_id uuid, from, to; /* `to` is zero while it has no place */
        uint64_t kb;
        enum envmove_guest_state state;
    } guest[ENVMOVE_GUESTS];
};
bool envmove_next(const struct envmoves *s, unsigned *pos, struct envmove_view *out);

/* ---- the plan (plan.c): pure arithmetic, for whoever wants it ------------------------ */

struct envmove_bin {
    struct place_host is;
    unsigned arrivals; /* how many more guests it can take at the same time */
    unsigned n;        /* guests that may be moved within the domain */
    struct envmove_guest guest[ENVMOVE_SEEN];
};
struct envmove_item {
    struct vi_id guest, env; /* rules need these */
    uint64_t kb;
    double pct;
    bool crowds;                   /* as in struct place_guest */
    struct vi_id former;           /* the host that is preferred; zero: none */
    bool is_barred[ENVMOVE_HOSTS]; /* from each bin */
};
struct envmove_shift {
    struct vi_id guest;
    unsigned from, to; /* indexes of bins */
    uint64_t kb;
    double pct;
};
struct envmove_plan {
    unsigned n_shifts;
    struct envmove_shift shift[ENVMOVE_SHIFTS]; /* to be carried out in this order */
    unsigned place[ENVMOVE_GUESTS];             /* the bin of each item */
};
/* Finds a bin for each of the n (at most ENVMOVE_GUESTS) items. It moves at most shifts_most of the
 * bins' own guests, and never over-fills a bin at any step. It respects rules for the items and the
 * guests: `pin`, `never`, and `spread` among those that are known here. Returns
 * 0, or VI_EFULL with a reason in `why`. */
int envmove_plan(struct envmove_plan *out, const struct envmove_bin *bins, unsigned n_bins,
                 const struct envmove_item *items, unsigned n, unsigned shifts_most,
                 const struct policy_rules *rules, char *why, size_t cap);

/* ---- the choice (choose.c) ----------------------------------------------------------- */

/* The guests that a move would take, as far as its price depends on them. */
struct envmove_load {
    unsigned guests;
    uint64_t memory_kb, size_kb;    /* what they need there; what the migrations carry */
    double pct, busy_pct;           /* as of a guest */
    double traffic, traffic_behind; /* the same */
    double served; /* the part of their demand that they get; of a job, its slowest guest's */
};

/* The demand of a host's listed visitors that gives way to the domain's own guests. */
double envmove_yielding_pct(const struct envmove_seen *h);
/* The served_sharing() of that host with so much more demand. */
double envmove_sharing_with(const struct envmove_seen *h, double more_pct);
/* The part of its demand that a guest of that host gets. */
double envmove_served(const struct envmove_seen *h, const struct envmove_guest *g);

/* How many guests migrate at the same time over a link of that speed. Guests that compute change
 * their memory meanwhile, so the slower their streams are, the more must be sent again. */
unsigned envmove_at_once(const struct envmove_config *cfg, double kb_s, bool computes);

struct envmove_price {
    double copy_s; /* until all have arrived */
    double cost_s; /* the CPU seconds that they lose meanwhile */
};
struct envmove_price envmove_price(const struct envmove_config *cfg, const struct envmove_load *l);

/* A link is measured only if a decision would differ between these two speeds, in KiB/s. */
#define ENVMOVE_SLOW_LINK 1e4
#define ENVMOVE_FAST_LINK 1.2e6

/* What is known of the link to that domain, or else `otherwise`. */
double envmove_link(const struct envmove_hooks *h, const struct vi_id *domain, double otherwise);
/* The same for the best link to a domain that the environment may go to. */
double envmove_best_link(const struct envmove_hooks *h, const struct vi_id *env, double otherwise);

struct envmove_choice {
    struct vi_id env;
    struct envmove_load load;
    uint32_t speed;        /* of the slowest host that it has here */
    double sharing;        /* the least of those hosts' */
    double gain_s, cost_s; /* in CPU seconds, over the best link that it may take */
    double relief;         /* CPU seconds that are gained in each second after the move */
    vi_time horizon;
    vi_time age; /* how long the environment's first guest has been in this domain */
    bool visits; /* it is another domain's */
    bool solves; /* nothing would be short any more */
};
/* Would that move pay over a link of this speed? */
bool envmove_pays(const struct envmove_config *cfg, const struct envmove_choice *c, double kb_s);
/* Lists the environments whose leaving helps the domain, the best first, and only those for which a
 * move pays, or might over a faster link. `hosts` describes the domain's hosts; guests of an
 * environment on several hosts count together. fits(arg, env): is there any domain where env may
 * go? Returns how many it found. */
unsigned envmove_choose(const struct envmove_config *cfg, const struct envmove_seen *hosts,
                        unsigned n_hosts, bool (*fits)(void *arg, const struct vi_id *env),
                        void *arg, struct envmove_choice *out, unsigned most);

#endif
