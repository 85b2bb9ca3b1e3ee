/* See packing.h. An answer tells the source whether this host has a block. So the destination
 * decides by its own knowledge what a guest's streams may find, and a guest with cards in several
 * environments shares with none. An owner's guests share only with each other. */
#include "peer/daemon/handover/packing.h"

#include <stdio.h>
#include <string.h>

#include "peer/daemon/handover/internal.h"

/* So long a library stays, so that the next guest of an environment that moves finds it. */
#define LINGER (30 * VI_SEC)

static bool may_share(const struct env *e)
{
    return e && !e->migration.packing_off && !e->migration.sharing_off;
}

struct pack_options packing_for(struct daemon *d, const struct handover_guest *g,
                                const struct block_finder *blocks)
{
    const struct env *e = envs_by_id(d, &g->env);
    struct pack_options o = {
        .packs = e && !e->migration.packing_off, .shares = may_share(e), .blocks = blocks};
    const struct hv_guest *runs = host_guest(d, &g->uuid);

    for (unsigned i = 0; runs && i < runs->n_vifs; i++) {
        const struct env *other = envs_by_bridge(d, runs->vifs[i].bridge);
        o.packs &= !other || !other->migration.packing_off;
    }
    return o;
}

/* ---- the destination ---- */

static const char *owner_of(const struct env *e, const char *guest)
{
    return envs_owner(envs_if_granted(e, guest));
}

/* Returns NULL if there are too many. */
static struct env_library *library_of(struct daemon *d, const struct vi_id *env, const char *owner)
{
    struct env_library *all = d->streams->libraries, *e = NULL;
    struct pack_naming naming = {.hash = library_fastest_hash()};

    for (unsigned i = 0; i < PACKING_LIBRARIES; i++) {
        if (all[i].library && vi_id_equal(&all[i].env, env) && !strcmp(all[i].owner, owner))
            return &all[i];
        if (!all[i].library)
            e = &all[i];
    }

    vi_rng_bytes(&d->rng, naming.salt, sizeof naming.salt);
    if (!e || !(e->library = library_new(&naming)))
        return NULL;
    e->env = *env;
    snprintf(e->owner, sizeof e->owner, "%s", owner);
    e->lender = NULL;
    return e;
}

static unsigned shelve(struct daemon *d, struct env_library *e, const struct vi_id *disk,
                       uint64_t sectors)
{
    if (!e->lender)
        e->lender = lender_open(d);
    return shelve_disk(e, disk, sectors);
}

static void shelve_images(struct daemon *d, struct env_library *e, const struct hv_disk *disks,
                          unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (disks[i].kind == HV_DISK_IMAGE)
            (void)shelve_image(d, e, disks[i].hash);
}

static void shelve_siblings(struct daemon *d, struct env_library *e, const struct env *env)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        const struct hv_guest *g = &host_guests(d)->guest[i];

        if (envs_of_guest(d, g) != env || envs_joined_by(d, g) ||
            strcmp(owner_of(env, g->name), e->owner) != 0)
            continue;
        shelve_images(d, e, g->disks, g->n_disks);
        for (unsigned k = 0; k < g->n_disks; k++) {
            const struct disk_info *has =
                g->disks[k].kind == HV_DISK_MOVABLE ? host_disk(d, &g->disks[k].id) : NULL;
            if (has)
                (void)shelve(d, e, &has->record.id, has->record.sectors);
        }
    }
}

static bool is_only_in(const struct hv_description *desc, const struct vi_id *env)
{
    for (unsigned i = 0; i < desc->n_vifs; i++)
        if (!vi_id_equal(&desc->vifs[i].environment, env))
            return false;
    return true;
}

void packing_let_in(struct daemon *d, const struct handover_guest *g,
                    const struct handover_disk *disk, const void *done_arg)
{
    struct hv_description desc;
    struct unpack_options o = {.differences = !disk};
    const struct env *env = envs_by_id(d, &g->env);
    struct env_library *e = NULL;

    if (may_share(env) && !hv_description_decode(&desc, g->description, g->description_len) &&
        is_only_in(&desc, &g->env))
        e = library_of(d, &g->env, owner_of(env, desc.name));

    if (e) { /* what is most likely to help is read first */
        shelve_images(d, e, desc.disks, desc.n_disks);
        if (disk)
            o.shelf = shelve(d, e, &disk->id, disk->base ? disk->sectors : 0);
        shelve_siblings(d, e, env);
        o.library = e->library;
        e->used_at = daemon_now();
    }
    bulk_server_unpack(net_bulk(d), done_arg, &o);
}

static bool is_awaited(const struct daemon *d, const struct vi_id *env)
{
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && v.role == HANDOVER_DESTINATION && vi_id_equal(&v.guest->env, env))
            return true;
    return false;
}

void packing_tidy(struct daemon *d, bool all)
{
    for (unsigned i = 0; i < PACKING_LIBRARIES; i++) {
        struct env_library *e = &d->streams->libraries[i];

        if (e->library && !all && is_awaited(d, &e->env))
            e->used_at = daemon_now();
        if (!e->library || (!all && daemon_now() < e->used_at + LINGER))
            continue;
        library_release(e->library);
        lender_release(e->lender);
        e->library = NULL;
    }
}
