/* The work of the self-test's guest, and what the guest and the command tell each other. The
 * command contains the guest's program, so both are always of one build, and share plain structs.
 */
#ifndef PEER_COMMANDS_SELFTEST_WORKLOAD_H
#define PEER_COMMANDS_SELFTEST_WORKLOAD_H

#include "peer/client/commands/selftest/pattern.h"

/* Nobody else is in their Ethernet. */
#define WORKLOAD_COMMAND_ADDRESS "192.0.2.1"
#define WORKLOAD_GUEST_ADDRESS   "192.0.2.2"
#define WORKLOAD_PORT            7412

/* Files in the ramdisk. Modules are numbered from 0, in the order in which they are loaded. */
#define WORKLOAD_PLAN     "plan"
#define WORKLOAD_MODULE   "module-%u"
#define WORKLOAD_POWEROFF "sbin/poweroff"

struct workload_plan {
    struct pattern memory, disk; /* each of whole MiB */
};

/* The guest sends one after each turn. Each byte that it receives asks for a whole check. */
struct workload_report {
    uint64_t page_writes, block_writes;
    uint64_t wrong_pages, wrong_blocks, disk_errors;
    uint64_t checks;
};

struct workload {
    struct workload_plan plan;
    struct workload_report report;
    struct pattern_unit *memory;
    int disk;
    uint64_t turns;
};

/* Fills the memory and the disk. */
void workload_begin(struct workload *w);
/* Rewrites some pages, and now and then a block. Each is checked before it is overwritten. */
void workload_turn(struct workload *w);
/* Checks all pages and blocks. A wrong one is repaired, so that it counts once. */
void workload_check(struct workload *w);
/* Works and reports until the connection ends. */
void workload_serve(struct workload *w, int connection);

#endif
