/* Answers what-if questions: what if a guest had another size, if a host were missing, or if an
 * environment left? It says which migrations the policy would make, in which order, and which
 * guests would find no place. Pure; nothing is changed.
 *
 * It chooses hosts with the matcher's functions for a drain (policy/place/), and has no effects.
 * The caller hands in the present state of the hosts.
 *
 * It is a forecast. For a real migration three random hosts are asked, but here all are
 * considered. */
#ifndef POLICY_PLAN_H
#define POLICY_PLAN_H

#include "policy/envmove/envmove.h"
#include "policy/host/host.h"

#define PLAN_HOSTS  64   /* further ones are ignored */
#define PLAN_GUESTS 2048 /* on all hosts together */
#define PLAN_MOVES  256
#define PLAN_NOBODY UINT32_MAX

struct policy;

struct plan_guest {
    struct vi_id uuid, env;
    /* the memory that it should have; for a changed guest: as the question says */
    uint64_t kb;
    uint64_t size_kb; /* the memory that it has */
    /* Size of its disks that would migrate with it. 0: none, or not known. */
    uint64_t disk_kb;
    double pct;     /* the CPU that it wants; for a changed guest: as the question says */
    double was_pct; /* the CPU that it wants now */
    bool movable, running;
    bool by_order; /* its pause is too long for the policy, though not for a drain */
    bool changed;  /* the question gives it another size */
    bool leaves;   /* the question is what happens if its environment moves to another domain */
    unsigned host; /* in: where it is; out: where it would be; PLAN_HOSTS: in the other domain */
    bool stuck;    /* out: it should migrate, but finds no place */
    char why[120]; /* in: why it can't migrate; out: why it is stuck, or why it migrates */
    /* Its `vcpus`, `disk_kb`, `is_visitor`, `standby` and `receiver`. The planner adds the rest. */
    struct place_guest asks;
    uint64_t extra_kb;   /* as in struct policy_guest */
    uint64_t charged_kb; /* used by the planner: memory that its host counts for it */
};

struct plan_host {
    struct place_host is;
    bool known;   /* the host has answered; otherwise it accepts no guests and keeps its own */
    bool without; /* the question is what happens without this host */
    unsigned departures_most; /* see policy_departures_most(); 0: not known */
    double pct_after;         /* CPU that its guests want */
    int64_t free_after_kb;    /* < 0: the host is short */
    uint64_t disk_after_kb;   /* used by the planner */
    unsigned guests_after;
};

struct plan_move {
    unsigned guest, from, to;
    double cost_s;  /* in CPU seconds, as in move.c */
    double carry_s; /* how long its transfer is expected to take */
    struct policy_pace pace;
    /* it would make room for a stuck guest; the policy doesn't do this by itself */
    bool makes_room;
    bool crowds; /* the destination has no free CPUs for the guest */
};

struct policy_plan {
    struct vi_id self; /* the host whose policy computes this */
    unsigned n_hosts, n_guests, n_moves;
    struct plan_host host[PLAN_HOSTS];
    struct plan_guest guest[PLAN_GUESTS];
    struct plan_move move[PLAN_MOVES]; /* in the order in which they would be made */
    bool cut;                          /* there would be more migrations than fit here */
    /* In: the rules of all environments, which belong to the caller. NULL: those of p's last
     * snapshot. */
    const struct policy_rules *rules;
    /* In: as in struct policy_config, for a guest of any host. May be NULL. */
    unsigned (*exclusions)(struct policy_plan *plan, unsigned guest,
                           const struct place_exclusion **out);
    struct place_host after[PLAN_HOSTS];    /* used by the planner */
    struct policy_place place[PLAN_GUESTS]; /* used by the planner: the places that rules look at */
    /* About guests that leave for another domain. */
    unsigned leaving, pinned;
    uint64_t leaving_kb;
    double leaving_pct;
};

/* Computes the plan. `p` provides the settings (bandwidth, arrivals at the same time). The caller
 * fills in the hosts' free room and the guests' sizes as they are now, but kb and pct of a
 * `changed` guest as they would be. */
void policy_plan(const struct policy *p, struct policy_plan *plan);

#endif
