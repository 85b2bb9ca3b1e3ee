/* Checks a guest's size against the hosts, and against what it boots. */
#include <math.h>

#include "peer/daemon/provision/internal.h"

#define MIB (UINT64_C(1) << 20)
/* An image of this size is taken for a whole distribution, which needs as much memory. */
#define SYSTEM_MIB 256
#define PC_MIB     64
/* Linux needs a 64th of its maximum to keep track of the pages. */
#define GROWTH_MOST 32

void provision_check_size(struct daemon *d, const struct provision_size *s, bool certain,
                          struct objections *f)
{
    struct place_host hosts[PROVISION_HOSTS];
    const struct hv_host *here = host_machine(d);
    unsigned long long kb = here->total_kb - (here->no_dom0_mem ? 0 : here->dom0_kb);
    double cpus = here->cpus, node_cores = 0;

    for (unsigned i =
             provision_candidates(d, &(struct place_guest){.kb = s->kb, .vcpus = s->vcpus}, hosts);
         i--;) {
        if (hosts[i].load.total_kb > kb && !vi_id_equal(&hosts[i].id, &d->me.id))
            kb = hosts[i].load.total_kb;
        if (hosts[i].load.capacity_pct / 100 > cpus)
            cpus = hosts[i].load.capacity_pct / 100;
        node_cores =
            fmax(node_cores, hosts[i].load.node_cores ? hosts[i].load.node_cores
                                                      : hosts[i].load.capacity_pct / 100 + 1);
    }

    if (kb && s->kb > kb)
        objections_add(f, certain && !provision_newcomers(d),
                       "no host has room for %llu MiB of memory: the largest has %llu MiB",
                       (unsigned long long)s->kb / 1024, kb / 1024);
    else if (s->max_kb > s->kb * GROWTH_MOST)
        objections_warn(f,
                        "Linux may not boot with a `max-memory` of more than %d times its memory",
                        GROWTH_MOST);
    else if (kb && s->max_kb > kb && s->max_kb > 2 * s->kb)
        objections_warn(f, "`max-memory` is more than the %llu MiB of the largest host", kb / 1024);
    if (cpus > 0 && s->vcpus > cpus)
        objections_warn(f, "%u vCPUs make a guest slow, since the largest host has %.0f CPUs",
                        s->vcpus, cpus);
    else if (node_cores > 0 && s->vcpus > node_cores)
        objections_warn(f,
                        "%u vCPUs fit no NUMA node, so memory is slower: several guests of %.0f "
                        "vCPUs may be faster",
                        s->vcpus, floor(node_cores));
}

static unsigned long long mib_of(struct daemon *d, const uint8_t hash[HV_HASH_SIZE])
{
    const struct image_file *image = image_here(d, hash);
    return image ? image->size / MIB : 0;
}

void provision_check_boot(struct daemon *d, const struct provision_spec *s, struct objections *f)
{
    unsigned long long mib = s->kb / 1024, loaded = mib_of(d, s->kernel) + mib_of(d, s->ramdisk);
    unsigned long long system = mib_of(d, s->disk[s->disc ? s->n_disks - 1 : 0]);

    if (loaded >= mib)
        objections_refuse(
            f, "the kernel and ramdisk have %llu MiB, and don't fit into a `memory` of %llu MiB",
            loaded, mib);
    else if (2 * loaded > mib ||
             ((s->cloud || s->no_kernel) && mib < (system < SYSTEM_MIB ? PC_MIB : SYSTEM_MIB)))
        objections_warn(f, "%llu MiB of memory are hardly enough to boot: did you mean `%lluG`?",
                        mib, mib);

    if (s->disc && s->n_disks == 1)
        objections_warn(f, "the guests have no disk to install to: add one with `disk`");
    else if (s->disc && s->sectors[0] * DISK_SECTOR / MIB < system)
        objections_warn(
            f, "the first disk is smaller than the disc of %llu MiB that is to be installed",
            system);
}
