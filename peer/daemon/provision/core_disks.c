/* Writable disks that are made with their guest and removed with it. Their ids follow from the
 * guest's UUID, so that after a crash each of them is still known. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/daemon/provision/deleted.h"
#include "peer/daemon/provision/seed.h"

void provision_disk_name(const char *guest_name, unsigned place, char out[HV_NAME_MAX])
{
    snprintf(out, HV_NAME_MAX, "%.*s-xvd%c", HV_NAME_MAX - 8, guest_name, (char)('a' + place % 26));
}

void provision_disks_of_spec(const struct provision_spec *s, struct guest_disks *out)
{
    memset(out, 0, sizeof *out);
    for (unsigned i = 0; i < s->n_disks; i++) {
        out->sectors[i] = s->sectors[i];
        if (s->sectors[i])
            memcpy(out->image[i], s->disk[i], HV_HASH_SIZE);
    }
}

bool provision_disks_fit(const struct guest_disks *k, const struct hv_description *d)
{
    bool there[GUEST_DISKS] = {false};
    for (unsigned i = 0; i < d->n_disks; i++) {
        unsigned p = guest_disk_place(&d->uuid, &d->disks[i].id);
        if (d->disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (p == GUEST_DISKS || there[p])
            return false;
        there[p] = true;
    }
    for (unsigned i = 0; i < GUEST_DISKS; i++)
        if (there[i] != (k->sectors[i] > 0) || k->sectors[i] > DISK_SECTORS_MAX)
            return false;
    return true;
}

uint64_t provision_spec_hash(const struct hv_description *d, const struct guest_disks *k)
{
    struct hv_description c = *d;
    uint8_t b[HV_DESCRIPTION_MAX];
    struct vi_id h;
    uint64_t print = 0;
    bool any = false;
    int n;
    memset(&c.uuid, 1, sizeof c.uuid);
    memset(c.cpu_features, 0, sizeof c.cpu_features);
    c.target_kb = 4096;
    c.weight = 1;
    c.cap = 0;
    (void)guest_first_name(d->options, c.name);
    /* A guest that was restored on a rebuilt site has the MACs of its former environment. */
    for (unsigned i = 0; i < c.n_vifs; i++)
        provision_mac(&c.vifs[0].environment, c.vifs[i].mac[5], c.vifs[i].mac);
    /* A head's outside bridge may have been declared since. */
    memset(&c.vifs[1].environment, 0, sizeof c.vifs[1].environment);
    c.n_disks = 0;
    /* Its other options aren't part of a spec. */
    snprintf(c.options, sizeof c.options, "%s",
             hv_option(d->options, GUEST_UEFI) ? GUEST_UEFI : "");
    if (seed_belongs_to(d))
        memset(c.kernel, 0, sizeof c.kernel);
    for (unsigned i = 0; i < d->n_disks; i++) {
        unsigned p = guest_disk_place(&d->uuid, &d->disks[i].id);
        bool movable = d->disks[i].kind == HV_DISK_MOVABLE;
        if (movable && p == GUEST_DISKS)
            continue; /* an operator has attached it later */
        if (!movable && d->type == HV_HVM)
            continue; /* a disc */
        c.disks[c.n_disks] = d->disks[i];
        if (movable)
            memset(&c.disks[c.n_disks].id, (int)p + 1, sizeof c.disks[0].id);
        any |= movable;
        c.n_disks++;
    }
    n = hv_description_encode(&c, b, sizeof b);
    vi_id_hash(&h, "violin guest's makings", b, n > 0 ? (size_t)n : 0,
               any ? (const uint8_t *)k->sectors : NULL, any ? sizeof k->sectors : 0);
    memcpy(&print, h.b, sizeof print);
    return print;
}

uint64_t provision_disks_promised(const struct provision *m, const struct vi_id *guest)
{
    uint64_t sectors = 0;
    bool before = true;
    for (unsigned i = 0; i < PROVISION_HERE; i++) {
        const struct provision_guest *g = &m->guest[i];
        if (guest && g->used && vi_id_equal(&g->is.uuid, guest))
            before = false;
        else if (g->used && ((g->phase == PHASE_CHECKING && before) || g->phase == PHASE_LEASED ||
                             (g->phase == PHASE_MAKING && !g->disks_there)))
            for (unsigned k = 0; k < GUEST_DISKS; k++)
                sectors += g->is.disks.sectors[k];
    }
    return sectors;
}

void provision_copied(struct provision *m, const struct vi_id *guest, unsigned percent)
{
    struct provision_guest *g = provision_guest_find(m, guest);
    if (g && g->copying)
        g->percent = percent > 100 ? 100 : percent;
}

/* ---- disks that were deleted ---- */

/* A detached disk has no sectors here, so it isn't noted. */
void provision_note_deleted(struct provision *m, vi_time now, const struct guest_record *g)
{
    for (unsigned i = 0; i < GUEST_DISKS; i++) {
        if (!g->disks.sectors[i])
            continue;

        struct provision_deleted *k = &m->deleted[m->n_deleted++ % ARRAY_SIZE(m->deleted)];
        guest_disk_id(&g->uuid, i, &k->disk);
        k->until = now + VI_HOUR;
    }
}

bool provision_disk_was_deleted(const struct provision *m, vi_time now, const struct vi_id *disk)
{
    for (unsigned i = 0; i < ARRAY_SIZE(m->deleted); i++)
        if (vi_id_equal(&m->deleted[i].disk, disk) && now < m->deleted[i].until)
            return true;
    return false;
}

void provision_disk_restored(struct provision *m, const struct vi_id *disk)
{
    for (unsigned i = 0; i < ARRAY_SIZE(m->deleted); i++)
        if (vi_id_equal(&m->deleted[i].disk, disk))
            m->deleted[i].until = 0;
}
