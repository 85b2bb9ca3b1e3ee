/* Does the core's work on a guest, each as a chain of steps that may be repeated from the start.
 *
 *   start   promote the disks → look for the guest → make it → announce it → let it run
 *   evict   end its mirror → look for the guest → destroy it → retire its disks
 *
 * An error ends the chain, and the core asks again. */
#include "peer/protect/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/shared/shared.h"

#define UNREACHABLE "this host's hypervisor can't be reached"
/* Each work syncs the store a few times. All guests of a dead host at once would keep the event
 * loop from renewing tenures, and the first of them from running. */
#define WORKS_AT_ONCE 4
#define STUCK         (30 * VI_SEC) /* then a work doesn't hold the others up any more */

static void on_work_done(void *arg, int err, const char *detail)
{
    struct ward *w = arg;
    struct survive_event ev = {.kind = SURVIVE_EV_DONE, .id = w->guest, .err = err, .why = detail};
    w->working = false;
    host_look_again(w->d);
    host_disks_changed(w->d);
    (void)protect_step(w->d, &ev);
}

/* Ends the work if there is an error. */
static bool has_failed(struct ward *w, int err, const char *detail)
{
    if (err)
        on_work_done(w, err, detail);
    return err != 0;
}

typedef void disks_work(struct daemon *d, const struct standby_disks *disks, hv_done *done,
                        void *arg);

static void with_disks(struct ward *w, disks_work *work, hv_done *then)
{
    struct standby_disks disks = ward_disks(w);
    work(w->d, &disks, then, w);
}

/* The daemon's list may be a second old, which isn't good enough to make or destroy a guest. */
static void look_for_guest(struct ward *w, hv_list_done *then)
{
    struct hypervisor *h = host_hypervisor(w->d);
    (void)has_failed(w, h->ops->list(h, then, w), UNREACHABLE);
}

static const struct hv_guest *guest_among(const struct ward *w, const struct hv_guest *guests,
                                          unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (vi_id_equal(&guests[i].uuid, &w->guest))
            return &guests[i];
    return NULL;
}

/* ---- start ---- */

static void announce(struct ward *w)
{
    const struct hv_description *desc = &w->recipe.description;
    unsigned announced = 0;
    for (unsigned i = 0; i < desc->n_vifs; i++) {
        struct transfer t = {.guest = w->guest,
                             .env = desc->vifs[i].environment,
                             .from = w->peer,
                             .to = w->d->me.id,
                             .epoch = w->epoch};
        if (announced & 1U << i || vi_id_is_zero(&t.env))
            continue;
        for (unsigned k = i; k < desc->n_vifs; k++)
            if (vi_id_equal(&desc->vifs[k].environment, &t.env)) {
                memcpy(t.macs[t.n_macs++], desc->vifs[k].mac, 6);
                announced |= 1U << k;
            }
        ethernet_taken_over(w->d, &t);
    }
}

/* From now on this host keeps the guest like one that has migrated here. */
static void keep(struct ward *w)
{
    const struct hv_description *desc = &w->recipe.description;
    struct handover_guest g = {.uuid = w->guest,
                               .env = desc->vifs[0].environment,
                               .kb = w->recipe.kb,
                               .boot_kb = desc->target_kb,
                               .n_disks = w->recipe.n_disks};
    int len = hv_description_encode(desc, g.description, sizeof g.description);
    if (len < 0)
        return; /* guests/ describes it by itself in a moment */
    g.description_len = (size_t)len;
    memcpy(g.disks, w->recipe.disk, sizeof g.disks);
    guests_arrived(w->d, &g);
}

static void on_runs(void *arg, int err, const char *detail)
{
    struct ward *w = arg;
    const char *name = ward_name(w->d, &w->guest);
    struct event *ev;
    if (has_failed(w, err, detail))
        return;
    ev = daemon_event(w->d, EVENT_OF_PROTECT, name, "%s is started again on %s", name,
                      w->d->me.name);
    event_word(ev, "to", w->d->me.name);
    event_number(ev, "start_s", (double)(daemon_now() - w->work_began) / VI_SEC);
    daemon_history(w->d, ev);
    keep(w);
    on_work_done(w, 0, "");
}

static void on_made(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct ward *w = arg;
    struct hypervisor *h = host_hypervisor(w->d);
    (void)kb;
    if (has_failed(w, err, detail))
        return;
    host_copy_forget(w->d, &w->guest); /* somebody may have started one here before */
    announce(w);
    (void)has_failed(w, h->ops->unpause(h, domid, &w->guest, on_runs, w), UNREACHABLE);
}

static void make_guest(void *arg, int err, const char *detail)
{
    struct ward *w = arg;
    struct hypervisor *h = host_hypervisor(w->d);
    if (!has_failed(w, err, detail))
        (void)has_failed(w, h->ops->create(h, &w->recipe.description, on_made, w), UNREACHABLE);
}

/* A domain that doesn't run may be half made, or hold memory that is older than the disks. */
static void on_listed_for_start(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct ward *w = arg;
    struct hypervisor *h = host_hypervisor(w->d);
    const struct hv_guest *g = err ? NULL : guest_among(w, guests, n);
    if (!g)
        make_guest(w, err, UNREACHABLE);
    else if (g->state == HV_RUNNING)
        on_runs(w, 0, "");
    else
        (void)has_failed(w, h->ops->destroy(h, g->domid, &w->guest, make_guest, w), UNREACHABLE);
}

static void on_promoted(void *arg, int err, const char *detail)
{
    if (!has_failed(arg, err, detail))
        look_for_guest(arg, on_listed_for_start);
}

static void start(struct ward *w)
{
    struct standby_disks disks = ward_disks(w);
    struct daemon *d = w->d;
    const char *name = ward_name(d, &w->guest);
    if (has_failed(w, w->hash ? 0 : VI_ENOTFOUND, "this host has lost its description"))
        return;
    if (!host_owns(d, &w->guest) || host_guest_epoch(d, &w->guest) < w->epoch) {
        char from[CERT_NAME_MAX + 1];
        struct event *ev;
        envs_absent_name(d, &w->peer, from);
        ev = daemon_event(d, EVENT_OF_PROTECT, name,
                          "%s takes %s over from %s, which has fallen silent", d->me.name, name,
                          from);
        event_word(ev, "from", from);
        event_word(ev, "to", d->me.name);
        daemon_history(d, ev);
        host_owner_set(d, &w->guest, &d->me.id, w->epoch);
    }
    w->epoch = host_guest_epoch(d, &w->guest);
    w->ends = false;
    standby_promote(d, &disks, &w->start_from, on_promoted, w);
}

/* ---- evict ---- */

static void on_destroyed(void *arg, int err, const char *detail)
{
    if (!has_failed(arg, err, detail))
        with_disks(arg, standby_retire, on_work_done);
}

static void on_listed_for_eviction(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct ward *w = arg;
    struct hypervisor *h = host_hypervisor(w->d);
    const struct hv_guest *g = err ? NULL : guest_among(w, guests, n);
    if (!g)
        on_destroyed(w, err, UNREACHABLE);
    else
        (void)has_failed(w, h->ops->destroy(h, g->domid, &w->guest, on_destroyed, w), UNREACHABLE);
}

static void on_unmirrored(void *arg, int err, const char *detail)
{
    if (!has_failed(arg, err, detail))
        look_for_guest(arg, on_listed_for_eviction);
}

/* A domain can't be destroyed while its writes wait, so the mirror ends first. The fence has paused
 * the guest, which therefore never learns that they are done. */
static void evict(struct ward *w)
{
    struct daemon *d = w->d;
    const char *name = ward_name(d, &w->guest);
    if (host_owns(d, &w->guest)) {
        struct event *ev =
            daemon_event(d, EVENT_OF_PROTECT, name,
                         "%s was taken over by %s: what is left of it here is removed", name,
                         net_member_name(d, &w->peer));
        event_word(ev, "from", d->me.name);
        event_word(ev, "to", net_member_name(d, &w->peer));
        daemon_history(d, ev);
        guests_given(d, &w->guest);
        host_owner_learn(d, &w->guest, &w->peer, w->epoch);
    }
    w->said_holds = w->ends = false;
    with_disks(w, standby_unmirror, on_unmirrored);
}

/* ---- discard ---- */

static void discard(struct ward *w)
{
    const struct recipe *r = &w->recipe;
    if (r->description.kept && r->n_disks)
        provision_copies_left(w->d, &r->description.vifs[0].environment, &w->guest, r->disk,
                              r->n_disks);
    with_disks(w, standby_discard, on_work_done);
}

/* ---- the queue ---- */

static void on_writers(void *arg, enum run_writers writers, const char *why)
{
    struct ward *w = arg;
    struct survive_view v;
    struct run_facts facts = {.takeover = true,
                              .leased = survive_find(w->d->survive, &w->guest, &v) &&
                                        (v.free || v.until > daemon_now()),
                              .writers = writers};
    enum run_verdict verdict = may_run_here(&facts);
    const char *name = ward_name(w->d, &w->guest);

    /* Standbys take turns at failing, so none may fail long enough for a warning. */
    if (writers == WRITERS_OTHER && !w->writer_named)
        daemon_history(w->d, daemon_event(w->d, EVENT_OF_PROTECT, name,
                                          "%s can't be started here: %s", name, why));
    w->writer_named = writers == WRITERS_OTHER;

    if (verdict == RUN_YES)
        start(w);
    else
        on_work_done(w, VI_EAGAIN,
                     verdict == RUN_NO_LEASE ? "its witnesses don't answer any more" : why);
}

static void start_if_it_may(struct ward *w)
{
    const struct hv_description *desc = &w->recipe.description;
    if (!w->hash || !storage_count(desc->disks, desc->n_disks))
        on_writers(w, WRITERS_NONE, "");
    else if (shared_start_ask(w->d, desc, &w->peer, on_writers, w))
        on_writers(w, WRITERS_UNKNOWN, run_verdict_text(RUN_ASK_WRITERS));
}

static void begin_work(struct ward *w)
{
    w->ticket = 0;
    w->work_began = daemon_now();
    switch (w->work) {
    case SURVIVE_FX_START: start_if_it_may(w); break;
    case SURVIVE_FX_EVICT: evict(w); break;
    case SURVIVE_FX_UNMIRROR: with_disks(w, standby_unmirror, on_work_done); break;
    default: discard(w); break;
    }
}

void protect_work_turn(struct daemon *d)
{
    struct ward *w, *next = NULL;
    unsigned under_way = 0;
    LIST_FOREACH (w, &d->protect->wards, link) {
        under_way += w->working && !w->ticket && daemon_now() - w->work_began < STUCK;
        /* A copy that is still being made would be left over by a discard. */
        if (w->ticket && !(w->busy && w->work == SURVIVE_FX_DISCARD) &&
            (!next || w->ticket < next->ticket))
            next = w;
    }
    if (!next || under_way >= WORKS_AT_ONCE)
        return;
    begin_work(next);
    d->protect->changed = true; /* the next turn comes at once */
}

void protect_work(struct daemon *d, const struct survive_effect *fx)
{
    struct survive_event failed = {.kind = SURVIVE_EV_DONE, .id = fx->guest, .err = VI_ENOMEM};
    struct ward *w = ward_get(d, &fx->guest);
    if (!w) {
        (void)protect_step(d, &failed);
        return;
    }
    w->working = true;
    w->work = fx->kind;
    w->ticket = ++d->protect->tickets;
    w->peer = fx->peer;
    w->start_from = fx->copy;
    w->epoch = fx->epoch;
    if (fx->kind == SURVIVE_FX_UNMIRROR) /* the guest's writes wait for it */
        begin_work(w);
}
