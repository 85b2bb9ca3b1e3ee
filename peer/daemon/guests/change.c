/* The steps that all commands share which change a guest: the record first, then the domain, and
 * the standby last. peer/architecture.md says what a crash between them leaves. */
#include "peer/daemon/guests/internal.h"

#define STANDBY_MOST (20 * VI_SEC)

/* ---- the record ---- */

static const char *refusal_of(const struct daemon *d, int err)
{
    switch (err) {
    case VI_EFULL: return "its description would be too large";
    case VI_EINVAL: return "its description wouldn't be valid";
    case VI_EAGAIN: return "another change of its drives isn't over; try again in a moment";
    default: return store_error(d->store);
    }
}

bool guests_change(struct daemon *d, struct rpc_call *call, const struct vi_id *guest,
                   const struct guest_change *c)
{
    struct kept_guest *g = keeper_find(d->keeper, guest);
    int err = g ? keeper_change(d->keeper, g, c) : 0;

    if (!err || err == VI_ENOTFOUND)
        return true;
    return rpc_refuse(call, err, "%s stays as it is: %s", g->is.name, refusal_of(d, err));
}

void guests_domain_answered(struct daemon *d, const struct vi_id *guest, int err)
{
    struct kept_guest *g = keeper_find(d->keeper, guest);
    bool may_have_happened = err == VI_ECANCELED || err == VI_EIO || err == VI_ETIMEDOUT;

    (void)host_guests_changed(d); /* follow.c must not go by an older list */
    if (!g || !g->asks_domain)
        return;

    if (may_have_happened)
        g->asks_domain = false; /* the next list decides, as after a crash */
    else
        (void)keeper_change(d->keeper, g,
                            &(struct guest_change){.kind = err ? GUEST_WITHDRAW : GUEST_CONFIRM});
}

/* ---- the standby ---- */

void guests_await_standby(struct daemon *d, struct guest_wait *w)
{
    if (d->guests->waits_closed) {
        w->done(w->arg, host_guest_protected(d, &w->guest) ? SPREAD_UNCONFIRMED : SPREAD_DONE);
        return;
    }

    w->until = daemon_now() + STANDBY_MOST;
    LIST_INSERT_HEAD(&d->guests->waits, w, link);
}

static void end_wait(struct guest_wait *w, enum guest_spread how)
{
    LIST_REMOVE(w, link);
    w->done(w->arg, how);
}

void guests_waits_turn(struct daemon *d, guests_is_outdated *at_standby)
{
    for (struct guest_wait *w = LIST_FIRST(&d->guests->waits), *next; w; w = next) {
        next = LIST_NEXT(w, link);

        if (!host_owns(d, &w->guest))
            end_wait(w, SPREAD_TAKEN);
        else if (!at_standby(d, &w->guest))
            end_wait(w, SPREAD_DONE);
        else if (daemon_now() > w->until)
            end_wait(w, SPREAD_UNCONFIRMED);
    }
}

void guests_waits_close(struct daemon *d)
{
    if (!d->guests)
        return;

    d->guests->waits_closed = true;
    for (struct guest_wait *w = LIST_FIRST(&d->guests->waits), *next; w; w = next) {
        next = LIST_NEXT(w, link);
        LIST_REMOVE(w, link);
        guests_await_standby(d, w);
    }
}
