/* What a simulated guest reports of its memory, and reads of its offer. Pure. See model.h. */
#include "xen/simulated/model.h"

#include <stdio.h>

#define SKIPPED_REPORTS 600

static void report(struct sim_guest *g)
{
    uint64_t used = sim_has_kernel(g) ? (uint64_t)g->kernel.used_kb : g->cfg.load.used_kb;
    if (g->cfg.load.reporter == SIM_HAS_AGENT)
        sim_kernel_report(g);
    if (g->cfg.load.reporter == SIM_HAS_TOOLS) {
        char text[24];
        int n = snprintf(text, sizeof text, "%llu",
                         (unsigned long long)(used < g->current_kb ? g->current_kb - used : 0));
        (void)hv_report_parse_tools(&g->report, text, (size_t)n, g->current_kb);
    }
    if (g->cfg.load.reporter != SIM_REPORTS)
        return;

    g->report.present = true;
    g->report.by = HV_BY_VIOLIN;
    g->report.hotplug = g->cfg.load.hotplug;
    g->report.pressure.known = false;
    g->report.sequence++;
    g->report.total_kb = g->current_kb;
    g->report.available_kb = used < g->current_kb ? g->current_kb - used : 0;
    g->report.swap_used_kb = used > g->current_kb ? used - g->current_kb : 0;
    g->report.steal_ms = g->steal_ns / 1000000;
}

/* Nobody sees the reports before the last one, and a simulator may leap over months. */
static void skip_reports(struct sim_guest *g, vi_time until)
{
    if (until - g->next_report <= SKIPPED_REPORTS * SIM_REPORT_EVERY)
        return;
    g->next_report += SKIPPED_REPORTS * SIM_REPORT_EVERY;
    if (g->cfg.load.reporter == SIM_REPORTS)
        g->report.sequence += SKIPPED_REPORTS;
}

void sim_guest_report(struct sim_guest *g, vi_time now, vi_time until)
{
    report(g);
    g->next_report = now + SIM_REPORT_EVERY;
    skip_reports(g, until);
}

void sim_guest_offer(struct sim_guest *g)
{
    struct memory_watch *w = &g->kernel.watch;

    (void)offer_keeper_step(&g->offer);
    w->limit_kb = memory_offer_kb(&g->offer.node, (uint64_t)(w->last.at / VI_MSEC),
                                  SIM_REPORT_EVERY / VI_MSEC);
}
