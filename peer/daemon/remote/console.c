/* The methods that lead to a guest's console or screen. tunnel.c carries the bytes. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/guests/guests.h"

struct opening {
    struct daemon *d;
    struct rpc_call *call;
    bool screen;
    char name[HV_NAME_MAX];
};

static void on_view(void *arg, int err, const char *detail, int fd, uint64_t position)
{
    struct opening *o = arg;
    struct vi_id ticket;

    if (err) {
        rpc_error(o->call, err, "the %s of %s on %s can't be opened: %s",
                  o->screen ? "screen" : "console", o->name, o->d->me.name,
                  detail[0] ? detail : vi_strerror(err));
    } else if (remote_tunnel_offer(o->d, o->call, fd, &ticket)) {
        struct vi_writer *w = rpc_begin_map(o->call);
        put_id(w, "ticket", &ticket);
        if (!o->screen)
            put_uint(w, "position", position);
        rpc_end(o->call);
    }
}

/* NULL: the call has its error. */
static const struct hv_guest *guest_to_view(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "guest");

    const struct hv_guest *g = host_guest_named(d, name);
    if (host_guests_unknown(d))
        rpc_error(call, VI_ESTATE, "%s", host_guests_unknown(d));
    else if (!g)
        rpc_error_for(call, VI_GUEST_NOT_HERE, VI_ENOTFOUND, "no guest `%s` runs on %s", name,
                      d->me.name);
    else if (g->incoming)
        rpc_error(call, VI_EAGAIN, "%s is still arriving on %s", g->name, d->me.name);
    else if (guests_is_being_built(d, g))
        rpc_error(call, VI_EAGAIN, "%s is still being started on %s", g->name, d->me.name);
    else if (!envs_of_guest(d, g))
        rpc_error(call, VI_EREFUSED,
                  "%s is in no environment, so Violin leaves it alone: use `xl console` or `xl "
                  "vncviewer` on %s",
                  g->name, d->me.name);
    else
        return g;
    return NULL;
}

static void open_view(struct daemon *d, struct rpc_call *call, const struct hv_view *view)
{
    struct hypervisor *h = host_hypervisor(d);
    const struct hv_guest *g = guest_to_view(d, call);
    struct opening *o;
    if (!g || !(o = rpc_state(call, sizeof *o)))
        return;

    *o = (struct opening){.d = d, .call = call, .screen = view->screen};
    snprintf(o->name, sizeof o->name, "%s", g->name);
    int err = h->ops->view(h, g->domid, &g->uuid, view, on_view, o);
    if (err)
        on_view(o, err, "", -1, 0);
}

void remote_do_console(struct daemon *d, struct rpc_call *call)
{
    open_view(d, call, &(struct hv_view){.position = rpc_number(call, "position")});
}

void remote_do_screen(struct daemon *d, struct rpc_call *call)
{
    open_view(d, call, &(struct hv_view){.screen = true});
}

void remote_do_console_join(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "ticket");
    struct vi_id host, ticket;
    if (remote_host_by_name(d, call, rpc_text(call, "host"), &host))
        return;

    if (vi_id_parse(&ticket, text))
        rpc_error(call, VI_EINVAL, "`%s` is not a ticket: `guest.console` gives one", text);
    else
        remote_tunnel_join(d, call, &host, &ticket);
}
