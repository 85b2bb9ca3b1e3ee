/* Verifies a whole disk piece by piece, as a daemon does. */
#ifndef TESTS_PROBE_VERIFY_H
#define TESTS_PROBE_VERIFY_H

#include <inttypes.h>
#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/daemon/disks/verify/ledger.h"
#include "tests/unit/xen/disks/agents_world.h"

static struct verify_result piece_found;

static inline void on_verified(void *arg, int err, const char *detail,
                               const struct verify_result *v)
{
    piece_found = *v;
    on_done(arg, err, detail);
}

/* Answers a word "FIRST+COUNT" for each run of blocks, and adds ":SIDE" if that was repaired. */
static inline int verify_all(int h, const struct vi_id *id, uint64_t size, const char *wrong,
                             struct result *r)
{
    static const char *const repaired[] = {"", ":primary", ":standby", ":both"};
    struct verify_order order = {.wrong = !strcmp(wrong, "primary")   ? VERIFY_PRIMARY
                                          : !strcmp(wrong, "standby") ? VERIFY_STANDBY
                                                                      : VERIFY_NEITHER};
    struct verify_ranges all = {0};

    for (; order.piece.first < size; order.piece.first += piece_found.sectors) {
        order.piece.sectors = MIN(size - order.piece.first, VERIFY_PIECE_MOST);
        if (ASK(*r, hosts[h]->ops->verify(hosts[h], id, &order, on_verified, r)))
            return 1;
        for (unsigned i = 0; i < piece_found.n; i++)
            verify_ranges_add(&all, piece_found.found[i]);
    }

    r->why[0] = '\0';
    for (const struct verify_finding *f = all.at; f < all.at + all.n; f++)
        vi_text_item(r->why, sizeof r->why, " ", "%" PRIu64 "+%" PRIu64 "%s",
                     f->range.first / VERIFY_BLOCK, howmany(f->range.sectors, VERIFY_BLOCK),
                     repaired[f->repaired]);
    return 0;
}

#endif
