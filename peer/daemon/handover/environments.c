/* Tells the environments' Ethernet of a migrating guest's network interfaces: where their addresses
 * are, and when their frames are to be held.
 *
 * A handover has one signed transfer of MAC addresses, which is for the environment of the guest's
 * first interface. In its other environments the source signs a transfer for the hosts there, and
 * the destination states the addresses itself, as for a guest that was started there. */
#include "peer/daemon/handover/internal.h"

#include <string.h>

#include "peer/daemon/ethernet/ethernet.h"

/* ---- addresses in further environments ---- */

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

/* ---- frames while it is suspended ---- */

/* The suspend is reported late, so the frames are held from its order on. But not for long: a guest
 * may need its network to get that far, for example with its root on iSCSI. */
#define SUSPEND_TAKES (50 * VI_MSEC)

static void tell_switches_of_pause(struct daemon *d, const struct handover_guest *g,
                                   enum ethernet_pause step)
{
    struct hv_description desc;
    if (g->off)
        return;

    for (unsigned i = 0; i < g->n_macs; i++)
        ethernet_pause(d, &g->env, g->macs[i], step);
    if (hv_description_decode(&desc, g->description, g->description_len))
        return;
    for (unsigned i = 0; i < desc.n_vifs; i++) {
        const struct vi_id *env = &desc.vifs[i].environment;
        if (!vi_id_is_zero(env) && !vi_id_equal(env, &g->env))
            ethernet_pause(d, env, desc.vifs[i].mac, step);
    }
}

/* The hypervisor's events may come when the handover has gone on, or has been given up. */
static void tell_in(struct daemon *d, const struct vi_id *id, enum handover_state state,
                    enum ethernet_pause step)
{
    struct handover_view v;

    if (handover_find(d->handovers, id, &v) && !v.over && v.state == state)
        tell_switches_of_pause(d, v.guest, step);
}

void handover_frames_stop(struct daemon *d, struct transit *t)
{
    t->copying.suspend_due = daemon_now() + SUSPEND_TAKES;
    tell_in(d, &t->id, HANDOVER_SOURCE_STREAMING, ETHERNET_STOPS);
}

void handover_frames_turn(struct daemon *d, struct transit *t, vi_time now)
{
    struct handover_view v;
    if (!t->copying.suspend_due || now < t->copying.suspend_due)
        return;

    t->copying.suspend_due = 0;
    if (handover_find(d->handovers, &t->id, &v))
        tell_switches_of_pause(d, v.guest, ETHERNET_GOES_ON);
}

void handover_frames_suspended(struct daemon *d, struct transit *t)
{
    t->copying.suspend_due = 0;
    tell_in(d, &t->id, HANDOVER_SOURCE_STREAMING, ETHERNET_SUSPENDED);
    tell_in(d, &t->id, HANDOVER_SOURCE_ABORTING, ETHERNET_SUSPENDED);
}

void handover_frames_unpaused(struct daemon *d, const struct vi_id *id)
{
    tell_in(d, id, HANDOVER_DEST_OWNED, ETHERNET_ARRIVED);
}

/* A handover may end after the guest's next one has begun. The frames belong to that one then. */
static void tell_if_latest(struct daemon *d, const struct handover_effect *fx,
                           enum ethernet_pause step)
{
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && handover_leads_to_unpause(v.state) && !vi_id_equal(&v.id, &fx->id) &&
            vi_id_equal(&v.guest->uuid, &fx->guest->uuid))
            return;
    tell_switches_of_pause(d, fx->guest, step);
}

void handover_frames_follow(struct daemon *d, const struct handover_effect *fx)
{
    if (fx->kind == HANDOVER_FX_OVER) {
        /* Whatever way it has taken, no hold stays. */
        bool runs_here = (fx->role == HANDOVER_SOURCE) == (fx->err != 0);

        tell_if_latest(d, fx, runs_here ? ETHERNET_ARRIVED : ETHERNET_GONE);
        return;
    }

    switch (fx->state) {
    case HANDOVER_SOURCE_RESUMING: tell_if_latest(d, fx, ETHERNET_RESUMES); break;
    case HANDOVER_SOURCE_ABORTED: tell_if_latest(d, fx, ETHERNET_RESUMED); break;
    case HANDOVER_DEST_RESTORING: tell_switches_of_pause(d, fx->guest, ETHERNET_ARRIVES); break;
    case HANDOVER_DEST_RUNNING: tell_if_latest(d, fx, ETHERNET_ARRIVED); break;
    case HANDOVER_SOURCE_DESTROYING:
    case HANDOVER_DEST_ABORTING: tell_if_latest(d, fx, ETHERNET_GONE); break;
    default: break;
    }
}
