/* Lets a known difference follow its guest: see peer/common/keeper/doubt.h.
 *
 * While the disk has both copies that were compared, the doubt just repeats the ledger, and ends
 * with a repair. After a failover, a migration or a new standby copy, nobody can compare those two
 * any more. The doubt is *inherited* then, and only an operator ends it. */
#include "peer/daemon/disks/verify/internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/bytes.h"
#include "peer/base/text.h"
#include "peer/common/keeper/doubt.h"

uint32_t doubts_finder(const struct vi_id *disk, const struct vi_id *standby_copy)
{
    struct vi_id id;

    vi_id_hash(&id, "violin standby copy", disk->b, VI_ID_SIZE, standby_copy->b, VI_ID_SIZE);
    return get_be32(id.b);
}

/* Most guests have none, and needn't be decoded. */
static bool mentions_doubt(const struct kept_guest *g)
{
    return guest_is_kept(&g->is) && guest_record_has_line(&g->is, "~" DOUBT_OPTION);
}

/* The disk that an inherited doubt is about; otherwise NULL. */
static const struct disk_info *heir_of(const struct daemon *d, const struct hv_description *desc,
                                       const struct guest_doubt *doubt)
{
    const struct hv_disk *listed = guest_disk_by_vdev(desc->disks, desc->n_disks, doubt->vdev);
    const struct disk_info *k = listed ? host_disk(d, &listed->id) : NULL;
    const struct verified_disk *v = k ? verify_find(d, &listed->id) : NULL;
    bool has_both_copies = v && v->ledger.generation == k->record.generation &&
                           doubt->finder == doubts_finder(&v->id, &v->ledger.standby);

    return has_both_copies ? NULL : k;
}

/* ---- changing */

static void add_own(const struct daemon *d, struct hv_description *desc, const struct hv_disk *disk)
{
    const struct verified_disk *v = verify_find(d, &disk->id);
    const struct disk_info *k = host_disk(d, &disk->id);

    if (disk->kind != HV_DISK_MOVABLE || !v || !k || !v->ledger.differences.n ||
        v->ledger.generation != k->record.generation)
        return;

    struct verify_ranges ranges = v->ledger.differences;
    struct guest_doubt doubt = {.finder = doubts_finder(&v->id, &v->ledger.standby)};

    snprintf(doubt.vdev, sizeof doubt.vdev, "%s", disk->vdev);
    verify_ranges_limit(&ranges, DOUBT_RANGES);
    for (; doubt.n < ranges.n; doubt.n++)
        doubt.at[doubt.n] = ranges.at[doubt.n].range;
    (void)guest_doubt_add(desc->options, &doubt);
}

/* A disk that isn't listed yet may be on its way. */
static bool stays(const struct daemon *d, const struct hv_description *desc,
                  const struct guest_doubt *doubt, const struct vi_id *accepted)
{
    const struct hv_disk *listed = guest_disk_by_vdev(desc->disks, desc->n_disks, doubt->vdev);

    if (!listed || (accepted && vi_id_equal(&listed->id, accepted)))
        return false;
    return !host_disk(d, &listed->id) || heir_of(d, desc, doubt);
}

static bool have_same_doubts(const char *a, const char *b)
{
    char of_a[HV_OPTIONS_MAX] = "", of_b[HV_OPTIONS_MAX] = "";

    guest_doubts_copy(of_a, a);
    guest_doubts_copy(of_b, b);
    return !strcmp(of_a, of_b);
}

/* accepted: a disk whose inherited doubts end; may be NULL. */
static int renew(struct daemon *d, struct kept_guest *g, const struct vi_id *accepted)
{
    struct hv_description was, next;
    struct guest_doubt doubt;

    if (!guest_described(&g->is, &was))
        return 0;

    next = was;
    hv_options_drop(next.options, DOUBT_OPTION);
    for (size_t pos = 0; guest_doubt_next(was.options, &pos, &doubt);)
        if (stays(d, &was, &doubt, accepted))
            (void)guest_doubt_add(next.options, &doubt);
    for (unsigned i = 0; i < next.n_disks; i++)
        add_own(d, &next, &next.disks[i]);

    if (have_same_doubts(was.options, next.options))
        return 0;
    return keeper_change(d->keeper, g,
                         &(struct guest_change){GUEST_DESCRIBE, .description = &next});
}

void doubts_publish(struct daemon *d)
{
    struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct vi_id *id = &g->is.uuid;
        bool has_any = mentions_doubt(g) || (guest_is_kept(&g->is) && verify_guest_differs(d, id));

        if (has_any && host_owns(d, id) && !host_is_moving(d, id))
            (void)renew(d, g, NULL);
    }
}

int doubts_accept(struct daemon *d, const struct found_guest *user, const struct vi_id *disk)
{
    return renew(d, user->kept, disk);
}

/* ---- looking */

/* disk: NULL for the guest's first doubtful one. Returns it, or NULL. */
static const struct disk_info *find_inherited(const struct daemon *d, const struct kept_guest *g,
                                              const struct vi_id *disk, struct verify_ranges *out)
{
    const struct disk_info *found = NULL;
    struct hv_description desc;
    struct guest_doubt doubt;

    out->n = 0;
    if (!g || !mentions_doubt(g) || !host_owns(d, &g->is.uuid) || !guest_described(&g->is, &desc))
        return NULL;

    for (size_t pos = 0; guest_doubt_next(desc.options, &pos, &doubt);) {
        const struct disk_info *k = heir_of(d, &desc, &doubt);

        if (!k || (found && k != found) || (disk && !vi_id_equal(&k->record.id, disk)))
            continue;
        found = k;
        for (unsigned i = 0; i < doubt.n; i++)
            verify_ranges_unite(out, doubt.at[i]);
    }
    return found;
}

bool verify_guest_is_doubtful(const struct daemon *d, const struct vi_id *guest)
{
    struct verify_ranges unused;

    return find_inherited(d, keeper_find(d->keeper, guest), NULL, &unused);
}

bool doubts_of_disk(const struct daemon *d, const struct vi_id *disk, struct verify_ranges *out)
{
    struct found_guest user;

    return host_find_by_disk(d, disk, &user) && find_inherited(d, user.kept, disk, out);
}

/* The latest doubts come last, and their copies are the least likely to be set aside already. */
void verify_name_disputed(const struct daemon *d, const struct vi_id *disk, struct diskcopy *out)
{
    struct hv_description desc;
    struct guest_doubt doubt;
    struct found_guest user;
    unsigned n = 0;

    if (!host_find_by_disk(d, disk, &user) || !user.kept || !mentions_doubt(user.kept) ||
        !guest_described(&user.kept->is, &desc))
        return;

    for (size_t pos = 0; guest_doubt_next(desc.options, &pos, &doubt);) {
        const struct hv_disk *listed = guest_disk_by_vdev(desc.disks, desc.n_disks, doubt.vdev);

        if (listed && vi_id_equal(&listed->id, disk))
            out->disputed[n++ % DISKCOPY_DISPUTED] = doubt.finder;
    }
    out->n_disputed = MIN(n, DISKCOPY_DISPUTED);
}

unsigned doubts_describe(const struct daemon *d, char out[WARNING_TEXT])
{
    struct verify_ranges ranges;
    const struct kept_guest *g;
    unsigned n = 0;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct disk_info *k = find_inherited(d, g, NULL, &ranges);
        if (!k || n++)
            continue;

        snprintf(out, WARNING_TEXT, "disk %s may be wrong, because its former copies differed in ",
                 k->record.name);
        verify_ranges_text(&ranges, out, WARNING_TEXT);
        vi_text_add(out, WARNING_TEXT, ": check its data, and use `violin disk verify %s --accept`",
                    k->record.name);
    }
    return n;
}
