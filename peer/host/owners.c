/* Remembers which host owns each guest that has migrated from or to this host. The store keeps it,
 * so that a guest that starts on a host which has given it away is recognised as an old copy. */
#include "peer/host/internal.h"

#include "peer/base/codec.h"
#include "peer/base/log.h"

struct owned_guest *host_owner_find(const struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < d->host->owned_places; i++)
        if (d->host->owned[i].used && vi_id_equal(&d->host->owned[i].guest, guest))
            return &d->host->owned[i];
    return NULL;
}

const struct owned_guest *host_owner_next(const struct daemon *d, unsigned *pos)
{
    while (*pos < d->host->owned_places) {
        const struct owned_guest *o = &d->host->owned[(*pos)++];
        if (o->used)
            return o;
    }
    return NULL;
}

uint64_t host_guest_epoch(const struct daemon *d, const struct vi_id *guest)
{
    const struct owned_guest *o = host_owner_find(d, guest);
    return o ? o->epoch : 1;
}

bool host_owns(const struct daemon *d, const struct vi_id *guest)
{
    const struct owned_guest *o = host_owner_find(d, guest);
    return !o || vi_id_equal(&o->owner, &d->me.id);
}

/* Returns a free place, or else that of the guest that was given away longest ago. NULL: this host
 * owns all of them. */
static struct owned_guest *place(struct daemon *d)
{
    struct owned_guest *old = NULL;
    for (unsigned i = 0; i < OWNED_MAX; i++) {
        struct owned_guest *o = &d->host->owned[i];
        d->host->owned_places += i == d->host->owned_places;
        if (!o->used)
            return o;
        if (!vi_id_equal(&o->owner, &d->me.id) && (!old || o->at < old->at))
            old = o;
    }
    return old;
}

/* clang-format off */
static const struct codec owner_codec = CODEC(owned_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(owned_guest, owner),
    F_ANY(owned_guest, epoch),
    F_ANY(owned_guest, at)));
/* clang-format on */

void host_owner_set(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                    uint64_t epoch)
{
    struct owned_guest *o = host_owner_find(d, guest);
    uint8_t b[64];
    if (!o)
        o = place(d);
    if (!o)
        return;
    o->used = true;
    o->guest = *guest;
    o->owner = *owner;
    o->epoch = epoch;
    o->at = vi_clock_wall();
    if (store_put(d->store, STORE_OWNER, guest, b,
                  codec_encode_fitting(&owner_codec, o, b, sizeof b)))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

void host_owner_learn(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                      uint64_t epoch)
{
    host_owner_set(d, guest, owner, epoch);
    d->host->hooks->given(d, guest);
    host_look_again(d);
}

static bool stored(void *arg, const struct vi_id *key, const void *value, size_t len)
{
    struct daemon *d = arg;
    struct owned_guest *o = place(d);
    if (!o)
        return false;
    o->used = codec_decode(&owner_codec, o, value, len) == 0;
    o->guest = *key;
    return true;
}

void host_owner_load(struct daemon *d)
{
    (void)store_each(d->store, STORE_OWNER, stored, d);
}
