/* Network and disk traffic, as hypervisors count it and the policy judges it. */
#ifndef PEER_BASE_IO_H
#define PEER_BASE_IO_H

#include <stdint.h>

/* What can be saturated. An uplink's two directions don't take anything from each other. */
enum io_kind { IO_SENT, IO_RECEIVED, IO_DISK, IO_KINDS };

/* A host's counters. They are cumulative, and begin again when the agent does. */
struct io_host {
    uint64_t at_us; /* when they were read, by a clock of their own; 0: nothing is counted */
    uint64_t bytes[IO_KINDS];
    uint64_t busy_us[IO_KINDS]; /* how long the busiest device needs for its work at full speed */
    uint64_t uplink_bytes_s;    /* the speed of the fastest network card; 0: none tells it */
};

#endif
