/* The guests that this host keeps (core.h): adds those that come from another host, and tells which
 * there are. */
#include "peer/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

void provision_arrived(struct provision *m, vi_time now, const struct vi_id *env,
                       const struct hv_description *d, const struct provision_disks *disks)
{
    struct provision_guest *g = provision_guest_find(m, &d->uuid);
    struct provision_effect *fx;
    int n;
    m->due = now;
    if (!d->kept || (g && g->phase == PHASE_KEPT))
        return;
    if (!g)
        g = provision_guest_place(m);
    if (g) {
        memset(g, 0, sizeof *g);
        g->used = true;
        g->uuid = d->uuid;
        g->env = *env;
        g->phase = PHASE_KEPT;
        g->want = PROVISION_WANT_RUN;
        g->boot = m->boot;
        g->heard = now;
        g->number = d->n_vifs ? d->vifs[0].mac[5] : 0;
        g->head = d->n_vifs > 1 && vi_id_is_zero(&d->vifs[1].environment); /* by a takeover */
        g->kb = d->target_kb;
        g->pct = PROVISION_PCT_VCPU * d->vcpus;
        g->disks = *disks;
        n = hv_description_encode(d, g->description, sizeof g->description);
        g->len = n > 0 ? (size_t)n : 0;
    }
    if (g && g->len > 0 && provision_guest_write(m, g) == 0)
        return;
    if (g && g->len == 0)
        memset(g, 0, sizeof *g);
    fx = provision_push(m, PROVISION_FX_NOTE);
    if (fx) {
        fx->env = *env;
        fx->guest = d->uuid;
        snprintf(fx->text, sizeof fx->text,
                 "%.64s has arrived, but its record can't be written: it won't be started after a "
                 "reboot of this host",
                 d->name);
    }
}

bool provision_kept(const struct provision *m, const struct vi_id *guest,
                    struct hv_description *out)
{
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        const struct provision_guest *g = &m->guest[i];
        if (g->used && g->phase == PHASE_KEPT && vi_id_equal(&g->uuid, guest))
            return hv_description_decode(out, g->description, g->len) == 0;
    }
    return false;
}

unsigned provision_kept_of(const struct provision *m, const struct vi_id *env)
{
    unsigned n = 0;
    for (unsigned i = 0; i < PROVISION_HERE; i++)
        n += m->guest[i].used && m->guest[i].phase >= PHASE_MAKING &&
             m->guest[i].phase != PHASE_FAILED && vi_id_equal(&m->guest[i].env, env);
    return n;
}
