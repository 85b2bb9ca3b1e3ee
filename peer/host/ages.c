/* Knows since when each guest has run on this host. If a guest runs twice, that tells the copy from
 * the original (peer/handover/copies.c). The store keeps it, because a restart of this process must
 * not make a copy look old:
 *
 *   [boot id, uuid, since, uuid, since…]
 *
 * `since` is on the clock that counts from the boot, so a record of another boot knows no guest. */
#include "peer/host/internal.h"

#include <string.h>

#include "peer/base/err.h"

#define RECORD_MOST (32 + HV_GUESTS_MAX * (VI_ID_SIZE + 2 + 9))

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
    struct host_ages *a = &d->host->ages;
    uint8_t b[RECORD_MOST];
    struct vi_reader r;
    struct vi_id boot;
    uint32_t fields;
    size_t len;
    if (vi_id_is_zero(&d->host->machine.boot_id) ||
        store_get(d->store, STORE_AGES, &only_key, b, sizeof b, &len))
        return false;
    vi_reader_init(&r, b, len);
    fields = vi_read_array(&r, 1 + 2 * HV_GUESTS_MAX);
    vi_read_id(&r, &boot);
    for (a->n = 0; a->n < fields / 2 && !r.err; a->n++) {
        vi_read_id(&r, &a->guest[a->n].uuid);
        a->guest[a->n].since = (vi_time)vi_read_uint(&r, INT64_MAX);
    }
    if (vi_read_end(&r) || !vi_id_equal(&boot, &d->host->machine.boot_id))
        a->n = 0;
    return vi_read_end(&r) == 0;
}

static void keep(struct daemon *d)
{
    const struct host_ages *a = &d->host->ages;
    uint8_t b[RECORD_MOST];
    struct vi_writer w;
    vi_writer_init(&w, b, sizeof b);
    vi_write_array(&w, 1 + 2 * a->n);
    vi_write_id(&w, &d->host->machine.boot_id);
    for (unsigned i = 0; i < a->n; i++) {
        vi_write_id(&w, &a->guest[i].uuid);
        vi_write_uint(&w, (uint64_t)a->guest[i].since);
    }
    if (store_put(d->store, STORE_AGES, &only_key, b, w.len))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

void host_ages_note(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    struct host_ages *had = &d->host->ages, now = {.n = n};
    bool first = !d->host->guests.known, watched = !first || load(d);
    bool changed = first || n != had->n;
    for (unsigned i = 0; i < n; i++) {
        unsigned k = 0;
        while (k < had->n && !vi_id_equal(&had->guest[k].uuid, &guests[i].uuid))
            k++;
        now.guest[i].uuid = guests[i].uuid;
        if (k < had->n)
            now.guest[i].since = had->guest[k].since;
        else if (watched && !host_is_moving(d, &guests[i].uuid))
            now.guest[i].since = daemon_now();
        changed |= k == had->n;
    }
    *had = now;
    if (changed)
        keep(d);
}
