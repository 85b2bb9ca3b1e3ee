/* Writes the guests that aren't xendomains' into the file `guests` of the state folder: a line
 * "UUID NAME" for each. deploy/xendomains.py reads it, also while no peer runs.
 *
 * These are Violin's guests on this host, running or not, and guests that went from here to other
 * hosts. Of those that did so before this file existed only the UUID is known: their name is "-".
 */
#include "peer/power/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"

static size_t line(char *out, size_t cap, const struct vi_id *uuid, const char *name)
{
    char id[VI_UUID_TEXT];
    return (size_t)snprintf(out, cap, "%s %s\n", vi_uuid_format(uuid, id), name);
}

void power_tell(struct daemon *d)
{
    char *text = d->power->text;
    struct provision_guest_view v;
    const struct owned_guest *o;
    char path[CONFIG_TEXT + 16];
    unsigned pos = 0;
    size_t n = 0;
    uint64_t sum;
    while (provision_guest_next(provision_core(d), &pos, &v))
        n += line(text + n, sizeof d->power->text - n, &v.uuid, v.description.name);
    for (unsigned i = 0; i < d->power->places; i++)
        if (d->power->guest[i].m.used)
            n += line(text + n, sizeof d->power->text - n, &d->power->guest[i].m.uuid,
                      d->power->guest[i].m.name);
    pos = 0;
    while ((o = host_owner_next(d, &pos)))
        if (!vi_id_equal(&o->owner, &d->me.id) && !power_find(d, &o->guest) &&
            n + VI_UUID_TEXT + 2 < sizeof d->power->text)
            n += line(text + n, sizeof d->power->text - n, &o->guest, "-");
    sum = vi_bucket(text, n) | 1;
    if (sum == d->power->told)
        return;
    snprintf(path, sizeof path, "%s/guests", d->cfg.state_dir);
    if (!file_replace(path, text, n, FILE_DURABLE))
        d->power->told = sum;
    else
        daemon_warn(d, WARN_STORE, "%s: %s; xendomains may save or start guests of Violin", path,
                    strerror(errno));
}
