/* The mirror of a standby copy that is whole. The kernel sends each write and flush over the stream
 * itself, and lets it wait unless both hosts have done it. That needs no process. */
#ifndef XEN_DISK_HOLD_H
#define XEN_DISK_HOLD_H

#include "xen/disks/kernel/routes.h"

struct hold;

/* The guest's device is suspended, both copies are equal, and nobody else uses the stream fd. On
 * success the device holds and works again. What `r` points to must last as long as the hold.
 * file: see struct disk_source. known: the standby's answer to DISK_FLAG_HELLO. */
int hold_begin(struct hold **out, const struct routes *r, const char *file, int fd, uint32_t known,
               char *why, size_t cap);
/* The same for the successor of a hold that has ended. The device's writes are stopped, and the
 * successor has all that were done. They stay stopped if this host's disk has failed. */
int hold_succeed(struct hold **out, const struct routes *r, const char *file, int fd,
                 uint32_t known, char *why, size_t cap);
/* Returns 0, or VI_EIO if the standby is lost. A failure of this host's disk is no error here:
 * disk_holds() tells of it. */
int hold_check(struct hold *h, char *why, size_t cap);
bool hold_met_failure(const struct hold *h); /* of this host's disk */
/* Returns 0 when the standby has synced every write that it has answered. */
int hold_flush(struct hold *h, char *why, size_t cap);
/* See disk_copy_ask(). */
bool hold_ask(struct hold *h, const struct keep_question *q);
/* See disk_copy_pass(). */
bool hold_pass(struct hold *h, bool writes, uint8_t *data, size_t len, uint64_t at);
/* Cuts the stream and frees h. The device goes on holding until disk_settle(). */
void hold_end(struct hold *h);

/* For a hold that an earlier agent has left. A mirror can't be suspended while one below it holds a
 * request back, so this ends those below. It does nothing to a device that doesn't hold. */
void hold_unblock(const char *name, uint64_t sectors);

#endif
