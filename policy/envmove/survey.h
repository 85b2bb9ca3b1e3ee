/* Answers what the environment moves' core asks about this host and others (struct envmove_hooks in
 * envmove.h). It computes the answers from what gossip, hypervisor and policy know. The daemon and
 * the simulator both use it.
 *
 * Units: memory in KiB, CPU in percent of one CPU. */
#ifndef POLICY_SURVEY_H
#define POLICY_SURVEY_H

#include "policy/envmove/envmove.h"
#include "policy/host/host.h"
#include "policy/place/domain.h"

/* ---- which hosts, which domains ---- */

struct survey_host { /* another living host of the domain */
    struct vi_id id;
    struct policy_load load;
    bool foreign; /* it may have guests of other domains */
};
/* Chooses up to `most` hosts worth looking at. First come those with guests of other domains,
 * because these count against limits. Then the others, sorted by the free part of their CPU or
 * memory, whichever is smaller. Those that only observe come last. Saturated hosts accept nobody
 * and are left out unless they have guests of other domains. Sorts `all`, and returns how many it
 * chose. */
unsigned survey_hosts(struct survey_host *all, unsigned n, struct vi_id *out, unsigned most);

struct survey_domain { /* another domain, from its latest summary */
    struct vi_id id;
    struct place_domain is;
};
/* Lists the domains that may have this much room. The best by place_rank_domain() come first. */
unsigned survey_domains(struct survey_domain *all, unsigned n, uint64_t kb, double pct,
                        struct vi_id *out, unsigned most);

/* A domain's load as other domains are told: the sum over its living hosts' summaries. */
struct survey_total {
    double capacity_pct, demand_pct;
    uint64_t total_kb, free_kb;
};
void survey_add(struct survey_total *t, const struct policy_load *l);

/* ---- this host ---- */

struct survey_guest {
    struct vi_id uuid, env, home; /* home: the id of the environment's home domain */
    uint64_t current_kb, target_kb;
    bool movable, running;
    bool by_order;      /* it would stand still for longer than the policy may let it */
    const char *edited; /* its name if an edit waits for its next start; otherwise NULL */
    bool on_lan;        /* its environment has machines that are no guests */
    uint32_t placed_s;  /* as in struct envmove_guest */
};
/* Implements envmove_hooks.look. If `env` isn't zero, only its guests are listed. The smallest
 * guests are listed, and the others counted. What guests of the domain `home` use is added up.
 * If both are zero, each environment is summed up instead.
 * leased_kb: what leases reserved when the policy last evaluated; promised_pct: what handovers
 * reserve. */
void survey_look(const struct policy *p, vi_time now, uint64_t leased_kb, double promised_pct,
                 const struct survey_guest *guests, unsigned n, const struct vi_id *env,
                 const struct vi_id *home, struct envmove_seen *out);

/* A guest comes from host `from`. Returns VI_EREFUSED if it is of another domain (`foreign`) and
 * has no lease. If it has one, its own room is already in what leases reserve, which this adds to
 * what is promised (*kb, *pct). So the guest needs that much less memory. It comes even if it
 * wants more CPU time than was leased, since its environment would be split otherwise. */
int survey_admit(const struct envmoves *moves, vi_time now, const struct vi_id *guest,
                 const struct vi_id *from, bool foreign, struct policy_needs *needs, uint64_t *kb,
                 double *pct, bool *leased);

#endif
