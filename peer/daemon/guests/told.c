/* Writes the guests that aren't xendomains' into the file `guests` of the state folder: a line
 * "UUID NAME" for each. deploy/xendomains.py reads it, also while no peer runs.
 *
 * These are Violin's guests on this host, running or not, and guests that went from here to other
 * hosts. Of those that did so before this file existed only the UUID is known: their name is "-".
 * So is that of a visitor, since a file of that name is another guest's.
 * A migrated guest that is here and in no environment any more is xendomains' again.
 */
#include "peer/daemon/guests/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"

#define NO_NAME "-"

static size_t line(char *out, size_t cap, const struct vi_id *uuid, const char *name)
{
    return (size_t)snprintf(out, cap, "%s %s\n", UUID_TEXT_OF(uuid), name);
}

static bool visits(struct daemon *d, const struct kept_guest *g)
{
    return envs_is_foreign(d, envs_by_id(d, &g->is.env)) && host_guest_home(d, &g->is.uuid);
}

bool guests_name_in_file(const struct kept_guest *g, char out[HV_NAME_MAX])
{
    struct hv_description desc;

    return g->is.origin == ORIGIN_MIGRATED && g->is.len && guest_described(&g->is, &desc) &&
           guest_first_name(desc.options, out) && hv_name_ok(out);
}

void guests_tell(struct daemon *d)
{
    char *text = d->guests->text;
    struct provision_guest_view v;
    const struct kept_guest *g;
    char path[CONFIG_TEXT + 16], in_file[HV_NAME_MAX];
    unsigned pos = 0;
    size_t n = 0;
    uint64_t sum;
    while (provision_guest_next(provision_core(d), &pos, &v))
        n += line(text + n, sizeof d->guests->text - n, &v.uuid,
                  envs_home_of_described(d, &v.description) ? NO_NAME : v.description.name);
    pos = 0;
    while ((g = keeper_next(d->keeper, &pos)))
        if ((g->is.origin == ORIGIN_MIGRATED && !guests_is_let_go(d, g)) ||
            (g->is.origin == ORIGIN_UNKNOWN && !host_owns(d, &g->is.uuid)))
            n += line(text + n, sizeof d->guests->text - n, &g->is.uuid,
                      g->is.origin == ORIGIN_MIGRATED && !visits(d, g) ? g->is.name : NO_NAME);
    for (pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (guests_name_in_file(g, in_file) && !guests_is_let_go(d, g) && !visits(d, g))
            n += line(text + n, sizeof d->guests->text - n, &g->is.uuid, in_file);

    sum = vi_bucket(text, n) | 1;
    if (sum == d->guests->told || store_would_stall(d->store))
        return;
    snprintf(path, sizeof path, "%s/guests", d->cfg.state_dir);
    if (!file_replace(path, text, n, FILE_DURABLE))
        d->guests->told = sum;
    else
        daemon_warn(d, WARN_STORE, "%s: %s; xendomains may save or start guests of Violin", path,
                    strerror(errno));
}
