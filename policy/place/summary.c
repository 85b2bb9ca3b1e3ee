/* A host's summary: at most 64 bytes. It comes from other hosts, so it may be hostile.
 *
 * Nobody uses the entitlements of others, so their field has the host's forecast instead
 * (policy/host/forecast.c) if the flag LASTING is set. The spread is in the upper half of the
 * flags.
 */
#include <math.h>

#include "peer/base/amount.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "policy/place/host.h"
#include "policy/place/served.h"

enum { OBSERVES = 1, DRAINING = 2, LASTING = 4, PACKS = 8, SPREAD_SHIFT = 4 };
/* The field `more`. */
enum { PAUSED = 1, DRAINED = 2, CORES_SHIFT = 2, CORES_MASK = (1 << 14) - 1 };
enum { SPEED_SHIFT = 16, DORMANT_SHIFT = 24, BYTE_MOST = 255 };
/* Its upper half, which a reader can do without. */
enum { DETAILS_SHIFT = 32, YIELD_SHIFT = 8, YIELD_MASK = 127, NODE_SHIFT = 15, NODE_MASK = 511 };
enum { NODE_FREE_SHIFT = 24 }; /* in 255ths of the memory */
/* The field `storage`. */
enum { HAS_POOL = 1, HAS_FAILED = 2, KNOWS_SERIALS = 4 };
enum { DISK_SHIFT = 3, POOL_CPUS_SHIFT = 11, POOL_CPUS_MASK = 4095 };
enum { OTHER_POOLS_SHIFT = 23 }; /* in 255ths of the demand */
enum { OUTDATED_SHIFT = 31 };
#define DISK_STEPS      8    /* for a factor of two */
#define CPU_SPEED_LEAST 32.0 /* MHz, on a logarithmic scale */
#define CPU_SPEED_STEPS 24   /* for a factor of two */
#define DORMANT_PARTS   64   /* of the capacity */
#define YIELDING_PARTS  127  /* of the demand; so many take one byte */
#define SPREAD_PARTS    40
#define MOST_MIB        ((uint64_t)1 << 30) /* one pebibyte */
#define MOST_PCT        ((uint64_t)100 * 65536)

/* The fields at the end are only there up to the last one that says something. */
struct summary {
    struct policy_load l;
    unsigned flags, n_later;
    bool has_cpu, has_tsc, has_more;
    uint64_t more, io, yielding, storage, later[1];
};

/* clang-format off */
static const struct codec summary_codec = CODEC(summary, POLICY_SUMMARY, F_TUPLE(
    F_VERSION(1),
    F_PARTS(summary, l.capacity_pct, 1, 0, MOST_PCT),
    F_ROUNDED(summary, l.demand_pct, 1, MOST_PCT),
    F_ROUNDED(summary, l.entitled_pct, 1, MOST_PCT),
    F_UNITS(summary, l.total_kb, 1024, MOST_MIB),
    F_UNITS(summary, l.charged_kb, 1024, MOST_MIB),
    F_UNITS(summary, l.free_kb, 1024, MOST_MIB),
    F_UINT(summary, l.guests, 100000),
    F_UINT(summary, l.arrivals, 1000),
    F_UINT(summary, flags, 255),
    F_OPTIONAL_IF(summary, has_cpu, F_ANY(summary, l.cpu)),
    F_OPTIONAL_IF(summary, has_tsc, F_ANY(summary, l.tsc)),
    F_OPTIONAL_IF(summary, has_more, F_ANY(summary, more)),
    F_OPTIONAL_IF(summary, l.io.known, F_ANY(summary, io)),
    F_OPTIONAL(F_ANY(summary, yielding), F_OPTIONAL(F_ANY(summary, storage))),
    F_REST(summary, later, n_later, F_ANY(summary, later[0])))); /* of later releases */
/* clang-format on */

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
    for (unsigned k = 0; k < IO_KINDS; k++, all >>= 8) {
        io->used[k] = fmin(1, (all % SATURATED) / 100.0);
        io->saturated[k] = all & SATURATED;
    }
    io->uplink_bytes_s = all ? 1000 * exp2((double)all / SPEED_STEPS) : 0;
}

static uint64_t pack_speed(uint32_t speed)
{
    double steps = speed ? round(CPU_SPEED_STEPS * log2(speed / CPU_SPEED_LEAST)) : 0;
    return (uint64_t)fmin(fmax(steps, speed > 0), BYTE_MOST);
}

static uint32_t unpack_speed(uint64_t steps)
{
    return steps ? (uint32_t)lround(CPU_SPEED_LEAST * exp2((double)steps / CPU_SPEED_STEPS)) : 0;
}

static uint64_t pack_dormant(const struct policy_load *l)
{
    double parts = l->capacity_pct > 0 ? l->dormant_pct / l->capacity_pct * DORMANT_PARTS : 0;
    return (uint64_t)fmin(fmax(round(parts), 0), BYTE_MOST);
}

static uint32_t pack_details(const struct policy_load *l)
{
    uint32_t yield_pct = l->yield_pct == SERVED_YIELD_PCT ? 0 : l->yield_pct & YIELD_MASK;
    uint64_t node_free = l->total_kb ? l->node_free_kb * BYTE_MOST / l->total_kb : 0;

    return served_kind(l->speed) | yield_pct << YIELD_SHIFT |
           (uint32_t)vi_lesser(l->node_cores, NODE_MASK) << NODE_SHIFT |
           (uint32_t)vi_lesser(node_free, BYTE_MOST) << NODE_FREE_SHIFT;
}

static void unpack_details(struct policy_load *l, uint32_t all)
{
    l->speed = served_speed_of(l->speed, (uint8_t)all);
    l->yield_pct = (uint32_t)vi_lesser(all >> YIELD_SHIFT & YIELD_MASK, 100);
    l->node_cores = all >> NODE_SHIFT & NODE_MASK;
    l->node_free_kb = (all >> NODE_FREE_SHIFT) * l->total_kb / BYTE_MOST;
}

/* Free disk space has a logarithmic scale. It is rounded up, so that it keeps no guest from a host
 * that has the space. 0: not known, or beyond the scale. */
static uint64_t pack_storage(const struct policy_load *l)
{
    double steps = 1 + ceil(DISK_STEPS * log2(fmax(1, (double)l->disk_free_kb / 1024)));
    uint64_t disk = l->disk_known && steps <= BYTE_MOST ? (uint64_t)steps : 0;
    double other_pools = l->demand_pct > 0 ? fmin(1, l->other_pools_pct / l->demand_pct) : 0;

    return (l->has_pool ? HAS_POOL : 0U) | (l->has_failed ? HAS_FAILED : 0U) |
           (l->knows_serials ? KNOWS_SERIALS : 0U) | disk << DISK_SHIFT |
           vi_lesser(l->pool_cpus, POOL_CPUS_MASK) << POOL_CPUS_SHIFT |
           (uint64_t)lround(other_pools * BYTE_MOST) << OTHER_POOLS_SHIFT |
           (uint64_t)l->is_outdated << OUTDATED_SHIFT;
}

static void unpack_storage(struct policy_load *l, uint64_t all)
{
    double steps = (double)(all >> DISK_SHIFT & BYTE_MOST);

    l->has_pool = all & HAS_POOL;
    l->has_failed = all & HAS_FAILED;
    l->knows_serials = all & KNOWS_SERIALS;
    l->is_outdated = all >> OUTDATED_SHIFT & 1;
    l->disk_known = steps > 0;
    l->disk_free_kb = l->disk_known ? (uint64_t)ceil(1024 * exp2((steps - 1) / DISK_STEPS)) : 0;
    l->pool_cpus = all >> POOL_CPUS_SHIFT & POOL_CPUS_MASK;
    l->other_pools_pct = (double)(all >> OTHER_POOLS_SHIFT & BYTE_MOST) * l->demand_pct / BYTE_MOST;
}

int policy_summary_encode(const struct policy_load *l, uint8_t *out, size_t cap)
{
    struct summary s = {.l = *l, .flags = flags_of(l), .io = l->io.known ? pack_io(&l->io) : 0};
    s.more = (l->paused ? PAUSED : 0U) | (l->drained ? DRAINED : 0U) |
             (l->cores <= CORES_MASK ? l->cores << CORES_SHIFT : 0U) |
             pack_speed(served_mhz(l->speed)) << SPEED_SHIFT | pack_dormant(l) << DORMANT_SHIFT |
             (uint64_t)pack_details(l) << DETAILS_SHIFT;
    if (l->demand_pct > 0)
        s.yielding = (uint64_t)lround(fmin(1, l->yielding_pct / l->demand_pct) * YIELDING_PARTS);
    s.storage = pack_storage(l);
    s.l.io.known |= s.yielding || s.storage; /* devices seem idle until the second evaluation */
    s.has_more = s.l.io.known || s.more;
    s.has_cpu = s.has_tsc = s.has_more || l->cpu;
    if (l->lasting_known)
        s.l.entitled_pct = l->lasting_pct;

    /* Only the largest hosts lack the room for the details. */
    int n = encode_as(summary, &s, out, cap);
    s.more &= UINT32_MAX;
    if (n < 0 && cap >= POLICY_SUMMARY)
        n = encode_as(summary, &s, out, cap);
    s.storage &= HAS_POOL | HAS_FAILED | KNOWS_SERIALS;
    return n < 0 && cap >= POLICY_SUMMARY ? encode_as(summary, &s, out, cap) : n;
}

int policy_summary_decode(struct policy_load *l, const uint8_t *data, size_t len)
{
    struct summary s;
    int err = decode_as(summary, &s, data, len);

    *l = s.l;
    l->cpu = s.has_tsc ? l->cpu : 0;
    l->paused = s.more & PAUSED;
    l->drained = s.more & DRAINED;
    l->cores = s.more >> CORES_SHIFT & CORES_MASK;
    l->speed = unpack_speed(s.more >> SPEED_SHIFT & BYTE_MOST);
    unpack_details(l, (uint32_t)(s.more >> DETAILS_SHIFT));
    l->dormant_pct =
        (double)(s.more >> DORMANT_SHIFT & BYTE_MOST) * l->capacity_pct / DORMANT_PARTS;
    l->yielding_pct = fmin(1, (double)s.yielding / YIELDING_PARTS) * l->demand_pct;
    unpack_storage(l, s.storage);
    l->observes = s.flags & OBSERVES;
    l->draining = s.flags & DRAINING;
    l->packs = s.flags & PACKS;
    l->lasting_known = s.flags & LASTING;
    if (l->lasting_known) {
        l->lasting_pct = l->entitled_pct;
        l->entitled_pct = 0;
        l->spread_pct = (double)(s.flags >> SPREAD_SHIFT) * l->capacity_pct / SPREAD_PARTS;
    }
    if (l->io.known)
        unpack_io(&l->io, (uint32_t)s.io);
    return !err && l->free_kb > l->total_kb ? VI_EINVAL : err;
}
