/* Compares protected guests' disks with their standby copies: on `violin disk verify`, and slowly
 * in the background. The agent does that piece by piece (xen/disks/README.md). */
#ifndef PEER_VERIFY_VERIFY_H
#define PEER_VERIFY_VERIFY_H

#include "peer/daemon/disks/copy_wire.h"
#include "peer/daemon/host/host.h"

/* Methods of the control socket. */
void verify_do_begin(struct daemon *d, struct rpc_call *call);
void verify_do_show(struct daemon *d, struct rpc_call *call);
void verify_do_cancel(struct daemon *d, struct rpc_call *call);
void verify_do_accept(struct daemon *d, struct rpc_call *call);
/* Is the disk known to differ from its standby copy? */
bool verify_differs(const struct daemon *d, const struct vi_id *disk);
bool verify_guest_differs(const struct daemon *d, const struct vi_id *guest);
/* Have former copies of one of its disks differed, and has nobody accepted that? */
bool verify_guest_is_doubtful(const struct daemon *d, const struct vi_id *guest);
/* At the primary copy: fills in `disputed`. */
void verify_name_disputed(const struct daemon *d, const struct vi_id *disk, struct diskcopy *out);
/* At a former standby: does that answer name this host's copy? It may be the only right one then,
 * and this begins to set it aside. */
bool verify_keep_if_disputed(struct daemon *d, const struct vi_id *disk,
                             const struct diskcopy *primary);
/* Adds what is known of the disk to an open map. */
void verify_write_disk(const struct daemon *d, struct vi_writer *w, const struct vi_id *disk);

/* The periodic pass is no job, so that an operator's command never meets it. */
job_reporter verify_report_jobs;

int verify_open(struct daemon *d, char *why, size_t cap);
void verify_turn(struct daemon *d, vi_time now);
vi_time verify_deadline(const struct daemon *d);
/* Only after the event loop's last iteration. */
void verify_free(struct daemon *d);

#endif
