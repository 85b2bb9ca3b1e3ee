/* Hosts with protected guests on virtual time. The survive core, the handover core and the agent's
 * fence are the real ones. Hypervisor, watchdog, store and disks are modelled. */
#ifndef TESTS_SIM_SURVIVE_WORLD_H
#define TESTS_SIM_SURVIVE_WORLD_H

#include "peer/root/agent/tenures.h"
#include "peer/base/err.h"
#include "policy/survive/survive.h"
#include "tests/sim/engine/world.h"
#include "tests/sim/host/records.h"

#define SV_HOSTS  64
#define SV_GUESTS 128
#define SV_JOBS   64
#define SV_BACKUP 4
#define SV_ROLES  (SURVIVE_DISMISSED + 1)
#define SV_PHASES (SURVIVE_HOLDING + 1)
#define SV_TORN   UINT64_MAX /* in place of a copy's writes: it isn't any state of the disk */

enum sv_domain { SV_ABSENT, SV_LIVE, SV_INCOMING, SV_SUSPENDED };
enum sv_mark { SV_NO_DISK, SV_TRUE, SV_OLD, SV_STANDBY, SV_ARRIVING };
enum sv_flow { SV_NO_MIRROR, SV_COPYING, SV_SYNCED, SV_WHOLE, SV_HOLDS };

struct sv_disk {
    enum sv_mark mark;
    struct vi_id id; /* of the standby copy, or of the handover */
    uint64_t writes; /* it has all up to this number */
    bool failed, accepts;
    bool equal;      /* its next mirror copies nothing */
    bool lost_cache; /* a power cut has taken what the guest hadn't flushed */
};

struct sv_mirror {
    enum sv_flow flow;
    bool migrates, equal;
    struct sv_host *to;
    struct vi_id id;
    vi_time whole_at, passed_at;
};

/* What one host has of one guest. */
struct sv_place {
    enum sv_domain domain;
    uint32_t domid;
    unsigned pauses;
    uint64_t memory; /* the guest's step that this domain is at */
    uint64_t epoch;
    bool home;      /* the host starts the guest whenever it may */
    bool forgotten; /* the store was lost while something of the guest was here */
    struct sv_disk disk;
    struct sv_mirror mirror, successor;
    bool frozen;                   /* a successor has stopped the guest's writes */
    struct vi_id stream, received; /* the handover whose stream is open, and has come whole */
    uint64_t received_memory;
};

struct sv_guest {
    struct vi_id id;
    bool disks, wanted, ended, moved_unprotected;
    bool off, kept; /* kept: it has been off, and its host still knows it then */
    unsigned order;
    uint64_t amends;
    uint64_t recipe, steps, writes; /* the last write that it was told is done */
    unsigned starts, takeovers, pauses;
    vi_time started_at, served_at, longest_gap;
    struct sv_host *at; /* where it last ran */
};

/* Something that the agent does for the peer. It is done even if that peer has died. */
struct sv_job {
    bool (*run)(struct sv_host *h, struct sv_job *job); /* false: not finished yet. May be NULL. */
    vi_time at;
    bool done, unheard, for_handover;
    unsigned guest;
    enum handover_op op;
    struct sv_host *other;
    struct vi_id id;
    struct vi_id ridden; /* the standby copy that the handover uses; zero: none */
    bool equal;
    uint64_t epoch;
    uint32_t domid;
    struct survive_event answer;
    struct handover_event handover;
};

struct sv_host {
    struct fencing fencing; /* first, so that its functions find the host */
    struct sv_world *w;
    unsigned n;
    struct vi_id id;
    bool no_hypervisor, no_watchdog;
    bool ignores; /* see SV_IGNORE */
    bool crowded, drained, starts_fail, killed, filled, unready_standby, unready_target;
    /* These count what wants the host to be so. sv_apply() makes it so. */
    unsigned off, hung, agent_hung, crashed, paused, stopped, deaf, mute, store_full;
    unsigned line_cut; /* it does not hear the host before it */

    bool powered;
    vi_time booted_at, fires_at, enforce_at;
    struct tenures *tenures;
    uint32_t domids;
    struct sv_place *place;
    unsigned n_jobs;
    struct sv_job job[SV_JOBS];

    uint64_t life;
    struct records store; /* of the kinds survive_record_kind and RECORD_HANDOVER */
    unsigned n_backed_up;
    struct record backup[SV_BACKUP];

    struct survive *core; /* NULL: the peer doesn't run */
    struct handovers *handovers;
    bool frozen, dying; /* a fault has struck in the middle of a step */
    bool has_news;      /* for the survive core, which wants a tick then */
    bool leaves;        /* it stops Violin as soon as the core lets it */
    vi_time handovers_due, next_look, stop_by, heard_at;
    uint64_t listed_life; /* the list that is on its way to the fence */
    unsigned n_listed;
    struct fence_tenure listed[SV_GUESTS];
};

/* For each role and each phase, a mask of those that have followed it. */
struct sv_steps {
    unsigned role[SV_ROLES], phase[SV_PHASES];
};
extern const char *const sv_roles[SV_ROLES], *const sv_phases[SV_PHASES];

struct sv_world {
    struct world *engine; /* its nodes are the peers, and then the agents */
    struct vi_rng *rng;
    unsigned n_hosts, n_guests, witnesses, first_witness;
    struct sv_host *host;
    struct sv_guest guest[SV_GUESTS];
    uint8_t public_key[32], secret_key[64];
    unsigned resets;
    uint64_t datagrams;
    bool homes; /* disks are qcow2 files, so a migration makes no standby copy for them */
    bool trace, lives_apart;   /* each guest is an environment, with witnesses of its own */
    char broken[FAILURE_TEXT]; /* the first promise that was broken */
    void *arg;
    void (*reached)(void *arg, struct sv_host *h, const char *point);
    struct sv_steps steps;
};

/* ---- world.c ---- */

/* The hosts are without power until sv_apply(). With `drift` their clocks are off by up to 10 %. */
struct sv_world *sv_new(uint64_t seed, unsigned hosts, unsigned guests, bool drift);
void sv_free(struct sv_world *w);
void sv_run(struct sv_world *w, vi_time duration);
/* Only while the host has no power. */
void sv_set_clock(struct sv_host *h, double rate);
void sv_apply(struct sv_host *h);
/* The host loses its power, and boots after a while. */
void sv_reset(struct sv_host *h);
void sv_touch(struct sv_host *h);
vi_time sv_now(const struct sv_world *w);
vi_time sv_clock(const struct sv_host *h);
bool sv_passes(const struct sv_host *from, const struct sv_host *to);
/* Do both peers run, and hear each other? */
bool sv_connected(const struct sv_host *a, const struct sv_host *b);
struct sv_host *sv_host_of(const struct sv_world *w, const struct vi_id *id);
unsigned sv_guest_of(const struct vi_id *id);
#define sv_broken(w, ...) fail_once((w)->broken, __VA_ARGS__)
void sv_trace(const struct sv_host *h, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- peer.c and hooks.c: what the daemon does around the cores ---- */

void sv_peer_start(struct sv_host *h);
void sv_peer_end(struct sv_host *h);
void sv_peer_tick(struct sv_host *h);
void sv_peer_receive(struct sv_host *h, unsigned from, const uint8_t *data, size_t len);
vi_time sv_peer_deadline(const struct sv_host *h);
void sv_stop(struct sv_host *h);
void sv_tell(struct sv_host *h, const struct survive_event *ev);
void sv_tell_handovers(struct sv_host *h, const struct handover_event *ev);
struct survive_hooks sv_hooks(struct sv_host *h);
/* With len 0 the record is removed. */
int sv_store(struct sv_host *h, int kind, const struct vi_id *key, const uint8_t *data, size_t len);

/* ---- machine.c: hypervisor, watchdog and agent ---- */

void sv_machine_boot(struct sv_host *h);
void sv_machine_off(struct sv_host *h);
void sv_agent_tick(struct sv_host *h);
vi_time sv_agent_deadline(const struct sv_host *h);
struct sv_job *sv_job(struct sv_host *h, vi_time takes,
                      bool (*run)(struct sv_host *h, struct sv_job *job));
void sv_fence(struct sv_host *h);
void sv_freeze(struct sv_host *h, const struct survive_effect *fx);
void sv_work(struct sv_host *h, const struct survive_effect *fx);
/* Makes the guest on this host, and starts it. */
void sv_create(struct sv_host *h, unsigned g, bool disks);
int sv_boot_guest(struct sv_host *h, unsigned g);
/* Unpauses or resumes it, if the fence allows that. */
int sv_let_run(struct sv_host *h, unsigned g);
void sv_destroy(struct sv_place *p);
bool sv_is_orphan(const struct sv_host *h, unsigned g);

/* ---- guests.c: guests that run and write, and their mirrors ---- */

bool sv_runs(const struct sv_place *p);
/* Lets each guest of the host take a step and write, and checks that it may. */
void sv_guests_run(struct sv_host *h);
void sv_mirror_begin(struct sv_host *h, unsigned g, struct sv_host *to, const struct vi_id *id,
                     bool migrates);
void sv_successor_begin(struct sv_host *h, unsigned g, struct sv_host *to, const struct vi_id *id);
void sv_mirror_break(struct sv_mirror *m);
/* Ends all mirrors, and lets the writes go on. */
void sv_release(struct sv_place *p);

/* ---- migrating.c ---- */

void sv_migrate(struct sv_host *h, unsigned g, const struct sv_host *to);
/* Carries out any effect of a handover but SEND. */
void sv_handover_effect(struct sv_host *h, const struct handover_effect *fx);

#endif
