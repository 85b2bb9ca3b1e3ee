/* See names.h. */
#include "peer/daemon/host/internal.h"

#include <string.h>

const char *host_guest_home(const struct daemon *d, const struct vi_id *guest)
{
    return d->host->hooks->guest_home(d, guest);
}

const char *host_disk_home(const struct daemon *d, const struct vi_id *disk)
{
    return d->host->hooks->disk_home(d, disk);
}

char *host_guest_typed(const struct daemon *d, const struct vi_id *guest, const char *name,
                       char out[HV_FULL_NAME_MAX])
{
    const char *home = host_guest_home(d, guest);

    return hv_full_name(name, home ? home : "", out);
}

char *host_disk_typed(const struct daemon *d, const struct vi_id *disk, const char *name,
                      char out[HV_FULL_NAME_MAX])
{
    const char *home = host_disk_home(d, disk);

    return hv_full_name(name, home ? home : "", out);
}

/* Is `typed` that name, with or without a domain? */
static bool has_name(const char *typed, const char *name)
{
    size_t len = strlen(name);

    return !strncmp(typed, name, len) && (!typed[len] || typed[len] == '@');
}

bool host_name_means(const struct daemon *d, const char *typed, const char *name, const char *home)
{
    if (!has_name(typed, name))
        return false;

    const char *rest = typed + strlen(name);
    return rest[0] ? !strcmp(rest + 1, home ? home : d->me.cert.domain) : !home;
}

bool host_guest_is_called(const struct daemon *d, const char *typed, const struct vi_id *guest,
                          const char *name)
{
    return has_name(typed, name) && host_name_means(d, typed, name, host_guest_home(d, guest));
}

bool host_disk_is_called(const struct daemon *d, const char *typed, const struct vi_id *disk,
                         const char *name)
{
    return has_name(typed, name) && host_name_means(d, typed, name, host_disk_home(d, disk));
}

bool host_same_home(const char *a, const char *b)
{
    return a && b ? !strcmp(a, b) : a == b;
}
