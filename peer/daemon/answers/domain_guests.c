/* The method `domain.guests`: all living hosts of the domain, with their guests. */
#include "peer/daemon/answers/internal.h"

#include <stdlib.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

#define MIB(kb) ((double)(kb) / 1024.0)

struct question {
    struct rpc_call *call;
    bool unmanaged;
};

/* own: the guest, if it is on this host. Other hosts tell only the first obstacle. */
static void write_guest(struct daemon *d, struct vi_writer *w, const struct hostview_guest *g,
                        const struct hv_guest *own)
{
    const struct env *e = envs_by_id(d, &g->env);
    vi_open_map(w);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->uuid);
    if (e)
        put_text(w, "environment", e->def.name);
    put_number(w, "memory_mib", MIB(g->size_kb));
    put_number(w, "wants_mib", MIB(g->kb));
    put_number(w, "max_mib", MIB(g->max_kb));
    put_number(w, "wants_pct", g->pct);
    if (g->short_of_memory || g->short_of_cpu)
        put_text(w, "short_of",
                 !g->short_of_cpu      ? "memory"
                 : !g->short_of_memory ? "CPU"
                                       : "memory and CPU");
    put_bool(w, "running", g->running);
    put_bool(w, "moving", g->moving);
    put_bool(w, "movable", g->movable);
    if (!g->movable)
        put_text(w, "why_not", g->why_not);
    if (own) {
        policy_write_obstacles(d, w, own);
    } else {
        put_flag(w, "several_obstacles", g->more_obstacles);
        if (g->pauses)
            put_number(w, "pause_s", host_standstill_s(d, g->size_kb));
    }
    vi_close(w);
}

static void write_host(struct daemon *d, struct vi_writer *w, const struct places_host *x,
                       unsigned n)
{
    const struct hostview *h = &x->host;
    vi_open_map(w);
    put_text(w, "host", x->name);
    put_id(w, "id", &x->id);
    put_text(w, "mode", h->load.paused ? "paused" : h->load.observes ? "observe" : "auto");
    put_text(w, "draining", h->load.drained ? "drained" : h->load.draining ? "yes" : "no");
    put_number(w, "cpu_wanted_pct", h->load.demand_pct);
    put_number(w, "cpu_capacity_pct", h->load.capacity_pct);
    put_number(w, "memory_total_mib", MIB(h->load.total_kb));
    put_number(w, "memory_free_mib", MIB(h->load.free_kb));
    put_uint(w, "arriving", h->load.arrivals);
    put_array_of(w, "guests", n);
    for (unsigned i = 0; i < n; i++)
        write_guest(d, w, &x->guest[i],
                    vi_id_equal(&x->id, &d->me.id) ? host_guest(d, &x->guest[i].uuid) : NULL);
    vi_close(w);
}

static void done(struct places_hosts *v)
{
    struct question *q = v->arg;
    struct vi_writer *w = rpc_begin_map(q->call);
    put_array(w, "hosts");
    for (unsigned i = 0; i < v->n; i++)
        if (v->view[i].known)
            write_host(v->d, w, &v->view[i],
                       v->view[i].n + (q->unmanaged ? v->view[i].n_unmanaged : 0));
    vi_close(w);
    places_write_missing(w, v);
    rpc_end(q->call);
}

/* If not all hosts can be asked, those without a guest are left out first. */
static bool has_guests(void *arg, struct daemon *d, const struct vi_id *id, const char *name)
{
    struct gossip_summary s;
    struct policy_load l;
    (void)arg;
    (void)name;
    return gossip_summary_get(d->gossip, daemon_now(), id, &s) &&
           !policy_summary_decode(&l, s.bytes, s.len) && (l.guests > 0 || l.demand_pct > 0);
}

void answers_do_domain_guests(struct daemon *d, struct rpc_call *call)
{
    bool unmanaged = rpc_flag(call, "unmanaged");

    struct question q = {call, unmanaged};
    int err = places_hosts_ask(d, has_guests, done, &q, sizeof q);
    if (err == VI_EFULL)
        rpc_busy(call);
    else
        rpc_failed(call, err, "");
}
