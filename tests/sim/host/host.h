/* The simulated host on which guests migrate: a peer with the handover core, and the core for
 * environment moves if a test wants it. A disk and a hypervisor outlive the peer's crashes.
 *
 * Hosts are nodes of the engine, and carry out their cores' effects by themselves. A test's hooks
 * add what is special in its world, and look for what must never be. */
#ifndef TESTS_SIM_HOST_H
#define TESTS_SIM_HOST_H

#include "policy/envmove/envmove.h"
#include "tests/sim/engine/world.h"
#include "tests/sim/host/directory.h"
#include "tests/sim/host/records.h"

#define RECORD_MOVE        (RECORD_HANDOVER + 1) /* a grant or a lease */
#define RECORD_WHEREABOUTS (RECORD_MOVE + 1)
#define SITE_FAULTS        3

enum copy_state { COPY_ABSENT, COPY_RUNS, COPY_PAUSED, COPY_SUSPENDED, COPY_ENDED };

/* A guest as one hypervisor has it. */
struct guest_copy {
    unsigned guest;
    enum copy_state is;
    uint32_t domid;
    bool incoming;
    bool saving; /* it is suspended, and its last pages are on their way */
};

struct simhost {
    struct site *site;
    unsigned n;
    struct directory_entry *who;
    struct vi_id boot, journal;
    unsigned reboots;
    vi_time clock_offset; /* its clock is so far ahead of the engine's for that node */

    struct records records;
    vi_time disk_fails_until;

    struct guest_copy *copy;
    unsigned n_copies;
    uint32_t last_domid;

    struct handovers *handovers; /* NULL: the peer doesn't run */
    struct envmoves *moves;
    unsigned crashes;
    vi_time back_at;
};

/* A guest's memory on its way. */
struct memory_stream {
    struct vi_id id;
    struct simhost *from, *to;
    unsigned guest;
    bool broken;
    /* For a world that times its streams by itself. */
    bool flows, restoring; /* flows: its end wasn't told yet */
    uint64_t reserved_kb;  /* at its destination, until the guest is there */
};

/* Something that takes a while. It is done even if the peer has crashed, which then isn't told. */
struct simjob {
    void (*run)(const struct simjob *job);
    struct simhost *h;
    unsigned crashes; /* the host's, when the job began */
    struct vi_id id;
    enum handover_op op;
    unsigned guest;
    uint32_t domid;
    int err;
};

enum site_channel { SITE_HANDOVER, SITE_MOVE };

/* Each of these may be NULL unless it says otherwise. */
struct site_hooks {
    /* Required. Something has happened at the host: calls simhost_carry_out() until all is done. */
    void (*pump)(struct simhost *h);
    /* Sees each effect first. True: it has carried it out. */
    bool (*handover_effect)(struct simhost *h, const struct handover_effect *fx);
    void (*move_effect)(struct simhost *h, const struct envmove_effect *fx);
    /* Completes the answer to an ENVMOVE_FX_TRY, which passes otherwise. */
    void (*trial)(struct simhost *h, const struct envmove_effect *fx, struct envmove_event *answer);
    /* Required. May this guest come? Returns the error, and may add to the answer. */
    int (*admit)(struct simhost *h, const struct handover_view *v, struct handover_event *answer,
                 char why[HANDOVER_WHY]);
    /* Stands in for simhost_operate(), which it may call. */
    int (*operate)(const struct simjob *job, struct handover_event *answer);
    /* For simhost_migrate(): completes the offer of a guest, or returns an error. */
    int (*describe)(struct simhost *h, unsigned guest, struct handover_guest *offer);
    /* Completes the settings of the core for environment moves. Without it there is none. */
    void (*configure_moves)(struct simhost *h, struct envmove_config *c);
    void (*moves_ticked)(struct simhost *h);
    /* Does nothing pass between these two? */
    bool (*is_cut)(const struct simhost *a, const struct simhost *b);
    /* For worlds that have more channels, and therefore their own world_ops. */
    void (*send)(struct simhost *h, enum site_channel c, const struct vi_id *to,
                 const uint8_t *data, size_t len);
    /* One of site->fault is due at this host. */
    void (*strike)(struct simhost *h, int fault);
};

struct site_config {
    struct world_config world; /* without ops, the hosts' own are taken */
    struct site_hooks hooks;
    size_t id_bytes; /* see directory_open(); 0: all */
    /* How long a write to the disk takes, and a short operation of the hypervisor. */
    vi_time write_min, write_spread, operation;
};

/* The hosts of a world. */
struct site {
    struct site_config cfg;
    struct world *w;
    struct directory directory;
    struct simhost *host;
    struct memory_stream *stream;
    unsigned n_streams;

    /* The fault points that the cores reach are counted. A fault strikes after the step that has
     * reached its point, and before that step's effects: a crash loses them. */
    const char *only_points; /* those whose names begin so; NULL: all */
    unsigned points;
    struct site_fault {
        int what; /* 0: none */
        unsigned at;
        struct simhost *due;
    } fault[SITE_FAULTS];

    char failure[FAILURE_TEXT]; /* the first thing that must never be */
};

/* ---- site.c ---- */

/* No peer runs yet. */
void site_open(struct site *s, const struct site_config *cfg);
void site_close(struct site *s);
/* Stops early at a failure. */
void site_run(struct site *s, vi_time duration);
vi_time site_now(const struct site *s);
/* An operator decides the undecided handovers, as `keeps` says: 1, 0, or -1 for not at this host.
 * Returns how many. */
unsigned site_decide(struct site *s,
                     int (*keeps)(struct simhost *h, const struct handover_view *v));
/* NULL: no host has this id. */
struct simhost *site_host(const struct site *s, const struct vi_id *id);

vi_time simhost_now(const struct simhost *h); /* by its own clock */
bool simhost_is_cut(const struct simhost *a, const struct simhost *b);
void simhost_start(struct simhost *h);
/* The peer dies, and starts again after 3 s. */
void simhost_crash(struct simhost *h);
/* The host loses its guests, too, and is back after 30 s. */
void simhost_reboot(struct simhost *h);

/* ---- peer.c ---- */

/* These five are for world_ops, and leave the effects waiting. */
void simhost_open(struct simhost *h);
void simhost_close(struct simhost *h);
void simhost_receive(struct simhost *h, enum site_channel c, const struct vi_id *from,
                     const uint8_t *data, size_t len);
void simhost_tick(struct simhost *h);
vi_time simhost_deadline(const struct simhost *h);

/* Carries out the effects that wait. False: there were none. */
bool simhost_carry_out(struct simhost *h);
/* Lets the peer do all that its cores want now. */
void simhost_settle(struct simhost *h);
/* A fault point within an operation of the hypervisor. */
void simhost_reaches(struct simhost *h, const char *point);
/* These step a core and settle. They return the step's result, or VI_ESTATE without a peer. */
int simhost_tell(struct simhost *h, const struct handover_event *ev);
int simhost_tell_moves(struct simhost *h, const struct envmove_event *ev);
/* Begins a handover, whose effects wait. */
int simhost_migrate(struct simhost *h, const struct vi_id *guest, const struct vi_id *to);

/* The job for an effect. */
struct simjob simjob_for(struct simhost *h, const struct handover_effect *fx);
void simjob_after(struct simjob job, vi_time delay, void (*run)(const struct simjob *job));
/* Gives the event the job's id, and tells it to the peer that has begun the job. */
void simjob_answer(const struct simjob *job, struct handover_event *ev);

/* ---- hypervisor.c ---- */

/* NULL: it has none. The pointer is valid until the host's copies change. */
struct guest_copy *simhost_copy(const struct simhost *h, unsigned guest);
enum copy_state simhost_state(const struct simhost *h, unsigned guest);
/* A copy that is made paused is an incoming one. */
struct guest_copy *simhost_create(struct simhost *h, unsigned guest, enum copy_state is);
void simhost_destroy(struct simhost *h, unsigned guest);

void simhost_begin_operation(struct simhost *h, const struct handover_effect *fx);
/* An operation on a guest takes effect. Returns its error. */
int simhost_operate(const struct simjob *job, struct handover_event *answer);
/* For simjob_after(): the job's operation ends, with the job's error if it has one. */
void simjob_operated(const struct simjob *job);
/* For simjob_after(): the handover's stream reaches the job's host. */
void simjob_arrives(const struct simjob *job);

/* NULL: there is none. The pointer is valid until the streams change. */
struct memory_stream *site_stream(const struct site *s, const struct vi_id *id);
void site_break_stream(struct site *s, const struct vi_id *id);
/* The streams from and to this host end. One that has come whole only does if it is `lost` here. */
void simhost_break_streams(struct simhost *h, bool lost);

#endif
