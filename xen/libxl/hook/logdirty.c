/* Answers libxenguest in the hypervisor's place, where that has no log-dirty mode for a PV guest.
 * Xen's own live migration does the rest. It makes these calls, in this order:
 *
 *   1. It maps the guest's p2m list, and then writes the record P2M_FRAMES.
 *   2. It asks for log-dirty mode. If Xen refuses and the agent agrees, the tracker begins.
 *   3. In each round it writes PAGE_DATA records, and asks for the changed pages.
 *   4. It suspends the guest, asks a last time, writes those pages, and the record END.
 *
 * If anything differs from that, the stream gets no END, and so the copy never runs. */
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "xen/libxl/hook/internal.h"
#include "xen/libxl/hook/tracker.h"

#define HEIR_NICE     15
#define HEIR_WAITS_NS 250000000 /* for the last pages to leave this host */
#define SILENT_US     10000000

static struct saving {
    bool steered;
    uint32_t domid;
    int stream;
    void *mapped; /* by libxenguest, most recently */
    size_t mapped_pages;
    __typeof__(xc_get_pfn_type_batch) *types;
    struct tracker_guest guest;
    struct tracker *tracker; /* NULL: all calls go to Xen */
    struct tracker_count count;
    bool scanned; /* since the last round */
    bool warm, suspended, cut;
    uint64_t silent_until;
} saving;

static _Alignas(16) char heir_stack[1 << 16];
static int heir_pipe[2];

static int give_up(const char *why)
{
    struct hook_report report = {.word = HOOK_FAILED};

    fprintf(stderr, HOOK_FILE ": domain %u: %s\n", saving.domid, why);
    (void)hook_ask(&report, sizeof report);
    errno = EIO;
    return -1;
}

/* ---- the guest, for the tracker ---- */

static bool guest_types(void *xch, uint64_t *frames, unsigned n)
{
    return saving.types(xch, saving.domid, n, frames) == 0;
}

/* The guest couldn't make a page table of a page that is mapped writable. */
static void *guest_map(void *xch, const uint64_t *frames, int *errors, unsigned n)
{
    return xc_map_foreign_bulk(xch, saving.domid, PROT_READ, frames, errors, n);
}

static void guest_unmap(void *xch, void *pages, unsigned n)
{
    (void)xch;
    munmap(pages, (size_t)n * TRACKER_PAGE);
}

static uint64_t microseconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* A silent stream is given up, and a large guest's scan may take as long. A record that says
 * nothing keeps the stream alive, and finds out when the migration is cancelled. */
static bool stream_lives(void *xch)
{
    struct {
        uint32_t type, length, count, reserved;
        uint64_t entry;
    } record = {RECORD_PAGE_DATA, 16, 1, 0, (uint64_t)TRACKER_HOLE << TRACKER_ENTRY_SHIFT};
    (void)xch;

    if (microseconds() < saving.silent_until)
        return true;
    saving.silent_until = microseconds() + SILENT_US;
    saving.cut = XENS(writev_exact)(saving.stream, &(struct iovec){&record, sizeof record}, 1) != 0;
    return !saving.cut;
}

/* A PVH dom0 gives up a page of its own address space for each one that it maps. */
static bool mappings_are_cheap(xc_interface *xch)
{
    xc_domaininfo_t dom0;

    return xc_domain_getinfolist(xch, 0, 1, &dom0) == 1 && dom0.domain == 0 &&
           !(dom0.flags & XEN_DOMINF_hvm_guest);
}

static int open_tracker(void)
{
    struct tracker_guest *g = &saving.guest;
    struct hook_report report = {.word = HOOK_MAY_SCAN, .pages = g->pages};

    if (hook_ask(&report, sizeof report) != HOOK_GO_ON)
        return -1;

    /* The helper's own handle logs to libxl, which only one thread may do. */
    g->arg = xc_interface_open(NULL, NULL, 0);
    if (!g->arg)
        return give_up("libxenctrl can't be opened");

    g->threads = tracker_threads();
    g->stays_mapped = mappings_are_cheap(g->arg);
    saving.types = XENS(xc_get_pfn_type_batch);
    saving.tracker = tracker_open(g);
    return saving.tracker ? 0 : give_up("there is no memory for its pages' hashes");
}

static bool scan(enum tracker_pass pass)
{
    if (tracker_scan(saving.tracker, pass, &saving.count))
        return true;
    if (!saving.cut)
        give_up("its memory can't be scanned");
    return false;
}

char logdirty_scan(void)
{
    if (!saving.tracker || (saving.guest.stays_mapped && !saving.warm && !scan(TRACKER_MAP)))
        return 0;

    uint64_t began = microseconds();
    if (!scan(TRACKER_RUNNING))
        return 0;
    saving.warm = saving.scanned = true;

    struct hook_report report = {.word = HOOK_SCANNED,
                                 .pages = saving.count.marked,
                                 .tables = saving.count.tables,
                                 .took_us = microseconds() - began};
    return hook_ask(&report, sizeof report);
}

/* ---- libxenguest's calls ---- */

REPLACES void *xc_map_foreign_pages(xc_interface *xch, uint32_t dom, int prot, const xen_pfn_t *arr,
                                    int num)
{
    void *pages = XENS(xc_map_foreign_pages)(xch, dom, prot, arr, num);

    if (saving.steered) {
        saving.mapped = pages;
        saving.mapped_pages = (size_t)num;
    }
    return pages;
}

/* The tracker reads the very mapping that libxenguest sends by, so the two can't disagree. */
static void note_p2m(const struct iovec *parts)
{
    uint32_t range[2];

    if (parts[PART_HEAD].iov_len != sizeof range)
        return;
    memcpy(range, parts[PART_HEAD].iov_base, sizeof range);
    if (range[0] == 0 && range[1] / TRACKER_WORDS + 1 == saving.mapped_pages &&
        parts[PART_ENTRIES].iov_len == saving.mapped_pages * sizeof(uint64_t)) {
        saving.guest.p2m = saving.mapped;
        saving.guest.pages = (uint64_t)range[1] + 1;
    }
}

REPLACES int xc_shadow_control(xc_interface *xch, uint32_t domid, unsigned sop, unsigned *mb,
                               unsigned mode)
{
    int rc = XENS(xc_shadow_control)(xch, domid, sop, mb, mode);

    if (rc >= 0 || sop != XEN_DOMCTL_SHADOW_OP_ENABLE_LOGDIRTY || !saving.mapped)
        return rc;
    return saving.guest.p2m ? open_tracker() : give_up("its p2m list wasn't found");
}

/* A page table of a running guest may be data again when libxenguest reads it. Above the lowest
 * level that looks like a superpage, and ends the migration. So those wait for the last round. */
REPLACES int xc_get_pfn_type_batch(xc_interface *xch, uint32_t dom, unsigned n, xen_pfn_t *frames)
{
    int rc = unused_types(xch, dom, n, frames);

    for (unsigned i = 0; rc == 0 && saving.tracker && !saving.suspended && i < n; i++) {
        xen_pfn_t level = frames[i] & XEN_DOMCTL_PFINFO_LTABTYPE_MASK;

        if (level >= XEN_DOMCTL_PFINFO_L2TAB && level <= XEN_DOMCTL_PFINFO_L4TAB)
            frames[i] = XEN_DOMCTL_PFINFO_XTAB;
    }
    return rc;
}

REPLACES int writev_exact(int fd, const struct iovec *parts, int n)
{
    struct iovec own[PART_PAGES + 1];
    uint32_t type = UINT32_MAX;

    if (n > 0 && unused_drops(parts))
        return 0;
    if (!saving.steered || fd != saving.stream)
        return XENS(writev_exact)(fd, parts, n);

    if (n >= PART_PAGES && parts[PART_TYPE].iov_len == sizeof type)
        memcpy(&type, parts[PART_TYPE].iov_base, sizeof type);
    else if (saving.tracker)
        return give_up("libxenguest writes a record in an unknown way");

    if (!saving.tracker && type == RECORD_P2M_FRAMES)
        note_p2m(parts);
    if (saving.tracker && type == RECORD_END && !tracker_complete(saving.tracker))
        return give_up("libxenguest hasn't sent all changed pages");
    if (!saving.tracker || type != RECORD_PAGE_DATA)
        return XENS(writev_exact)(fd, parts, n);

    memcpy(own, parts, PART_PAGES * sizeof *own);
    if (!tracker_sent(saving.tracker, parts, (size_t)n, &own[PART_PAGES]))
        return give_up("libxenguest writes pages in an unknown way");
    return XENS(writev_exact)(fd, own, PART_PAGES + 1);
}

REPLACES long long xc_logdirty_control(xc_interface *xch, uint32_t domid, unsigned sop,
                                       xc_hypercall_buffer_t *dirty_bitmap, unsigned long pages,
                                       unsigned mode, xc_shadow_op_stats_t *stats)
{
    if (!saving.tracker || sop != XEN_DOMCTL_SHADOW_OP_CLEAN)
        return XENS(xc_logdirty_control)(xch, domid, sop, dirty_bitmap, pages, mode, stats);
    if (pages != saving.guest.pages)
        return give_up("libxenguest counts its pages otherwise");

    saving.suspended = mode & XEN_DOMCTL_SHADOW_LOGDIRTY_FINAL;
    if (saving.suspended ? !scan(TRACKER_FINAL) : !saving.scanned && !scan(TRACKER_RUNNING))
        return -1;
    saving.scanned = false;

    memcpy(dirty_bitmap->hbuf, tracker_marks(saving.tracker), (pages + 7) / 8);
    *stats = (xc_shadow_op_stats_t){.dirty_count = (uint32_t)saving.count.marked};
    return (long long)pages;
}

/* ---- beginning and end ---- */

void logdirty_begin(uint32_t domid, int stream_fd)
{
    saving = (struct saving){
        .steered = true,
        .domid = domid,
        .stream = stream_fd,
        .guest = {.types = guest_types,
                  .map = guest_map,
                  .unmap = guest_unmap,
                  .goes_on = stream_lives},
    };
}

/* It has no thread of the C library, so it makes only bare system calls. */
static int outlive_helper(void *unused)
{
    char none;
    (void)unused;

    syscall(SYS_close, heir_pipe[1]);
    syscall(SYS_dup2, heir_pipe[0], 0);
    syscall(SYS_close_range, 1, ~0U, 0);
    syscall(SYS_setpriority, PRIO_PROCESS, 0, HEIR_NICE);
    syscall(SYS_read, 0, &none, 1);
    syscall(SYS_nanosleep, &(struct timespec){.tv_nsec = HEIR_WAITS_NS}, NULL);
    return 0;
}

/* libxl ends the stream only when its helper has exited, and unmapping all of the guest takes
 * longer than a scan. So a process that shares the helper's memory exits after it, and does that.
 * Without it the downtime is only longer. */
void logdirty_end(void)
{
    if (saving.tracker && !saving.guest.stays_mapped)
        tracker_close(saving.tracker);
    else if (saving.tracker && pipe(heir_pipe) == 0)
        (void)clone(outlive_helper, heir_stack + sizeof heir_stack, CLONE_VM | SIGCHLD, NULL);
    saving.tracker = NULL;
}
