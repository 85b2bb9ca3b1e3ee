/* One copy of a guest yields to the other.
 *
 *   it is stopped, and loses its protection
 *   each disk is copied to NAME-diverged, which is the operator's
 *   each disk becomes a stale copy, on which the guest's return builds
 *   the guest becomes the other host's
 *
 * A disk that can't be copied is set aside under another id instead, so nothing overwrites it. Each
 * step follows from what this host has, and the record goes last. So after a restart, the other
 * host's next question goes on with it. */
#include "peer/daemon/recovery/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/guests/guests.h"
#include "peer/daemon/protect/release.h"

#define AGAIN         (500 * VI_MSEC)
#define AGAIN_LATE    (2 * VI_SEC)
#define SHUTDOWN_MOST (30 * VI_SEC)
#define WARN_AFTER    VI_MIN
#define COPY_TRIES    3
#define NAME_KEPT     30 /* characters of a disk's name before the suffix */

struct yielding {
    LIST_ENTRY(yielding) link;
    struct daemon *d;
    struct vi_id env, guest, to;
    uint64_t epoch; /* the recovery's */
    char name[HV_NAME_MAX], domain[CLAIM_DOMAIN];
    bool is_original, is_asked_to_stop;
    unsigned n_disks;
    struct hv_disk disks[HV_DISKS_MAX];

    vi_time since, again;
    unsigned awaits;
    unsigned copies; /* attempts with the present disk */
    char problem[WARNING_TEXT];
};

void recovery_yield(struct daemon *d, const struct claim *c, const struct vi_id *guest,
                    const struct vi_id *to)
{
    struct found_guest g;
    struct yielding *y;
    struct cert cert;

    LIST_FOREACH (y, &d->recovery->yields, link)
        if (vi_id_equal(&y->guest, guest))
            return;
    if (!host_find_by_id(d, guest, &g) || !(y = malloc(sizeof *y)))
        return;

    *y = (struct yielding){.d = d,
                           .env = c->is.env,
                           .guest = *guest,
                           .to = *to,
                           .epoch = c->is.epoch,
                           .is_original = !recovery_is_recovered(d, c, &g),
                           .since = daemon_now()};
    snprintf(y->name, sizeof y->name, "%s", g.name);
    snprintf(y->domain, sizeof y->domain, "%s",
             net_foreign(d, to, &cert) ? cert.domain : d->me.cert.domain);
    y->n_disks = found_disks(&g, y->disks);
    LIST_INSERT_HEAD(&d->recovery->yields, y, link);
}

static void hinder(struct yielding *y, const char *why)
{
    y->again = daemon_now() + AGAIN_LATE;
    y->problem[0] = '\0';
    vi_text_add(y->problem, sizeof y->problem, "%s can't yield to its other copy yet: %s", y->name,
                why);
}

/* ---- stopping ---- */

static void on_stopped(void *arg, int err, const void *bytes, size_t len)
{
    struct yielding *y = arg;
    char why[WARNING_TEXT];

    y->awaits--;
    y->is_asked_to_stop = !err;
    if (!err)
        return;
    snprintf(why, sizeof why, "%.*s", (int)len, (const char *)bytes);
    hinder(y, why);
}

static void stop(struct yielding *y, bool force)
{
    const struct rpc_entry *e = rpc_find(y->d->recovery->methods, "guest.stop");

    const struct packed_params p = PACKED(P_UUID("guest", &y->guest), P_NUMBER("force", force));
    y->awaits++;
    rpc_run(e, y->d, p.bytes, p.len, on_stopped, y);
}

static bool make_idle(struct yielding *y, vi_time now)
{
    const struct guest_status s = guest_status(y->d->keeper, &y->guest);
    bool is_late = now - y->since > SHUTDOWN_MOST;
    bool is_saved = s.reason == REASON_SAVED; /* the choice gives up its memory, too */
    char why[JOB_WHY];

    if (!s.view.known)
        return false;
    if (s.view.here || (s.kept && !guest_stays_off(&s)) || is_saved) {
        if (!y->is_asked_to_stop || is_late || is_saved)
            stop(y, is_late || is_saved);
        return false;
    }

    /* Like a restore it needs the guest for itself, and deletes no disk: a lock isn't in its way.
     */
    if (host_job_admit(y->d, job_for_guest(JOB_RESTORE, &y->guest), why, sizeof why))
        hinder(y, why);
    else if (!protect_let_go(y->d, &y->guest))
        hinder(y, "its witnesses don't answer: see `violin env protection`");
    else
        return true;
    return false;
}

/* ---- disks ---- */

static void on_listed(void *arg, int err)
{
    struct yielding *y = arg;

    (void)err;
    y->awaits--;
}

static void on_agent(void *arg, int err, const char *detail)
{
    struct yielding *y = arg;

    if (err)
        hinder(y, detail[0] ? detail : vi_strerror(err));
    if (y->d->stopping || host_disks_ask(y->d, on_listed, y))
        y->awaits--;
}

/* err: of a request whose callback is on_agent(). */
static void await(struct yielding *y, int err)
{
    if (err)
        hinder(y, "the root process can't be reached");
    else
        y->awaits++;
}

static struct vi_id diverged_id(const struct yielding *y, const struct vi_id *disk)
{
    struct vi_id of_host, id;

    vi_id_hash(&of_host, "violin disk of a host", disk->b, VI_ID_SIZE, y->d->me.id.b, VI_ID_SIZE);
    vi_id_hash(&id, "violin diverged disk", of_host.b, VI_ID_SIZE, &y->epoch, sizeof y->epoch);
    return id;
}

static struct disk_of_set plan_copy(const struct yielding *y, const struct disk_info *k)
{
    struct disk_of_set copy = {.id = diverged_id(y, &k->record.id), .sectors = k->record.sectors};

    snprintf(copy.name, sizeof copy.name, "%.*s-diverged", NAME_KEPT, k->record.name);
    if (host_disk_holding(y->d, copy.name))
        vi_text_add(copy.name, sizeof copy.name, "-%02x%02x", copy.id.b[0], copy.id.b[1]);

    /* It gets the disk's properties, such as encryption, but not its home's name. */
    memcpy(copy.wish, k->wish, (size_t)(disk_demand_read(k->wish, NULL) - k->wish));
    return copy;
}

/* A backup is restored as it is made. A clone in the pool needs only that of no disks. */
static void copy_disk(struct yielding *y, const struct disk_info *k)
{
    bool clones = k->volume[0] && y->copies == 1;
    struct disk_set from = {.n = !clones, .disk = {{k->record.id, .sectors = k->record.sectors}}};
    struct disk_set to = {.n = 1, .disk = {plan_copy(y, k)}};
    struct disks *agent = host_disks(y->d)->ops;
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)) {
        hinder(y, "this host has too many open files");
        return;
    }
    if (clones)
        to.disk[0].origin = k->record.id;
    await(y, agent->ops->backup(agent, &from, ends[0], NULL, on_agent, y));
    await(y, agent->ops->restore(agent, &to, ends[1], on_agent, y));
}

/* False: it needs further steps. */
static bool keep_disk(struct yielding *y, const struct vi_id *id)
{
    const struct vi_id copy = diverged_id(y, id), by = apart_yield_id(id, y->domain);
    const struct disk_info *k = host_disk(y->d, id);
    struct disks *agent = host_disks(y->d)->ops;
    bool is_copied = host_disk(y->d, &copy) != NULL;

    if (!k || (k->record.kind != DISK_TRUE && is_copied))
        return true;

    if (k->record.kind != DISK_TRUE) {
        await(y, agent->ops->set_worth(agent, id, DISK_IS_ORPHAN, on_agent, y));
    } else if (k->busy || k->hold != DISK_FREE) {
        hinder(y, "a disk of it is still in use: see `violin disk list`");
        host_disks_changed(y->d);
    } else if (is_copied) {
        y->copies = 0;
        await(y, agent->ops->retire(agent, &by, id, k->record.generation, on_agent, y));
    } else if (y->copies++ < COPY_TRIES) {
        copy_disk(y, k);
    } else {
        y->copies = 0;
        await(y, agent->ops->standby_step(agent, &by, id, DISK_STEP_RETIRE, on_agent, y));
    }
    return false;
}

static bool keep_disks(struct yielding *y)
{
    for (const struct hv_disk *k = y->disks; k < y->disks + y->n_disks; k++)
        if (k->kind == HV_DISK_MOVABLE && !(host_disks(y->d)->known && keep_disk(y, &k->id)))
            return false;
    return true;
}

/* ---- the end ---- */

static void give_away(const struct yielding *y)
{
    struct daemon *d = y->d;
    const struct env *e = envs_by_id(d, &y->env);

    host_owner_set(d, &y->guest, &y->to, y->is_original ? y->epoch : 1);
    guests_given(d, &y->guest);
    provision_guests_changed(d);
    daemon_record(d, EVENT_OF_RECOVERY, e ? e->def.name : y->name,
                  "the %s %s has yielded to the one on %s, and its disks stay on %s: see `violin "
                  "disk list`",
                  y->is_original ? "original" : "recovered", y->name, net_member_name(d, &y->to),
                  d->me.name);
}

/* True: it is over. A guest that has migrated meanwhile yields on its next host. */
static bool step(struct yielding *y, vi_time now)
{
    y->again = now + AGAIN;
    y->problem[0] = '\0';
    if (!host_owns(y->d, &y->guest))
        return true;
    if (!make_idle(y, now) || !keep_disks(y))
        return false;

    give_away(y);
    return true;
}

/* The agent copies only a few disks at once, and one that it refuses would be set aside. */
static bool must_wait(const struct yielding *y)
{
    const struct yielding *other;

    LIST_FOREACH (other, &y->d->recovery->yields, link)
        if (other->copies && other->awaits)
            return !host_guest(y->d, &y->guest);
    return false;
}

void recovery_yields_turn(struct daemon *d, vi_time now)
{
    for (struct yielding *y = LIST_FIRST(&d->recovery->yields), *next; y; y = next) {
        next = LIST_NEXT(y, link);
        if (y->copies) /* a copy takes longer than its protection stays away by itself */
            (void)protect_let_go(d, &y->guest);
        if (y->awaits || now < y->again || must_wait(y) || !step(y, now))
            continue;
        LIST_REMOVE(y, link);
        free(y);
    }
}

const char *recovery_yield_problem(const struct daemon *d)
{
    const struct yielding *y;

    LIST_FOREACH (y, &d->recovery->yields, link)
        if (y->problem[0] && daemon_now() - y->since > WARN_AFTER)
            return y->problem;
    return NULL;
}

void recovery_yields_free(struct daemon *d)
{
    for (struct yielding *y = LIST_FIRST(&d->recovery->yields), *next; y; y = next) {
        next = LIST_NEXT(y, link);
        free(y);
    }
}
