/* What hosts ask and answer about a recovery, and what they store of it. */
#include "peer/daemon/apart/claim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct claim_question q;
    struct claim_answer a;
    struct claim_record r;

    if (!decode_as(claim_question, &q, data, size) && q.n > CLAIM_PAGE)
        __builtin_trap();
    if (!decode_as(claim_answer, &a, data, size) && a.rivals &&
        claim_standing_of(&a, UINT16_MAX) == STANDING_CLEAR)
        __builtin_trap();
    if (!decode_as(claim_record, &r, data, size))
        claim_set_former(&r, &r.env, &r.env);
    return 0;
}
