/* Takes each pass through its disk, one piece at a time, and begins the periodic ones.
 *
 * A pass waits while other work has the disk, and for a while if the standby copy isn't whole. It
 * fails when the primary copy leaves this host, because the two sides then change their meaning. */
#include "peer/daemon/disks/verify/internal.h"

#include <stdio.h>
#include <sys/param.h>

#include "peer/base/err.h"

#define PERIODIC_PIECE  ((4 << 20) / DISK_SECTOR)
#define ASK_AGAIN       (500 * VI_MSEC)
#define STANDBY_WAIT    VI_MIN
#define RETRY_AFTER     (10 * VI_MIN)
#define POSITION_STORED (10 * VI_MIN)

static bool is_periodic(const struct verify_pass *p)
{
    return p == &p->d->verifying->periodic;
}

struct verify_pass verify_pass_over(struct daemon *d, const struct disk_info *k)
{
    struct verify_pass p = {.d = d,
                            .disk = k->record.id,
                            .guest = job_for_disk(d, JOB_DISK_VERIFY, &k->record.id).job.guest,
                            .generation = k->record.generation,
                            .end = k->record.sectors,
                            .covers_all = true,
                            .runs = true};

    snprintf(p.name, sizeof p.name, "%s", k->record.name);
    return p;
}

/* NULL: the copy that the pass began with is no protected primary copy any more. */
static struct verified_disk *disk_of(const struct verify_pass *p)
{
    struct verified_disk *v = verify_find(p->d, &p->disk);

    return v && v->ledger.generation == p->generation ? v : NULL;
}

/* ---- the end */

static void record_findings(const struct verify_pass *p)
{
    char text[WARNING_TEXT] = "";

    if (p->repairs.n) {
        verify_ranges_text(&p->repairs, text, sizeof text);
        daemon_record(p->d, EVENT_OF_DISK, p->name, "%s of disk %s was repaired in %s",
                      p->wrong == VERIFY_PRIMARY   ? "the primary copy"
                      : p->wrong == VERIFY_STANDBY ? "the standby copy"
                                                   : "an unreadable copy",
                      p->name, text);
    }
    if (p->differences.n) {
        verify_describe(p->name, &p->differences, text);
        daemon_record(p->d, EVENT_OF_DISK, p->name, "%s", text);
    }
}

static void end(struct verify_pass *p, vi_time now)
{
    struct verified_disk *v = disk_of(p);

    p->runs = false;
    p->again = now;
    record_findings(p);

    if (v)
        v->store_at = now;
    p->d->verifying->next_warning = 0;
    verify_review(p->d, now);
}

static void fail(struct verify_pass *p, vi_time now, const char *why)
{
    struct verified_disk *v = disk_of(p);

    snprintf(p->why, sizeof p->why, "disk %s was not verified: %.160s", p->name, why);
    if (v && is_periodic(p) && !p->cancelled) {
        v->retry_at = now + MIN(RETRY_AFTER, p->d->cfg.verify_interval * VI_SEC);
        daemon_tell(p->d, EVENT_OF_DISK, p->name, "%s", p->why);
    }
    end(p, now);
}

static void complete(struct verify_pass *p, struct verified_disk *v, vi_time now)
{
    if (p->covers_all) {
        v->ledger.passed_at = vi_clock_wall();
        v->ledger.position = 0;
    }
    if (p->differences.n)
        verify_describe(p->name, &p->differences, p->why);
    end(p, now);
}

/* ---- pieces */

static void count(struct verify_pass *p, const struct verify_finding *f)
{
    verify_ranges_add(f->repaired ? &p->repairs : &p->differences, *f);
    if (f->repaired)
        p->repaired += f->range.sectors;
    else
        p->differing += f->range.sectors;
}

static void advance(struct verify_pass *p, struct verified_disk *v, const struct verify_result *r,
                    vi_time now)
{
    verify_ledger_note(&v->ledger, p->next, r);
    for (unsigned i = 0; i < r->n; i++)
        count(p, &r->found[i]);

    p->next += r->sectors;
    p->give_up_at = 0;
    p->again = now + verify_rest(r, is_periodic(p) ? (unsigned)p->d->cfg.verify_rate : 0);
    if (is_periodic(p))
        v->ledger.position = p->next;
    if (r->n || !v->store_at)
        v->store_at = r->n ? now : now + POSITION_STORED;
    if (p->next >= p->end)
        complete(p, v, now);
}

static void on_piece(void *pass, int err, const char *detail, const struct verify_result *r)
{
    struct verify_pass *p = pass;
    struct verified_disk *v = disk_of(p);
    const vi_time now = daemon_now();

    p->asking = false;
    p->again = now + ASK_AGAIN;
    if (p->d->stopping || !v || err == VI_EAGAIN || err == VI_EFULL)
        return;
    if (!vi_id_equal(&p->standby, &v->ledger.standby)) /* either copy may have been compared */
        return;

    if (err == VI_ESTATE && !p->give_up_at)
        p->give_up_at = now + STANDBY_WAIT;
    if (!err)
        advance(p, v, r, now);
    else if (err != VI_ESTATE || now >= p->give_up_at)
        fail(p, now, detail[0] ? detail : vi_strerror(err));
}

/* A migration needs the link, and must not find its guest's requests stopped. */
static bool must_wait(const struct verify_pass *p)
{
    struct job_request r = job_for_disk(p->d, JOB_DISK_VERIFY, &p->disk);

    r.ignores = JOB_BIT(JOB_DISK_VERIFY);
    return host_job_obstacle(p->d, r).verdict != JOB_RUNS_BESIDE;
}

static void ask(struct verify_pass *p)
{
    struct disks *agent = host_disks(p->d)->ops;
    const uint64_t most = is_periodic(p) ? PERIODIC_PIECE : VERIFY_PIECE_MOST;
    const struct verify_order order = {{p->next, MIN(most, p->end - p->next)}, p->wrong};

    verify_follow_standby(p->d, disk_of(p));
    p->standby = disk_of(p)->ledger.standby;
    p->asking = !agent->ops->verify(agent, &p->disk, &order, on_piece, p);
}

static vi_time deadline_of(const struct verify_pass *p)
{
    return p->runs && !p->asking ? p->again : VI_NEVER;
}

static void step(struct verify_pass *p, vi_time now)
{
    if (now < deadline_of(p))
        return;

    p->again = now + ASK_AGAIN;
    if (p->cancelled)
        fail(p, now, "an operator has cancelled it");
    else if (!disk_of(p))
        fail(p, now, "it has left this host, or is no longer protected");
    else if (!must_wait(p))
        ask(p);
}

/* ---- the periodic pass */

static bool may_run_periodically(const struct daemon *d, const struct vi_id *disk)
{
    const struct guest_job about = {.n_disks = 1, .disks = {*disk}};

    return d->cfg.verify_interval && !host_has_job_on(d, &about, JOB_BIT(JOB_DISK_VERIFY));
}

static const struct verified_disk *most_overdue(const struct daemon *d, vi_time now)
{
    const struct verified_disk *v, *found = NULL;
    const vi_time wall = vi_clock_wall();
    vi_time earliest = wall;

    LIST_FOREACH (v, &d->verifying->disks, link) {
        if (now < v->retry_at || host_disk(d, &v->id)->hold != DISK_HELD ||
            !may_run_periodically(d, &v->id))
            continue;

        vi_time due = verify_ledger_due(&v->ledger, d->cfg.verify_interval * VI_SEC, wall);
        if (due <= earliest) {
            earliest = due;
            found = v;
        }
    }
    return found;
}

static void begin_periodic(struct daemon *d, vi_time now)
{
    struct verify_pass *p = &d->verifying->periodic;
    const struct verified_disk *v = p->runs ? NULL : most_overdue(d, now);

    if (!v)
        return;
    *p = verify_pass_over(d, host_disk(d, &v->id));
    p->next = v->ledger.position < p->end ? v->ledger.position : 0;
}

/* ---- verify.h */

void verify_turn(struct daemon *d, vi_time now)
{
    struct verifying *all = d->verifying;

    if (now >= all->next_review && host_disks(d)->known && host_recovered(d)) {
        all->next_review = now + VI_SEC;
        verify_review(d, now);
        begin_periodic(d, now);
    }

    if (all->periodic.runs && !may_run_periodically(d, &all->periodic.disk))
        all->periodic.cancelled = true;
    step(&all->periodic, now);
    for (unsigned i = 0; i < VERIFY_PASSES; i++)
        step(&all->ordered[i], now);
}

vi_time verify_deadline(const struct daemon *d)
{
    vi_time earliest = deadline_of(&d->verifying->periodic);

    for (unsigned i = 0; i < VERIFY_PASSES; i++)
        earliest = MIN(earliest, deadline_of(&d->verifying->ordered[i]));
    return d->stopping ? VI_NEVER : earliest;
}

void verify_report_jobs(const struct daemon *d, const struct guest_job *about, struct job_search *s)
{
    const struct verify_pass *all = d->verifying->ordered;

    (void)about;
    for (const struct verify_pass *p = all; p < all + VERIFY_PASSES; p++)
        if (p->runs)
            host_job_report(s, &(struct host_job){.is = {JOB_DISK_VERIFY, p->guest, 1, {p->disk}}});
}
