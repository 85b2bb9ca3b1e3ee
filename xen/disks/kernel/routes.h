/* The tables of a guest's device while it is copied or holds. Reads, writes and flushes each take a
 * route of their own: to this host's disk, or to an inner device that mirrors it. README.md says
 * why. disk_below(), disk_holds(), disk_settle() and disk_close() of disk.h are here, too. */
#ifndef XEN_DISK_ROUTES_H
#define XEN_DISK_ROUTES_H

#include "xen/disks/internal.h"

/* The inner devices. A copy has the first one, for its writes, and a hold has the others. Each
 * comes before those that lie on it. */
enum route {
    ROUTE_COPY,
    ROUTE_GATE,        /* on ROUTE_COPY, if the disk has discards: see gate.h */
    ROUTE_TAP,         /* the first leg of ROUTE_WRITES: this host's disk, or a successor's copy */
    ROUTE_NOWHERE,     /* takes flushes, and does nothing */
    ROUTE_OWN_FLUSHES, /* the first leg of ROUTE_FLUSHES: mirrors this host's disk to nowhere */
    ROUTE_FLUSHES,
    ROUTE_WRITES,
    ROUTE_READS,
    ROUTES
};

/* A guest's device. */
struct routes {
    const char *name;
    const char *below;
    uint64_t sectors;
};

struct route_name {
    char name[DISK_NAME + 16]; /* dm.c refuses one that is too long; those of disks fit */
};

/* The name of an inner device. */
struct route_name route_name(const char *name, enum route route);

struct route_state {
    bool mirrors; /* otherwise it leads to this host's disk alone */
    bool suspended;
    bool marked; /* see route_mark_failed() */
    struct disk_mirror_status legs;
    bool own_failed; /* this host's disk has failed on this route, now or earlier */
};

/* Both give the guest's device its new table, with the nbd device at `other` as the second leg.
 * They end a suspension. After an error, call disk_settle() unless the device holds. */
int routes_copy(const struct routes *r, const char *other, char *why, size_t cap);
int routes_hold(const struct routes *r, const char *other, char *why, size_t cap);
/* For a device at rest: its writes fail from now on, and those that were under way are done. */
int routes_seal(const struct routes *r, char *why, size_t cap);

/* For a device that holds: its writes pass a copy's mirror on their way to this host's disk. Call
 * routes_untap() after an error, too. */
int routes_tap(const struct routes *r, const char *other, char *why, size_t cap);
int routes_untap(const struct routes *r, char *why, size_t cap);
/* Makes `other` the second leg of a hold whose writes and flushes are stopped. They go on. */
int routes_switch(const struct routes *r, const char *other, char *why, size_t cap);

/* Gives a copy a new mirror. What the former one has held back gets an error. */
int routes_renew_copy(const struct routes *r, const char *other, char *why, size_t cap);

/* VI_ENOTFOUND: the device has no such route. */
int route_state(const char *name, enum route route, struct route_state *s, char *why, size_t cap);
/* Makes the route lead to this host's disk alone. What its mirror has held back gets an error with
 * `fail`, and is tried again otherwise. */
int route_bypass(const struct routes *r, enum route route, bool fail, char *why, size_t cap);
/* Notes for disk_holds() and disk_settle() that this host's disk has failed on the route. */
int route_mark_failed(const char *name, enum route route, char *why, size_t cap);
/* What takes the route waits from now on, and what its mirror has held back is tried again, both
 * at disk_settle(). */
int route_stop(const char *name, enum route route, char *why, size_t cap);
/* For a hold whose standby is gone: writes are stopped, and reads go to this host's disk alone
 * unless they are stopped. In a mirror, one bad sector would make all of them fail. */
int routes_lose_standby(const char *name, uint64_t sectors, char *why, size_t cap);
/* The same for a hold that an earlier agent has left, perhaps with a successor's copy. */
int routes_inherit_hold(const char *name, uint64_t sectors, char *why, size_t cap);
/* Removes an inner device that the guest's device doesn't use any more, if there is one. */
int route_remove(const char *name, enum route route, char *why, size_t cap);

#endif
