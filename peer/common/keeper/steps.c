/* Takes each kept guest one step towards what is wanted of it. */
#include "peer/common/keeper/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/common/keeper/order.h"
#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/saved.h"
#include "peer/common/keeper/started.h"

#define AGAIN         (1 * VI_SEC)    /* between two operations */
#define AGAIN_LATE    (10 * VI_SEC)   /* after a failure */
#define ASK_AGAIN     (100 * VI_MSEC) /* whether it may run */
#define SILENT_AGAIN  (2 * VI_SEC)    /* the same, after a host was silent */
#define ALONE_MOST    (10 * VI_SEC)   /* then the others are asked for the guest itself again */
#define ASKED_TO_STOP (20 * VI_SEC)   /* then the guest is asked to power off again */
#define LIST_LOST     (60 * VI_SEC)   /* without a list for so long, a failover has failed */
#define SLOW_START    (20 * VI_SEC)   /* then it is said what an operation waits for */
/* While something is under way, only the hypervisor's list shows how far it is. */
#define BUSY_EVERY  (250 * VI_MSEC)
#define QUIET_EVERY (5 * VI_SEC)

/* ---- effects ---- */

static struct keeper_effect *push(const struct step *s, enum keeper_effect_kind kind)
{
    struct keeper_effect *fx = queue_push(&s->k->effects, "keeper");
    if (!fx)
        return NULL;

    *fx = (struct keeper_effect){.kind = kind, .guest = s->g->is.uuid, .domid = s->view.domid};
    memcpy(fx->name, s->g->is.name, sizeof fx->name);
    return fx;
}

const struct keeper_effect *keeper_effect(struct keeper *k)
{
    return queue_pop(&k->effects);
}

void keeper_operate(const struct step *s, enum keeper_op op)
{
    bool starts = op == KEEPER_OP_CREATE || op == KEEPER_OP_RESTORE || op == KEEPER_OP_RUN;
    VI_ASSERT(!starts || (keeper_owns(s->k, &s->g->is.uuid) && !s->view.migrating));

    struct keeper_effect *fx = push(s, KEEPER_FX_OPERATE);
    s->g->again = s->now + AGAIN;
    if (!fx)
        return; /* the next tick tries again */

    fx->op = op;
    fx->falls_back = op == KEEPER_OP_CREATE && s->g->edit_refusal[0];
    s->g->busy = true;
    s->g->busy_since = s->now;
}

void keeper_tell(const struct step *s, const char *fmt, ...)
{
    struct keeper_effect *fx = push(s, KEEPER_FX_TELL);
    if (!fx)
        return;

    VI_FORMAT_ARGUMENTS(fx->text, sizeof fx->text, fmt);
}

/* ---- a pending edit, once the guest has no domain ---- */

/* False: it can't be stored. A failover keeps all disks, since its protection has them, and a saved
 * guest comes back without its edit. */
static bool settle_edit(const struct step *s)
{
    struct hv_description next;
    if (guest_is_saved(&s->g->is) || !guest_edit_is_pending(&s->g->is) ||
        !guest_described(&s->g->is, &next))
        return true;

    unsigned n_disks = next.n_disks;
    guest_edit_settle(&next);
    if (keeper_fails_over(s->g) && next.n_disks != n_disks)
        return true;
    return !keeper_change(s->k, s->g, &(struct guest_change){GUEST_DESCRIBE, .description = &next});
}

static void build(const struct step *s)
{
    (void)settle_edit(s); /* else it starts as edited, but with its leaving disks */
    keeper_operate(s, guest_is_saved(&s->g->is) ? KEEPER_OP_RESTORE : KEEPER_OP_CREATE);
}

/* Returns whether the guest is to be built once more, without its edit. The record keeps the edit,
 * because the failure may have another cause. */
static bool falls_back(struct kept_guest *g, int err, const char *why)
{
    struct hv_description edited, fallback;
    bool is_refusal = err == VI_EREFUSED || err == VI_EUNSUPPORTED || err == VI_ECONSENT;

    if (!is_refusal || g->attended || g->edit_refusal[0] || !guest_described(&g->is, &edited) ||
        !guest_fallback(&edited, &fallback))
        return false;

    snprintf(g->edit_refusal, sizeof g->edit_refusal, "%s", why[0] ? why : vi_strerror(err));
    return true;
}

/* If this can't be stored, the edit counts as waiting, which loses nothing. */
static void was_built(const struct step *s)
{
    struct kept_guest *g = s->g;
    struct hv_description d;

    g->watch.domain = DOMAIN_OURS;
    if (!guest_awaits_start(&g->is) || !guest_described(&g->is, &d))
        return;

    if (!g->edit_refusal[0]) {
        guest_forget_started(&d);
    } else {
        keeper_tell(s, "%s starts without its edit, which was refused: %s", g->is.name,
                    g->edit_refusal);
        (void)guest_add_fact(d.options, FACT_FELL_BACK);
    }
    (void)keeper_change(s->k, g, &(struct guest_change){GUEST_DESCRIBE, .description = &d});
}

/* ---- starting ---- */

static bool is_made(const struct kept_guest *g)
{
    return g->is.origin == ORIGIN_MADE;
}

/* If nobody waits for a migrated guest with a command, only its failures are said. */
static void wait_because(const struct step *s, enum guest_reason reason, const char *why)
{
    s->g->reason = reason;
    if (is_made(s->g) || s->g->ordered)
        keeper_say(s->g, reason, why);
    s->g->again = s->now + ASK_AGAIN;
}

/* The reason of a wait must not outlast it. A failure stays on show during the next attempt. */
static void end_waiting(struct kept_guest *g)
{
    if (g->reason != REASON_NONE && g->reason != REASON_FAILED)
        keeper_say(g, REASON_NONE, "");
}

/* Its operation may still succeed, so this is no failure. */
static void say_what_is_slow(const struct step *s)
{
    struct kept_guest *g = s->g;
    if (!g->starting || keeper_fails_over(g) || !(is_made(g) || g->ordered))
        return;
    if (g->is.saved.phase != SAVE_NONE && !s->view.awaits_memory)
        return; /* much memory takes long */

    keeper_say(g, REASON_NONE,
               s->view.awaits_memory ? "other guests are still giving up memory for it"
                                     : "the root process of its host hasn't started it yet");
}

static void leave_to_other(const struct step *s, const struct guest_found *other)
{
    struct kept_guest *g = s->g;
    if (is_made(g)) { /* an operator may order it again */
        g->starting = false;
        snprintf(g->why, sizeof g->why,
                 "it is on %s already. `violin env start` starts it here if it ends there",
                 other->host);
        return;
    }

    if (g->ordered) {
        snprintf(g->why, sizeof g->why, "%s has %s", other->host,
                 other->same ? "it" : "a guest of this name");
        (void)keeper_off(s->k, g);
        return;
    }

    if (other->same)
        keeper_tell(s, "%s isn't started again here, because it is on %s", g->is.name, other->host);
    else
        keeper_tell(
            s,
            "%s isn't started again here, because a guest of this name is on %s. If that is "
            "another one, start this one with `xl create`",
            g->is.name, other->host);
    (void)keeper_given(s->k, s->wall, &g->is.uuid, NULL);
    if (!other->same) {
        memcpy(g->is.namesake_on, other->host, sizeof g->is.namesake_on);
        (void)keeper_write(s->k, g);
    }
}

/* An order without a yes leaves the guest as it was: off, or waiting for the silent host. */
static void withdraw_order(const struct step *s)
{
    if (s->g->was_off)
        (void)keeper_off(s->k, s->g);
    else
        s->g->ordered = s->g->attended = false;
}

/* It isn't started when another writer of its disk ends, because that one may only reboot. */
static void refuse(const struct step *s, enum run_verdict verdict, const char *why)
{
    bool needs_yes = verdict == RUN_HOST_SILENT || verdict == RUN_RECOVERED;

    keeper_say(s->g, run_verdict_reason(verdict), why);
    s->g->again = s->now + SILENT_AGAIN;
    if (needs_yes && (s->g->ordered || (is_made(s->g) && s->g->attended)))
        withdraw_order(s);
    if (verdict != RUN_SUPERSEDED && (verdict != RUN_OTHER_WRITER || is_made(s->g)))
        return;

    if (!s->g->ordered)
        keeper_tell(s, "%s isn't started again: %s", s->g->is.name, why);
    (void)keeper_off(s->k, s->g);
}

/* Once its domain is made, the others have been asked, and a host that shuts down would only have
 * to wait for a paused guest. */
static bool may_run(const struct step *s)
{
    const struct keeper_hooks *h = &s->k->hooks;
    struct run_facts f = {.owned = keeper_owns(s->k, &s->g->is.uuid),
                          .migrating = s->view.migrating,
                          .elsewhere = s->view.here ? ELSEWHERE_NO : ELSEWHERE_UNKNOWN};
    struct guest_found other = {0};
    char why[GUEST_WHY] = "";
    enum run_verdict verdict;
    h->facts(h->arg, &s->g->is, &f);
    f.host_shuts_down &= !s->view.here;
    if (!s->view.here && !s->g->vouched) {
        f.recovered = !vi_id_is_zero(&s->g->is.recovered_on);
        f.asks_receivers = s->now < s->g->asks_receivers_until;
    }
    /* Witnesses only know that the guest itself runs nowhere else. That must do if nobody can be
     * asked. */
    f.vouched = s->g->vouched || (f.vouched && !s->g->attended);
    f.writers = s->view.here || !h->writers ? WRITERS_NONE : WRITERS_UNKNOWN;
    if (s->g->alone && s->now - s->g->alone < ALONE_MOST)
        f.elsewhere = ELSEWHERE_NO;
    if (may_run_here(&f) == RUN_ASK_OTHERS) {
        f.elsewhere = h->elsewhere(h->arg, &s->g->is, &other);
        s->g->alone = s->now;
    }
    if (may_run_here(&f) == RUN_ASK_WRITERS)
        f.writers = h->writers(h->arg, &s->g->is, why, sizeof why);

    verdict = may_run_here(&f);
    if (verdict == RUN_YES)
        end_waiting(s->g);
    s->g->reason = run_verdict_reason(verdict);
    s->g->cleared = verdict == RUN_YES || verdict == RUN_ASK_WRITERS;
    if (verdict != RUN_ASK_WRITERS)
        s->g->alone = 0;
    if (verdict == RUN_ELSEWHERE)
        leave_to_other(s, &other);
    else if (verdict == RUN_HOST_SILENT || verdict == RUN_OTHER_WRITER || verdict == RUN_SUPERSEDED)
        refuse(s, verdict, why);
    else if (verdict == RUN_RECOVERED)
        refuse(s, verdict, run_verdict_text(verdict));
    else if (verdict != RUN_YES)
        wait_because(s, s->g->reason, run_verdict_text(verdict));

    /* It shall not start by surprise, long after the order. */
    if (s->g->ordered && !s->view.here &&
        (verdict == RUN_NO_NETWORK || verdict == RUN_HOST_IS_COPY))
        (void)keeper_off(s->k, s->g);
    return verdict == RUN_YES;
}

/* Is a paused domain of it known to be ours? */
static bool has_begun(const struct step *s)
{
    return s->g->is.begun || vi_id_equal(&s->g->is.boot, &s->k->boot);
}

static void create(const struct step *s)
{
    struct kept_guest *g = s->g;
    if (!has_begun(s)) {
        g->is.begun = true;
        /* A host whose disk is full still starts the guests that nobody can order to start. */
        if (keeper_write(s->k, g) && is_made(g)) {
            g->is.begun = false;
            g->again = s->now + AGAIN_LATE;
            return;
        }
    }
    build(s);
}

static void runs(const struct step *s)
{
    bool by_us = s->g->is.begun, ordered = s->g->ordered;

    keeper_end_turn(s->now, s->g);
    if (keeper_seen_running(s->k, s->g))
        s->g->again = s->now + AGAIN_LATE;
    else if (by_us && !is_made(s->g))
        keeper_tell(s, "%s is started %s", s->g->is.name,
                    ordered           ? "by an order"
                    : s->g->crashes.n ? "again after its crash"
                                      : "again after the reboot of this host");
}

static void start(const struct step *s)
{
    const struct guest_view *v = &s->view;
    struct hv_description unused;
    bool is_wanted = keeper_means_to_run(s->k, s->g);
    bool has_turn = is_wanted && keeper_take_turn(s->k, s->now, s->g);

    if (v->running) {
        runs(s);
    } else if (!is_wanted && !v->here && s->g->settings.start.autostart == AUTOSTART_NO) {
        (void)keeper_off(s->k, s->g); /* else a change of that setting would start it */
    } else if (v->incoming || v->suspended || !is_wanted) {
        s->g->again = s->now + AGAIN;
    } else if (!v->here && !guest_described(&s->g->is, &unused)) {
        (void)keeper_forget(s->k, s->g); /* xendomains may start it */
    } else if (!v->here && !has_turn) {
        wait_because(s, REASON_START_ORDER, "other guests come first in the start order");
    } else if (!v->here) {
        if (may_run(s))
            create(s);
    } else if (v->paused && has_begun(s)) {
        if (may_run(s))
            keeper_operate(s, KEEPER_OP_RUN);
    } else if (v->paused) {
        wait_because(s, REASON_PAUSED,
                     "somebody else is restoring it on this host, or keeps it paused");
    } else if (is_made(s->g)) { /* it has shut down and Xen preserves it, so it is made anew */
        keeper_operate(s, KEEPER_OP_DESTROY);
    }
}

/* ---- failover ---- */

static void failover_failed(struct kept_guest *g, vi_time now, const char *why)
{
    g->failover = FAILOVER_FAILED;
    g->again = now + AGAIN_LATE;
    keeper_say(g, REASON_FAILED, why);
}

/* The other hosts were asked for its shared disks before it became this host's. */
static enum run_verdict may_fail_over(const struct step *s)
{
    if (s->view.migrating)
        return RUN_MIGRATING;
    if (!keeper_owns(s->k, &s->g->is.uuid))
        return RUN_NOT_OWNED;
    return may_run_here(&(struct run_facts){.takeover = true, .leased = !s->view.fenced});
}

static void fail_over(const struct step *s)
{
    const struct guest_view *v = &s->view;
    struct kept_guest *g = s->g;
    enum run_verdict verdict = may_fail_over(s);
    if (!v->known) {
        if (v->unreachable || v->age > LIST_LOST)
            failover_failed(g, s->now, "this host's hypervisor can't be reached");
        return;
    }

    if (v->running)
        g->failover = FAILOVER_DONE;
    else if (verdict != RUN_YES)
        failover_failed(g, s->now, run_verdict_text(verdict));
    else if (g->failover == FAILOVER_BUILT && v->paused)
        keeper_operate(s, KEEPER_OP_RUN);
    else if (g->failover == FAILOVER_BUILT)
        failover_failed(g, s->now, "its domain has ended before it ran");
    else if (v->here) /* it may be half made, or hold memory that is older than the disks */
        keeper_operate(s, KEEPER_OP_DESTROY);
    else
        build(s);
}

static void failover_step_done(struct kept_guest *g, vi_time now, enum keeper_op op, int err,
                               const char *why)
{
    g->again = now;
    if (err)
        failover_failed(g, now, why);
    else if (op == KEEPER_OP_CREATE)
        g->failover = FAILOVER_BUILT;
    else if (op == KEEPER_OP_RUN)
        g->failover = FAILOVER_DONE;
}

/* ---- stopping and removing ---- */

static void stop(const struct step *s)
{
    /* The order has come after its domain was created, and before that was unpaused. */
    bool has_never_run = s->g->is.begun || s->g->cleared;

    if (s->view.running) {
        s->g->is.begun = s->g->cleared = false;
        keeper_operate(s, KEEPER_OP_SHUTDOWN);
        s->g->again = s->now + ASKED_TO_STOP;
    } else if (s->view.paused && !has_never_run) {
        keeper_say(s->g, REASON_PAUSED,
                   "it is paused, so it can't power off; use `xl unpause` first");
    } else if (s->view.here) {
        keeper_operate(s, KEEPER_OP_DESTROY);
    }
}

static void forgetting_ended(const struct step *s, int err)
{
    if (!err)
        return;
    s->g->again = s->now + AGAIN_LATE;
    keeper_say(s->g, REASON_FAILED, "its record can't be removed from the disk");
}

/* The guest is gone for good: removes its disks, and then its record. While that is there, no
 * command counts the guest as removed. */
static void vanish(const struct step *s)
{
    if (s->view.may_be_taken)
        keeper_say(s->g, REASON_NO_QUORUM,
                   "its witnesses haven't confirmed the end of its protection");
    else if (!settle_edit(s))
        forgetting_ended(s, VI_EIO);
    else if (guest_has_disks(&s->g->is.disks) && !s->g->wiped)
        keeper_operate(s, KEEPER_OP_WIPE);
    else
        forgetting_ended(s, keeper_forget(s->k, s->g));
}

/* A host that hadn't heard of the lock may have removed the environment of a locked guest. */
static bool is_to_go(const struct step *s)
{
    const struct keeper_hooks *h = &s->k->hooks;

    return s->g->is.want == WANT_REMOVE ||
           (!s->g->settings.locked && h->env_gone(h->arg, &s->g->is.env));
}

static void step(const struct step *s)
{
    struct kept_guest *g = s->g;
    bool here = s->view.here;
    if (keeper_fails_over(g)) {
        fail_over(s);
        return;
    }

    /* A drain may take a guest in the moment between its start and our next look at it. */
    bool has_started = s->view.running && keeper_owns(s->k, &g->is.uuid);
    if (s->view.migrating && g->starting && has_started)
        runs(s);
    else if (s->view.migrating && g->starting)
        wait_because(s, REASON_UNDECIDED, run_verdict_text(RUN_MIGRATING));
    else if (!s->view.known && s->view.age > SLOW_START && g->reason == REASON_ASKING_HOSTS)
        say_what_is_slow(s);
    if (s->view.migrating || !s->view.known || keeper_step_saved(s))
        return;

    /* No domain is left that could refuse it, and a start or removal must see the outcome. */
    if (g->is.intent.kind && !here) {
        if (g->asks_domain)
            return;
        (void)keeper_change(s->k, g, &(struct guest_change){.kind = GUEST_CONFIRM});
    }

    if (!here && !s->view.reboots && g->is.want != WANT_RUN)
        (void)settle_edit(s);

    if (is_made(g) && !keeper_owns(s->k, &g->is.uuid))
        forgetting_ended(s, keeper_given(s->k, s->wall, &g->is.uuid, NULL));
    else if (is_made(g) && !here && is_to_go(s))
        vanish(s);
    else if (g->starting)
        start(s);
    else if (is_made(g) && g->is.want == WANT_STOP)
        stop(s);
    else if (is_made(g) && g->is.want != WANT_RUN && here)
        keeper_operate(s, KEEPER_OP_DESTROY);
}

/* ---- time and answers ---- */

static bool is_quiet(const struct keeper *k, const struct kept_guest *g)
{
    bool rests = g->is.saved.phase == SAVE_NONE || g->is.saved.phase == SAVE_DONE;

    return !g->busy && rests && g->is.want < WANT_KILL &&
           !(g->starting && keeper_means_to_run(k, g));
}

/* The rest after an operation is for a guest that doesn't stay up. One that runs needs none. */
static void look_at_unpaused(struct step *s)
{
    keeper_view(s->k, &s->g->is.uuid, &s->view);
    s->g->unpaused = !s->view.known;
    if (s->view.known && s->view.running && s->g->starting)
        s->g->again = s->now;
}

void keeper_tick(struct keeper *k, vi_time now, vi_time wall)
{
    struct step s = {.k = k, .now = now, .wall = wall};
    vi_time due = VI_NEVER;
    unsigned pos = 0;

    k->front = keeper_front(k, now);
    while (k->booted && (s.g = keeper_next(k, &pos))) {
        if (s.g->owner_unsaved && keeper_write_owner(k, s.g) && due == VI_NEVER)
            due = now + QUIET_EVERY;
        if (s.g->is.want == WANT_NOTHING)
            continue;

        if (s.g->unsaved && !k->working)
            (void)keeper_write(k, s.g);
        if (s.g->unpaused)
            look_at_unpaused(&s);
        if (!s.g->busy && now >= s.g->again) {
            keeper_view(k, &s.g->is.uuid, &s.view);
            step(&s);
        } else if (s.g->busy && now - s.g->busy_since > SLOW_START) {
            keeper_view(k, &s.g->is.uuid, &s.view);
            say_what_is_slow(&s);
        }
        if (!is_quiet(k, s.g))
            due = now + BUSY_EVERY;
        else if (due == VI_NEVER)
            due = now + QUIET_EVERY;
    }
    k->due = due;
    k->working = due == now + BUSY_EVERY;
}

void keeper_listed(struct keeper *k)
{
    if (k->working)
        k->due = 0;
}

void keeper_answered(struct keeper *k, const struct vi_id *guest)
{
    struct kept_guest *g = keeper_find(k, guest);

    if (g && g->reason == REASON_ASKING_HOSTS)
        g->again = k->due = 0;
}

vi_time keeper_deadline(const struct keeper *k)
{
    return k->booted ? k->due : VI_NEVER;
}

static void not_created(struct keeper *k, vi_time now, struct kept_guest *g, int err)
{
    struct guest_view v;
    keeper_view(k, &g->is.uuid, &v);
    g->cleared = false;
    /* A request from before this process was restarted has made it. */
    if (is_made(g) && v.known && v.here)
        g->again = now + AGAIN;

    /* What is paused here later is somebody else's: xendomains may have a file for it. */
    if (!is_made(g) && err != VI_ECANCELED) {
        g->is.begun = false;
        (void)(g->ordered && err != VI_EAGAIN ? keeper_off(k, g) : keeper_write(k, g));
    }
}

void keeper_done(struct keeper *k, vi_time now, const struct vi_id *guest, enum keeper_op op,
                 int err, const char *why)
{
    struct kept_guest *g = keeper_find(k, guest);
    if (!g || !g->busy)
        return;

    g->busy = false;
    k->due = now;
    if (g->is.want == WANT_NOTHING || keeper_saved_done(k, now, g, op, err, why))
        return;

    if (op == KEEPER_OP_CREATE && falls_back(g, err, why)) {
        g->again = now;
        return;
    }
    if (op == KEEPER_OP_CREATE && !err)
        was_built(&(struct step){k, g, .now = now});
    g->edit_refusal[0] = '\0';

    if (keeper_fails_over(g)) {
        failover_step_done(g, now, op, err, why);
        g->lacks_vlans = err == VI_ECONSENT;
    } else if (err) {
        keeper_say(g, REASON_FAILED, why);
        g->lacks_vlans = err == VI_ECONSENT;
        g->again = now + (op == KEEPER_OP_WIPE || err == VI_EAGAIN ? AGAIN : AGAIN_LATE);
        if (op == KEEPER_OP_CREATE || op == KEEPER_OP_RESTORE)
            not_created(k, now, g, err);
    } else if (op == KEEPER_OP_CREATE) {
        g->again = now;
        keeper_fault(k, "envmake.guest.made");
    } else if (op == KEEPER_OP_RUN) {
        g->unpaused = true;
    } else if (op == KEEPER_OP_WIPE) {
        g->wiped = true;
        g->again = now;
        keeper_fault(k, "envmake.guest.wiped");
    }
}
