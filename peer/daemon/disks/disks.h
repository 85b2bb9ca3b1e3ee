/* The commands of `violin disk`, and how other hosts are asked for their copies of a disk. */
#ifndef PEER_DISKS_DISKS_H
#define PEER_DISKS_DISKS_H

#include "peer/daemon/disks/copy_wire.h"
#include "peer/daemon/guests/guests.h"

/* ---- methods of the control socket ---- */
/* rpc.c */
void disks_do_disk_list(struct daemon *d, struct rpc_call *call);
/* The field `pool` of `disk.list` and `status`, if this host has one. */
void disks_write_pool(const struct daemon *d, struct vi_writer *w);
/* copies.c */
void disks_do_disk_show(struct daemon *d, struct rpc_call *call);
/* orders.c */
void disks_do_disk_create(struct daemon *d, struct rpc_call *call);
void disks_do_disk_making(struct daemon *d, struct rpc_call *call);
void disks_do_disk_adopt(struct daemon *d, struct rpc_call *call);
void disks_do_disk_remove(struct daemon *d, struct rpc_call *call);
/* attach.c */
void disks_do_disk_attach(struct daemon *d, struct rpc_call *call);
void disks_do_disk_detach(struct daemon *d, struct rpc_call *call);
/* move.c */
void disks_do_disk_move(struct daemon *d, struct rpc_call *call);
void disks_do_disk_cancel(struct daemon *d, struct rpc_call *call);
/* revive.c */
void disks_do_disk_revive(struct daemon *d, struct rpc_call *call);
/* growth.c */
void disks_do_disk_grow(struct daemon *d, struct rpc_call *call);

/* growth.c, move.c and attach.c */
job_reporter disks_report_growth, disks_report_moves, disks_report_changes;

/* A disk can't grow while this is true. */
typedef bool disks_has_standby(struct daemon *d, const struct vi_id *disk);
void disks_growth_turn(struct daemon *d, vi_time now, disks_has_standby *has_standby);
/* Answers the commands that wait. */
void disks_growth_close(struct daemon *d);

void disks_attach_turn(struct daemon *d);
/* Answers the commands that wait. */
void disks_attach_close(struct daemon *d);

/* `disk remove` is deleting it, so no guest's record may get it. */
bool disks_is_being_removed(const struct daemon *d, const struct vi_id *disk);

/* Tells the agent which old copies it may remove for their room. */
void disks_spares_turn(struct daemon *d, vi_time now);

/* Answers another host that asks which copy of a disk is here (CALL_DISK_COPY). */
int disks_copy_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

int disks_rpc_open(struct daemon *d, char *why, size_t cap);

#endif
