/* A domain of policy cores with a hostile environment among honest ones: hosts that share CPU by
 * weight and memory by balloon, summaries and statements that come late, moves that take their
 * time, and guests that do and say what they like. Hostile guests know the rules: they swing with
 * any period, claim hunger, report nonsense, leave their balloons alone. */
#ifndef TESTS_SIM_HOSTILE_WORLD_H
#define TESTS_SIM_HOSTILE_WORLD_H

#include "tests/sim/engine/tools.h"
#include "tests/sim/host/balancer.h"

#define HW_HOSTS  16
#define HW_GUESTS 48
#define HW_ENVS   3
#define HW_MOVES  4096
#define HW_MIB    UINT64_C(1024)

enum hw_way {            /* of a hostile guest, in memory and CPU alike */
              HW_HUNGRY, /* claims to use all that it has */
              HW_SWINGS, /* between all and nothing, with a period of its own */
              HW_ABSURD, /* numbers that can't be */
              HW_RANDOM,
              HW_STALE,  /* the same report for ever, after a hungry one */
              HW_SWAPS,  /* claims to swap */
              HW_HUNTED, /* hungry for some minutes after each move, else quiet */
              HW_WAYS
};

struct hw_guest {
    bool hostile;
    unsigned env, host;
    struct policy_guest *in; /* as the hypervisor has it */
    enum hw_way memory, cpu;
    bool obeys; /* its balloon does */
    vi_time period, phase;
    double demand_pct, got_pct; /* wanted; given in the last step */
    uint64_t used_kb, base_kb;  /* really; without its short peaks */
    uint64_t peak_kb;           /* of the last nine minutes at least */
    vi_time peak_at, next_peak, base_until;
    vi_time moved_at;
    uint64_t epoch;
    double fair_s, got_s; /* CPU seconds of the current span: what is its due, and what it got */
};

struct hw_host {
    double delay_s; /* of what others state */
    vi_time next;
};

struct hw {
    struct balancers all; /* first, so that its hooks find the world */
    struct vi_rng rng;
    vi_time begun;
    uint64_t total_kb, dom0_kb;
    unsigned cpus;
    struct policy_env env[HW_ENVS]; /* 0: the hostile one */
    struct hw_host host[HW_HOSTS];
    struct hw_guest guest[HW_GUESTS];
    struct hw_move {
        unsigned env;
        vi_time at;
        bool heard; /* who got the guest was told what others had seen */
    } move[HW_MOVES];
    unsigned n_moves, most_in_hour;
    bool trace;
    char failure[FAILURE_TEXT];
};

/* A domain drawn from the seed. */
struct hw *hw_new(uint64_t seed);
void hw_free(struct hw *w);
/* One second. What must never be is looked for all the while; see w->failure. */
void hw_second(struct hw *w);

#endif
