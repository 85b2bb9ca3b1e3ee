/* No summary says which storage a host sees, or whether it can fetch an image. So the matcher
 * learns that from the host's refusals. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "xen/storage_id.h"

static bool lacks_shared_disk(struct daemon *d, const struct vi_id *guest, int err, const char *why)
{
    const struct hv_guest *g = err == VI_EREFUSED && why ? host_guest(d, guest) : NULL;
    char begins[sizeof g->disks[0].vdev + sizeof "disk "];

    for (unsigned i = 0; g && i < g->n_disks; i++) {
        int n = snprintf(begins, sizeof begins, "disk %s", g->disks[i].vdev);
        if (storage_id_of(&g->disks[i], NULL) && !strncmp(why, begins, (size_t)n) &&
            (why[n] == ' ' || why[n] == ':'))
            return true;
    }
    return false;
}

bool policy_learn_refusal(struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                          int err, const char *why)
{
    bool lacks_image = err && images_unobtainable(why);
    if (!lacks_image && !lacks_shared_disk(d, guest, err, why))
        return false;

    places_exclude(d, guest, host, lacks_image ? PLACE_IMAGE : PLACE_STORAGE, why);
    return true;
}
