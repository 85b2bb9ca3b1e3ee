/* Ends a guest's protection and begins it anew when a disk is attached or detached. A standby with
 * the former recipe would give a detached disk back to the guest, and later delete it with that.
 *
 * own.c describes and enrols a guest that runs. One that is off gets the disks of its record. */
#include "peer/daemon/protect/internal.h"

#include <string.h>

#include "peer/base/assert.h"

/* Also if this host has lost the guest, and is only just learning that. */
static bool has_own_replica(const struct protected_guest *pg)
{
    struct survive_view v;
    return survive_find(pg->d->survive, &pg->guest, &v) &&
           (protect_owns(&v) || v.role == SURVIVE_EVICTED);
}

bool protect_renew(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);
    if (!pg)
        return false;

    if (has_own_replica(pg))
        pg->renewal = RENEWAL_ENDS;
    pg->domid = 0;
    d->protect->next_look = 0;
    return pg->renewal != RENEWAL_NONE;
}

bool protect_is_outdated(const struct daemon *d, const struct vi_id *guest)
{
    const struct protected_guest *pg = protected_find(d, guest);
    return pg && pg->renewal == RENEWAL_ENDS;
}

/* ---- guests that are off ---- */

/* Finds a change that an earlier process couldn't tell the witnesses. */
static bool record_has_other_disks(const struct protected_guest *pg)
{
    const struct kept_guest *kept = protected_kept(pg);
    struct hv_description next;
    struct vi_id id;
    unsigned n = 0;

    if (!kept || !guest_described(&kept->is, &next))
        return false;

    for (unsigned place = 0; place < GUEST_DISKS; place++) {
        if (!guest_was_detached(next.options, place) ||
            guest_was_detached(pg->recipe.description.options, place))
            continue;
        guest_disk_id(&pg->guest, place, &id);
        if (protected_has_disk(pg, &id))
            return true;
    }
    for (unsigned i = 0; i < next.n_disks; i++) {
        if (next.disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (!protected_has_disk(pg, &next.disks[i].id))
            return true;
        n++;
    }
    return n != pg->recipe.n_disks;
}

/* False: it can't be protected before its next start. */
static bool take_recorded_disks(struct protected_guest *pg)
{
    const struct kept_guest *kept = keeper_find(pg->d->keeper, &pg->guest);
    struct recipe r = {.kb = pg->recipe.kb - pg->recipe.description.target_kb};
    uint8_t bytes[RECIPE_MAX];

    VI_ASSERT(!has_own_replica(pg)); /* a replica's disks never change */
    if (!kept || !guest_described(&kept->is, &r.description) || !protect_list_disks(pg->d, &r))
        return false;

    const struct env *e = envs_by_id(pg->d, &kept->is.env);
    if (!e || !e->protection.on || (r.n_disks && !e->protection.disks))
        return false;

    r.description.kept = kept->is.origin == ORIGIN_MADE;
    r.description.boot_kb = r.description.wanted_kb = 0;
    memset(r.description.cpu_features, 0, sizeof r.description.cpu_features);
    r.kb += r.description.target_kb;
    int len = recipe_encode(&r, bytes);
    return len > 0 && !protected_set_recipe(pg, bytes, (size_t)len) && protected_kept(pg);
}

static void begin_while_off(struct protected_guest *pg)
{
    if (!take_recorded_disks(pg)) {
        pg->renewal = RENEWAL_NONE;
        return;
    }

    pg->ends = false;
    (void)protected_enrol(pg); /* if it fails, the next look tries again */
}

/* ---- every second ---- */

void protected_tend_renewal(struct protected_guest *pg)
{
    struct daemon *d = pg->d;

    if (!pg->hash || !host_owns(d, &pg->guest)) {
        pg->renewal = RENEWAL_NONE;
        return;
    }

    bool rests = !host_guest(d, &pg->guest) && !host_is_moving(d, &pg->guest);
    if (has_own_replica(pg)) {
        if (rests && !pg->ends && record_has_other_disks(pg))
            pg->renewal = RENEWAL_ENDS;
        return;
    }

    if (pg->renewal == RENEWAL_ENDS) {
        pg->renewal = RENEWAL_BEGINS;
        pg->needed_at = daemon_now();
    }
    if (pg->renewal == RENEWAL_BEGINS && rests && host_disks(d)->known)
        begin_while_off(pg);
}
