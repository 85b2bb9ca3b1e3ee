/* `violin guest eject`. The drives stay, so a guest's devices are the same with and without discs.
 * The hypervisor is asked first, because a guest can lock its drive. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <string.h>

struct ejection {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id guest;
    char name[HV_NAME_MAX];
};

/* False: it has no disc. An HVM guest that Violin has made has no other images. */
static bool empty_drives(struct hv_description *desc)
{
    bool any = false;

    for (unsigned i = 0; desc->type == HV_HVM && i < desc->n_disks; i++) {
        struct hv_disk *k = &desc->disks[i];
        char line[32];
        snprintf(line, sizeof line, "disk%u.cdrom=1\n", i);
        bool drive = strstr(desc->options, line) || (desc->kept && k->kind == HV_DISK_IMAGE);
        if (!drive || hv_drive_is_empty(k))
            continue;
        k->kind = HV_DISK_SHARED;
        strcpy(k->storage_id, HV_STORAGE_NO_DISC);
        any = true;
    }
    return any;
}

static void record_and_answer(struct ejection *e, bool ejected)
{
    struct kept_guest *g = keeper_find(e->d->keeper, &e->guest);
    struct hv_description desc;

    if (g && g->is.want != WANT_NOTHING && guest_described(&g->is, &desc) && empty_drives(&desc)) {
        if (rpc_failed(e->call, keeper_describe(e->d->keeper, g, &desc), store_error(e->d->store)))
            return;
        ejected = true;
    }
    if (ejected)
        daemon_record(e->d, EVENT_OF_GUEST, e->name, "an operator has ejected the disc of %s",
                      e->name);

    struct vi_writer *w = rpc_begin_map(e->call);
    put_text(w, "name", e->name);
    put_bool(w, "ejected", ejected);
    rpc_end(e->call);
}

static void on_ejected(void *arg, int err, const char *detail)
{
    struct ejection *e = arg;

    host_look_again(e->d);
    if (!err || err == VI_EEXIST)
        record_and_answer(e, !err);
    else
        rpc_error(e->call, err, "%s keeps its disc: %s", e->name,
                  detail[0] ? detail : vi_strerror(err));
}

void guests_do_eject(struct daemon *d, struct rpc_call *call)
{
    struct hypervisor *h = host_hypervisor(d);
    struct ejection *e;
    struct meant m;
    if (!guests_find(d, call, &m))
        return;

    bool may = m.listed ? guests_may_be_asked(d, call, &m, JOB_EJECT, "cd-eject")
                        : guests_may_begin(d, call, &m, JOB_EJECT);
    if (!may || !(e = rpc_state(call, sizeof *e)))
        return;

    *e = (struct ejection){d, call, m.listed ? m.listed->uuid : m.kept->is.uuid, ""};
    snprintf(e->name, sizeof e->name, "%s", m.name);
    if (!m.listed && m.kept->busy)
        on_ejected(e, VI_EAGAIN, "it is just being started or stopped");
    else if (!m.listed)
        record_and_answer(e, false);
    else if (!h->ops->change ||
             h->ops->change(h, m.listed->domid, &e->guest, HV_SET_NO_DISC, 0, on_ejected, e))
        on_ejected(e, VI_EIO, "this host's hypervisor can't be reached");
}
