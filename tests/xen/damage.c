/* damage DOMID MIB: runs in dom0, and flips a bit in one page that the self-test's guest checks. */
#include <stdlib.h>
#include <sys/mman.h>
#include <xenforeignmemory.h>

#include "peer/client/commands/selftest/pattern.h"

#define PAGES_A_MIB 256
#define STEP        61 /* the guest has thousands of such pages */

int main(int argc, char **argv)
{
    xenforeignmemory_handle *xen = argc == 3 ? xenforeignmemory_open(NULL, 0) : NULL;

    for (xen_pfn_t pfn = 0; xen && pfn < strtoul(argv[2], NULL, 10) * PAGES_A_MIB; pfn += STEP) {
        struct pattern_unit *page = xenforeignmemory_map(xen, (uint32_t)atoi(argv[1]),
                                                         PROT_READ | PROT_WRITE, 1, &pfn, NULL);

        if (page && page->kind == PATTERN_MEMORY) {
            page->noise[100] ^= 1;
            return EXIT_SUCCESS;
        }
    }
    return EXIT_FAILURE;
}
