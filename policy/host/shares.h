/* Divides a host's CPU among guests, and finds the weights with which Xen does the same.
 *
 * Xen gives each vCPU its domain's whole weight, so a guest's claim is its weight times its busy
 * vCPUs. Unmanaged guests get what their claims give them among all guests. The environments divide
 * the rest by their shares, and the guests of each one by their claims again.
 *
 * Visitors get only what all those leave, or what is promised to their domains if that is more.
 * Their shares count only among the environments of one domain. */
#ifndef POLICY_HOST_SHARES_H
#define POLICY_HOST_SHARES_H

#include "policy/host/host.h"

#define SHARES_USUAL_WEIGHT 256.0

struct share_env {
    struct policy_env is;
    bool visits;       /* its guests are visitors */
    unsigned first, n; /* its guests */
    double factor;     /* result: by which its guests' own weights must be multiplied */
};

struct shares {
    /* The guests are listed in this order: visitors, those of own environments, unmanaged ones.
     * `managed` counts the first two kinds. */
    unsigned visitors, managed, n;
    double want[POLICY_GUESTS], weight[POLICY_GUESTS], vcpus[POLICY_GUESTS];
    double foreign_part;                             /* as in struct policy_config */
    double claim[POLICY_GUESTS], got[POLICY_GUESTS]; /* results */
    double promised[POLICY_GUESTS];                  /* result: what a visitor keeps in any case */
    /* result: what an own guest's busy vCPU gets for each unit of weight; 0: none is short */
    double rate;
    double contended_rate; /* result, if there are visitors: the same while they fill the host */
    unsigned visiting, n_envs; /* the visitors' environments come first, too */
    struct share_env env[POLICY_GUESTS];
};

/* The vCPUs that a load keeps busy, at least one. */
double shares_busy_vcpus(double runnable_pct);
void shares_divide(struct shares *s, double capacity);

#endif
