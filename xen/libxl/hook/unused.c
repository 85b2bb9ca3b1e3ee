/* Leaves a guest's free memory out of a stream for which it was suspended first.
 *
 * libxenguest asks Xen for the type of each frame before it maps it. A free one is given the type
 * "allocate only": the stream then names the frame without its contents, and the restore gives it
 * memory. So the guest comes back with all of its memory, in superpages.
 *
 * Below 4 GiB, most frames of a small guest don't exist. A record that names only those is dropped.
 */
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
    bool is_batch_empty;     /* none of the frames that were last asked for exists */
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
    return true;
}

static bool is_free(xen_pfn_t frame)
{
    return frame / FREE_BLOCK_PAGES < unused.guest.blocks &&
           unused.is_free[frame / FREE_BLOCK_PAGES];
}

/* Xen takes longer to name a frame's type than all the rest takes for a free one. So it is only
 * asked about a batch that has other frames, too. A guest's free frames all exist. */
int unused_types(xc_interface *xch, uint32_t domid, unsigned n, xen_pfn_t *frames)
{
    __typeof__(xc_get_pfn_type_batch) *xens = XENS(xc_get_pfn_type_batch);
    unsigned n_free = 0, n_missing = 0;

    unused.is_batch_empty = false;
    if (unused.guest.vmcoreinfo && !unused.is_free && !find_free_blocks())
        unused.guest.vmcoreinfo = 0;

    bool *was_free = unused.guest.vmcoreinfo ? malloc(n * sizeof *was_free) : NULL;
    if (!was_free)
        return xens(xch, domid, n, frames);

    for (unsigned i = 0; i < n; i++)
        n_free += was_free[i] = is_free(frames[i]);

    int rc = n_free == n ? 0 : xens(xch, domid, n, frames);
    for (unsigned i = 0; rc == 0 && i < n; i++) {
        if (n_free == n || (was_free[i] && frames[i] == XEN_DOMCTL_PFINFO_NOTAB))
            frames[i] = XEN_DOMCTL_PFINFO_XALLOC;
        n_missing += frames[i] == XEN_DOMCTL_PFINFO_XTAB;
    }
    unused.is_batch_empty = n_missing == n;
    free(was_free);
    return rc;
}

bool unused_drops(const struct iovec *parts)
{
    uint32_t type = UINT32_MAX;

    if (unused.is_batch_empty && parts[0].iov_len >= sizeof type)
        memcpy(&type, parts[0].iov_base, sizeof type);
    unused.is_batch_empty = false;
    return type == RECORD_PAGE_DATA;
}
