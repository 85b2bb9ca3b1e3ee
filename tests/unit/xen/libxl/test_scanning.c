/* Two PV guests of 192 GiB migrate from a dom0 that has the memory to scan one. */
#include <dlfcn.h>
#include <stdio.h>

#include "tests/unit/unit.h"

#define dlvsym(handle, name, version) (name)[0]
#define file_read_text                read_meminfo
#define vi_clock_boottime             test_clock
#define backend_finish                note_end
#include "xen/libxl/scanning.c" /* NOLINT(bugprone-suspicious-include) */

#define GIB_KB (UINT64_C(1) << 20)
#define PAGES  (192 * GIB_KB / PAGE_KB)

static char exists[] = "/";
static struct backend host;
static struct backend_dom doms[2];
static struct backend_op copies[2];
static uint64_t dom0_kb;
static vi_time time_now;
static int ended_with;

vi_time test_clock(void)
{
    return time_now;
}

bool read_meminfo(const char *path, char *out, size_t cap)
{
    (void)path;
    return snprintf(out, cap, "MemAvailable: %llu kB\n", (unsigned long long)dom0_kb) > 0;
}

void note_end(struct backend_op *op, int err, const char *fmt, ...)
{
    (void)op, (void)fmt;
    ended_with = err;
}

int xc_domain_get_guest_width(xc_interface *xch, uint32_t domid, unsigned *guest_width)
{
    (void)xch, (void)domid;
    *guest_width = sizeof(uint64_t);
    return 0;
}

int xc_domain_getinfolist(xc_interface *xch, uint32_t first_domain, unsigned max_domains,
                          xc_domaininfo_t *info)
{
    (void)xch, (void)max_domains;
    *info = (xc_domaininfo_t){.domain = (domid_t)first_domain};
    return 1;
}

void *xc_map_foreign_range(xc_interface *xch, uint32_t dom, int size, int prot, unsigned long mfn)
{
    shared_info_t *shared =
        mmap(NULL, (size_t)size, prot | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    (void)xch, (void)dom, (void)mfn;

    shared->arch.p2m_cr3 = 1;
    shared->arch.max_pfn = PAGES;
    return shared;
}

static int set_up(void **unused)
{
    (void)unused;

    host.hook = host.state_folder = exists;
    host.xc = (xc_interface *)&host;
    host.ops = NULL;
    for (unsigned i = 0; i < 2; i++) {
        doms[i] = (struct backend_dom){.domid = i + 1, .steered = true, .st.max_kb = 192 * GIB_KB};
        copies[i] = (struct backend_op){.lx = &host, .domid = i + 1};
    }
    dom0_kb = 3 * GIB_KB;
    time_now += VI_HOUR;
    return 0;
}

static struct hv_guest second_after(vi_time span)
{
    struct hv_guest g = {.type = HV_PV};

    time_now += span;
    backend_scanning_list(&host, &doms[1], &g);
    return g;
}

static void first_begins(void)
{
    host.ops = &copies[0];
    assert_true(backend_scanning_begin(&copies[0], &doms[0]));
    assert_true(copies[0].scan.wanted);
}

static void test_the_second_waits_for_its_turn(void **unused)
{
    (void)unused;
    first_begins();
    assert_false(backend_scanning_begin(&copies[1], &doms[1]));
    assert_int_equal(ended_with, VI_EAGAIN);

    backend_scanning_measured(&copies[0], 1);
    dom0_kb = 2 * GIB_KB;
    assert_true(second_after(VI_HOUR).awaits_scan);
    assert_false(second_after(0).pauses);

    backend_scanning_end(&copies[0]);
    host.ops = NULL;
    assert_true(second_after(5 * VI_SEC).awaits_scan); /* the first is still being unmapped */

    dom0_kb = 3 * GIB_KB;
    assert_false(second_after(5 * VI_SEC).awaits_scan);
    assert_true(backend_scanning_begin(&copies[1], &doms[1]));
    assert_true(copies[1].scan.wanted);
}

static void test_a_large_dom0_scans_both(void **unused)
{
    (void)unused;
    dom0_kb = 4 * GIB_KB;
    first_begins();
    assert_true(backend_scanning_begin(&copies[1], &doms[1]));
    assert_true(copies[1].scan.wanted);
}

static void test_nobody_waits_in_vain(void **unused)
{
    (void)unused;
    dom0_kb = GIB_KB;
    assert_true(second_after(0).pauses);

    copies[0].scan.wanted = true;
    host.ops = &copies[0];
    assert_false(second_after(VI_MIN).awaits_scan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_the_second_waits_for_its_turn, set_up),
        cmocka_unit_test_setup(test_a_large_dom0_scans_both, set_up),
        cmocka_unit_test_setup(test_nobody_waits_in_vain, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
