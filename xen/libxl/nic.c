/* A guest's network cards: which bridge each is on, and which bridge and script it gets on this
 * host. Nothing that another host says names a bridge. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"
#include "xen/start_rules.h"

#define DEFAULT_BRIDGE "xenbr0" /* libxl's, for a card that names none */
#define SCRIPT_LINUX   "vif-bridge"
#define SCRIPT_OVS     "vif-openvswitch"

bool backend_nic_script_is_usual(const char *script)
{
    return !strcmp(script, SCRIPT_LINUX) || !strcmp(script, SCRIPT_OVS);
}

bool backend_nic_is_routed(const libxl_device_nic *nic)
{
    const char *slash = nic->script ? strrchr(nic->script, '/') : NULL;
    const char *script = slash ? slash + 1 : nic->script;
    return script && (!strcmp(script, "vif-route") || !strcmp(script, "vif-nat"));
}

void backend_nics_read(const libxl_domain_config *c, struct backend_static *st)
{
    for (int i = 0; i < c->num_nics && st->n_vifs < HV_VIFS_MAX; i++) {
        const libxl_device_nic *nic = &c->nics[i];
        const char *bridge = backend_nic_is_routed(nic) ? ""
                             : nic->bridge              ? nic->bridge
                                                        : DEFAULT_BRIDGE;
        struct hv_vif *v = &st->vifs[st->n_vifs++];

        memcpy(v->mac, nic->mac, 6);
        /* A name with VLANs may be longer. What is left of it must not be another bridge's. */
        if (snprintf(v->bridge, sizeof v->bridge, "%s", bridge) >= (int)sizeof v->bridge)
            v->bridge[sizeof v->bridge - 2] = '~';
    }
}

/* A script of the operator's own stays. */
static int choose_script(libxl_device_nic *nic, bool ovs)
{
    if (nic->script && !backend_nic_script_is_usual(nic->script))
        return 0;

    free(nic->script);
    nic->script = ovs ? strdup(SCRIPT_OVS) : NULL;
    return ovs && !nic->script ? VI_ENOMEM : 0;
}

int backend_nics_build(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                       enum backend_purpose purpose, char *why, size_t cap)
{
    for (unsigned i = 0; i < d->n_vifs; i++) {
        libxl_device_nic *nic = &c->nics[i];
        const uint8_t *e = d->vifs[i].environment.b;
        char bridge[16];
        bool outside = vi_id_is_zero(&d->vifs[i].environment);
        if (outside && !lx->outside) {
            snprintf(
                why, cap,
                "it wants a network interface to the outside, and this host's configuration has no "
                "outside-bridge");
            return VI_EUNSUPPORTED;
        }

        if (outside)
            snprintf(bridge, sizeof bridge, "%s", lx->outside);
        else if (d->vifs[i].bridge[0])
            snprintf(bridge, sizeof bridge, "%s", d->vifs[i].bridge);
        else
            snprintf(bridge, sizeof bridge, "vi-%02x%02x%02x%02x", e[0], e[1], e[2], e[3]);
        if (!(nic->bridge = strdup(bridge)) || choose_script(nic, d->vifs[i].ovs))
            return VI_ENOMEM;

        if (nic->devid < 0)
            nic->devid = (int)start_devid_of(d, i);
        /* libxl also emulates the cards of a new HVM guest, which may lack drivers for Xen. If a
         * guest comes from another host, its options say which ones are emulated. */
        if (nic->nictype == LIBXL_NIC_TYPE_UNKNOWN &&
            !(d->type == HV_HVM && purpose == BACKEND_CREATE))
            nic->nictype = LIBXL_NIC_TYPE_VIF;
        memcpy(nic->mac, d->vifs[i].mac, 6);
    }
    return 0;
}
