/* Keeps the guests of other domains' environments within the limits of `violin federate`, for as
 * long as they are here. policy/envmove/quota.h has the method. */
#ifndef PEER_ENVMOVE_QUOTA_H
#define PEER_ENVMOVE_QUOTA_H

#include "peer/daemon/core/daemon.h"
#include "xen/hypervisor.h"

struct env;
struct env_ordered;
struct place_limits;
struct quotas;
struct quotas *quotas_new(void);
void quotas_turn(struct daemon *d, vi_time now);
/* CALL_QUOTA. */
int quotas_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

/* The memory that the policy may give the guest now. */
uint64_t quotas_max_kb(struct daemon *d, const struct hv_guest *g);
/* Adds what guests of that home domain may still get here, and those that are about to start. */
void quotas_add_granted(struct daemon *d, const struct vi_id *home, struct place_limits *sum);
/* May its home start this visitor? Returns 0, an error with why, or CALL_LATER while the other
 * hosts are asked. After 0, it counts against the limits. */
int quotas_may_start(struct daemon *d, const struct vi_id *guest, char *why, size_t cap);
/* The same for a new guest of e. Its vCPUs count as busy. After 0, the caller adds it to the
 * environment's `ordered`. */
int quotas_may_make(struct daemon *d, const struct vi_id *guest, const struct env *e,
                    const struct env_ordered *size, char *why, size_t cap);
/* At the representative: may all these nodes of e be made or started, on hosts that have `free_kb`?
 * Returns 0, VI_EREFUSED with why, or CALL_LATER. After 0, no other order gets their place for a
 * few seconds, in which each node must ask for itself. `order` is the same for each repetition. */
int quotas_reserve(struct daemon *d, const struct vi_id *order, const struct env *e,
                   const struct env_ordered *all, uint64_t free_kb, char *why, size_t cap);
/* If the guest's cap is due to its domain's limit, returns that in percent of a CPU; else 0. */
uint32_t quotas_capping_pct(struct daemon *d, const struct hv_guest *g);
/* A guest leaves with the cap that it came with. */
void quotas_describe(const struct daemon *d, const struct vi_id *guest, struct hv_description *out);
/* Do disks of so many sectors fit beside those of the domain's other guests on this host? */
bool quotas_disks_fit(struct daemon *d, const char *domain, const struct vi_id *guest,
                      uint64_t sectors, char *why, size_t cap);

#endif
