/* `violin guest remove`: the record of a guest that is off goes, and so do the disks that Violin
 * has made with it. Its other disks are named. */
#include "peer/daemon/guests/internal.h"

#include "peer/base/err.h"
#include "peer/common/keeper/failed.h"

/* A guest that was forgotten, until no standby could start it any more. */
struct forgetting {
    struct daemon *d;
    struct rpc_call *call;
    struct guest_record was;
    struct guest_wait wait;
};

static void put_unconfirmed(struct vi_writer *w, enum guest_spread how)
{
    if (how == SPREAD_DONE)
        return;
    put_array_of(w, "warnings", 1);
    vi_write_str(w, GUEST_UNCONFIRMED);
}

static void answer(struct daemon *d, struct rpc_call *call, const struct guest_record *g,
                   bool removed, enum guest_spread how)
{
    struct hv_description desc;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->uuid);
    put_bool(w, "removed", removed);
    put_unconfirmed(w, how);
    put_array(w, "disks");
    for (unsigned i = 0, n = guest_described(g, &desc) ? desc.n_disks : 0; i < n; i++) {
        const struct disk_info *k =
            desc.disks[i].kind == HV_DISK_MOVABLE ? host_disk(d, &desc.disks[i].id) : NULL;
        if (!k || k->record.kind != DISK_TRUE)
            continue;

        bool stays = guest_lacks_disk(&desc, &k->record.id);
        vi_open_map(w);
        put_text(w, "name", k->record.name);
        put_id(w, "id", &k->record.id);
        if (k->snapshots)
            put_uint(w, "snapshots", k->snapshots);
        put_bool(w, "made_with", !stays && guest_owns_disk(g, &k->record.id));
        put_flag(w, "stays", stays);
        vi_close(w);
    }
    vi_close(w);
    rpc_end(call);
}

/* False: the call has its error. The same holds for the next function. */
static bool may_go(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    /* A failover may also leave it off, and guests_may_begin() waits for that. */
    bool will_run = guests_is_about_to_run(m) && !m->status.view.failover;

    if (m->listed || m->record->busy || will_run)
        rpc_error(call, VI_ESTATE, "%s isn't off: use `violin guest stop %s` first", m->name,
                  m->typed);
    else if (m->record->is.origin != ORIGIN_MADE)
        return guests_takes_orders(d, call, m, JOB_REMOVE);
    else if (!host_disks(d)->known && guest_has_disks(&m->record->is.disks))
        rpc_error(call, VI_EAGAIN, "this host is just reading its disks: try again in a moment");
    else
        return guests_may_begin(d, call, m, JOB_REMOVE);
    return false;
}

static bool remove_made(struct daemon *d, struct rpc_call *call, struct kept_guest *g)
{
    keeper_want(d->keeper, g, WANT_REMOVE);
    if (g->is.want != WANT_REMOVE)
        return rpc_refuse(call, VI_EIO, "%s stays as it is: %s", g->is.name, g->why);

    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s is removed by an order", g->is.name);
    return true;
}

static void forget(struct daemon *d, struct rpc_call *call, struct kept_guest *g,
                   void (*done)(void *arg, enum guest_spread how))
{
    struct forgetting *f = rpc_state(call, sizeof *f);
    if (!f)
        return;

    *f = (struct forgetting){d, call, g->is, {.guest = g->is.uuid, .done = done, .arg = f}};
    if (!guests_forget(d, call, g))
        return;
    if (host_guest_protected(d, &f->was.uuid))
        guests_await_standby(d, &f->wait);
    else
        done(f, SPREAD_DONE);
}

static void on_forgotten(void *arg, enum guest_spread how)
{
    const struct forgetting *f = arg;

    put_unconfirmed(rpc_begin_map(f->call), how);
    rpc_end(f->call);
}

void guests_forget_and_answer(struct daemon *d, struct rpc_call *call, struct kept_guest *g)
{
    forget(d, call, g, on_forgotten);
}

static void on_removed(void *arg, enum guest_spread how)
{
    const struct forgetting *f = arg;

    answer(f->d, f->call, &f->was, true, how);
}

void guests_do_remove(struct daemon *d, struct rpc_call *call)
{
    bool check = rpc_flag(call, "check");
    struct meant m;
    if (!guests_find_any(d, call, &m) || !may_go(d, call, &m))
        return;

    struct guest_record was = m.record->is;
    if (!check && was.origin != ORIGIN_MADE)
        forget(d, call, m.record, on_removed);
    else if (check || remove_made(d, call, m.record))
        answer(d, call, &was, !check, SPREAD_DONE);
}
