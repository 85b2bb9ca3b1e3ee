/* Whether dom0 has taken all memory, for `violin doctor` when no agent runs. This asks Xen itself,
 * so it works without xenstored, too. */
#include <string.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "xen/libxl/backend.h"

#define PAGE_KB (XC_PAGE_SIZE / 1024)

bool hypervisor_libxl_dom0_has_all(void)
{
    xen_commandline_t line = "";
    xc_physinfo_t machine = {0};
    xc_domaininfo_t dom0 = {0};
    xc_interface *xc = xc_interface_open(NULL, NULL, 0);
    if (!xc)
        return false;

    bool answers = xc_version(xc, XENVER_commandline, &line) >= 0 && !xc_physinfo(xc, &machine) &&
                   xc_domain_getinfolist(xc, 0, 1, &dom0) == 1;
    xc_interface_close(xc);

    const struct hv_host host = {.total_kb = machine.total_pages * PAGE_KB,
                                 .free_kb = (machine.free_pages + machine.scrub_pages) * PAGE_KB,
                                 .dom0_kb = dom0.tot_pages * PAGE_KB,
                                 .no_dom0_mem = !strstr(line, "dom0_mem=")};
    return answers && hv_dom0_has_nearly_all(&host);
}
