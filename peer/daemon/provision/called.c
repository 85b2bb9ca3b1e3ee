/* Has the data path listen for the nodes that the queue has saved on this host, and notes when a
 * user connects to one. The queue then asks for the turn of its job. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "overlay/overlay.h"
#include "peer/common/keeper/saved.h"
#include "peer/daemon/ethernet/bridged.h"

static void on_called(void *daemon, const struct vi_id *guest)
{
    const struct daemon *d = daemon;
    struct kept_guest *g = keeper_find(d->keeper, guest);

    if (g)
        g->save.is_called = true;
}

static bool describe_node(const struct guest_record *g, struct datapath_saved *out)
{
    struct hv_description description;
    if (!guest_described(g, &description) || !description.n_vifs)
        return false;

    *out = (struct datapath_saved){.env = g->env, .guest = g->uuid, .ip = {[10] = 0xff, 0xff}};
    memcpy(out->mac, description.vifs[0].mac, sizeof out->mac);
    (void)provision_given_address(g, out->ip + 12);
    return true;
}

void provision_listen_for_saved(struct daemon *d)
{
    struct datapath_saved nodes[HV_GUESTS_MAX];
    struct kept_guest *g;
    unsigned n = 0;
    if (!d->datapath)
        return;

    datapath_collect_called(d->datapath, on_called, d);
    for (unsigned pos = 0; n < HV_GUESTS_MAX && (g = keeper_next(d->keeper, &pos));)
        if (guest_awaits_turn(&g->is) && guest_is_saved(&g->is))
            n += describe_node(&g->is, &nodes[n]);
        else
            g->save.is_called = false;
    datapath_set_saved(d->datapath, nodes, n);
    ethernet_hear_lans_of(d, nodes, n);
}
