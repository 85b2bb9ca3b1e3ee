/* Guests that crash: a protected one is started again, and any one is named while it is down or
 * crashes again and again. */
#include "peer/daemon/guests/internal.h"

#include <string.h>

#include "peer/base/text.h"

#define CRASHES_OFTEN 3

/* Only `destroy` leaves the guest to nobody, and only as the default is it nobody's choice. */
static bool is_restarted(struct daemon *d, const struct kept_guest *g)
{
    const struct env *e = envs_by_id(d, &g->is.env);
    struct hv_description desc;
    if (!e || d->guests->host_shuts_down || !guest_described(&g->is, &desc))
        return false;
    if (desc.on_crash == HV_ACT_RESTART)
        return g->watch.ends_at_crash;
    return env_protects(&e->protection, &g->is.uuid, desc.name) &&
           desc.on_crash == HV_ACT_DESTROY && !hv_option(desc.options, "on_crash=") &&
           !guest_has_fact(desc.options, FACT_CRASH_ENDS);
}

static bool powers_off_for_good(const struct daemon *d, const struct kept_guest *g)
{
    struct hv_description desc;

    return !d->guests->host_shuts_down && !g->starting && g->is.ending == ENDING_UNKNOWN &&
           guest_described(&g->is, &desc) && desc.on_poweroff != HV_ACT_RESTART;
}

void guests_shut_down(struct daemon *d, const struct hv_event *ev)
{
    struct kept_guest *g = keeper_find(d->keeper, &ev->uuid);
    if (!g || g->is.want != WANT_RUN || !host_owns(d, &ev->uuid))
        return;

    g->watch.shut_down = ev->domid;
    if (ev->reason == HV_POWEROFF && powers_off_for_good(d, g))
        (void)keeper_set_ending(d->keeper, g, ENDING_OWN);
    if (ev->reason != HV_CRASH && ev->reason != HV_WATCHDOG)
        return;

    keeper_crashed(d->keeper, daemon_now(), g, ev->domid, is_restarted(d, g));
    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s has crashed", g->is.name);
}

/* Not while `xl` or the agent replaces its domain: `xl destroy` might then hit the new one. */
static bool is_down(const struct daemon *d, const struct kept_guest *g)
{
    if (!g->crashes.down || g->starting)
        return g->crashes.down;

    struct guest_view v = guest_status(d->keeper, &g->is.uuid).view;
    return !v.reboots && (!v.here || v.domid == g->crashes.domid);
}

static void warn_of(struct daemon *d, const struct kept_guest *g, unsigned more)
{
    const struct env *e = envs_by_id(d, &g->is.env);
    bool made = g->is.origin == ORIGIN_MADE && e;
    const char *name = GUEST_TYPED(d, &g->is.uuid, g->is.name);
    bool is_own_node = made && !envs_is_foreign(d, e);
    const char *kind = is_own_node ? "env" : "guest", *of = is_own_node ? e->def.name : name;
    char what[HV_FULL_NAME_MAX + 80] = "";
    vi_text_add(what, sizeof what, "%s has crashed", name);
    if (g->crashes.n > 1)
        vi_text_add(what, sizeof what, " %u times in a row", g->crashes.n);
    if (more)
        vi_text_add(what, sizeof what, " (and %u more %s)", more,
                    more == 1 ? "guest has" : "guests have");

    bool down = is_down(d, g);
    if (down && !g->starting && !made && host_guest(d, &g->is.uuid))
        daemon_warn(d, WARN_CRASHED,
                    "%s, and is preserved: `xl destroy %s` and `violin guest start %s` start it",
                    what, name, name);
    else if (down && !g->starting)
        daemon_warn(d, WARN_CRASHED, "%s, and is down: `violin %s start %s` starts it", what, kind,
                    of);
    else if (down && g->why[0] && !made)
        daemon_warn(d, WARN_CRASHED, "%s, and isn't started again yet: %s", what, g->why);
    else if (made)
        daemon_warn(d, WARN_CRASHED, "%s, and is started again: `violin %s stop %s` ends that",
                    what, kind, of);
    else
        daemon_warn(d, WARN_CRASHED, "%s, and is started again: `xl console %s` shows why", what,
                    name);
}

void guests_warn_of_crashes(struct daemon *d, vi_time now)
{
    struct kept_guest *g, *first = NULL;
    unsigned pos = 0, n = 0;
    while ((g = keeper_next(d->keeper, &pos))) {
        keeper_look_at_crashes(d->keeper, now, g);
        if ((is_down(d, g) || g->crashes.n >= CRASHES_OFTEN) && !n++)
            first = g;
    }

    if (first)
        warn_of(d, first, n - 1);
    else
        daemon_warn(d, WARN_CRASHED, NULL);
}
