/* What the files of the policy core share. */
#ifndef POLICY_INTERNAL_H
#define POLICY_INTERNAL_H

#include "peer/base/amount.h"
#include "peer/base/codec.h"
#include "peer/base/queue.h"
#include "policy/host/growth/growth.h"
#include "policy/host/host.h"
#include "policy/place/offer.h"

#define EFFECTS 1024
#define PEAKS   10 /* each has the peak of a tenth of the shrink window */
#define PROBES  3
#define STEP_KB 4096 /* smaller changes of memory aren't worth the effort */
/* A host is nearly full if less than one in so many parts of its memory is free. */
#define CUSHION 10
/* A new domain needs page tables beside what it was promised: less than one in so many parts. */
#define TABLES 64
/* Most weights, and most loans, that one evaluation changes: other requests wait behind them. */
#define CHANGES    64
#define RECENT     10 /* evaluations whose CPU demand is remembered */
#define HOUR_SLOTS 64
/* Most hosts of an environment that are counted for its budget of migrations. With more, hosts
 * still take turns. */
#define POLICY_BUDGET_HOSTS 512
#define RISING              12 /* evaluations over which growing memory use is noticed */
/* recent promises to hosts that asked for room; a new one replaces the oldest */
#define SAID_YES 16

struct choice {
    struct vi_id peer;
    char text[96];
};

struct guest_io {
    bool measured;
    vi_time at;       /* of the counters */
    vi_time tried_at; /* when no host was found for its traffic */
    uint64_t bytes[IO_KINDS];
    double rate[IO_KINDS]; /* bytes per second, smoothed */
};

/* What job/job.c has found in the last full evaluation. */
struct guest_job {
    struct policy_traffic traffic;
    double talk_here;
    bool is_rank;
    unsigned guests;
    double leverage, slowest_elsewhere;
};

struct host_io {
    struct io_host was;
    bool migrated;             /* a migration was under way since then */
    double rate[IO_KINDS];     /* bytes per second */
    uint32_t above[IO_KINDS];  /* a bit for each evaluation: it was used up to `saturation` */
    unsigned lasted[IO_KINDS]; /* evaluations in a row in which it counted as saturated */
};

struct dom0_use {
    vi_time at; /* of the counter */
    uint64_t cpu_ns;
    bool migrating; /* a guest was leaving or arriving then */
    double mean_pct, counted_pct;
};

/* Hosts that a guest remembers. The default cool-down allows six within the time of no return. */
#define DEPARTURES 16
#define GONE       16 /* guests whose histories are kept after they left */

struct demand_history {
    vi_time seen;          /* how long the guest was measured, on all its hosts */
    double mean, variance; /* over hours */
    double lately;         /* the mean over minutes */
};

struct departure {
    struct vi_id host;
    vi_time at;
};

/* What follows a guest to its next host (history.c). */
struct guest_history {
    struct demand_history demand;
    unsigned n_left;
    struct departure left[DEPARTURES]; /* the latest first */
};

struct gone_guest {
    bool used;
    struct vi_id uuid;
    struct guest_history history;
};

/* What is made of an agent's reports (need.c), and done about them (grow.c). */
struct guest_need {
    bool known;
    uint64_t hidden_kb;        /* of its memory, that its kernel doesn't count in its total */
    struct pressure last, was; /* the latest report, and the one of a period ago */
    uint64_t last_ms, was_ms;
    double stall_pct, refault_kb_s, swap_in_kb_s;
    uint32_t suffers, starves; /* a bit for each period; the second if it is worth a migration */
    uint64_t cache_to_kb;      /* the size that it wants for its page cache; 0: none */
    bool caches;               /* it has borrowed for that */
    struct cache_trial trial;

    double harm_kb;   /* recent refaults and swap-ins, less the harmless rate */
    uint64_t step_kb; /* of its cache, taken at stepped_at */
    vi_time stepped_at, spared_until;
    unsigned back_offs;

    uint64_t share_kb; /* the size that is its share of what guests want */
    uint64_t lacks_kb; /* what its programs and its cache didn't get */
    uint64_t told_kb;  /* its limit */
    bool told;
    vi_time burst_at;   /* when it last grew for its programs */
    uint64_t new_kills; /* that people haven't been told of */
    vi_time killed_at;
    uint64_t
        killed_with_kb; /* its size then; 0: it used little, so a cgroup's limit was the cause */
};

#define DRAIN_LANES_MOST 16 /* migrations at a time */

enum rush_chance {
    RUSH_LIKELY,
    RUSH_UNLIKELY, /* by an estimate, so its priority doesn't put it first */
    RUSH_LAST      /* by a measurement, so it leaves only while no other guest does */
};

struct rush_progress {
    vi_time since;
    uint64_t from_kb; /* what was unsent then */
    bool flows;       /* data had been copied by then */
    double kb_s;      /* 0: not known yet */
};

/* A guest of a host that shuts down (rush.h). */
struct guest_rush {
    uint64_t needs_kb;           /* of memory on another host */
    uint64_t copy_kb, unsent_kb; /* of memory and disks */
    double takes_s;
    uint32_t priority;
    enum rush_chance chance;
    bool booked, has_lane, called_off;
    struct vi_id booked_on;
    unsigned lane;
    vi_time slows_until; /* see policy_rush_times() */
    struct rush_progress progress;
};

struct host_rush {
    vi_time until;                      /* 0: there is no rush */
    uint64_t lane_kb[DRAIN_LANES_MOST]; /* the data of all guests that were put into each lane */
    uint64_t most_kb;                   /* more can't be copied in time; 0: not known */
    unsigned lanes;                     /* 0: not chosen yet */
    bool needs_link;
};

struct guest_state {
    bool used, seen; /* seen: it was in the latest snapshot */
    bool awaited;    /* it came from another host, and was in no snapshot yet */
    uint8_t tag[POLICY_RULE_TAG];
    uint32_t broken; /* a bit for each evaluation: a rule wants it on another host */
    uint32_t apart;  /* a bit for each evaluation: it would talk less over the network elsewhere */
    struct policy_guest in;
    struct guest_io io;
    struct guest_job job;
    struct guest_need need;
    struct evidence evidence;
    struct guest_rush rush;
    unsigned cramped; /* evaluations in a row in which it needed more than its maximum */
    /* When the guest was last measured. */
    vi_time last_at;
    uint64_t last_cpu_ns, last_steal_ms, last_sequence;
    bool measured;
    vi_time report_at; /* when the report's sequence last changed; VI_NEVER: never */
    double used_pct, demand_pct, entitlement;
    bool is_visitor;           /* see visitors.h */
    double promised_pct;       /* what a visitor keeps on a full host */
    double lacking;            /* the part of its demand that it isn't given */
    double runnable_pct;       /* its demand without regard to its cap */
    double recent_pct[RECENT]; /* CPU demand of recent evaluations, the latest first */
    unsigned n_recent;
    unsigned waited;       /* stranded.c: evaluations in which it has waited beside idle CPUs */
    vi_time saturated_for; /* how long it has wanted all its vCPUs */
    double lasting_pct, lasting_var; /* its parts of the mean and variance of the host's forecast */
    struct guest_history history;
    /* Its demand since it became unusual, and its history until then. */
    struct demand_history unusual, before_unusual;
    uint64_t used_kb;
    bool report_good;   /* its report is recent and plausible */
    vi_time seen_at;    /* when it was first seen */
    bool started_here;  /* it started then: it didn't migrate, and didn't run before this peer */
    bool resized;       /* since the last full evaluation */
    vi_time resized_at; /* when its memory was last seen to change */
    /* A bit for each evaluation, the latest in bit 0: was it above or below its range? */
    uint32_t mem_above, cpu_above, cpu_below;
    uint64_t peak[PEAKS];
    vi_time peak_at; /* when the time of peak[0] began */
    unsigned peaks;
    vi_time grown_at, moved_at, back_off_until, no_place_until;
    vi_time stopped_at; /* the first evaluation that found it not running; 0: it runs */
    /* it backs off because no host had room, not because a migration failed */
    bool asked_in_vain;
    /* came_counted: when it was counted for its environment's budget */
    vi_time came_at, came_counted;
    struct vi_id going_to;
    unsigned failures;
    vi_time shrunk_at, asked_at; /* when we last changed its memory target */
    uint64_t asked_kb, swap_was_kb;
    /* A higher target that it may have reached since its size was read; and when that was lowered.
     */
    uint64_t reached_kb;
    vi_time lowered_at;
    vi_time gave_at; /* when it last gave memory up, or was asked to begin */
    /* The target that people were last told of, and the reason of the later ones; 0: there are
     * none. */
    uint64_t said_kb;
    const char *unsaid;
    /* The target that its balloon should reach, and the smallest distance from it so far. */
    uint64_t follow_kb, behind_kb;
    unsigned follow_since; /* evaluations without progress since then */
    bool stuck;            /* its balloon doesn't follow its target */
    vi_time stuck_at;
    uint64_t rising[RISING]; /* memory that it used in recent evaluations, the latest first */
    unsigned n_rising;
    uint64_t desired_kb;
    /* It was above its range and got less memory than this, which it should have had. 0: it got
     * everything. */
    uint64_t wanted_kb;
    uint64_t short_kb; /* memory that the host couldn't give it */
    bool short_cpu;
    bool short_ahead; /* short_kb is only headroom that runs low: nobody starves yet */
    /* When each kind of decision was last reported, so that a refusal isn't reported again and
     * again. */
    vi_time said[POLICY_FAILED + 1];
    unsigned n_decisions, next_decision;
    struct policy_decision decisions[POLICY_KEPT];
    unsigned n_choices;
    struct choice choices[POLICY_CHOICES];
    char stays[POLICY_REASON]; /* on a host that is being drained; "": it only waits */
    bool awaits_host;          /* it stays until a sleeping host has woken */
    /* It backs off because it couldn't meet its limit of downtime, which was `failed_limit`. */
    bool too_busy;
    vi_time failed_limit;
    struct vi_id drained_to; /* where the drain has sent it, while it is frozen */
};

/* A migration that is being decided: hosts were asked for room. */
/* Why balancing wants a guest to migrate. */
enum move_motive {
    MOVE_FOR_SHORTAGE, /* of CPU or memory, now or before long */
    MOVE_FOR_RULE,
    MOVE_FOR_TOGETHER, /* that rule gives way to a shortage, so the guest crowds no host for it */
    MOVE_FOR_IO,
    MOVE_FOR_TRAFFIC,
    MOVE_FOR_CORES,
    MOVE_FOR_SPEED,
    MOVE_FOR_JOB
};

struct choosing {
    bool active;
    struct vi_id guest;
    struct policy_needs needs;
    double gain, cost;
    bool precaution; /* nothing is short yet */
    bool for_memory; /* memory is short */
    bool asks_all;   /* no other host has room by its summary */
    bool for_cpu;    /* CPU is short */
    enum move_motive motive;
    char motive_text[POLICY_RULE_TEXT]; /* for people; "" for a shortage */
    unsigned n;
    struct vi_id peer[PROBES];
    bool has_answered[PROBES];
    struct place_offer offer[PROBES];
    struct policy_outlook outlook[PROBES];
    vi_time until;
};

/* A host that is short of memory is short of headroom, too. */
enum shortage_kind {
    SHORT_OF_MEMORY,
    SHORT_OF_HEADROOM,
    SHORT_OF_CPU,
    SHORT_OF_IO,
    SHORTAGE_KINDS
};

struct shortage {
    bool is; /* in the latest evaluation */
    vi_time lasted, rested;
};

struct stranded {
    double wait_pct, barred_pct;
    struct vi_id guest; /* that people are told of, with what it got then */
    double served;
};

struct obstacle {
    struct vi_id guest;
    enum policy_obstacle kind;
    vi_time at; /* when it was last met; 0: there is none */
    char why[POLICY_REASON];
};

struct env_moves {
    struct vi_id env;
    vi_time since; /* when it was first heard of here */
    vi_time at[HOUR_SLOTS];
    unsigned next;
};

/* policy.c: does the work of policy_take_beyond() (host.h), and writes up to `cap` bytes of its
 * sentence. */
bool policy_beyond_range(const struct policy *p, const struct policy_needs *n, double reserved_pct,
                         char *why, size_t cap);

/* bytes of the reason in a probe's no; with the summary they fit into POLICY_PROBE */
#define POLICY_WHY 56

struct said_yes { /* a host was told that there is room for its guest, so it may come */
    struct vi_id to;
    uint64_t kb;
    double pct;
    vi_time until;
    vi_time crowds_until; /* its guest needn't fit, if it is offered by then */
};

struct policy {
    struct policy_config cfg;
    struct vi_rng *rng;
    vi_time next;
    vi_time evaluated_at; /* the last full evaluation */
    vi_time hurried_from; /* when the next one is due that policy_hurry() has put off; 0: none */
    vi_time room_at;      /* the latest figures of the room here */
    vi_time read_at;      /* when the snapshot's counters were read; 0: now */
    bool is_hurried;      /* the next evaluation must count the free memory */
    unsigned glances;     /* how many glances (glance.c) are left until the next full evaluation */
    /* A bit for each look, the latest in bit 0: did guests want more CPU than the host has? */
    uint32_t cpu_short;
    /* When a migrating guest vanished from the list, as Xen began to free its memory; or 0. */
    vi_time dying_since;
    double leaving_pct;        /* part of the demand that is about to leave */
    double leaving_yields_pct; /* what of that is visitors_yielding_pct() */
    double level_pct;          /* what all guests must be allocated so that each is in its range */
    double unmanaged_pct;      /* part of that and of the demand: see struct policy_snapshot */
    double used_pct;           /* what all guests got */
    double most_unserved_pct;  /* capacity_most_unserved() */
    struct dom0_use dom0;
    struct said_yes said_yes[SAID_YES];
    unsigned next_yes;
    struct policy_load load;
    struct host_io io;
    uint64_t snapshot_reserved_kb, reclaimable_kb;
    struct policy_headroom headroom;
    struct failovers failovers;
    uint32_t headroom_low; /* a bit for each evaluation */
    bool awaits_memory;
    vi_time listed_at;    /* `asked_at` of the snapshot */
    int64_t teardown_kb;  /* what Xen is still freeing of guests that reboot */
    bool undoing;         /* what is decided just now is done although the policy only observes */
    vi_time weighed_by;   /* cpu.c: `at` of the last snapshot */
    unsigned next_weight; /* cpu.c: whose turn it is, if not all weights could be changed */
    uint32_t cpus, dom0_vcpus;
    bool has_runqueues;
    unsigned n_envs;
    struct policy_env envs[POLICY_ENVS];
    /* looked: how many hosts were requested in this step; 0: none yet */
    unsigned n_peers, looked;
    unsigned replaced; /* hosts of a full list that have given way to others in this step */
    unsigned searches; /* seek.c: in this step */
    vi_time sought_at; /* when hosts were last asked for new summaries */
    bool seeking;      /* a choice waits for these */
    struct place_host peers[POLICY_PEERS];
    vi_time forecast_at, forecast_seen;
    /* How far guests are from their means, on average: the square of the sum, and the sum of the
     * squares. The two are equal if guests vary independently. */
    double swing_together, swing_apart;
    bool work_changed; /* a guest's history began anew in this evaluation */
    unsigned next_gone;
    struct gone_guest gone[GONE];
    bool emptying;  /* pack.c: the guests are leaving, so that this host can be switched off */
    bool squeezing; /* while it is emptying: they fit elsewhere only without their idle memory */
    vi_time pack_again, pack_progress;
    vi_time spare_since; /* from then on all its guests have fitted elsewhere; 0: they don't */
    struct shortage shortage[SHORTAGE_KINDS];
    struct obstacle obstacle;
    struct stranded stranded;
    vi_time leaving_for;         /* how long guests have been leaving; 0: none is */
    enum shortage_kind relieves; /* whose age counts for the latest choice; SHORTAGE_KINDS: none */
    struct choosing choosing;
    struct host_rush rush;
    /* Until then a drain waits for sleeping hosts instead of crowding others; 0: it hasn't yet. */
    vi_time wakes_until;
    struct env_moves moves[POLICY_ENVS];
    struct vi_id self;
    vi_time mended_at, gathered_at;
    vi_time cores_shared_for, cores_again; /* cores.c */
    vi_time speed_again, gather_again;     /* job/speed.c, job/gather.c */
    char rule_text[PLACE_TEXT];
    struct place_host foreseen[POLICY_PEERS]; /* peers, with the guests that are sent to them */
    unsigned n_rules, n_places;
    struct policy_rule rules[POLICY_RULES];
    unsigned n_talks;
    struct policy_talk talks[POLICY_TALKS];
    /* guests on other hosts, then those here */
    struct policy_place places[POLICY_PLACES + POLICY_GUESTS];
    /* pointers to the same places, sorted by guest */
    const struct policy_place *by_guest[POLICY_PLACES + POLICY_GUESTS];
    VI_QUEUE(struct policy_effect, EFFECTS) effects;
    unsigned top; /* only places below this are initialised, so the others take up no memory */
    struct guest_state guests[POLICY_GUESTS];
};

struct guest_state *policy_guest_find(const struct policy *p, const struct vi_id *uuid);
/* Returns a free effect, or NULL if too many wait. */
struct policy_effect *policy_push(struct policy *p, enum policy_effect_kind kind);
/* Records a decision and reports it. Returns it, so that numbers can be added, or NULL if the same
 * was reported a moment ago. */
struct policy_decision *policy_decide(struct policy *p, vi_time now, struct guest_state *g,
                                      enum policy_decision_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
void policy_number(struct policy_decision *d, const char *name, double value);
/* Reports a decision when its numbers are complete. */
void policy_say(struct policy *p, const struct policy_decision *d);
bool policy_k_of_n(const struct policy *p, uint32_t bits);
double policy_capacity(const struct policy *p);
/* NULL: the snapshot doesn't have its environment. */
const struct policy_env *policy_env_of(const struct policy *p, const struct guest_state *g);
/* Its environment's priority, but any own guest ranks above all visitors. */
uint32_t policy_priority_of(const struct policy *p, const struct guest_state *g);
/* Is what is decided now also done? */
bool policy_acts(const struct policy *p);
/* Does the policy give guests back what is theirs, and otherwise only observe? */
bool policy_undoes(const struct policy *p);

/* look.c: policy_look() fills p->peers with up to `most` other hosts as they are now. They are
 * valid until the next step, or until more are requested. policy_look_at() finds one host, and adds
 * it if it isn't among these. It returns NULL if the host isn't alive. */
void policy_look(struct policy *p, vi_time now, unsigned most);
const struct place_host *policy_look_at(struct policy *p, vi_time now, const struct vi_id *host);
/* seek.c: policy_seek() adds hosts that fit the guest to p->peers, and returns whether it found
 * any. `only`: just that host, or NULL for any. If there is no destination after that,
 * policy_seek_waits() tells whether new summaries are under way. Then the choice is repeated soon.
 */
bool policy_seek(struct policy *p, vi_time now, const struct guest_state *g,
                 const struct place_guest *asks, const struct vi_id *only);
bool policy_seek_waits(struct policy *p, vi_time now);
bool policy_report_is_of_this_size(const struct guest_state *g);
bool policy_report_plausible(const struct policy_guest *in);
/* Takes only the sizes of its memory and its agent's report, as between two full evaluations. */
void policy_measure_memory(struct policy *p, vi_time now, struct guest_state *g,
                           const struct policy_guest *in);
void policy_measure(struct policy *p, vi_time now, struct guest_state *g,
                    const struct policy_guest *in);
/* forecast.c: these take a guest's new demand, then all guests when they are measured. The last one
 * returns how much of such a demand a host can't serve. */
void policy_forecast_guest(struct policy *p, struct guest_state *g, vi_time now);
void policy_forecast_host(struct policy *p, vi_time now);
double policy_unserved(double mean, double spread, double capacity);
/* Adds up the forecast again, after a guest or its history has come or gone. */
void policy_forecast_sum(struct policy *p);
/* Returns the variance that is assumed of a demand of which only the mean is known. */
double policy_usual_variance(double mean);
/* history.c: notes where a guest came from; keeps the history of one that is gone, for its next
 * host; tells whether a guest has left that host within the time of no return. */
void policy_history_came(struct guest_state *g, vi_time now, const struct vi_id *from);
void policy_history_keep(struct policy *p, const struct guest_state *g);
bool policy_would_return(const struct policy *p, vi_time now, const struct guest_state *g,
                         const struct vi_id *host);
/* io.c: measures after the guests of a snapshot are taken; finds a guest that should leave a
 * saturated host; returns NULL, or why a host can't take the guest's traffic. `relieves`: the guest
 * leaves because of that traffic. */
void policy_io_measure(struct policy *p, vi_time now, const struct policy_snapshot *s);
bool policy_only_sends_much(const struct policy_load *l); /* nothing else is saturated */
void policy_consider_io(struct policy *p, vi_time now);
const char *policy_io_unfit(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there, bool relieves);
/* measure.c: the CPU time that a guest used or waited for since the last full evaluation, which was
 * span_ns ago; and as much of that as a cap allows. */
double policy_runnable(const struct guest_state *g, const struct policy_guest *in, double span_ns);
double policy_capped(double pct, uint32_t cap);
void policy_plan_cpu(struct policy *p, vi_time now, const struct policy_snapshot *s);
/* glance.c: the first is called after a full evaluation, and the second between two of them. The
 * third tells whether guests want so much more than the host has, without those that are leaving,
 * that it can't wait. */
void policy_judge_host(struct policy *p, vi_time now);
void policy_glance(struct policy *p, vi_time now, const struct policy_snapshot *s);
bool policy_presses(const struct policy *p);
void policy_plan_memory(struct policy *p, vi_time now, const struct policy_snapshot *s);
/* memory.c, for lend.c: decides on a target. `why` is added to the decision's text. */
void policy_set_target(struct policy *p, vi_time now, struct guest_state *g, uint64_t kb,
                       const char *why);
uint64_t policy_peak_kb(const struct guest_state *g);
void policy_say_short(struct policy *p, vi_time now, struct guest_state *g);
/* need.c: does it have the agent, with a good report? Without it, no rise and no cache is known. */
bool policy_has_agent(const struct guest_state *g);
/* `at_rest`: its balloon hasn't moved since the report. */
void policy_need_measure(const struct policy *p, vi_time now, struct guest_state *g, bool at_rest);
void policy_say_kills(struct policy *p, vi_time now, struct guest_state *g);
/* The size of which its programs will use that part in a second. */
uint64_t policy_need_kb(const struct guest_state *g, vi_time now, double part);
/* With less than this they are in danger. */
uint64_t policy_bare_kb(const struct guest_state *g, vi_time now);
/* The same for any use; and a size that is far enough from that. */
uint64_t policy_bare_size(uint64_t used_kb);
uint64_t policy_safe_size(uint64_t used_kb);
/* Refaults and swap-ins up to this rate do no harm. */
double policy_harmless_kb_s(const struct guest_state *g);
/* What it can give up: without losing cache; of its cache in all; and of its cache just now. */
uint64_t policy_free_kb(const struct guest_state *g);
uint64_t policy_cold_kb(const struct guest_state *g, vi_time now);
uint64_t policy_cache_step_kb(const struct guest_state *g, vi_time now, bool danger);
/* grow.c: serves the guests that have the agent. `left` may be given, but `others` of it only to
 * programs. `full` is true in a full evaluation. */
void policy_grow_agents(struct policy *p, vi_time now, int64_t left, uint64_t others, bool full);
void policy_tell_limits(struct policy *p, vi_time now, int64_t left, bool full);
/* `comes` is free or will be reclaimed. */
void policy_name_needs(struct policy *p, vi_time now, int64_t left, uint64_t comes);
/* lend.c: what a guest is owed whatever it uses; what it would give up if that were needed. */
uint64_t policy_guaranteed_kb(const struct policy *p, const struct guest_state *g);
uint64_t policy_idle_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* That, or more of what it has borrowed: for another guest's growth; and for a guest that starts,
 * arrives or fails over. */
uint64_t policy_for_growth_kb(const struct policy *p, vi_time now, const struct guest_state *g);
uint64_t policy_for_start_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* Its `min-memory`, or else all that it was configured with. */
uint64_t policy_minimum_kb(const struct guest_state *g);
/* What guests lack of their guarantees, and what their balloons are still giving up. */
int64_t policy_owed_kb(const struct policy *p);
int64_t policy_releasing_kb(const struct policy *p);
/* The first, and what guests without the agent need again of the memory that they have lent. */
int64_t policy_called_in_kb(const struct policy *p);
/* `spare` is what the host may give, and negative if it has promised more than is free. The first
 * brings guests up to their guarantees. The second reclaims memory if the host lacks any beside
 * `needed`, and else returns what was lent. */
void policy_keep_guarantees(struct policy *p, vi_time now, int64_t spare);
void policy_lend(struct policy *p, vi_time now, int64_t spare, int64_t needed);
/* Reclaims without waiting for a window: cache, too, for the programs in danger, and free memory
 * for all that programs want. */
void policy_reclaim_for_burst(struct policy *p, vi_time now, int64_t danger_kb, int64_t wanted_kb);
/* Reclaims what was borrowed before a failover needed it, while programs don't use it yet. */
void policy_reclaim_for_failover(struct policy *p, vi_time now, int64_t spare);
/* Reclaims from borrowers what lenders need again, and what guests lack of their shares. */
void policy_reclaim_shares(struct policy *p, vi_time now, int64_t lent_kb, int64_t shares_kb);
/* What a burst could get of this guest within seconds. */
uint64_t policy_burst_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* What it would lend of its own if it had a `min-memory`. */
uint64_t policy_lendable_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* Adds up the CPU demand of the guests that are here or awaited. */
void policy_sum_demand(struct policy *p);
/* Only finds out how much memory is free and which guests are gone, reclaims what is promised,
 * serves urgent reports, and adds up the CPU demand. */
void policy_count_room(struct policy *p, vi_time now, const struct policy_snapshot *s);
/* Describes a guest for the matcher. The result is valid until the next call. */
struct place_guest policy_describe(const struct policy *p, const struct guest_state *g,
                                   const struct policy_needs *needs);
/* Returns NULL, or the rule that keeps the guest here. The text is valid until the next call. */
const char *policy_ruled_here(struct policy *p, const struct guest_state *g);
unsigned policy_companions(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host);
/* Returns how many guests of the environment are known, on all hosts. */
unsigned policy_guests_of(const struct policy *p, const struct vi_id *env);
/* Returns where a guest is, or NULL if that isn't known. */
const struct policy_place *policy_place_of(const struct policy *p, const struct vi_id *guest);
/* mend.c: takes the rules of a snapshot, and finds a guest that should migrate because of a rule if
 * nothing is short. */
void policy_take_rules(struct policy *p, vi_time now, const struct policy_snapshot *s);
void policy_consider_pack(struct policy *p, vi_time now);
void policy_consider_mend(struct policy *p, vi_time now);
/* prefer.c: what is preferred among equals. How many bytes per second a guest exchanges with guests
 * on a host; which of several guests migrates; which host with room is asked in any case (n: none);
 * and which of those that answered is chosen (-1: none), and why. */
struct policy_candidate {
    struct guest_state *g;
    double cost;
};
void policy_take_talks(struct policy *p, const struct policy_snapshot *s);
struct policy_traffic policy_traffic_of(const struct policy *p, const struct guest_state *g);
double policy_talk_with(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host);
struct guest_state *policy_pick(const struct policy *p, const struct policy_candidate *of,
                                unsigned n);
unsigned policy_ask_first(const struct policy *p, const struct guest_state *g, const unsigned *fit,
                          unsigned n);
int policy_best_place(const struct choosing *c, char why[POLICY_RULE_TEXT]);
void policy_consider_gather(struct policy *p, vi_time now);
/* budget.c: an environment's migrations. Counts one that was made; looks for those of other hosts;
 * returns NULL, or why there may be none now. */
void policy_budget_spent(struct policy *p, vi_time now, const struct vi_id *env, vi_time at);
void policy_budget_watch(struct policy *p, vi_time now, const struct policy_rules *seen);
const char *policy_budget_refuses(struct policy *p, vi_time now, const struct vi_id *env);
/* shortage.c: counts a full evaluation. A shortage lasts if it is older than the configured
 * horizon. Its age is then the time in which a migration must pay. */
void policy_watch_shortages(struct policy *p, vi_time now);
bool policy_short_of_cpu(const struct policy *p);
bool policy_shortage_lasts(const struct policy *p);
double policy_horizon_s(const struct policy *p);
/* This guest's leaving would help, but it stays. These reasons have remedies of their own. */
void policy_note_obstacle(struct policy *p, vi_time now, const struct guest_state *g,
                          const char *why);
#define POLICY_TOO_LONG                                                                            \
    "copying its disks would take longer than `payoff-horizon`, and than any shortage has lasted"
#define POLICY_TOO_DEAR   "migrating it would cost more than it gains"
#define POLICY_HAS_FAILED "its last migration failed a short while ago"
#define POLICY_NO_ROOM    "no other host has room for it"
void policy_consider_move(struct policy *p, vi_time now);
void policy_consider_drain(struct policy *p, vi_time now);
/* For drain.c: what a guest needs on another host; notes why a host was taken or not;
 * reports that a guest stays. */
void policy_needs_of(const struct guest_state *g, struct policy_needs *n);
/* For whynot.c: returns NULL, or why the guest doesn't go to that host. */
const char *policy_peer_unfit(struct policy *p, vi_time now, const struct guest_state *g,
                              const struct place_host *peer, const struct place_guest *asks);
void policy_note(struct guest_state *g, const struct vi_id *peer, const char *text);
void policy_refuse(struct policy *p, vi_time now, struct guest_state *g, const char *why);
/* For mend.c: returns NULL, or why the guest stays; asks hosts for room. `only`: just that
 * one, or NULL for any. `text` tells people the motive. */
const char *policy_stays(struct policy *p, vi_time now, const struct guest_state *g);
/* The same for a guest that no rule and no order sends away, so its migration must pay. */
const char *policy_rather_stays(struct policy *p, vi_time now, const struct guest_state *g);
/* The one host to which such a guest may go; NULL: any. */
const struct vi_id *policy_only_to(const struct guest_state *g);
#define POLICY_NOT_STANDBY                                                                         \
    "it is protected, and keeps its second copy only if it goes to its standby"
/* Would it find its disks on that host? NULL stands for the host to which balancing may send it. */
bool policy_swaps(const struct guest_state *g, const struct vi_id *host);
/* Has that host the guest's only replica? One lost pool would take both there. */
bool policy_receives(const struct guest_state *g, const struct vi_id *host);
void policy_probe(struct policy *p, vi_time now, struct guest_state *g,
                  const struct guest_state *hungry, const struct vi_id *only,
                  enum move_motive motive, const char *text);
/* The same as a precaution. */
void policy_probe_ahead(struct policy *p, vi_time now, struct guest_state *g);
/* Chooses among the answers that have come. */
void policy_decide_move(struct policy *p, vi_time now);
struct guest_state *policy_hungriest(struct policy *p);
#define POLICY_BACK_OFF (20 * VI_SEC)
void policy_probed(struct policy *p, vi_time now, const struct policy_event *ev);
void policy_moved(struct policy *p, vi_time now, const struct policy_event *ev);
/* A migration that was given up frees its guest long before a silent destination has heard that. */
void policy_set_frozen(struct guest_state *g, bool frozen);

/* ---- policy.c: questions to other hosts, and the answer to policy_needs ---- */

struct policy_about { /* a guest, or an environment */
    struct vi_id id;
};

struct policy_room {
    bool fits, has_why;
    const uint8_t *summary;
    size_t len;
    char why[POLICY_WHY];
};

extern const struct codec policy_about_codec, policy_needs_codec, policy_room_codec;

#endif
