/* `violin guest eject`. The drives stay, so a guest's devices are the same with and without discs.
 * A guest that runs can lock its drive, and so refuse it. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>

#include "peer/daemon/host/gone.h"

struct ejection {
    struct daemon *d;
    struct rpc_call *call;
    struct guest_wait wait;
    char name[HV_NAME_MAX];
    bool had_disc; /* in its record or in its domain */
};

static void answer(void *arg, enum guest_spread how)
{
    static const char warnings[][OBJECTION_TEXT] = {GUEST_UNCONFIRMED};
    const struct ejection *e = arg;

    if (e->had_disc)
        daemon_record(e->d, EVENT_OF_GUEST, e->name, "an operator has ejected the disc of %s",
                      e->name);

    struct vi_writer *w = rpc_begin_map(e->call);
    put_text(w, "name", e->name);
    put_bool(w, "ejected", e->had_disc);
    if (how != SPREAD_DONE)
        put_texts(w, "warnings", warnings, 1);
    rpc_end(e->call);
}

/* A domain that is still paused, or has just shut down, takes no change. */
static int retry_if_passing(const struct ejection *e, int err)
{
    const struct meant m = {.status = guest_status(e->d->keeper, &e->wait.guest)};
    bool comes_or_goes = guests_is_about_to_run(&m) || guest_is_ending(&m.status);

    return err == VI_ESTATE && comes_or_goes ? VI_EAGAIN : host_retry_if_gone(err);
}

static void on_ejected(void *arg, int err, const char *detail)
{
    struct ejection *e = arg;
    bool is_empty = !err || err == VI_EEXIST;

    e->had_disc |= !err;
    guests_domain_answered(e->d, &e->wait.guest, is_empty ? 0 : err);
    if (is_empty)
        guests_await_standby(e->d, &e->wait);
    else
        rpc_error(e->call, retry_if_passing(e, err), "%s keeps its disc: %s", e->name,
                  detail[0] ? detail : vi_strerror(err));
}

static void eject(struct ejection *e, const struct hv_guest *listed)
{
    const struct guest_change c = {listed ? GUEST_INTEND : GUEST_PLUG, .plug.kind = PLUG_EJECT};
    struct hypervisor *h = host_hypervisor(e->d);

    if (!guests_change(e->d, e->call, &e->wait.guest, &c))
        return;

    if (!listed)
        guests_await_standby(e->d, &e->wait);
    else if (!h->ops->change ||
             h->ops->change(h, listed->domid, &listed->uuid, HV_SET_NO_DISC, 0, on_ejected, e))
        on_ejected(e, VI_EIO, "this host's hypervisor can't be reached");
}

void guests_do_eject(struct daemon *d, struct rpc_call *call)
{
    struct hv_description desc;
    struct ejection *e;
    struct meant m;
    if (!guests_find(d, call, &m))
        return;

    bool may = m.listed ? guests_may_be_asked(d, call, &m, JOB_EJECT, "cd-eject")
                        : guests_may_begin(d, call, &m, JOB_EJECT);
    if (!may || !(e = rpc_state(call, sizeof *e)))
        return;

    *e = (struct ejection){d, call, .wait = {.done = answer, .arg = e}};
    e->wait.guest = m.listed ? m.listed->uuid : m.kept->is.uuid;
    e->had_disc = m.kept && guest_described(&m.kept->is, &desc) && guest_has_disc(&desc);
    snprintf(e->name, sizeof e->name, "%s", m.name);

    if (!m.listed && m.kept->busy)
        rpc_error(call, VI_EAGAIN, "%s keeps its disc: it is just being started or stopped",
                  m.name);
    else
        eject(e, m.listed);
}
