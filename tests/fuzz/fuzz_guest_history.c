/* What hosts ask and tell each other of a guest's history. What was heard can be told again. */
#include <math.h>

#include "policy/policy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct policy_event came = {
        .kind = POLICY_EV_ARRIVED, .guest = {{1}}, .peer = {{2}}};
    uint8_t question[POLICY_HISTORY], out[POLICY_HISTORY];
    int n = policy_history_ask(&came.guest, question);
    struct policy_config c;
    struct vi_rng rng;
    struct policy *p;
    policy_config_init(&c);
    vi_rng_seed(&rng, 1);
    p = policy_new(&c, &rng, VI_HOUR);
    policy_step(p, VI_HOUR, &came);
    (void)policy_history_tell(p, VI_HOUR, data, size, out);
    (void)policy_history_heard(p, VI_HOUR, &came.guest, &came.peer, data, size);
    n = policy_history_tell(p, 2 * VI_HOUR, question, (size_t)n, out);
    if (n < 0 || policy_history_heard(p, 2 * VI_HOUR, &came.guest, &came.peer, out, (size_t)n) ||
        !isfinite(policy_own_load(p)->spread_pct))
        __builtin_trap();
    policy_free(p);
    return 0;
}
