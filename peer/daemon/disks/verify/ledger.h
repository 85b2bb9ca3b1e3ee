/* What is known of how one disk compares with its standby copy. Pure. */
#ifndef PEER_VERIFY_LEDGER_H
#define PEER_VERIFY_LEDGER_H

#include "peer/base/clock.h"
#include "peer/base/codec.h"
#include "xen/disks/verify/verify.h"

#define VERIFY_RANGES     64
#define VERIFY_RECORD_MAX 2048

/* In order, and without overlaps. If there are too many, the nearest ones are joined, so a range
 * may also cover equal blocks. */
struct verify_ranges {
    unsigned n;
    struct verify_finding at[VERIFY_RANGES];
};

/* The finding lies behind all that are there. */
void verify_ranges_add(struct verify_ranges *r, struct verify_finding f);
/* The range may lie anywhere. */
void verify_ranges_unite(struct verify_ranges *r, struct disk_range range);
/* Joins the nearest ones until there are no more than so many. */
void verify_ranges_limit(struct verify_ranges *r, unsigned most);
/* Appends "bytes 4096-8191, 65536-69631 and 3 more ranges". */
void verify_ranges_text(const struct verify_ranges *r, char *out, size_t cap);

/* Its times are those of the wall clock. */
struct verify_ledger {
    uint64_t generation; /* of the primary copy */
    vi_time since;       /* that has had a standby */
    vi_time passed_at;   /* the end of the latest pass over all of it; 0: there was none */
    uint64_t position;   /* the sector at which the periodic pass goes on; 0: it hasn't begun */
    struct verify_ranges differences;
    struct vi_id guest;   /* that has the disk; only known with differences */
    struct vi_id standby; /* the copy that the differences are about */
};

extern const struct codec verify_ledger_codec;

/* Replaces what was known of the piece that begins at `first`. */
void verify_ledger_note(struct verify_ledger *l, uint64_t first, const struct verify_result *r);
/* When the periodic pass is to begin or go on. interval isn't 0. */
vi_time verify_ledger_due(const struct verify_ledger *l, vi_time interval, vi_time now);
/* How long a pass rests after this piece. rate is in MiB/s, and 0 for no limit. */
vi_time verify_rest(const struct verify_result *r, unsigned rate);

#endif
