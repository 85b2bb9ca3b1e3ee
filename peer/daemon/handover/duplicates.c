/* Pauses guests that must not run here, because this host knows that they belong to another one,
 * and warns of them. copies.c does the same for guests that other hosts have, too. */
#include "peer/daemon/handover/internal.h"

/* If the guest runs although its handover hasn't given it to this host yet, returns the host that
 * it comes from; else NULL. Somebody has unpaused it by hand. */
static const struct vi_id *not_given(struct daemon *d, const struct hv_guest *g)
{
    static struct handover_view v;
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (v.role == HANDOVER_DESTINATION && !v.over &&
            (v.state == HANDOVER_DEST_RESTORED || v.state == HANDOVER_DEST_COMPLETING ||
             v.state == HANDOVER_DEST_COMPLETE) &&
            vi_id_equal(&v.guest->uuid, &g->uuid))
            return &v.peer;
    return NULL;
}

/* Copying disks can take hours, in which the guest's memory target may change. The destination must
 * know the latest one. */
static void tell_targets(struct daemon *d)
{
    struct handover_view v;
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v)) {
        const struct hv_guest *g =
            v.over || v.role != HANDOVER_SOURCE ? NULL : host_guest(d, &v.guest->uuid);
        struct handover_event ev = {
            .kind = HANDOVER_EV_TARGET, .id = v.id, .kb = g ? g->target_kb : 0};
        if (g && g->target_kb != v.guest->wanted_kb)
            (void)handovers_step(d->handovers, daemon_now(), &ev);
    }
}

static bool all_run(const struct daemon *d)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (host_guests(d)->guest[i].state != HV_RUNNING)
            return false;
    return true;
}

void handover_guests(struct daemon *d)
{
    handover_copies(d);
    if (all_run(d))
        daemon_warn(d, WARN_GIVEN, NULL);
    tell_targets(d);
    handover_off_watch(d);
    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        const struct hv_guest *g = &host_guests(d)->guest[i];
        const struct guest_owner *o = host_owner_find(d, &g->uuid);
        const struct vi_id *giver;
        if (g->state != HV_RUNNING)
            continue;
        giver = not_given(d, g);
        if (giver)
            daemon_warn(d, WARN_GIVEN,
                        "%s was run here before %s gave it to this host: this copy is paused",
                        g->name, net_member_name(d, giver));
        else if (!o || vi_id_equal(&o->host, &d->me.id) || host_copy(d, &g->uuid) ||
                 handover_has_domain(d->handovers, &g->uuid) || handover_copy_given(d, g, &o->host))
            continue;
        else /* there are too many copies already */
            daemon_warn(d, WARN_GIVEN, "%s runs here, but it migrated to %s: this copy is paused",
                        g->name, net_member_name(d, &o->host));
        daemon_warning_lapses(d, WARN_GIVEN); /* other guests may be paused for good */
        host_pause(d, g);
    }
}
