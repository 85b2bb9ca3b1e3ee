/* Divides a host's CPU among guests, and finds the weights with which Xen does the same.
 *
 * Xen gives each vCPU its domain's whole weight, so a guest's claim is its weight times its busy
 * vCPUs. Unmanaged guests get what their claims give them among all guests. The environments divide
 * the rest by their shares, and the guests of each one by their claims again. */
#ifndef POLICY_HOST_SHARES_H
#define POLICY_HOST_SHARES_H

#include "policy/host/host.h"

#define SHARES_USUAL_WEIGHT 256.0

struct share_env {
    struct policy_env is;
    unsigned first, n; /* its guests */
    double factor;     /* result: by which its guests' own weights must be multiplied */
};

struct shares {
    unsigned n, managed; /* guests: first those of the environments, then the unmanaged ones */
    double want[POLICY_GUESTS], weight[POLICY_GUESTS], vcpus[POLICY_GUESTS];
    double claim[POLICY_GUESTS], got[POLICY_GUESTS]; /* results */
    /* result: what a busy vCPU gets for each unit of its weight; 0: CPU isn't short */
    double rate;
    unsigned n_envs;
    struct share_env env[POLICY_GUESTS];
};

/* The vCPUs that a load keeps busy, at least one. */
double shares_busy_vcpus(double runnable_pct);
void shares_divide(struct shares *s, double capacity);

#endif
