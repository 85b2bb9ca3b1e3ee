/* Warns of a protection that doesn't hold, and records when a guest's protection begins or ends. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>

/* A protection takes some seconds to begin, also after a migration or a restart. */
#define WORTH_A_WARNING (8 * VI_SEC)
/* Each new text of a warning is an event, and this one has figures that change. */
#define REWORDED_AFTER (15 * VI_SEC)

static void record_change(struct daemon *d, const struct protect_report *r)
{
    struct protected_guest *pg = protected_find(d, &r->guest);

    if (!pg || pg->said_holds == r->holds)
        return;
    pg->said_holds = r->holds;
    daemon_event_done(d, daemon_event(d, EVENT_OF_PROTECT, r->name, "%s is %s%s", r->name,
                                      !r->holds       ? "not protected now: "
                                      : r->missing[0] ? "protected, but "
                                                      : "protected",
                                      r->missing));
}

/* Returns how many guests should be protected. */
static unsigned warn_of_gaps(struct daemon *d, vi_time now)
{
    struct protect_report r, first = {0};
    unsigned pos = 0, all = 0, gaps = 0;
    char others[48] = "";

    while (protect_report_next(d, &pos, &r)) {
        all++;
        record_change(d, &r);
        if (!r.holds && r.lasting > WORTH_A_WARNING && !gaps++)
            first = r;
    }
    if (gaps && now < d->protect->next_warning)
        return all;

    d->protect->next_warning = gaps ? now + REWORDED_AFTER : 0;
    if (gaps > 1)
        snprintf(others, sizeof others, " (nor would %u more)", gaps - 1);
    daemon_warn(d, WARN_EXPOSED, gaps ? "%s would not outlive this host%s: %s" : NULL, first.name,
                others, first.missing);
    return all;
}

static void warn_of_watchdog(struct daemon *d, bool needed)
{
    struct protect_host host;

    protect_host(d, &host);
    if (!needed || !d->protect->fence_known || host.watchdog)
        daemon_warn(d, WARN_WATCHDOG, NULL);
    else if (protect_watchdog_fails(d, &d->protect->fence))
        daemon_warn(d, WARN_WATCHDOG,
                    "this host has no watchdog (%s): if it dies, its protected guests wait for "
                    "`violin guest start --yes`",
                    d->protect->fence.why);
    else
        daemon_warn(d, WARN_WATCHDOG,
                    "this host has no watchdog (%s): if it dies, its protected guests are "
                    "started elsewhere only after %.0f s",
                    d->protect->fence.why, (double)host.wait / VI_SEC);
}

static void warn_of_slowness(struct daemon *d)
{
    struct survive_view v;
    struct standby_figures f;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        const struct survive_copy *copy = &v.entry->standby[0];
        standby_figures(d, &copy->id, &f);
        if (protect_owns(&v) && f.state == STANDBY_WHOLE && f.slow) {
            daemon_warn(d, WARN_SLOW,
                        "the writes of %s wait for its standby %s, which is slow: check the "
                        "network and the disk there",
                        protected_name(d, &v.entry->guest), net_member_name(d, &copy->host));
            return;
        }
    }
    daemon_warn(d, WARN_SLOW, NULL);
}

/* False: the guest runs, is about to, or is off. */
static bool warn_of_halt(struct daemon *d, vi_time now, const struct survive_view *v)
{
    const struct hv_guest *g = host_guest(d, &v->entry->guest);
    const char *name = protected_name(d, &v->entry->guest);
    bool lasts = now - v->since > WORTH_A_WARNING;

    if (v->off || v->waits)
        return false;

    if (v->role == SURVIVE_STANDBY && v->orphaned && v->why[0])
        daemon_warn(d, WARN_HALTED, "%s has lost its host %s, and can't be started here: %s", name,
                    net_member_name(d, &v->entry->owner.host), v->why);
    else if (protect_owns(v) && v->lack == SURVIVE_LACKS_TENURE &&
             (g ? g->state == HV_PAUSED : lasts))
        daemon_warn(d, WARN_HALTED, "%s %s, because %s", name, g ? "is paused" : "isn't started",
                    v->resigned ? "this host leaves it to its standby"
                                : "this host doesn't reach most of the guest's witnesses");
    else if (v->role == SURVIVE_TAKING && v->why[0] && lasts)
        daemon_warn(d, WARN_HALTED, "%s can't be started here: %s", name, v->why);
    else
        return false;
    return true;
}

void protect_warn(struct daemon *d, vi_time now)
{
    struct survive_view v;
    unsigned pos = 0;

    warn_of_watchdog(d, warn_of_gaps(d, now) > 0);
    warn_of_slowness(d);
    protect_warn_of_absent(d, now);

    while (survive_next(d->survive, &pos, &v))
        if (warn_of_halt(d, now, &v))
            return;

    daemon_warn(d, WARN_HALTED,
                d->protect->fence.orphans
                    ? "%u protected guest(s) stay paused, because this host has lost its state: "
                      "their standbys start them; then end the paused ones with `xl destroy`"
                    : NULL,
                d->protect->fence.orphans);
}
