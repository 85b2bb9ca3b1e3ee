/* See lookup.h. */
#include "peer/daemon/envs/lookup.h"

const struct env *envs_of_found(const struct daemon *d, const struct found_guest *g)
{
    /* A domain that is being built or destroyed has no interfaces. */
    bool domain_tells = g->listed && (g->listed->n_vifs || !g->record);

    return domain_tells ? envs_of_guest(d, g->listed) : envs_by_id(d, &g->record->is.env);
}

bool envs_find_guest(struct daemon *d, const struct env *e, unsigned *pos, struct found_guest *out)
{
    while (host_find_next(d, pos, out))
        if (envs_of_found(d, out) == e)
            return true;
    return false;
}

bool envs_needs_release(const struct found_guest *g)
{
    return g->kept && g->kept->is.origin == ORIGIN_MIGRATED && g->kept->is.want != WANT_REMOVE;
}
