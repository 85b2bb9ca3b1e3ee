/* Reads guests' reports from xenstore, and passes urgent ones on at once. */
#include <stdio.h>
#include <stdlib.h>

#include "xen/libxl/internal.h"

#define DOMAIN "/local/domain/"
#define REPORT "violin"
/* A guest that writes more often within a second than an agent would isn't watched for a while. */
#define WRITES_MOST 50
#define IGNORED_FOR VI_MIN

struct node {
    char path[64];
};

static struct node node_of(uint32_t domid, const char *name)
{
    struct node n;
    snprintf(n.path, sizeof n.path, DOMAIN "%u/data/%s", domid, name);
    return n;
}

static void read_report(struct backend *lx, uint32_t domid, struct hv_report *report)
{
    unsigned len = 0;
    char *text = backend_xs_value(lx, node_of(domid, REPORT).path, &len);

    (void)hv_report_parse(report, text, len);
    free(text);
}

static void read_tools(struct backend *lx, struct hv_guest *g)
{
    unsigned len = 0;
    char *text = backend_xs_value(lx, node_of(g->domid, "meminfo_free").path, &len);

    (void)hv_report_parse_tools(&g->report, text, len, g->current_kb);
    free(text);
}

void backend_report_read(struct backend *lx, struct backend_dom *dom, struct hv_guest *g)
{
    struct report_watch *w = &dom->reports;

    read_report(lx, dom->domid, &g->report);
    backend_offer_renew(lx, dom, &g->report);
    if (!g->report.present)
        read_tools(lx, g);
    if ((g->report.pressure.known || !g->report.present) && !w->set &&
        vi_clock_boottime() >= w->until)
        w->set = xs_watch(lx->xs, node_of(dom->domid, REPORT).path, BACKEND_REPORT_TOKEN);
}

uint64_t backend_report_vmcoreinfo(struct backend *lx, uint32_t domid)
{
    struct hv_report report;

    read_report(lx, domid, &report);
    return report.vmcoreinfo;
}

void backend_report_unwatch(struct backend *lx, const struct backend_dom *dom)
{
    if (dom->reports.set)
        xs_unwatch(lx->xs, node_of(dom->domid, REPORT).path, BACKEND_REPORT_TOKEN);
}

static bool floods(struct backend *lx, struct backend_dom *dom)
{
    struct report_watch *w = &dom->reports;
    vi_time now = vi_clock_boottime();

    if (now >= w->until)
        *w = (struct report_watch){.set = true, .until = now + VI_SEC};
    if (++w->writes <= WRITES_MOST)
        return false;

    backend_report_unwatch(lx, dom);
    *w = (struct report_watch){.until = now + IGNORED_FOR};
    return true;
}

void backend_report_touched(struct backend *lx, const char *path)
{
    struct backend_dom *dom =
        backend_find(lx, (uint32_t)strtoul(path + sizeof DOMAIN - 1, NULL, 10));
    if (dom && dom->reports.set && !floods(lx, dom))
        dom->reports.unread = true;
}

void backend_reports_pass(struct backend *lx)
{
    for (struct backend_dom *dom = lx->doms; dom < lx->doms + lx->n_doms; dom++) {
        if (!dom->reports.unread)
            continue;

        struct hv_event ev = {.kind = HV_EV_REPORT, .domid = dom->domid, .uuid = dom->uuid};
        dom->reports.unread = false;
        read_report(lx, dom->domid, &ev.report);
        if (ev.report.urgent && lx->base.on_event && !lx->closing)
            lx->base.on_event(lx->base.event_arg, &ev);
        backend_offer_renew(lx, dom, &ev.report);
    }
}
