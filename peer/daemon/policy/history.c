/* Asks the host from which a guest came for the guest's history (policy/host/history.h), and
 * answers such questions. */
#include "peer/daemon/policy/internal.h"

#include <stdlib.h>

struct asking {
    struct daemon *d;
    struct vi_id guest, from;
};

static void on_history(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *a = arg;
    if (!err)
        (void)policy_history_heard(a->d->policy, daemon_now(), &a->guest, &a->from, body, len);
    free(a);
}

void policy_fetch_history(struct daemon *d, const struct vi_id *guest, const struct vi_id *from)
{
    struct asking *a = malloc(sizeof *a);
    uint8_t question[POLICY_HISTORY];
    int n = policy_history_ask(guest, question);
    if (!a)
        return;
    *a = (struct asking){d, *guest, *from};
    if (calls_ask(d->calls, daemon_now(), from, CALL_HISTORY, question, (size_t)n, on_history, a))
        free(a);
}

int policy_answer_history(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    return policy_history_tell(d->policy, daemon_now(), body, len, out);
}
