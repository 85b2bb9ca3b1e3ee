/* Operations that start, stop, reboot and remove a guest. */
#include "peer/common/operation/internal.h"

#include <stdio.h>

#include "peer/base/phrases.h"

#define START_MAX    (3 * VI_MIN)
#define SAVE_MAX     (60 * VI_MIN)
#define LOCATE_EVERY (500 * VI_MSEC)
#define GONE_MAX     VI_MIN        /* a boot loader runs before the new domain is there */
#define CONFIRM_MAX  (20 * VI_SEC) /* for a standby to learn of a stop */
#define REMOVE_MAX   (2 * VI_MIN)  /* a protected guest's witnesses are told first */

static void watch(struct operation *o, operation_step *then, const char *guest, vi_time bound)
{
    op_ask(o, then, "guest.show", "guest", guest);
    op_again(o, OP_SOON);
    o->until = o->answered + bound;
}

static bool is_there(struct vi_reader guest)
{
    return vi_field_is(guest, "state", "running") || vi_field_is(guest, "state", "paused") ||
           vi_field_is(guest, "state", "suspended");
}

/* ---- start ---- */

static operation_step on_starting;

/* A standby drops an order when it hears the guest's host again, which then hasn't got any. */
static bool was_ordered_on_standby(const struct operation *o)
{
    return vi_field_is(vi_field_map(op_read(&o->accepted), "status"), "reason", "failover");
}

/* A drain takes a guest away as soon as it runs. */
static void on_started_elsewhere(struct operation *o, const struct operation_answer *a)
{
    struct vi_items g = vi_field_items(a->is, "found");
    const char *why = op_text(op_read(&o->progress), "why_off");
    bool has_lapsed = was_ordered_on_standby(o) && why[0];
    bool may_be_unseen = !g.left && vi_field_items(a->is, "missing").left && !has_lapsed;
    vi_time watched_since = o->until - START_MAX; /* a migration may have come first */

    if (may_be_unseen && a->now - watched_since < OPERATION_OUTAGE_MAX) {
        op_again(o, LOCATE_EVERY);
        return;
    }
    if (!vi_items_next(&g) || a->now >= o->until) {
        if (was_ordered_on_standby(o) && why[0])
            op_fail(o, VI_ESTATE, "the standby of %s hasn't started it: %s", o->subject, why);
        else
            op_fail(o, VI_ENOTFOUND, "%s has left its host: see `violin guest show %s`", o->subject,
                    o->subject);
        return;
    }

    vi_field_text(g.item, "host_id", o->host, sizeof o->host);
    if (was_ordered_on_standby(o) && !o->cancelled && a->now - o->began < START_MAX) {
        op_order(o, OP_SOON);
        return;
    }

    op_cancels_by(o, "guest.stop", "guest", op_text(g.item, "uuid"));
    op_ask(o, on_starting, "guest.show", "guest", op_text(g.item, "uuid"));
    op_again(o, OP_SOON);
}

static bool is_down_for_migration(struct vi_reader guest)
{
    struct vi_reader status = vi_field_map(guest, "status");
    bool in_transit =
        vi_field_is(status, "state", "migrating") || vi_field_is(status, "state", "arriving");

    return in_transit && !vi_field_is(guest, "state", "running");
}

/* A protected guest's former host stands by for it, and so still answers. */
bool op_guest_has_left(const struct operation_answer *a)
{
    return a->err == VI_ENOTFOUND || vi_field_is(a->is, "state", "elsewhere");
}

static void on_starting(struct operation *o, const struct operation_answer *a)
{
    const char *uuid = op_text(op_read(&o->progress), "uuid");
    if (op_guest_has_left(a) && uuid[0]) {
        op_ask(o, on_started_elsewhere, "locate", "guest", uuid);
        o->next.host[0] = '\0';
        return;
    }

    const char *why = op_text(a->is, "why_off");
    bool starting = vi_field_flag(a->is, "starting");
    if (!op_shows(o, a))
        return;

    /* A fenced guest goes on when the witnesses answer, or has failed over. */
    struct vi_reader status = vi_field_map(a->is, "status");
    bool is_fenced =
        vi_field_is(status, "reason", "no-quorum") && !vi_field_is(status, "state", "off");
    bool needs_yes =
        vi_field_is(status, "reason", "host-silent") || vi_field_is(status, "reason", "recovered");
    bool reboots =
        vi_field_is(status, "state", "rebooting") && !vi_field_is(a->is, "state", "running");

    /* The cancellation has asked it to power off, and it still runs for a moment. */
    if (o->cancelled && vi_field_is(status, "state", "stopping"))
        op_fail(o, VI_ECANCELED, "%s is stopping", op_text(a->is, "name"));
    else if (starting && needs_yes)
        op_fail(o, VI_ESTATE, "%s still waits: %s", op_text(a->is, "name"), why);
    else if ((starting || is_fenced || reboots || is_down_for_migration(a->is)) &&
             a->now < o->until)
        op_soon(o);
    else if (vi_field_is(a->is, "state", "running"))
        op_done(o);
    else
        op_fail(o, starting ? VI_ETIMEDOUT : VI_ESTATE, "%s is %s%s%s", op_text(a->is, "name"),
                starting ? "still starting" : op_text(a->is, "state"), why[0] ? ": " : "", why);
}

static void watch_start(struct operation *o, const char *guest)
{
    op_cancels_by(o, "guest.stop", "guest", guest);
    watch(o, on_starting, guest, START_MAX);
}

void op_start_after(struct operation *o, struct vi_reader handover)
{
    vi_field_text(handover, "to", o->host, sizeof o->host);
    watch_start(o, op_text(handover, "uuid"));
}

void op_start(struct operation *o, const struct operation_answer *a)
{
    if (vi_has_field(a->is, "handover")) {
        op_migration(o, a);
        return;
    }
    watch_start(o, o->subject);
    on_starting(o, a);
}

/* ---- stop ---- */

/* After a restart of its host's peer, it may migrate before it is off. If its host has failed, its
 * standby may have started it. */
static void on_located(struct operation *o, const struct operation_answer *a)
{
    /* One that is off migrates, too. */
    for (struct vi_items g = vi_field_items(a->is, "found"); vi_items_next(&g);) {
        bool in_transit =
            vi_field_is(g.item, "state", "arriving") || vi_field_is(g.item, "state", "migrating");

        if (in_transit && a->now < o->until) {
            op_again(o, OP_SOON);
            return;
        }
    }

    for (struct vi_items g = vi_field_items(a->is, "found"); vi_items_next(&g);)
        if (is_there(g.item) || vi_field_is(g.item, "state", "arriving") ||
            vi_field_is(g.item, "state", "starting")) {
            op_fail(o, VI_ESTATE, "%s has migrated to %s meanwhile: stop it again", o->subject,
                    op_text(g.item, "host"));
            return;
        }
    op_done(o);
}

/* `count` is how often its host has said that the guest is off. */
static void await_standby(struct operation *o)
{
    if (o->count++ < CONFIRM_MAX / OP_SOON) {
        op_again(o, OP_SOON);
        return;
    }

    snprintf(o->note, sizeof o->note,
             "warning: %s is off, but " PHRASE_STOP_UNCONFIRMED
             ", so a failover may start it: see `violin env protection`",
             o->subject);
    op_done(o);
}

/* For a node, or a guest that was off, the order's answer has a status, and only a start makes that
 * `running` again. For any other guest, the answer has the id of the domain that was to end. */
static bool was_started_again(const struct operation *o, struct vi_reader guest)
{
    struct vi_reader order = op_read(&o->accepted);

    if (!vi_field_is(vi_field_map(guest, "status"), "state", "running"))
        return false;
    return vi_has_field(order, "status") ||
           (vi_has_field(order, "domid") &&
            vi_field_number(order, "domid") != vi_field_number(guest, "domid"));
}

static void look_elsewhere(struct operation *o)
{
    op_ask(o, on_located, "locate", "guest", o->work);
    o->next.host[0] = '\0';
}

static void on_stopping(struct operation *o, const struct operation_answer *a)
{
    if (op_guest_has_left(a) && o->work[0]) {
        look_elsewhere(o);
        return;
    }
    if (a->err != VI_ENOTFOUND && !op_shows(o, a))
        return;

    vi_field_text(a->is, "uuid", o->work, sizeof o->work);
    if (!is_there(a->is) && vi_field_flag(a->is, "unconfirmed"))
        await_standby(o);
    else if (!is_there(a->is) && o->has_missed_host && o->work[0])
        look_elsewhere(o); /* a host that has just returned doesn't know of a failover yet */
    else if (!is_there(a->is))
        op_done(o);
    else if (was_started_again(o, a->is))
        op_fail(o, VI_ESTATE, "%s has rebooted or was started meanwhile: stop it again",
                o->subject);
    else if (a->now < o->until)
        op_again(o, OP_SOON);
    else
        op_fail(o, VI_ETIMEDOUT, "%s hasn't powered off within %d s: `--force` destroys it",
                o->subject, (int)(OPERATION_STOP_MAX / VI_SEC));
}

static bool is_saving(const struct operation *o)
{
    struct vi_reader order = op_read(&o->params);

    return vi_field_number(order, "save") > 0 || vi_field_flag(order, "save");
}

static void on_saving(struct operation *o, const struct operation_answer *a)
{
    struct vi_reader status = vi_field_map(a->is, "status");
    const char *why = op_text(a->is, "why_not_saved");
    if (!op_shows(o, a))
        return;

    bool is_under_way =
        vi_field_is(status, "state", "stopping") && vi_field_is(status, "reason", "saved");
    if ((is_under_way || vi_field_is(status, "state", "unknown")) && a->now < o->until)
        op_soon(o);
    else if (is_under_way)
        op_fail(o, VI_ETIMEDOUT, "%s is still being saved", o->subject);
    else if (vi_has_field(a->is, "saved"))
        op_done(o);
    else
        op_fail(o, VI_ESTATE, "%s isn't saved: %s", o->subject,
                why[0] ? why : "it was started or destroyed meanwhile");
}

void op_stop(struct operation *o, const struct operation_answer *a)
{
    if (vi_field_is(vi_field_map(a->is, "status"), "reason", "saved") && is_saving(o)) {
        watch(o, on_saving, o->subject, SAVE_MAX);
        return;
    }
    if (!vi_field_flag(a->is, "undecided")) {
        vi_field_text(a->is, "uuid", o->work, sizeof o->work);
        watch(o, on_stopping, o->subject, OPERATION_STOP_MAX);
        return;
    }

    op_fail(o, VI_ESTATE,
            "%s is destroyed on this host, but the migration is undecided, so its other host may "
            "still run it: see `violin handover list`",
            o->subject);
}

/* ---- reboot ---- */

static operation_step on_rebooting;

/* Xen gives a domain's id away again after its host's boot. */
static bool is_same_domain(struct vi_reader before, struct vi_reader guest)
{
    bool has_booted = vi_has_field(before, "boot_id") && vi_has_field(guest, "boot_id") &&
                      !vi_field_is(guest, "boot_id", op_text(before, "boot_id"));

    return !has_booted && vi_field_number(before, "domid") == vi_field_number(guest, "domid");
}

/* A guest doesn't migrate while it reboots. So one that runs on another host has come back. */
static void on_rebooted_elsewhere(struct operation *o, const struct operation_answer *a)
{
    for (struct vi_items g = vi_field_items(a->is, "found"); vi_items_next(&g);) {
        bool is_its_host = o->host[0] ? vi_field_is(g.item, "host_id", o->host) ||
                                            vi_field_is(g.item, "host", o->host)
                                      : vi_field_flag(g.item, "here");

        if (!is_its_host && vi_field_is(g.item, "state", "running")) {
            op_done(o);
            return;
        }
    }
    op_ask(o, on_rebooting, "guest.show", "guest", o->subject);
    op_again(o, LOCATE_EVERY);
}

static void on_rebooting(struct operation *o, const struct operation_answer *a)
{
    if (a->err != VI_ENOTFOUND && !op_shows(o, a))
        return;

    /* By its UUID, since another host may have a guest of the same name. */
    const char *uuid = op_text(op_read(&o->kept), "uuid");
    if (op_guest_has_left(a) && uuid[0] && a->now < o->until) {
        op_ask(o, on_rebooted_elsewhere, "locate", "guest", uuid);
        o->next.host[0] = '\0';
        return;
    }

    bool is_overdue = a->now - o->began >= OPERATION_STOP_MAX;
    if (is_there(a->is))
        o->until = a->now + GONE_MAX;
    if (vi_field_is(a->is, "state", "running") && !is_same_domain(op_read(&o->accepted), a->is))
        op_done(o);
    else if (vi_field_flag(a->is, "stopped"))
        op_fail(o, VI_ECANCELED, "%s hasn't come back, because it was stopped meanwhile",
                o->subject);
    else if (a->now >= o->until || (is_overdue && vi_field_is(a->is, "state", "off")))
        op_fail(o, VI_ESTATE,
                "%s hasn't come back on its host: see `violin guest show %s`, and its `on_reboot`",
                o->subject, o->subject);
    else if (is_overdue)
        op_fail(o, VI_ETIMEDOUT, "%s hasn't rebooted within %d s: it may still do so", o->subject,
                (int)(OPERATION_STOP_MAX / VI_SEC));
    else
        op_again(o, OP_SOON);
}

void op_reboot(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    watch(o, on_rebooting, o->subject, GONE_MAX);
}

/* Errors are left to the order. */
static void on_domain(struct operation *o, const struct operation_answer *a)
{
    if (a->err || op_keep(o, &o->kept, a->is))
        op_order(o, 0);
}

/* If the order's answer is lost, only the former domain's id tells whether it has rebooted. */
void op_note_domain(struct operation *o)
{
    op_ask(o, on_domain, "guest.show", "guest", o->subject);
}

void op_recover_reboot(struct operation *o, const struct operation_answer *a)
{
    struct vi_reader before = op_read(&o->kept);

    if (!is_there(before) || is_same_domain(before, a->is))
        op_repeat(o, a);
    else if (op_reconstruct(o, "guest.show", before))
        op_reboot(o, a);
}

/* ---- remove ---- */

static operation_step on_disk_removed;

static void leave_disks(struct operation *o)
{
    op_fail(o, VI_EIO,
            "%s is removed, but its other disks may be left by a restart or an outage: see "
            "`violin disk list` on its host",
            o->subject);
}

/* The guest's host removes those that were made with it. `count` others are gone already. */
static void remove_next_disk(struct operation *o)
{
    struct vi_items disks = vi_field_items(op_read(&o->accepted), "disks");

    for (unsigned n = 0; o->with_disks && vi_items_next(&disks);) {
        if (vi_field_flag(disks.item, "made_with") || vi_field_flag(disks.item, "stays") ||
            n++ < o->count)
            continue;
        if (o->is_stale) {
            leave_disks(o);
            return;
        }

        op_ask(o, on_disk_removed, "disk.remove", "disk", op_text(disks.item, "id"));
        op_add_flag(o, "force");
        op_add_flag(o, "unused");
        return;
    }
    op_done(o);
}

/* The disk of a protected guest is mirrored for some seconds more, and its host says to try again.
 */
static void on_disk_removed(struct operation *o, const struct operation_answer *a)
{
    bool is_gone = a->err == VI_ENOTFOUND; /* a restart may have lost the first answer */

    if (!is_gone && !op_shows(o, a))
        return;
    o->count++;
    remove_next_disk(o);
}

static void on_removing(struct operation *o, const struct operation_answer *a)
{
    if (a->err == VI_ENOTFOUND) {
        remove_next_disk(o);
        return;
    }
    if (!op_shows(o, a))
        return;

    if (vi_field_is(vi_field_map(a->is, "status"), "state", "off"))
        remove_next_disk(o); /* a restore has brought it back; the disks that it uses stay */
    else if (a->now < o->until)
        op_again(o, OP_SOON);
    else
        op_fail(o, VI_ETIMEDOUT, "%s isn't removed yet, and its host goes on trying: %s",
                o->subject, op_text(a->is, "why_off"));
}

void op_remove(struct operation *o, const struct operation_answer *a)
{
    vi_field_text(a->is, "name", o->subject, sizeof o->subject);
    if (vi_field_flag(a->is, "removed"))
        watch(o, on_removing, op_text(a->is, "uuid"), REMOVE_MAX);
    else
        op_done(o); /* the order was only to check */
}

/* ---- a stop or a removal after a restart ---- */

static void on_sought(struct operation *o, const struct operation_answer *a)
{
    struct vi_items g = vi_field_items(a->is, "found");
    if (!op_sees(o, a))
        return;

    if (vi_items_next(&g))
        op_fail(o, VI_ENOTFOUND, "%s is on %s: repeat the command", o->subject,
                op_text(g.item, "host"));
    else if (vi_field_items(a->is, "missing").left)
        op_look_again(o, a);
    else if (o->with_disks)
        leave_disks(o);
    else if (op_reconstruct_from(o, o->kind->method, PARAM("name", o->subject)))
        op_done(o);
}

/* A guest that its host doesn't know has ended for good, unless another host has it. */
static void seek(struct operation *o)
{
    op_ask(o, on_sought, "locate", "guest", o->subject);
    o->next.host[0] = '\0';
}

/* A guest that runs may have been started again, so it isn't destroyed. */
void op_recover_stop(struct operation *o, const struct operation_answer *a)
{
    bool is_off = vi_field_is(a->is, "state", "off") && !vi_field_flag(a->is, "starting") &&
                  !is_down_for_migration(a->is);
    bool would_be_refused = vi_field_is(vi_field_map(a->is, "status"), "reason", "left-to-xl");

    if (a->err == VI_ENOTFOUND)
        seek(o);
    else if (!op_is_forced(o) && !(is_off && would_be_refused))
        op_repeat(o, a);
    else if (!is_off || vi_has_field(a->is, "saved"))
        op_abandon(o, a);
    else if (vi_field_flag(a->is, "unconfirmed"))
        op_look_again(o, a);
    else if (op_reconstruct(o, "guest.show", a->is))
        op_done(o);
}

void op_recover_removal(struct operation *o, const struct operation_answer *a)
{
    if (a->err == VI_ENOTFOUND)
        seek(o);
    else if (vi_field_is(a->is, "uuid", o->subject))
        op_repeat(o, a);
    else
        op_abandon(o, a);
}
