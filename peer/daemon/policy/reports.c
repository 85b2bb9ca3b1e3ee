/* Passes guests' urgent reports to the policy between its evaluations, tells their agents their
 * limits, and warns of kills. */
#include "peer/daemon/policy/internal.h"

#include "peer/base/text.h"

/* However many guests report, that takes at most one in so many parts of the daemon's time. */
#define REST_PARTS 10
#define REST_LEAST (20 * VI_MSEC)
#define REST_MOST  (200 * VI_MSEC)
#define WARNS_FOR  VI_HOUR
#define LENT_KB    8192 /* a migration itself takes less, when it stops the balloon */
#define NAMED      2    /* guests in the warning */

void policy_reported(struct daemon *d)
{
    d->orders->reported = true;
}

vi_time policy_reports_due(const struct daemon *d)
{
    const struct operator_orders *o = d->orders;
    bool news =
        o->reported || (policy_awaits_memory(d->policy) && host_figures_of(d) > o->figures_of);

    return news && host_hypervisor_there(d) && host_recovered(d) ? o->reports_after : VI_NEVER;
}

void policy_reports_taken(struct daemon *d, vi_time began)
{
    struct operator_orders *o = d->orders;

    o->reports_after = began + vi_rest(daemon_now() - began, REST_PARTS, REST_LEAST, REST_MOST);
    if (o->reported && policy_awaits_memory(d->policy) &&
        began - host_figures_of(d) >= REST_MOST / 2)
        host_look_again(d);
    o->reported = false;
}

void policy_tell_limit(struct daemon *d, const struct policy_effect *fx)
{
    struct hypervisor *h = host_hypervisor(d);
    /* The guest's reports repeat its limit, so the policy notices one that hasn't arrived. */
    (void)h->ops->change(h, fx->domid, &fx->guest, HV_SET_LIMIT, fx->kb, hv_ignore, NULL);
}

/* An order gives way only for a lender, which would have had the memory without mode auto. */
void policy_let_grow(struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *g = host_guest(d, guest);

    handover_call_off(d, guest, g && g->target_kb + LENT_KB < g->own_kb,
                      "it is running out of memory, and can't grow while it migrates");
}

void policy_warn_of_kills(struct daemon *d, vi_time now)
{
    char names[WARNING_TEXT] = "";
    const char *first = NULL;
    struct policy_view v;
    unsigned n = 0;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (policy_view(d->policy, now, &g->uuid, &v) && v.killed_at &&
            now - v.killed_at < WARNS_FOR && n++ < NAMED) {
            vi_text_item(names, sizeof names, ", ", "%s", g->name);
            first = first ? first : g->name;
        }
    if (n > NAMED)
        vi_text_add(names, sizeof names, " and %u more", n - NAMED);

    if (n)
        daemon_warn(d, WARN_OOM,
                    "processes were killed for lack of memory in %s within the last hour: see "
                    "`violin explain %s`",
                    names, first);
    else
        daemon_warn(d, WARN_OOM, NULL);
}
