/* Keeps a new domain on the CPUs that xl.conf allows. Only `xl` reads that file, and libxl doesn't.
 *
 * The mask is given to Xen, and stays out of the guest's configuration. There it would count as the
 * guest's own `cpus`, and follow it to hosts with other CPUs and other masks. */
#include "xen/libxl/affinity.h"

#include <stdio.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/cpumask.h"
#include "xen/libxl/internal.h"
#include "xen/xl_file.h"

struct mask {
    struct cpumask_host host;
    bool allowed[CPUMASK_CPUS];
    const char *invalid; /* the key whose value can't be read */
};

static void read_topology(struct backend *lx, struct cpumask_host *host)
{
    int n = 0;
    libxl_cputopology *cpu = libxl_get_cpu_topology(lx->ctx, &n);

    if (!cpu)
        return;
    for (; host->cpus < (unsigned)n && host->cpus < CPUMASK_CPUS; host->cpus++)
        host->node[host->cpus] = cpu[host->cpus].node;
    libxl_cputopology_list_free(cpu, n);
}

/* False: xl.conf has none for this guest. */
static bool read_mask(const struct backend_op *op, struct mask *m)
{
    bool pv = op->config.c_info.type == LIBXL_DOMAIN_TYPE_PV;
    char path[sizeof op->lx->root + sizeof XL_CONF], conf[XL_CONF_MOST];

    snprintf(path, sizeof path, "%s" XL_CONF, op->lx->root);
    if (!file_read_text(path, conf, sizeof conf) || !cpumask_is_set(conf, pv))
        return false;

    m->host.cpus = 0;
    read_topology(op->lx, &m->host);
    m->invalid = cpumask_read(conf, pv, &m->host, m->allowed);
    return true;
}

/* ---- before the domain is built: its nodes ---- */

static bool is_left_to_libxl(const libxl_domain_build_info *b)
{
    bool is_wanted =
        libxl_defbool_is_default(b->numa_placement) || libxl_defbool_val(b->numa_placement);

    return is_wanted && !b->nodemap.size && !b->cpumap.size && !b->num_vcpu_hard_affinity &&
           !b->num_vcpu_soft_affinity && !b->num_vnuma_nodes;
}

/* A pool may lack the node that would be chosen here. */
static bool has_one_pool(struct backend *lx)
{
    int n = 0;
    libxl_cpupoolinfo *pools = libxl_list_cpupool(lx->ctx, &n);

    libxl_cpupoolinfo_list_free(pools, pools ? n : 0);
    return n == 1;
}

static int cpus_of(const struct mask *m, int node, bool allowed)
{
    int n = 0;

    for (unsigned cpu = 0; cpu < m->host.cpus; cpu++)
        n += m->host.node[cpu] == (uint32_t)node && m->allowed[cpu] == allowed;
    return n;
}

static bool bars_some_nodes(const struct mask *m, int n_nodes)
{
    bool bars = false, leaves = false;

    for (int i = 0; i < n_nodes; i++) {
        leaves |= cpus_of(m, i, true) > 0;
        bars |= cpus_of(m, i, false) && !cpus_of(m, i, true);
    }
    return bars && leaves;
}

/* Takes the emptiest node that the guest fits, or else all on which it may run. */
static void set_nodes(libxl_domain_build_info *b, const struct mask *m, const libxl_numainfo *node,
                      int n_nodes)
{
    int best = -1;

    for (int i = 0; i < n_nodes; i++) {
        bool fits = cpus_of(m, i, true) >= b->max_vcpus && node[i].free / 1024 > b->target_memkb;

        if (fits && (best < 0 || node[i].free > node[best].free))
            best = i;
    }
    for (int i = 0; i < n_nodes; i++)
        if (best < 0 ? cpus_of(m, i, true) > 0 : i == best)
            libxl_bitmap_set(&b->nodemap, i);
}

/* This leaves the configuration as libxl's own choice does, which neither a migration nor a reboot
 * takes along. */
void backend_choose_nodes(struct backend_op *op)
{
    libxl_domain_build_info *b = &op->config.b_info;
    struct mask m;
    int n = 0;
    if (!is_left_to_libxl(b) || !read_mask(op, &m) || m.invalid || !has_one_pool(op->lx))
        return;

    libxl_numainfo *nodes = libxl_get_numainfo(op->lx->ctx, &n);
    if (!nodes)
        return;
    if (bars_some_nodes(&m, n) && !libxl_node_bitmap_alloc(op->lx->ctx, &b->nodemap, 0)) {
        set_nodes(b, &m, nodes, n);
        libxl_defbool_set(&b->numa_placement, false);
    }
    libxl_numainfo_list_free(nodes, n);
}

/* ---- afterwards: its CPUs ---- */

/* A vCPU prefers the nodes that have its memory, whoever has chosen those. */
static bool confine_vcpu(const struct backend_op *op, libxl_vcpuinfo *v, const struct mask *m)
{
    const libxl_bitmap *nodes = &op->config.b_info.nodemap;

    for (unsigned cpu = 0; cpu < 8 * v->cpumap.size; cpu++) {
        bool is_allowed = cpu < m->host.cpus && m->allowed[cpu];
        bool is_near = is_allowed && m->host.node[cpu] < 8 * nodes->size &&
                       libxl_bitmap_test(nodes, (int)m->host.node[cpu]);

        if (!is_allowed)
            libxl_bitmap_reset(&v->cpumap, (int)cpu);
        if (!is_near)
            libxl_bitmap_reset(&v->cpumap_soft, (int)cpu);
    }

    const libxl_bitmap *soft = libxl_bitmap_is_empty(&v->cpumap_soft) ? NULL : &v->cpumap_soft;
    return !libxl_bitmap_is_empty(&v->cpumap) &&
           libxl_set_vcpuaffinity(op->lx->ctx, op->domid, v->vcpuid, &v->cpumap, soft) == 0;
}

static bool confine(const struct backend_op *op, const struct mask *m)
{
    int n = 0, host_cpus;
    libxl_vcpuinfo *vcpus = libxl_list_vcpu(op->lx->ctx, op->domid, &n, &host_cpus);
    bool all = true;

    if (!vcpus)
        return false;
    for (int i = 0; i < n; i++)
        all &= confine_vcpu(op, &vcpus[i], m);
    libxl_vcpuinfo_list_free(vcpus, n);
    return all;
}

/* A guest on the wrong CPUs is better than one that stays down, so a failure is only logged. */
void backend_obey_cpumask(const struct backend_op *op)
{
    struct mask m;
    if (!read_mask(op, &m))
        return;

    if (m.invalid)
        vi_log(VI_LOG_WARN, "xen",
               "domain %u ignores the CPU masks of " XL_CONF ": write `%s` like \"all,^0-3\"",
               op->domid, m.invalid);
    else if (!confine(op, &m))
        vi_log(VI_LOG_WARN, "xen",
               "domain %u has vCPUs outside the CPU masks of " XL_CONF
               ": compare them with its `cpus` and its `pool`",
               op->domid);
}
