/* Guests with network interfaces in several environments.
 *
 * A handover has one signed transfer of MAC addresses, which is for the environment of the guest's
 * first interface. In its other environments the source signs a transfer for the hosts there, and
 * the destination states the addresses itself, as for a guest that was started there. */
#include "peer/daemon/handover/internal.h"

#include <string.h>

#include "peer/daemon/ethernet/ethernet.h"

/* Fills in what the guest has in the environment of interface i. False: an earlier interface is in
 * the same one, or it is the guest's first. */
static bool cards_in(const struct handover_effect *fx, const struct hv_description *desc,
                     unsigned i, struct transfer *t)
{
    const struct vi_id *env = &desc->vifs[i].environment;

    *t = (struct transfer){
        .handover = fx->id, .guest = fx->guest->uuid, .env = *env, .epoch = fx->epoch};
    if (vi_id_equal(env, &fx->guest->env) || vi_id_is_zero(env))
        return false;
    for (unsigned k = 0; k < desc->n_vifs && t->n_macs < TRANSFER_MACS; k++) {
        if (!vi_id_equal(&desc->vifs[k].environment, env))
            continue;
        if (k < i)
            return false;
        memcpy(t->macs[t->n_macs++], desc->vifs[k].mac, 6);
    }
    return true;
}

void handover_other_cards(struct daemon *d, const struct handover_effect *fx, bool to_us)
{
    struct hv_description desc;
    struct transfer t;

    if (hv_description_decode(&desc, fx->guest->description, fx->guest->description_len))
        return;
    for (unsigned i = 0; i < desc.n_vifs; i++) {
        uint8_t signed_by_us[TRANSFER_MAX];
        int n;
        if (!cards_in(fx, &desc, i, &t))
            continue;
        if (to_us) {
            ethernet_came(d, &t);
            continue;
        }
        t.from = d->me.id;
        t.to = fx->peer;
        n = transfer_sign(&t, d->me.ed_sk, signed_by_us, sizeof signed_by_us);
        if (n > 0)
            ethernet_transferred(d, &t.env, false, signed_by_us, (size_t)n);
    }
}

static void expect(struct daemon *d, const struct vi_id *env, bool on)
{
    struct env *e = envs_by_id(d, env);
    if (e && (on || e->expecting))
        e->expecting += on ? 1U : -1U;
}

void handover_expect(struct daemon *d, const struct handover_effect *fx, bool on)
{
    struct hv_description desc;
    struct transfer t;

    expect(d, &fx->guest->env, on);
    if (hv_description_decode(&desc, fx->guest->description, fx->guest->description_len) == 0)
        for (unsigned i = 0; i < desc.n_vifs; i++)
            if (cards_in(fx, &desc, i, &t))
                expect(d, &t.env, on);
    envs_publish(d);
}
