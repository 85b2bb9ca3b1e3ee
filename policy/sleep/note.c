/* A note as bytes. Later releases may add fields at its end, flags, and reasons to wake. */
#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "policy/sleep/sleep.h"

#define VERSION_MOST  (UINT64_C(1) << 62)
#define KB_MOST       (UINT64_C(1) << 40)
#define PCT_MOST      (UINT64_C(100) * 65536)
#define CALL_KIND_MAX 127
#define IPV4          4 /* in place of a family, as the mesh has it */
#define IPV6          6
#define IPV4_BITS     32
#define IPV6_BITS     128

/* clang-format off */
static const struct codec note_codec = CODEC(sleep_note, SLEEP_NOTE, F_TUPLE(
    F_RANGE(sleep_note, version, 1, VERSION_MOST),
    F_UINT(sleep_note, state, SLEEP_ASLEEP),
    F_FLAGS(UINT32_MAX, F_BOOL(sleep_note, on), F_BOOL(sleep_note, automatic),
        F_BOOL(sleep_note, suspends), F_BOOL(sleep_note, ways.command)),
    F_ANY(sleep_note, since_s),
    F_ANY(sleep_note, empty_s),
    F_ANY(sleep_note, until_s),
    F_UINT(sleep_note, room.kb, KB_MOST),
    F_PARTS(sleep_note, room.pct, 1, 0, PCT_MOST),
    F_ANY(sleep_note, cpu),
    F_BYTES(sleep_note, ways.mac),
    F_UINT(sleep_note, ways.family, IPV6),
    F_UINT(sleep_note, ways.prefix, IPV6_BITS),
    F_BYTES(sleep_note, ways.network),
    F_LIST(sleep_note, call, n_calls, F_TUPLE(
        F_BYTES(sleep_note, call[0].host),
        F_UINT(sleep_note, call[0].version, VERSION_MOST),
        F_UINT(sleep_note, call[0].kind, CALL_KIND_MAX))),
    F_LATER));
/* clang-format on */

const char *sleep_call_text(enum sleep_call_kind kind)
{
    switch (kind) {
    case SLEEP_FOR_RESERVE: return "the awake hosts have too little room in reserve";
    case SLEEP_FOR_GUEST: return "a guest or a job fits on no awake host";
    case SLEEP_FOR_OPERATOR: return "an operator has asked for it";
    case SLEEP_FOR_NEIGHBOURS: return "too few awake hosts could wake it later";
    case SLEEP_FOR_CERTIFICATE: return "its certificate must be renewed";
    case SLEEP_FOR_GOOD: return "sleep is switched off";
    case SLEEP_FOR_RETRY: return "it did not wake before";
    case SLEEP_FOR_WITNESSES: return "a protected environment needs more witnesses";
    default: return "another host has asked for it";
    }
}

int sleep_note_encode(const struct sleep_note *n, uint8_t *out, size_t cap)
{
    return codec_encode(&note_codec, n, out, cap);
}

static bool ways_ok(const struct sleep_ways *w)
{
    return !(w->mac[0] & 1) &&
           (w->family == IPV6 || ((!w->family || w->family == IPV4) && w->prefix <= IPV4_BITS));
}

int sleep_note_decode(struct sleep_note *n, const uint8_t *data, size_t len)
{
    if (codec_decode(&note_codec, n, data, len) || !ways_ok(&n->ways))
        return VI_EPROTO;
    return n->state == SLEEP_ASLEEP && n->n_calls ? VI_EPROTO : 0;
}
