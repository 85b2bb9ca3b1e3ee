/* The state of power/, and what its files share. */
#ifndef PEER_POWER_INTERNAL_H
#define PEER_POWER_INTERNAL_H

#include "peer/power/leaving.h"
#include "peer/power/moved.h"
#include "peer/power/power.h"

/* On this host there are at most HV_GUESTS_MAX. Of those that are elsewhere the oldest is forgotten
 * when room is needed. */
#define MOVED_MOST (2 * HV_GUESTS_MAX)
/* The file for xendomains: a line with UUID and name for each guest. */
#define TOLD_MOST ((2 * MOVED_MOST + PROVISION_HERE) * (VI_UUID_TEXT + HV_NAME_MAX + 1) + 1)

/* A moved guest, and what is being done for it. */
struct power_guest {
    struct moved_guest m;
    bool busy;             /* an operation of the hypervisor is under way */
    vi_time again;         /* the next one may begin */
    vi_time missing;       /* since when it is not in the hypervisor's list; 0: it is */
    uint64_t made_of;      /* a hash of the guest's devices when it was last described */
    char why[POLICY_TEXT]; /* why it can't be started; "": nothing is wrong */
};

/* A guest that was asked to power off. */
struct power_asked {
    struct vi_id uuid;
    uint32_t domid;
    vi_time at;
};

struct power {
    struct power_guest guest[MOVED_MOST];
    unsigned places;      /* no later place of `guest` was ever used */
    vi_time next;         /* turn */
    char text[TOLD_MOST]; /* of the file for xendomains, while it is put together */
    uint64_t told;        /* a hash of what is in that file; 0: it was not written yet */
    bool leaving;         /* the host shuts down */
    bool cut;             /* the time for migrations is over */
    struct leaving_time time;
    vi_time ran; /* when a guest that must leave was last seen running */
    unsigned n_asked;
    struct power_asked asked[HV_GUESTS_MAX];
};

/* guests.c */
bool power_is_ours(const struct daemon *d, const struct vi_id *guest);
void power_keep(struct daemon *d, const struct power_guest *g);
void power_forget(struct daemon *d, struct power_guest *g);
struct power_guest *power_find(const struct daemon *d, const struct vi_id *guest);

/* Another host has a guest of the same name, so this one isn't started again. */
void power_guest_has_namesake(struct daemon *d, struct power_guest *g, const char *on);

/* start.c: starts the guests again that ran here before the host was rebooted. */
void power_start_turn(struct daemon *d, vi_time now);

/* leave.c */
void power_leave_turn(struct daemon *d, vi_time now);

/* told.c: writes the file from which xendomains learns which guests aren't its own. */
void power_tell(struct daemon *d);

#endif
