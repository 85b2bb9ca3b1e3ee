/* What a guest's agent tells about its memory, beside how much of it is available. The guest may
 * lie about all of it. */
#ifndef PEER_BASE_PRESSURE_H
#define PEER_BASE_PRESSURE_H

#include <stdbool.h>
#include <stdint.h>

/* What an agent holds back while memory arrives. The numbers are in its reports. */
enum hold_scope {
    HOLD_NOTHING = 1,
    HOLD_CGROUPS, /* those that grow */
    HOLD_GUEST,
};

struct pressure {
    bool known;       /* false: the guest has only the shell script, or Xen's guest tools */
    uint64_t free_kb; /* beyond what its kernel keeps free */
    uint64_t cache_kb, active_kb; /* its page cache, and the part that was used more than once */
    uint64_t rise_kb;             /* what its programs have taken within the last second */
    uint64_t limit_kb;            /* the total that the host has told it to expect at most */

    /* Since it booted. */
    uint64_t read_kb;    /* from its disks */
    uint64_t refault_kb; /* page cache that was evicted, and had to be read again */
    uint64_t swap_in_kb;
    uint64_t stall_ms; /* in which some task waited for memory */
    uint64_t kills;    /* by the OOM killer */

    /* These counters may begin anew with the agent. */
    uint64_t hold_scope;     /* enum hold_scope */
    uint64_t holds, held_ms; /* how often it has held programs back, and for how long */
    /* Refaults and swap-ins of cgroups at their own limit. A larger guest wouldn't lessen them, so
     * refault_kb and swap_in_kb leave them out. */
    uint64_t capped_kb;
    uint64_t io_stall_ms; /* in which some task waited for a disk */
};

#endif
