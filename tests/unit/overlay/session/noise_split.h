/* Split() of the Noise specification, which its test vectors need. Sessions use noise_export(). */
#ifndef TESTS_UNIT_NOISE_SPLIT_H
#define TESTS_UNIT_NOISE_SPLIT_H

#include <string.h>

#include "overlay/session/noise.h"
#include "peer/base/err.h"

/* Derives the keys to send and to receive with. VI_ESTATE: the handshake isn't complete. */
static inline int noise_split(const struct noise_handshake *hs, uint8_t tx[NOISE_KEY],
                              uint8_t rx[NOISE_KEY])
{
    uint8_t one[NOISE_HASH], two[NOISE_HASH];

    if (hs->step != 2)
        return VI_ESTATE;
    noise_hkdf(hs->ck, NULL, 0, 2, one, two, NULL);
    memcpy(hs->initiator ? tx : rx, one, NOISE_KEY);
    memcpy(hs->initiator ? rx : tx, two, NOISE_KEY);
    return 0;
}

#endif
