/* The systems that are compared on a trace. */
#ifndef TESTS_SIM_TRACE_SYSTEMS_H
#define TESTS_SIM_TRACE_SYSTEMS_H

#include "tests/sim/trace/world.h"

struct policy_load;
struct violin;

struct ts_config {
    uint64_t seed;
    bool pack;             /* violin: the domain's placement */
    double bandwidth_kbps; /* violin: of a move; 0: the policy's own figure */
    unsigned more_days;    /* violin: the trace is played so many times again */
    /* violin: called after each second, and may change the world and the trace; or NULL */
    void (*each_second)(void *arg, struct violin *v);
    void *arg;
};

struct ts_system {
    const char *name, *what;
    /* The whole trace; false: no memory. */
    bool (*play)(struct tw *w, const struct ts_config *c);
};
extern const struct ts_system ts_systems[]; /* the last has no name */

bool ts_static(struct tw *w, const struct ts_config *c);
bool ts_orchestra(struct tw *w, const struct ts_config *c);
bool ts_greedy(struct tw *w, const struct ts_config *c);
bool ts_knows_past(struct tw *w, const struct ts_config *c);
bool ts_knows_day(struct tw *w, const struct ts_config *c);
bool ts_violin(struct tw *w, const struct ts_config *c);

/* ---- for each_second ---- */

/* A host's summary, as the reader has it. False: it has none. */
bool ts_violin_summary(const struct violin *v, unsigned reader, unsigned of,
                       struct policy_load *out);
/* Is no guest on its way to or from the host? */
bool ts_violin_quiet(const struct violin *v, unsigned host);
/* A closed host takes no guests. */
void ts_violin_close(struct violin *v, unsigned host, bool closed);
/* Starts a guest anew on another host. */
void ts_violin_restart(struct violin *v, unsigned guest, unsigned to);

#endif
