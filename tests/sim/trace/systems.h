/* The systems that are compared on a trace. */
#ifndef TESTS_SIM_TRACE_SYSTEMS_H
#define TESTS_SIM_TRACE_SYSTEMS_H

#include "tests/sim/host/balancer.h"
#include "tests/sim/trace/world.h"

struct ts_config {
    uint64_t seed;
    bool pack;             /* violin: the domain's placement */
    double bandwidth_kbps; /* violin: of a move; 0: the policy's own figure */
    unsigned more_days;    /* violin: the trace is played so many times again */
    /* violin: called after each second, and may change the world and the trace; or NULL */
    void (*each_second)(void *arg, struct balancers *all);
    void *arg;
};

/* Plays the whole trace. */
typedef void ts_play(struct tw *w, const struct ts_config *c);

struct ts_system {
    const char *name, *what;
    ts_play *play;
};
extern const struct ts_system ts_systems[]; /* the last has no name */

void ts_static(struct tw *w, const struct ts_config *c);
void ts_orchestra(struct tw *w, const struct ts_config *c);
void ts_greedy(struct tw *w, const struct ts_config *c);
void ts_knows_past(struct tw *w, const struct ts_config *c);
void ts_knows_day(struct tw *w, const struct ts_config *c);
void ts_violin(struct tw *w, const struct ts_config *c);

/* For each_second: starts a guest anew on another host. */
void ts_violin_restart(struct balancers *all, unsigned guest, unsigned to);

#endif
