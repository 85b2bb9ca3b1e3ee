/* What would let an owner's guest take over a host, or reach into another owner's LAN. */
#ifndef PEER_ENVS_TENANTS_H
#define PEER_ENVS_TENANTS_H

#include "peer/daemon/envs/lookup.h"

/* These numbers are sent. */
enum exposure {
    EXPOSES_QEMU = 1,  /* a QEMU serves it as root, so a bug in that opens the host */
    EXPOSES_LAN = 2,   /* it is on a bridge on which this host has an address */
    EXPOSES_SHARED = 4 /* an owner's declared bridge is also the one for all clusters' heads */
};

/* Both return a mask of those, for this host. */
unsigned envs_exposure(const struct daemon *d, const struct hv_description *g);
unsigned envs_exposure_of(const struct daemon *d, const struct found_guest *g);
/* The same for a node's interface in the environment, which may be NULL. */
unsigned envs_exposure_of_lan(const struct daemon *d, const struct env *e);
bool envs_has_root_qemu(const struct daemon *d, const struct hv_guest *g);

/* Returns 0 for an empty mask, and else VI_EAUTH with why. */
int envs_refuse_exposure(unsigned exposure, const char *guest, char *why, size_t cap);
/* The same for those of `kinds` that the guest has, if a grant covers it. */
int envs_check_exposure(const struct daemon *d, const struct hv_description *g, unsigned kinds,
                        char *why, size_t cap);

/* Returns whether that host may add nodes to the environment without the capability `operate`:
 * only if it has created it, nobody has redefined it, and no owner would be billed. */
bool envs_belongs_to_host(const struct env *e, const struct vi_id *host);
/* Returns 0 if this host may add nodes to e, which may be NULL, and else VI_EAUTH with why. */
int envs_may_add_nodes(const struct daemon *d, const struct env *e, char *why, size_t cap);

/* Tells the agent which guests have owners, so that it keeps them from this host. */
void envs_guard_turn(struct daemon *d, vi_time now);
/* Tells the agent at once, as after a grant has changed. */
void envs_guard_now(struct daemon *d);
/* Must be called before the agent is asked to make or restore a domain from this description. */
void envs_guard_newcomer(struct daemon *d, const struct hv_description *g);

#endif
