/* Keeps a guest that is only remembered from hiding one of its name on another host.
 *
 * A command searches other hosts only after VI_ENOTFOUND. So before a method acts on a remembered
 * guest by its name, the rosters are asked. The name then means the same guest as for `locate`. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_check.h"

#define OF_A_GUEST "guest."

static bool is_only_remembered(const struct daemon *d, const char *name, struct found_guest *g)
{
    return !host_guests_unknown(d) && host_find_by_name(d, name, g) && found_is_left_to_xl(g) &&
           !strcmp(g->name, name);
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    struct found_guest g;
    char uuid[VI_UUID_TEXT];

    if (!r->n_rows || !is_only_remembered(d, r->question.name, &g)) {
        rpc_checked(r->call, d);
        return;
    }

    rpc_error_for(r->call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                  "%s is on %s. For the guest of that name that %s remembers, use its UUID: %s",
                  g.name, net_member_name(d, &r->host[r->row[0].host].id), d->me.name,
                  vi_uuid_format(&g.uuid, uuid));
}

bool remote_check_namesake(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e)
{
    struct roster_question q = {0};
    struct found_guest g;
    char name[DAEMON_NAME];

    if (!(e->access & RPC_GUESTS) || strncmp(e->name, OF_A_GUEST, strlen(OF_A_GUEST)) != 0)
        return false;
    if (!rpc_param_text(call, "guest", false, name, sizeof name))
        return true;
    if (!is_only_remembered(d, name, &g))
        return false;

    snprintf(q.name, sizeof q.name, "%s", g.name);
    if (!remote_ask_roster(d, &q, on_roster, call))
        rpc_busy(call);
    return true;
}
