/* The state of power/, and what its files share. */
#ifndef PEER_POWER_INTERNAL_H
#define PEER_POWER_INTERNAL_H

#include "peer/daemon/power/leaving.h"
#include "peer/daemon/power/power.h"

/* A guest that was ordered saved, or asked to power off. */
struct power_asked {
    struct vi_id uuid;
    uint32_t domid;
    vi_time at; /* of the latest request to power off; 0: none was made */
};

struct power {
    bool (*may_leave)(struct daemon *d);
    vi_time next; /* turn */
    bool leaving; /* the host shuts down */
    bool cut;     /* the time for migrations is over */
    struct leaving_time time;
    vi_time ran;      /* when a guest that must leave was last seen running */
    vi_time migrated; /* when a migration was last seen, or else when the shutdown began */
    unsigned n_asked;
    struct power_asked asked[HV_GUESTS_MAX];
};

#endif
