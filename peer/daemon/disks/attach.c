/* `violin disk attach` and `violin disk detach`. A guest's disks are named by its domain, by its
 * record and by its standby's recipe. README.md says in which order these change, and why. */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/visitors.h"

#define LETTERS   16            /* xvda to xvdp */
#define WAIT_MOST (20 * VI_SEC) /* for the guest, and again for its witnesses */
#define NOT_NOW   "the hypervisor can't be asked now: try again in a moment"

enum change_phase {
    CHANGE_WAITS,   /* to begin */
    CHANGE_ASKED,   /* the agent changes the domain */
    CHANGE_SPREADS, /* this host has it, and the witnesses may not */
};

/* One command. It lives in its call, so it must have left the list when that is answered. */
struct disk_change {
    LIST_ENTRY(disk_change) link;
    struct daemon *d;
    const struct disks_hooks *hooks;
    struct rpc_call *call;
    bool attaches;
    enum change_phase phase;
    vi_time until; /* it stops waiting in this phase */
    struct vi_id disk, guest;
    char name[DISK_NAME], guest_name[DAEMON_NAME], vdev[16];
    uint64_t owned; /* for provision_own_again() */
    bool unrecorded, standby_renewed;
};

static void enter(struct disk_change *c, enum change_phase phase)
{
    if (phase != c->phase)
        c->until = daemon_now() + WAIT_MOST;
    c->phase = phase;
    LIST_INSERT_HEAD(&c->d->disk_orders->changes, c, link);
}

static enum job_kind kind_of(const struct disk_change *c)
{
    return c->attaches ? JOB_DISK_ATTACH : JOB_DISK_DETACH;
}

void disks_report_changes(const struct daemon *d, const struct guest_job *about,
                          struct job_search *s)
{
    const struct disk_change *c;

    (void)about;
    LIST_FOREACH (c, &d->disk_orders->changes, link)
        if (c->phase == CHANGE_ASKED)
            host_job_report(s, &(struct host_job){.is = {kind_of(c), c->guest, 1, {c->disk}}});
}

/* False: the change waits, or its call has its error. */
static bool is_admitted(struct disk_change *c)
{
    const struct job_request r = {.job = {kind_of(c), c->guest, 1, {c->disk}}};
    char why[JOB_WHY];
    int err = host_job_admit(c->d, r, why, sizeof why);

    if (err == VI_EAGAIN && daemon_now() <= c->until)
        enter(c, CHANGE_WAITS);
    else if (err)
        rpc_error(c->call, err, "%s", why);
    return !err;
}

/* ---- after the domain has changed ---- */

static void answer(const struct disk_change *c, bool witnessed)
{
    const char *why = "";

    if (!witnessed)
        why =
            "the guest's witnesses haven't confirmed that. If this host fails before they do, the "
            "guest has its former disks, and a detached one may be removed with it: see `violin "
            "env protection`";
    else if (c->unrecorded)
        why = "the guest's record can't be changed: when violin starts the guest again, it has the "
              "disks from before";

    struct vi_writer *w = rpc_begin_map(c->call);
    put_text(w, "disk", c->name);
    put_text(w, "guest", c->guest_name);
    put_text(w, "why", why);
    if (c->attaches)
        put_text(w, "vdev", c->vdev);
    put_bool(w, "standby_renewed", c->standby_renewed);
    rpc_end(c->call);
}

static void await_witnesses(struct disk_change *c)
{
    bool witnessed = !c->hooks->is_outdated(c->d, &c->guest);

    if (c->standby_renewed && !host_owns(c->d, &c->guest))
        rpc_error(c->call, VI_ESTATE,
                  "another host has taken %s meanwhile, perhaps with its former disks: see `violin "
                  "disk show %s`, and repeat the command there",
                  c->guest_name, c->name);
    else if (witnessed || daemon_now() > c->until)
        answer(c, witnessed);
    else
        enter(c, CHANGE_SPREADS);
}

static void record(struct disk_change *c)
{
    struct daemon *d = c->d;
    int err = c->attaches ? provision_attached(provision_core(d), &c->guest, &c->disk, c->vdev)
                          : provision_detached(provision_core(d), &c->guest, &c->disk);

    c->unrecorded = err && err != VI_ENOTFOUND;
    if (c->attaches)
        daemon_tell(d, EVENT_OF_DISK, c->name, "disk %s is attached to %s as %s", c->name,
                    c->guest_name, c->vdev);
    else
        daemon_tell(d, EVENT_OF_DISK, c->name, "disk %s is detached from %s", c->name,
                    c->guest_name);
    host_disks_changed(d);
    (void)host_guests_changed(d); /* reconcile.c must not undo this by an older list */

    c->standby_renewed = c->hooks->renew(d, &c->guest);
    if (c->standby_renewed)
        enter(c, CHANGE_SPREADS);
    else
        answer(c, true);
}

static void on_changed(void *arg, int err, const char *detail)
{
    struct disk_change *c = arg;
    bool may_have_happened = err == VI_ECANCELED || err == VI_EIO || err == VI_ETIMEDOUT;

    VI_ASSERT(c->phase == CHANGE_ASKED);
    LIST_REMOVE(c, link);
    if (!err) {
        daemon_fault(c->d, "disk.domain.changed");
        record(c);
        return;
    }
    if (!may_have_happened)
        provision_own_again(provision_core(c->d), &c->guest, &c->disk, c->owned);
    rpc_error(c->call, err, "%s", detail && detail[0] ? detail : vi_strerror(err));
}

/* ---- attach ---- */

static bool may_attach(struct daemon *d, struct rpc_call *call, const struct disk_info *k,
                       const struct hv_guest *g)
{
    const struct grant_size size = {.disk_mib = (uint32_t)(k->record.sectors >> 11)};
    char user[HV_NAME_MAX + 32], why[300];
    const char *name = k->record.name;
    unsigned writable = 0;
    for (unsigned i = 0; i < g->n_disks; i++)
        writable += g->disks[i].kind == HV_DISK_MOVABLE;
    disks_user(d, &k->record.id, user, sizeof user);
    if (k->record.kind == DISK_OLD)
        rpc_error(call, VI_ESTATE,
                  "%s is an old copy on this host, since its guest has migrated: `violin disk show "
                  "%s` says where the true copy is",
                  name, name);
    else if (k->record.kind == DISK_STANDBY)
        rpc_error(
            call, VI_ESTATE,
            "%s is a standby copy on this host: `violin disk show %s` says where the true copy is",
            name, name);
    else if (k->record.kind == DISK_ARRIVING)
        rpc_error(call, VI_ESTATE,
                  "%s isn't complete yet: it is migrating here (see `violin handover list`)", name);
    else if (user[0])
        rpc_error(call, VI_ESTATE, "%s has %s already: use `violin disk detach %s` first", user,
                  name, name);
    else if (writable >= HANDOVER_DISKS)
        rpc_error(call, VI_ESTATE,
                  "%s has %d writable disks already: with more it could no longer migrate", g->name,
                  HANDOVER_DISKS);
    else if (envs_check_limits(visitor_or_own_env(d, &g->uuid), 0, &size, why, sizeof why))
        rpc_error(call, VI_EAUTH, "%s", why);
    else if (!host_hypervisor(d)->ops->attach)
        rpc_error(call, VI_EUNSUPPORTED,
                  "this host's hypervisor can't attach disks to running guests");
    else
        return true;
    return false;
}

static bool choose_vdev(struct rpc_call *call, const struct hv_guest *g, char vdev[16])
{
    bool given = vdev[0] != '\0';
    /* A device model emulates xvda to xvdd, or to xvdf with AHCI, from the guest's next start. It
     * can't be restricted then, or the guest couldn't migrate. */
    unsigned first = g->type == HV_HVM ? 6 : 0;
    if (given && !hv_vdev_ok(vdev))
        return rpc_refuse(call, VI_EINVAL,
                          "`%s` is no name for a disk in a guest: use one like `xvdb`", vdev);
    for (unsigned i = first;
         !given && i < LETTERS && (!vdev[0] || disks_have_vdev(g->disks, g->n_disks, vdev)); i++)
        snprintf(vdev, 16, "xvd%c", (char)('a' + i));
    if (!disks_have_vdev(g->disks, g->n_disks, vdev))
        return true;
    rpc_error(call, VI_EEXIST,
              given ? "%s has a disk %s already: use another name, or none to get the next free one"
                    : "%s has disks up to %s, and no name is free: detach one first",
              g->name, vdev);
    return false;
}

static void say_unlisted(struct daemon *d, struct rpc_call *call, const char *guest)
{
    const struct kept_guest *kept = guests_unlisted_named(d, guest);

    if (host_guests_unknown(d))
        rpc_error(call, VI_EAGAIN, "%s", host_guests_unknown(d));
    else if (!kept)
        rpc_error(call, VI_ENOTFOUND,
                  "there is no guest `%.64s` on this host: `violin guests` shows those that are",
                  guest);
    else if (guest_status(d->keeper, &kept->is.uuid).state == STATUS_STARTING)
        rpc_error(call, VI_EAGAIN, "%s is still starting: try again when it runs", kept->is.name);
    else
        rpc_error(call, VI_ENOTFOUND, "%s is off: use `violin guest start %s` first", kept->is.name,
                  kept->is.name);
}

static void attach(struct disk_change *c, const struct disk_info *k)
{
    struct hypervisor *h = host_hypervisor(c->d);
    const struct hv_guest *g = host_guest_named(c->d, c->guest_name);

    if (!g) {
        say_unlisted(c->d, c->call, c->guest_name);
        return;
    }

    c->guest = g->uuid;
    if (!is_admitted(c) || !may_attach(c->d, c->call, k, g) || !choose_vdev(c->call, g, c->vdev))
        return;

    snprintf(c->guest_name, sizeof c->guest_name, "%s", g->name);
    int err = h->ops->attach(h, g->domid, &g->uuid, &c->disk, c->vdev, on_changed, c);
    if (err)
        rpc_error(c->call, err, NOT_NOW);
    else
        enter(c, CHANGE_ASKED);
}

/* ---- detach ---- */

static bool includes(const struct hv_disk *disks, unsigned n, const struct vi_id *disk)
{
    for (unsigned i = 0; i < n; i++)
        if (disks[i].kind == HV_DISK_MOVABLE && vi_id_equal(&disks[i].id, disk))
            return true;
    return false;
}

/* Finds the guest that has the disk in its domain, or that Violin made and would start with it. */
static bool find_user(struct disk_change *c, const struct hv_guest *listed)
{
    static struct provision_guest_view v;

    if (listed) {
        c->guest = listed->uuid;
        snprintf(c->guest_name, sizeof c->guest_name, "%s", listed->name);
        return true;
    }
    for (unsigned pos = 0; provision_guest_next(provision_core(c->d), &pos, &v);)
        if (includes(v.description.disks, v.description.n_disks, &c->disk)) {
            c->guest = v.uuid;
            snprintf(c->guest_name, sizeof c->guest_name, "%s", v.description.name);
            return true;
        }
    return false;
}

/* Is something under way that has read the guest's disks already, and may use or delete them? */
static bool must_wait(const struct disk_change *c, const struct hv_guest *listed)
{
    struct guest_status s = guest_status(c->d->keeper, &c->guest);
    bool list_is_behind = !s.view.known && !s.view.unreachable;
    bool keeper_works = s.kept && (s.kept->busy || s.kept->wiped);

    if (provision_making(provision_core(c->d), &c->guest))
        return true;
    return !listed && (list_is_behind || keeper_works || s.view.reboots || s.view.failover);
}

static void take_away(struct disk_change *c, const struct hv_guest *listed)
{
    struct hypervisor *h = host_hypervisor(c->d);
    int err = provision_disown(provision_core(c->d), &c->guest, &c->disk, &c->owned);

    if (err) {
        rpc_error(c->call, err,
                  "%s keeps %s, because its record can't be written: see `violin status`",
                  c->guest_name, c->name);
    } else if (!listed) {
        record(c);
    } else if ((err = h->ops->detach(h, listed->domid, &c->guest, &c->disk, on_changed, c))) {
        provision_own_again(provision_core(c->d), &c->guest, &c->disk, c->owned);
        rpc_error(c->call, err, NOT_NOW);
    } else {
        enter(c, CHANGE_ASKED);
    }
}

static void detach(struct disk_change *c)
{
    const struct hv_guest *listed = host_disk_guest(c->d, &c->disk);

    if (!find_user(c, listed))
        rpc_error(c->call, VI_ENOTFOUND, "no guest on this host has that disk");
    else if (!is_admitted(c))
        return;
    else if (listed && !host_hypervisor(c->d)->ops->detach)
        rpc_error(c->call, VI_EUNSUPPORTED,
                  "this host's hypervisor can't detach disks from running guests");
    else if (!must_wait(c, listed))
        take_away(c, listed);
    else if (daemon_now() > c->until)
        rpc_error(c->call, VI_EAGAIN,
                  "%s is being created, started, changed or removed: try again in a moment",
                  c->guest_name);
    else
        enter(c, CHANGE_WAITS);
}

/* ---- the turn ---- */

static void begin(struct disk_change *c)
{
    const struct disk_info *k = host_disk(c->d, &c->disk);

    if (!k)
        rpc_error(c->call, VI_ENOTFOUND, "%s was removed meanwhile", c->name);
    else if (c->attaches)
        attach(c, k);
    else
        detach(c);
}

/* Each step either answers the call, or enters a phase and with that the list's head. */
void disks_attach_turn(struct daemon *d, const struct disks_hooks *hooks)
{
    struct disk_change *next;

    disks_reconcile(d);
    for (struct disk_change *c = LIST_FIRST(&d->disk_orders->changes); c; c = next) {
        next = LIST_NEXT(c, link);
        if (c->phase == CHANGE_ASKED)
            continue;

        LIST_REMOVE(c, link);
        c->hooks = hooks;
        (c->phase == CHANGE_WAITS ? begin : await_witnesses)(c);
    }
}

void disks_attach_close(struct daemon *d)
{
    struct disk_change *next;

    for (struct disk_change *c = d->disk_orders ? LIST_FIRST(&d->disk_orders->changes) : NULL; c;
         c = next) {
        next = LIST_NEXT(c, link);
        if (c->phase == CHANGE_ASKED)
            continue; /* the agent's link ends it */

        LIST_REMOVE(c, link);
        rpc_error(c->call, VI_ECANCELED, "the peer is ending");
    }
}

/* ---- the methods ---- */

static void enqueue(struct disk_change asked)
{
    const struct disk_info *k = disks_named(asked.d, asked.call, asked.name);
    struct disk_change *c = k ? rpc_state(asked.call, sizeof *c) : NULL;
    if (!c)
        return;

    *c = asked;
    c->disk = k->record.id;
    memcpy(c->name, k->record.name, sizeof c->name);
    c->until = daemon_now() + WAIT_MOST;
    enter(c, CHANGE_WAITS);
}

void disks_do_disk_attach(struct daemon *d, struct rpc_call *call)
{
    struct disk_change c = {.d = d, .call = call, .attaches = true};

    if (rpc_param_text(call, "disk", true, c.name, sizeof c.name) &&
        rpc_param_text(call, "guest", true, c.guest_name, sizeof c.guest_name) &&
        rpc_param_text(call, "vdev", false, c.vdev, sizeof c.vdev))
        enqueue(c);
}

void disks_do_disk_detach(struct daemon *d, struct rpc_call *call)
{
    struct disk_change c = {.d = d, .call = call};

    if (rpc_param_text(call, "disk", true, c.name, sizeof c.name))
        enqueue(c);
}
