/* A scenario played under one of the systems that are compared. */
#ifndef TESTS_SIM_POLICY_RUN_H
#define TESTS_SIM_POLICY_RUN_H

#include "tests/sim/balance/policy_world.h"

enum pw_system {
    PW_STATIC,         /* nothing ever moves */
    PW_REFERENCE,      /* a central view of everything, at once: policy_reference.c */
    PW_VIOLIN_20S,     /* whole peers (violin.h); a guest that moves stalls for PW_STALL */
    PW_VIOLIN,         /* … stalls as its memory, its dirty rate and the link make it */
    PW_PLANNER,        /* a central planner of whole jobs: policy_planner.c */
    PW_TURNS,          /* as PW_VIOLIN, and environments with a `run-time` take turns */
    PW_QUEUE_SHORTEST, /* this and the following are batch queues: policy_queue.c */
    PW_QUEUE_AREA,
    PW_QUEUE_PACKED,
    PW_QUEUE_GREEDY,
    PW_QUEUE_SUSPEND,
    PW_QUEUE_SUSPEND_TIERS,
    PW_QUEUE_REQUEUE,
    PW_QUEUE_REQUEUE_TIERS,
    PW_SYSTEMS
};
extern const char *const pw_system_names[PW_SYSTEMS];

#define PW_STALL       (20 * VI_SEC)
#define PW_QUEUE_HOSTS 32 /* at most, in a scenario that a batch queue plays */

struct pw_run {
    enum pw_system system;
    uint64_t seed;
    struct pw_world *w; /* as it was in the end */
    uint64_t hash;      /* of what the peers did: violin_hash(); 0 for the others */
};

struct pw_run *policy_run(const struct pw_scenario *s, enum pw_system system, uint64_t seed);
void policy_run_aloud(bool aloud); /* print what environment moves say as they go */
void policy_run_free(struct pw_run *r);

/* ---- what came of it ---- */

unsigned pw_moves(const struct pw_world *w); /* of guests */
double
pw_average_s(const struct pw_world *w); /* mean execution time of those environments that ended */
double pw_overall_s(const struct pw_world *w); /* from the first start to the last end */

/* ---- systems ---- */

void policy_reference_play(struct pw_world *w);
void policy_planner_play(struct pw_world *w);
void policy_queue_play(struct pw_world *w, enum pw_system system);

#endif
