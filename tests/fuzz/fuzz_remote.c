/* What hosts ask and tell each other for commands on other hosts. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/failure/failure.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/remote/mode_record.h"
#include "peer/daemon/remote/roster_wire.h"
#include "peer/daemon/remote/wire.h"

static void calls(const uint8_t *data, size_t size)
{
    struct remote_question q, q_again;
    struct remote_answer a, a_again;
    uint8_t out[CALL_BODY_MAX];
    int n;

    if (!decode_as(remote_question, &q, data, size)) {
        n = encode_as(remote_question, &q, out, sizeof out);
        if (n < 0 || decode_as(remote_question, &q_again, out, (size_t)n) ||
            memcmp(&q, &q_again, sizeof q))
            abort();
    }
    if (!remote_answer_decode(&a, data, size)) {
        n = encode_as(remote_answer, &a, out, sizeof out);
        if (n < 0 || remote_answer_decode(&a_again, out, (size_t)n) ||
            memcmp(&a, &a_again, sizeof a))
            abort();
    }
}

static void rosters(const uint8_t *data, size_t size)
{
    static const struct vi_id first;
    struct roster_question q;
    struct roster_page p, again;
    uint8_t out[CALL_BODY_MAX];
    int n;

    if (!decode_as(roster_question, &q, data, size) &&
        encode_as(roster_question, &q, out, sizeof out) < 0)
        abort();
    if (!roster_page_decode(&p, &first, data, size)) {
        n = roster_page_encode(&p, out, sizeof out);
        if (n < 0 || roster_page_decode(&again, &first, out, (size_t)n) ||
            again.more != (p.more || again.n < p.n))
            abort();
    }
}

static void failures(const uint8_t *data, size_t size)
{
    struct vi_failure f, again;
    char out[VI_FAILURE_PACKED];

    vi_failure_unpack(&f, VI_ENOTFOUND, data, size);
    vi_failure_unpack(&again, f.code, out, vi_failure_pack(&f, out));
    if (again.reason != f.reason || strcmp(again.sentence, f.sentence) != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mode_record r;
    calls(data, size);
    rosters(data, size);
    failures(data, size);
    (void)mode_record_read(&r, data, size);
    return 0;
}
