/* New domains obey the CPU masks of xl.conf, on a stand-in for a host with two nodes of four CPUs.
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
        cpu[i].node = i / 4;
    *nb_cpu_out = CPUS;
    return cpu;
}

libxl_vcpuinfo *libxl_list_vcpu(libxl_ctx *ctx, uint32_t domid, int *nb_vcpu, int *nr_cpus_out)
{
    libxl_vcpuinfo *v = calloc(1, sizeof *v);
    uint8_t *map = malloc(1);
    (void)ctx, (void)domid;

    if (!v || !map)
        abort();
    *map = affinity;
    v->cpumap = (libxl_bitmap){.size = 1, .map = map};
    *nb_vcpu = 1;
    *nr_cpus_out = CPUS;
    return v;
}

int libxl_set_vcpuaffinity(libxl_ctx *ctx, uint32_t domid, uint32_t vcpuid,
                           const libxl_bitmap *cpumap_hard, const libxl_bitmap *cpumap_soft)
{
    (void)ctx, (void)domid, (void)vcpuid;
    assert_null(cpumap_soft); /* libxl's choice of a node stays */
    affinity = cpumap_hard->map[0];
    return 0;
}

static unsigned runs_on(const char *conf, libxl_domain_type type, uint8_t own)
{
    struct backend_op op = {.lx = &backend, .config.c_info.type = type};

    snprintf(xl_conf, sizeof xl_conf, "%s", conf);
    affinity = own;
    backend_obey_cpumask(&op);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lists),
        cmocka_unit_test(test_masks_of_types),
        cmocka_unit_test(test_a_guest_always_has_a_cpu),
        cmocka_unit_test(test_random_lists),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
