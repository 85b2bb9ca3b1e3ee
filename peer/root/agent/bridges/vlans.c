/* Keeps a guest on its host if its port on a declared bridge has VLANs of its own.
 *
 * An environment is the one LAN that a new port of its bridge is in. Only that LAN is proved,
 * carried by the overlay, and told of a guest's arrival. What a hook or a person has set on a port
 * isn't in the guest's configuration, so the guest would arrive in another VLAN.
 *
 * A guest that boots gets a new port. It may only run if that has the VLANs of its former one. */
#include "peer/root/agent/internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/root/agent/bridges/ovs.h"
#include "peer/common/keeper/settings.h"

#define LINUX_EVERY (1 * VI_SEC)
#define OVS_EVERY   (5 * VI_SEC) /* it takes a process */
#define ATTEMPTS    3            /* reading fails if an interface comes or goes meanwhile */

#define LOST "its port %s would lose its VLANs (%s)"

static bool is_bridge(const struct agent_env *e)
{
    return e->used && e->declared.name[0] && strcmp(e->declared.name, IFACE_NO_BRIDGE) != 0;
}

static bool any_declared(const struct agent *a, bool ovs)
{
    for (const struct agent_env *e = a->envs; e < a->envs + AGENT_ENVS_MAX; e++)
        if (is_bridge(e) && e->declared.ovs == ovs)
            return true;
    return false;
}

/* ---- reading: after a failure, what was known before still counts ---- */

static bool read_links(struct agent_links *links)
{
    for (unsigned i = 0; i < ATTEMPTS; i++)
        if (!agent_links_read(links))
            return true;
    return false;
}

static void read_linux(struct agent *a)
{
    struct agent_links links = {0};

    if (!any_declared(a, false))
        agent_ports_free(&a->vlans.of_linux);
    else if (read_links(&links) && agent_ports_read_linux(&a->vlans.of_linux, &links))
        a->vlans.next_linux = vi_clock_boottime() + LINUX_EVERY;
    agent_links_free(&links);
}

struct question {
    struct agent *a;
    FILE *table;
    void (*done)(void *arg);
    void *arg;
};

static void on_ovs_ports(void *arg, bool good)
{
    struct question *q = arg;
    struct agent_links links = {0};

    if (good && !fseek(q->table, 0, SEEK_SET) && read_links(&links))
        (void)agent_ports_read_ovs(&q->a->vlans.of_ovs, &links, q->table);
    agent_links_free(&links);
    fclose(q->table);
    q->done(q->arg);
    free(q);
}

static void read_ovs(struct agent *a, void (*done)(void *arg), void *arg)
{
    struct question *q = any_declared(a, true) ? malloc(sizeof *q) : NULL;
    int fd = q ? memfd_create("ports", MFD_CLOEXEC) : -1;
    FILE *table = fd >= 0 ? fdopen(fd, "r") : NULL;
    if (!table) {
        file_close(fd);
        free(q);
        done(arg);
        return;
    }

    *q = (struct question){a, table, done, arg};
    agent_ovs_list_ports(&a->loop, fd, on_ovs_ports, q);
}

void agent_vlans_read(struct agent *a, void (*done)(void *arg), void *arg)
{
    read_linux(a);
    read_ovs(a, done, arg);
}

static void on_refreshed(void *arg)
{
    struct agent *a = arg;
    a->vlans.next_ovs = vi_clock_boottime() + OVS_EVERY;
}

/* A list of guests doesn't wait for Open vSwitch. */
static void refresh(struct agent *a)
{
    vi_time now = vi_clock_boottime();

    if (now >= a->vlans.next_linux)
        read_linux(a);
    if (now >= a->vlans.next_ovs && any_declared(a, true) && !a->stopping) {
        a->vlans.next_ovs = VI_NEVER;
        read_ovs(a, on_refreshed, a);
    }
}

/* ---- judging ---- */

/* The environment of a declared bridge, or NULL. `own` becomes the name of Violin's port there. */
static const struct agent_env *declared(const struct agent *a, const char *bridge,
                                        char own[AGENT_IFNAME])
{
    char end[AGENT_IFNAME];

    for (const struct agent_env *e = a->envs; bridge[0] && e < a->envs + AGENT_ENVS_MAX; e++)
        if (is_bridge(e) && !strcmp(e->declared.name, bridge)) {
            iface_pair_names(&e->id, own, end);
            return e;
        }
    return NULL;
}

/* `first` is the name of the guest's first port, which is all that a simulated guest has. */
static bool is_port_of(const struct agent_port *p, const struct agent_guest *g, const char *first)
{
    return p->domid ? p->domid == g->domid : !strcmp(p->name, first);
}

static void judge_linux(const struct agent *a, const struct agent_guest *g, const char *first,
                        struct obstacles *o)
{
    const struct agent_ports *unusual = &a->vlans.of_linux;
    char own[AGENT_IFNAME], remedy[OBSTACLE_PART];

    for (unsigned i = 0; i < unusual->n; i++) {
        const struct agent_port *p = &unusual->port[i];
        if (is_port_of(p, g, first) && declared(a, p->bridge, own))
            obstacles_add(o, "use a declared bridge for each VLAN", LOST, p->name, p->vlans);
    }

    /* The LAN behind Violin's port is the one that the guest would get elsewhere. */
    for (unsigned k = 0; unusual->n && k < HV_VIFS_MAX; k++) {
        if (!declared(a, g->bridges[k], own) || !agent_ports_find(unusual, own))
            continue;
        snprintf(remedy, sizeof remedy, "run `ip link del %s`", own);
        obstacles_add(o, remedy, "the VLANs of Violin's port %s were changed", own);
    }
}

/* Nothing tells which port is which of a guest's interfaces. So each interface must find a port
 * that is like Violin's own on its bridge. Returns a port that is left over if one finds none. */
static const struct agent_port *unmatched_ovs(const struct agent *a, const struct agent_guest *g,
                                              const char *first, bool emulated)
{
    const struct agent_ports *all = &a->vlans.of_ovs;
    const struct agent_port *left[HV_VIFS_MAX];
    char own[AGENT_IFNAME];
    unsigned n = 0;
    bool lacks = false;

    for (unsigned i = 0; i < all->n && n < HV_VIFS_MAX; i++)
        if (is_port_of(&all->port[i], g, first) &&
            emulated == (strstr(all->port[i].name, "-emu") != NULL))
            left[n++] = &all->port[i];

    for (unsigned k = 0; n && k < HV_VIFS_MAX; k++) {
        const struct agent_env *e = declared(a, g->bridges[k], own);
        const struct agent_port *usual = e && e->declared.ovs ? agent_ports_find(all, own) : NULL;
        unsigned i = 0;
        if (!usual)
            continue;

        while (i < n && strcmp(left[i]->vlans, usual->vlans) != 0)
            i++;
        if (i < n)
            left[i] = left[--n];
        else
            lacks = true;
    }
    return lacks && n ? left[0] : NULL;
}

void agent_vlans_judge(const struct agent *a, const struct agent_guest *g, struct obstacles *o)
{
    char first[AGENT_IFNAME];

    agent_vif_name(a, g, 0, first);
    judge_linux(a, g, first, o);

    const struct agent_port *p = unmatched_ovs(a, g, first, false);
    if (p || (p = unmatched_ovs(a, g, first, true)))
        obstacles_add(o, "use `bridge=NAME.VLAN`, and declare that", LOST, p->name, p->vlans);
}

/* Of its first port that has its own, or "". */
static const char *vlans_of(const struct agent *a, const struct agent_guest *g)
{
    const struct agent_ports *unusual = &a->vlans.of_linux;
    char first[AGENT_IFNAME], own[AGENT_IFNAME];

    agent_vif_name(a, g, 0, first);
    for (const struct agent_port *p = unusual->port; p < unusual->port + unusual->n; p++)
        if (is_port_of(p, g, first) && declared(a, p->bridge, own))
            return p->vlans;

    const struct agent_port *p = unmatched_ovs(a, g, first, false);
    return p ? p->vlans : "";
}

static void on_destroyed(void *job, int err, const char *detail)
{
    struct agent_job *j = job;
    char why[AGENT_WHY], wanted[HV_VLANS];

    snprintf(why, sizeof why,
             "its port lacks its VLANs (%s) here: set them in its vif script, or start it without "
             "them by `--yes`",
             guest_vlans(j->q.description.options, wanted));
    agent_answer(j, err ? VI_EUNSUPPORTED : VI_ECONSENT, err ? detail : why);
}

static void on_ports_read(void *job)
{
    struct agent_job *j = job;
    const struct hv_description *d = &j->q.description;
    struct agent_guest g = {.domid = j->q.domid, .uuid = d->uuid};
    struct hypervisor *h = j->a->hv;
    char wanted[HV_VLANS];

    for (unsigned i = 0; i < d->n_vifs; i++)
        memcpy(g.bridges[i], d->vifs[i].bridge, sizeof g.bridges[i]);
    if (!strcmp(vlans_of(j->a, &g), guest_vlans(d->options, wanted)))
        agent_result(j, &link_built, &(struct link_built){j->q.domid, j->q.kb}, -1);
    else if (!h || h->ops->destroy(h, g.domid, &g.uuid, on_destroyed, j))
        on_destroyed(j, 0, "");
}

bool agent_vlans_check_built(struct agent_job *j, uint32_t domid, uint64_t kb)
{
    char wanted[HV_VLANS];
    if (j->q.method != AGENT_CREATE || !guest_vlans(j->q.description.options, wanted)[0])
        return false;

    j->q.domid = domid;
    j->q.kb = kb;
    agent_vlans_read(j->a, on_ports_read, j);
    return true;
}

int agent_vlans_pin(struct agent *a, const struct hv_guest *guests, unsigned n,
                    struct hv_guest **pinned)
{
    *pinned = NULL;
    refresh(a);
    if (!a->vlans.of_linux.n && !a->vlans.of_ovs.n)
        return 0;

    for (unsigned i = 0; i < n; i++) {
        const struct agent_guest *g = agent_guest_known(a, guests[i].domid, &guests[i].uuid);
        struct obstacles all = guests[i].obstacles;
        if (g)
            agent_vlans_judge(a, g, &all);
        if (!memcmp(&all, &guests[i].obstacles, sizeof all))
            continue;

        if (!*pinned) {
            if (!(*pinned = malloc(n * sizeof *guests)))
                return VI_ENOMEM;
            memcpy(*pinned, guests, n * sizeof *guests);
        }
        (*pinned)[i].obstacles = all;
        snprintf((*pinned)[i].vlans, HV_VLANS, "%s", vlans_of(a, g));
        hv_guest_judge(&(*pinned)[i]);
    }
    return 0;
}

void agent_vlans_end(struct agent *a)
{
    agent_ports_free(&a->vlans.of_linux);
    agent_ports_free(&a->vlans.of_ovs);
}
