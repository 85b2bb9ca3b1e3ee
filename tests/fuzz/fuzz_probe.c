/* Frames that guests send to everybody, and to the station that tests the host's packet filter. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/root/agent/bridges/probe.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct agent_probe p = {.on = true, .fd = 7};
    uint8_t b[AGENT_PROBE_MAX];
    agent_probe_take(&p, data, size);
    for (unsigned i = 0; i < AGENT_PROBES; i++) {
        size_t n = agent_probe_packet(b, &p, i);
        p.pair[i].sent = true;
        agent_probe_take(&p, b + 10, n - 10);
        if (n > sizeof b || p.pair[i].sent)
            abort();
    }
    if (!p.on || p.fd != 7)
        abort();
    return 0;
}
