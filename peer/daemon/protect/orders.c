/* What an operator orders about this host's protected guests. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>

#include "peer/base/fail.h"

static void on_rescued(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;
    struct survive_event ev = {.kind = SURVIVE_EV_RELEASE, .id = pg->guest};
    const char *name = protected_name(pg->d, &pg->guest);

    protected_step_ended(pg, err, detail);
    host_disks_changed(pg->d);
    daemon_history(pg->d, daemon_event(pg->d, EVENT_OF_PROTECT, name,
                                       "the standby copies of the disks of %s %s%s", name,
                                       err ? "can't be made this host's: "
                                           : "are this host's now, and may lack the last writes",
                                       err ? detail : ""));
    if (!err)
        (void)protect_step(pg->d, &ev);
}

/* If the guest's host is gone with the witnesses, the standby copies here are the last ones. They
 * become true copies. Nobody can confirm that they are whole, so the guest isn't started. False:
 * this host has no such copies. */
static bool rescue_disks(struct daemon *d, const struct survive_view *v)
{
    struct protected_guest *pg = protected_find(d, &v->entry->guest);
    struct standby_disks disks;
    struct gossip_member owner;

    if (!pg || v->role != SURVIVE_STANDBY || !v->entry->disks ||
        (!v->unsure && !survive_lists(v->entry, &d->me.id, &v->copy)))
        return false;
    if (pg->busy || (gossip_member_find(d->gossip, &v->entry->owner.host, &owner) &&
                     (owner.state == GOSSIP_ALIVE || owner.state == GOSSIP_SUSPECT)))
        return true; /* they stay as they are */

    disks = protected_disks(pg);
    pg->busy = true;
    standby_promote(d, &disks, &v->copy, on_rescued, pg);
    return true;
}

static void record_order(struct daemon *d, const struct vi_id *guest, const char *done)
{
    const char *name = protected_name(d, guest);

    daemon_history(d, daemon_event(d, EVENT_OF_PROTECT, name, "%s %s", name, done));
}

static bool next_to_rehearse(struct daemon *d, const struct vi_id *env, unsigned *pos,
                             struct protect_report *out)
{
    while (protect_report_next(d, pos, out))
        if (vi_id_equal(&out->env, env) && protect_rehearses(out))
            return true;
    return false;
}

int protect_rehearse(struct daemon *d, const struct vi_id *env, char why[PROTECT_WHY])
{
    struct protect_report r;
    int n = 0;

    for (unsigned pos = 0; next_to_rehearse(d, env, &pos, &r);)
        if (!r.holds || host_is_moving(d, &r.guest))
            return vi_fail(VI_ESTATE, why, PROTECT_WHY, "%.40s isn't ready for it: %.170s", r.name,
                           r.holds ? "it is migrating" : r.missing);

    for (unsigned pos = 0; next_to_rehearse(d, env, &pos, &r);) {
        if (protect_step(d, &(struct survive_event){.kind = SURVIVE_EV_REHEARSE, .id = r.guest}))
            continue;
        record_order(d, &r.guest,
                     "is left to its standby: an operator rehearses the death of this host");
        n++;
    }
    return n;
}

int protect_release(struct daemon *d, const struct vi_id *env, char why[PROTECT_WHY])
{
    struct survive_view v;
    int n = 0;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);)
        if (protect_owns(&v) && vi_id_equal(&v.entry->env, env) &&
            !vi_id_equal(&v.entry->owner.host, &d->me.id))
            return vi_fail(VI_ESTATE, why, PROTECT_WHY, "a witness says that %s has taken %s over",
                           net_member_name(d, &v.entry->owner.host),
                           protected_name(d, &v.entry->guest));

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        struct survive_event ev = {.kind = SURVIVE_EV_RELEASE, .id = v.entry->guest};
        if (!vi_id_equal(&v.entry->env, env) || rescue_disks(d, &v) || protect_step(d, &ev) ||
            !protect_owns(&v))
            continue;
        record_order(d, &ev.id, "may run without its witnesses, by an operator's order");
        n++;
    }
    return n;
}
