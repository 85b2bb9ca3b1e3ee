/* The nbd server to which a guest's QEMU mirrors its disk (qemu_job.h). It queues each write for
 * the other host, except what an old copy there has already. */
#ifndef XEN_DISK_QEMU_SERVER_H
#define XEN_DISK_QEMU_SERVER_H

#include "xen/disks/copy/sender.h"

/* The job must write multiples of the one, and have at most the other under way; in bytes. */
#define QEMU_JOB_GRAIN  (64 << 10)
#define QEMU_JOB_BUFFER (1 << 20)

struct qemu_server;

/* Reads the old copy's hashes, unless `hashes` is -1, and then serves fd. Both stay the caller's.
 * NULL: out of memory. */
struct qemu_server *qemu_server_start(int fd, const struct disk_source *from, struct sender *sender,
                                      int hashes);
/* How many bytes QEMU has written. */
uint64_t qemu_server_taken(struct qemu_server *s);
/* Shuts fd down, and makes the sender fail. */
void qemu_server_end(struct qemu_server *s);

#endif
