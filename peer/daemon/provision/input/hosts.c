/* See hosts.h. */
#include "peer/daemon/provision/input/hosts.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

bool provision_find_head_host(struct daemon *d, struct rpc_call *call, const char *name,
                              struct vi_id *host)
{
    struct gossip_member g;
    size_t pos = 0;
    if (!name[0])
        return true;
    while (gossip_member_next(d->gossip, &pos, &g))
        if (!strcmp(g.name, name) && g.state == GOSSIP_ALIVE) {
            *host = g.id;
            return true;
        }
    rpc_error(call, VI_ENOTFOUND,
              "the head can't be made on `%.64s`: no living host has that name; `violin members` "
              "shows them",
              name);
    return false;
}

/* Without a head, the core makes all guests on the head's host. Only `host` asks for that. */
bool provision_read_host(struct daemon *d, struct rpc_call *call, bool head, struct vi_id *host)
{
    const char *name = rpc_text(call, "host");
    if (head)
        return !name[0] || rpc_refuse(call, VI_EINVAL, "`host` can't be used with `head`");

    *host = (struct vi_id){0};
    return !name[0] || !net_member_by_name(d, call, name, host);
}
