/* The one status of a guest on this host. It joins the hypervisor's list, the guest's record, its
 * migration and its protection. Pure. */
#ifndef PEER_KEEPER_STATUS_H
#define PEER_KEEPER_STATUS_H

#include "peer/base/clock.h"
#include "xen/hypervisor.h"

/* The numbers of both enums are sent to other hosts. deploy/reference/api.md has their meanings. */
enum guest_state {
    STATUS_UNKNOWN,
    STATUS_ABSENT,
    STATUS_OFF,
    STATUS_STARTING,
    STATUS_RUNNING,
    STATUS_PAUSED,
    STATUS_REBOOTING,
    STATUS_STOPPING,
    STATUS_MIGRATING,
    STATUS_ARRIVING,
    STATUS_REMOVING,
    GUEST_STATES
};

enum guest_reason {
    REASON_NONE,
    REASON_NO_HYPERVISOR,
    REASON_STANDBY,
    REASON_ELSEWHERE,
    REASON_JUST_ENDED,
    REASON_CRASHED,
    REASON_FAILOVER,
    REASON_ASKING_HOSTS,
    REASON_HOST_SILENT,
    REASON_DISK_IN_USE,
    REASON_NO_NETWORK,
    REASON_NO_QUORUM,
    REASON_HOST_SHUTDOWN,
    REASON_DUPLICATE,
    REASON_PAUSED,
    REASON_UNDECIDED,
    REASON_FAILED,
    REASON_LEFT_TO_XL,
    REASON_START_ORDER,
    REASON_RECOVERED,
    REASON_SAVED,
    GUEST_REASONS
};

/* What a host knows of a guest beside its record. */
struct guest_view {
    vi_time now, age; /* age: since the hypervisor's list was asked for */
    bool unreachable; /* the hypervisor */
    bool known;       /* the list shows all that this host has done to its guests */

    /* Its domain in that list. incoming: a migration has brought it, and it hasn't run yet. */
    bool here, running, paused, suspended, incoming;
    uint32_t domid;
    bool stops; /* it was asked to */
    bool reboots;
    bool duplicate;     /* another host has the original */
    bool awaits_memory; /* its domain is built when other guests have given that up */

    bool migrating; /* from or to this host */
    bool arrives, undecided;

    bool standby, failover; /* this host stands by for it, or is taking it over */
    bool fenced;            /* this host has no tenure for it */
    bool may_be_taken;      /* by a standby, as far as its witnesses have confirmed */
};

struct guest_status {
    enum guest_state state;
    enum guest_reason reason;
    struct guest_view view;
    const struct kept_guest *kept; /* NULL: this host doesn't keep it */
    bool start_pending;            /* the keeper is to start it, and hasn't seen it run yet */
};

struct keeper;
struct guest_status guest_status(const struct keeper *k, const struct vi_id *guest);

/* Is it migrating or arriving? */
bool guest_is_in_transit(const struct guest_status *s);
/* Is its domain to go, because it stops, reboots or is removed? Then it doesn't migrate. */
bool guest_is_ending(const struct guest_status *s);
/* Is it certain that it has no domain, and gets none without a command? */
bool guest_stays_off(const struct guest_status *s);

/* Both take any number. */
const char *guest_state_name(unsigned state);
const char *guest_reason_name(unsigned reason);

/* The field `state` has other words in each of these methods. */
enum guest_wording { AS_GUEST_SHOW, AS_GUESTS, AS_LOCATE };
const char *guest_state_as(const struct guest_status *s, enum guest_wording method);

#endif
