/* Keeps a new domain on the CPUs that xl.conf allows. Only `xl` reads that file, and libxl doesn't.
 *
 * The mask is given to Xen, and stays out of the guest's configuration. There it would count as the
 * guest's own `cpus`, and follow it to hosts with other CPUs and other masks. */
#include <stdio.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/cpumask.h"
#include "xen/libxl/internal.h"

#define XL_CONF      "/etc/xen/xl.conf"
#define XL_CONF_MOST (64 * 1024)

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

static bool confine_vcpu(struct backend *lx, uint32_t domid, libxl_vcpuinfo *v, const bool *allowed)
{
    for (unsigned cpu = 0; cpu < 8 * v->cpumap.size; cpu++)
        if (cpu >= CPUMASK_CPUS || !allowed[cpu])
            libxl_bitmap_reset(&v->cpumap, (int)cpu);

    return !libxl_bitmap_is_empty(&v->cpumap) &&
           libxl_set_vcpuaffinity(lx->ctx, domid, v->vcpuid, &v->cpumap, NULL) == 0;
}

static bool confine(struct backend *lx, uint32_t domid, const bool *allowed)
{
    int n = 0, host_cpus;
    libxl_vcpuinfo *vcpus = libxl_list_vcpu(lx->ctx, domid, &n, &host_cpus);
    bool all = true;

    if (!vcpus)
        return false;
    for (int i = 0; i < n; i++)
        all &= confine_vcpu(lx, domid, &vcpus[i], allowed);
    libxl_vcpuinfo_list_free(vcpus, n);
    return all;
}

/* A guest on the wrong CPUs is better than one that stays down, so a failure is only logged. */
void backend_obey_cpumask(const struct backend_op *op)
{
    bool pv = op->config.c_info.type == LIBXL_DOMAIN_TYPE_PV;
    char path[sizeof op->lx->root + sizeof XL_CONF], conf[XL_CONF_MOST];

    snprintf(path, sizeof path, "%s" XL_CONF, op->lx->root);
    if (!file_read_text(path, conf, sizeof conf) || !cpumask_is_set(conf, pv))
        return;

    struct cpumask_host host = {0};
    bool allowed[CPUMASK_CPUS];

    read_topology(op->lx, &host);
    const char *invalid = cpumask_read(conf, pv, &host, allowed);
    if (invalid)
        vi_log(VI_LOG_WARN, "xen",
               "domain %u ignores the CPU masks of " XL_CONF ": write `%s` like \"all,^0-3\"",
               op->domid, invalid);
    else if (!confine(op->lx, op->domid, allowed))
        vi_log(VI_LOG_WARN, "xen",
               "domain %u has vCPUs outside the CPU masks of " XL_CONF
               ": compare them with its `cpus` and its `pool`",
               op->domid);
}
