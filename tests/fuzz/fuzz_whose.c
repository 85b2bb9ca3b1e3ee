/* What a host asks another about guests, and what that answers. */
#include <stdint.h>
#include <string.h>

#include "peer/daemon/net/call.h"
#include "peer/daemon/places/whose.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct whose_question q, q2;
    struct whose_answer a, a2;
    uint8_t out[CALL_BODY_MAX];
    int n;
    if (!decode_as(whose_question, &q, data, size)) {
        n = encode_as(whose_question, &q, out, sizeof out);
        if (n < 0 || decode_as(whose_question, &q2, out, (size_t)n) ||
            memcmp(&q, &q2, sizeof q) != 0)
            __builtin_trap(); /* what was believed can be said */
    }
    if (!decode_as(whose_answer, &a, data, size)) {
        n = encode_as(whose_answer, &a, out, sizeof out);
        if (n < 0 || decode_as(whose_answer, &a2, out, (size_t)n) || memcmp(&a, &a2, sizeof a) != 0)
            __builtin_trap();
    }
    return 0;
}
