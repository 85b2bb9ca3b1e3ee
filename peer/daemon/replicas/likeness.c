/* See likeness.h. */
#include "peer/daemon/replicas/likeness.h"

#include <string.h>

#include "peer/base/index/lists.h"

static void add(struct likenesses *all, const char *name, const struct vi_id *with)
{
    vi_id_hash(&all->of[all->n++], "violin likeness", with->b, VI_ID_SIZE, name, strlen(name));
}

struct likenesses likenesses_of(struct daemon *d, const struct found_guest *g)
{
    const struct env *e = envs_of_found(d, g);
    bool is_made = g->kept && g->kept->is.origin == ORIGIN_MADE;
    struct hv_disk disks[HV_DISKS_MAX];
    struct likenesses all = {0};

    for (unsigned i = 0, n = found_disks(g, disks); i < n; i++)
        if (disks[i].kind == HV_DISK_MOVABLE)
            add(&all, g->name, &disks[i].id);
    if (!all.n && !is_made && e)
        add(&all, g->name, &e->def.id);
    return all;
}

bool likenesses_have(const struct likenesses *all, const struct vi_id *one)
{
    return vi_id_among(all->of, all->n, one);
}
