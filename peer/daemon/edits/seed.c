/* Refuses an edit that would make a cloud guest's seed untrue. A new seed wouldn't help, because
 * cloud-init configures the network only once. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/daemon/provision/seed.h"

#define ADVICE "Change it inside the guest first, and then add `--ignore-seed`"

static bool has_seed_disk(const struct draft *t)
{
    for (const struct hv_disk *k = t->was.disks; k < t->was.disks + t->was.n_disks; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(t->d, &k->id) : NULL;

        if (copy && copy->record.sectors == FAT_SECTORS)
            return true;
    }
    return false;
}

/* "": the command line has none. */
static const char *address_of(const struct hv_description *g, char out[SEED_ADDRESS])
{
    const char *word = strstr(g->cmdline, SEED_WORD_ADDRESS);
    const char *address = word ? word + strlen(SEED_WORD_ADDRESS) : "";

    snprintf(out, SEED_ADDRESS, "%.*s", (int)strcspn(address, " "), address);
    return out;
}

bool draft_suits_seed(struct draft *t)
{
    const struct hv_description *was = &t->was, *next = &t->next.is;
    const unsigned n_seeded = was->kept && was->vifs[0].mac[5] == 0 ? 2 : 1; /* a head has two */
    char had[SEED_ADDRESS], has[SEED_ADDRESS], mac[GUEST_KEY];
    if (t->ignores_seed || !seed_belongs_to(was) || !has_seed_disk(t))
        return true;

    for (unsigned i = 0; i < n_seeded && i < was->n_vifs && i < next->n_vifs; i++) {
        mac_format(was->vifs[i].mac, mac);
        if (!guest_has_mac(next, was->vifs[i].mac))
            return draft_refuse(t, VI_EINVAL, t->next.bridge[i].line,
                                "cloud-init has configured the network of %s only for the MAC "
                                "address %s. " ADVICE,
                                was->name, mac);
    }

    if (!address_of(next, has)[0] || !strcmp(has, address_of(was, had)))
        return true;
    return draft_refuse(t, VI_EINVAL, 0,
                        "cloud-init has configured %s for %s, and `cmdline` doesn't change the "
                        "address. " ADVICE,
                        was->name, had[0] ? had : "DHCP");
}
