/* See jobs.h. */
#include "peer/daemon/host/internal.h"

#include <stdio.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"

struct job_search {
    const struct guest_job *about;
    unsigned kinds;
    bool judges; /* it wants the job that hinders `about` most, and not just the first */
    bool is_protected;

    bool found;
    struct host_job job;
    enum job_verdict verdict;
};

/* ---- searching ---- */

void host_job_report(struct job_search *s, const struct host_job *job)
{
    if (!(s->kinds & JOB_BIT(job->is.kind)) || !jobs_meet(&job->is, s->about))
        return;

    enum job_verdict verdict =
        s->judges ? job_verdict(&job->is, s->about, s->is_protected) : JOB_RUNS_BESIDE;
    if (verdict == JOB_ENDS_IT && !job->end)
        verdict = JOB_IS_REFUSED;
    if (s->found && verdict <= s->verdict)
        return;

    s->found = true;
    s->job = *job;
    s->verdict = verdict;
}

static void ask_sources(const struct daemon *d, struct job_search *s)
{
    for (const struct job_source *source = d->host->hooks->jobs; source->report; source++)
        if (source->kinds & s->kinds)
            source->report(d, s->about, s);
}

/* `xl migrate` brings domains without a handover, and the list may be older than a handover's end.
 */
static void report_incoming(const struct daemon *d, struct job_search *s)
{
    const struct hv_guest *listed = host_guest(d, &s->about->guest);

    if (listed && listed->incoming)
        host_job_report(s, &(struct host_job){.is = {JOB_MIGRATE, .guest = listed->uuid}});
}

static struct job_search judge(const struct daemon *d, const struct job_request *r)
{
    struct job_search s = {.about = &r->job,
                           .kinds = JOBS_ALL & ~r->ignores,
                           .judges = true,
                           .is_protected = host_guest_protected(d, &r->job.guest) != NULL};

    ask_sources(d, &s);
    if (s.kinds & JOB_BIT(JOB_MIGRATE))
        report_incoming(d, &s);
    return s;
}

/* ---- naming a job ---- */

static const char *disk_name_of(const struct daemon *d, const struct guest_job *job)
{
    const struct disk_info *disk = job->n_disks ? host_disk(d, &job->disks[0]) : NULL;

    return disk ? disk->record.name : "it";
}

static const char *subject_of(const struct daemon *d, const struct guest_job *job)
{
    struct found_guest g;

    return host_find_by_id(d, &job->guest, &g) ? g.name : disk_name_of(d, job);
}

static enum job_kind ordered_as(enum job_kind kind)
{
    return kind == JOB_RESTORE_PLAN ? JOB_RESTORE : kind;
}

static const char *operation_of(const struct daemon *d, const struct guest_job *job)
{
    bool names_disk = job->kind == JOB_DISK_GROW || job->kind == JOB_DISK_MOVE ||
                      job->kind == JOB_DISK_VERIFY || JOB_BIT(job->kind) & JOBS_PLUGGING;

    return d->host->hooks->operation(d, job_name(ordered_as(job->kind)),
                                     names_disk ? disk_name_of(d, job) : subject_of(d, job));
}

static void advise(enum job_kind kind, const char *operation, char *why, size_t cap)
{
    if (operation[0])
        vi_text_add(why, cap, " (operation %s)", operation);

    if (kind == JOB_MIGRATE)
        vi_text_add(why, cap, ": see `violin handover list`");
    else if (kind == JOB_ENV_MOVE)
        vi_text_add(why, cap, ": see `violin env moves`");
    else if (JOB_BIT(kind) & JOBS_PLUGGING)
        vi_text_add(why, cap, ": try again in a moment");
    else
        vi_text_add(why, cap, ": see `violin operation list --all`");
}

/* ---- beginning one ---- */

struct job_request job_for_guest(enum job_kind kind, const struct vi_id *guest)
{
    return (struct job_request){.job = {kind, .guest = *guest}};
}

struct job_request job_for_disk(const struct daemon *d, enum job_kind kind,
                                const struct vi_id *disk)
{
    struct job_request r = {.job = {kind, .n_disks = 1, .disks = {*disk}}};
    struct found_guest user;

    if (host_find_by_disk(d, disk, &user))
        r.job.guest = user.uuid;
    return r;
}

/* A host that has just come back doesn't know yet whether a standby has taken the guest. */
static bool may_run_elsewhere(const struct daemon *d, const struct vi_id *guest)
{
    return host_guest_protected(d, guest) && guest_status(d->keeper, guest).view.fenced;
}

/* Two guests have a disk that one of them has borrowed. */
static bool has_locked_user(struct daemon *d, const struct vi_id *disk, char *why, size_t cap)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    for (unsigned pos = 0; host_find_next(d, &pos, &g);) {
        unsigned n = g.kept ? found_disks(&g, disks) : 0;
        if (guest_disk_by_id(disks, n, disk) &&
            d->host->hooks->check_guest_lock(d, &g.uuid, why, cap))
            return true;
    }
    return false;
}

static bool shares_locked_disk(struct daemon *d, const struct vi_id *guest, char *why, size_t cap)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;
    unsigned n = host_find_by_id(d, guest, &g) ? found_disks(&g, disks) : 0;

    for (unsigned i = 0; i < n; i++)
        if (disks[i].kind == HV_DISK_MOVABLE && has_locked_user(d, &disks[i].id, why, cap))
            return true;
    return false;
}

/* A release counts, because the lock would end with it. */
static bool lock_applies_to(const struct daemon *d, const struct guest_job *job)
{
    const unsigned kinds = JOB_BIT(JOB_REMOVE) | JOB_BIT(JOB_RELEASE) | JOB_BIT(JOB_ROLLBACK);
    if (job->kind != JOB_DISK_REMOVE)
        return JOB_BIT(job->kind) & kinds;

    const struct disk_info *copy = host_disk(d, &job->disks[0]);
    return copy && copy->record.kind == DISK_TRUE;
}

static bool is_locked(struct daemon *d, const struct guest_job *job, char *why, size_t cap)
{
    if (!lock_applies_to(d, job))
        return false;
    if (job->kind == JOB_DISK_REMOVE && has_locked_user(d, &job->disks[0], why, cap))
        return true;
    if (job->kind == JOB_ROLLBACK && shares_locked_disk(d, &job->guest, why, cap))
        return true;
    return d->host->hooks->check_guest_lock(d, &job->guest, why, cap) != 0;
}

int host_job_admit(struct daemon *d, struct job_request r, char *why, size_t cap)
{
    /* A method for a guest waits for the journal by RPC_GUESTS, but one for a disk doesn't. */
    if (r.job.n_disks && !host_recovered(d))
        return vi_fail(VI_EAGAIN, why, cap,
                       "this host doesn't know yet which migrations aren't over: try again in a "
                       "moment, or see what `violin status` says");

    if (is_locked(d, &r.job, why, cap))
        return VI_EREFUSED;

    int err = host_saved_admit(d, &r.job, why, cap);
    if (err)
        return err;

    if (r.job.kind == JOB_REMOVE && may_run_elsewhere(d, &r.job.guest))
        return vi_fail(VI_EAGAIN, why, cap,
                       "its witnesses haven't confirmed that %s is still this host's: see `violin "
                       "env protection`",
                       subject_of(d, &r.job));

    struct job_search s = judge(d, &r);
    if (s.verdict == JOB_ENDS_IT) {
        s.job.end(d, &s.job.is.guest);
        s = judge(d, &r);
    }
    if (s.verdict == JOB_RUNS_BESIDE)
        return 0;

    /* If the first has no operation, the asker's own operation would be taken for it. */
    const struct guest_job *first = &s.job.is;
    bool is_repeated = ordered_as(first->kind) == ordered_as(r.job.kind);

    snprintf(why, cap, "%s %s%s", subject_of(d, first), job_phrase(first->kind),
             is_repeated ? " already" : "");
    advise(first->kind, is_repeated ? "" : operation_of(d, first), why, cap);
    return job_error(first->kind, r.job.kind, s.verdict);
}

bool host_job_may_begin(struct daemon *d, struct rpc_call *call, struct job_request r)
{
    char why[JOB_WHY] = "";
    int err = host_job_admit(d, r, why, sizeof why);

    return !rpc_failed(call, err, why);
}

int host_job_admit_env_removal(struct daemon *d, const struct vi_id *env, char *why, size_t cap)
{
    const struct host_hooks *hooks = d->host->hooks;
    const char *guest = hooks->restored_into(d, env);
    if (!guest)
        return hooks->check_env_locks(d, env, why, cap);

    snprintf(why, cap, "%s %s on %s", guest, job_phrase(JOB_RESTORE), d->me.name);
    advise(JOB_RESTORE, hooks->operation(d, job_name(JOB_RESTORE), guest), why, cap);
    return VI_ESTATE;
}

/* ---- looking ---- */

struct job_obstacle host_job_obstacle(const struct daemon *d, struct job_request r)
{
    struct job_search s = judge(d, &r);

    return (struct job_obstacle){s.verdict, s.job.is.kind};
}

struct job_obstacle host_job_keeping(const struct daemon *d, const struct vi_id *guest)
{
    struct job_request r = job_for_guest(JOB_MIGRATE, guest);

    r.ignores = JOBS_MOVING;
    return host_job_obstacle(d, r);
}

bool host_has_job_on(const struct daemon *d, const struct guest_job *about, unsigned kinds)
{
    struct job_search s = {.about = about, .kinds = kinds};

    ask_sources(d, &s);
    return s.found;
}

bool host_has_job(const struct daemon *d, const struct vi_id *guest, unsigned kinds)
{
    return host_has_job_on(d, &(struct guest_job){.guest = *guest}, kinds);
}

bool host_job_of(const struct daemon *d, const struct vi_id *guest, enum job_kind *kind,
                 const char **operation)
{
    const struct guest_job about = {.guest = *guest};
    struct job_search s = {.about = &about, .kinds = JOBS_ALL};

    ask_sources(d, &s);
    if (!s.found)
        return false;

    *kind = s.job.is.kind;
    *operation = operation_of(d, &s.job.is);
    return true;
}
