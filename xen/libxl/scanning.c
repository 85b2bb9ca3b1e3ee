/* Whether a PV guest migrates live on a Xen without shadow paging, where the hook scans its memory
 * for changed pages (hook/README.md), and how long such a scan takes. */
#include <dlfcn.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#define XC_WANT_COMPAT_MAP_FOREIGN_API
#include <xenctrl.h>

#include "peer/base/file.h"
#include "xen/libxl/hook/tracker.h"
#include "xen/libxl/internal.h"

#define PAGE_KB     4
#define GAPS_KB     (UINT64_C(8) << 20) /* of addresses that a guest may leave unused */
#define ASSUMED_KBS (1024.0 * 1024)     /* for each thread, until a scan has been measured */
#define SPEED_HOLDS (24 * 60 * VI_MIN)
#define FAILED_FOR  (60 * VI_MIN)
#define LINGERS     VI_MIN /* a large guest is unmapped long after its migration */
#define LOOK_SELDOM (30 * VI_SEC)
#define LOOK_OFTEN  (3 * VI_SEC) /* a kernel that boots tells of its p2m list only after a while */

/* The hook relies on private calls of libxenguest. A release is added here only after
 * `make check-xen-pv` has passed with it. */
static bool library_fits(void)
{
    return dlvsym(RTLD_DEFAULT, "xc_domain_save", "VERS_4.17.0") ||
           dlvsym(RTLD_DEFAULT, "xc_domain_save", "libxenguest_4.20.0");
}

enum hv_not_live backend_scanning_size(uint64_t pages, uint64_t max_kb, uint64_t available_kb)
{
    if (!pages || pages > TRACKER_PAGES_MAX || pages * PAGE_KB > 2 * max_kb + GAPS_KB)
        return HV_NOT_LIVE_SIZE;
    return pages * TRACKER_PAGE_COST / 1024 > available_kb / 2 ? HV_NOT_LIVE_DOM0 : HV_LIVE;
}

/* Other migrations may not have touched their memory yet. */
static uint64_t available_kb(const struct backend *lx, uint32_t domid)
{
    static const char key[] = "MemAvailable:";
    char text[256];
    const char *at = file_read_text("/proc/meminfo", text, sizeof text) ? strstr(text, key) : NULL;
    uint64_t kb = at ? strtoull(at + strlen(key), NULL, 10) : 0, promised = 0;

    for (const struct backend_op *op = lx->ops; op; op = op->next)
        if (op->domid != domid && !op->scan.took_us)
            promised += op->scan.booked * TRACKER_PAGE_COST / 1024;
    return kb > promised ? kb - promised : 0;
}

/* The guest writes all of this. */
static bool read_layout(const struct backend *lx, uint32_t domid, struct arch_shared_info *out)
{
    xc_domaininfo_t info;
    shared_info_t *shared;

    if (xc_domain_getinfolist(lx->xc, domid, 1, &info) != 1 || info.domain != domid)
        return false;
    shared = xc_map_foreign_range(lx->xc, domid, TRACKER_PAGE, PROT_READ, info.shared_info_frame);
    if (!shared)
        return false;

    *out = shared->arch;
    munmap(shared, TRACKER_PAGE);
    return true;
}

static enum hv_not_live judge(const struct backend *lx, struct backend_dom *dom, vi_time now)
{
    struct arch_shared_info layout;
    unsigned width;

    if (!lx->hook || !lx->state_folder || access(lx->hook, R_OK))
        return HV_NOT_LIVE_HOOK;
    if (!lx->xc || !library_fits())
        return HV_NOT_LIVE_XEN;
    if (now < dom->scanning.failed_until)
        return HV_NOT_LIVE_FAILED;
    if (xc_domain_get_guest_width(lx->xc, dom->domid, &width) || width != sizeof(uint64_t))
        return HV_NOT_LIVE_32_BIT;
    /* With the older tree, nothing tells when the list's layout changes. */
    if (!read_layout(lx, dom->domid, &layout) || !layout.p2m_cr3)
        return HV_NOT_LIVE_KERNEL;

    dom->scanning.generation = layout.p2m_generation;
    dom->scanning.pages = layout.max_pfn;
    return backend_scanning_size(layout.max_pfn, dom->st.max_kb, available_kb(lx, dom->domid));
}

static bool others_scan(const struct backend *lx, uint32_t domid, vi_time now)
{
    for (const struct backend_op *op = lx->ops; op; op = op->next)
        if (op->domid != domid && op->scan.wanted)
            return true;
    return now < lx->scan_lingers;
}

static void look(const struct backend *lx, struct backend_dom *dom)
{
    struct backend_scanning *s = &dom->scanning;
    vi_time now = vi_clock_boottime();
    enum hv_not_live why_not = judge(lx, dom, now);

    /* A guest that didn't fit before the other scans either would wait in vain. */
    s->waits =
        why_not == HV_NOT_LIVE_DOM0 && s->why_not == HV_LIVE && others_scan(lx, dom->domid, now);
    s->why_not = s->waits ? HV_LIVE : why_not;
    s->good_until = now + (s->waits || why_not == HV_NOT_LIVE_KERNEL ? LOOK_OFTEN : LOOK_SELDOM);
}

bool backend_needs_scanning(const struct backend *lx, enum hv_type type)
{
    return type == HV_PV && !lx->shadow;
}

void backend_scanning_list(struct backend *lx, struct backend_dom *dom, struct hv_guest *g)
{
    vi_time now = vi_clock_boottime();

    if (!backend_needs_scanning(lx, g->type))
        return;
    if (now >= dom->scanning.good_until && !g->incoming && !backend_busy(lx, dom->domid, NULL))
        look(lx, dom);

    g->not_live = dom->scanning.why_not;
    g->awaits_scan = dom->scanning.waits;
    g->pauses = g->not_live != HV_LIVE;
    if (g->pauses)
        return;

    double speed = now < lx->scan_holds ? lx->scan_kb_s : ASSUMED_KBS * tracker_threads();
    g->scan_ms = 1 + (uint32_t)fmin(1000 * (double)g->current_kb / speed, INT32_MAX);
}

/* ---- a migration ---- */

bool backend_scanning_begin(struct backend_op *op, struct backend_dom *dom)
{
    struct backend_scanning *s = &dom->scanning;

    if (s->why_not == HV_LIVE)
        look(op->lx, dom);
    if (s->waits) {
        backend_finish(op, VI_EAGAIN, "%s", HV_AWAITS_SCAN);
        return false;
    }
    if (s->why_not != HV_LIVE && s->promised) {
        s->promised = false;
        backend_finish(op, VI_EAGAIN, "it can't migrate live any more: %s",
                       hv_not_live_text(s->why_not));
        return false;
    }
    if (s->why_not == HV_LIVE && !dom->steered) { /* the agent has refused HV_STEP_ASK */
        backend_finish(op, VI_EAGAIN, "%s",
                       "the root process was too busy for a live copy; try again");
        return false;
    }
    op->scan.wanted = s->why_not == HV_LIVE;
    op->scan.booked = op->scan.wanted ? s->pages : 0;

    /* The next list shows who has to wait now, before the disks of those are copied. */
    for (unsigned i = 0; op->scan.wanted && i < op->lx->n_doms; i++)
        op->lx->doms[i].scanning.good_until = 0;
    return true;
}

bool backend_scanning_allows(struct backend_op *op, uint64_t pages)
{
    const struct backend_dom *dom = backend_find(op->lx, op->domid);
    /* A scan that began later has left the booked memory alone. */
    uint64_t kb = pages <= op->scan.booked ? UINT64_MAX : available_kb(op->lx, op->domid);

    op->scan.failed =
        !dom || !op->scan.wanted || backend_scanning_size(pages, dom->st.max_kb, kb) != HV_LIVE;
    op->scan.booked = op->scan.pages = op->scan.failed ? 0 : pages;
    return !op->scan.failed;
}

void backend_scanning_measured(struct backend_op *op, uint64_t took_us)
{
    op->scan.took_us = took_us + 1;
    op->lx->scan_kb_s = fmax((double)op->kb, 1) * 1e6 / (double)op->scan.took_us;
    op->lx->scan_holds = vi_clock_boottime() + SPEED_HOLDS;
}

void backend_scanning_end(const struct backend_op *op)
{
    if (op->scan.wanted)
        op->lx->scan_lingers = vi_clock_boottime() + LINGERS;
}

const char *backend_scanning_failure(struct backend_op *op)
{
    struct backend_dom *dom = op->scan.wanted ? backend_find(op->lx, op->domid) : NULL;
    struct arch_shared_info layout;
    const char *why;

    if (!dom)
        return NULL;
    if (read_layout(op->lx, op->domid, &layout) &&
        layout.p2m_generation != dom->scanning.generation)
        why = "its kernel rearranged its memory during the copy";
    else if (op->scan.failed || !(op->scan.hooked || op->scan.cut))
        why = "its memory could not be scanned";
    else
        return NULL;

    dom->scanning.failed_until = vi_clock_boottime() + FAILED_FOR;
    look(op->lx, dom);
    return why;
}
