/* An arriving guest gets superpages from a stand-in for Xen, and exactly the frames that it had. */
#include <dlfcn.h>
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"

static void *stand_in(void);
#define dlsym(handle, name) stand_in()
#include "xen/libxl/hook/superpages.c" /* NOLINT(bugprone-suspicious-include) */

#define FRAMES 8192
#define BATCH  1024

static struct hypervisor {
    bool pv, had[FRAMES], has[FRAMES];
    unsigned long free_pages, free_superpages, superpages;
} xen;

bool hook_in_helper(void)
{
    return false;
}

int xc_domain_getinfolist(xc_interface *xch, uint32_t first_domain, unsigned max_domains,
                          xc_domaininfo_t *info)
{
    (void)xch, (void)max_domains;
    *info = (xc_domaininfo_t){.domain = (domid_t)first_domain,
                              .flags = xen.pv ? 0 : XEN_DOMINF_hvm_guest};
    return 1;
}

int xc_domain_populate_physmap(xc_interface *xch, uint32_t domid, unsigned long nr_extents,
                               unsigned extent_order, unsigned mem_flags, xen_pfn_t *extent_start)
{
    unsigned long size = 1UL << extent_order, n;
    (void)xch, (void)domid, (void)mem_flags;

    for (n = 0; n < nr_extents && size <= xen.free_pages; n++) {
        if (extent_order && xen.superpages == xen.free_superpages)
            break;
        xen.superpages += extent_order > 0;
        xen.free_pages -= size;

        assert_int_equal(extent_start[n] % size, 0);
        for (xen_pfn_t f = extent_start[n]; f < extent_start[n] + size; f++) {
            assert_false(xen.has[f]);
            xen.has[f] = true;
        }
    }
    return (int)n;
}

static int exact(xc_interface *xch, uint32_t domid, unsigned long n, unsigned order, unsigned flags,
                 xen_pfn_t *frames)
{
    return xc_domain_populate_physmap(xch, domid, n, order, flags, frames) == (int)n ? 0 : -1;
}

static void *stand_in(void)
{
    return __extension__(void *) exact;
}

static int set_up(void **unused)
{
    (void)unused;
    xen = (struct hypervisor){.free_pages = FRAMES, .free_superpages = FRAMES};
    memset(xen.had, true, sizeof xen.had);
    memset(&given, 0, sizeof given);
    return 0;
}

/* Asks as libxenguest does in the first round. */
static bool arrives(void)
{
    for (xen_pfn_t first = 0; first < FRAMES; first += BATCH) {
        xen_pfn_t frames[BATCH] = {0};
        unsigned long n = 0;

        for (xen_pfn_t f = first; f < first + BATCH; f++)
            if (xen.had[f])
                frames[n++] = f;
        if (xc_domain_populate_physmap_exact(NULL, 7, n, 0, 0, frames))
            return false;
    }
    assert_memory_equal(xen.has, xen.had, sizeof xen.has);
    return true;
}

static void test_a_ballooned_guest_keeps_its_holes(void **unused)
{
    for (unsigned seed = 0; seed < 40; seed++) {
        struct vi_rng rng;
        unsigned long whole = 0;

        set_up(unused);
        vi_rng_seed(&rng, seed);
        for (unsigned holes = 0; holes < seed; holes++)
            xen.had[vi_rng_below(&rng, FRAMES)] = false;
        for (xen_pfn_t f = 0; f < FRAMES; f += SUPER_PAGES)
            whole += !memchr(xen.had + f, false, SUPER_PAGES);

        assert_true(arrives());
        assert_int_equal(xen.superpages, whole);
        assert_int_equal(given.in_superpages, whole * SUPER_PAGES);
    }
}

static void test_a_fragmented_host_gives_small_pages(void **unused)
{
    (void)unused;
    xen.free_superpages = 3;
    assert_true(arrives());
    assert_int_equal(given.in_superpages, 3 * SUPER_PAGES);
}

static void test_a_full_host_fails(void **unused)
{
    (void)unused;
    xen.free_pages = FRAMES - 1;
    assert_false(arrives());
}

static void test_a_pv_guest_is_left_alone(void **unused)
{
    (void)unused;
    xen.pv = true;
    assert_true(arrives());
    assert_int_equal(xen.superpages, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_ballooned_guest_keeps_its_holes),
        cmocka_unit_test_setup(test_a_fragmented_host_gives_small_pages, set_up),
        cmocka_unit_test_setup(test_a_full_host_fails, set_up),
        cmocka_unit_test_setup(test_a_pv_guest_is_left_alone, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
