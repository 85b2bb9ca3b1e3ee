/* A host's hypervisor with its watchdog, and its agent, which has the real fence. */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/survive/world.h"

#define STARTS_FOR (400 * VI_MSEC)
#define WORKS_FOR  (40 * VI_MSEC)

/* ---- what the fence needs ---- */

static int domains(struct fencing *f, struct fencing_domain out[FENCING_DOMAINS_MAX])
{
    const struct sv_host *h = (struct sv_host *)f;
    int n = 0;
    for (unsigned g = 0; g < h->w->n_guests; g++)
        if (h->place[g].domain != SV_ABSENT)
            out[n++] = (struct fencing_domain){.domid = h->place[g].domid,
                                               .uuid = h->w->guest[g].id,
                                               .stopped = !sv_runs(&h->place[g])};
    return n;
}

static int pause_domain(struct fencing *f, const struct fencing_domain *d, bool pause)
{
    struct sv_host *h = (struct sv_host *)f;
    unsigned g = sv_guest_of(&d->uuid);
    sv_trace(h, "the fence %s guest %u", pause ? "pauses" : "unpauses", g);
    h->w->guest[g].pauses += pause;
    if (pause)
        h->place[g].pauses++;
    else if (h->place[g].pauses)
        h->place[g].pauses--;
    return 0;
}

/* It looks when the fastest clock would be there, and so comes to the very moment. */
static void watch(void *arg, struct world *engine, uint64_t unused)
{
    struct sv_host *h = arg;
    vi_time left = h->fires_at ? h->fires_at - sv_clock(h) : VI_SEC;
    if (left <= 0) {
        sv_trace(h, "the watchdog resets it");
        h->w->resets++;
        sv_reset(h);
    }
    left = left <= 0 || left > VI_SEC ? VI_SEC : left;
    world_at(engine, sv_now(h->w) + left * 10 / 11 + 1, watch, h, unused);
}

static int watchdog(struct fencing *f, unsigned id, unsigned seconds)
{
    struct sv_host *h = (struct sv_host *)f;
    if (id && !h->fires_at)
        return VI_EINVAL;
    h->fires_at = seconds ? sv_clock(h) + seconds * VI_SEC : 0;
    return 1;
}

static vi_time agent_clock(void *arg)
{
    return sv_clock(arg);
}

/* The table stays in memory for the next agent. */
static int keep_tenures(void *arg)
{
    (void)arg;
    return 0;
}

bool sv_is_orphan(const struct sv_host *h, unsigned g)
{
    for (const struct tenure *e = h->tenures->of; e < h->tenures->of + h->tenures->n; e++)
        if (sv_guest_of(&e->times.guest) == g)
            return e->kind == TENURE_ORPHAN || h->tenures->life != h->life;
    return false;
}

/* ---- power ---- */

void sv_machine_boot(struct sv_host *h)
{
    struct tenures *t = h->tenures;
    if (!h->fencing.watchdog)
        watch(h, h->w->engine, 0);
    h->powered = true;
    h->booted_at =
        world_node_now(h->w->engine, h->n) - VI_SEC - vi_rng_below(h->w->rng, 20 * VI_SEC);
    h->fencing = (struct fencing){.domains = domains, .pause = pause_domain, .watchdog = watchdog};
    vi_rng_id(h->w->rng, &h->fencing.boot_id);
    memset(t, 0, offsetof(struct tenures, of));
    t->host = &h->fencing;
    t->now = agent_clock;
    t->save = keep_tenures;
    t->arg = h;
    t->use_watchdog = !h->no_watchdog;
}

void sv_machine_off(struct sv_host *h)
{
    h->powered = false;
    h->fires_at = 0;
    for (struct sv_place *p = h->place; p < h->place + h->w->n_guests; p++) {
        p->disk.lost_cache |= p->domain == SV_LIVE || p->domain == SV_SUSPENDED;
        p->disk.equal = false;
        sv_release(p);
        sv_destroy(p);
    }
}

/* ---- domains ---- */

void sv_destroy(struct sv_place *p)
{
    p->domain = SV_ABSENT;
    p->pauses = 0;
}

int sv_let_run(struct sv_host *h, unsigned g)
{
    const struct vi_id *id = &h->w->guest[g].id;
    if (!tenures_start(h->tenures, id))
        return VI_EAGAIN;
    h->place[g].domain = SV_LIVE;
    sv_trace(h, "guest %u runs", g);
    sv_guests_run(h);
    tenures_started(h->tenures, id);
    return 0;
}

int sv_boot_guest(struct sv_host *h, unsigned g)
{
    struct sv_guest *guest = &h->w->guest[g];
    struct sv_place *p = &h->place[g];
    if (p->domain != SV_ABSENT)
        return p->domain == SV_LIVE ? 0 : VI_EEXIST;
    if (h->starts_fail || (guest->disks && (p->disk.mark != SV_TRUE || p->disk.failed)))
        return VI_EIO;
    p->domid = ++h->domids;
    p->memory = guest->steps;
    if (sv_let_run(h, g))
        return VI_EAGAIN;
    guest->ended = guest->off = p->disk.lost_cache = false;
    guest->starts++;
    guest->started_at = sv_now(h->w);
    return 0;
}

void sv_create(struct sv_host *h, unsigned g, bool disks)
{
    h->w->guest[g].disks = disks;
    h->w->guest[g].recipe = 1; /* a real hash is never 0, which `amends` takes for none */
    h->place[g] =
        (struct sv_place){.home = true, .epoch = 1, .disk.mark = disks ? SV_TRUE : SV_NO_DISK};
    (void)sv_boot_guest(h, g);
}

/* ---- the agent's jobs ---- */

struct sv_job *sv_job(struct sv_host *h, vi_time takes,
                      bool (*run)(struct sv_host *h, struct sv_job *job))
{
    if (h->n_jobs == SV_JOBS)
        abort();
    h->job[h->n_jobs] = (struct sv_job){.run = run, .at = sv_clock(h) + takes};
    return &h->job[h->n_jobs++];
}

void sv_agent_tick(struct sv_host *h)
{
    tenures_enforce(h->tenures);
    for (struct sv_job *job = h->job; job < h->job + h->n_jobs; job++)
        if (!job->done && job->at <= sv_clock(h)) {
            job->done = !job->run || job->run(h, job);
            job->at = sv_clock(h) + 100 * VI_MSEC;
        }
    sv_guests_run(h);
    h->enforce_at = tenures_deadline(h->tenures);
}

vi_time sv_agent_deadline(const struct sv_host *h)
{
    vi_time first = h->enforce_at;
    for (const struct sv_job *job = h->job; job < h->job + h->n_jobs; job++)
        if (!job->done && job->at < first)
            first = job->at;
    return first;
}

static bool fence(struct sv_host *h, struct sv_job *job)
{
    job->answer.kind = SURVIVE_EV_FENCED;
    job->answer.err = tenures_replace(h->tenures, h->listed_life, h->listed, h->n_listed);
    job->answer.watchdog = !h->no_watchdog;
    return true;
}

void sv_fence(struct sv_host *h)
{
    struct survive_tenure all[SURVIVE_REPLICAS];
    h->n_listed = survive_tenures(h->core, all);
    h->listed_life = h->life;
    for (unsigned i = 0; i < h->n_listed; i++)
        h->listed[i] = (struct fence_tenure){all[i].guest, all[i].until, all[i].reset_by};
    sv_job(h, VI_MSEC + vi_rng_below(h->w->rng, 30 * VI_MSEC), fence);
}

static bool unmirror(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    if (!p->mirror.migrates)
        sv_release(p);
    return true;
}

/* The writes may be stopped although the successor's stream has just broken. */
static bool freeze(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    p->frozen |= vi_id_equal(&p->successor.id, &job->id) && p->mirror.flow != SV_NO_MIRROR;
    return true;
}

void sv_freeze(struct sv_host *h, const struct survive_effect *fx)
{
    struct sv_job *job = sv_job(h, WORKS_FOR / 2, freeze);
    job->guest = sv_guest_of(&fx->guest);
    job->id = fx->copy;
    job->unheard = true;
}

static bool switch_over(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];

    sv_mirror_break(&p->mirror);
    if (p->successor.flow != SV_WHOLE || !vi_id_equal(&p->successor.id, &job->id)) {
        job->answer.err = VI_EIO;
        return true;
    }

    p->mirror = p->successor;
    p->successor = (struct sv_mirror){0};
    p->frozen = false;
    return true;
}

static bool start(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    if (p->disk.mark == SV_STANDBY && vi_id_equal(&p->disk.id, &job->id)) {
        p->disk.mark = SV_TRUE;
        p->disk.accepts = false;
    }
    if (job->unheard) /* a guest is unpaused by a request of its own */
        return true;
    h->w->guest[job->guest].takeovers += !p->home;
    p->home = true;
    p->epoch = job->epoch;
    if (!sv_runs(p))
        sv_destroy(p);
    job->answer.err = sv_boot_guest(h, job->guest);
    return true;
}

static bool evict(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];
    sv_destroy(p);
    p->home = false;
    sv_release(p);
    if (p->disk.mark == SV_TRUE || p->disk.mark == SV_STANDBY)
        p->disk = (struct sv_disk){.mark = SV_OLD};
    return true;
}

static bool discard(struct sv_host *h, struct sv_job *job)
{
    struct sv_disk *disk = &h->place[job->guest].disk;
    if (disk->mark == SV_STANDBY)
        *disk = (struct sv_disk){.mark = SV_OLD};
    return true;
}

static bool stay(struct sv_host *h, struct sv_job *job)
{
    struct sv_place *p = &h->place[job->guest];

    p->home = false;
    sv_release(p);
    if (p->disk.mark == SV_TRUE && !p->disk.failed) {
        p->disk.mark = SV_STANDBY;
        p->disk.id = job->id;
        p->disk.equal = job->equal;
    }

    if (p->disk.mark == SV_STANDBY && vi_id_equal(&p->disk.id, &job->id))
        p->disk.accepts = !job->unheard;
    else
        job->answer.err = VI_EREFUSED;
    return true;
}

void sv_work(struct sv_host *h, const struct survive_effect *fx)
{
    struct sv_job *job = fx->kind == SURVIVE_FX_START      ? sv_job(h, STARTS_FOR, start)
                         : fx->kind == SURVIVE_FX_UNMIRROR ? sv_job(h, WORKS_FOR, unmirror)
                         : fx->kind == SURVIVE_FX_SWITCH   ? sv_job(h, WORKS_FOR, switch_over)
                         : fx->kind == SURVIVE_FX_STAY     ? sv_job(h, WORKS_FOR, stay)
                         : fx->kind == SURVIVE_FX_EVICT    ? sv_job(h, WORKS_FOR, evict)
                                                           : sv_job(h, WORKS_FOR, discard);
    job->guest = sv_guest_of(&fx->guest);
    job->id = fx->copy;
    job->epoch = fx->epoch;
    job->equal = fx->equal;
    job->answer = (struct survive_event){.kind = SURVIVE_EV_DONE, .id = fx->guest};
}
