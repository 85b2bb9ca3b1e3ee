/* What must always hold in the keeper's records. */
#include "peer/common/keeper/keeper.h"
#include "tests/sim/invariants/invariants.h"

const char *keeper_broken(const struct keeper *k)
{
    const struct kept_guest *g;
    unsigned pos = 0;
    while ((g = keeper_next(k, &pos))) {
        if (g->is.origin == ORIGIN_MADE && g->is.len == 0)
            return "a guest is kept here, and nobody knows what it is made of";
        if (g->is.origin == ORIGIN_MADE && g->is.want == WANT_NOTHING)
            return "a guest is kept here, and nothing is wanted of it";
        if (g->is.origin == ORIGIN_XL && guest_is_kept(&g->is))
            return "a guest is kept here, though `xl` starts it";
        if (g->starting && g->is.want != WANT_RUN)
            return "a guest is started that shall not run";
        if (g->ordered && !g->starting)
            return "an operator waits for a guest that isn't started";
        if (keeper_find(k, &g->is.uuid) != g)
            return "a guest has two records";
    }
    return NULL;
}
