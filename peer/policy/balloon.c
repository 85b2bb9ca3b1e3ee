/* Says why a guest isn't ballooned, and why it can't grow. */
#include "peer/policy/internal.h"

#include <string.h>

#define NEARLY_KB 4096 /* a balloon is never moved by less */

static const char *why_no_figures(const struct hv_report *r, const struct policy_view *v)
{
    bool tools = r->by == HV_BY_TOOLS;

    if (!r->present)
        return "nothing in the guest reports its memory: install violin-guest or Xen's guest tools";
    if (!v->plausible_report)
        return "what the guest reports doesn't fit the memory that it has";
    if (v->report_age == VI_NEVER)
        return "the guest tools' figure has not changed yet, so nobody knows how old it is";
    return tools ? "the guest tools' figure has not changed for minutes: do they still run?"
                 : "the guest's reports have stopped: does violin-report still run?";
}

/* NULL: it is ballooned. */
static const char *why_no_balloon(struct daemon *d, const struct hv_guest *g,
                                  const struct policy_view *v)
{
    if (!v->fresh_report)
        return why_no_figures(&g->report, v);
    if (v->stuck)
        return "the guest's memory doesn't follow its target: it needs a balloon driver";
    if (host_paused(d))
        return "this host is paused: `violin resume` ends that";
    if (strcmp(d->cfg.mode, "auto") != 0)
        return "this host only observes: `violin mode auto` lets it act";
    return NULL;
}

static const char *why_no_growth(const struct hv_guest *g, const struct policy_view *v)
{
    if (g->target_kb + NEARLY_KB >= g->max_kb)
        return "the guest has its maximum: raise it with `violin guest set --max-memory`";
    return v->short_of_memory ? "this host has no memory left" : NULL;
}

void policy_write_balloon(struct daemon *d, struct vi_writer *w, const struct hv_guest *g)
{
    struct policy_view v;
    const char *why;

    if (g->report.present)
        put_text(w, "reporter", g->report.by == HV_BY_TOOLS ? "guest tools" : "violin");
    if (g->state != HV_RUNNING || !policy_view(d->policy, daemon_now(), &g->uuid, &v))
        return;

    if ((why = why_no_balloon(d, g, &v)))
        put_text(w, "why_no_balloon", why);
    if ((why = why_no_growth(g, &v)))
        put_text(w, "why_no_growth", why);
    if (v.fresh_report && g->report.swap_used_kb)
        put_text(w, "why_no_shrinking", "the guest has memory in swap");
}
