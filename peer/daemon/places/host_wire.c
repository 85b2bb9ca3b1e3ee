/* Encodes and decodes what a host tells about itself: see host_wire.h. */
#include "peer/daemon/places/host_wire.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define VERSION  1
#define MOST_MIB ((uint64_t)1 << 30)     /* 1 PiB */
#define MOST_PCT ((uint64_t)100 * 65536) /* 65,536 CPUs */

/* clang-format off */
const struct codec hostview_question_codec = CODEC(hostview_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(hostview_question, first, HOSTVIEW_GUESTS),
    F_OPTIONAL(F_BOOL(hostview_question, is_short))));

static const struct codec guest_codec = CODEC(hostview_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(hostview_guest, uuid),
    F_BYTES(hostview_guest, env),
    F_TEXT(hostview_guest, name),
    F_UNITS(hostview_guest, kb, 1024, MOST_MIB),
    F_UNITS(hostview_guest, size_kb, 1024, MOST_MIB),
    F_UNITS(hostview_guest, max_kb, 1024, MOST_MIB),
    F_ROUNDED(hostview_guest, pct, 1, MOST_PCT),
    F_FLAGS(255, F_BOOL(hostview_guest, movable), F_BOOL(hostview_guest, running),
        F_BOOL(hostview_guest, moving), F_BOOL(hostview_guest, short_of_memory),
        F_BOOL(hostview_guest, short_of_cpu), F_BOOL(hostview_guest, pauses),
        F_BOOL(hostview_guest, by_order), F_BOOL(hostview_guest, more_obstacles)),
    F_TEXT(hostview_guest, why_not),
    F_OPTIONAL(F_CLAMPED(hostview_guest, vcpus, UINT16_MAX),
        F_UNITS(hostview_guest, extra_kb, 1024, MOST_MIB),
        F_UNITS(hostview_guest, space_kb, 1024, MOST_MIB),
        F_BOOL(hostview_guest, is_visitor),
        F_NIL_IF_ZERO(hostview_guest, standby, F_BYTES(hostview_guest, standby)),
        F_NIL_IF_ZERO(hostview_guest, receiver, F_BYTES(hostview_guest, receiver))),
    F_LATER));

static const struct codec page_codec = CODEC(hostview_page, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_FLAGS(255, F_BOOL(hostview_page, host.load.observes),
        F_BOOL(hostview_page, host.load.paused), F_BOOL(hostview_page, host.load.draining),
        F_BOOL(hostview_page, host.load.drained), F_BOOL(hostview_page, host.no_outside)),
    F_PARTS(hostview_page, host.load.capacity_pct, 1, 0, MOST_PCT),
    F_ROUNDED(hostview_page, host.load.demand_pct, 1, MOST_PCT),
    F_UNITS(hostview_page, host.load.total_kb, 1024, MOST_MIB),
    F_UNITS(hostview_page, host.load.free_kb, 1024, MOST_MIB),
    F_UINT(hostview_page, host.load.arrivals, 1000),
    F_UINT(hostview_page, host.arrivals_most, 1000),
    F_ROUNDED(hostview_page, host.range_low, 1000, 1000),
    F_ROUNDED(hostview_page, host.range_high, 1000, 1000),
    F_UINT(hostview_page, host.load.guests, HOSTVIEW_GUESTS),
    F_UINT(hostview_page, first, HOSTVIEW_GUESTS),
    F_LIST(hostview_page, guest, n, F_STRUCT(hostview_page, guest[0], guest_codec)),
    F_OPTIONAL(F_CLAMPED(hostview_page, host.departures_most, 1000)),
    F_LATER));
/* clang-format on */

int hostview_encode(const struct hostview *h, const struct hostview_guest *guests, unsigned first,
                    uint8_t *out, size_t cap)
{
    struct hostview_page p = {.host = *h, .first = first};
    int len;
    for (; p.n < HOSTVIEW_PAGE && first + p.n < h->load.guests; p.n++)
        p.guest[p.n] = guests[first + p.n];

    while ((len = codec_encode(&page_codec, &p, out, cap)) < 0 && p.n > 1)
        p.n--;
    return len;
}

int hostview_decode(struct hostview_page *p, const uint8_t *data, size_t len)
{
    int err = codec_decode(&page_codec, p, data, len);
    const struct policy_load *l = &p->host.load;

    if (l->free_kb > l->total_kb || p->first + p->n > l->guests)
        return codec_refuse(&page_codec, p, VI_EINVAL);
    return err;
}

/* ---- amounts as people write them ---- */

int hostview_amount(const char *text, double now, bool percent, double *out)
{
    bool factor = text[0] == 'x', change = text[0] == '+' || text[0] == '-';
    const char *digits = text + (factor || change);
    char *end;
    double v;
    if (digits[0] < '0' || digits[0] > '9' || strlen(text) > 24)
        return VI_EINVAL;
    v = strtod(digits, &end);
    if (end !=
        digits + strspn(digits,
                        "0123456789.")) /* strtod() also accepts `inf`, hex digits and exponents */
        return VI_EINVAL;
    if (factor)
        v = now * v;
    else if (change && *end == '%') {
        v = now * (text[0] == '+' ? 1 + v / 100 : 1 - v / 100);
        end++;
    } else if (!percent && (*end == 'G' || *end == 'M'))
        v *= *end++ == 'G' ? 1024 : 1;
    if (change && end[-1] != '%')
        v = text[0] == '+' ? now + v : now - v;
    if (*end || !(v >= 0 && v <= (double)MOST_MIB))
        return VI_EINVAL;
    *out = v;
    return 0;
}
