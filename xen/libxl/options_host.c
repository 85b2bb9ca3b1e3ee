/* A guest's options and this host: collects those of a guest that leaves, from libxl and xenstore,
 * and gives a guest that comes its own, if this host can. */
#include <net/if.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"

#define DATA      "vm-data"
#define DATA_MOST 32 /* entries; a guest with more can't migrate */
#define DATA_DEEP 4
#define DATA_PATH 256

static unsigned host_cpus(struct backend *lx)
{
    int n = libxl_get_max_cpus(lx->ctx);
    return n > 0 ? (unsigned)n : 1;
}

static bool script_allowed(const struct backend *lx, const char *script)
{
    return allowed_has(&lx->allowed.vif_scripts, script) || backend_nic_script_is_usual(script);
}

/* ---- a guest that leaves */

/* A libxl_key_value_list that grows. */
struct pairs {
    char **list;
    unsigned n;
};

static void add(struct pairs *p, const char *key, const char *value)
{
    bool full = p->n == DATA_MOST;
    if (p->n > DATA_MOST)
        return;
    p->list[2 * p->n] = strdup(key);
    /* the guest is refused if an entry has no value */
    p->list[2 * p->n + 1] = value && !full ? strdup(value) : NULL;
    p->n++;
}

/* Reads what is below a path of the guest's part of xenstore, such as vm-data. */
static void read_data(struct backend *lx, uint32_t domid, const char *path, unsigned deep,
                      struct pairs *p)
{
    char full[DATA_PATH], below[DATA_PATH];
    unsigned n = 0, len;
    char **names;

    snprintf(full, sizeof full, "/local/domain/%u/%s", domid, path);
    names = backend_xs_list(lx, full, &n);
    if (!names && errno != ENOENT) {
        add(p, path, NULL); /* the guest stays, rather than migrating without its data */
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        if (snprintf(below, sizeof below, "%s/%s", path, names[i]) >= (int)sizeof below ||
            deep >= DATA_DEEP) {
            add(p, path, NULL); /* so that nothing is lost silently */
            break;
        }
        read_data(lx, domid, below, deep + 1, p);
    }
    free(names);
    if (n || strcmp(path, DATA) == 0)
        return;
    char *value = backend_xs_value(lx, full, &len);
    add(p, path, value && strlen(value) == len ? value : NULL);
    free(value);
}

/* xl has no option for a guest's data: an operator writes it into xenstore, and libxl doesn't know
 * of it. In the configuration it also outlives a reboot. */
static int add_data(struct backend *lx, uint32_t domid, libxl_domain_config *c)
{
    libxl_key_value_list old = c->c_info.xsdata;
    struct pairs p = {.list = calloc(2 * (DATA_MOST + 2), sizeof *p.list)};

    if (!p.list)
        return VI_ENOMEM;
    read_data(lx, domid, DATA, 0, &p);
    for (unsigned i = 0; old && old[2 * i]; i++)
        if (strncmp(old[2 * i], DATA "/", strlen(DATA "/")) != 0)
            add(&p, old[2 * i], old[2 * i + 1]);
    libxl_key_value_list_dispose(&c->c_info.xsdata);
    c->c_info.xsdata = p.list;
    return 0;
}

/* A routed card keeps its guest here anyway. */
static void ask_for_scripts(const struct backend *lx, const libxl_domain_config *c,
                            struct obstacles *o)
{
    for (int i = 0; i < c->num_nics; i++) {
        const char *script = c->nics[i].script, *slash = script ? strrchr(script, '/') : NULL;
        script = slash ? slash + 1 : script;
        if (script && !script_allowed(lx, script) && !backend_nic_is_routed(&c->nics[i]))
            obstacles_allow_elsewhere(
                o, "vif-scripts", script,
                "a network interface has a script that the destination must allow");
    }
}

void backend_options(struct backend *lx, uint32_t domid, libxl_domain_config *c,
                     char out[HV_OPTIONS_MAX], struct obstacles *o)
{
    char *json = add_data(lx, domid, c) ? NULL : libxl_domain_config_to_json(lx->ctx, c);

    if (json)
        (void)options_take(json, host_cpus(lx), out, o);
    else
        obstacles_add(o, NULL, "its configuration can't be read");
    free(json);
    ask_for_scripts(lx, c, o);
}

/* ---- a guest that comes */

static const char *why_not_nics(const struct backend *lx, const libxl_domain_config *c)
{
    for (int i = 0; i < c->num_nics; i++) {
        const libxl_device_nic *nic = &c->nics[i];
        if (nic->script && !script_allowed(lx, nic->script))
            return "it has a network interface whose `script` isn't in this host's vif-scripts";
        if (nic->ifname && if_nametoindex(nic->ifname))
            return "this host has an interface that is called as its `vifname`";
        for (int j = 0; j < i; j++)
            if (nic->devid >= 0 && nic->devid == c->nics[j].devid)
                return "two of its network interfaces have the same `devid`";
    }
    return NULL;
}

/* What this host lacks for the guest, or NULL. */
static const char *why_not_here(struct backend *lx, const libxl_domain_config *c)
{
    uint32_t pool;
    const char *why = NULL;
    libxl_physinfo p;

    if (c->c_info.pool_name &&
        libxl_cpupool_qualifier_to_cpupoolid(lx->ctx, c->c_info.pool_name, &pool, NULL))
        return "this host has no CPU pool that is called as its `pool`";
    if (!libxl_defbool_is_default(c->c_info.hap) && !libxl_defbool_val(c->c_info.hap) &&
        !lx->shadow)
        return "it has `hap = 0`, and this host's Xen has no shadow paging";
    libxl_physinfo_init(&p);
    if (!libxl_defbool_is_default(c->b_info.vpmu) && libxl_defbool_val(c->b_info.vpmu) &&
        (libxl_get_physinfo(lx->ctx, &p) || !p.cap_vpmu))
        why = "it has `vpmu`, and this host's Xen was started without that";
    libxl_physinfo_dispose(&p);
    return why ? why : why_not_nics(lx, c);
}

/* A level that hides nothing on this host needn't be kept for reboots. */
static char *give_needed(struct backend *lx, const struct hv_description *d, char *why, size_t cap)
{
    struct hv_description needed = *d;
    struct hv_cpu level, own = hv_level_of(&lx->offer);
    char names[160];

    if (!hv_level_read(hv_option(d->options, HV_OPTION_LEVEL), &level) ||
        !hv_cpu_exceeds(&own, &level, names, sizeof names))
        hv_options_drop(needed.options, HV_OPTION_LEVEL);
    return options_give(&needed, host_cpus(lx), why, cap);
}

int backend_give_options(struct backend *lx, const struct hv_description *d, libxl_domain_config *c,
                         char *why, size_t cap)
{
    char *json = give_needed(lx, d, why, cap), *read;
    const char *lacks;
    bool good;

    if (!json)
        return VI_EUNSUPPORTED;
    if (libxl_domain_config_from_json(lx->ctx, c, json)) {
        snprintf(why, cap,
                 "libxl doesn't accept its settings; the root process's log has the reason");
        free(json);
        return VI_EUNSUPPORTED;
    }
    read = libxl_domain_config_to_json(lx->ctx, c);
    good = read && options_read(json, read, why, cap);
    free(read);
    free(json);
    lacks = good ? why_not_here(lx, c) : NULL;
    if (lacks)
        snprintf(why, cap, "%s", lacks);
    return good && !lacks ? 0 : VI_EUNSUPPORTED;
}
