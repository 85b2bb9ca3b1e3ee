/* Usage in the store and between hosts, and the dates of a question. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/net/call.h"
#include "peer/daemon/usage/wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hv_guest g = {.domid = 1};
    const struct meter_sample s = {{{1}}, VI_HOUR, USAGE_DAY, 1, &g};
    uint8_t out[2 * CALL_BODY_MAX]; /* a page may have more long rows than a host would send */
    struct usage_question q;
    struct usage_meter m;
    struct usage_page p;
    char text[32] = "";

    if ((!decode_as(usage_question, &q, data, size) &&
         encode_as(usage_question, &q, out, sizeof out) < 0) ||
        (!decode_as(usage_page, &p, data, size) &&
         encode_as(usage_page, &p, out, sizeof out) < 0) ||
        (!decode_as(usage_meter, &m, data, size) && meter_used(&m, &s, &g).cpu_s < 0))
        abort();

    memcpy(text, data, size < sizeof text ? size : sizeof text - 1);
    (void)usage_parse_day(text, &q.first);
    return 0;
}
