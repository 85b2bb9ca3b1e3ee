/* What hosts must ask each other about disks on shared storage, beside a handover: a new proof for
 * a standby, and whether another guest has a disk, too. The agents do the rest (xen/shared/). */
#ifndef PEER_SHARED_SHARED_H
#define PEER_SHARED_SHARED_H

#include "peer/daemon/host/host.h"
#include "peer/common/keeper/may_run.h"
#include "peer/daemon/shared/wire.h"

/* ---- answers.c: each returns the answer's length, CALL_LATER or an error ---- */

/* VI_EREFUSED: this host can't vouch for the guest's disks now. Other errors pass. */
int shared_proofs_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len, uint8_t *out);
int shared_writers_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out);
void shared_free(struct daemon *d);

/* ---- writers.c ---- */

/* why names the disk, the other guest and its host; it is NULL if there is none. */
typedef void shared_writers_done(void *arg, const char *why);

/* Asks the domain's hosts whether a guest of theirs has one of these shared disks, while one of the
 * two writes to it. Returns 0 and calls done later, or VI_EFULL. */
int shared_writers_ask(struct daemon *d, const struct hv_description *guest,
                       shared_writers_done *done, void *arg);

/* ---- starts.c: the same question before a guest is started ---- */

/* why says what an operator can do, unless the answer is WRITERS_NONE. */
typedef void shared_start_done(void *arg, enum run_writers answer, const char *why);

/* dead: the host that it is taken over from, or NULL. Returns 0 and calls done later, or
 * VI_EAGAIN. */
int shared_start_ask(struct daemon *d, const struct hv_description *guest, const struct vi_id *dead,
                     shared_start_done *done, void *arg);
/* For a starter that calls again while it gets WRITERS_UNKNOWN. Each answer is given once. */
enum run_writers shared_start_poll(struct daemon *d, const struct hv_description *guest, char *why,
                                   size_t cap);
/* Its domain is listed, or it isn't started after all. */
void shared_start_ended(struct daemon *d, const struct vi_id *guest);

#endif
