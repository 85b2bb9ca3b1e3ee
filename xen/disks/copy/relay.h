/* Passes a guest's writes on to the other host while its disk is copied, and keeps the copier from
 * overwriting them there with what it has read before.
 *
 * The relay is the server of the mirror's nbd leg. It answers a write as soon as that is queued,
 * and also when the other host is lost. So that leg never fails while this process lives.
 *
 * At first a write that finds the queue full is *deferred*: its region is only noted, for the
 * copier to send later. So the guest doesn't wait for the line until the copier asks for that. */
#ifndef XEN_DISK_RELAY_H
#define XEN_DISK_RELAY_H

#include "xen/disks/copy/sender.h"

struct relay_config {
    int fd; /* the kernel's requests come over it; it stays the caller's */
    struct sender *sender;
    uint64_t sectors;
    uint64_t window; /* sectors; the relay needs one bit for each */
    /* Returns 0 when every write that has reached the relay is on this host's disk, too. */
    int (*barrier)(void *arg, char *why, size_t cap);
    void *arg;
};

struct relay;

/* NULL: out of memory. */
struct relay *relay_start(const struct relay_config *cfg);
/* Shuts fd down. The sender must have failed, or have room. r may be NULL. */
void relay_free(struct relay *r);

/* The copier calls this before it reads these sectors, which are no more than a window. */
int relay_before_read(struct relay *r, uint64_t first, uint64_t sectors, char *why, size_t cap);
/* Sends what the copier has read since, without the sectors that the guest has written. data may be
 * NULL for zeros. */
int relay_send_read(struct relay *r, uint64_t first, uint64_t sectors, const uint8_t *data);
/* How many regions have deferred writes. */
uint64_t relay_deferred(struct relay *r);
/* Names each of them to the copier, and returns when their writes can be read on this host's disk.
 * With `last`, all further writes are sent, and wait for room. Only then can the other host's copy
 * become whole. */
int relay_take_deferred(struct relay *r, bool last, void (*each)(void *arg, uint64_t region),
                        void *arg, char *why, size_t cap);
/* Has any write asked for FUA? Xen's back end never does. */
bool relay_saw_fua(struct relay *r);

#endif
