/* See release.h. A release changes nothing until the file is known to work. Then the protection
 * ends, and then one write of the record ends all starts. A caller that gives up between the two
 * leaves a guest that is soon protected again. */
#include "peer/daemon/guests/release.h"

#include "peer/base/err.h"
#include "peer/daemon/guests/internal.h"
#include "peer/daemon/guests/standalone.h"

/* False: the call has its error. The same holds for the next functions. */
static bool is_settled_here(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    if (!m->record)
        return rpc_refuse(call, VI_ESTATE,
                          "Violin keeps neither %s nor a disk of it, so its own file holds",
                          m->name);

    const struct vi_id *guest = &m->record->is.uuid;
    if (!host_owns(d, guest) || m->record->is.want == WANT_REMOVE)
        return rpc_refuse(call, VI_ESTATE, "%s has left its host, or is being removed", m->name);
    if (host_guest_protected(d, guest) && m->status.view.fenced)
        return rpc_refuse(call, VI_EAGAIN,
                          "its witnesses haven't confirmed that %s is still this host's: see "
                          "`violin env protection`",
                          m->name);

    bool disks_are_known = !host_disks(d)->ops || (host_disks(d)->known && !host_disks(d)->again);
    if (!disks_are_known || m->record->busy || m->record->is.intent.kind ||
        guest_is_in_transit(&m->status))
        return rpc_refuse(call, VI_EAGAIN, "%s is just changing: try again in a moment", m->name);
    return true;
}

static bool write_file(struct daemon *d, struct rpc_call *call, const struct meant *m,
                       bool needs_network, struct standalone_file *out)
{
    char bridge[ENV_BRIDGE_MAX] = "";
    const struct standalone_host h = {.store = d->store,
                                      .config = &d->cfg,
                                      .self = &d->me.id,
                                      .domain = d->me.cert.domain,
                                      .disks = host_disks(d)->disk,
                                      .n_disks = host_disks(d)->n,
                                      .bridge = bridge,
                                      .needs_network = needs_network};
    if (!rpc_copy_text(call, "bridge", bridge, sizeof bridge) || !is_settled_here(d, call, m))
        return false;

    struct hv_description desc;
    if (guest_described(&m->record->is, &desc))
        images_keep_for(d, &desc);

    standalone_write(&h, &m->record->is, out);
    if (m->listed && m->kept && m->kept->watch.refusal[0])
        objections_warn(&out->found, "the file lacks what `xl` has changed: %s",
                        m->kept->watch.refusal);
    return !out->found.refusal[0] || rpc_refuse(call, VI_ESTATE, "%s can't do without Violin: %s",
                                                m->name, out->found.refusal);
}

static bool let_go(struct daemon *d, struct rpc_call *call, const struct meant *m,
                   guests_unprotect *unprotect)
{
    struct kept_guest *g = m->kept;

    if (g->starting && m->listed) /* nobody would unpause it */
        return rpc_refuse(call, VI_EAGAIN, "%s is just starting: try again in a moment", m->name);
    if (!unprotect(d, &g->is.uuid))
        return rpc_refuse(call, VI_EAGAIN,
                          "%s isn't released: its witnesses haven't confirmed the end of its "
                          "protection; see `violin env protection`",
                          m->name);

    /* A record with this owner never gives way to others. */
    if (!host_owner_find(d, &g->is.uuid))
        host_owner_set(d, &g->is.uuid, &d->me.id, host_guest_epoch(d, &g->is.uuid));
    int err = keeper_release(d->keeper, vi_clock_wall(), g);
    if (err)
        return rpc_refuse(call, err, "%s isn't released: %s", m->name,
                          err == VI_EIO ? store_error(d->store) : vi_strerror(err));

    guests_tell(d);
    provision_guests_changed(d);
    daemon_record(d, EVENT_OF_GUEST, g->is.name, "%s is released, and only `xl` starts it",
                  g->is.name);
    return true;
}

static void answer(struct daemon *d, struct rpc_call *call, const struct standalone_file *f)
{
    struct vi_writer *w = rpc_begin_map(call);

    put_text(w, "name", f->name);
    put_text(w, "host", d->me.name);
    put_bool(w, "off", !host_guest(d, &f->uuid));
    put_text(w, "text", f->text);
    if (f->found.n)
        put_texts(w, "warnings", f->found.warning, f->found.n);
    rpc_end(call);
}

void guests_do_standalone(struct daemon *d, struct rpc_call *call)
{
    struct standalone_file file;
    struct meant m;

    if (guests_find_any(d, call, &m) && write_file(d, call, &m, false, &file))
        answer(d, call, &file);
}

void guests_release(struct daemon *d, struct rpc_call *call, guests_unprotect *unprotect)
{
    struct standalone_file file;
    struct meant m;
    if (!guests_find_any(d, call, &m) || !guests_may_begin(d, call, &m, JOB_RELEASE) ||
        !write_file(d, call, &m, true, &file))
        return;

    if (!m.kept || let_go(d, call, &m, unprotect))
        answer(d, call, &file);
}
