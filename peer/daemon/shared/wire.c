/* See wire.h. */
#include "peer/daemon/shared/wire.h"

#include <string.h>

#include "peer/base/bytes.h"

static uint64_t hash_of(const char *target)
{
    struct vi_id all;

    vi_id_hash(&all, "violin shared target", target, strlen(target), "", 0);
    return get_be(all.b, 8);
}

void shared_disks_of(struct shared_disks *out, const struct vi_id *guest,
                     const struct hv_disk *disks, unsigned n)
{
    struct storage_id id;

    *out = (struct shared_disks){.guest = *guest};
    for (unsigned i = 0; i < n; i++)
        if (storage_id_of(&disks[i], &id))
            out->disk[out->n++] = (struct shared_disk){.target = hash_of(id.target),
                                                       .identity = id.identity,
                                                       .proof = id.proof,
                                                       .readonly = disks[i].readonly};
}

bool shared_disks_prove(const struct shared_disks *proofs, struct hv_description *d)
{
    struct storage_id id;
    unsigned n = 0;

    if (!vi_id_equal(&proofs->guest, &d->uuid) || proofs->n != storage_count(d->disks, d->n_disks))
        return false;
    for (unsigned i = 0; i < d->n_disks; i++) {
        if (!storage_id_of(&d->disks[i], &id))
            continue;
        const struct shared_disk *k = &proofs->disk[n++];
        if (k->target != hash_of(id.target) || k->identity != id.identity)
            return false;
        storage_set_proof(&d->disks[i], k->proof);
    }
    return true;
}

static bool is_printable(const char *text)
{
    while (*text >= ' ' && *text <= '~')
        text++;
    return !*text;
}

/* clang-format off */
const struct codec shared_disks_codec = CODEC(shared_disks, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(shared_disks, guest),
    F_LIST(shared_disks, disk, n, F_TUPLE(
        F_ANY(shared_disks, disk[0].target),
        F_ANY(shared_disks, disk[0].identity),
        F_ANY(shared_disks, disk[0].proof),
        F_BOOL(shared_disks, disk[0].readonly))),
    F_LATER));

const struct codec shared_rival_codec = CODEC(shared_rival, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(shared_rival, disk, HV_DISKS_MAX - 1),
    F_NAME(shared_rival, name, is_printable),
    F_LATER));
/* clang-format on */
