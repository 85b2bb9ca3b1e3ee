/* See drain_sent.h. */
#include "peer/daemon/policy/drain_sent.h"

#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/policy/internal.h"

void policy_sent_open(struct daemon *d)
{
    struct operator_orders *o = d->orders;

    o->sent_from = store_number(d->store, "drain-began", o->drain_since);
    o->sent_until = policy_drain_ordered(d) ? VI_NEVER : store_number(d->store, "drain-ended", 0);
}

void policy_sent_begin(struct daemon *d)
{
    d->orders->sent_from = vi_clock_wall();
    d->orders->sent_until = VI_NEVER;
    daemon_keep_number(d, "drain-began", d->orders->sent_from);
    daemon_keep_number(d, "drain-ended", VI_NEVER);
}

static unsigned count_leaving(const struct daemon *d)
{
    struct handover_view v;
    unsigned n = 0;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        n += !v.over && v.role == HANDOVER_SOURCE && !handover_hangs(d, &v.guest->uuid);
    return n;
}

void policy_sent_turn(struct daemon *d)
{
    if (d->orders->sent_until != VI_NEVER || policy_drain_ordered(d) || count_leaving(d))
        return;

    d->orders->sent_until = vi_clock_wall();
    daemon_keep_number(d, "drain-ended", d->orders->sent_until);
}

static bool was_sent(const struct daemon *d, const struct guest_record *g)
{
    bool has_left = g->origin == ORIGIN_MIGRATED && !guest_is_kept(g);

    return has_left && g->moved_at >= d->orders->sent_from && g->moved_at <= d->orders->sent_until;
}

void policy_do_drain_sent(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    const struct kept_guest *g;

    put_uint(w, "leaving", d->orders->sent_until == VI_NEVER ? count_leaving(d) : 0);
    put_array(w, "guests");
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        if (!was_sent(d, &g->is))
            continue;
        vi_open_map(w);
        put_text(w, "name", g->is.name);
        put_uuid(w, "uuid", &g->is.uuid);
        vi_close(w);
    }
    vi_close(w);
    rpc_end(call);
}
