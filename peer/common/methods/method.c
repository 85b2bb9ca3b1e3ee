/* See method.h. */
#include "peer/common/methods/method.h"

#include <string.h>

const struct rpc_entry *rpc_find(const struct rpc_entry *table, const char *name)
{
    for (const struct rpc_entry *e = table; e->name; e++)
        if (!strcmp(e->name, name))
            return e;
    return NULL;
}

const struct rpc_param *rpc_takes(const struct rpc_entry *e, const char *name)
{
    for (const struct rpc_param *p = e->takes; p && p->name; p++)
        if (!strcmp(p->name, name))
            return p;
    return NULL;
}
