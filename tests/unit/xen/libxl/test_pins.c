/* The affinities of a guest with three vCPUs, on two sockets of two cores with two threads each.
 * Its operator keeps it off the first core, and its memory is on the second socket. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

#define CPUS  8
#define VCPUS 3
#define OWN   0xfc
#define NEAR  0xf0

static char line[] = "dom0_mem=2G";
static struct backend lx;
static struct backend_dom *const dom = &lx.doms[0];
static struct domain {
    uint8_t hard[VCPUS], pool, dom0; /* 0: dom0 isn't confined */
    int changes_left;                /* until the agent dies */
    char note[1024];
} is;

/* ---- in place of Xen's own ---- */

static libxl_bitmap map_of(uint8_t bits)
{
    return (libxl_bitmap){.size = 1, .map = memset(malloc(1), bits, 1)};
}

int libxl_domain_info(libxl_ctx *ctx, libxl_dominfo *info, uint32_t domid)
{
    (void)ctx;
    info->domid = domid;
    return 0;
}

int libxl_get_online_cpus(libxl_ctx *ctx)
{
    (void)ctx;
    return CPUS;
}

const libxl_version_info *libxl_get_version_info(libxl_ctx *ctx)
{
    static const libxl_version_info v = {.commandline = line};
    (void)ctx;
    return &v;
}

libxl_cputopology *libxl_get_cpu_topology(libxl_ctx *ctx, int *n)
{
    libxl_cputopology *all = calloc(CPUS, sizeof *all);
    (void)ctx;

    for (uint32_t i = 0; i < CPUS; i++)
        all[i] = (libxl_cputopology){.core = i / 2 % 2, .socket = i / 4, .node = i / 4};
    *n = CPUS;
    return all;
}

libxl_numainfo *libxl_get_numainfo(libxl_ctx *ctx, int *n)
{
    libxl_numainfo *all = calloc(2, sizeof *all);
    (void)ctx;

    all[0].free = 3 << 20;
    all[1].free = 1 << 20;
    *n = 2;
    return all;
}

int libxl_cpupool_info(libxl_ctx *ctx, libxl_cpupoolinfo *info, uint32_t pool)
{
    (void)ctx, (void)pool;
    info->cpumap = map_of(is.pool);
    info->sched = LIBXL_SCHEDULER_CREDIT2;
    return 0;
}

libxl_vcpuinfo *libxl_list_vcpu(libxl_ctx *ctx, uint32_t domid, int *n, int *cpus)
{
    libxl_vcpuinfo *all = calloc(VCPUS, sizeof *all);
    const uint8_t of_dom0 = is.dom0 ? is.dom0 : 0xff;
    (void)ctx;

    for (unsigned i = 0; i < VCPUS; i++)
        all[i] = (libxl_vcpuinfo){.online = true,
                                  .cpumap = map_of(domid ? is.hard[i] : of_dom0),
                                  .cpumap_soft = map_of(NEAR)};
    *n = VCPUS;
    *cpus = CPUS;
    return all;
}

int libxl_set_vcpuaffinity(libxl_ctx *ctx, uint32_t domid, uint32_t vcpu, const libxl_bitmap *hard,
                           const libxl_bitmap *soft)
{
    (void)ctx, (void)domid;
    assert_null(soft);
    if (is.changes_left-- > 0)
        is.hard[vcpu] = hard->map[0];
    return 0;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    (void)h, (void)t;
    errno = ENOENT;
    *len = (unsigned)strlen(is.note);
    return is.note[0] && strstr(path, "/pins") ? strdup(is.note) : NULL;
}

bool xs_write(struct xs_handle *h, xs_transaction_t t, const char *path, const void *data,
              unsigned len)
{
    (void)h, (void)t;
    if (strstr(path, "/pins") && is.changes_left-- > 0)
        snprintf(is.note, sizeof is.note, "%.*s", (int)len, (const char *)data);
    return true;
}

bool xs_rm(struct xs_handle *h, xs_transaction_t t, const char *path)
{
    return xs_write(h, t, path, "", 0);
}

/* ---- the tests ---- */

static void start_agent(void)
{
    *dom = (struct backend_dom){.domid = 7};
    is.changes_left = 1000;
}

/* A bit for each vCPU that is runnable. */
static void run(unsigned busy)
{
    for (unsigned i = 0; i < 20 * VCPUS; i++)
        pins_sample(&dom->pins, i % VCPUS, busy >> i % VCPUS & 1);
    backend_pins_look(&lx);
}

static void assert_affinities(uint8_t first, uint8_t second, uint8_t third)
{
    const uint8_t expected[VCPUS] = {first, second, third};
    assert_memory_equal(is.hard, expected, VCPUS);
}

static int start_pinned(void **unused)
{
    (void)unused;
    is = (struct domain){{OWN, OWN, OWN}, .pool = 0xff};
    start_agent();
    run(3);
    assert_affinities(OWN, OWN, OWN);

    dom->pins.is_allowed = true;
    run(3);
    assert_affinities(0x30, 0xc0, OWN);
    return 0;
}

static void test_only_busy_vcpus_are_pinned(void **unused)
{
    (void)unused;
    run(7);
    assert_affinities(0x30, 0xc0, 0x0c);
    run(6);
    assert_affinities(OWN, 0xc0, 0x30);

    dom->slowed = 1;
    run(7);
    assert_affinities(OWN, OWN, OWN);
    assert_string_equal(is.note, "");
}

static void test_dom0_keeps_its_cores(void **unused)
{
    (void)unused;
    is.dom0 = 0x10;
    run(3);
    assert_affinities(0x0c, 0xc0, OWN);
    run(7);
    assert_affinities(0x0c, 0xc0, OWN);

    is.dom0 = OWN; /* the guest has no other cores */
    run(7);
    assert_affinities(0x30, 0xc0, 0x0c);
}

static void test_pins_end_with_the_peer(void **unused)
{
    (void)unused;
    backend_offers_peer(&lx.base, HV_PEER_SILENT);
    assert_affinities(OWN, OWN, OWN);
    run(3);
    assert_affinities(OWN, OWN, OWN);
}

static void test_the_next_agent_undoes_them_whenever_one_dies(void **unused)
{
    for (int changes = 0; changes <= 4; changes++) {
        start_pinned(unused);
        is.changes_left = changes;
        run(6);

        start_agent();
        run(0);
        assert_affinities(OWN, OWN, OWN);
        assert_string_equal(is.note, "");
    }
}

static void test_a_damaged_note_is_ignored(void **unused)
{
    (void)unused;
    is.note[100] = 'x';
    start_agent();
    run(3);
    assert_affinities(0x30, 0xc0, OWN);
}

static void test_the_operators_pinning_stays(void **unused)
{
    (void)unused;
    is.hard[1] = 0x01;
    run(3);
    run(3);
    assert_affinities(OWN, 0x01, OWN);
    assert_int_equal(dom->pins.cpus, 1);

    memset(is.hard, 0x0f, VCPUS);
    run(3);
    assert_affinities(0x03, 0x0c, 0x0f);
    backend_unpin_all(&lx);
    assert_affinities(0x0f, 0x0f, 0x0f);
}

static void test_it_tells_what_confines_a_guest(void **unused)
{
    (void)unused;
    run(3);
    assert_true(dom->pins.cpus == 6 && !dom->pins.has_whole_pool);

    is.pool = 0x0c;
    run(7);
    assert_true(dom->pins.cpus == 2 && dom->pins.has_whole_pool);
    assert_affinities(OWN, OWN, OWN);
}

static void test_it_tells_the_largest_node(void **unused)
{
    struct hv_host host = {0};
    (void)unused;

    backend_topology(&lx, &host);
    assert_true(host.has_runqueues && host.node_cores == 2 && host.node_free_kb == 3 << 10);
    assert_int_equal(host.cores, 4);

    lx.topology.cpu[7].first = 7; /* a hybrid CPU's two small cores */
    backend_topology(&lx, &host);
    assert_int_equal(host.cores, 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_only_busy_vcpus_are_pinned, start_pinned),
        cmocka_unit_test_setup(test_dom0_keeps_its_cores, start_pinned),
        cmocka_unit_test_setup(test_pins_end_with_the_peer, start_pinned),
        cmocka_unit_test(test_the_next_agent_undoes_them_whenever_one_dies),
        cmocka_unit_test_setup(test_a_damaged_note_is_ignored, start_pinned),
        cmocka_unit_test_setup(test_the_operators_pinning_stays, start_pinned),
        cmocka_unit_test_setup(test_it_tells_what_confines_a_guest, start_pinned),
        cmocka_unit_test(test_it_tells_the_largest_node)};

    lx.n_doms = 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
