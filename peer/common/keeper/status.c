/* See status.h. */
#include "peer/common/keeper/internal.h"
#include "peer/common/keeper/saved.h"

static void set(struct guest_status *s, enum guest_state state, enum guest_reason reason)
{
    s->state = state;
    s->reason = reason;
}

static enum guest_reason recorded_reason(const struct kept_guest *g)
{
    if (!g)
        return REASON_NONE;
    return !g->reason && g->crashes.down ? REASON_CRASHED : g->reason;
}

/* A guest that Violin made is still wanted to run when it has powered off by itself. */
static bool may_be_rebooting(const struct keeper *k, const struct kept_guest *g, vi_time now)
{
    return g->is.want == WANT_RUN && vi_id_equal(&g->is.boot, &k->boot) &&
           (!g->watch.missing || now - g->watch.missing <= KEEPER_GONE_FOR_GOOD);
}

static void judge_domain(struct guest_status *s)
{
    const struct guest_view *v = &s->view;
    const struct kept_guest *g = s->kept;

    if (v->suspended && !v->known) /* the list is older than the migration's end */
        set(s, STATUS_MIGRATING, REASON_NONE);
    else if (g && g->is.origin == ORIGIN_MADE && g->is.want != WANT_RUN)
        set(s, STATUS_STOPPING, g->reason);
    else if (v->reboots)
        set(s, STATUS_REBOOTING, REASON_NONE);
    else if (v->stops)
        set(s, STATUS_STOPPING, REASON_NONE);
    else if (v->running)
        set(s, STATUS_RUNNING, REASON_NONE);
    else if (!v->paused && !v->suspended)
        set(s, STATUS_OFF, recorded_reason(g));
    else if (v->duplicate)
        set(s, STATUS_PAUSED, REASON_DUPLICATE);
    else
        set(s, STATUS_PAUSED, v->fenced ? REASON_NO_QUORUM : REASON_NONE);
}

static void judge_record(const struct keeper *k, const struct vi_id *guest, struct guest_status *s)
{
    const struct kept_guest *g = s->kept, *record = keeper_find(k, guest);

    if (!g && s->view.standby)
        set(s, STATUS_ABSENT, REASON_STANDBY);
    else if (!keeper_owns(k, guest))
        set(s, STATUS_ABSENT, REASON_ELSEWHERE);
    else if (record && record->is.origin == ORIGIN_XL)
        set(s, s->view.reboots ? STATUS_REBOOTING : STATUS_OFF, REASON_LEFT_TO_XL);
    else if (!g)
        set(s, STATUS_ABSENT, REASON_NONE);
    else if (may_be_rebooting(k, g, s->view.now) || (g->watch.stopped && s->view.reboots))
        set(s, s->view.reboots ? STATUS_REBOOTING : STATUS_OFF, REASON_JUST_ENDED);
    else
        set(s, g->busy ? STATUS_STOPPING : STATUS_OFF, recorded_reason(g));
}

struct guest_status guest_status(const struct keeper *k, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(k, guest);
    if (g && g->is.want == WANT_NOTHING)
        g = NULL;

    struct guest_status s = {.kept = g,
                             .start_pending = g && g->starting && keeper_means_to_run(k, g)};
    const struct guest_view *v = &s.view;
    keeper_view(k, guest, &s.view);
    bool failover = v->failover || (g && g->starting && g->failover == FAILOVER_DONE);

    if (guest_is_in_transit(&s))
        set(&s, v->incoming || v->arrives ? STATUS_ARRIVING : STATUS_MIGRATING,
            v->undecided ? REASON_UNDECIDED : REASON_NONE);
    else if (v->unreachable)
        set(&s, STATUS_UNKNOWN, REASON_NO_HYPERVISOR);
    else if (g && g->is.want == WANT_REMOVE)
        set(&s, STATUS_REMOVING, g->reason);
    else if (failover && !v->running)
        set(&s, STATUS_STARTING, REASON_FAILOVER);
    else if (g && guest_is_being_saved(&g->is))
        set(&s, STATUS_STOPPING, REASON_SAVED);
    else if (s.start_pending && !v->running)
        set(&s, STATUS_STARTING, recorded_reason(g));
    else if (g && guest_is_saved(&g->is) && !v->running)
        set(&s, v->here || g->busy ? STATUS_STOPPING : STATUS_OFF, REASON_SAVED);
    else if (v->here)
        judge_domain(&s);
    else
        judge_record(k, guest, &s);
    return s;
}

bool guest_is_in_transit(const struct guest_status *s)
{
    return s->view.migrating || s->view.incoming;
}

bool guest_is_ending(const struct guest_status *s)
{
    return s->state == STATUS_STOPPING || s->state == STATUS_REBOOTING ||
           s->state == STATUS_REMOVING;
}

bool guest_stays_off(const struct guest_status *s)
{
    return s->state == STATUS_OFF && s->reason != REASON_JUST_ENDED && s->view.known &&
           !s->view.here;
}

/* ---- in words ---- */

const char *guest_state_name(unsigned state)
{
    static const char *const names[GUEST_STATES] = {[STATUS_UNKNOWN] = "unknown",
                                                    [STATUS_ABSENT] = "absent",
                                                    [STATUS_OFF] = "off",
                                                    [STATUS_STARTING] = "starting",
                                                    [STATUS_RUNNING] = "running",
                                                    [STATUS_PAUSED] = "paused",
                                                    [STATUS_REBOOTING] = "rebooting",
                                                    [STATUS_STOPPING] = "stopping",
                                                    [STATUS_MIGRATING] = "migrating",
                                                    [STATUS_ARRIVING] = "arriving",
                                                    [STATUS_REMOVING] = "removing"};
    return names[state < GUEST_STATES ? state : STATUS_UNKNOWN];
}

const char *guest_reason_name(unsigned reason)
{
    static const char *const names[GUEST_REASONS] = {[REASON_NONE] = "none",
                                                     [REASON_NO_HYPERVISOR] = "no-hypervisor",
                                                     [REASON_STANDBY] = "standby",
                                                     [REASON_ELSEWHERE] = "elsewhere",
                                                     [REASON_JUST_ENDED] = "just-ended",
                                                     [REASON_CRASHED] = "crashed",
                                                     [REASON_FAILOVER] = "failover",
                                                     [REASON_ASKING_HOSTS] = "asking-hosts",
                                                     [REASON_HOST_SILENT] = "host-silent",
                                                     [REASON_DISK_IN_USE] = "disk-in-use",
                                                     [REASON_NO_NETWORK] = "no-network",
                                                     [REASON_NO_QUORUM] = "no-quorum",
                                                     [REASON_HOST_SHUTDOWN] = "host-shutdown",
                                                     [REASON_DUPLICATE] = "duplicate",
                                                     [REASON_PAUSED] = "paused",
                                                     [REASON_UNDECIDED] = "undecided",
                                                     [REASON_FAILED] = "failed",
                                                     [REASON_LEFT_TO_XL] = "left-to-xl",
                                                     [REASON_START_ORDER] = "start-order",
                                                     [REASON_RECOVERED] = "recovered",
                                                     [REASON_SAVED] = "saved"};
    return reason < GUEST_REASONS ? names[reason] : "unknown";
}

const char *guest_state_as(const struct guest_status *s, enum guest_wording method)
{
    const struct guest_view *v = &s->view;
    bool may_return = s->reason == REASON_JUST_ENDED && s->kept->is.origin == ORIGIN_MADE;

    if (!v->here)
        return s->state == STATUS_STARTING || s->start_pending || may_return ? "starting" : "off";
    if (v->incoming && method != AS_GUEST_SHOW)
        return method == AS_GUESTS ? "incoming" : "arriving";
    if (v->migrating && method == AS_LOCATE)
        return "migrating";
    if (v->paused || v->suspended)
        return hv_state_name(v->paused ? HV_PAUSED : HV_SUSPENDED);
    return hv_state_name(v->running || v->incoming ? HV_RUNNING : HV_SHUTDOWN);
}
