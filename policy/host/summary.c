/* A host's summary: at most 64 bytes. It comes from other hosts, so it may be hostile.
 *
 * The previous release has ten fields, and only knows the first two flags. It doesn't use the fifth
 * field of others, and accepts any value within its bounds. So that field, which had the
 * entitlements, now has the host's forecast (policy/host/forecast.c) if the flag LASTING is set.
 * The spread is in the upper half of the flags. Both releases can read both forms. Later ones may
 * add fields at the end, which are ignored here. The previous release ignores them, too: so it does
 * with the 11th and the 12th, which tell about the CPU, and with the 13th, which has more flags and
 * is only there if one of them is set or the 14th follows. That has the network and disk load. */
#include <math.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "policy/host/host.h"

#define VERSION     1
#define FIELDS      10
#define FIELDS_CPU  12
#define FIELDS_MORE 13
#define FIELDS_IO   14
#define FIELDS_MOST 16
enum { OBSERVES = 1, DRAINING = 2, LASTING = 4, PACKS = 8, SPREAD_SHIFT = 4 };
enum { PAUSED = 1, DRAINED = 2 }; /* in the 13th field */
#define SPREAD_PARTS 40
#define MOST_MIB     ((uint64_t)1 << 30) /* one pebibyte */
#define MOST_PCT     ((uint64_t)100 * 65536)

/* In fortieths of the capacity, rounded up. 15 means this much or more. */
static unsigned spread_of(const struct policy_load *l)
{
    double part = l->capacity_pct > 0 ? ceil(l->spread_pct / l->capacity_pct * SPREAD_PARTS) : 0;
    return part > 15 ? 15 : part > 0 ? (unsigned)part : 0;
}

static unsigned flags_of(const struct policy_load *l)
{
    unsigned f =
        (l->observes ? OBSERVES : 0U) | (l->draining ? DRAINING : 0U) | (l->packs ? PACKS : 0U);
    return l->lasting_known ? f | LASTING | spread_of(l) << SPREAD_SHIFT : f;
}

/* A byte for each kind: the percentage that is used, and SATURATED. The fourth byte is the uplink's
 * speed in kB/s on a logarithmic scale, or 0. */
enum { SATURATED = 128, SPEED_STEPS = 8 /* for a factor of two */ };

static uint32_t pack_io(const struct policy_io *io)
{
    uint32_t all =
        (uint32_t)fmin(255, round(SPEED_STEPS * log2(fmax(1, io->uplink_bytes_s / 1000))));
    for (unsigned k = IO_KINDS; k-- > 0;)
        all = all << 8 | (uint32_t)lround(100 * io->used[k]) | (io->saturated[k] ? SATURATED : 0U);
    return all;
}

static void unpack_io(struct policy_io *io, uint32_t all)
{
    io->known = true;
    for (unsigned k = 0; k < IO_KINDS; k++, all >>= 8) {
        io->used[k] = fmin(1, (all % SATURATED) / 100.0);
        io->saturated[k] = all & SATURATED;
    }
    io->uplink_bytes_s = all ? 1000 * exp2((double)all / SPEED_STEPS) : 0;
}

int policy_summary_encode(const struct policy_load *l, uint8_t *out, size_t cap)
{
    unsigned more = (l->paused ? PAUSED : 0U) | (l->drained ? DRAINED : 0U);
    unsigned n = l->io.known ? FIELDS_IO : more ? FIELDS_MORE : l->cpu ? FIELDS_CPU : FIELDS;
    struct vi_writer w;
    vi_writer_init(&w, out, cap < POLICY_SUMMARY ? cap : POLICY_SUMMARY);
    vi_write_array(&w, n);
    vi_write_uint(&w, VERSION);
    vi_write_uint(&w, (uint64_t)l->capacity_pct);
    vi_write_uint(&w, (uint64_t)(l->demand_pct + 0.5));
    vi_write_uint(&w, (uint64_t)((l->lasting_known ? l->lasting_pct : l->entitled_pct) + 0.5));
    vi_write_uint(&w, l->total_kb / 1024);
    vi_write_uint(&w, l->charged_kb / 1024);
    vi_write_uint(&w, l->free_kb / 1024);
    vi_write_uint(&w, l->guests);
    vi_write_uint(&w, l->arrivals);
    vi_write_uint(&w, flags_of(l));
    if (n >= FIELDS_CPU) {
        vi_write_uint(&w, l->cpu);
        vi_write_uint(&w, l->tsc);
    }
    if (n >= FIELDS_MORE)
        vi_write_uint(&w, more);
    if (n >= FIELDS_IO)
        vi_write_uint(&w, pack_io(&l->io));
    return w.err ? w.err : (int)w.len;
}

int policy_summary_decode(struct policy_load *l, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    uint64_t flags;
    uint32_t n, known = FIELDS;
    memset(l, 0, sizeof *l);
    if (len > POLICY_SUMMARY)
        return VI_EPROTO;
    vi_reader_init(&r, data, len);
    n = vi_read_array(&r, FIELDS_MOST);
    if (n < FIELDS)
        return VI_EPROTO;
    if (vi_read_uint(&r, 255) != VERSION)
        return r.err ? VI_EPROTO : VI_EVERSION;
    l->capacity_pct = (double)vi_read_uint(&r, MOST_PCT);
    l->demand_pct = (double)vi_read_uint(&r, MOST_PCT);
    l->entitled_pct = (double)vi_read_uint(&r, MOST_PCT);
    l->total_kb = vi_read_uint(&r, MOST_MIB) * 1024;
    l->charged_kb = vi_read_uint(&r, MOST_MIB) * 1024;
    l->free_kb = vi_read_uint(&r, MOST_MIB) * 1024;
    l->guests = (uint32_t)vi_read_uint(&r, 100000);
    l->arrivals = (uint32_t)vi_read_uint(&r, 1000);
    flags = vi_read_uint(&r, 255);
    l->observes = flags & OBSERVES;
    l->draining = flags & DRAINING;
    l->packs = flags & PACKS;
    l->lasting_known = flags & LASTING;
    if (l->lasting_known) {
        l->lasting_pct = l->entitled_pct;
        l->entitled_pct = 0;
        l->spread_pct = (double)(flags >> SPREAD_SHIFT) * l->capacity_pct / SPREAD_PARTS;
    }
    if (n >= FIELDS_CPU) {
        l->cpu = vi_read_uint(&r, UINT64_MAX);
        l->tsc = vi_read_uint(&r, UINT64_MAX);
        known = FIELDS_CPU;
    }
    if (n >= FIELDS_MORE) {
        uint64_t more = vi_read_uint(&r, UINT64_MAX);
        l->paused = more & PAUSED;
        l->drained = more & DRAINED;
        known = FIELDS_MORE;
    }
    if (n >= FIELDS_IO) {
        unpack_io(&l->io, (uint32_t)vi_read_uint(&r, UINT64_MAX));
        known = FIELDS_IO;
    }
    for (; n > known; n--)
        (void)vi_read_uint(&r, UINT64_MAX); /* fields that a later release has added */
    if (!vi_read_end(&r) && l->free_kb > l->total_kb)
        return VI_EINVAL;
    return r.err;
}
