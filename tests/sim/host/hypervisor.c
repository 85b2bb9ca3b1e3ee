/* A simulated host's hypervisor: its copies of guests, and their streams of memory. See host.h. */
#include "peer/base/err.h"
#include "tests/sim/host/host.h"

/* From the request to suspend a guest. */
#define STREAM_ARRIVES (20 * VI_MSEC)
#define STREAM_FAILS   (200 * VI_MSEC) /* if it can't be opened */
#define GUEST_STOPS    (700 * VI_MSEC)
#define STREAM_ENDS    (900 * VI_MSEC)
/* From the request to restore it. */
#define GUEST_IS_BUILT VI_SEC

/* ---- copies ---- */

struct guest_copy *simhost_copy(const struct simhost *h, unsigned guest)
{
    for (unsigned k = 0; k < h->n_copies; k++)
        if (h->copy[k].guest == guest)
            return &h->copy[k];
    return NULL;
}

enum copy_state simhost_state(const struct simhost *h, unsigned guest)
{
    const struct guest_copy *c = simhost_copy(h, guest);

    return c ? c->is : COPY_ABSENT;
}

struct guest_copy *simhost_create(struct simhost *h, unsigned guest, enum copy_state is)
{
    struct guest_copy *c = APPEND(h->copy, h->n_copies);

    *c = (struct guest_copy){
        .guest = guest, .is = is, .domid = ++h->last_domid, .incoming = is == COPY_PAUSED};
    return c;
}

void simhost_destroy(struct simhost *h, unsigned guest)
{
    struct guest_copy *c = simhost_copy(h, guest);

    if (c)
        REMOVE(h->copy, h->n_copies, c);
}

/* The copy that the job was begun for. */
static struct guest_copy *copy_for(const struct simjob *job)
{
    struct guest_copy *c = simhost_copy(job->h, job->guest);

    return c && c->domid == job->domid ? c : NULL;
}

/* ---- streams ---- */

struct memory_stream *site_stream(const struct site *s, const struct vi_id *id)
{
    for (unsigned i = s->n_streams; i-- > 0;)
        if (vi_id_equal(&s->stream[i].id, id))
            return &s->stream[i];
    return NULL;
}

static bool flows(const struct memory_stream *x)
{
    return x && !x->broken && !simhost_is_cut(x->from, x->to);
}

static bool is_being_sent(const struct memory_stream *x)
{
    const struct guest_copy *c = simhost_copy(x->from, x->guest);

    return c && (c->is == COPY_RUNS || c->saving);
}

void site_break_stream(struct site *s, const struct vi_id *id)
{
    struct memory_stream *x = site_stream(s, id);

    if (x)
        x->broken = true;
}

void simhost_break_streams(struct simhost *h, bool lost)
{
    for (unsigned i = 0; i < h->site->n_streams; i++) {
        struct memory_stream *x = &h->site->stream[i];

        if (x->from == h || x->to == h)
            x->broken |= is_being_sent(x) || (lost && x->to == h);
    }
}

void simjob_arrives(const struct simjob *job)
{
    simjob_answer(job, &(struct handover_event){.kind = HANDOVER_EV_ARRIVING});
}

static void stream_knocks(const struct simjob *job)
{
    struct memory_stream *x = site_stream(job->h->site, &job->id);

    x->broken |= job->crashes != job->h->crashes || !job->h->handovers ||
                 !handover_expects_stream(job->h->handovers, &job->id, &x->from->who->id);
    if (!x->broken)
        simjob_arrives(job);
}

/* The save helper stops the guest, whether its peer lives or not. */
static void guest_stops(const struct simjob *job)
{
    struct guest_copy *c = copy_for(job);

    if (c && c->is == COPY_RUNS && flows(site_stream(job->h->site, &job->id))) {
        c->is = COPY_SUSPENDED;
        c->saving = true;
    }
}

static void begin_stream(struct simhost *h, const struct handover_effect *fx)
{
    struct site *s = h->site;
    struct simhost *to = site_host(s, &fx->peer);
    struct simjob job = simjob_for(h, fx);

    if (simhost_is_cut(h, to)) {
        job.err = VI_EIO;
        simjob_after(job, STREAM_FAILS, simjob_operated);
        return;
    }

    *APPEND(s->stream, s->n_streams) =
        (struct memory_stream){.id = fx->id, .from = h, .to = to, .guest = job.guest};
    simjob_after(simjob_for(to, fx), STREAM_ARRIVES, stream_knocks);
    simjob_after(job, GUEST_STOPS, guest_stops);
    simjob_after(job, STREAM_ENDS, simjob_operated);
}

/* ---- operations ---- */

void simhost_begin_operation(struct simhost *h, const struct handover_effect *fx)
{
    if (fx->op == HANDOVER_OP_SUSPEND)
        begin_stream(h, fx);
    else if (fx->op == HANDOVER_OP_RESTORE)
        simjob_after(simjob_for(h, fx), GUEST_IS_BUILT, simjob_operated);
    else
        simjob_after(simjob_for(h, fx), h->site->cfg.operation, simjob_operated);
}

/* If the stream was cut, the guest runs on or stays suspended. */
static int end_stream(const struct simjob *job, struct guest_copy *c)
{
    c->saving = false;
    if (c->is != COPY_RUNS && c->is != COPY_SUSPENDED)
        return VI_ENOTFOUND;
    if (!flows(site_stream(job->h->site, &job->id))) {
        site_break_stream(job->h->site, &job->id);
        return VI_EIO;
    }
    return c->is == COPY_RUNS ? VI_ESTATE : 0;
}

static int restore(const struct simjob *job, struct handover_event *answer)
{
    const struct memory_stream *x = site_stream(job->h->site, &job->id);

    if (!flows(x) || is_being_sent(x) || simhost_copy(job->h, job->guest))
        return VI_EIO;
    answer->domid = simhost_create(job->h, job->guest, COPY_PAUSED)->domid;
    return 0;
}

static int query(const struct guest_copy *c, struct handover_domain *d)
{
    d->known = true;
    if (!c)
        return 0;
    d->there = true;
    d->domid = c->domid;
    d->incoming = c->incoming;
    d->running = c->is == COPY_RUNS;
    d->paused = c->is == COPY_PAUSED;
    d->suspended = c->is == COPY_SUSPENDED;
    return 0;
}

static int resume(struct guest_copy *c)
{
    if (c->saving)
        return VI_EAGAIN;
    if (c->is != COPY_SUSPENDED)
        return VI_ESTATE;
    c->is = COPY_RUNS;
    return 0;
}

static int unpause(struct guest_copy *c)
{
    if (c->is != COPY_PAUSED && c->is != COPY_RUNS)
        return VI_ESTATE;
    c->is = COPY_RUNS;
    c->incoming = false;
    return 0;
}

int simhost_operate(const struct simjob *job, struct handover_event *answer)
{
    struct guest_copy *c = copy_for(job);

    if (job->op == HANDOVER_OP_RESTORE)
        return restore(job, answer);
    if (job->op == HANDOVER_OP_QUERY)
        return query(simhost_copy(job->h, job->guest), &answer->domain);
    if (!c)
        return VI_ENOTFOUND;

    switch (job->op) {
    case HANDOVER_OP_SUSPEND: return end_stream(job, c);
    case HANDOVER_OP_RESUME: return resume(c);
    case HANDOVER_OP_UNPAUSE: return unpause(c);
    case HANDOVER_OP_DESTROY: simhost_destroy(job->h, job->guest); return 0;
    default: return VI_EUNSUPPORTED; /* disks are a test's own */
    }
}

void simjob_operated(const struct simjob *job)
{
    const struct site_hooks *hooks = &job->h->site->cfg.hooks;
    struct handover_event answer = {.kind = HANDOVER_EV_HV, .err = job->err};

    if (!job->err)
        answer.err = hooks->operate ? hooks->operate(job, &answer) : simhost_operate(job, &answer);
    simjob_answer(job, &answer);
}
