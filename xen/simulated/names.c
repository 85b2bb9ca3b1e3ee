/* Finds a simulated guest by its name. A visitor's is apart from those of this host's own. */
#include <string.h>

#include "xen/simulated/model.h"

struct sim_guest *sim_model_of_home(struct sim_model *m, const char *name, const char *home)
{
    for (unsigned i = 0; i < sim_model_count(m); i++) {
        struct sim_guest *g = sim_model_at(m, i);

        if (!strcmp(g->cfg.name, name) && !strcmp(g->cfg.home, home))
            return g;
    }
    return NULL;
}

struct sim_guest *sim_model_by_name(struct sim_model *m, const char *name)
{
    struct sim_guest *visitor = NULL;

    for (unsigned i = 0; i < sim_model_count(m); i++) {
        struct sim_guest *g = sim_model_at(m, i);

        if (!strcmp(FULL_NAME_OF(g->cfg.name, g->cfg.home), name))
            return g;
        if (!visitor && !strcmp(g->cfg.name, name))
            visitor = g;
    }
    return visitor;
}
