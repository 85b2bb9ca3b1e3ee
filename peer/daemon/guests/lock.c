/* `violin guest lock` and `guest unlock`. envs/locks.h says what follows from a lock. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>

#include "peer/base/err.h"
#include "peer/daemon/envs/locks.h"

struct locking {
    struct rpc_call *call;
    char name[HV_NAME_MAX];
    bool locked;
    struct objections found;
    struct guest_wait wait;
};

static void answer(void *arg, enum guest_spread how)
{
    struct locking *l = arg;

    if (how == SPREAD_TAKEN) { /* perhaps without the change, so the call is led there */
        rpc_error_for(l->call, VI_GUEST_NOT_HERE, VI_ESTATE,
                      "another host has %s by now: try again", l->name);
        return;
    }
    if (how == SPREAD_UNCONFIRMED)
        objections_warn(&l->found, GUEST_UNCONFIRMED);

    struct vi_writer *w = rpc_begin_map(l->call);
    put_text(w, "name", l->name);
    put_bool(w, "locked", l->locked);
    if (l->found.n)
        put_texts(w, "warnings", l->found.warning, l->found.n);
    rpc_end(l->call);
}

static void change_record(struct daemon *d, struct locking *l, const struct kept_guest *g)
{
    struct guest_change c = {GUEST_SET, .settings = g->settings};
    const struct env *e = envs_by_id(d, &g->is.env);

    c.settings.locked = l->locked;
    if (!guests_change(d, l->call, &g->is.uuid, &c))
        return;

    if (!l->locked && e && envs_is_locked(e))
        objections_warn(&l->found, "its environment is still locked: see `violin env unlock %s`",
                        e->def.name);
    l->wait = (struct guest_wait){.guest = g->is.uuid, .done = answer, .arg = l};
    guests_await_standby(d, &l->wait);
}

static void set_lock(struct daemon *d, struct rpc_call *call, bool locked)
{
    struct locking *l;
    struct meant m;
    if (!guests_find(d, call, &m) || !guests_may_begin(d, call, &m, JOB_LOCK) ||
        !(l = rpc_state(call, sizeof *l)))
        return;

    *l = (struct locking){.call = call, .locked = locked};
    snprintf(l->name, sizeof l->name, "%s", m.name);

    if (m.kept && m.kept->is.want == WANT_REMOVE)
        rpc_error(call, VI_ESTATE, "%s stays as it is: it is being removed", m.name);
    else if (m.kept && m.kept->is.len)
        change_record(d, l, m.kept);
    else if (!locked && (!m.listed || host_owns(d, &m.listed->uuid)))
        answer(l, SPREAD_DONE);
    else if (m.listed && !envs_of_guest(d, m.listed) && !guests_is_being_built(d, m.listed))
        rpc_error(call, VI_EREFUSED, "%s is in no environment, so Violin leaves it alone", m.name);
    else
        guests_take_in(d, call, &m);
}

void guests_do_lock(struct daemon *d, struct rpc_call *call)
{
    set_lock(d, call, true);
}

void guests_do_unlock(struct daemon *d, struct rpc_call *call)
{
    set_lock(d, call, false);
}
