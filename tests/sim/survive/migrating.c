/* Carries out what the handover core asks for, on modelled domains and disks. */
#include "tests/sim/survive/world.h"

#define STREAMS_FOR (700 * VI_MSEC)

void sv_migrate(struct sv_host *h, unsigned g, const struct sv_host *to)
{
    const struct sv_guest *guest = &h->w->guest[g];
    struct handover_guest offered = {.uuid = guest->id,
                                     .name = "guest",
                                     .domid = h->place[g].domid,
                                     .kb = 65536,
                                     .n_macs = 1,
                                     .n_disks = guest->disks,
                                     .disks = {{.id = guest->id, .sectors = 8, .generation = 1}}};
    struct handover_event ev = {
        .kind = HANDOVER_EV_START, .peer = to->id, .guest = &offered, .epoch = h->place[g].epoch};
    vi_rng_id(h->w->rng, &ev.id);
    if (guest->disks && ev.id.b[0] & 1) /* so that it is offered in parts */
        offered.disks[0].wish[0] = 'w';
    if (sv_runs(&h->place[g]) && !to->no_hypervisor && !h->stop_by && !sv_is_orphan(h, g))
        sv_tell_handovers(h, &ev);
}

static struct sv_job *answer(struct sv_host *h, const struct handover_effect *fx,
                             enum handover_event_kind kind, vi_time takes)
{
    struct sv_job *job = sv_job(h, takes, NULL);
    job->for_handover = true;
    job->handover = (struct handover_event){.kind = kind, .id = fx->id};
    job->id = fx->id;
    return job;
}

/* ---- domains ---- */

static int suspend(struct sv_host *h, const struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest], *far = &job->other->place[job->guest];
    if (!sv_runs(p) || !vi_id_equal(&p->stream, &job->id) || !vi_id_equal(&far->stream, &job->id) ||
        !sv_connected(h, job->other))
        return VI_EIO;
    p->domain = SV_SUSPENDED;
    far->received = job->id;
    far->received_memory = p->memory;
    return 0;
}

static int restore(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    if (!vi_id_equal(&p->received, &job->id) || p->domain != SV_ABSENT || job->unheard)
        return VI_EIO;
    p->domain = SV_INCOMING;
    p->memory = p->received_memory;
    p->domid = job->handover.domid = ++h->domids;
    return 0;
}

static int on_domain(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    if (job->op == HANDOVER_OP_RESTORE)
        return restore(h, job);
    if (job->op == HANDOVER_OP_QUERY) {
        job->handover.domain = (struct handover_domain){
            .known = true,
            .there = p->domain != SV_ABSENT,
            .domid = p->domid,
            .running = sv_runs(p),
            .paused = p->domain == SV_INCOMING || (p->domain == SV_LIVE && p->pauses),
            .suspended = p->domain == SV_SUSPENDED,
            .incoming = p->domain == SV_INCOMING};
        return 0;
    }
    if (p->domain == SV_ABSENT || p->domid != job->domid)
        return VI_ENOTFOUND;
    if (job->op == HANDOVER_OP_SUSPEND)
        return suspend(h, job);
    if (job->op == HANDOVER_OP_DESTROY && (p->mirror.flow == SV_HOLDS || p->frozen))
        return VI_ETIMEDOUT; /* its writes wait */
    if (job->op == HANDOVER_OP_DESTROY) {
        sv_destroy(p);
        return 0;
    }
    if ((job->op == HANDOVER_OP_RESUME) != (p->domain == SV_SUSPENDED))
        return VI_ESTATE;
    return sv_let_run(h, job->guest);
}

/* ---- disks ---- */

static int on_source_disk(struct sv_host *h, const struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    bool ours = vi_id_equal(&p->mirror.id, &job->id), whole = ours && p->mirror.flow == SV_WHOLE;
    if (job->op == HANDOVER_OP_MIRROR)
        return whole ? 0 : ours && p->mirror.flow == SV_COPYING ? VI_EAGAIN : VI_EIO;
    if (ours)
        p->mirror.flow = SV_NO_MIRROR;
    if (job->op == HANDOVER_OP_FINISH)
        return whole && sv_connected(h, job->other) ? 0 : VI_EIO;
    if (job->op != HANDOVER_OP_RETIRE || p->disk.mark != SV_TRUE)
        return 0;
    if (p->mirror.flow == SV_COPYING || p->mirror.flow == SV_WHOLE)
        return VI_ESTATE;

    p->mirror.flow = SV_NO_MIRROR;
    p->disk = (struct sv_disk){.mark = SV_OLD};
    return 0;
}

static int on_arriving_disk(struct sv_disk *disk, const struct sv_job *job)
{
    bool ours = vi_id_equal(&disk->id, &job->id);
    if (job->op == HANDOVER_OP_MAKE) {
        if (disk->mark == SV_TRUE || disk->mark == SV_STANDBY)
            return VI_EEXIST;
        *disk = (struct sv_disk){SV_ARRIVING, job->id, SV_TORN, .accepts = true};
    } else if (job->op == HANDOVER_OP_DISCARD) {
        if (ours)
            *disk = (struct sv_disk){0};
    } else if (!ours || (disk->failed && job->op == HANDOVER_OP_COMPLETE)) {
        return VI_EIO;
    } else {
        disk->accepts = false;
        disk->mark = job->op == HANDOVER_OP_OWN ? SV_TRUE : disk->mark;
    }
    return 0;
}

static int on_standby_copy(struct sv_host *h, const struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    const struct sv_disk *far = &job->other->place[job->guest].disk;
    bool has_copy = p->disk.mark == SV_STANDBY && vi_id_equal(&p->disk.id, &job->ridden);

    switch (job->op) {
    case HANDOVER_OP_MAKE: return has_copy ? 0 : VI_EIO;
    case HANDOVER_OP_FINISH:
        return p->mirror.flow == SV_WHOLE && vi_id_equal(&p->mirror.id, &job->ridden) &&
                       sv_connected(h, job->other) && far->accepts && !far->failed
                   ? 0
                   : VI_EIO;
    case HANDOVER_OP_OWN:
        p->disk.mark = has_copy ? SV_TRUE : p->disk.mark;
        p->disk.accepts &= !has_copy;
        return p->disk.mark == SV_TRUE ? 0 : VI_EIO;
    case HANDOVER_OP_UNMIRROR:
    case HANDOVER_OP_RETIRE: return on_source_disk(h, job);
    default: return 0;
    }
}

/* ---- effects ---- */

static bool operate(struct sv_host *h, struct sv_job *job)
{
    job->handover.err = job->op < HANDOVER_OP_MIRROR   ? on_domain(h, job)
                        : !vi_id_is_zero(&job->ridden) ? on_standby_copy(h, job)
                        : job->op < HANDOVER_OP_MAKE
                            ? on_source_disk(h, job)
                            : on_arriving_disk(&h->place[job->guest].disk, job);
    return job->op != HANDOVER_OP_MIRROR || job->handover.err != VI_EAGAIN;
}

static void begin_operation(struct sv_host *h, const struct handover_effect *fx, unsigned g)
{
    struct sv_host *other = sv_host_of(h->w, &fx->peer);
    struct sv_job *job = answer(h, fx, HANDOVER_EV_HV,
                                fx->op == HANDOVER_OP_SUSPEND   ? STREAMS_FOR
                                : fx->op == HANDOVER_OP_RESTORE ? STREAMS_FOR * 3 / 2
                                                                : 30 * VI_MSEC);
    job->run = operate;
    job->op = fx->op;
    job->guest = g;
    job->other = other;
    job->domid = fx->domid;
    if (!survive_rides(h->core, &fx->id, &fx->guest->uuid, &job->ridden) &&
        fx->op == HANDOVER_OP_MIRROR)
        sv_mirror_begin(h, g, other, &fx->id, true);
    if (fx->op == HANDOVER_OP_SUSPEND && sv_connected(h, other) &&
        handover_expects_stream(other->handovers, &fx->id, &h->id)) {
        h->place[g].stream = other->place[g].stream = fx->id;
        answer(other, fx, HANDOVER_EV_ARRIVING, 20 * VI_MSEC);
        sv_touch(other);
    }
}

/* As in policy_admit(), a former owner waits for the word of the witnesses first. */
static bool admits(const struct sv_host *h, unsigned g)
{
    const struct sv_place *p = &h->place[g];
    struct survive_view v;
    bool waits = survive_find(h->core, &h->w->guest[g].id, &v) && !v.free &&
                 v.role != SURVIVE_STANDBY && v.role != SURVIVE_DISMISSED;

    return !waits && !h->crowded && !h->stop_by && !p->domain && p->disk.mark != SV_TRUE;
}

static void end_streams(struct sv_place *p, const struct vi_id *id)
{
    if (vi_id_equal(&p->stream, id))
        p->stream = (struct vi_id){0};
    if (vi_id_equal(&p->mirror.id, id))
        sv_mirror_break(&p->mirror);
    if (vi_id_equal(&p->disk.id, id))
        p->disk.accepts = false;
}

void sv_handover_effect(struct sv_host *h, const struct handover_effect *fx)
{
    unsigned g = sv_guest_of(&fx->guest->uuid);
    struct sv_place *p = &h->place[g];
    struct survive_view v;
    switch (fx->kind) {
    case HANDOVER_FX_PERSIST:
        answer(h, fx, HANDOVER_EV_PERSISTED, 5 * VI_MSEC)->handover.err =
            sv_store(h, RECORD_HANDOVER, &fx->id, fx->data, fx->len);
        break;
    case HANDOVER_FX_FORGET: (void)sv_store(h, RECORD_HANDOVER, &fx->id, NULL, 0); break;
    case HANDOVER_FX_HV: begin_operation(h, fx, g); break;
    case HANDOVER_FX_ADMIT:
        answer(h, fx, HANDOVER_EV_ADMITTED, 5 * VI_MSEC)->handover.err =
            admits(h, g) ? 0 : VI_EREFUSED;
        break;
    case HANDOVER_FX_END_STREAM: end_streams(p, &fx->id); break;
    case HANDOVER_FX_ACTIVATE:
        p->home = true;
        p->epoch = fx->epoch;
        break;
    case HANDOVER_FX_RETURNED: p->home = false; break;
    case HANDOVER_FX_STATE:
        if (fx->state == HANDOVER_SOURCE_ACCEPTED)
            h->w->guest[g].moved_unprotected |=
                !survive_find(h->core, &fx->guest->uuid, &v) || !v.entry->n_voters;
        sv_trace(h, "handover of guest %u: %s %s", g, handover_state_text(fx->state), fx->why);
        p->home &= fx->state != HANDOVER_SOURCE_DESTROYING;
        break;
    default: break;
    }
}
