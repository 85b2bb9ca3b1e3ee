/* Gathers the facts for a guest's status (peer/common/keeper/status.h), and writes that into
 * answers. */
#include "peer/daemon/host/internal.h"

#include "policy/survive/survive.h"

static void view_domain(const struct daemon *d, const struct hv_guest *g, struct guest_view *out)
{
    out->here = true;
    out->running = g->state == HV_RUNNING && !g->incoming;
    out->paused = g->state == HV_PAUSED;
    out->suspended = g->state == HV_SUSPENDED;
    out->incoming = g->incoming;
    out->domid = g->domid;
    out->duplicate = host_copy(d, &g->uuid) != NULL;

    const struct host_ending *asked = out->running ? host_ending_of(d, g) : NULL;
    out->stops = asked && !asked->reboots;
    out->reboots = asked && asked->reboots;
}

static void view_migration(const struct daemon *d, const struct vi_id *guest,
                           struct guest_view *out)
{
    struct handover_view v;

    out->migrating = host_is_moving(d, guest);
    for (unsigned pos = 0; out->migrating && handover_next(d->handovers, &pos, &v);) {
        if (v.over || !vi_id_equal(&v.guest->uuid, guest))
            continue;
        out->arrives |= v.role != HANDOVER_SOURCE;
        out->undecided |= v.undecided;
    }
}

static void view_protection(const struct daemon *d, const struct vi_id *guest,
                            struct guest_view *out)
{
    struct survive_view v;
    if (!survive_find(d->survive, guest, &v))
        return;

    out->standby = v.role == SURVIVE_STANDBY;
    out->failover = v.ordered || v.claiming || v.role == SURVIVE_TAKING;
    out->fenced = v.role == SURVIVE_EVICTED || (!v.free && v.until <= out->now);
    out->may_be_taken = v.role == SURVIVE_OWNER && !v.free;
}

void host_view(void *daemon, const struct vi_id *guest, struct guest_view *out)
{
    const struct daemon *d = daemon;

    out->now = daemon_now();
    out->age = out->now - (host_guests(d)->known ? host_guests(d)->asked : d->started);
    out->unreachable = host_guests_unknown(d) != NULL;
    out->known = !out->unreachable && host_recovered(d) && host_guests_are_current(d);

    const struct id_index *listed = &host_guests(d)->by_uuid;
    for (unsigned i = id_index_find(listed, guest); i != ID_INDEX_NONE;
         i = id_index_next(listed, i))
        view_domain(d, &host_guests(d)->guest[i], out);
    for (unsigned i = 0; i < d->host->n_reboots; i++)
        out->reboots |= vi_id_equal(&d->host->reboots[i].guest, guest);
    out->awaits_memory = !out->here && host_start_waits(d, guest);
    view_migration(d, guest, out);
    view_protection(d, guest, out);
}

void host_put_status(struct vi_writer *w, unsigned state, unsigned reason, vi_time age)
{
    put_map(w, "status");
    put_text(w, "state", guest_state_name(state));
    if (reason)
        put_text(w, "reason", guest_reason_name(reason));
    put_number(w, "age_s", (double)age / VI_SEC);
    vi_close(w);
}

void host_put_job(struct vi_writer *w, const char *kind, const char *operation)
{
    put_map(w, "job");
    put_text(w, "kind", kind);
    put_text_if_any(w, "operation", operation);
    vi_close(w);
}

void host_put_state(const struct daemon *d, struct vi_writer *w, const struct vi_id *guest,
                    enum guest_wording method)
{
    struct guest_status s = guest_status(d->keeper, guest);

    put_text(w, "state", guest_state_as(&s, method));
    host_put_status(w, s.state, s.reason, s.view.age);
}
