/* See tenants.h. */
#include "peer/daemon/envs/tenants.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"
#include "xen/storage_id.h"

/* QEMU emulates an HVM guest's disks up to xvdd, and Violin restricts it only without such a disk.
 * It also serves any guest's qcow2 files. */
static bool needs_root_qemu(const struct daemon *d, enum hv_type type, const struct hv_disk *disks,
                            unsigned n)
{
    struct storage_id shared;

    for (const struct hv_disk *k = disks; k < disks + n; k++) {
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
        bool is_qcow2 = (copy && copy->direct && disk_is_qcow2(&copy->record)) ||
                        (storage_id_of(k, &shared) && shared.qcow2);

        if (is_qcow2 || (type == HV_HVM && strcmp(k->vdev, "xvde") < 0))
            return true;
    }
    return false;
}

bool envs_has_root_qemu(const struct daemon *d, const struct hv_guest *g)
{
    return needs_root_qemu(d, g->type, g->disks, g->n_disks);
}

/* Every bridge gets a link-local address by itself, which says nothing about its LAN. */
static bool is_configured(const struct sockaddr *a)
{
    const struct sockaddr_in6 *six = (const void *)a;

    return a && (a->sa_family == AF_INET ||
                 (a->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr)));
}

/* An address's label may go on after a colon. */
static bool has_host(const char *bridge)
{
    struct ifaddrs *all;
    bool found = false;
    if (!bridge[0] || getifaddrs(&all))
        return false;

    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        size_t len = strcspn(a->ifa_name, ":");
        found |= is_configured(a->ifa_addr) && len == strlen(bridge) &&
                 !strncmp(a->ifa_name, bridge, len);
    }
    freeifaddrs(all);
    return found;
}

bool envs_exposes_lan(const struct env *e)
{
    return e && has_host(e->lan.bridge);
}

unsigned envs_exposure(const struct daemon *d, const struct hv_description *g)
{
    bool has_screen = g->type != HV_HVM && hv_option(g->options, "vfb0.devid=");
    bool on_lan =
        g->n_vifs > 1 && vi_id_is_zero(&g->vifs[1].environment) && has_host(d->cfg.outside_bridge);

    for (unsigned i = 0; i < g->n_vifs; i++)
        on_lan |= envs_exposes_lan(envs_by_id(d, &g->vifs[i].environment));
    return (has_screen || needs_root_qemu(d, g->type, g->disks, g->n_disks) ? EXPOSES_QEMU : 0U) |
           (on_lan ? EXPOSES_LAN : 0U);
}

/* Its next start may differ from what it runs with. */
unsigned envs_exposure_of(const struct daemon *d, const struct found_guest *g)
{
    const struct hv_guest *runs = g->listed;
    struct hv_description next;
    unsigned found =
        g->record && guest_described(&g->record->is, &next) ? envs_exposure(d, &next) : 0;

    /* `xl` restricts no QEMU. */
    if (runs && (envs_has_root_qemu(d, runs) || (runs->type == HV_HVM && !g->kept)))
        found |= EXPOSES_QEMU;

    /* A host drops what guests send to it on Violin's own bridges. */
    for (unsigned i = 0; runs && i < runs->n_vifs; i++)
        if (!env_bridge_reads(runs->vifs[i].bridge, (uint8_t[ENV_BRIDGE_BYTES]){0}) &&
            has_host(runs->vifs[i].bridge))
            found |= EXPOSES_LAN;
    return found;
}

int envs_refuse_exposure(unsigned exposure, const char *guest, char *why, size_t cap)
{
    if (exposure & EXPOSES_QEMU)
        return vi_fail(VI_EAUTH, why, cap,
                       "%s can't have an owner, since QEMU serves it as root: use the type `pvh`, "
                       "without `vfb` or qcow2",
                       guest);
    if (exposure & EXPOSES_LAN)
        return vi_fail(VI_EAUTH, why, cap,
                       "the owner of %s would be on the hosts' LAN: use a bridge without a host's "
                       "address, such as a VLAN's",
                       guest);
    return 0;
}

int envs_check_exposure(const struct daemon *d, const struct hv_description *g, unsigned kinds,
                        char *why, size_t cap)
{
    const struct env *e = envs_by_id(d, &g->vifs[0].environment);

    if (!envs_if_granted(e, g->name) || guest_is_hosts_own(g->options))
        return 0;
    return envs_refuse_exposure(envs_exposure(d, g) & kinds, g->name, why, cap);
}
