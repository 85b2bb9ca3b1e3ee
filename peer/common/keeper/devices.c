/* See devices.h. A device's options begin with its kind and its index, as in vif1.mtu=9000. */
#include "peer/common/keeper/devices.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/settings.h"

#define PREFIX 24

int guest_find_vif(const struct hv_description *d, const uint8_t mac[6])
{
    for (unsigned i = 0; i < d->n_vifs; i++)
        if (!memcmp(d->vifs[i].mac, mac, sizeof d->vifs[i].mac))
            return (int)i;
    return -1;
}

int guest_find_disk(const struct hv_description *d, const struct hv_disk *k)
{
    const struct hv_disk *same = guest_same_data(d, k);
    if (guest_disk_holds_data(k))
        return same ? (int)(same - d->disks) : -1;

    for (unsigned i = 0; i < d->n_disks; i++) {
        const struct hv_disk *has = &d->disks[i];
        bool are_images = has->kind == HV_DISK_IMAGE && k->kind == HV_DISK_IMAGE;

        if (are_images ? !memcmp(has->hash, k->hash, sizeof k->hash)
                       : hv_drive_is_empty(has) && hv_drive_is_empty(k))
            return (int)i;
    }
    return -1;
}

static bool copy_options(char to[HV_OPTIONS_MAX], unsigned to_i, const char *from, unsigned from_i,
                         const char *kind)
{
    char prefix[PREFIX], lines[HV_OPTIONS_MAX] = "";
    const size_t len = (size_t)snprintf(prefix, sizeof prefix, "%s%u.", kind, from_i);
    bool fits = true;

    for (const char *line = from, *end; (end = strchr(line, '\n')); line = end + 1) {
        const char *name = line + (*line == '~');

        if (!strncmp(name, prefix, len))
            fits &= vi_text_add(lines, sizeof lines, "%.*s%s%u.%.*s\n", (int)(name - line), line,
                                kind, to_i, (int)(end - name - (long)len), name + len);
    }
    return fits && hv_options_add(to, lines);
}

bool guest_append_vif(struct hv_description *to, const struct hv_description *from, unsigned i)
{
    if (to->n_vifs == HV_VIFS_MAX ||
        !copy_options(to->options, to->n_vifs, from->options, i, "vif"))
        return false;

    to->vifs[to->n_vifs++] = from->vifs[i];
    return true;
}

bool guest_append_disk(struct hv_description *to, const struct hv_description *from, unsigned i)
{
    if (to->n_disks == HV_DISKS_MAX ||
        !copy_options(to->options, to->n_disks, from->options, i, "disk"))
        return false;

    to->disks[to->n_disks++] = from->disks[i];
    return true;
}

void guest_drop_vif(struct hv_description *d, unsigned i)
{
    const struct hv_description was = *d;
    char prefix[PREFIX];

    for (unsigned k = i; k < was.n_vifs; k++) {
        snprintf(prefix, sizeof prefix, "vif%u.", k);
        hv_options_drop(d->options, prefix);
    }

    d->n_vifs = i;
    for (unsigned k = i + 1; k < was.n_vifs; k++)
        (void)guest_append_vif(d, &was, k); /* it had the space */
}
