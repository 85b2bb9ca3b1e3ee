/* Decides whether a guest that another host offers may come here. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envmove/quota.h"
#include "peer/daemon/ethernet/ethernet.h"
#include "peer/daemon/handover/saved.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/queue/queue.h"
#include "xen/storage_id.h"
#include "peer/daemon/federation/abroad.h"

/* After that the latest figures count, however old they are. The source waits for 10 s. */
#define LOOK_MOST (5 * VI_SEC)
/* Xen and libxl count a guest's memory a little differently. */
#define LEASE_SLACK_KB 4096

/* Are all environments of the guest's interfaces here? Another domain's guest may have interfaces
 * only in the environment for which that domain has asked. */
static int environments_here(struct daemon *d, const struct handover_guest *g,
                             const struct vi_id *from, vi_time offered,
                             const struct hv_description *desc, char why[HANDOVER_WHY])
{
    bool foreign = !net_is_member(d, from);
    for (unsigned i = 0; i < desc->n_vifs || i == 0; i++) {
        const struct env *e = envs_by_id(d, &desc->vifs[i].environment);
        if (i == 1 && !foreign && envs_described_outside(desc))
            return d->cfg.outside_bridge[0]
                       ? 0
                       : vi_fail(VI_EUNSUPPORTED, why, HANDOVER_WHY,
                                 "it is a head, and this host has no `outside-bridge`");
        if (!e || (foreign && !vi_id_equal(&e->def.id, &g->env)))
            return vi_fail(VI_ENOTFOUND, why, HANDOVER_WHY,
                           "the environment of its interface %u isn't known here", i);
        if (g->off != HANDOVER_STAYS_OFF && e->local_guests >= SWITCH_LOCAL_MACS)
            return vi_fail(VI_EFULL, why, HANDOVER_WHY,
                           "this host has %d guests of %.40s, which is the most", SWITCH_LOCAL_MACS,
                           e->def.name);
        if (!e->open)
            return vi_fail(VI_EAGAIN, why, HANDOVER_WHY,
                           "its environment isn't ready here yet; try again in a few seconds");
        int err = ethernet_may_take(d, e, from, offered, why, HANDOVER_WHY);
        if (err)
            return err;
    }
    return 0;
}

/* A host of another domain gets no more than that domain has asked for, and only for an environment
 * that may be there. */
static bool foreign_may(struct daemon *d, const struct handover_guest *g, const struct vi_id *from,
                        const struct hv_description *desc, char why[HANDOVER_WHY])
{
    const struct env *e = envs_by_id(d, &g->env);
    const char *fault = NULL;
    uint64_t sectors = 0, kb = 0;
    struct cert c;

    if (!e || !net_foreign(d, from, &c) || !env_allows(&e->def, c.domain))
        fault = "its environment may not be in the domain that it comes from";
    else if (!g->off && !envmove_room_of(d, &g->uuid, &g->env, &kb))
        fault = "its domain has asked for room in another environment";
    else if (!g->off && desc->target_kb > kb + LEASE_SLACK_KB)
        fault = "it has more memory than its domain has asked for; try again";
    else if (storage_count(desc->disks, desc->n_disks))
        fault = "a guest of another domain gets no disk on shared storage";
    if (fault)
        return vi_fail(false, why, HANDOVER_WHY, "%s", fault);

    struct offered_file saved;
    if (!handover_saved_decode(g, &saved)) /* its file may grow to that */
        sectors = saved.file.stream_bytes / 512;
    for (unsigned i = 0; i < g->n_disks; i++)
        sectors += g->disks[i].sectors;
    return !strcmp(e->def.home, d->me.cert.domain) ||
           quotas_disks_fit(d, e->def.home, &g->uuid, sectors, why, HANDOVER_WHY);
}

_Static_assert(HV_GUESTS_MAX == 1024, "against_off() names it");

/* NULL: nothing speaks against a guest that is off, but perhaps the room that it needs to run. */
static const char *against_off(struct daemon *d, const struct handover_guest *g,
                               const struct vi_id *from, const struct hv_description *desc)
{
    const struct kept_guest *other;
    unsigned kept = host_arrivals(d);
    const struct env *e = envs_by_id(d, &g->env);
    bool visits = !net_is_member(d, from) && !abroad_is_ours(d, e);
    bool is_awaited_node =
        e && desc->kept && !guest_is_hosts_own(desc->options) && daemon_now() < e->invited_until;

    /* The lender's limits are checked when it starts. */
    if ((!net_is_member(d, from) && g->off != HANDOVER_STAYS_OFF) || (visits && !is_awaited_node))
        return "a guest that is off stays in its domain";
    if (host_draining(d))
        return "this host is being drained";
    if (storage_count(desc->disks, desc->n_disks))
        return "a guest with a disk on shared storage migrates only while it runs";

    for (unsigned pos = 0; (other = keeper_next(d->keeper, &pos));) {
        if (other->is.want == WANT_NOTHING)
            continue;
        if (vi_id_equal(&other->is.uuid, &g->uuid) ||
            host_guest_is_called(d, FULL_NAME_OF(desc->name, desc->home), &other->is.uuid,
                                 other->is.name))
            return "this host keeps a guest with the same name or UUID";
        kept++;
    }
    if (visits && kept >= HV_GUESTS_MAX / 2)
        return "this host keeps its other places for its own domain's guests";
    return kept >= HV_GUESTS_MAX ? "this host keeps 1024 guests, which is the most" : NULL;
}

uint64_t policy_take_leased_kb(struct daemon *d, const struct vi_id *guest)
{
    uint64_t kb = 0;

    for (struct leased_room *r = d->orders->leased; r < d->orders->leased + LEASED_KEPT; r++)
        if (vi_id_equal(&r->guest, guest)) {
            kb = r->kb;
            *r = (struct leased_room){0};
        }
    return kb;
}

static void remember_lease(struct daemon *d, const struct handover_guest *g)
{
    struct leased_room room = {.guest = g->uuid};

    (void)policy_take_leased_kb(d, &g->uuid); /* of an attempt that has failed */
    if (envmove_room_of(d, &g->uuid, &g->env, &room.kb))
        d->orders->leased[d->orders->next_leased++ % LEASED_KEPT] = room;
}

/* NULL: no recovery keeps the guest from coming. */
static const char *against_recovery(struct daemon *d, const struct handover_guest *g,
                                    const struct vi_id *from)
{
    if (apart_withholds(d, &g->uuid))
        return "it was recovered here, and nobody has chosen yet: see `violin status`";
    if (!net_is_member(d, from) && envs_successor(d, &g->env))
        return "this domain has adopted its environment, and may have a copy of it";
    return NULL;
}

int policy_admit(struct daemon *d, const struct handover_guest *g, const struct vi_id *from,
                 vi_time offered, const struct hv_description *desc, char why[HANDOVER_WHY])
{
    struct policy_needs needs = {
        .kb = g->kb, .pct = g->pct, .crowds = places_rules_forced(d, from, &g->uuid)};
    const struct env *e = envs_by_id(d, &g->env);
    uint64_t kb;
    double pct;
    const char *against = against_recovery(d, g, from);
    bool leased;
    int err;
    if (host_witness_only(d))
        return vi_fail(VI_EREFUSED, why, HANDOVER_WHY, "this host " HOST_WITNESS_ONLY);
    if (!against && g->off)
        against = against_off(d, g, from, desc);
    if (against)
        return vi_fail(VI_EREFUSED, why, HANDOVER_WHY, "%s", against);
    if (needs.kb < desc->target_kb) /* what it will really take */
        needs.kb = desc->target_kb;
    (void)host_promised(d, HOST_BY_HANDOVER | HOST_BY_PROVISION, &kb, &pct);
    policy_promised(d->policy, daemon_now(), from, &kb, &pct);
    needs.crowds |= policy_may_crowd(d->policy, daemon_now(), from);
    needs.crowds |= queue_here(d, &g->env).awaits_nodes; /* the job that is here will be parked */
    if (envmove_admit(d, &g->uuid, from, &needs, &kb, &pct, &leased) && !g->off)
        return vi_fail(VI_EREFUSED, why, HANDOVER_WHY,
                       "the guest is of another domain, which has not asked for room for it first");
    if (!net_is_member(d, from) && !foreign_may(d, g, from, desc, why))
        return VI_EREFUSED;
    if (!handover_disks_agree(desc, g))
        return vi_fail(VI_EREFUSED, why, HANDOVER_WHY,
                       "its description and its offer name different disks");
    /* Gossip brings a new environment in a moment, and witnesses their word. */
    if ((!e || host_guest_protected(d, &g->uuid)) && daemon_now() - offered < LOOK_MOST)
        return HANDOVER_LOOKS;
    if (!e)
        return vi_fail(VI_ENOTFOUND, why, HANDOVER_WHY, "its environment isn't known here");
    if (host_guest_protected(d, &g->uuid))
        return vi_fail(VI_EAGAIN, why, HANDOVER_WHY,
                       "this host still waits for the word of the guest's witnesses");
    err = environments_here(d, g, from, offered, desc, why);
    if (!err && !host_hypervisor_there(d))
        err = vi_fail(VI_EAGAIN, why, HANDOVER_WHY, "this host's hypervisor can't be reached");
    /* A peer that has just started has its agent and bridges in a moment, and a LAN its proof. */
    if ((err == VI_EAGAIN || err == VI_ETIMEDOUT) && daemon_now() - offered < LOOK_MOST)
        return HANDOVER_LOOKS;
    if (err)
        return err;
    if (places_rules_refuse(d, e, &g->uuid, from, why))
        return VI_EREFUSED;
    if (g->off == HANDOVER_STAYS_OFF)
        return 0;
    /* The policy's count is some seconds old, and lacks the guests that Violin doesn't manage. */
    if (host_guests(d)->n + host_arrivals(d) >= HV_GUESTS_MAX)
        return vi_fail(VI_EFULL, why, HANDOVER_WHY, "this host has %d guests, which is the most",
                       HV_GUESTS_MAX);
    err = policy_can_take(d->policy, &needs, kb, pct, leased ? 0 : host_arrivals(d), why,
                          HANDOVER_WHY);
    /* The policy's figures are some seconds old. An operator may have made room since. */
    if ((err == VI_EFULL || !policy_own_load(d->policy)->total_kb) &&
        daemon_now() - offered < LOOK_MOST && !policy_is_younger(d, offered))
        return HANDOVER_LOOKS;
    if (err && !policy_own_load(d->policy)->total_kb)
        return VI_EAGAIN;
    if (err)
        return VI_EFULL;

    remember_lease(d, g);
    return 0;
}
