/* See owners.h. */
#include "peer/root/agent/bridges/owners.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/root/agent/bridges/firewall.h"

#define OUTSIDE_VIF     1 /* a head's second interface */
#define NODE_MAC_BEGINS 0x06
/* A list may be older than a domain, so one that lacks a domain doesn't prove that it is gone. */
#define GONE_AFTER VI_MIN
#define FILE_NAME  "owners"
#define FILE_MOST  (sizeof(struct agent_owners) + 64)

/* clang-format off */
static const struct codec file_codec = CODEC(agent_owners, FILE_MOST, F_TUPLE(
    F_VERSION(1),
    F_BIN(agent_owners, cluster_mac, n_clusters),
    F_BIN(agent_owners, guest, n_guests)));
/* clang-format on */

struct domain {
    struct vi_id uuid;
    uint32_t domid;
    unsigned n_vifs;
    vi_time seen_at;
};

struct agent_tenants {
    /* Until both have happened, the former agent's filter is better than a new one. */
    bool is_told, has_list;
    bool is_listing; /* the agent has asked the hypervisor for the domains */
    struct agent_owners told;
    const char *folder; /* where `told` is kept for the next agent; NULL: nowhere */
    uint64_t saved;     /* a hash of the file there; 0: unknown */
    unsigned n_domains;
    struct domain domain[2 * HV_GUESTS_MAX];
    struct agent_owners_filter filter;
    uint64_t installed; /* a hash of the filter in the kernel; 0: unknown */
};

static struct agent_tenants *tenants_of(struct agent *a)
{
    if (!a->tenants)
        a->tenants = calloc(1, sizeof *a->tenants);
    return a->tenants;
}

static const struct agent_owned *find_owned(const struct agent_tenants *t, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < t->told.n_guests; i++)
        if (vi_id_equal(&t->told.guest[i].uuid, uuid))
            return &t->told.guest[i];
    return NULL;
}

/* ---- the ports' names ---- */

static void add_name(struct agent_port_names *all, const char *name)
{
    for (unsigned i = 0; i < all->n && i < OWNERS_PORTS; i++)
        if (!strcmp(all->name[i], name))
            return;
    if (all->n < OWNERS_PORTS)
        snprintf(all->name[all->n], AGENT_IFNAME, "%.15s", name);
    all->n++;
}

/* Adds an interface under both of its names, since an HVM guest also has an emulated one. */
static void add_vif(struct agent_owners_filter *f, const char *name, bool leads_outside)
{
    char emulated[AGENT_IFNAME + 4];

    snprintf(emulated, sizeof emulated, "%.15s%s", name, strstr(name, "-emu") ? "" : "-emu");
    add_name(&f->ports, name);
    add_name(&f->ports, emulated);
    if (leads_outside) {
        add_name(&f->outside, name);
        add_name(&f->outside, emulated);
    }
}

/* Adds the names that Xen gives by default, and those that `vifname` or a script has given. */
static void add_domain(struct agent *a, const struct domain *d, bool is_head,
                       const struct agent_links *links)
{
    struct agent_owners_filter *f = &a->tenants->filter;
    const char *outside = a->options->outside_bridge;
    char name[2 * AGENT_IFNAME], first[AGENT_IFNAME];

    for (unsigned i = 0; i < d->n_vifs || i <= OUTSIDE_VIF; i++) {
        snprintf(name, sizeof name, "vif%u.%u", d->domid, i);
        add_vif(f, name, is_head && i == OUTSIDE_VIF);
    }

    agent_vif_name(a, &(struct agent_guest){.domid = d->domid, .uuid = d->uuid}, 0, first);
    add_name(&f->ports, first);
    for (const struct agent_link *l = links->link; l < links->link + links->n; l++)
        if (agent_port_domid(l) == d->domid)
            add_vif(f, l->name,
                    is_head && outside && !strcmp(agent_links_name(links, l->master), outside));
}

static void add_unbridged(struct agent_owners_filter *f, const struct agent_links *links)
{
    for (const struct agent_link *l = links->link; l < links->link + links->n; l++) {
        const struct agent_link *master = agent_links_at(links, l->master);
        if (!l->up || (master && !strcmp(master->kind, "bridge")))
            continue;

        for (unsigned i = 0; i < f->ports.n && i < OWNERS_PORTS; i++)
            if (!strcmp(f->ports.name[i], l->name))
                add_name(&f->unbridged, l->name);
    }
}

/* ---- the filter ---- */

/* Returns a hash of the filter. An ingress chain ends with its device, so the indexes count. */
static uint64_t plan(struct agent *a, const struct agent_links *links)
{
    struct agent_tenants *t = a->tenants;
    struct agent_owners_filter *f = &t->filter;

    memset(f, 0, sizeof *f);
    f->n_clusters = t->told.n_clusters;
    memcpy(f->cluster_mac, t->told.cluster_mac, f->n_clusters * sizeof f->cluster_mac[0]);
    for (const struct domain *d = t->domain; d < t->domain + t->n_domains; d++) {
        const struct agent_owned *owned = find_owned(t, &d->uuid);
        if (owned)
            add_domain(a, d, owned->is_head, links);
    }
    add_unbridged(f, links);

    uint64_t hash = vi_bucket(f, sizeof *f);
    for (unsigned i = 0; i < f->unbridged.n; i++)
        hash += vi_bucket(&agent_links_find(links, f->unbridged.name[i])->index, sizeof(int));
    return hash;
}

static int install(struct agent *a, char *why, size_t cap)
{
    struct agent_tenants *t = a->tenants;
    struct agent_links links = {0};
    int err = VI_EAGAIN;

    if (t->is_told && t->has_list && (!t->told.n_guests || !agent_links_read(&links))) {
        uint64_t hash = plan(a, &links);
        bool may_stand = hash == t->installed || !t->filter.n_clusters;

        err = may_stand && agent_owners_filter_stands(&t->filter)
                  ? 0
                  : agent_owners_filter_set(&t->filter, why, cap);
        t->installed = err ? 0 : hash;
    }
    agent_links_free(&links);
    if (err == VI_EAGAIN)
        return vi_fail(err, why, cap, "the filter for owners' guests isn't ready: try again");
    return err;
}

static void on_list(void *agent, int err, const struct hv_guest *guests, unsigned n)
{
    struct agent *a = agent;

    if (!err && !a->stopping)
        agent_owners_seen(a, guests, n);
    a->tenants->is_listing = false;
}

/* The daemon's requests usually bring the list of domains, but the daemon may be down. */
static void list_domains_once(struct agent *a)
{
    struct agent_tenants *t = a->tenants;
    if (!t || !t->is_told || t->has_list || t->is_listing || !a->hv)
        return;

    t->is_listing = true;
    if (a->hv->ops->list(a->hv, on_list, a))
        t->is_listing = false;
}

/* A failure is reported when the daemon repeats its list. */
void agent_owners_check(struct agent *a)
{
    char why[AGENT_WHY];

    list_domains_once(a);
    if (a->tenants && (a->tenants->told.n_clusters || !a->tenants->installed))
        (void)install(a, why, sizeof why);
}

/* ---- the daemon's list ---- */

/* The daemon must not be able to cut this host off from any other station. */
static bool names_only_clusters(const struct agent_owners *o)
{
    for (unsigned i = 0; i < o->n_clusters; i++)
        if (o->cluster_mac[i][0] != NODE_MAC_BEGINS)
            return false;
    return true;
}

/* A file that can't be replaced is removed, or the next agent would install an outdated filter. */
static void save(struct agent_tenants *t)
{
    uint8_t bytes[FILE_MOST];
    size_t len;
    if (!t->folder || codec_encode_len(&file_codec, &t->told, bytes, sizeof bytes, &len))
        return;

    const char *path = PATH_OF("%s/" FILE_NAME, t->folder);
    uint64_t hash = vi_bucket(bytes, len);
    if (hash == t->saved)
        return;

    t->saved = hash;
    if (t->told.n_clusters && !file_replace(path, bytes, len, 0))
        return;
    if (t->told.n_clusters)
        vi_log(VI_LOG_WARN, "agent", "can't write %s: %s; check agent-dir", path, strerror(errno));
    (void)unlink(path);
}

void agent_owners_load(struct agent *a, const char *folder)
{
    struct agent_tenants *t = folder ? tenants_of(a) : NULL;
    size_t len;
    if (!t)
        return;

    t->folder = folder;
    const char *path = PATH_OF("%s/" FILE_NAME, folder);
    uint8_t *bytes = file_load(path, FILE_MOST, &len);
    if (!bytes && errno == ENOENT)
        return;

    t->is_told =
        bytes && !codec_decode(&file_codec, &t->told, bytes, len) && names_only_clusters(&t->told);
    free(bytes);
    if (!t->is_told) {
        t->told.n_clusters = t->told.n_guests = 0;
        vi_log(VI_LOG_WARN, "agent", "%s is ignored: it is damaged, or can't be read", path);
    }
}

int agent_owners_told(struct agent *a, const struct agent_owners *o, char *why, size_t cap)
{
    struct agent_tenants *t = tenants_of(a);
    if (!t)
        return VI_ENOMEM;

    if (!names_only_clusters(o))
        return vi_fail(VI_EINVAL, why, cap, "no cluster has such a MAC address");

    t->told = *o;
    t->is_told = true;
    save(t);
    return install(a, why, cap);
}

/* ---- the domains ---- */

/* Returns whether the filter must change for the domain. */
static bool note_domain(struct agent_tenants *t, struct domain seen)
{
    struct domain *d = t->domain;

    while (d < t->domain + t->n_domains && d->domid != seen.domid)
        d++;
    if (d == t->domain + ARRAY_SIZE(t->domain)) { /* the entry of a domain that is gone makes way */
        d = t->domain;
        for (struct domain *other = d; other < t->domain + t->n_domains; other++)
            d = other->seen_at < d->seen_at ? other : d;
    }

    bool is_new = d == t->domain + t->n_domains;
    bool is_same = !is_new && d->domid == seen.domid && vi_id_equal(&d->uuid, &seen.uuid);
    bool has_changed = is_same ? seen.n_vifs > d->n_vifs && find_owned(t, &seen.uuid)
                               : find_owned(t, &seen.uuid) || (!is_new && find_owned(t, &d->uuid));

    seen.n_vifs = is_same && d->n_vifs > seen.n_vifs ? d->n_vifs : seen.n_vifs;
    seen.seen_at = vi_clock_boottime();
    t->n_domains += is_new;
    *d = seen;
    return has_changed;
}

void agent_owners_seen(struct agent *a, const struct hv_guest *guests, unsigned n)
{
    struct agent_tenants *t = tenants_of(a);
    vi_time now = vi_clock_boottime();
    if (!t)
        return;

    bool has_changed = !t->has_list;
    for (const struct hv_guest *g = guests; g < guests + n; g++)
        has_changed |= note_domain(t, (struct domain){g->uuid, g->domid, .n_vifs = g->n_vifs});
    for (unsigned i = t->n_domains; i-- > 0;)
        if (now - t->domain[i].seen_at > GONE_AFTER)
            t->domain[i] = t->domain[--t->n_domains];

    t->has_list = true;
    if (has_changed)
        agent_owners_check(a);
}

int agent_owners_prepare(struct agent *a, uint32_t domid, const struct vi_id *uuid, char *why,
                         size_t cap)
{
    struct agent_tenants *t = a->tenants;
    if (!t)
        return 0;

    bool has_changed = domid && note_domain(t, (struct domain){*uuid, .domid = domid});
    if (find_owned(t, uuid))
        return install(a, why, cap);
    if (has_changed)
        agent_owners_check(a);
    return 0;
}
