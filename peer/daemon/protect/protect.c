/* Runs the survive core: gives it its records, messages and the time, and carries out its
 * effects. */
#include "peer/daemon/protect/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"

#define LOOK_EVERY (1 * VI_SEC)
#define STOP_MOST  (10 * VI_SEC) /* the supervisor waits longer */
/* A tick answers this host's own questions, which asks for another. The rest waits for the loop's
 * next iteration. */
#define TICKS_A_TURN         8
#define STORE_WAITS_A_TENURE 4 /* an owner waits for its store for that part of a tenure */
#define MIRROR_ENDED         "the mirror has ended: "

int protect_step(struct daemon *d, const struct survive_event *ev)
{
    return survive_step(d->survive, daemon_now(), ev);
}

/* ---- the store ---- */

static enum store_kind store_kind_for(enum survive_record_kind kind)
{
    return kind == SURVIVE_RECORD_REGISTER ? STORE_REGISTER : STORE_REPLICA;
}

static int save_records(void *arg, const struct survive_record *records, unsigned n)
{
    struct daemon *d = arg;
    int err = store_begin(d->store);

    for (const struct survive_record *r = records; !err && r < records + n; r++) {
        enum store_kind kind = store_kind_for(r->kind);
        err = r->len ? store_put(d->store, kind, &r->key, r->data, r->len)
                     : store_delete(d->store, kind, &r->key);
        if (err == VI_ENOTFOUND)
            err = 0;
    }

    err = store_end(d->store, err);
    daemon_warn(d, WARN_STORE, err ? "%s" : NULL, store_error(d->store));
    return err;
}

/* A host that forgot a promise or a replica could let a guest run twice, so it doesn't start. */
static int load_records(struct daemon *d, enum survive_record_kind kind, char *why, size_t cap)
{
    struct store_rows r = store_rows(d->store, store_kind_for(kind));
    int err = 0;
    while (store_next(&r)) {
        struct survive_event ev = {
            .kind = SURVIVE_EV_RECORD, .record = kind, .id = r.key, .data = r.value, .len = r.len};
        if (!err)
            err = protect_step(d, &ev);
    }

    if (r.err || err)
        snprintf(why, cap, "what this host has stored about protected guests can't be read: %s",
                 r.err ? store_error(d->store) : vi_strerror(err));
    return r.err ? r.err : err;
}

/* ---- effects ---- */

static enum survive_mirror mirror_state(void *arg, const struct vi_id *guest,
                                        const struct vi_id *copy, char why[SURVIVE_WHY])
{
    struct standby_figures f;

    (void)guest;
    standby_figures(arg, copy, &f);
    if (f.why[0])
        snprintf(why, SURVIVE_WHY, MIRROR_ENDED "%.*s", SURVIVE_WHY - (int)sizeof MIRROR_ENDED,
                 f.why);
    if (f.state == STANDBY_WHOLE && f.slow)
        return SURVIVE_MIRROR_SLOW;
    if (f.synced)
        return SURVIVE_MIRROR_SYNCED;

    return f.state == STANDBY_WHOLE     ? SURVIVE_MIRROR_WHOLE
           : f.state == STANDBY_COPYING ? SURVIVE_MIRROR_COPYING
                                        : SURVIVE_MIRROR_BROKEN;
}

static void begin_mirror(struct daemon *d, const struct survive_effect *fx)
{
    const struct protected_guest *pg = protected_find(d, &fx->guest);
    struct standby_disks disks;

    if (!pg)
        return;
    disks = protected_disks(pg);
    (fx->kind == SURVIVE_FX_MIRROR ? standby_mirror : standby_mirror_beside)(d, &disks, &fx->copy,
                                                                             &fx->peer);
}

static void tell_handover(struct daemon *d, const struct survive_effect *fx)
{
    struct standby_figures f;

    standby_figures(d, &fx->copy, &f);
    if (fx->handover.kind == HANDOVER_EV_PROGRESS && f.sectors)
        handover_standby_fills(d, &fx->handover.id, f.in_sync, f.bytes);
    handover_witnessed(d, &fx->handover);
}

bool protect_watchdog_fails(const struct daemon *d, const struct fence_facts *f)
{
    return !f->watchdog && strcmp(d->cfg.watchdog, "no") != 0;
}

static void on_fenced(void *arg, int err, const struct fence_facts *f)
{
    struct daemon *d = arg;
    struct survive_event ev = {.kind = SURVIVE_EV_FENCED,
                               .err = err,
                               .watchdog = !err && f->watchdog,
                               .watchdog_fails = !err && protect_watchdog_fails(d, f)};

    if (!err) {
        d->protect->fence = *f;
        d->protect->fence_known = true;
    }
    (void)protect_step(d, &ev);
}

static void tell_fence(struct daemon *d)
{
    struct {
        struct survive_tenure decided[SURVIVE_REPLICAS];
        struct fence_tenure told[SURVIVE_REPLICAS];
    } *t = malloc(sizeof *t);
    unsigned n = t ? survive_tenures(d->survive, t->decided) : 0;
    int err = VI_ENOMEM;

    for (unsigned i = 0; i < n; i++)
        t->told[i] =
            (struct fence_tenure){t->decided[i].guest, t->decided[i].until, t->decided[i].reset_by};

    if (t)
        err = agent_fence(host_agent(d), d->protect->life, t->told, n, on_fenced, d);
    free(t);
    if (err)
        on_fenced(d, err, NULL);
}

static void perform(struct daemon *d, const struct survive_effect *fx)
{
    switch (fx->kind) {
    case SURVIVE_FX_SEND:
        (void)net_send(d, &fx->peer, MESH_CHANNEL_SURVIVE, fx->data, fx->len);
        break;
    case SURVIVE_FX_FENCE: tell_fence(d); break;
    case SURVIVE_FX_HANDOVER: tell_handover(d, fx); break;
    case SURVIVE_FX_MIRROR:
    case SURVIVE_FX_MIRROR_BESIDE: begin_mirror(d, fx); break;
    case SURVIVE_FX_FREEZE: standby_freeze(d, &fx->copy); break;
    case SURVIVE_FX_ABANDON: standby_abandon(d, &fx->copy); break;
    default: protect_work(d, fx); break;
    }
}

/* ---- the turn ---- */

/* While this process waits for its disk, it renews no tenure. */
static void limit_waits(struct daemon *d)
{
    struct survive_view v;
    bool owns = false;

    for (unsigned pos = 0; !owns && survive_next(d->survive, &pos, &v);)
        owns = protect_owns(&v);
    store_patience(d->store,
                   owns ? (vi_time)d->cfg.protect_tenure * VI_SEC / STORE_WAITS_A_TENURE : 0);
}

/* A witness writes nothing until a takeover, and must know before then whether it could. */
static void look_at_store(struct daemon *d, vi_time now)
{
    struct survive_event ev = {.kind = SURVIVE_EV_AILS, .ails = host_state_is_full(d)};
    unsigned pos = 0;
    vi_time until;

    if (now >= d->protect->next_try &&
        (!LIST_EMPTY(&d->protect->guests) || survive_witnessed(d->survive, &pos, &until))) {
        d->protect->next_try = now + (vi_time)d->cfg.protect_tenure * VI_SEC;
        store_try_disk(d->store);
    }

    if (ev.ails != d->protect->ails)
        (void)protect_step(d, &ev);
    d->protect->ails = ev.ails;
}

static void look(struct daemon *d, vi_time now)
{
    struct protect *p = d->protect;

    p->next_look = now + LOOK_EVERY;
    if (p->drained != host_draining(d)) {
        struct survive_event ev = {.kind = SURVIVE_EV_DRAINED, .drained = host_draining(d)};
        p->drained = ev.drained;
        (void)protect_step(d, &ev);
    }

    look_at_store(d, now);
    protect_look_at_guests(d, now);
    protected_sweep(d, now);
    protect_settle_strays(d);
    protect_compare_raid(d, now);
    if (!p->stop_by)
        protect_warn(d, now);
    p->changed |= !LIST_EMPTY(&p->guests) || p->stop_by;
}

/* A guest that is being restored, cloned or created gets its record just after its disks. A stop in
 * between would leave those without a guest. */
static bool may_stop(struct daemon *d)
{
    unsigned pos = 0;

    return survive_stopped(d->survive) && !host_next_restored(d, &pos);
}

static void stop_if_ready(struct daemon *d, vi_time now)
{
    struct survive_view v;
    unsigned pos = 0;

    if (!d->protect->stop_by || (now < d->protect->stop_by && !may_stop(d)))
        return;

    while (survive_next(d->survive, &pos, &v))
        if (protect_owns(&v) && !v.free && !v.off)
            vi_log(VI_LOG_WARN, "protect",
                   "%s is paused, and another host may start it: its witnesses have not confirmed "
                   "that this host keeps it while Violin is stopped",
                   protected_name(d, &v.entry->guest));
    daemon_stop(d, 0);
}

void protect_turn(struct daemon *d, vi_time now)
{
    struct survive_event tick = {.kind = SURVIVE_EV_TICK};
    struct protect *p = d->protect;
    struct survive_effect fx;

    if (now >= p->next_look)
        look(d, now);
    for (unsigned i = 0; i < TICKS_A_TURN && protect_deadline(d) <= daemon_now(); i++) {
        p->changed = false;
        p->mirror_changes = standby_changes(d);
        (void)protect_step(d, &tick);
        while (survive_effect(d->survive, &fx))
            perform(d, &fx);
        limit_waits(d);
    }

    protect_work_turn(d);
    stop_if_ready(d, now);
}

vi_time protect_deadline(const struct daemon *d)
{
    if (d->stopping)
        return VI_NEVER;
    if (d->protect->changed || d->protect->mirror_changes != standby_changes(d))
        return 0;
    return survive_deadline(d->survive);
}

/* ---- for other folders ---- */

void protect_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct survive_event ev = {.kind = SURVIVE_EV_MESSAGE, .id = *from, .data = data, .len = len};
    (void)protect_step(d, &ev);
}

bool protect_allows(void *arg, const struct vi_id *handover, const struct vi_id *guest,
                    enum handover_gate gate)
{
    struct daemon *d = arg;

    /* A disk was just attached or detached, so the protection ends in a moment. */
    if (gate == HANDOVER_GATE_OFFER && host_guest_protected(d, guest) &&
        protect_moves_other_disks(d, handover))
        return false;
    return survive_allows(d->survive, handover, guest, gate);
}

static vi_time wall(void *arg)
{
    vi_time now = vi_clock_wall();
    (void)arg;
    return now > 0 ? now : 1;
}

int protect_open(struct daemon *d, char *why, size_t cap)
{
    struct survive_config c = {.self = d->me.id,
                               .life = store_life(d->store),
                               .tenure = (vi_time)d->cfg.protect_tenure * VI_SEC,
                               .handovers = d->handovers,
                               .hooks = {.arg = d,
                                         .save = save_records,
                                         .facts = protect_facts,
                                         .witnesses = protect_witnesses,
                                         .standbys = protect_standbys,
                                         .fitness = protect_fitness,
                                         .lacks_cpus = protect_lacks_cpus,
                                         .mirror = mirror_state,
                                         .owner_is_absent = protect_owner_is_absent,
                                         .wall = wall,
                                         .fault = daemon_fault}};
    int err;

    d->protect = calloc(1, sizeof *d->protect);
    d->survive = survive_new(&c, &d->rng);
    if (!d->protect || !d->survive)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");

    d->protect->life = c.life;
    d->protect->opened = daemon_now();
    err = load_records(d, SURVIVE_RECORD_REGISTER, why, cap);
    if (!err)
        err = load_records(d, SURVIVE_RECORD_REPLICA, why, cap);
    if (!err)
        protected_load(d);
    return err;
}

void protect_boot(struct daemon *d)
{
    struct survive_event ev = {.kind = SURVIVE_EV_BOOTED, .id = host_machine(d)->boot_id};
    (void)protect_step(d, &ev);
}

void protect_stop(struct daemon *d)
{
    struct survive_event ev = {.kind = SURVIVE_EV_STOP};

    if (d->protect->stop_by)
        return;
    d->protect->stop_by = daemon_now() + STOP_MOST;
    (void)protect_step(d, &ev);
    stop_if_ready(d, daemon_now());
}

bool protect_may_leave(struct daemon *d)
{
    if (!d->protect->leaving)
        (void)protect_step(d, &(struct survive_event){.kind = SURVIVE_EV_LEAVE});
    d->protect->leaving = true;
    return survive_may_leave(d->survive, daemon_now());
}

void protect_free(struct daemon *d)
{
    struct protected_guest *pg;

    while (d->protect && (pg = LIST_FIRST(&d->protect->guests))) {
        LIST_REMOVE(pg, link);
        free(pg);
    }
    free(d->protect);
    survive_free(d->survive);
}
