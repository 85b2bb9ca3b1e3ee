/* The operator's snapshots of guests and environments. README.md says how they are taken. */
#ifndef PEER_SNAPSHOTS_SNAPSHOTS_H
#define PEER_SNAPSHOTS_SNAPSHOTS_H

#include "peer/daemon/remote/remote.h"

/* part.c */
int snapshots_open(struct daemon *d, const struct rpc_entry *methods);
job_reporter snapshots_report_jobs;
void snapshots_turn(struct daemon *d, vi_time now);
void snapshots_close(struct daemon *d);
rpc_method snapshots_do_tally, snapshots_do_part, snapshots_do_step;

/* orders.c: with the parameter `guest`, and with `env` */
rpc_method snapshots_do_guest_list, snapshots_do_guest_take, snapshots_do_guest_remove,
    snapshots_do_guest_roll_back;
rpc_method snapshots_do_env_list, snapshots_do_env_take, snapshots_do_env_remove,
    snapshots_do_env_roll_back;

#endif
