/* Finds the environments of this host by id, name and bridge, in constant time. */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "peer/base/assert.h"
#include "peer/common/link/iface.h"

_Static_assert(ENV_MAX <= ID_INDEX_PLACES, "each environment has a place in the indexes");

void envs_define(struct daemon *d, struct env *e, const struct env_definition *def)
{
    struct vi_id name_key, bridge_key = {0};

    memcpy(bridge_key.b, def->id.b, ENV_BRIDGE_BYTES);
    vi_id_hash(&name_key, "violin environment's name", def->name, strlen(def->name), def->home,
               strlen(def->home));
    e->def = *def;
    id_index_put(&d->envs->by_id, e->place, &def->id);
    id_index_put(&d->envs->by_name, e->place, &name_key);
    id_index_put(&d->envs->by_bridge, e->place, &bridge_key);
}

void envs_undefine(struct daemon *d, const struct env *e)
{
    id_index_drop(&d->envs->by_id, e->place);
    id_index_drop(&d->envs->by_name, e->place);
    id_index_drop(&d->envs->by_bridge, e->place);
}

struct env *envs_by_id(const struct daemon *d, const struct vi_id *id)
{
    const unsigned place = id_index_find(&d->envs->by_id, id);

    return place == ID_INDEX_NONE ? NULL : d->envs->env[place];
}

const struct env *envs_same_name(const struct daemon *d, const struct env *e)
{
    const struct id_index *index = &d->envs->by_name;

    VI_ASSERT(e->used);
    for (unsigned place = id_index_find(index, &index->id[e->place]); place != ID_INDEX_NONE;
         place = id_index_next(index, place))
        if (place != e->place && !d->envs->env[place]->removed)
            return d->envs->env[place];
    return NULL;
}

struct env *envs_by_bridge(const struct daemon *d, const char *bridge)
{
    struct vi_id key = {0};
    if (!env_bridge_reads(bridge, key.b))
        return strcmp(bridge, IFACE_NO_BRIDGE) ? envs_by_declared(d, bridge) : NULL;

    const unsigned place = id_index_find(&d->envs->by_bridge, &key);
    return place == ID_INDEX_NONE ? NULL : d->envs->env[place];
}
