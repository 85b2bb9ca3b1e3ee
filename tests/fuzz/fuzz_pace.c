/* What migrations have taken: from another host, and from a store that may be damaged. */
#include <math.h>
#include <stdlib.h>

#include "policy/handover/pace.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct paces t;
    uint8_t bytes[PACES_MAX];
    struct policy_pace pace = {1, 1, .pause_s = 1};
    struct pace_sample s;

    (void)paces_decode(&t, data, size);
    if (decode_as(pace_sample, &s, data, size) == 0)
        paces_learn(&t, &s);

    s = t.sample[0];
    paces_expect(&t, &(struct pace_question){s.at, &s.guest, &s.host, .bandwidth = s.bandwidth},
                 &pace);
    if (!isfinite(policy_pace_seconds(&pace, 1, 1)) || paces_encode(&t, bytes, sizeof bytes) < 0)
        abort();
    return 0;
}
