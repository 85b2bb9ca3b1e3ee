/* What members tell each other for operators: a host in detail, draining, and their
 * questions. The first byte says which. What is taken is within its bounds, and means the same when
 * it is written again. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/policy/drain_wire.h"
#include "peer/daemon/places/host_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint8_t bytes[65536];

static void view(const uint8_t *data, size_t size)
{
    static struct hostview_guest all[HOSTVIEW_GUESTS];
    struct hostview_page a, b;
    int len;
    if (hostview_decode(&a, data, size))
        return;
    if (a.n > HOSTVIEW_PAGE || a.first + a.n > a.host.load.guests ||
        a.host.load.guests > HOSTVIEW_GUESTS)
        abort();
    memset(all, 0, sizeof all);
    memcpy(&all[a.first], a.guest, a.n * sizeof all[0]);
    len = hostview_encode(&a.host, all, a.first, bytes, sizeof bytes);
    if (len < 0 || hostview_decode(&b, bytes, (size_t)len) || b.first != a.first || b.n < a.n ||
        memcmp(a.guest, b.guest, a.n * sizeof all[0]) != 0 ||
        memcmp(&a.host, &b.host, sizeof a.host) != 0)
        abort();
}

static void drain(const uint8_t *data, size_t size)
{
    static struct drainword w, w2;
    struct drainword_order o, o2;
    int len;
    if (!decode_as(drainword_order, &o, data, size)) {
        len = encode_as(drainword_order, &o, bytes, sizeof bytes);
        if (len < 0 || decode_as(drainword_order, &o2, bytes, (size_t)len) || o.what != o2.what ||
            o.deadline_s != o2.deadline_s)
            abort();
    }
    if (!drainword_decode(&w, data, size)) {
        len = drainword_encode(&w, bytes, sizeof bytes);
        if (w.n > w.guests || len < 0 || drainword_decode(&w2, bytes, (size_t)len) || w.n != w2.n ||
            w.guests != w2.guests)
            abort();
    }
}

static void amount(const uint8_t *data, size_t size)
{
    char text[64];
    double v;
    size_t n = size < sizeof text - 1 ? size : sizeof text - 1;
    (void)decode_as(hostview_question, &(struct hostview_question){0}, data, size);
    if (n)
        memcpy(text, data, n);
    text[n] = 0;
    if (!hostview_amount(text, 512, n & 1, &v) && !(v >= 0 && v <= 1e10))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const each[])(const uint8_t *data, size_t size) = {view, amount, drain};
    if (size)
        each[data[0] % 3](data + 1, size - 1);
    return 0;
}
