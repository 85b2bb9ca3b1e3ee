/* Makes a protected guest's recipe from its record, whether the guest runs or not.
 *
 *   what has changed                  what the standby does
 *   settings, name, weight, a disc    it keeps its copy, and fetches the recipe
 *   an image, a network, a size       it is invited again, and catches up
 *   the set of writable disks         the same, but in a new register
 *
 * A replica's writable disks never change: they are the ones that are released, retired or
 * discarded at its end. So in the last case the protection ends, and begins anew. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/failed.h"

/* Also if this host has lost the guest, and is only just learning that. */
static bool find_own_replica(const struct daemon *d, const struct vi_id *guest,
                             struct survive_view *v)
{
    return survive_find(d->survive, guest, v) && (protect_owns(v) || v->role == SURVIVE_EVICTED);
}

/* ---- the recipe ---- */

/* False: the list of disks lacks a true copy. */
static bool list_disks(const struct protected_guest *pg, bool has_standby, struct recipe *r)
{
    struct hv_description *desc = &r->description;

    for (unsigned i = 0; i < desc->n_disks; i++) {
        const struct disk_info *disk = host_disk(pg->d, &desc->disks[i].id);

        storage_set_proof(&desc->disks[i], 0); /* each standby asks for its own */
        if (desc->disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (!disk || disk->record.kind != DISK_TRUE || r->n_disks == HANDOVER_DISKS)
            return false;

        /* A migration changes the generation and perhaps the name, but keeps the standby copy. */
        const struct handover_disk *was = recipe_disk(&pg->recipe, &disk->record.id);
        bool stays = has_standby && was && was->sectors == disk->record.sectors;
        struct handover_disk *k = &r->disk[r->n_disks++];

        snprintf(k->name, sizeof k->name, "%s", stays ? was->name : disk->record.name);
        k->id = disk->record.id;
        k->sectors = disk->record.sectors;
        k->generation = stays ? was->generation : disk->record.generation;
    }
    return true;
}

static bool describe(const struct protected_guest *pg, const struct found_guest *g,
                     struct recipe *r)
{
    struct hv_description *desc = &r->description;
    uint64_t extra_kb = pg->recipe.kb - pg->recipe.description.target_kb;

    if (!guest_described(&g->kept->is, desc))
        return false;

    /* Only a migration needs these. */
    desc->boot_kb = desc->wanted_kb = 0;
    memset(desc->cpu_features, 0, sizeof desc->cpu_features);
    hv_options_drop(desc->options, HV_OPTION_ENVIRONMENTS);
    hv_options_drop(desc->options, HV_OPTION_OWN_KB);
    hv_options_drop(desc->options, GUEST_LACKS); /* a standby has its own copy */
    protect_note_wait(pg->d, g->kept, desc);
    if (g->kept->settings.locked)
        (void)hv_options_add(desc->options, RECIPE_LOCK "1\n");

    desc->kept = g->kept->is.origin == ORIGIN_MADE;
    r->kb = desc->target_kb + (g->listed && !g->listed->unread ? g->listed->extra_kb : extra_kb);
    r->made_of = pg->recipe.made_of;
    return true;
}

/* A standby that took a detached disk for the guest's own would delete it with the guest. */
static bool has_other_disks(const struct protected_guest *pg, const struct hv_description *next)
{
    unsigned n = 0;

    for (const struct hv_disk *k = next->disks; k < next->disks + next->n_disks; k++) {
        if (k->kind != HV_DISK_MOVABLE)
            continue;

        unsigned place = guest_disk_place(&pg->guest, &k->id);
        bool was_disowned = place < GUEST_DISKS && guest_was_detached(next->options, place) &&
                            !guest_was_detached(pg->recipe.description.options, place);
        if (was_disowned || !protected_has_disk(pg, &k->id))
            return true;
        n++;
    }
    return n != pg->recipe.n_disks;
}

/* e: NULL if it has no register. */
static bool take_recipe(struct protected_guest *pg, const struct survive_entry *e, struct recipe *r)
{
    bool has_standby = e && survive_has_standby(e);
    uint8_t bytes[RECIPE_MAX];

    int len = list_disks(pg, has_standby, r) ? recipe_encode(r, bytes) : VI_EAGAIN;
    if (len < 0)
        return false;
    if (recipe_hash(bytes, (size_t)len) == pg->hash ||
        (has_standby && recipe_starts_alike(r, &pg->recipe)))
        return true;

    bool standbys_fit = e && (e->recipe == pg->hash || e->recipe == pg->amends);
    uint64_t amends = standbys_fit && recipe_amends(r, &pg->recipe) ? e->recipe : 0;
    if (protected_set_recipe(pg, bytes, (size_t)len))
        return false;

    pg->amends = amends;
    pg->d->protect->changed = true;
    return true;
}

static void begin_renewal(struct protected_guest *pg, struct kept_guest *kept,
                          const struct survive_entry *e)
{
    if (survive_has_standby(e))
        pg->former_standby = e->standby[0].host;
    pg->needed_at = daemon_now();
    pg->d->protect->changed |= !kept->is.renews;
    (void)keeper_set_renews(pg->d->keeper, kept, true);
}

bool protected_follow(struct protected_guest *pg)
{
    struct survive_view v;
    struct found_guest g;
    struct recipe r = {0};
    bool has_replica = survive_find(pg->d->survive, &pg->guest, &v);

    if ((has_replica && v.role != SURVIVE_OWNER) || !host_find_by_id(pg->d, &pg->guest, &g) ||
        !g.kept || !describe(pg, &g, &r))
        return false;

    if (has_replica && (g.kept->is.renews || has_other_disks(pg, &r.description))) {
        begin_renewal(pg, g.kept, v.entry);
        return false;
    }

    /* A migration's target fetches the present recipe. */
    return !host_is_moving(pg->d, &pg->guest) && take_recipe(pg, has_replica ? v.entry : NULL, &r);
}

/* ---- a protection that begins anew ---- */

/* own.c enrols a guest that runs. What fails here is tried again at the next look. */
static void renew(struct daemon *d, struct kept_guest *kept)
{
    const struct vi_id *guest = &kept->is.uuid;
    const struct env *e = envs_by_id(d, &kept->is.env);
    struct survive_view v;

    if (!e || survive_find(d->survive, guest, &v))
        return;
    if (!env_protects(&e->protection, guest, kept->is.name)) {
        (void)keeper_set_renews(d->keeper, kept, false);
        return;
    }

    struct protected_guest *pg = protected_get(d, guest);
    bool rests = guests_is_unlisted(d, kept) && !host_has_job(d, guest, JOBS_RESTORING);
    if (!pg || !rests || !protected_follow(pg) || !protected_kept(pg) ||
        (pg->recipe.n_disks && !e->protection.disks))
        return;

    pg->ends = false;
    (void)protected_enrol(pg);
}

void protect_renew_stopped(struct daemon *d)
{
    struct kept_guest *kept;

    for (unsigned pos = 0; (kept = keeper_next(d->keeper, &pos));)
        if (kept->is.renews)
            renew(d, kept);
}

/* ---- for commands ---- */

bool protect_interrupt(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);
    struct survive_view v;
    struct found_guest g;

    if (pg && find_own_replica(d, guest, &v) && host_find_by_id(d, guest, &g) && g.kept)
        begin_renewal(pg, g.kept, v.entry);
    else if (pg)
        pg->ends = true;
    return !host_guest_protected(d, guest);
}

bool protect_is_outdated(struct daemon *d, const struct vi_id *guest)
{
    struct protected_guest *pg = protected_find(d, guest);
    struct kept_guest *kept = keeper_find(d->keeper, guest);
    struct found_guest found;
    struct survive_view v;

    if (pg && find_own_replica(d, guest, &v)) {
        if (!host_find_by_id(d, guest, &found)) /* an operator has removed it */
            return !protect_interrupt(d, guest);

        bool is_founded = v.entry->n_voters > 0;
        return !protected_follow(pg) ||
               (is_founded && !(v.entry->recipe == pg->hash && v.recipe_has_spread));
    }

    /* The next command may be a migration, which takes only a protection along that has begun. */
    if (kept && kept->is.renews)
        renew(d, kept);
    return false;
}
