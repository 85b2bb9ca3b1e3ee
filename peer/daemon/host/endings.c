/* Remembers the domains that a command has asked to power off or reboot. Xen shows them as running
 * until they obey, and a migration meanwhile would lose the request. */
#include "peer/daemon/host/internal.h"

#include "peer/common/operation/operation.h"

static bool is_pending(const struct daemon *d, const struct host_ending *e)
{
    const struct hv_guest *g = host_guest(d, &e->guest);
    return g && g->domid == e->domid && daemon_now() < e->until;
}

void host_ending_forget(struct daemon *d, uint32_t domid)
{
    struct host *h = d->host;
    for (unsigned i = h->n_endings; i-- > 0;)
        if (h->endings[i].domid == domid || !is_pending(d, &h->endings[i]))
            h->endings[i] = h->endings[--h->n_endings];
}

void host_ending_note(struct daemon *d, const struct hv_guest *g, bool reboots)
{
    struct host *h = d->host;

    host_ending_forget(d, g->domid);
    if (h->n_endings < HV_GUESTS_MAX)
        h->endings[h->n_endings++] =
            (struct host_ending){g->uuid, g->domid, reboots, daemon_now() + OPERATION_STOP_MAX};
}

const struct host_ending *host_ending_of(const struct daemon *d, const struct hv_guest *g)
{
    const struct host *h = d->host;
    for (const struct host_ending *e = h->endings; e < h->endings + h->n_endings; e++)
        if (e->domid == g->domid && vi_id_equal(&e->guest, &g->uuid) && daemon_now() < e->until)
            return e;
    return NULL;
}
