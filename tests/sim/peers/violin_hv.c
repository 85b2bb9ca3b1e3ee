/* What the simulated hosts' hypervisors have to do with policy_world, which knows a guest's memory,
 * CPU and stall. Streams take as long as it says. */
#include "peer/base/err.h"
#include "tests/sim/peers/violin_internal.h"

#define CONNECTED (10 * VI_MSEC) /* from the request to suspend until the stream arrives */
#define BUILT     (30 * VI_MSEC) /* from a stream's end to a guest that is there, paused */

bool vn_is_saved(const struct pw_guest *g)
{
    return g->memory == PW_ON_STORAGE || g->memory == PW_READ;
}

void vn_hv_changed(struct violin *v, unsigned host)
{
    struct vn_host *h = vn_host(v, host);
    if (!h)
        return;

    h->guests_changed = true;
    policy_hurry(h->policy, vn_now(h));
    simhost_settle(h->sim);
}

void vn_hv_job_changed(struct violin *v, unsigned env)
{
    const struct pw_guest *first = &v->pw->guest[v->pw->env[env].first];

    for (unsigned k = 0; vn_takes_turns(v, env) && k < v->pw->s->env[env].guests; k++)
        if (first[k].host != PW_NOWHERE)
            vn_hv_changed(v, first[k].host);
}

void vn_hv_created(struct violin *v, unsigned env)
{
    for (unsigned k = 0; k < v->pw->s->env[env].guests; k++) {
        unsigned g = v->pw->env[env].first + k;
        struct vn_host *h =
            v->pw->guest[g].host == PW_NOWHERE ? NULL : vn_host(v, v->pw->guest[g].host);

        if (!h || simhost_copy(h->sim, g))
            continue;
        simhost_create(h->sim, g, COPY_RUNS);
        if (v->pw->s->systems_place)
            policy_hurry(h->policy, vn_now(h));
        vn_gossip_takes_part(h);
        vn_pump(h);
    }
    vn_hv_job_changed(v, env); /* the hosts list its nodes only when all are there */
}

/* ---- streams ---- */

static void release(struct violin *v, struct memory_stream *x)
{
    v->pw->host[x->to->n].reserved_kb -= x->reserved_kb;
    x->reserved_kb = 0;
}

static void drop(struct violin *v, struct memory_stream *x)
{
    release(v, x);
    REMOVE(v->site.stream, v->site.n_streams, x);
}

static void sent(const struct simjob *job)
{
    struct violin *v = vn_of(job->h)->v;
    const struct guest_copy *c = simhost_copy(job->h, job->guest);
    struct handover_event ev = {.kind = HANDOVER_EV_HV, .err = job->err};

    vn_catch_up(v);
    if (!job->err && (!c || c->domid != job->domid))
        ev.err = VI_ENOTFOUND;
    if (job->err && site_stream(&v->site, &job->id))
        drop(v, site_stream(&v->site, &job->id));
    simjob_answer(job, &ev);
}

static void restored(const struct simjob *job)
{
    struct vn_host *h = vn_of(job->h);
    const struct memory_stream *x = site_stream(&h->v->site, &job->id);
    struct handover_event ev = {.kind = HANDOVER_EV_HV};

    vn_catch_up(h->v);
    if (job->err || !x || x->broken || simhost_copy(job->h, job->guest)) {
        ev.err = VI_EIO;
    } else {
        ev.domid = simhost_create(job->h, job->guest, COPY_PAUSED)->domid;
        vn_gossip_takes_part(h);
    }
    simjob_answer(job, &ev);
}

/* Both ends hear of a stream that ended; the destination only if it has begun to build. */
static void tell_ends(struct memory_stream *x, int err)
{
    struct simjob job = {.h = x->from, .id = x->id, .guest = x->guest, .err = err};
    const struct guest_copy *c = simhost_copy(job.h, x->guest);

    x->flows = false;
    job.domid = c ? c->domid : 0;
    simjob_after(job, 0, sent);
    job.h = x->to;
    if (x->restoring)
        simjob_after(job, BUILT, restored);
}

static void breaks(struct violin *v, struct memory_stream *x)
{
    bool flowed = x->flows;

    if (x->broken)
        return;
    x->broken = true;
    if (flowed)
        pw_cancel(v->pw, x->guest);
    release(v, x);
    if (flowed)
        tell_ends(x, VI_EIO);
}

void vn_hv_end_stream(struct violin *v, const struct vi_id *id)
{
    struct memory_stream *x = site_stream(&v->site, id);

    if (x)
        breaks(v, x);
}

void vn_hv_ended(struct violin *v, unsigned env)
{
    unsigned first = v->pw->env[env].first, n = v->pw->s->env[env].guests;

    for (unsigned k = v->site.n_streams; k-- > 0;) {
        struct memory_stream *x = &v->site.stream[k];

        if (x->guest >= first && x->guest < first + n)
            breaks(v, x);
    }
    for (unsigned h = 0; h < v->pw->s->n_hosts; h++) {
        unsigned had = v->site.host[h].n_copies;

        for (unsigned g = first; vn_host(v, h) && g < first + n; g++)
            if (simhost_copy(&v->site.host[h], g)) {
                simhost_destroy(&v->site.host[h], g);
                vn_gossip_takes_part(vn_host(v, h));
                vn_pump(vn_host(v, h));
            }
        if (vn_takes_turns(v, env) && v->site.host[h].n_copies < had)
            vn_hv_changed(v, h);
    }
}

void vn_hv_suspend(struct vn_host *h, const struct handover_effect *fx)
{
    struct violin *v = h->v;
    struct simjob job = simjob_for(h->sim, fx);
    const struct guest_copy *c = simhost_copy(h->sim, job.guest);
    unsigned to = vn_host_of(v, &fx->peer);
    struct memory_stream *x;
    struct policy_view pv;

    if (!c || c->domid != fx->domid || c->is != COPY_RUNS || to == PW_NOWHERE || !vn_host(v, to)) {
        job.err = VI_EIO;
        simjob_after(job, CONNECTED, sent);
        return;
    }

    x = APPEND(v->site.stream, v->site.n_streams);
    *x = (struct memory_stream){.id = fx->id,
                                .from = h->sim,
                                .to = &v->site.host[to],
                                .guest = job.guest,
                                .flows = true,
                                .reserved_kb = fx->guest->kb ? v->pw->guest[job.guest].kb : 0};
    v->pw->host[to].reserved_kb += x->reserved_kb;
    vn_catch_up(v);
    (void)policy_view(h->policy, vn_now(h), &fx->guest->uuid, &pv);
    pw_stream(v->pw, x->guest, to, v->cfg.stall, v->cfg.stall ? pv.entitlement_pct / 100 : 0);
    simjob_after(simjob_for(&v->site.host[to], fx), CONNECTED, simjob_arrives);
}

void vn_hv_restore(struct vn_host *h, const struct handover_effect *fx)
{
    struct memory_stream *x = site_stream(&h->v->site, &fx->id);
    struct simjob job = simjob_for(h->sim, fx);

    if (x)
        x->restoring = true;
    if (!x || !x->flows) {
        job.err = x && !x->broken ? 0 : VI_EIO;
        simjob_after(job, BUILT, restored);
    }
}

void vn_hv_streams(struct violin *v)
{
    for (unsigned k = v->site.n_streams; k-- > 0;) {
        struct memory_stream *x = &v->site.stream[k];

        if (x->flows && v->pw->guest[x->guest].streamed) {
            struct guest_copy *c = simhost_copy(x->from, x->guest);

            if (c)
                c->is = COPY_SUSPENDED;
            tell_ends(x, 0);
        }
    }
}

int vn_hv_operate(const struct simjob *job, struct handover_event *answer)
{
    struct vn_host *h = vn_of(job->h);
    struct memory_stream *x = site_stream(&h->v->site, &job->id);
    int err;

    vn_catch_up(h->v);
    err = simhost_operate(job, answer);
    if (err)
        return err;

    h->guests_changed = true;
    if (h->turns && job->op != HANDOVER_OP_QUERY)
        policy_hurry(h->policy, vn_now(h));
    if (job->op == HANDOVER_OP_DESTROY) {
        vn_gossip_takes_part(h);
    } else if (job->op == HANDOVER_OP_RESUME) {
        pw_cancel(h->v->pw, job->guest);
        if (x)
            drop(h->v, x);
    } else if (job->op == HANDOVER_OP_UNPAUSE && x) {
        drop(h->v, x);
        if (h->v->pw->guest[job->guest].streamed)
            pw_activate(h->v->pw, job->guest);
    }
    return 0;
}
