/* What `violin guest` does about a guest's saved memory. */
#include "peer/daemon/guests/internal.h"

#include "peer/base/err.h"
#include "peer/daemon/host/saved.h"

#define MIB(kb) ((double)(kb) / 1024.0)

void guests_write_saved(struct daemon *d, struct vi_writer *w, const struct kept_guest *g)
{
    const struct hv_saved *file = host_saved_file(d, &g->is.uuid);

    if (g->is.saved.phase == SAVE_NONE)
        put_text_if_any(w, "why_not_saved", g->save.failure);
    if (!guest_is_saved(&g->is))
        return;

    put_map(w, "saved");
    put_text_if_any(w, "by", guest_saver_name(g->is.saved.by));
    put_number(w, "memory_mib", MIB(g->is.saved.kb));
    if (file)
        put_number(w, "file_mib", MIB(file->file_bytes / 1024));
    vi_close(w);
}

/* A guest of `xl` becomes Violin's first, since only a record can say that it is saved. */
bool guests_save(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    char why[JOB_WHY] = "";

    if (!m->kept || !m->kept->is.len) {
        if (guests_may_be_asked(d, call, m, JOB_STOP, "save"))
            guests_take_in(d, call, m);
        return false;
    }

    int err = host_save(d, &m->kept->is.uuid, SAVER_COMMAND, why, sizeof why);
    return !err || rpc_refuse(call, err, "%s isn't saved: %s", m->name, why);
}

bool guests_discard(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    if (!m->kept || m->kept->is.saved.phase == SAVE_NONE)
        return true;
    if (!guests_may_begin(d, call, m, JOB_FORCED_STOP))
        return false;

    /* The keeper destroys only the domains of guests that Violin has made. */
    bool would_leave_domain =
        m->kept->busy && guest_is_saved(&m->kept->is) && m->kept->is.origin != ORIGIN_MADE;
    if (would_leave_domain)
        return rpc_refuse(call, VI_EAGAIN, "%s is being restored: try again in a moment", m->name);
    if (keeper_discard(d->keeper, m->kept))
        return rpc_refuse(call, VI_EIO, "%s stays as it is: %s", m->name, store_error(d->store));

    daemon_record(d, EVENT_OF_GUEST, m->name, "the saved memory of %s is discarded by an order",
                  m->name);
    host_saved_changed(d);
    return true;
}
