/* See copy.h. */
#include "policy/host/job/copy.h"

#include <math.h>

/* Xen only counts changed pages during a migration, so this is assumed for each busy CPU. */
#define DIRTY_KB_S (25.0 * 1024)
#define ROUNDS     5 /* before the pause, as libxl makes them */

#define BARELY 0.75 /* of a link: a guest that changes a third more than assumed fills it */
#define SLOWED 0.5  /* the part of a round that a guest changes at most when it is slowed */

/* `again` is the part of each round that must be sent again. */
static struct copy_cost in_rounds(double again)
{
    struct copy_cost c = {.times = 1, .paused = 1};

    for (unsigned round = 0; round < ROUNDS; round++) {
        c.paused *= again;
        c.times += c.paused;
    }
    return c;
}

static double changed_part(double busy_pct, double kb_s)
{
    return DIRTY_KB_S * busy_pct / 100 / kb_s;
}

struct copy_cost copy_cost(double busy_pct, double kb_s)
{
    return in_rounds(fmin(changed_part(busy_pct, kb_s), 1));
}

struct copy_cost copy_cost_on_link(double busy_pct, double kb_s, double link_kb_s)
{
    return changed_part(busy_pct, link_kb_s) > BARELY ? in_rounds(1) : copy_cost(busy_pct, kb_s);
}

struct copy_cost copy_cost_slowed(double busy_pct, double kb_s)
{
    return in_rounds(fmin(changed_part(busy_pct, kb_s), SLOWED));
}
