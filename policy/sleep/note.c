/* A note as bytes: a msgpack array. Later releases may add fields at its end, flags, and reasons to
 * wake. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "policy/sleep/sleep.h"

#define FIELDS       14
#define FIELDS_MOST  32
#define VERSION_MOST (UINT64_C(1) << 62)
#define KB_MOST      (UINT64_C(1) << 40)
#define PCT_MOST     (UINT64_C(100) * 65536)
enum { ON = 1, AUTOMATIC = 2, SUSPENDS = 4, COMMAND = 8 };

const char *sleep_call_text(enum sleep_call_kind kind)
{
    switch (kind) {
    case SLEEP_FOR_RESERVE: return "the awake hosts have too little room in reserve";
    case SLEEP_FOR_GUEST: return "a guest fits on no awake host";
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
    struct vi_writer w;
    vi_writer_init(&w, out, cap);
    vi_write_array(&w, FIELDS);
    vi_write_uint(&w, n->version);
    vi_write_uint(&w, n->state);
    vi_write_uint(&w, (n->on ? ON : 0U) | (n->automatic ? AUTOMATIC : 0U) |
                          (n->suspends ? SUSPENDS : 0U) | (n->ways.command ? COMMAND : 0U));
    vi_write_uint(&w, n->since_s);
    vi_write_uint(&w, n->empty_s);
    vi_write_uint(&w, n->until_s);
    vi_write_uint(&w, n->room.kb);
    vi_write_uint(&w, (uint64_t)n->room.pct);
    vi_write_uint(&w, n->cpu);
    vi_write_bin(&w, n->ways.mac, sizeof n->ways.mac);
    vi_write_uint(&w, n->ways.family);
    vi_write_uint(&w, n->ways.prefix);
    vi_write_bin(&w, n->ways.network, sizeof n->ways.network);
    vi_write_array(&w, n->n_calls);
    for (unsigned i = 0; i < n->n_calls; i++) {
        vi_write_array(&w, 3);
        vi_write_id(&w, &n->call[i].host);
        vi_write_uint(&w, n->call[i].version);
        vi_write_uint(&w, n->call[i].kind);
    }
    return w.err ? w.err : (int)w.len;
}

static void read_ways(struct vi_reader *r, struct sleep_ways *ways)
{
    vi_read_bytes(r, ways->mac, sizeof ways->mac);
    ways->family = (uint8_t)vi_read_uint(r, 6);
    ways->prefix = (uint8_t)vi_read_uint(r, ways->family == 6 ? 128 : 32);
    vi_read_bytes(r, ways->network, sizeof ways->network);
    if ((ways->mac[0] & 1) || (ways->family && ways->family != 4 && ways->family != 6))
        r->err = VI_EPROTO;
}

int sleep_note_decode(struct sleep_note *n, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    uint32_t fields;
    uint64_t flags;
    memset(n, 0, sizeof *n);
    vi_reader_init(&r, data, len);
    if (len > SLEEP_NOTE || (fields = vi_read_array(&r, FIELDS_MOST)) < FIELDS)
        return VI_EPROTO;
    n->version = vi_read_uint(&r, VERSION_MOST);
    n->state = (enum sleep_state)vi_read_uint(&r, SLEEP_ASLEEP);
    flags = vi_read_uint(&r, UINT32_MAX);
    n->on = flags & ON;
    n->automatic = flags & AUTOMATIC;
    n->suspends = flags & SUSPENDS;
    n->ways.command = flags & COMMAND;
    n->since_s = (uint32_t)vi_read_uint(&r, UINT32_MAX);
    n->empty_s = (uint32_t)vi_read_uint(&r, UINT32_MAX);
    n->until_s = (uint32_t)vi_read_uint(&r, UINT32_MAX);
    n->room.kb = vi_read_uint(&r, KB_MOST);
    n->room.pct = (double)vi_read_uint(&r, PCT_MOST);
    n->cpu = vi_read_uint(&r, UINT64_MAX);
    read_ways(&r, &n->ways);
    n->n_calls = vi_read_array(&r, n->state == SLEEP_ASLEEP ? 0 : SLEEP_CALLS);
    for (unsigned i = 0; i < n->n_calls; i++) {
        if (vi_read_array(&r, 3) != 3)
            return VI_EPROTO;
        vi_read_id(&r, &n->call[i].host);
        n->call[i].version = vi_read_uint(&r, VERSION_MOST);
        n->call[i].kind = (enum sleep_call_kind)vi_read_uint(&r, 127);
    }
    for (; fields > FIELDS; fields--)
        vi_read_skip(&r);
    return vi_read_end(&r) || !n->version ? VI_EPROTO : 0;
}
