/* The source's end of a copy's stream: an nbd client with a queue and a thread of its own.
 *
 * Requests arrive in the order in which they were queued. Nobody waits for the line until the queue
 * is full. The first error is final, and every later call returns VI_EIO. Any thread may call these
 * functions between sender_start() and sender_free(). */
#ifndef XEN_DISK_SENDER_H
#define XEN_DISK_SENDER_H

#include "xen/disks/hash.h"

/* Each has its own room in the queue, so that none starves another. A guest's writes take
 * SENDER_EARLY while the handover is far, and then SENDER_GUEST, which has less room. */
enum sender_lane { SENDER_GUEST, SENDER_EARLY, SENDER_COPIER, SENDER_LANES };

struct sender;

/* fd stays the caller's, and is never shut down here. patience_s: how long the other host may leave
 * a request without an answer. NULL: out of memory. */
struct sender *sender_start(int fd, unsigned patience_s);
/* What has no answer yet is lost. After sender_drain() somebody else may go on with the stream. s
 * may be NULL. */
void sender_free(struct sender *s);

/* Asks the other host what it knows. keyed: see
 * DISK_FLAG_KEYED. */
int sender_greet(struct sender *s, bool keyed);
/* The same with DISK_FLAG_HISTORY. */
int sender_offer_history(struct sender *s);
uint32_t sender_known(struct sender *s);
bool sender_knows(struct sender *s, uint32_t what);

/* Asks a question by a flush with these flags, and waits for the answer. *answer must last as long
 * as the sender. */
int sender_question(struct sender *s, uint16_t flags, uint64_t token, uint32_t *answer);

/* Waits until the lane has room. That grows with the line's rate and round trip. */
int sender_room(struct sender *s, enum sender_lane lane);
/* Would sender_room() return at once? */
bool sender_has_room(struct sender *s, enum sender_lane lane);
/* Queues a copy of the bytes, or zeros if data is NULL. Blocks of zeros are only named. It never
 * waits, so call sender_room() first. */
int sender_write(struct sender *s, enum sender_lane lane, uint64_t at, const void *data,
                 size_t len);
/* Reads from a copy that is whole, and waits for the bytes. One thread at a time may do so. */
int sender_read(struct sender *s, uint64_t at, uint8_t *data, size_t len);
/* Queues a DISK_COMPARE, and returns a ticket for it, or 0 after an error. *equal is set when it is
 * answered, and must last as long as the sender. */
uint64_t sender_compare(struct sender *s, const struct disk_hasher *h, uint64_t at,
                        const uint8_t *region, uint32_t *equal);
/* The same for any question, and the bytes that it brings. */
uint64_t sender_queue(struct sender *s, struct disk_request q, const void *data, uint32_t *answer);
bool sender_has_answer(struct sender *s, uint64_t ticket);
int sender_await(struct sender *s, uint64_t ticket);
/* Waits until all that is queued has been answered. */
int sender_drain(struct sender *s);
/* Queues a request without bytes, and waits for its answer. A DISK_DISCONNECT only has to be sent,
 * and is the last one. */
int sender_ask(struct sender *s, struct disk_request q);
/* Waits like sender_drain(), and sends nothing more by itself. */
int sender_retire(struct sender *s);

/* Gives up with this reason, unless it has failed before. Whoever waits gets VI_EIO. */
void sender_fail(struct sender *s, const char *why);
/* Returns 0, or VI_EIO with the reason. */
int sender_error(struct sender *s, char *why, size_t cap);

#endif
