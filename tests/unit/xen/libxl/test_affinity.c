/* New domains obey the CPU masks of xl.conf, on a stand-in for a host with eight CPUs.
 */
#include <stdio.h>
#include <stdlib.h>

#include "peer/base/rng.h"
#include "peer/base/text.h"
#include "tests/unit/unit.h"

#define file_read_text read_conf
#include "xen/libxl/affinity.c" /* NOLINT(bugprone-suspicious-include) */

#define CPUS 8
#define ANY  0xff

static struct backend backend;
static char xl_conf[256];
static uint8_t affinity; /* of the guest's one vCPU */
static uint8_t preferred;
static unsigned cpus_a_node = 4;
static int n_pools = 1;

bool read_conf(const char *path, char *out, size_t cap)
{
    assert_string_equal(path, "/etc/xen/xl.conf");
    snprintf(out, cap, "%s", xl_conf);
    return true;
}

libxl_cputopology *libxl_get_cpu_topology(libxl_ctx *ctx, int *nb_cpu_out)
{
    libxl_cputopology *cpu = calloc(CPUS, sizeof *cpu);
    (void)ctx;

    for (unsigned i = 0; cpu && i < CPUS; i++)
        cpu[i].node = i / cpus_a_node;
    *nb_cpu_out = CPUS;
    return cpu;
}

libxl_vcpuinfo *libxl_list_vcpu(libxl_ctx *ctx, uint32_t domid, int *nb_vcpu, int *nr_cpus_out)
{
    libxl_vcpuinfo *v = calloc(1, sizeof *v);
    uint8_t *map = malloc(1), *soft = malloc(1);
    (void)ctx, (void)domid;

    if (!v || !map || !soft)
        abort();
    *map = affinity;
    v->cpumap = (libxl_bitmap){.size = 1, .map = map};
    *soft = ANY;
    v->cpumap_soft = (libxl_bitmap){.size = 1, .map = soft};
    *nb_vcpu = 1;
    *nr_cpus_out = CPUS;
    return v;
}

int libxl_set_vcpuaffinity(libxl_ctx *ctx, uint32_t domid, uint32_t vcpuid,
                           const libxl_bitmap *cpumap_hard, const libxl_bitmap *cpumap_soft)
{
    (void)ctx, (void)domid, (void)vcpuid;
    preferred = cpumap_soft ? cpumap_soft->map[0] : 0;
    affinity = cpumap_hard->map[0];
    return 0;
}

/* Node 0 has 4 GiB free, and each further one has 1 GiB less. */
libxl_numainfo *libxl_get_numainfo(libxl_ctx *ctx, int *nr)
{
    libxl_numainfo *node = calloc(CPUS, sizeof *node);
    (void)ctx;

    *nr = (int)(CPUS / cpus_a_node);
    for (int i = 0; node && i < *nr; i++)
        node[i].free = (uint64_t)(4 - i) << 30;
    return node;
}

libxl_cpupoolinfo *libxl_list_cpupool(libxl_ctx *ctx, int *nb_pool_out)
{
    (void)ctx;
    *nb_pool_out = n_pools;
    return calloc((size_t)n_pools, sizeof(libxl_cpupoolinfo));
}

int libxl_node_bitmap_alloc(libxl_ctx *ctx, libxl_bitmap *nodemap, int max_nodes)
{
    (void)ctx, (void)max_nodes;
    *nodemap = (libxl_bitmap){.size = 1, .map = calloc(1, 1)};
    return !nodemap->map;
}

static unsigned runs_on(const char *conf, libxl_domain_type type, uint8_t own)
{
    struct backend_op op = {.lx = &backend, .config.c_info.type = type};

    snprintf(xl_conf, sizeof xl_conf, "%s", conf);
    affinity = own;
    backend_obey_cpumask(&op);
    assert_int_equal(preferred, 0); /* its own `cpus_soft` stays */
    return affinity;
}

static unsigned with_mask(const char *list, uint8_t own)
{
    char conf[sizeof xl_conf];

    snprintf(conf, sizeof conf, "autoballoon=\"off\"\nvm.cpumask=\"%s\" # why\n", list);
    return runs_on(conf, LIBXL_DOMAIN_TYPE_PVH, own);
}

static void test_lists(void **unused)
{
    (void)unused;
    assert_int_equal(with_mask("2-7", ANY), 0xfc);
    assert_int_equal(with_mask("all,^0", ANY), 0xfe);
    assert_int_equal(with_mask("1, 6-9999", ANY), 0xc2);
    assert_int_equal(with_mask("nodes:0-1,^node:0,^7", ANY), 0x70);
}

static void test_masks_of_types(void **unused)
{
    const char *conf = "vm.cpumask='2-7'\nvm.pv.cpumask='0-3'\nvm.hvm.cpumask='3-7'";
    (void)unused;

    assert_int_equal(runs_on(conf, LIBXL_DOMAIN_TYPE_PV, ANY), 0x0c);
    assert_int_equal(runs_on(conf, LIBXL_DOMAIN_TYPE_PVH, ANY), 0xf8);
    assert_int_equal(runs_on("#vm.cpumask='2-7'\n", LIBXL_DOMAIN_TYPE_HVM, ANY), ANY);
}

static void test_a_guest_always_has_a_cpu(void **unused)
{
    static const char *const invalid[] = {"", "3-2", "2-", "1,^all", "2x", "4294967297"};
    (void)unused;

    assert_int_equal(with_mask("2-7", 0x0f), 0x0c);
    assert_int_equal(with_mask("2-7", 0x03), 0x03);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_int_equal(with_mask(invalid[i], ANY), ANY);
}

static void test_random_lists(void **unused)
{
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 300; round++) {
        char list[128] = "7";
        unsigned expected = 0x80;

        for (unsigned n = vi_rng_below(&rng, 8); n > 0; n--) {
            unsigned last = vi_rng_below(&rng, 7), first = vi_rng_below(&rng, last + 1);
            unsigned bits = (2U << last) - (1U << first), removes = vi_rng_below(&rng, 2);

            vi_text_add(list, sizeof list, ",%s%u-%u", removes ? "^" : "", first, last);
            expected = removes ? expected & ~bits : expected | bits;
        }
        assert_int_equal(with_mask(list, ANY), expected);
    }
}

/* Returns 0 if the choice is left to libxl. */
static unsigned nodes_with(const char *list, uint64_t gib, int vcpus)
{
    struct backend_op op = {.lx = &backend,
                            .config.b_info = {.target_memkb = gib << 20, .max_vcpus = vcpus}};
    libxl_bitmap *map = &op.config.b_info.nodemap;

    snprintf(xl_conf, sizeof xl_conf, "vm.cpumask='%s'", list);
    affinity = ANY;
    backend_choose_nodes(&op);
    backend_obey_cpumask(&op);

    unsigned nodes = map->size ? map->map[0] : 0;
    libxl_bitmap_dispose(map);
    return nodes;
}

static void test_memory_is_where_the_guest_may_run(void **unused)
{
    (void)unused;
    cpus_a_node = 2;
    assert_int_equal(nodes_with("2-7", 1, 2), 0x2);
    assert_int_equal(affinity, 0xfc);
    assert_int_equal(preferred, 0x0c);
    assert_int_equal(nodes_with("3-7", 1, 2), 0x4);
    assert_int_equal(nodes_with("2-7", 5, 1), 0xe);

    assert_int_equal(nodes_with("1-7", 1, 1), 0);
    assert_int_equal(nodes_with("2x", 1, 1), 0);
    n_pools = 2;
    assert_int_equal(nodes_with("2-7", 1, 1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lists),
        cmocka_unit_test(test_masks_of_types),
        cmocka_unit_test(test_a_guest_always_has_a_cpu),
        cmocka_unit_test(test_random_lists),
        cmocka_unit_test(test_memory_is_where_the_guest_may_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
