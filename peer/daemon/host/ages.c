/* Knows since when each guest has run on this host. If a guest runs twice, that tells the copy from
 * the original (peer/daemon/handover/copies.c). The store keeps it, because a restart of this
 * process must not make a copy look old. */
#include "peer/daemon/host/internal.h"

_Static_assert(AGES_RECORD_MAX <= STORE_RECORD_MAX, "the store takes the ages of a full host");

static const struct vi_id only_key;

uint32_t host_guest_for(const struct daemon *d, const struct vi_id *uuid)
{
    const struct host_ages *a = &d->host->ages;
    for (unsigned i = 0; i < a->n; i++)
        if (vi_id_equal(&a->guest[i].uuid, uuid)) {
            vi_time ms = (daemon_now() - a->guest[i].since) / VI_MSEC;
            return a->guest[i].since && ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
        }
    return 0;
}

/* Returns false if nothing is known about the guests that were here before this process began. */
static bool load(struct daemon *d)
{
    uint8_t b[AGES_RECORD_MAX];
    size_t len;
    return !vi_id_is_zero(&d->host->machine.boot_id) &&
           !store_get(d->store, STORE_AGES, &only_key, b, sizeof b, &len) &&
           !ages_decode(&d->host->ages, &d->host->machine.boot_id, b, len);
}

static void keep(struct daemon *d)
{
    uint8_t b[AGES_RECORD_MAX];
    size_t len = ages_encode(&d->host->ages, &d->host->machine.boot_id, b);
    daemon_store_put(d, STORE_AGES, &only_key, b, len);
}

void host_ages_note(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    struct host_ages *had = &d->host->ages, now = {.n = n};
    bool first = !d->host->guests.known, watched = !first || load(d);
    bool changed = first || n != had->n;
    struct id_index by_uuid = {0};

    for (unsigned i = 0; i < had->n; i++)
        id_index_put(&by_uuid, i, &had->guest[i].uuid);
    for (unsigned i = 0; i < n; i++) {
        unsigned k = id_index_find(&by_uuid, &guests[i].uuid);
        now.guest[i].uuid = guests[i].uuid;
        if (k != ID_INDEX_NONE)
            now.guest[i].since = had->guest[k].since;
        else if (watched && !host_is_moving(d, &guests[i].uuid))
            now.guest[i].since = daemon_now();
        changed |= k == ID_INDEX_NONE;
    }
    *had = now;
    if (changed)
        keep(d);
}
