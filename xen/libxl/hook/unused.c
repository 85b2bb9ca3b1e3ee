/* Leaves a guest's free memory out of a stream for which it was suspended first.
 *
 * libxenguest asks Xen for the type of each frame before it maps it. A free one is given the type
 * "allocate only": the stream then names the frame without its contents, and the restore gives it
 * memory. So the guest comes back with all of its memory, in superpages. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "xen/libxl/hook/free_blocks.h"
#include "xen/libxl/hook/internal.h"

#define BLOCKS_MOST (UINT64_C(1) << 23) /* 16 TiB */

static struct {
    xc_interface *xch;
    uint32_t domid;
    struct free_guest guest; /* vmcoreinfo 0: nothing is left out */
    bool *is_free;           /* NULL: they haven't been looked for yet */
} unused;

static bool read_frame(void *arg, uint64_t frame, uint8_t page[FREE_PAGE])
{
    void *mapped = frame / FREE_BLOCK_PAGES < unused.guest.blocks
                       ? xc_map_foreign_range(unused.xch, unused.domid, FREE_PAGE, PROT_READ, frame)
                       : NULL;
    (void)arg;

    if (!mapped)
        return false;
    memcpy(page, mapped, FREE_PAGE);
    munmap(mapped, FREE_PAGE);
    return true;
}

void unused_begin(xc_interface *xch, uint32_t domid, uint32_t flags)
{
    const char *frames = getenv(HOOK_VMCOREINFO), *found;
    char key[16];

    snprintf(key, sizeof key, " %u=", domid);
    if (flags & XCFLAGS_LIVE || !frames || !(found = strstr(frames, key)))
        return;

    unused.xch = xch;
    unused.domid = domid;
    unused.guest =
        (struct free_guest){read_frame, NULL, strtoull(found + strlen(key), NULL, 10), 0};
}

static bool is_suspended_hvm(void)
{
    const unsigned needed = XEN_DOMINF_hvm_guest | XEN_DOMINF_shutdown;
    xc_domaininfo_t info;

    return xc_domain_getinfolist(unused.xch, unused.domid, 1, &info) == 1 &&
           info.domain == unused.domid && (info.flags & needed) == needed;
}

static bool find_free_blocks(void)
{
    xen_pfn_t last;

    if (!is_suspended_hvm() || xc_domain_maximum_gpfn(unused.xch, unused.domid, &last) < 0)
        return false;

    const uint64_t blocks = last / FREE_BLOCK_PAGES + 1;
    unused.guest.blocks = blocks < BLOCKS_MOST ? blocks : BLOCKS_MOST;
    if (!(unused.is_free = malloc(unused.guest.blocks * sizeof *unused.is_free)))
        return false;

    const uint64_t n = free_blocks_find(&unused.guest, unused.is_free);
    fprintf(stderr, HOOK_FILE ": domain %u: %" PRIu64 " MiB are free, and left out\n", unused.domid,
            n * FREE_BLOCK_PAGES * FREE_PAGE >> 20);
    return n > 0;
}

int unused_types(xc_interface *xch, uint32_t domid, unsigned n, xen_pfn_t *frames)
{
    __typeof__(xc_get_pfn_type_batch) *xens = XENS(xc_get_pfn_type_batch);

    if (unused.guest.vmcoreinfo && !unused.is_free && !find_free_blocks())
        unused.guest.vmcoreinfo = 0;

    xen_pfn_t *asked = unused.guest.vmcoreinfo ? malloc(n * sizeof *asked) : NULL;
    if (!asked)
        return xens(xch, domid, n, frames);

    memcpy(asked, frames, n * sizeof *asked);
    int rc = xens(xch, domid, n, frames);
    for (unsigned i = 0; rc == 0 && i < n; i++) {
        const uint64_t block = asked[i] / FREE_BLOCK_PAGES;

        if (frames[i] == XEN_DOMCTL_PFINFO_NOTAB && block < unused.guest.blocks &&
            unused.is_free[block])
            frames[i] = XEN_DOMCTL_PFINFO_XALLOC;
    }
    free(asked);
    return rc;
}
