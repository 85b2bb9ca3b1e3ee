/* What hosts tell each other about a LAN that some of them lack. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/switch/carry.h"

static struct carry c;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct vi_id from = {.b = {1}};
    struct vi_id peers[SWITCH_PEERS];
    struct carry_message m;
    if (carry_decode(&m, data, size))
        return 0;

    for (enum carry_place place = CARRY_UNKNOWN; place <= CARRY_NEAR; place++) {
        memset(&c, 0, sizeof c);
        carry_become(&c, 0, place, 7);
        (void)carry_heard(&c, 1, &from, &m);
        (void)carry_tick(&c, 2);
        if (place != CARRY_FAR && carry_view(&c, peers).n && (m.kind != CARRY_LACK || m.term != 7))
            abort();
    }
    return 0;
}
