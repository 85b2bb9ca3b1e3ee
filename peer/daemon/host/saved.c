/* See saved.h. */
#include "peer/daemon/host/saved.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/host/internal.h"

#define LIST_EVERY (5 * VI_SEC)

/* ---- orders ---- */

static bool is_in_file(const struct kept_guest *g)
{
    return g && g->is.saved.phase != SAVE_NONE;
}

static int check_domain(const struct hv_guest *g, char *why, size_t cap)
{
    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++)
        if (!k->readonly && k->kind != HV_DISK_MOVABLE && k->kind != HV_DISK_IMAGE &&
            !hv_drive_is_empty(k))
            return vi_fail(VI_EUNSUPPORTED, why, cap,
                           "Violin can't see who else writes to its disk %s", k->vdev);
    return 0;
}

int host_check_save(struct daemon *d, const struct vi_id *guest, char *why, size_t cap)
{
    const struct guest_status s = guest_status(d->keeper, guest);
    const struct hv_guest *domain = host_guest(d, guest);

    if (!host_hypervisor(d)->ops->save)
        return vi_fail(VI_EUNSUPPORTED, why, cap, "its host's hypervisor can't do that");
    if (!s.kept || !s.kept->is.len || !host_owns(d, guest))
        return vi_fail(VI_ESTATE, why, cap, "Violin doesn't keep it on this host");
    if (guest_is_in_transit(&s))
        return vi_fail(VI_EAGAIN, why, cap, "it is migrating");
    if (guest_is_saved(&s.kept->is) && domain)
        return vi_fail(VI_EAGAIN, why, cap, "it is being restored");
    if (is_in_file(s.kept))
        return 0;
    if (host_guest_protected(d, guest))
        return vi_fail(VI_EREFUSED, why, cap, HOST_PROTECTED_UNSAVED);
    if (s.state != STATUS_RUNNING || s.kept->starting || s.kept->busy) {
        bool passes =
            s.state != STATUS_PAUSED && s.state != STATUS_OFF && s.kept->is.want == WANT_RUN;

        return vi_fail(passes ? VI_EAGAIN : VI_ESTATE, why, cap, "it is %s",
                       guest_state_name(s.state == STATUS_RUNNING ? STATUS_STARTING : s.state));
    }

    struct job_obstacle other = host_job_obstacle(d, job_for_guest(JOB_MIGRATE, guest));
    if (other.verdict != JOB_RUNS_BESIDE)
        return vi_fail(VI_EAGAIN, why, cap, "it %s", job_phrase(other.kind));

    int err = check_domain(domain, why, cap);
    return err ? err : d->host->hooks->check_save(d, domain, why, cap);
}

int host_save(struct daemon *d, const struct vi_id *guest, enum guest_saver by, char *why,
              size_t cap)
{
    const struct hv_guest *domain = host_guest(d, guest);
    int err = host_check_save(d, guest, why, cap);
    if (err)
        return err;

    err = keeper_save(d->keeper, vi_clock_wall(), keeper_find(d->keeper, guest), by,
                      domain ? domain->current_kb : 0);
    if (err)
        snprintf(why, cap, "%s",
                 err == VI_EAGAIN ? "it is being restored"
                                  : "its record can't be written to the host's disk");
    return err;
}

/* ---- what a saved guest keeps others from doing ---- */

static bool changes_disks(enum job_kind kind)
{
    return JOB_BIT(kind) &
           (JOBS_RESTORING | JOBS_PLUGGING | JOB_BIT(JOB_ROLLBACK) | JOB_BIT(JOB_DISK_GROW) |
            JOB_BIT(JOB_DISK_MOVE) | JOB_BIT(JOB_DISK_REMOVE));
}

static bool changes_guest(enum job_kind kind)
{
    return changes_disks(kind) ||
           JOB_BIT(kind) & (JOB_BIT(JOB_SET) | JOB_BIT(JOB_EJECT) | JOB_BIT(JOB_EDIT) |
                            JOB_BIT(JOB_RENAME) | JOB_BIT(JOB_RELEASE));
}

const struct kept_guest *host_saved_user(const struct daemon *d, const struct vi_id *disk,
                                         const struct vi_id *but)
{
    const struct kept_guest *g;
    struct hv_description desc;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (is_in_file(g) && !(but && vi_id_equal(&g->is.uuid, but)) &&
            guest_described(&g->is, &desc) && guest_disk_by_id(desc.disks, desc.n_disks, disk))
            return g;
    return NULL;
}

/* Returns the saved guest that the job would change. It may only share a disk with the job's. */
static const struct kept_guest *harmed_by(const struct daemon *d, const struct guest_job *job)
{
    const struct kept_guest *g = keeper_find(d->keeper, &job->guest);
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest found;

    if (is_in_file(g) && changes_guest(job->kind))
        return g;
    if (!changes_disks(job->kind))
        return NULL;

    for (unsigned i = 0; i < job->n_disks; i++)
        if ((g = host_saved_user(d, &job->disks[i], NULL)))
            return g;

    bool has_all = !job->n_disks && host_find_by_id(d, &job->guest, &found);
    for (unsigned i = 0, n = has_all ? found_disks(&found, disks) : 0; i < n; i++)
        if (disks[i].kind == HV_DISK_MOVABLE && (g = host_saved_user(d, &disks[i].id, NULL)))
            return g;
    return NULL;
}

int host_saved_admit(const struct daemon *d, const struct guest_job *job, char *why, size_t cap)
{
    const struct kept_guest *g = keeper_find(d->keeper, &job->guest), *harmed = harmed_by(d, job);
    bool is_restored = g && guest_is_saved(&g->is) && (g->busy || host_guest(d, &job->guest));
    bool only_orders = job->kind == JOB_START || job->kind == JOB_STOP || job->kind == JOB_REMOVE;

    if (job->kind == JOB_FORCED_STOP)
        return 0;
    if (g && guest_is_being_saved(&g->is))
        return vi_fail(VI_EAGAIN, why, cap, "%s is being saved: try again in a moment", g->is.name);
    if (is_restored && !only_orders)
        return vi_fail(VI_EAGAIN, why, cap, "%s is starting: try again in a moment", g->is.name);
    if (harmed)
        return vi_fail(VI_ESTATE, why, cap,
                       "%s is saved: start it first, or discard its memory with `violin guest stop "
                       "%s --force`",
                       harmed->is.name, GUEST_TYPED(d, &harmed->is.uuid, harmed->is.name));
    return 0;
}

void host_saved_listed(const struct daemon *d, struct hv_guest *guests, unsigned n)
{
    for (struct hv_guest *domain = guests; domain < guests + n; domain++) {
        const struct kept_guest *g = keeper_find(d->keeper, &domain->uuid);
        if (!is_in_file(g) || (guest_is_saved(&g->is) && domain->state == HV_RUNNING))
            continue;

        /* The agent restores a guest as if it arrived, but to the daemon that is a start. */
        domain->incoming &= domain->state != HV_PAUSED;
        obstacles_add_transient(&domain->obstacles, "it is being %s",
                                guest_is_being_saved(&g->is) ? "saved" : "restored");
        hv_guest_judge(domain);
    }
}

/* ---- the files ---- */

const struct hv_saving *host_saving(const struct daemon *d)
{
    return &d->host->saved.is;
}

const struct hv_saved *host_saved_file(const struct daemon *d, const struct vi_id *guest)
{
    const struct host_saved *s = &d->host->saved;

    for (const struct hv_saved *f = s->file; f < s->file + s->n; f++)
        if (vi_id_equal(&f->uuid, guest))
            return f;
    return NULL;
}

void host_saved_changed(struct daemon *d)
{
    d->host->saved.next = 0;
}

static void on_discarded(void *arg, int err, const char *detail)
{
    (void)detail;
    if (!err)
        host_saved_changed(arg);
}

static bool is_waste(const struct daemon *d, const struct hv_saved *f)
{
    return !is_in_file(keeper_find(d->keeper, &f->uuid)) && !host_is_moving(d, &f->uuid);
}

static void on_listed(void *arg, int err, const struct hv_saved *files, unsigned n,
                      const struct hv_saving *host)
{
    struct daemon *d = arg;
    struct host_saved *s = &d->host->saved;
    struct hypervisor *h = host_hypervisor(d);

    s->is_listing = false;
    if (err)
        return;

    s->is = *host;
    s->n = n < HV_GUESTS_MAX ? n : HV_GUESTS_MAX;
    for (unsigned i = 0; i < s->n; i++) {
        s->file[i] = files[i];
        if (is_waste(d, &files[i]))
            (void)h->ops->discard_saved(h, &files[i].uuid, on_discarded, d);
    }
}

void host_saved_turn(struct daemon *d, vi_time now)
{
    struct host_saved *s = &d->host->saved;
    struct hypervisor *h = host_hypervisor(d);

    if (now < s->next || s->is_listing || !host_recovered(d) || !host_hypervisor_there(d) ||
        !h->ops->list_saved || host_polls_wait(d))
        return;

    s->next = now + LIST_EVERY;
    s->is_listing = !h->ops->list_saved(h, on_listed, d);
}
