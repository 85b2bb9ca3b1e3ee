/* A guest's network cards: which bridge each is on, and which one it gets on this host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"

void backend_nics_read(const libxl_domain_config *c, struct backend_static *st)
{
    for (int i = 0; i < c->num_nics && st->n_vifs < HV_VIFS_MAX; i++) {
        struct hv_vif *v = &st->vifs[st->n_vifs++];
        memcpy(v->mac, c->nics[i].mac, 6);
        snprintf(v->bridge, sizeof v->bridge, "%s", c->nics[i].bridge ? c->nics[i].bridge : "");
    }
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
            snprintf(why, cap,
                     "it wants a network card to the outside, and this host's configuration has no "
                     "outside-bridge");
            return VI_EUNSUPPORTED;
        }
        if (outside)
            snprintf(bridge, sizeof bridge, "%s", lx->outside);
        else
            snprintf(bridge, sizeof bridge, "vi-%02x%02x%02x%02x", e[0], e[1], e[2], e[3]);
        if (nic->devid < 0)
            nic->devid = (int)i;
        /* libxl also emulates the cards of a new HVM guest, which may lack drivers for Xen. If a
         * guest comes from another host, its options say which ones are emulated. */
        if (nic->nictype == LIBXL_NIC_TYPE_UNKNOWN &&
            !(d->type == HV_HVM && purpose == BACKEND_CREATE))
            nic->nictype = LIBXL_NIC_TYPE_VIF;
        memcpy(nic->mac, d->vifs[i].mac, 6);
        if (!(nic->bridge = strdup(bridge)))
            return VI_ENOMEM;
    }
    return 0;
}
