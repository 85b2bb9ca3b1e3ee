/* Does the core's work on a guest, each as a chain of steps that may be repeated from the start.
 *
 *   start   promote the disks → give the guest to the keeper → announce it when that has built it
 *   evict   end its mirror → look for the guest → destroy it → retire its disks
 *   stay    end its mirror, and make its disks the standby copy; its handover destroys it
 *
 * An error ends the chain, and the core asks again. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/order.h"
#include "peer/daemon/handover/handover.h"
#include "peer/daemon/shared/shared.h"

#define UNREACHABLE "this host's hypervisor can't be reached"
/* Each work syncs the store a few times. All guests of a dead host at once would keep the event
 * loop from renewing tenures, and the first of them from running. */
#define WORKS_AT_ONCE 4
#define STUCK         (30 * VI_SEC) /* then a work doesn't hold the others up any more */

static void on_work_done(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;
    struct survive_event ev = {.kind = SURVIVE_EV_DONE, .id = pg->guest, .err = err, .why = detail};

    pg->working = false;
    pg->start_failed = err && pg->work == SURVIVE_FX_START;
    host_look_again(pg->d);
    host_disks_changed(pg->d);
    (void)protect_step(pg->d, &ev);
}

/* Ends the work if there is an error. */
static bool has_failed(struct protected_guest *pg, int err, const char *detail)
{
    if (err)
        on_work_done(pg, err, detail);
    return err != 0;
}

typedef void disks_work(struct daemon *d, const struct standby_disks *disks, hv_done *done,
                        void *arg);

static void with_disks(struct protected_guest *pg, disks_work *work, hv_done *then)
{
    struct standby_disks disks = protected_disks(pg);
    work(pg->d, &disks, then, pg);
}

/* The daemon's list may be a second old, which isn't good enough to destroy a guest. */
static void look_for_guest(struct protected_guest *pg, hv_list_done *then)
{
    struct hypervisor *h = host_hypervisor(pg->d);
    (void)has_failed(pg, h->ops->list(h, then, pg), UNREACHABLE);
}

static const struct hv_guest *guest_among(const struct protected_guest *pg,
                                          const struct hv_guest *guests, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (vi_id_equal(&guests[i].uuid, &pg->guest))
            return &guests[i];
    return NULL;
}

/* ---- start ---- */

static void announce(struct protected_guest *pg)
{
    const struct hv_description *desc = &pg->recipe.description;
    unsigned announced = 0;

    for (unsigned i = 0; i < desc->n_vifs; i++) {
        struct transfer t = {.guest = pg->guest,
                             .env = desc->vifs[i].environment,
                             .from = pg->peer,
                             .to = pg->d->me.id,
                             .epoch = pg->epoch};

        if (announced & 1U << i || vi_id_is_zero(&t.env))
            continue;

        for (unsigned k = i; k < desc->n_vifs; k++)
            if (vi_id_equal(&desc->vifs[k].environment, &t.env)) {
                memcpy(t.macs[t.n_macs++], desc->vifs[k].mac, sizeof t.macs[0]);
                announced |= 1U << k;
            }
        ethernet_taken_over(pg->d, &t);
    }
}

/* A standby copy may be outdated, if an operator has forced the failover. */
static struct hv_description as_started(const struct protected_guest *pg)
{
    struct hv_description desc = pg->recipe.description;

    protect_drop_wait(&desc);
    hv_options_drop(desc.options, RECIPE_LOCK);
    if (pg->recipe.n_disks)
        hv_options_next_generation(desc.options, &pg->copy);
    return desc;
}

/* From now on this host keeps the guest like one that has migrated here. */
static bool give_to_keeper(struct protected_guest *pg)
{
    const struct hv_description desc = as_started(pg);
    struct handover_guest g = {.uuid = pg->guest,
                               .env = desc.vifs[0].environment,
                               .kb = pg->recipe.kb,
                               .boot_kb = desc.target_kb,
                               .n_disks = pg->recipe.n_disks};
    int len = hv_description_encode(&desc, g.description, sizeof g.description);

    if (len < 0)
        return false;

    g.description_len = (size_t)len;
    memcpy(g.disks, pg->recipe.disk, sizeof g.disks);
    return guests_fail_over(pg->d, &g);
}

static void runs(struct protected_guest *pg)
{
    const char *name = protected_name(pg->d, &pg->guest);
    struct event *ev = daemon_event(pg->d, EVENT_OF_PROTECT, name, "%s is started again on %s",
                                    name, pg->d->me.name);
    event_word(ev, "to", pg->d->me.name);
    event_number(ev, "start_s", (double)(daemon_now() - pg->work_began) / VI_SEC);
    daemon_history(pg->d, ev);
    pg->ordered_at = 0;
    on_work_done(pg, 0, "");
}

static void follow_keeper(struct protected_guest *pg)
{
    const struct kept_guest *g = keeper_find(pg->d->keeper, &pg->guest);
    enum keeper_failover is = g ? g->failover : FAILOVER_NONE;
    if (is == pg->failover)
        return;

    pg->failover = is == FAILOVER_BUILT ? is : FAILOVER_NONE;
    if (is == FAILOVER_BUILT) {
        host_copy_forget(pg->d, &pg->guest); /* somebody may have started one here before */
        announce(pg);
    } else if (is == FAILOVER_DONE) {
        runs(pg);
    } else {
        on_work_done(pg, VI_ESTATE, g ? g->why : "");
    }
}

static void leave_off(struct protected_guest *pg)
{
    struct daemon *d = pg->d;
    const char *name = protected_name(d, &pg->guest);

    keeper_leave_off(d->keeper, keeper_find(d->keeper, &pg->guest));
    daemon_record(
        d, EVENT_OF_PROTECT, name,
        "%s stays off on %s, because its autostart is off: `violin guest start %s` starts it", name,
        d->me.name, name);
    on_work_done(pg, 0, "");
}

/* Its own host takes it back after a reboot, and has an order that the register didn't show yet. */
static bool was_stopped_here(const struct protected_guest *pg)
{
    const struct kept_guest *g = keeper_find(pg->d->keeper, &pg->guest);

    return g && g->is.want != WANT_NOTHING && g->is.want != WANT_RUN;
}

static void on_promoted(void *arg, int err, const char *detail)
{
    struct protected_guest *pg = arg;
    if (has_failed(pg, err, detail))
        return;

    if (was_stopped_here(pg))
        on_work_done(pg, 0, "");
    else if (!give_to_keeper(pg))
        on_work_done(pg, VI_EFULL, "this host has no room for its record");
    else if (protected_stays_off(pg))
        leave_off(pg);
    else if (!keeper_fails_over(keeper_find(pg->d->keeper, &pg->guest)))
        on_work_done(pg, 0, ""); /* it may have been recovered, and the keeper waits for that */
    else
        pg->failover = FAILOVER_BUILDS;
}

static void start(struct protected_guest *pg)
{
    struct standby_disks disks = protected_disks(pg);
    struct daemon *d = pg->d;
    const char *name = protected_name(d, &pg->guest);

    if (has_failed(pg, pg->hash ? 0 : VI_ENOTFOUND, "this host has lost its description"))
        return;

    if (!host_owns(d, &pg->guest) || host_guest_epoch(d, &pg->guest) < pg->epoch) {
        char from[CERT_NAME_MAX + 1];
        struct event *ev;
        envs_absent_name(d, &pg->peer, from);
        ev = daemon_event(d, EVENT_OF_PROTECT, name,
                          "%s takes %s over from %s, which has fallen silent", d->me.name, name,
                          from);
        event_word(ev, "from", from);
        event_word(ev, "to", d->me.name);
        event_word(ev, "uuid", UUID_TEXT_OF(&pg->guest));
        daemon_history(d, ev);
        host_owner_set(d, &pg->guest, &d->me.id, pg->epoch);
    }

    pg->epoch = host_guest_epoch(d, &pg->guest);
    pg->ends = false;
    standby_promote(d, &disks, &pg->start_from, on_promoted, pg);
}

/* ---- evict ---- */

static void on_destroyed(void *arg, int err, const char *detail)
{
    if (!has_failed(arg, err, detail))
        with_disks(arg, standby_retire, on_work_done);
}

static void on_listed_for_eviction(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct protected_guest *pg = arg;
    struct hypervisor *h = host_hypervisor(pg->d);
    const struct hv_guest *g = err ? NULL : guest_among(pg, guests, n);

    if (!g)
        on_destroyed(pg, err, UNREACHABLE);
    else
        (void)has_failed(pg, h->ops->destroy(h, g->domid, &pg->guest, on_destroyed, pg),
                         UNREACHABLE);
}

static void on_unmirrored(void *arg, int err, const char *detail)
{
    if (!has_failed(arg, err, detail))
        look_for_guest(arg, on_listed_for_eviction);
}

/* A domain can't be destroyed while its writes wait, so the mirror ends first. The fence has paused
 * the guest, which therefore never learns that they are done. */
static void evict(struct protected_guest *pg)
{
    struct daemon *d = pg->d;
    const char *name = protected_name(d, &pg->guest);

    if (host_owns(d, &pg->guest)) {
        struct event *ev =
            daemon_event(d, EVENT_OF_PROTECT, name,
                         "%s has failed over to %s: what is left of it here is removed", name,
                         net_member_name(d, &pg->peer));
        event_word(ev, "from", d->me.name);
        event_word(ev, "to", net_member_name(d, &pg->peer));
        daemon_history(d, ev);
        guests_given(d, &pg->guest);
        host_owner_learn(d, &pg->guest, &pg->peer, pg->epoch);
    }

    /* A migration that still waits for the witnesses would keep the guest from coming back here. */
    handover_call_off(d, &pg->guest, true, "it has failed over to its standby");

    pg->said_holds = pg->ends = false;
    with_disks(pg, standby_unmirror, on_unmirrored);
}

/* ---- stay ---- */

static void stay(struct protected_guest *pg)
{
    struct standby_disks disks = protected_disks(pg);

    if (host_owns(pg->d, &pg->guest)) { /* the destination has gone on without this host's word */
        guests_given(pg->d, &pg->guest);
        host_owner_learn(pg->d, &pg->guest, &pg->peer, pg->epoch);
    }

    pg->said_holds = pg->ends = false;
    standby_stay(pg->d, &disks, &pg->start_from, &pg->peer, pg->equal, on_work_done, pg);
}

/* ---- switch ---- */

static void switch_standby(struct protected_guest *pg)
{
    struct standby_disks disks = protected_disks(pg);
    standby_switch(pg->d, &disks, &pg->start_from, on_work_done, pg);
}

/* ---- discard ---- */

static void discard(struct protected_guest *pg)
{
    const struct recipe *r = &pg->recipe;
    if (r->description.kept && r->n_disks)
        provision_copies_left(pg->d, &r->description, r->disk, r->n_disks);
    with_disks(pg, standby_discard, on_work_done);
}

/* ---- the queue ---- */

static void on_writers(void *arg, enum run_writers writers, const char *why)
{
    struct protected_guest *pg = arg;
    struct survive_view v;
    struct run_facts facts = {.takeover = true,
                              .leased = survive_find(pg->d->survive, &pg->guest, &v) &&
                                        (v.free || v.until > daemon_now()),
                              .writers = writers};
    enum run_verdict verdict = may_run_here(&facts);
    const char *name = protected_name(pg->d, &pg->guest);

    /* Standbys take turns at failing, so none may fail long enough for a warning. */
    if (writers == WRITERS_OTHER && !pg->writer_named)
        daemon_history(pg->d, daemon_event(pg->d, EVENT_OF_PROTECT, name,
                                           "%s can't be started here: %s", name, why));
    pg->writer_named = writers == WRITERS_OTHER;

    if (verdict == RUN_YES)
        start(pg);
    else
        on_work_done(pg, VI_EAGAIN,
                     verdict == RUN_NO_LEASE ? "its witnesses don't answer any more" : why);
}

static void start_if_it_may(struct protected_guest *pg)
{
    const struct hv_description *desc = &pg->recipe.description;
    if (!pg->hash || !storage_count(desc->disks, desc->n_disks))
        on_writers(pg, WRITERS_NONE, "");
    else if (shared_start_ask(pg->d, desc, &pg->peer, on_writers, pg))
        on_writers(pg, WRITERS_UNKNOWN, run_verdict_text(RUN_ASK_WRITERS));
}

static void begin_work(struct protected_guest *pg)
{
    pg->ticket = 0;
    pg->work_began = daemon_now();
    switch (pg->work) {
    case SURVIVE_FX_START: start_if_it_may(pg); break;
    case SURVIVE_FX_EVICT: evict(pg); break;
    case SURVIVE_FX_UNMIRROR: with_disks(pg, standby_unmirror, on_work_done); break;
    case SURVIVE_FX_SWITCH: switch_standby(pg); break;
    case SURVIVE_FX_STAY: stay(pg); break;
    default: discard(pg); break;
    }
}

static bool must_wait(const struct protected_guest *pg)
{
    if (pg->work == SURVIVE_FX_DISCARD)
        return pg->busy; /* a copy that is still being made would be left over */
    return pg->work == SURVIVE_FX_START && protected_awaits_turn(pg);
}

void protect_work_turn(struct daemon *d)
{
    struct protected_guest *pg, *next = NULL;
    unsigned under_way = 0;

    LIST_FOREACH (pg, &d->protect->guests, link) {
        if (pg->failover)
            follow_keeper(pg);
        under_way += pg->working && !pg->ticket && daemon_now() - pg->work_began < STUCK;
        if (pg->ticket && (!next || pg->ticket < next->ticket) && !must_wait(pg))
            next = pg;
    }
    if (!next || under_way >= WORKS_AT_ONCE)
        return;

    begin_work(next);
    d->protect->changed = true; /* the next turn comes at once */
}

void protect_work(struct daemon *d, const struct survive_effect *fx)
{
    struct survive_event failed = {.kind = SURVIVE_EV_DONE, .id = fx->guest, .err = VI_ENOMEM};
    struct protected_guest *pg = protected_get(d, &fx->guest);

    if (!pg) {
        (void)protect_step(d, &failed);
        return;
    }

    pg->working = true;
    pg->work = fx->kind;
    pg->ticket = ++d->protect->tickets;
    pg->peer = fx->peer;
    pg->start_from = fx->copy;
    pg->epoch = fx->epoch;
    pg->equal = fx->equal;
    if (fx->kind == SURVIVE_FX_START)
        protected_queue_start(pg);
    if (fx->kind == SURVIVE_FX_UNMIRROR || fx->kind == SURVIVE_FX_SWITCH ||
        fx->kind == SURVIVE_FX_STAY)
        begin_work(pg); /* the guest waits */
}
