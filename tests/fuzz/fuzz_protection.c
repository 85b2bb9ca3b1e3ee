/* What hosts ask and tell each other about protected guests. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/protection/protection_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct vi_id first;
    struct protection_question q, q_again;
    struct protection_page p, again;
    uint8_t out[CALL_BODY_MAX];
    int n;
    if (!decode_as(protection_question, &q, data, size)) {
        n = encode_as(protection_question, &q, out, sizeof out);
        if (n < 0 || decode_as(protection_question, &q_again, out, (size_t)n) ||
            memcmp(&q, &q_again, sizeof q))
            abort();
    }
    if (!protection_page_decode(&p, &first, data, size)) {
        n = protection_page_encode(&p, out, sizeof out);
        if (n < 0 || protection_page_decode(&again, &first, out, (size_t)n) ||
            again.more != (p.more || again.n < p.n))
            abort();
    }
    return 0;
}
