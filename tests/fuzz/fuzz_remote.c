/* What hosts ask and tell each other for commands on other hosts. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/methods/failure.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/remote/mode/mode_record.h"
#include "peer/daemon/remote/roster/roster_wire.h"
#include "peer/daemon/remote/wire.h"

/* A message points into its bytes, so those are compared. */
static void comes_back(const struct codec *c, void *message, const uint8_t *data, size_t size)
{
    static uint8_t out[CALL_LONG_MAX], again[CALL_LONG_MAX];
    if (codec_decode(c, message, data, size))
        return;

    int n = codec_encode(c, message, out, sizeof out);
    if (n < 0 || codec_decode(c, message, out, (size_t)n) ||
        codec_encode(c, message, again, sizeof again) != n || memcmp(out, again, (size_t)n))
        abort();
}

static void calls(const uint8_t *data, size_t size)
{
    struct remote_question q;
    struct remote_answer a;

    comes_back(&remote_question_codec, &q, data, size);
    comes_back(&remote_answer_codec, &a, data, size);
    if (!remote_answer_decode(&a, data, size) && a.n > a.total)
        abort();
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
