/* Shows a guest's memory pressure and the host's headroom, and says why a guest isn't ballooned, or
 * can't grow. */
#include "peer/daemon/policy/internal.h"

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
    if (v->grew_in_vain && v->suffers)
        return "more memory did not lessen its pressure: look for a container or service at its "
               "own limit";
    if (v->yields_to_failover)
        return "this host keeps its free memory for a failover: add capacity, or set "
               "`grow-into-failover`";
    return v->short_of_memory ? "this host has no memory left" : NULL;
}

void policy_write_headroom(struct daemon *d, struct vi_writer *w)
{
    struct policy_headroom h = policy_headroom(d->policy);

    put_uint(w, "headroom_mib", h.kept_kb / 1024);
    put_uint(w, "headroom_wanted_mib", h.wanted_kb / 1024);
}

void policy_write_pressure(struct vi_writer *w, const struct hv_guest *g,
                           const struct policy_view *v)
{
    put_number(w, "memory_pressure_pct", v->stall_pct);
    put_number(w, "refault_kib_s", v->refault_kb_s);
    put_number(w, "swap_in_kib_s", v->swap_in_kb_s);
    put_uint(w, "cache_mib", g->report.pressure.cache_kb / 1024);
    put_uint(w, "oom_kills", v->kills);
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
    put_flag(w, "too_small", v.too_small);
    if (v.has_agent)
        policy_write_pressure(w, g, &v);
    else if (v.fresh_report && g->report.swap_used_kb)
        put_text(w, "why_no_shrinking", "the guest has memory in swap");
}
