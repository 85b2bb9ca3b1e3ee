/* Gives an arriving PVH or HVM guest pages of 2 MiB. Up to Xen 4.20, libxenguest asks for each page
 * of 4 KiB by itself, and Xen never merges them.
 *
 * Only frames that libxenguest asks for in one call are joined. So the holes of a balloon stay
 * holes, and the guest gets exactly the frames that it would get without this. The first round's
 * records have 1,024 aligned frames each, so no superpage is divided between two calls. */
#include <stdio.h>

#include "xen/libxl/hook/internal.h"

#define SUPER_ORDER 9
#define SUPER_PAGES (1UL << SUPER_ORDER)

static struct {
    uint32_t domid;
    unsigned long pages, in_superpages;
} given;

/* A PV guest's page tables name machine frames, which Xen writes back for each extent. */
static bool is_translated(xc_interface *xch, uint32_t domid)
{
    xc_domaininfo_t info;

    if (given.pages && given.domid == domid)
        return true;
    return xc_domain_getinfolist(xch, domid, 1, &info) == 1 && info.domain == domid &&
           info.flags & XEN_DOMINF_hvm_guest;
}

static bool begins_superpage(const xen_pfn_t *frames, unsigned long n)
{
    if (n < SUPER_PAGES || frames[0] % SUPER_PAGES)
        return false;

    for (unsigned long i = 1; i < SUPER_PAGES; i++)
        if (frames[i] != frames[0] + i)
            return false;
    return true;
}

/* False: the host's free memory is too fragmented. Xen has then allocated nothing. */
static bool take_superpage(xc_interface *xch, uint32_t domid, unsigned flags, xen_pfn_t first)
{
    return xc_domain_populate_physmap(xch, domid, 1, SUPER_ORDER, flags, &first) == 1;
}

REPLACES int xc_domain_populate_physmap_exact(xc_interface *xch, uint32_t domid,
                                              unsigned long nr_extents, unsigned extent_order,
                                              unsigned mem_flags, xen_pfn_t *extent_start)
{
    __typeof__(xc_domain_populate_physmap_exact) *xens = XENS(xc_domain_populate_physmap_exact);
    unsigned long done = 0; /* the frames before this one have their memory */

    if (!is_translated(xch, domid))
        return xens(xch, domid, nr_extents, extent_order, mem_flags, extent_start);

    for (unsigned long at = 0; extent_order == 0 && at < nr_extents; at++) {
        if (!begins_superpage(extent_start + at, nr_extents - at) ||
            !take_superpage(xch, domid, mem_flags, extent_start[at]))
            continue;
        if (at > done && xens(xch, domid, at - done, 0, mem_flags, extent_start + done))
            return -1;
        done = at + SUPER_PAGES;
        given.in_superpages += SUPER_PAGES;
    }
    if (done < nr_extents &&
        xens(xch, domid, nr_extents - done, extent_order, mem_flags, extent_start + done))
        return -1;

    given.domid = domid;
    given.pages += nr_extents << extent_order;
    if (extent_order >= SUPER_ORDER)
        given.in_superpages += nr_extents << extent_order;
    return 0;
}

/* The helper's standard error is the agent's log. */
__attribute__((destructor)) static void report(void)
{
    if (given.pages && hook_in_helper())
        fprintf(stderr, HOOK_FILE ": domain %u: %lu of %lu pages are in superpages\n", given.domid,
                given.in_superpages, given.pages);
}
