/* Simulated hosts that have nothing but the policy core, for worlds that play hours or days.
 *
 * A reader sees the latest summary of a host that has come to it. Probes are answered by the other
 * host's core. A migration that the destination accepts (as it would an OFFER, with what it has
 * promised) takes the time of the guest's memory. If it has no room any more, the source's core is
 * told; nothing else fails here. The world measures its guests, and knows where they are. */
#ifndef TESTS_SIM_BALANCER_H
#define TESTS_SIM_BALANCER_H

#include "policy/policy.h"

#define BALANCER_SUMMARIES 4 /* of a host that somebody may still see: of the last 20 s */

struct balancer {
    struct balancers *all;
    struct vi_id id;
    struct policy *core;
    struct vi_rng rng;
    bool off; /* nobody has its summary */
    struct {
        vi_time at;
        struct policy_load load;
    } said[BALANCER_SUMMARIES]; /* the latest at said[n_said - 1] modulo */
    unsigned n_said;
    struct policy_effect *probe; /* that wait for their answers */
    unsigned n_probes;
    unsigned arrivals;
    uint64_t reserved_kb;
    double reserved_pct;
};

struct balanced_guest {
    struct policy_guest is; /* as the hypervisor has it; frozen while it migrates */
    unsigned from, to;      /* of its latest migration */
    vi_time arrives;
    struct policy_needs needs;
};

struct balancers {
    /* The world sets these. */
    struct policy_config cfg; /* of the next host that is added */
    vi_time now;
    unsigned delay_s; /* a summary takes up to so long, drawn for each reader */
    bool probes_wait; /* for balancer_answer_probes(); else they are answered at once */
    bool no_history;  /* a guest's history isn't handed over, as if each answer were lost */
    vi_time overhead; /* of a migration, beside the time of its memory */
    double kbps;
    /* Sees new weights, which are set already, and decisions. Carries out changes of memory. */
    void (*effect)(struct balancers *all, unsigned host, const struct policy_effect *fx);

    uint64_t seed;
    struct balancer *host;
    struct balanced_guest *guest;
    unsigned n_hosts, n_guests;
    unsigned *moving, n_moving;
    unsigned refused; /* migrations that the destination did not accept */
};

/* Of a host ('p'), a guest ('g') or an environment ('e'). These are ordered by their numbers. */
struct vi_id balancer_id(char kind, unsigned n);
unsigned balancer_number(const struct vi_id *id);

/* With the program's settings in automatic mode, and room for so many hosts and guests. */
void balancers_open(struct balancers *all, uint64_t seed, unsigned hosts, unsigned guests);
void balancers_close(struct balancers *all);
void balancers_add_host(struct balancers *all);
/* A running guest whose name is `kind` and its number. */
struct policy_guest *balancers_add_guest(struct balancers *all, const char *kind, unsigned env);

/* A host's summary, as the reader has it. False: it has none. */
bool balancer_summary(const struct balancers *all, unsigned reader, unsigned of,
                      struct place_host *out);
/* Completes the snapshot, steps the host's core, and carries out its effects. */
void balancer_evaluate(struct balancers *all, unsigned host, const struct policy_snapshot *s);
void balancer_answer_probes(struct balancers *all, unsigned host);
/* Is no guest on its way to or from the host? */
bool balancer_is_quiet(const struct balancers *all, unsigned host);
/* Ends the migrations that are due. `arrived` moves the guest, after both cores were told. */
void balancers_end_migrations(struct balancers *all,
                              void (*arrived)(struct balancers *all, unsigned guest));

#endif
