/* Reads the seeds of this host's cloud guests for `violin doctor`. */
#ifndef PEER_WATCH_SEEDS_H
#define PEER_WATCH_SEEDS_H

#include "peer/client/cli/client.h"
#include "peer/common/doctor/doctor.h"

/* Fills in f->wrong_seeds, from the disks that the caller may read. */
void watch_read_seeds(struct doctor_facts *f, struct cli_client *c);

#endif
