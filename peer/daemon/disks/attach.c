/* `violin disk attach` and `violin disk detach`. README.md has their steps. */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/common/keeper/edited.h"
#include "xen/start_rules.h"

#define LETTERS   16            /* xvda to xvdp */
#define WAIT_MOST (20 * VI_SEC) /* for the guest */
#define NOT_NOW   "the hypervisor can't be asked now: try again in a moment"

#define LIST_WITHIN (3 * VI_SEC)

enum change_phase {
    CHANGE_WAITS, /* to begin */
    CHANGE_ASKED, /* the agent changes the domain */
};

/* One command. It lives in its call, so it must have left the list when that is answered. */
struct disk_change {
    LIST_ENTRY(disk_change) link;
    struct daemon *d;
    struct rpc_call *call;
    bool attaches;
    enum change_phase phase;
    vi_time until;   /* it stops waiting to begin */
    uint64_t change; /* of the guests, by an earlier command: the list must show it first */
    struct vi_id disk, guest;
    char name[DAEMON_NAME], guest_name[DAEMON_NAME], vdev[16];
    char lender[HV_NAME_MAX]; /* the stopped guest whose disk it is; "": none */
    bool standby_renewed;
    struct guest_wait wait;
    uint32_t domid; /* of the domain that was asked last */
    /* The agent hasn't found that domain. Until then, a list may still show that it has ended. */
    vi_time missed_until;
    char missed_why[JOB_WHY];
};

static void enter(struct disk_change *c, enum change_phase phase)
{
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

/* ---- the record, the domain and the standby ---- */

static void answer(void *arg, enum guest_spread how)
{
    const struct disk_change *c = arg;

    if (how == SPREAD_TAKEN && c->standby_renewed) {
        rpc_error(c->call, VI_ESTATE,
                  "another host has taken %s meanwhile, perhaps with its former disks: see `violin "
                  "disk show %s`, and repeat the command there",
                  c->guest_name, c->name);
        return;
    }

    struct vi_writer *w = rpc_begin_map(c->call);
    put_text(w, "disk", c->name);
    put_text(w, "guest", c->guest_name);
    put_text(w, "why",
             how != SPREAD_UNCONFIRMED ? ""
                                       : PHRASE_PLUG_UNCONFIRMED
                 ". If this host fails before they "
                 "do, the guest has its former disks, and a detached one may be removed with it: "
                 "see `violin env protection`");
    if (c->attaches)
        put_text(w, "vdev", c->vdev);
    put_text_if_any(w, "lender", c->lender);
    put_bool(w, "standby_renewed", c->standby_renewed);
    rpc_end(c->call);
}

static void spread(struct disk_change *c)
{
    struct daemon *d = c->d;

    if (c->attaches)
        daemon_tell(d, EVENT_OF_DISK, c->name, "disk %s is attached to %s as %s", c->name,
                    c->guest_name, c->vdev);
    else
        daemon_tell(d, EVENT_OF_DISK, c->name, "disk %s is detached from %s", c->name,
                    c->guest_name);
    host_disks_changed(d);

    c->wait = (struct guest_wait){.guest = c->guest, .done = answer, .arg = c};
    guests_await_standby(d, &c->wait);
}

/* By the last list, one of them might choose the name that a disk has just got. */
static void make_others_wait_for_list(struct daemon *d)
{
    uint64_t change = host_guests_changed(d);
    struct disk_change *other;

    LIST_FOREACH (other, &d->disk_orders->changes, link)
        other->change = change;
}

static void on_changed(void *arg, int err, const char *detail)
{
    struct disk_change *c = arg;

    VI_ASSERT(c->phase == CHANGE_ASKED);
    LIST_REMOVE(c, link);
    if (!err)
        daemon_fault(c->d, "disk.domain.changed");

    guests_domain_answered(c->d, &c->guest, err);
    make_others_wait_for_list(c->d);

    const char *why = detail && detail[0] ? detail : vi_strerror(err);
    if (err == VI_ENOTFOUND && daemon_now() <= c->until) { /* it may have rebooted or stopped */
        snprintf(c->missed_why, sizeof c->missed_why, "%s", why);
        c->missed_until = daemon_now() + LIST_WITHIN;
        enter(c, CHANGE_WAITS);
    } else if (err) {
        rpc_error(c->call, err, "%s", why);
    } else {
        spread(c);
    }
}

static void ask_domain(struct disk_change *c, uint32_t domid)
{
    struct hypervisor *h = host_hypervisor(c->d);
    int err = c->attaches ? h->ops->attach(h, domid, &c->guest, &c->disk, c->vdev, on_changed, c)
                          : h->ops->detach(h, domid, &c->guest, &c->disk, on_changed, c);
    if (!err) {
        c->domid = domid;
        enter(c, CHANGE_ASKED);
        return;
    }

    guests_domain_answered(c->d, &c->guest, VI_EREFUSED);
    rpc_error(c->call, err, NOT_NOW);
}

/* domain: NULL if only the record changes. */
static void carry_out(struct disk_change *c, const struct hv_guest *domain)
{
    const struct kept_guest *record = keeper_find(c->d->keeper, &c->guest);
    struct guest_change change = {
        domain ? GUEST_INTEND : GUEST_PLUG,
        .plug = {c->attaches ? PLUG_ATTACH : PLUG_DETACH, .disk = c->disk}};

    if (c->missed_until && domain && domain->domid == c->domid) {
        if (daemon_now() <= c->missed_until)
            enter(c, CHANGE_WAITS);
        else
            rpc_error(c->call, VI_ENOTFOUND, "%s", c->missed_why);
        return;
    }

    /* A record has one intent at a time. */
    if (record && record->is.intent.kind && daemon_now() <= c->until) {
        enter(c, CHANGE_WAITS);
        return;
    }

    memcpy(change.plug.vdev, c->vdev, sizeof change.plug.vdev);
    if (!guests_change(c->d, c->call, &c->guest, &change))
        return;

    c->standby_renewed = host_guest_protected(c->d, &c->guest) || (record && record->is.renews);
    if (domain)
        ask_domain(c, domain->domid);
    else
        spread(c);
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

static void wait_or_give_up(struct disk_change *c)
{
    if (daemon_now() > c->until)
        rpc_error(c->call, VI_EAGAIN,
                  "%s is being created, started, changed or removed: try again in a moment",
                  c->guest_name);
    else
        enter(c, CHANGE_WAITS);
}

/* ---- attach ---- */

/* A running guest may borrow the disk of one that is off, for example to repair it. Neither may be
 * a node, since those are migrated and removed by commands that don't name them. */
static void name_user(struct daemon *d, const struct vi_id *disk, const struct hv_description *to,
                      char *out, size_t cap)
{
    struct found_guest off;

    if (disks_user(d, disk, out, cap)[0] || !host_find_by_disk(d, disk, &off))
        return;
    bool may_borrow = host_guest(d, &to->uuid) && !keeper_kept(d->keeper, &to->uuid, ORIGIN_MADE);
    if (!found_is_left_to_xl(&off) && !may_borrow)
        snprintf(out, cap, "%s", off.name);
}

static bool may_attach(struct daemon *d, struct rpc_call *call, const struct disk_info *k,
                       const struct hv_description *g)
{
    const struct grant_size size = {.disk_mib = (uint32_t)(k->record.sectors >> 11)};
    char user[HV_NAME_MAX + 32], why[300], typed[HV_FULL_NAME_MAX];
    const char *name = k->record.name;
    unsigned writable = 0;
    for (unsigned i = 0; i < g->n_disks; i++)
        writable += g->disks[i].kind == HV_DISK_MOVABLE;
    name_user(d, &k->record.id, g, user, sizeof user);
    if (k->record.kind == DISK_OLD)
        rpc_error(
            call, VI_ESTATE,
            "%s is a stale copy on this host, since its guest has migrated: `violin disk show "
            "%s` says where the primary copy is",
            name, name);
    else if (k->record.kind == DISK_STANDBY)
        rpc_error(call, VI_ESTATE,
                  "%s is a standby copy on this host: `violin disk show %s` says where the primary "
                  "copy is",
                  name, name);
    else if (k->record.kind == DISK_ARRIVING)
        rpc_error(call, VI_ESTATE,
                  "%s isn't complete yet: it is migrating here (see `violin handover list`)", name);
    else if (user[0])
        rpc_error(call, VI_ESTATE, "%s has %s already: use `violin disk detach %s` first", user,
                  name, host_disk_typed(d, &k->record.id, name, typed));
    else if (writable >= HANDOVER_DISKS)
        rpc_error(call, VI_ESTATE,
                  "%s has %d writable disks already: with more it could no longer migrate", g->name,
                  HANDOVER_DISKS);
    else if (envs_check_limits(visitor_granted_env(d, &g->uuid, g->name), 0, &size, why,
                               sizeof why))
        rpc_error(call, VI_EAUTH, "%s", why);
    else if (!host_hypervisor(d)->ops->attach)
        rpc_error(call, VI_EUNSUPPORTED,
                  "this host's hypervisor can't attach disks to running guests");
    else
        return true;
    return false;
}

static bool choose_vdev(struct rpc_call *call, const struct hv_description *g, char vdev[16])
{
    bool given = vdev[0] != '\0';
    /* A device model emulates xvda to xvdd, or to xvdf with AHCI, from the guest's next start. It
     * can't be restricted then, or the guest couldn't migrate. */
    unsigned first = g->type == HV_HVM ? 6 : 0;
    if (given && !start_vdev_is_known(vdev))
        return rpc_refuse(call, VI_EINVAL,
                          "`%s` is no name for a disk in a guest: use one like `xvdb`", vdev);
    for (unsigned i = first;
         !given && i < LETTERS && (!vdev[0] || guest_disk_by_vdev(g->disks, g->n_disks, vdev)); i++)
        snprintf(vdev, 16, "xvd%c", (char)('a' + i));
    if (!guest_disk_by_vdev(g->disks, g->n_disks, vdev))
        return true;
    rpc_error(call, VI_EEXIST,
              given ? "%s has a disk %s already: use another name, or none to get the next free one"
                    : "%s has disks up to %s, and no name is free: detach one first",
              g->name, vdev);
    return false;
}

static void say_unlisted(struct daemon *d, struct rpc_call *call, const char *guest)
{
    struct found_guest g;

    if (host_guests_unknown(d))
        rpc_error(call, VI_EAGAIN, "%s", host_guests_unknown(d));
    else if (host_find_by_name(d, guest, &g) && found_is_left_to_xl(&g))
        rpc_error(call, VI_ENOTFOUND, GUEST_LEFT_TO_XL, g.name, d->me.name);
    else
        rpc_error_for(
            call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
            "there is no guest `%.64s` on this host: `violin guests` shows those that are", guest);
}

/* An edit may have taken further names for the next start. */
static void outline_of(struct daemon *d, const struct hv_guest *domain, struct hv_description *out)
{
    const struct kept_guest *g = keeper_find(d->keeper, &domain->uuid);
    struct hv_description next;

    guest_outline(domain, out);
    if (!g || !guest_edit_is_pending(&g->is) || !guest_described(&g->is, &next))
        return;

    for (unsigned i = 0; i < next.n_disks && out->n_disks < HV_DISKS_MAX; i++)
        if (!guest_disk_by_vdev(out->disks, out->n_disks, next.disks[i].vdev))
            out->disks[out->n_disks++] = next.disks[i];
}

static void attach(struct disk_change *c, const struct disk_info *k)
{
    const struct hv_guest *domain = host_guest_named(c->d, c->guest_name);
    const struct kept_guest *kept = guests_unlisted_named(c->d, c->guest_name);
    struct hv_description g;

    if (domain) {
        outline_of(c->d, domain, &g);
    } else if (!kept || !guest_described(&kept->is, &g)) {
        say_unlisted(c->d, c->call, c->guest_name);
        return;
    }

    c->guest = g.uuid;
    if (!is_admitted(c))
        return;

    if (!domain && must_wait(c, NULL)) {
        wait_or_give_up(c);
    } else if (may_attach(c->d, c->call, k, &g) && choose_vdev(c->call, &g, c->vdev)) {
        struct found_guest lender;
        bool borrows =
            host_find_by_disk(c->d, &c->disk, &lender) && !vi_id_equal(&lender.uuid, &g.uuid);

        snprintf(c->lender, sizeof c->lender, "%s", borrows ? lender.name : "");
        snprintf(c->guest_name, sizeof c->guest_name, "%s", g.name);
        carry_out(c, domain);
    }
}

/* ---- detach ---- */

static bool find_user(struct disk_change *c)
{
    static struct provision_guest_view v;
    struct found_guest g;

    if (host_find_by_disk(c->d, &c->disk, &g)) {
        c->guest = g.uuid;
        snprintf(c->guest_name, sizeof c->guest_name, "%s", g.name);
        return true;
    }

    /* The keeper doesn't have a guest yet that is still being made. */
    for (unsigned pos = 0; provision_guest_next(provision_core(c->d), &pos, &v);)
        if (guest_disk_by_id(v.description.disks, v.description.n_disks, &c->disk)) {
            c->guest = v.uuid;
            snprintf(c->guest_name, sizeof c->guest_name, "%s", v.description.name);
            return true;
        }
    return false;
}

/* No record says which of two guests that are off has only borrowed the disk, unless one is a node:
 * those lend none. NULL: there is no such doubt. */
static const char *second_user(const struct disk_change *c)
{
    struct hv_disk disks[HV_DISKS_MAX];
    struct found_guest g;

    if (keeper_kept(c->d->keeper, &c->guest, ORIGIN_MADE))
        return NULL;
    for (unsigned pos = 0; host_find_next(c->d, &pos, &g);) {
        unsigned n = g.kept && !vi_id_equal(&g.uuid, &c->guest) ? found_disks(&g, disks) : 0;
        if (guest_disk_by_id(disks, n, &c->disk))
            return g.name;
    }
    return NULL;
}

static void detach(struct disk_change *c)
{
    const struct hv_guest *listed = host_disk_guest(c->d, &c->disk);
    struct found_guest user;

    if (host_find_by_disk(c->d, &c->disk, &user) && found_is_left_to_xl(&user))
        rpc_error_for(
            c->call, VI_DISK_NOT_HERE, VI_ENOTFOUND,
            "no guest on this host has that disk: %s is off, and `xl` starts it, so take the "
            "disk out of its file",
            user.name);
    else if (!find_user(c) && handover_has_disk(c->d->handovers, &c->disk))
        rpc_error(c->call, VI_ESTATE, "%s is migrating: see `violin handover list`", c->name);
    else if (!find_user(c))
        rpc_error_for(c->call, VI_DISK_NOT_HERE, VI_ENOTFOUND,
                      "no guest on this host has that disk");
    else if (!is_admitted(c))
        return;
    else if (!listed && !must_wait(c, NULL) && second_user(c))
        rpc_error(c->call, VI_ESTATE,
                  "both %s and %s have %s: start the one that shall give it up, and detach it then",
                  c->guest_name, second_user(c), c->name);
    else if (listed && !host_hypervisor(c->d)->ops->detach)
        rpc_error(c->call, VI_EUNSUPPORTED,
                  "this host's hypervisor can't detach disks from running guests");
    else if (!must_wait(c, listed))
        carry_out(c, listed);
    else
        wait_or_give_up(c);
}

/* ---- the turn ---- */

static void begin(struct disk_change *c)
{
    const struct disk_info *k = host_disk(c->d, &c->disk);

    if (!k)
        rpc_error(c->call, VI_ENOTFOUND, "%s was removed meanwhile", c->name);
    else if (c->attaches && disks_is_being_removed(c->d, &c->disk))
        rpc_error(c->call, VI_EAGAIN, "%s is being removed", c->name);
    else if (!host_guests_show(c->d, c->change) && daemon_now() <= c->until)
        enter(c, CHANGE_WAITS);
    else if (c->attaches)
        attach(c, k);
    else
        detach(c);
}

/* A change that goes on waiting enters the list at its head. */
void disks_attach_turn(struct daemon *d)
{
    struct disk_change *next;

    for (struct disk_change *c = LIST_FIRST(&d->disk_orders->changes); c; c = next) {
        next = LIST_NEXT(c, link);
        if (c->phase == CHANGE_ASKED)
            continue;

        LIST_REMOVE(c, link);
        begin(c);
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
    strcpy(c->name, k->record.name);
    c->until = daemon_now() + WAIT_MOST;
    if (host_guests(c->d)->known && !host_guests_are_current(c->d))
        c->change = host_guests_changed(c->d);
    enter(c, CHANGE_WAITS);
}

void disks_do_disk_attach(struct daemon *d, struct rpc_call *call)
{
    struct disk_change c = {.d = d, .call = call, .attaches = true};

    if (rpc_copy_text(call, "disk", c.name, sizeof c.name) &&
        rpc_copy_text(call, "guest", c.guest_name, sizeof c.guest_name) &&
        rpc_copy_text(call, "vdev", c.vdev, sizeof c.vdev))
        enqueue(c);
}

void disks_do_disk_detach(struct daemon *d, struct rpc_call *call)
{
    struct disk_change c = {.d = d, .call = call};

    if (rpc_copy_text(call, "disk", c.name, sizeof c.name))
        enqueue(c);
}
