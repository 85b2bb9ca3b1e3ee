/* What a guest's agent tells about its memory, beside how much of it is available. The guest may
 * lie about all of it. */
#ifndef PEER_BASE_PRESSURE_H
#define PEER_BASE_PRESSURE_H

#include <stdbool.h>
#include <stdint.h>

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
};

#endif
