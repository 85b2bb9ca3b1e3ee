/* One host's policy, as a pure core: how much CPU and memory each guest should have, and which
 * guest should migrate where if this host can't provide that. The owner hands in a snapshot of the
 * host for each evaluation, and carries out the decisions. policy/host/README.md has the formulas.
 *
 * Units: memory in KiB, CPU in percent of one CPU, times as vi_time. Words: demand (the CPU that a
 * guest used, and what it was denied), entitlement (the CPU that it is allocated), utilisation
 * (used ÷ allocated), range (where utilisation should stay). */
#ifndef POLICY_HOST_HOST_H
#define POLICY_HOST_HOST_H

#include "peer/base/clock.h"
#include "peer/base/id.h"
#include "peer/base/io.h"
#include "peer/base/pressure.h"
#include "peer/base/rng.h"
#include "policy/place/place.h"

#define POLICY_GUESTS  1024
#define POLICY_PEERS   1024 /* summaries that are looked at at a time */
#define POLICY_ENVS    512  /* with guests here */
#define POLICY_RULES   2048 /* 32 for each environment; further ones are ignored */
#define POLICY_TALKS   1024 /* pairs of guests that talk with each other */
#define POLICY_PLACES  4096 /* guests on other hosts whose places are known */
#define POLICY_TEXT    240
#define POLICY_NUMBERS 12
#define POLICY_PROBE   128 /* most bytes of a probe's question or answer */
#define POLICY_KEPT    16  /* decisions that are kept for each guest */
#define POLICY_CHOICES 16  /* hosts that are kept for each guest from its last choice */

struct policy_needs;

/* What a migration is expected to take. */
struct policy_pace {
    double memory_kb_s, disk_kb_s; /* of the guest, whatever packing leaves of them */
    double pause_s;
    bool speed_measured, pause_measured; /* otherwise they are assumed */
    bool too_busy; /* its last migration was given up for its pause, a short while ago */
};

struct policy_config {
    bool automatic; /* act; false: only tell what would be done, and undo what was done */
    /* Placement: keep guests on few hosts (policy/host/pack.c). false: keep them where they are
     * served best. */
    bool pack;
    double range_low, range_high;
    vi_time period;
    /* something counts as short if `needed` of the latest `of` evaluations say so (at most 20) */
    unsigned needed, of;
    uint64_t floor_kb, reserve_kb;
    double dom0_pct;     /* the least that is left out for dom0, which is measured */
    double foreign_part; /* the most of a full host that other domains' guests get together */
    double smt_yield;    /* the part of a CPU that each further thread of a core adds */
    /* a guest that has just started doesn't migrate for this long, because booting isn't its usual
     * load */
    vi_time settle;
    vi_time shrink_window, cooldown, no_return, horizon, report_stale;
    /* How long a guest's load must have been seen before a forecast is based on it. */
    vi_time forecast_after;
    vi_time max_pause; /* the policy leaves a guest with a longer pause_s where it is */
    unsigned moves_per_hour, arrivals_max;
    unsigned departures_max; /* of a drain at a time; 0: as the uplink and dom0 allow */
    /* KiB per second: what a migration is assumed to carry if the uplink tells no speed, and the
     * most that it may (0: no limit) */
    double bandwidth_kbps, bandwidth_limit_kbps;
    double
        saturation; /* from this part of its capacity on, uplink or disk is saturated; 0: never */
    double uplink_bytes_s, disk_bytes_s; /* their capacities; 0: as the snapshots say */
    /* The other hosts that are alive. peers() fills in up to `most` of them, drawn at random if
     * there are more and the fresh ones first, and returns how many. peer() finds one, or returns
     * false. They are only called when a guest should migrate, so that an evaluation costs no more
     * in a large domain. NULL: this host is alone. */
    unsigned (*peers)(void *arg, vi_time now, struct place_host *out, unsigned most);
    bool (*peer)(void *arg, vi_time now, const struct vi_id *id, struct place_host *out);
    /* Lists all of them, from *pos = 0 on; false at the end. NULL: peers() gives all, and fresh. */
    bool (*next_peer)(void *arg, vi_time now, size_t *pos, struct place_host *out);
    /* Lists where a guest of this host can't run, and returns the list's length. The list is valid
     * until the next call. NULL: all hosts are alike. */
    unsigned (*exclusions)(void *arg, const struct vi_id *guest,
                           const struct place_exclusion **out);
    /* Returns whether the guest would read the time more slowly on that host. May be NULL. */
    bool (*slows_clock)(void *arg, const struct vi_id *guest, const struct vi_id *host);
    /* Replaces assumptions by what was measured for that guest, and with that host. Without a
     * host it is the best one. NULL: nothing is measured. */
    void (*pace)(void *arg, const struct vi_id *guest, const struct vi_id *host,
                 struct policy_pace *pace);
    /* Finds how much of a guest's memory and disks its migration has yet to copy. False: it has no
     * migration that goes on. Only policy_rush() needs this. */
    bool (*unsent)(void *arg, const struct vi_id *guest, uint64_t *kb);
    /* Returns whether a sleeping host with room for these needs is being woken, or will be if
     * policy_drain_why() calls the guest stuck. NULL: no host sleeps. */
    bool (*wakes_host)(void *arg, const struct policy_needs *needs);
    void *peers_arg;
};
/* Sets the defaults. */
void policy_config_init(struct policy_config *c);

/* ---- events --------------------------------------------------------------------------------- */

struct policy_guest {
    struct vi_id uuid, env;
    char name[64];
    uint32_t domid, vcpus, weight;
    uint32_t own_weight;         /* its operator's, at least 1 */
    uint32_t cap;                /* in percent of one CPU; 0: none */
    uint32_t cpus;               /* that it may use; 0: all, or not known */
    bool has_whole_pool;         /* those are its CPU pool's, and no affinity narrows them */
    bool in_other_pool;          /* its CPU pool isn't the one that gets new guests */
    uint64_t cpu_time_ns;        /* since the guest started */
    uint64_t steal_ms;           /* the same: how long its vCPUs have waited, as dom0 saw it */
    uint64_t io_bytes[IO_KINDS]; /* the same */
    uint64_t current_kb, target_kb, max_kb;
    uint64_t own_kb; /* the memory that its operator gave it */
    uint64_t min_kb; /* it may lend what it has beyond this; 0: it lends none of its own */
    /* the guest has sent a well-formed report. The following fields are what it says itself. */
    bool report;
    /* It is of other guest tools: rare, only new if it differs, and without swap. */
    bool by_tools;
    uint64_t sequence, total_kb, available_kb, swap_kb;
    struct pressure pressure; /* if it is known, `sequence` is the guest's clock in ms */
    bool running;
    bool frozen; /* a handover is under way, so the policy must not touch it */
    bool waits;  /* it is frozen only because its environment moves; its turn hasn't come */
    bool movable;
    bool movable_soon; /* what keeps it goes away by itself */
    /* Its disks have a standby copy, which a migration interrupts, unless it goes to `swaps_with`.
     * Load is no reason for that. Zero: there is no such host now. */
    bool has_standby;
    struct vi_id swaps_with;
    struct vi_id receiver; /* has its only replica, so it goes there last; zero: there is none */
    uint64_t disk_kb;      /* the data on its disks that migrate with it, without holes */
    uint64_t space_kb;     /* what those disks take of another host's space for disks */
    uint64_t extra_kb;     /* memory that a host needs for it in addition to its own */
    double pause_s;        /* its expected downtime, if that grows with its memory; else 0 */
    vi_time max_pause;     /* its environment's, instead of the host's; 0: that has none */
    bool exceeds_limit; /* it can't migrate live, and its downtime is too long even for a drain */
    bool hosts_own;     /* this domain's operators have started it, so it is no visitor */
    bool by_order;      /* only an order or a drain migrates it, for the reason in why_not */
    bool has_turn;      /* it is a node of a job, which moves as a whole (policy/turns/) */
    char why_not[96];
};

struct policy_env {
    struct vi_id id;
    uint32_t shares;
    /* on a host that is short, guests with the lower priority give way: policy/host/README.md */
    uint32_t priority;
    bool foreign;      /* it is another domain's, so its guests are visitors (visitors.h) */
    struct vi_id home; /* that domain */
    double home_part;  /* the part of a full host that is promised to all visitors from there */
};

/* A guest that the policy must not change. */
struct policy_unmanaged {
    uint32_t weight, cap;
    double runnable_pct; /* the CPU time that it used or waited for */
};

/* Two guests of an environment that talk with each other, at least one of them on this host. The
 * rate counts both directions. */
struct policy_talk {
    struct vi_id a, b;
    double bytes_s;
};

/* A protected guest that this host would start if `host` died. */
struct policy_failover {
    struct vi_id host;
    uint64_t kb;
};

struct policy_snapshot {
    vi_time at;                 /* when the counters were read; 0: now */
    vi_time asked_at;           /* targets that were set since then may not show yet; 0: all do */
    uint32_t cpus, cores;       /* each thread is a CPU; cores is 0 if it isn't known */
    uint32_t dom0_vcpus;        /* 0: not known */
    bool has_runqueues;         /* Xen has several */
    uint32_t speed, node_cores; /* see struct policy_load */
    uint64_t node_free_kb;
    uint64_t dom0_cpu_ns; /* the CPU time that dom0 has used until `at`; 0: not known */
    uint64_t total_kb, free_kb, dom0_kb;
    struct io_host io;
    uint64_t reserved_kb; /* promised to guests that are arriving */
    uint64_t held_kb;     /* free, but kept for guests that reboot */
    double reserved_pct;
    unsigned arrivals;
    /* CPU that guests use which aren't among `guests`. Their memory is part of dom0_kb. */
    double unmanaged_pct;
    double other_pools_pct; /* the part of that of guests with `in_other_pool` */
    const struct policy_unmanaged *unmanaged;
    unsigned n_unmanaged;
    uint32_t dom0_weight, dom0_own_weight; /* 0: not known, so they stay */
    uint64_t cpu, tsc;                     /* for the summary, see struct policy_load */
    bool has_pool, has_failed, disk_known, knows_serials; /* the same */
    uint64_t disk_free_kb;                                /* the same */
    uint32_t pool_cpus;                                   /* the same */
    struct vi_id self;                                    /* this host's id, which rules may name */
    /* The rules of environments that have guests here, and where their guests on other hosts
     * are. */
    struct policy_rules rules;
    const struct policy_talk *talks; /* sorted, the greatest rate first */
    unsigned n_talks;
    /* No guest grows into their memory. Only a full evaluation reads them. */
    const struct policy_failover *failovers;
    unsigned n_failovers;
    const struct policy_guest *guests;
    unsigned n_guests;
    const struct policy_env *envs;
    unsigned n_envs;
};

/* What a guest needs at its destination. */
struct policy_needs {
    uint64_t kb;
    double pct;
    /* It also comes if no CPU time is left for it: an operator insists, its host must be emptied,
     * or it has less where it is. */
    bool crowds;
};

enum policy_event_kind {
    POLICY_EV_EVALUATE,
    POLICY_EV_REPORTED, /* a guest's report can't wait for the next evaluation */
    POLICY_EV_PROBED,   /* the answer to a POLICY_FX_PROBE, or that none came */
    POLICY_EV_MOVED,    /* a POLICY_FX_MOVE has ended, or a migration that an operator ordered */
    POLICY_EV_ARRIVED   /* a guest came from another host */
};

struct policy_event {
    enum policy_event_kind kind;
    struct policy_snapshot snapshot; /* EVALUATE, REPORTED; must stay valid during the step */
    /* PROBED: the guest that it was about, and who answered. MOVED. ARRIVED: the guest, and where
     * it came from. */
    struct vi_id guest, peer;
    struct policy_needs needs; /* ARRIVED: what it is expected to need, until it is measured here */
    int err;                   /* PROBED, MOVED: 0 or an enum vi_err */
    const uint8_t *data;       /* PROBED: the answer */
    size_t len;
    /* PROBED: how many of the guest's images that host would have to fetch first. */
    unsigned lacks;
    /* PROBED: how much of the guest's disks would be copied in full, because that host has no old
     * copy. */
    uint64_t lacks_kb;
    const char *why; /* MOVED: the reason, if err isn't 0 */
    bool told;       /* MOVED: people have been told already, so the policy doesn't report it */
    bool soon;     /* MOVED: the refusal counts as no failure, so the guest is offered again soon */
    bool too_busy; /* MOVED: the migration was given up for the guest's downtime */
};

/* ---- effects -------------------------------------------------------------------------------- */

struct policy_number {
    char name[28];
    double value;
};

enum policy_decision_kind {
    POLICY_GROW,
    POLICY_SHRINK,
    POLICY_WEIGHT,
    POLICY_SHORT,
    POLICY_MOVE,
    POLICY_REFUSE,
    POLICY_STUCK,
    POLICY_KILLED,
    POLICY_FAILED
};
const char *policy_decision_text(enum policy_decision_kind k); /* "grow" … */

/* The part of its CPU demand that the slowest guest of a job gets, 0 … 1: before a move, and as it
 * is expected afterwards. A guest that doesn't talk is a job of its own. Zeros: not known. */
struct policy_outlook {
    double before, expected;
};

struct policy_decision {
    vi_time at;
    enum policy_decision_kind kind;
    bool done; /* false: in observe mode this would have been done */
    struct vi_id guest;
    struct vi_id peer; /* MOVE: the destination */
    char name[64];
    char text[POLICY_TEXT];
    struct policy_outlook outlook; /* MOVE */
    unsigned n;
    struct policy_number numbers[POLICY_NUMBERS];
};

enum policy_effect_kind {
    POLICY_FX_MEMORY, /* set the balloon target of `guest` to `kb` */
    POLICY_FX_LIMIT,  /* tell the agent of `guest` that its total may reach `kb` */
    POLICY_FX_STAY,   /* give up the migration of `guest`, because it must grow */
    POLICY_FX_SCHED,  /* set the CPU weight of `guest`, or of dom0 if `domid` is 0 */
    /* send `data` to `peer`, a question about `guest`; answer with POLICY_EV_PROBED */
    POLICY_FX_PROBE,
    POLICY_FX_MOVE,    /* migrate `guest` to `peer`; answer with POLICY_EV_MOVED */
    POLICY_FX_SUMMARY, /* publish `data` as this host's summary */
    POLICY_FX_REFRESH, /* ask `peer` for its latest summary */
    /* give up the migration of `guest` for other guests; policy_rush_why() has the reason */
    POLICY_FX_GIVE_WAY,
    POLICY_FX_DECISION
};

struct policy_effect {
    enum policy_effect_kind kind;
    struct vi_id guest, peer;
    uint32_t domid, weight;
    uint64_t kb;
    struct policy_needs needs; /* MOVE */
    uint8_t data[POLICY_PROBE];
    size_t len;
    struct policy_decision decision;
};

/* ---- the core ------------------------------------------------------------------------------- */

struct policy;
/* Keeps `rng` for the core's whole life. Returns NULL if there is no memory, or if a setting is out
 * of range. */
struct policy *policy_new(const struct policy_config *cfg, struct vi_rng *rng, vi_time now);
/* Takes other settings, and keeps everything that was measured and decided. False: one of them is
 * out of range, and nothing has changed. */
bool policy_configure(struct policy *p, const struct policy_config *cfg);
void policy_free(struct policy *p);
void policy_step(struct policy *p, vi_time now, const struct policy_event *ev);
/* Takes the oldest waiting effect, or returns NULL. It is valid until the next call. At most 1024
 * wait. Further decisions are dropped. Other effects aren't lost, because the next evaluation makes
 * them again. */
const struct policy_effect *policy_effect(struct policy *p);
/* Returns when the next POLICY_EV_EVALUATE is due. */
vi_time policy_deadline(const struct policy *p);
/* The host has changed since the latest evaluation, and somebody waits for its new figures. So the
 * next POLICY_EV_EVALUATE is due now, or a second after the one before. If it comes before its
 * time, it only finds out how much room there is, tells other hosts, and goes on draining. */
void policy_hurry(struct policy *p, vi_time now);
/* Do programs wait for memory that other guests are giving up? Then each new figure of the host is
 * worth a POLICY_EV_REPORTED. */
bool policy_awaits_memory(const struct policy *p);
/* An operator wants the host empty: every guest that can migrate does (policy/host/drain.c), and
 * the host accepts none. */
void policy_set_draining(struct policy *p, vi_time now, bool draining);
/* Drains a host that shuts down: as many guests as possible leave until then, by priority
 * (policy/host/rush.h). The owner calls policy_hurry() every second meanwhile. */
void policy_rush(struct policy *p, vi_time now, vi_time until);
/* Are running guests leaving in a rush, so that other copies should wait? */
bool policy_rush_needs_link(const struct policy *p, vi_time now);
/* Returns until when the guest's migration has the time to keep its limit of downtime, and when it
 * must have ended. Both are 0 unless this host is in a rush. */
struct policy_rush_times {
    vi_time slows_until, ends_at;
};
struct policy_rush_times policy_rush_times(const struct policy *p, const struct vi_id *guest);
/* Why hasn't this guest left in the rush? NULL: nothing but time was lacking. */
const char *policy_rush_why(const struct policy *p, const struct vi_id *guest);
/* Why is this guest still on a host that is being drained? NULL: it waits for its turn. *stuck: no
 * host of the domain takes it, or it can't or mustn't leave. */
const char *policy_drain_why(const struct policy *p, vi_time now, const struct vi_id *guest,
                             bool *stuck);
/* Returns whether a drain leaves the guest here because it can't meet its limit of downtime. */
bool policy_drain_spares(const struct policy *p, vi_time now, const struct vi_id *guest);
/* Returns whether a stuck guest only waits for a host that is woken for it. */
bool policy_drain_awaits_host(const struct policy *p, const struct vi_id *guest);
/* The policy tells other hosts that the host is empty now, or that the operator has paused it. In
 * a pause it doesn't undo anything. */
void policy_set_drained(struct policy *p, vi_time now, bool drained);
void policy_set_paused(struct policy *p, vi_time now, bool paused);
void policy_set_automatic(struct policy *p, bool automatic);

/* ---- the destination's side ------------------------------------------------------------------ */

/* Could this host take a guest with these needs now, beside everything that is promised? Returns 0,
 * or VI_EFULL or VI_EAGAIN with a reason in `why`. It uses the latest snapshot, and the promises of
 * this moment in reserved_*. */
int policy_can_take(const struct policy *p, const struct policy_needs *needs, uint64_t reserved_kb,
                    double reserved_pct, unsigned arrivals, char *why, size_t cap);
/* The same, but a drain doesn't count. */
int policy_has_room(const struct policy *p, const struct policy_needs *needs, uint64_t reserved_kb,
                    double reserved_pct, unsigned arrivals, char *why, size_t cap);
/* Returns the memory that counts as free although guests still have it. They give it up when a
 * snapshot has promised it. */
uint64_t policy_reclaimable_kb(const struct policy *p);
/* The free memory that is kept for guests' sudden growth: as it should be, and as it is. It counts
 * as free for an operator's orders, but not for balancing. */
struct policy_headroom {
    uint64_t wanted_kb, kept_kb;
    /* All that balancing must leave: also memory that guests are about to use, or use as cache. */
    uint64_t withheld_kb;
};
struct policy_headroom policy_headroom(const struct policy *p);
/* Answers a probe's question. Returns the answer's length, or VI_EPROTO. A yes promises the room to
 * `from` for a moment. NULL promises it to nobody: a host of another domain asks, and its questions
 * must not keep room from this domain. */
int policy_probe_answer(struct policy *p, vi_time now, const struct vi_id *from,
                        const uint8_t *question, size_t len, uint64_t reserved_kb,
                        double reserved_pct, unsigned arrivals, uint8_t out[POLICY_PROBE]);
/* Call this when a guest comes from `from`. It adds what other hosts were promised recently, by
 * answers to their questions. The promise to `from` itself ends, because from now on a reservation
 * replaces it. */
void policy_promised(struct policy *p, vi_time now, const struct vi_id *from, uint64_t *kb,
                     double *pct);
/* Writes a probe's question that reserves nothing, and only announces a guest that crowds. Returns
 * its length. The destination admits such guests for POLICY_CROWDS_FOR, whatever it answers. */
#define POLICY_CROWDS_FOR (15 * VI_SEC)
size_t policy_crowding_question(uint8_t out[POLICY_PROBE]);
/* Has that host just announced a guest that comes although it finds no free CPUs? */
bool policy_may_crowd(const struct policy *p, vi_time now, const struct vi_id *from);
/* Chooses a destination for an operator: the least utilised host whose summary has enough room.
 * Returns 0, or an error with a reason in `why`: VI_ENOTFOUND (no such guest), VI_EUNSUPPORTED (it
 * can't migrate), VI_EAGAIN (it is migrating, or has just come), VI_EFULL (no host has room). */
int policy_operator_choice(struct policy *p, vi_time now, const struct vi_id *guest,
                           struct vi_id *peer, char *why, size_t cap);
/* The same, of these hosts. movable_now: the caller knows that nothing keeps the guest here,
 * whatever the last snapshot said. */
int policy_operator_choice_of(struct policy *p, const struct vi_id *guest, bool movable_now,
                              struct place_host *peers, unsigned n, struct vi_id *peer, char *why,
                              size_t cap);
/* Finds what a guest would need on another host. Returns 0 or VI_ENOTFOUND. If a guest has just
 * arrived, its use of memory isn't known yet. Then needs->kb keeps the caller's value, which should
 * be the hypervisor's figure. */
int policy_needs(const struct policy *p, const struct vi_id *guest, struct policy_needs *needs);

/* Describes a guest for the matcher, until the next call. Zeros if the policy hasn't seen it. */
struct place_guest policy_asks(const struct policy *p, const struct vi_id *guest);

/* Returns how long a guest has been here, as far as the policy saw; 0: not yet. */
vi_time policy_age(const struct policy *p, vi_time now, const struct vi_id *guest);
/* Is this guest short, and did the policy decide that no host of the domain can help? Not for a
 * guest that has just started. Booting is no reason to migrate it, and so it is none to move its
 * environment to another domain. */
bool policy_in_need(const struct policy *p, vi_time now, const struct vi_id *guest);
/* Has it started within `settle-time`? Does it compute, as a rank of a job does? */
bool policy_settles(const struct policy *p, vi_time now, const struct vi_id *guest);
bool policy_is_busy(const struct policy *p, const struct vi_id *guest);
/* What a guest of another domain gives up for this domain's own. Zeros for any other guest. */
struct policy_visit {
    bool is;
    double yielding_pct; /* of its demand */
    double lacking;      /* the part of its demand that it doesn't get now, 0 … 1 */
};
struct policy_visit policy_visit(const struct policy *p, const struct vi_id *guest);
/* The CPU that a guest takes from parallel jobs. Zeros if the policy hasn't seen it yet. */
struct policy_claim {
    bool is_known;
    double demand_pct, dormant_pct, yielding_pct; /* as in struct policy_load */
};
struct policy_claim policy_claim(const struct policy *p, vi_time now, const struct vi_id *guest);
/* The same for all guests that are in no environment. */
double policy_unmanaged_pct(const struct policy *p);
/* Returns how many guests a drain sends at the same time, if other hosts take that many. */
unsigned policy_departures_most(const struct policy *p);
/* Returns how much of a guest's disks its migration copies; 0 if it isn't known here. */
uint64_t policy_disk_kb(const struct policy *p, const struct vi_id *guest);
/* Bytes per second that a guest sends and receives, and how many of them are known to be exchanged
 * with other guests. */
struct policy_traffic {
    double all, with_guests;
};
struct policy_traffic policy_traffic(const struct policy *p, const struct vi_id *guest);

/* Why a shortage goes on. Of several obstacles, people are told the last in this list. */
enum policy_obstacle {
    POLICY_HELD,    /* the guest can't or mustn't migrate */
    POLICY_COSTLY,  /* its migration doesn't pay yet */
    POLICY_NO_HOST, /* no host takes it */
    POLICY_FAILING, /* its last migration failed */
    POLICY_COPYING  /* its migration has taken longer than the horizon */
};

struct policy_shortage {
    const char *of;          /* "CPU", "memory" … */
    const char *guest, *why; /* one whose leaving would help, and why it stays */
    enum policy_obstacle obstacle;
};
/* Has the policy failed for a while to relieve this host? The texts are valid until the next step.
 */
bool policy_unrelieved(const struct policy *p, struct policy_shortage *out);

/* A guest that has long waited for a CPU beside idle ones (policy/host/stranded.h). */
struct policy_stranded {
    const char *guest, *remedy;
    double served; /* the part of its demand that it gets */
    char cause[64];
};
/* Is this one such a guest? NULL asks for any. The texts are valid until the next step. */
bool policy_stranded(const struct policy *p, const struct vi_id *guest,
                     struct policy_stranded *out);
/* The idle CPU that a further guest may not get either. */
double policy_barred_pct(const struct policy *p);

/* ---- an environment's moves of the last hour (policy/host/budget.c) -------------------------- */

#define POLICY_MOVES 256 /* most bytes of a question or an answer */
/* Returns how many migrations the environment has left in this hour, as far as this host knows. */
unsigned policy_moves_left(const struct policy *p, vi_time now, const struct vi_id *env);
/* When a guest comes, its new host asks the old one about the environment's migrations.
 * policy_moves_ask() writes the question, and policy_moves_tell() answers it; both return the
 * length, the latter possibly VI_EPROTO. policy_moves_heard() takes the answer, which may be
 * hostile, and returns 0 or VI_EPROTO. An answer can only lower the number that is left. */
int policy_moves_ask(const struct vi_id *env, uint8_t out[POLICY_MOVES]);
int policy_moves_tell(const struct policy *p, vi_time now, const uint8_t *question, size_t len,
                      uint8_t out[POLICY_MOVES]);
int policy_moves_heard(struct policy *p, vi_time now, const struct vi_id *env, const uint8_t *data,
                       size_t len);

/* ---- explaining ------------------------------------------------------------------------------ */

const struct policy_load *policy_own_load(const struct policy *p);

struct policy_view {
    bool measured, fresh_report, plausible_report;
    double used_pct, demand_pct, entitlement_pct, cpu_utilisation;
    double forecast_pct; /* the demand that is expected of it */
    vi_time watched;     /* how long it was measured for this, on earlier hosts, too */
    uint64_t used_kb, desired_kb;
    uint64_t guaranteed_kb; /* it is owed this much in the present mode, whatever it uses */
    double memory_utilisation;
    double io_bytes_s[IO_KINDS];
    uint32_t weight;
    vi_time report_age; /* VI_NEVER: there was none yet */
    bool short_of_memory, short_of_cpu;
    bool yields_to_failover; /* it could grow, but for the memory that a failover needs */
    bool stuck;              /* its balloon doesn't follow its target */
    double wait_pct;         /* of one CPU, for which its vCPUs have waited */
    bool too_small;          /* it has needed more than its maximum for a while */
    uint64_t idle_kb;        /* what it would lend if it had a `min-memory` */

    bool has_agent;    /* the rest is known */
    bool grew_in_vain; /* more memory did not lessen its pressure, so its cache gets none */
    bool suffers;      /* its working set doesn't fit */
    double stall_pct, refault_kb_s, swap_in_kb_s;
    uint64_t kills;
    vi_time killed_at; /* the latest kill that was seen on this host; 0: none */
};
bool policy_view(const struct policy *p, vi_time now, const struct vi_id *guest,
                 struct policy_view *out);
/* Lists decisions about a guest, newest first. Start with *pos = 0. */
bool policy_decision_next(const struct policy *p, const struct vi_id *guest, unsigned *pos,
                          const struct policy_decision **out);
/* Lists the hosts that were considered in the last choice for a guest, and why each was taken or
 * not. */
bool policy_choice_next(const struct policy *p, const struct vi_id *guest, unsigned *pos,
                        struct vi_id *peer, const char **text);

/* Returns how much CPU a guest that uses `pct` must be allocated, so that its utilisation stays at
 * or below range_high. The result is never more than whole CPUs, because a guest can't use more.
 * One percent is left out, because measurements are that inexact. */
double policy_level(double pct, double range_high);

/* ---- why not there? (whynot.c): all reasons, up to `most`; returns how many ------------------ */

#define POLICY_REASON 120
/* Why doesn't this host take a guest with these needs? It judges like policy_can_take(). */
unsigned policy_take_reasons(const struct policy *p, const struct policy_needs *needs,
                             uint64_t reserved_kb, double reserved_pct, unsigned arrivals,
                             char out[][POLICY_REASON], unsigned most);
/* Adds what hosts other than `from` were promised in answers to probes. Looking ends no promise. */
void policy_promised_others(const struct policy *p, vi_time now, const struct vi_id *from,
                            uint64_t *kb, double *pct);
/* Would a probe get a no although there is room, because this host's CPU would be beyond its range
 * with that guest, or its uplink or disk is saturated? An operator's order is accepted all the
 * same. If it returns true, `out` has the reason. */
bool policy_take_beyond(const struct policy *p, const struct policy_needs *needs,
                        double reserved_pct, char out[POLICY_REASON]);
/* Why doesn't this host's policy send its guest away, or not to that peer, even if there is room?
 * These reasons don't hold for an operator's order (`violin migrate`), which only needs to be
 * possible. */
unsigned policy_send_reasons(struct policy *p, vi_time now, const struct vi_id *guest,
                             const struct vi_id *peer, char out[][POLICY_REASON], unsigned most);
/* Returns the peer's place among the hosts that have room by their summaries: 1 is the least
 * utilised. `there` is the peer's present load, and *of becomes the number of these hosts. */
unsigned policy_rank(struct policy *p, vi_time now, const struct vi_id *peer,
                     const struct policy_load *there, const struct policy_needs *needs,
                     double *utilisation, unsigned *of);

/* ---- for plan.c: the same judgement, of a state that is only thought of ---------------------- */

/* Adds to a guest that leaves a host of that capacity what the settings ask of a destination. */
void policy_add_limits(const struct policy *p, double capacity_pct, struct place_guest *g);
/* What a guest's migration to that host, or with NULL to the best one, is expected to take. */
struct policy_pace policy_pace(const struct policy *p, const struct vi_id *guest,
                               const struct vi_id *host);
double policy_pace_seconds(const struct policy_pace *pace, uint64_t memory_kb, uint64_t disk_kb);
/* Returns the rules of the last snapshot. */
const struct policy_rule *policy_rules_now(const struct policy *p, unsigned *n);

/* ---- arithmetic, for tests ------------------------------------------------------------------- */

/* Divides `capacity` among n wants in proportion to shares, but gives none more than it wants:
 * out[i] ≤ want[i], sum(out) ≤ capacity. This is weighted max-min fairness by progressive filling
 * (Bertsekas and Gallager, Data Networks, §6.5.2). */
void policy_divide(double capacity, unsigned n, const double *want, const double *shares,
                   double *out);

#endif
