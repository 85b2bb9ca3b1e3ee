/* See tenants.h. */
#include "peer/daemon/envs/tenants.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/envs/internal.h"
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

unsigned envs_exposure_of_lan(const struct daemon *d, const struct env *e)
{
    if (!e || !e->lan.bridge[0])
        return 0;
    return (has_host(e->lan.bridge) ? EXPOSES_LAN : 0U) |
           (strcmp(e->lan.bridge, d->cfg.outside_bridge) ? 0U : EXPOSES_SHARED);
}

/* A head's second interface is in no environment, unless `outside-bridge` is declared. */
static unsigned exposure_of_further(const struct daemon *d, const struct hv_description *g,
                                    unsigned card)
{
    const struct vi_id *env = &g->vifs[card].environment;
    const bool is_outside = card == 1 && vi_id_is_zero(env);
    const struct env *e =
        is_outside ? envs_by_declared(d, d->cfg.outside_bridge) : envs_by_id(d, env);
    const unsigned found = envs_exposure_of_lan(d, e) & (envs_owner(e)[0] ? ~0U : EXPOSES_LAN);

    return found | (is_outside && has_host(d->cfg.outside_bridge) ? EXPOSES_LAN : 0U);
}

unsigned envs_exposure(const struct daemon *d, const struct hv_description *g)
{
    bool has_screen = g->type != HV_HVM && hv_option(g->options, "vfb0.devid=");
    unsigned of_lans = 0;

    for (unsigned i = 0; i < g->n_vifs; i++)
        of_lans |= i ? exposure_of_further(d, g, i)
                     : envs_exposure_of_lan(d, envs_by_id(d, &g->vifs[0].environment));
    return (has_screen || needs_root_qemu(d, g->type, g->disks, g->n_disks) ? EXPOSES_QEMU : 0U) |
           of_lans;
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
    if (exposure & EXPOSES_SHARED)
        return vi_fail(VI_EAUTH, why, cap,
                       "%s would be on a LAN with other owners' guests: an owner's bridge or VLAN "
                       "can't be `outside-bridge`",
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

/* ---- hosts without `operate` ---- */

bool envs_belongs_to_host(const struct env *e, const struct vi_id *host)
{
    struct cert signer;

    return !e->grant.owner[0] && !cert_decode(&signer, e->def.cert, e->def.cert_len) &&
           identity_is_key_of(signer.ed, host);
}

int envs_may_add_nodes(const struct daemon *d, const struct env *e, char *why, size_t cap)
{
    return !e || envs_belongs_to_host(e, &d->me.id) ? 0 : net_check_operate(d, why, cap);
}

/* ---- telling the agent which guests have owners: see peer/root/agent/bridges/owners.h ---- */

#define LOOK_EVERY (250 * VI_MSEC)
#define TELL_EVERY (2 * VI_SEC) /* a new agent knows nothing, and a failure is tried again */
/* A guest stays in the list for so long without a domain, as while it is made or reboots. */
#define KEPT_FOR    (5 * VI_MIN)
#define OUTSIDE_MAC 255 /* the number in the MAC address of a head's second interface */

_Static_assert(ENV_MAX <= AGENT_CLUSTERS, "each environment may have a grant");

struct owned_guest {
    struct vi_id uuid, env;
    char name[HV_NAME_MAX];
    bool is_head;
    vi_time seen_at;
};

struct envs_guard {
    vi_time next_look, told_at;
    uint64_t told; /* a hash of what the agent was told last; 0: nothing */
    unsigned n;
    struct owned_guest guest[AGENT_OWNED];
};

static struct envs_guard *guard_of(struct daemon *d)
{
    if (!d->envs->guard)
        d->envs->guard = calloc(1, sizeof *d->envs->guard);
    return d->envs->guard;
}

static struct owned_guest *find(struct envs_guard *t, const struct vi_id *uuid)
{
    for (struct owned_guest *g = t->guest; g < t->guest + t->n; g++)
        if (vi_id_equal(&g->uuid, uuid))
            return g;
    return NULL;
}

/* In a full list, the guest that has had no domain for the longest time makes way. */
static struct owned_guest *add(struct envs_guard *t, const struct vi_id *uuid)
{
    struct owned_guest *place = t->n < AGENT_OWNED ? &t->guest[t->n++] : NULL;

    if (!place) {
        place = t->guest;
        for (struct owned_guest *g = t->guest; g < t->guest + t->n; g++)
            place = g->seen_at < place->seen_at ? g : place;
    }
    *place = (struct owned_guest){.uuid = *uuid};
    return place;
}

/* `second_mac` is NULL if the guest has no second interface, or none yet. */
static void note(struct daemon *d, const struct env *e, const struct vi_id *uuid, const char *name,
                 const uint8_t *second_mac)
{
    struct owned_guest *g = find(d->envs->guard, uuid);
    uint8_t outside[6];

    g = g ? g : add(d->envs->guard, uuid);
    g->env = e->def.id;
    g->seen_at = daemon_now();
    snprintf(g->name, sizeof g->name, "%s", name);

    d->envs->hooks->node_mac(&e->def.id, OUTSIDE_MAC, outside);
    g->is_head |= second_mac && !memcmp(second_mac, outside, sizeof outside);
}

/* Another domain's grant doesn't cover a guest that this domain has put on its bridge. */
static bool is_owners(const struct daemon *d, const struct env *e, const struct found_guest *g)
{
    struct hv_description next;

    if (!envs_if_granted(e, g->name))
        return false;
    return !envs_is_foreign(d, e) || (g->record && guest_described(&g->record->is, &next) &&
                                      !guest_is_hosts_own(next.options));
}

/* A guest that is arriving has no record yet, and its domain may have no interfaces. So a guest of
 * the list stays there while it has a domain, unless its record or name says otherwise. */
static void look_at_domains(struct daemon *d, struct envs_guard *t, vi_time now)
{
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g) && g.listed;) {
        const struct env *e = envs_of_found(d, &g);
        struct owned_guest *known;

        if (is_owners(d, e, &g))
            note(d, e, &g.uuid, g.name, g.listed->n_vifs > 1 ? g.listed->vifs[1].mac : NULL);
        else if ((known = find(t, &g.uuid)) && e && !envs_is_foreign(d, e) && g.listed->n_vifs)
            *known = t->guest[--t->n];
        else if (known)
            known->seen_at = now;
    }
}

static void on_told(void *daemon, int err, const char *detail)
{
    if (err == VI_EIO)
        daemon_warn(daemon, WARN_GUEST, "owners' guests may reach this host, so none starts: %s",
                    detail);
}

static void tell(struct daemon *d, struct envs_guard *t, vi_time now)
{
    struct agent_owners o = {0};
    if (!host_recovered(d) || host_guests_unknown(d))
        return;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->grant.owner[0])
            d->envs->hooks->node_mac(&e->def.id, 0, o.cluster_mac[o.n_clusters++]);
    if (o.n_clusters)
        look_at_domains(d, t, now);

    for (unsigned i = t->n; i-- > 0;) {
        struct owned_guest *g = &t->guest[i];

        if (now - g->seen_at > KEPT_FOR || !envs_if_granted(envs_by_id(d, &g->env), g->name))
            *g = t->guest[--t->n];
        else
            o.guest[o.n_guests++] = (struct agent_owned){g->uuid, g->is_head};
    }

    /* An empty list needn't be repeated. */
    uint64_t hash = o.n_clusters ? vi_bucket(&o, sizeof o) : 1;
    if (hash == t->told && (!o.n_clusters || now - t->told_at < TELL_EVERY))
        return;
    if (!agent_tell_owners(host_agent(d), &o, on_told, d)) {
        t->told = hash;
        t->told_at = now;
    }
}

void envs_guard_now(struct daemon *d)
{
    struct envs_guard *t = guard_of(d);
    if (!t)
        return;

    t->told = 0;
    tell(d, t, daemon_now());
}

void envs_guard_turn(struct daemon *d, vi_time now)
{
    struct envs_guard *t = guard_of(d);
    if (!t || now < t->next_look)
        return;

    t->next_look = now + LOOK_EVERY;
    tell(d, t, now);
}

void envs_guard_newcomer(struct daemon *d, const struct hv_description *g)
{
    const struct env *e = envs_if_granted(envs_by_id(d, &g->vifs[0].environment), g->name);
    if (!e || guest_is_hosts_own(g->options) || !guard_of(d))
        return;

    note(d, e, &g->uuid, g->name, g->n_vifs > 1 ? g->vifs[1].mac : NULL);
    envs_guard_now(d);
}
