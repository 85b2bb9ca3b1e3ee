/* Proposes witnesses and standbys among the living members, as the matcher ranks them. */
#include "peer/daemon/protect/internal.h"

#include <string.h>

#include "policy/place/standby.h"

_Static_assert(PLACE_CANDIDATES == SURVIVE_CANDIDATES, "a hook proposes the whole list");

static struct place_host describe_host(struct daemon *d, const struct vi_id *id)
{
    struct place_host h = {.id = *id};
    struct gossip_summary s;

    if (!gossip_summary_get(d->gossip, daemon_now(), id, &s))
        h.age = VI_NEVER;
    else if (policy_summary_decode(&h.load, s.bytes, s.len))
        h.load = (struct policy_load){0}; /* it has no hypervisor */
    return h;
}

/* Lists the standbys for a guest of this host, or with a `guest` of NULL witnesses. */
static unsigned best_hosts(struct daemon *d, const struct vi_id *key,
                           const struct place_guest *guest, struct vi_id *out)
{
    struct place_candidates best = {*key, .guest = guest};
    struct gossip_member m;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);) {
        if (m.state != GOSSIP_ALIVE || (guest && m.self) || !place_may_be_candidate(&best, &m.id))
            continue;

        const struct place_host h = describe_host(d, &m.id);
        place_add_candidate(&best, &h);
    }

    memcpy(out, best.host, best.n * sizeof *out);
    return best.n;
}

/* Such a disk may get a snapshot at any time. */
static bool has_disk_in_pool(const struct protected_guest *pg)
{
    for (unsigned i = 0; i < pg->recipe.n_disks; i++) {
        const struct disk_info *k = host_disk(pg->d, &pg->recipe.disk[i].id);

        if (k && k->volume[0])
            return true;
    }
    return false;
}

/* Adds what the guest needs to boot, for which it uses all its vCPUs. */
static struct place_guest with_size(const struct protected_guest *pg, struct place_guest asks)
{
    asks.kb = pg->recipe.kb;
    asks.pct = 100.0 * pg->recipe.description.vcpus;
    policy_add_limits(pg->d->policy, policy_own_load(pg->d->policy)->capacity_pct, &asks);
    return asks;
}

bool protect_lacks_cpus(void *arg, const struct vi_id *guest)
{
    struct daemon *d = arg;
    const struct protected_guest *pg = protected_find(d, guest);
    if (!pg)
        return false;

    const struct place_guest asks = with_size(pg, (struct place_guest){0});
    return !place_has_cpus_to_boot(&asks, policy_own_load(d->policy));
}

unsigned protect_witnesses(void *arg, const struct vi_id *env, struct vi_id *out)
{
    return best_hosts(arg, env, NULL, out);
}

unsigned protect_standbys(void *arg, const struct vi_id *guest, struct vi_id *out)
{
    const struct protected_guest *pg = protected_find(arg, guest);
    const struct hv_guest *g = host_guest(arg, guest);

    /* A guest that has just come gets a new recipe, for which its disks would be copied again. */
    if (pg && g && g->state == HV_RUNNING && pg->domid != g->domid && !pg->why[0] &&
        pg->recipe.n_disks)
        return 0;

    const struct env *e = pg ? envs_by_id(arg, &pg->recipe.description.vifs[0].environment) : NULL;
    if (!e)
        return 0;

    struct place_guest asks =
        with_size(pg, places_asks(arg, &e->def.id, guest, pg->recipe.description.name));
    asks.standby = pg->former_standby;
    asks.needs_pool = has_disk_in_pool(pg);
    return best_hosts(arg, guest, &asks, out);
}
