/* See config.h. */
#include "peer/daemon/guests/config.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "xen/storage_id.h"

bool guest_has_mac(const struct hv_description *g, const uint8_t mac[6])
{
    for (unsigned i = 0; i < g->n_vifs; i++)
        if (!memcmp(g->vifs[i].mac, mac, sizeof g->vifs[i].mac))
            return true;
    return false;
}

bool guest_disk_key(const struct hv_disk *k, bool only_writers, char out[GUEST_KEY])
{
    struct storage_id id;
    struct vi_id hash;
    if (!storage_id_of(k, &id))
        return false;

    vi_id_hash(&hash, "violin shared disk", id.target, strlen(id.target), "", 0);
    snprintf(out, GUEST_KEY, "%s:%s", only_writers ? "writes" : "has", ID_TEXT_OF(&hash));
    return true;
}

bool guest_has_key(const struct hv_description *g, const char *key)
{
    char own[GUEST_KEY];

    for (unsigned i = 0; i < g->n_vifs; i++) {
        mac_format(g->vifs[i].mac, own);
        if (!strcmp(own, key))
            return true;
    }

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        bool has_it = guest_disk_key(k, false, own) && !strcmp(own, key);
        bool writes_it = !k->readonly && guest_disk_key(k, true, own) && !strcmp(own, key);
        if (has_it || writes_it)
            return true;
    }
    return false;
}

bool guests_found_has_key(const struct found_guest *g, const char *key)
{
    struct hv_description desc;

    if (!strchr(key, ':'))
        return false;
    if (g->record && guest_described(&g->record->is, &desc) && guest_has_key(&desc, key))
        return true;
    if (!g->listed)
        return false;

    guest_outline(g->listed, &desc);
    return guest_has_key(&desc, key);
}
