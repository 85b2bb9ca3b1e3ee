/* Remembers which guests here are paused because another host has them, or a guest with their MAC
 * address. The store keeps it: after a restart of this process, nobody could tell such a guest from
 * one that an operator has paused. */
#include "peer/daemon/host/internal.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"

struct host_copy *host_copy(const struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < HOST_COPIES; i++)
        if (d->host->copies[i].used && vi_id_equal(&d->host->copies[i].guest, guest))
            return &d->host->copies[i];
    return NULL;
}

struct host_copy *host_copy_next(const struct daemon *d, unsigned *pos)
{
    while (*pos < HOST_COPIES)
        if (d->host->copies[(*pos)++].used)
            return &d->host->copies[*pos - 1];
    return NULL;
}

/* clang-format off */
static const struct codec copy_codec = CODEC(host_copy, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(host_copy, host),
    F_BYTES(host_copy, original),
    F_BYTES(host_copy, mac),
    F_TEXT(host_copy, name)));
/* clang-format on */

static void keep(struct daemon *d, const struct host_copy *c)
{
    uint8_t b[3 * (VI_ID_SIZE + 2) + 8 + HOST_COPY_NAME + 8];
    daemon_store_put(d, STORE_COPY, &c->guest, b,
                     codec_encode_fitting(&copy_codec, c, b, sizeof b));
}

bool host_copy_set(struct daemon *d, const struct host_copy *is)
{
    struct host_copy *c = host_copy(d, &is->guest);
    for (unsigned i = 0; i < HOST_COPIES && !c; i++)
        if (!d->host->copies[i].used)
            c = &d->host->copies[i];
    if (!c)
        return false;
    *c = *is;
    c->used = true;
    keep(d, c);
    return true;
}

void host_copy_forget(struct daemon *d, const struct vi_id *guest)
{
    struct host_copy *c = host_copy(d, guest);
    if (!c)
        return;

    daemon_store_delete(d, STORE_COPY, guest);
    memset(c, 0, sizeof *c);
}

void host_copies_load(struct daemon *d)
{
    struct host_copy *c = d->host->copies;
    for (struct store_rows r = store_rows(d->store, STORE_COPY); store_next(&r);)
        if (c < d->host->copies + HOST_COPIES && !codec_decode(&copy_codec, c, r.value, r.len)) {
            c->used = true;
            c->guest = r.key;
            c++;
        }
}
