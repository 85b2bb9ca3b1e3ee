/* See ledger.h. */
#include "peer/daemon/disks/verify/ledger.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/text.h"

#define RANGES_IN_TEXT 3
/* A new host doesn't know when the former one verified, and guests may migrate often. */
#define FIRST_PASS_AFTER (24 * VI_HOUR)
#define EMPTY_IS_FASTER  64 /* zeros are mostly holes, which cost the storage nothing */
#define REST_AFTER_STOP  (100 * VI_MSEC)
#define SECTORS_A_MIB    ((1 << 20) / DISK_SECTOR)

/* clang-format off */
const struct codec verify_ledger_codec = CODEC(verify_ledger, VERIFY_RECORD_MAX, F_TUPLE(
    F_ANY(verify_ledger, generation),
    F_ANY(verify_ledger, since),
    F_ANY(verify_ledger, passed_at),
    F_UNITS(verify_ledger, position, VERIFY_BLOCK, DISK_SECTORS_MAX / VERIFY_BLOCK),
    F_LIST(verify_ledger, differences.at, differences.n, F_TUPLE(
        F_UINT(verify_ledger, differences.at[0].range.first, DISK_SECTORS_MAX),
        F_RANGE(verify_ledger, differences.at[0].range.sectors, 1, DISK_SECTORS_MAX),
        F_UINT(verify_ledger, differences.at[0].unreadable, VERIFY_BOTH))),
    F_OPTIONAL(F_BYTES(verify_ledger, guest), F_OPTIONAL(F_BYTES(verify_ledger, standby))),
    F_LATER));
/* clang-format on */

/* ---- ranges */

static uint64_t end_of(const struct verify_finding *f)
{
    return f->range.first + f->range.sectors;
}

static uint64_t gap_after(const struct verify_finding *f)
{
    return f[1].range.first - end_of(f);
}

static void join(struct verify_finding *f, const struct verify_finding *next)
{
    f->range.sectors = end_of(next) - f->range.first;
    f->unreadable |= next->unreadable;
    f->repaired |= next->repaired;
}

static void join_nearest(struct verify_ranges *r)
{
    unsigned best = 0;

    for (unsigned i = 1; i + 1 < r->n; i++)
        if (gap_after(&r->at[i]) < gap_after(&r->at[best]))
            best = i;

    join(&r->at[best], &r->at[best + 1]);
    r->n--;
    memmove(r->at + best + 1, r->at + best + 2, (r->n - best - 1) * sizeof r->at[0]);
}

static bool continues(const struct verify_finding *last, const struct verify_finding *f)
{
    return end_of(last) == f->range.first && last->unreadable == f->unreadable &&
           last->repaired == f->repaired;
}

void verify_ranges_add(struct verify_ranges *r, struct verify_finding f)
{
    if (r->n && continues(&r->at[r->n - 1], &f)) {
        join(&r->at[r->n - 1], &f);
        return;
    }

    if (r->n == VERIFY_RANGES)
        join_nearest(r);
    r->at[r->n++] = f;
}

void verify_ranges_limit(struct verify_ranges *r, unsigned most)
{
    while (r->n > MAX(most, 1))
        join_nearest(r);
}

void verify_ranges_text(const struct verify_ranges *r, char *out, size_t cap)
{
    const unsigned named = MIN(r->n, RANGES_IN_TEXT), more = r->n - named;

    for (unsigned i = 0; i < named; i++)
        vi_text_add(out, cap, "%s %" PRIu64 "-%" PRIu64, i ? "," : "bytes",
                    r->at[i].range.first * DISK_SECTOR, end_of(&r->at[i]) * DISK_SECTOR - 1);
    if (more)
        vi_text_add(out, cap, " and %u more range%s", more, more > 1 ? "s" : "");
}

static void add_between(struct verify_ranges *to, const struct verify_ranges *from, uint64_t first,
                        uint64_t end)
{
    for (const struct verify_finding *f = from->at; f < from->at + from->n; f++) {
        const uint64_t its_first = MAX(f->range.first, first), its_end = MIN(end_of(f), end);

        if (its_first < its_end)
            verify_ranges_add(to, (struct verify_finding){.range = {its_first, its_end - its_first},
                                                          .unreadable = f->unreadable});
    }
}

void verify_ranges_unite(struct verify_ranges *r, struct disk_range range)
{
    const struct verify_ranges before = *r;

    r->n = 0;
    add_between(r, &before, 0, range.first);
    verify_ranges_add(r, (struct verify_finding){.range = range});
    add_between(r, &before, range.first + range.sectors, DISK_SECTORS_MAX);
}

/* ---- the ledger */

void verify_ledger_note(struct verify_ledger *l, uint64_t first, const struct verify_result *r)
{
    const struct verify_ranges before = l->differences;

    l->differences.n = 0;
    add_between(&l->differences, &before, 0, first);
    for (unsigned i = 0; i < r->n; i++)
        if (!r->found[i].repaired)
            verify_ranges_add(&l->differences, r->found[i]);
    add_between(&l->differences, &before, first + r->sectors, DISK_SECTORS_MAX);
}

vi_time verify_ledger_due(const struct verify_ledger *l, vi_time interval, vi_time now)
{
    const vi_time from = l->passed_at ? l->passed_at : l->since;
    bool clock_was_wrong = from > now + VI_HOUR;

    if (l->position || clock_was_wrong)
        return 0;
    return from + (l->passed_at ? interval : MIN(interval, FIRST_PASS_AFTER));
}

vi_time verify_rest(const struct verify_result *r, unsigned rate)
{
    const uint64_t charged = r->sectors - r->empty + r->empty / EMPTY_IS_FASTER;
    const vi_time paced = rate ? (vi_time)charged * VI_SEC / SECTORS_A_MIB / rate : 0;

    return r->stopped ? MAX(paced, REST_AFTER_STOP) : paced;
}
