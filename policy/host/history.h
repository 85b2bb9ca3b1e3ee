/* A guest's history follows it from host to host: what it wanted of the CPU, and which hosts it has
 * left. After POLICY_EV_ARRIVED the new host asks the old one for it. Without an answer the new
 * host begins the forecast anew, and only knows the host that the guest came from. */
#ifndef POLICY_HOST_HISTORY_H
#define POLICY_HOST_HISTORY_H

#include "policy/host/host.h"

#define POLICY_HISTORY 512 /* most bytes of a question or an answer */

/* Writes the question, and returns its length. */
int policy_history_ask(const struct vi_id *guest, uint8_t out[POLICY_HISTORY]);
/* Answers for a guest that is here or has just left. Returns the answer's length, VI_EPROTO or
 * VI_ENOTFOUND. */
int policy_history_tell(const struct policy *p, vi_time now, const uint8_t *question, size_t len,
                        uint8_t out[POLICY_HISTORY]);
/* Takes the answer of `from`, which may be hostile. Returns 0, VI_EPROTO, or VI_ENOTFOUND if no
 * such guest came from there. An error changes nothing. */
int policy_history_heard(struct policy *p, vi_time now, const struct vi_id *guest,
                         const struct vi_id *from, const uint8_t *data, size_t len);

#endif
