/* Environment moves between domains of simulated hosts. Their clocks are 0.9 to 1.1 as fast as
 * time, the network delays and loses, and representatives are replaced some seconds after they
 * died, or without. What must never be is looked for after every step. */
#ifndef TESTS_SIM_ENVMOVE_WORLD_H
#define TESTS_SIM_ENVMOVE_WORLD_H

#include "policy/envmove/internal.h"
#include "tests/sim/host/host.h"

#define EW_DOMAINS 4
#define EW_HOSTS   130
#define EW_GUESTS  70
#define EW_ENVS    8
#define EW_MOVES   64

struct ew_guest { /* wherever it is */
    unsigned env;
    uint64_t kb;
    double pct;
    bool pinned;
    bool may_be_gone; /* a host died with what may have been its only copy */
};

struct ew_env {
    struct vi_id id;
    unsigned home;
    bool allowed[EW_DOMAINS];
};

struct ew_host { /* beside its struct simhost */
    unsigned domain;
    uint64_t capacity_kb;
    double capacity_pct;
    bool represents;
};

struct ew_move { /* one that went: a host has GO on its disk */
    struct vi_id id;
    unsigned host;
    unsigned reboots; /* of that host */
};

enum ew_fault {
    EW_NONE,
    EW_CRASH,
    EW_REBOOT,
    EW_CRASH_OTHER_REP,
    EW_CUT,
    EW_CUT_LONG,
    EW_DISK,
    EW_SECOND_REP,
    EW_FAULTS
};
extern const char *const ew_fault_names[EW_FAULTS];

struct ew {
    struct site site;
    uint64_t seed;
    struct vi_rng rng;
    unsigned n_domains, n_hosts, n_guests, n_envs;
    struct ew_host host[EW_HOSTS];
    struct ew_guest guest[EW_GUESTS];
    struct ew_env env[EW_ENVS];
    bool forbidden;              /* the environments may not be in the domain that asks */
    unsigned limits[EW_DOMAINS]; /* guests that a domain takes in of each other one */
    unsigned rep[EW_DOMAINS];
    vi_time representative_changes[EW_DOMAINS];
    vi_time cut_until[EW_DOMAINS]; /* from all others */
    bool trace;
    bool tight;        /* small guests have to make room */
    bool roomy;        /* there is room for everything: a move that nothing disturbs succeeds */
    double taken_pct;  /* of each host of domain 0, by other load */
    unsigned unwanted; /* this guest is refused abroad; 0: none */
    unsigned n_moves;
    struct ew_move move[EW_MOVES];
    unsigned shifts, moved, splits, refused, taken_over; /* what happened at all */
};
extern struct ew *ew;

#define ew_bad(...) fail_once(ew->site.failure, __VA_ARGS__)

/* The caller closes ew->site. large: 0 for a random world; else two domains of so many hosts each,
 * with one environment of a head and ENVMOVE_GUESTS guests. */
void ew_begin(uint64_t seed, unsigned large);
struct simhost *ew_host(unsigned n);
/* An operator at the representative of the environment's guests; 0 or an error. */
int ew_order(unsigned env, unsigned domain);
unsigned ew_running(unsigned guest, int *where);
unsigned ew_guest_of(const struct vi_id *uuid);
/* An operator decides the undecided handovers. Returns how many. */
unsigned ew_decide(void);
/* The hosts of domain 0 say that they are short, and 5 s pass. */
void ew_say_short(void);

/* large.c: plays its cases, and tallies them */
void ew_play_large(void);

#endif
