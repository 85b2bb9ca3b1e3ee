/* The host `h` whose policy a test looks at, and what several tests do with it. */
#ifndef TESTS_UNIT_ONE_HOST_H
#define TESTS_UNIT_ONE_HOST_H

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/balance/policy_host.h"
#include "tests/unit/unit.h"

static struct policy_host h;
static struct policy_place place[40]; /* for h.s.rules */

static inline int set_up_empty(void **unused)
{
    (void)unused;
    ph_init(&h);
    return 0;
}

static inline int tear_down(void **unused)
{
    (void)unused;
    ph_close(&h);
    return 0;
}

static inline bool near(double a, double b)
{
    return fabs(a - b) < 0.01;
}

/* A guest that fills its host, and wants more memory. */
static inline unsigned hungry_guest(void)
{
    unsigned g = ph_guest(&h, 768, 690, 1536);
    h.s.total_kb = (512 + 128 + 768) * PH_MIB;
    h.pct[g] = 60;
    return g;
}

/* Its need lasts, unlike that of a guest whose use is only high. */
static inline void runs_out(unsigned g)
{
    h.used_kb[g] = h.guest[g].current_kb * 98 / 100;
}

/* A guest of environment 0 is known to run on that host. */
static inline struct vi_id guest_at(struct vi_id guest, const struct vi_id *host)
{
    struct policy_place *p = &place[h.s.rules.n_places++];
    *p = (struct policy_place){.env = h.env[0].id, .guest = guest, .host = *host};
    policy_rule_tag(&guest, p->tag);
    return guest;
}

/* Many evaluations, every probe answered, who is told to go is being moved; how many moves were
 * asked for. */
static inline unsigned run_answering(unsigned evaluations)
{
    for (unsigned i = 0; i < evaluations; i++) {
        unsigned before = h.t.probes;
        ph_evaluate(&h);
        for (unsigned n = 0; n < h.n_peers && h.t.probes > before; n++)
            ph_answer(&h, n, true);
        for (unsigned g = 0; h.t.moves && g < h.s.n_guests; g++)
            h.guest[g].frozen |= vi_id_equal(&h.guest[g].uuid, &h.t.move.guest);
    }
    return h.t.moves;
}

static inline bool goes_to(unsigned guest, unsigned peer)
{
    return vi_id_equal(&h.t.move.guest, &h.guest[guest].uuid) &&
           vi_id_equal(&h.t.move.peer, &h.peer[peer].id);
}

#endif
