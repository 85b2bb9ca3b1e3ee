/* Carries out what the handover core decides: journal records, hypervisor calls, streams and switch
 * changes. Reports each result back to the core.
 *
 * A guest's memory takes this path on each host: hypervisor (in the agent) ⇄ socket pair ⇄ bulk
 * stream ⇄ network. The end of a stream decides nothing: the hypervisor's answers to suspend and
 * restore say whether the guest got through. */
#include "peer/daemon/handover/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "overlay/bulk/leftovers.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/handover/saved.h"
#include "peer/daemon/host/saved.h"
#include "peer/daemon/images/images.h"
#include "peer/daemon/core/rpc_fields.h"
#include "xen/stream/pages.h"

/* What a callback needs to know about the question it answers. Freed by the callback. */
struct waiting {
    struct daemon *d;
    struct vi_id id, guest;
    uint32_t domid;
    unsigned n_macs;
    uint8_t macs[TRANSFER_MACS][6];
    struct hv_description description;
};

struct transit *handover_transit(const struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (d->streams->transits[i].used && vi_id_equal(&d->streams->transits[i].id, id))
            return &d->streams->transits[i];
    return NULL;
}

static struct transit *transit_of(struct daemon *d, const struct vi_id *id, bool make)
{
    struct transit *freed = NULL;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        struct transit *t = &d->streams->transits[i];
        if (t->used && vi_id_equal(&t->id, id))
            return t;
        if (!t->used && !freed)
            freed = t;
    }
    if (!make || !freed)
        return NULL;
    memset(freed, 0, sizeof *freed);
    freed->used = true;
    freed->id = *id;
    freed->fd = freed->copying.unread = -1;
    return freed;
}

void handover_reason(struct daemon *d, const struct vi_id *id, const char *reason, bool by_itself,
                     const struct handover_wish *wish)
{
    struct transit *t = transit_of(d, id, true);
    if (!t)
        return;
    snprintf(t->reason, sizeof t->reason, "%s", reason);
    t->by_itself = by_itself;
    t->wish = *wish;
}

static void step(struct daemon *d, struct handover_event *ev)
{
    (void)handovers_step(d->handovers, daemon_now(), ev);
}

/* ---- journal ---- */

static void persisted(struct daemon *d, const struct vi_id *id, int err, const char *why)
{
    struct handover_event ev = {.kind = HANDOVER_EV_PERSISTED, .id = *id, .err = err, .why = why};
    step(d, &ev);
}

static void persist(struct daemon *d, const struct handover_effect *fx)
{
    struct handover_event ev = {.kind = HANDOVER_EV_PERSISTED,
                                .id = fx->id,
                                .err = VI_EIO,
                                .why = "the journal can't be written: its disk stalls"};
    if (!fx->len || daemon_journal(d, &fx->id, persisted, fx->data, fx->len))
        step(d, &ev);
}

/* ---- hypervisor ---- */

static struct waiting *wait_for(struct daemon *d, const struct vi_id *id)
{
    struct waiting *w = calloc(1, sizeof *w);
    if (w) {
        w->d = d;
        w->id = *id;
    }
    return w;
}

static void hv_made(struct waiting *w, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct handover_event ev = {.kind = HANDOVER_EV_HV,
                                .id = w->id,
                                .err = err,
                                .why = detail,
                                .domid = domid,
                                .domain = {.kb = kb}};
    step(w->d, &ev);
    host_look_again(w->d);
    free(w);
}

static void hv_ended(struct waiting *w, int err, const char *detail)
{
    hv_made(w, err, detail, 0, 0);
}

static void on_hv_done(void *arg, int err, const char *detail)
{
    hv_ended(arg, err, detail);
}

static void on_listed_after_destroy(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct waiting *w = arg;
    bool there = false;
    for (unsigned i = 0; !err && i < n; i++)
        there |= guests[i].domid == w->domid && vi_id_equal(&guests[i].uuid, &w->guest);
    if (err)
        hv_ended(w, VI_EIO, "this host's hypervisor can't be reached");
    else if (there)
        hv_ended(w, VI_EREFUSED, "it is in no environment here any more: use `xl destroy`");
    else
        hv_ended(w, VI_ENOTFOUND, "it is gone");
}

/* The agent also says VI_ENOTFOUND of a domain that it may not touch. */
static void on_destroyed(void *arg, int err, const char *detail)
{
    struct waiting *w = arg;
    struct hypervisor *h = host_hypervisor(w->d);
    if (err != VI_ENOTFOUND)
        hv_ended(w, err, detail);
    else if (h->ops->list(h, on_listed_after_destroy, w))
        on_listed_after_destroy(w, VI_EIO, NULL, 0);
}

static void on_restored(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct waiting *w = arg;
    handover_downtime_begins(handover_transit(w->d, &w->id));
    hv_made(w, err, detail, domid, kb);
}

/* The hypervisor answers when the guest has reconnected its devices. */
static void on_unpaused(void *arg, int err, const char *detail)
{
    struct waiting *w = arg;
    struct transit *t = handover_transit(w->d, &w->id);
    if (t)
        t->quiet_until = daemon_now();
    if (!err)
        handover_frames_unpaused(w->d, &w->id);
    hv_ended(w, err, detail);
}

static bool has_mac(const struct hv_guest *g, const struct waiting *w)
{
    for (unsigned i = 0; i < g->n_vifs; i++)
        for (unsigned k = 0; k < w->n_macs; k++)
            if (!memcmp(g->vifs[i].mac, w->macs[k], 6))
                return true;
    return false;
}

static void on_queried(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct waiting *w = arg;
    struct handover_event ev = {.kind = HANDOVER_EV_HV, .id = w->id};
    struct handover_view v;
    bool found = handover_find(w->d->handovers, &w->id, &v);
    ev.domain.known = err == 0;
    for (unsigned i = 0; !err && i < n; i++) {
        const struct hv_guest *g = &guests[i];
        if (!vi_id_equal(&g->uuid, &w->guest)) {
            ev.domain.mac_taken |= has_mac(g, w);
            ev.domain.disk_taken |= found && handover_uses_disk(g, v.guest);
            continue;
        }
        ev.domain.there = true;
        ev.domain.domid = g->domid;
        ev.domain.running = g->state == HV_RUNNING;
        ev.domain.paused = g->state == HV_PAUSED;
        ev.domain.suspended = g->state == HV_SUSPENDED;
        ev.domain.incoming = g->incoming;
        /* The two copies of a PV guest needn't have exactly the same memory, so the core must not
         * compare them. */
        ev.domain.kb = g->type == HV_PV ? 0 : g->current_kb;
    }
    step(w->d, &ev);
    free(w);
}

static struct moved *moved_of(struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (vi_id_equal(&d->streams->moved[i].id, id))
            return &d->streams->moved[i];
    return NULL;
}

static void keep_figures(struct daemon *d, const struct vi_id *id)
{
    const struct transit *t = handover_transit(d, id);
    struct moved *m = moved_of(d, id);
    struct disk_figures f;
    handover_disk_figures(d, id, &f);
    if (!m) {
        m = &d->streams->moved[d->streams->next_moved];
        d->streams->next_moved = (d->streams->next_moved + 1) % HANDOVERS_MAX;
    }
    *m = (struct moved){.id = *id, .bytes = handover_bytes(d, id), .disk_bytes = f.bytes};
    if (t) {
        m->pause = t->pause;
        m->copying = t->copying;
    }
}

static void on_stream_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct waiting *w = arg;
    struct transit *t = transit_of(w->d, &w->id, false);
    struct handover_event ev = {.kind = HANDOVER_EV_STREAM, .id = w->id, .err = err, .why = why};
    if (t) {
        if (t->incoming && !err)
            handover_downtime_begins(t);
        t->dial = NULL;
        t->incoming = NULL;
        handover_rounds_stream_ended(t);
        t->bytes = bytes;
        if (err && !bytes)
            snprintf(t->unopened, sizeof t->unopened, "%s", why);
        if (t->over)
            keep_figures(w->d, &w->id);
        t->used = !t->over;
    }
    if (err)
        vi_log(VI_LOG_INFO, "handover", "a guest's memory stream ended after %llu bytes: %s",
               (unsigned long long)bytes, why);
    step(w->d, &ev);
    free(w);
}

static int start_stream(struct daemon *d, const struct handover_effect *fx, int fd, char *why,
                        size_t cap)
{
    struct transit *t = transit_of(d, &fx->id, true);
    struct waiting *w = wait_for(d, &fx->id);
    if (!t || !w) {
        snprintf(why, cap, "out of memory");
        free(w);
        close(fd);
        return VI_ENOMEM;
    }
    t->peer = fx->peer;
    if (!fx->guest->off)
        handover_rounds_begin(d, t, fx, fd);
    t->dial = net_dial(d, &fx->peer, fx->id.b, VI_ID_SIZE, fd,
                       (uint64_t)d->cfg.migration_bandwidth * 1024, on_stream_done, w, why, cap);
    if (!t->dial) {
        handover_rounds_stream_ended(t);
        free(w);
        return VI_ENOTFOUND;
    }

    struct pack_options pack = packing_for(d, fx->guest, &stream_pages);
    net_dial_pack(t->dial, &pack, true);
    return 0;
}

/* If the stream could not be opened, the hypervisor only sees that its end is closed. */
static void on_suspended(void *arg, int err, const char *detail)
{
    struct waiting *w = arg;
    struct transit *t = transit_of(w->d, &w->id, false);
    if (t)
        handover_rounds_written(t, err);
    if (t && !err)
        handover_frames_suspended(w->d, t);
    hv_ended(w, err, err && t && t->unopened[0] ? t->unopened : detail);
}

static void on_sent_saved(void *arg, int err, const char *detail)
{
    struct waiting *w = arg;
    const struct transit *t = transit_of(w->d, &w->id, false);

    hv_ended(w, err, err && t && t->unopened[0] ? t->unopened : detail);
}

static void do_suspend(struct daemon *d, const struct handover_effect *fx, struct waiting *w)
{
    char why[HANDOVER_WHY] = "";
    int sv[2], err;
    if (handover_is_live_no_more(d, fx, why)) {
        hv_ended(w, VI_EAGAIN, why);
        return;
    }
    if (bulk_pair(sv)) {
        hv_ended(w, VI_EIO, "no socket pair can be made for its stream");
        return;
    }
    err = start_stream(d, fx, sv[1], why, sizeof why);
    if (err) {
        close(sv[0]);
        hv_ended(w, err, why);
        return;
    }

    struct hypervisor *h = host_hypervisor(d);
    err = fx->guest->off ? h->ops->send_saved(h, &w->guest, sv[0], on_sent_saved, w)
                         : h->ops->suspend(h, fx->domid, &w->guest, sv[0], on_suspended, w);
    if (err)
        hv_ended(w, err, "this host's hypervisor can't be reached");
}

static int describe_of(struct hv_description *desc, const struct handover_guest *g)
{
    return hv_description_decode(desc, g->description, g->description_len);
}

static void do_restore(struct daemon *d, const struct handover_effect *fx, struct waiting *w)
{
    struct transit *t = transit_of(d, &fx->id, false);
    int fd = t ? t->fd : -1, err;
    if (fd < 0 || describe_of(&w->description, fx->guest)) {
        hv_ended(w, VI_EPROTO, "its stream is missing, or its description can't be read");
        return;
    }
    t->fd = -1;
    handover_allot(d, &w->description, fx->guest, &fx->peer);
    envs_guard_newcomer(d, &w->description);

    struct hypervisor *h = host_hypervisor(d);
    struct offered_file saved;
    err = handover_saved_decode(fx->guest, &saved)
              ? h->ops->restore(h, &w->description, fd, on_restored, w)
              : h->ops->store_saved(h, &w->description, &saved.file, fd, on_hv_done, w);
    if (err)
        hv_ended(w, err, "this host's hypervisor can't be reached");
}

/* The disks are the true ones by now, so a saved guest's file can be tied to them. */
static void do_keep(struct daemon *d, const struct handover_effect *fx, struct waiting *w)
{
    struct hypervisor *h = host_hypervisor(d);
    bool has_come = fx->role == HANDOVER_DESTINATION;
    int err = d->streams->hooks->store(d, fx->guest, has_come);

    if (err || !has_come || !fx->guest->saved_len)
        hv_ended(w, err, "its record can't be written");
    else if ((err = h->ops->own_saved(h, &w->guest, on_hv_done, w)))
        hv_ended(w, err, "this host's hypervisor can't be reached");
}

static void do_hv(struct daemon *d, const struct handover_effect *fx)
{
    struct waiting *w = wait_for(d, &fx->id);
    int err = 0;
    if (!w) {
        struct handover_event ev = {
            .kind = HANDOVER_EV_HV, .id = fx->id, .err = VI_ENOMEM, .why = "out of memory"};
        step(d, &ev);
        return;
    }
    w->guest = fx->guest->uuid;
    w->domid = fx->domid;
    w->n_macs = fx->guest->n_macs;
    memcpy(w->macs, fx->guest->macs, sizeof w->macs);
    switch (fx->op) {
    case HANDOVER_OP_SUSPEND: do_suspend(d, fx, w); return;
    case HANDOVER_OP_RESTORE: do_restore(d, fx, w); return;
    case HANDOVER_OP_QUERY:
        err = host_hypervisor(d)->ops->list(host_hypervisor(d), on_queried, w);
        if (err)
            on_queried(w, err, NULL, 0);
        return;
    case HANDOVER_OP_RESUME:
        err = host_hypervisor(d)->ops->resume(host_hypervisor(d), fx->domid, &w->guest, on_hv_done,
                                              w);
        break;
    case HANDOVER_OP_UNPAUSE:
        err = host_hypervisor(d)->ops->unpause(host_hypervisor(d), fx->domid, &w->guest,
                                               on_unpaused, w);
        break;
    case HANDOVER_OP_DESTROY:
        err = host_hypervisor(d)->ops->destroy(host_hypervisor(d), fx->domid, &w->guest,
                                               on_destroyed, w);
        break;
    case HANDOVER_OP_KEEP: do_keep(d, fx, w); return;
    default: handover_disk_do(d, fx, on_hv_done, w); return;
    }
    if (err)
        hv_ended(w, err, "this host's hypervisor can't be reached");
}

/* ---- the core's other effects ---- */

/* While a guest is expected, this host takes part in its environments. */

static void prepare(struct daemon *d, const struct handover_effect *fx, bool on)
{
    struct transit *t = transit_of(d, &fx->id, true);
    if (!t || t->prepared == on)
        return;
    t->prepared = on;
    handover_expect(d, fx, on);
}

static void transferred(struct daemon *d, const struct handover_effect *fx, bool to_us)
{
    store_defer_sync(d->store); /* the guest waits */
    host_owner_set(d, &fx->guest->uuid, to_us ? &d->me.id : &fx->peer, fx->epoch);
    if (!fx->guest->off) { /* else no host states its addresses until it starts */
        ethernet_transferred(d, &fx->guest->env, to_us, fx->data, fx->len);
        handover_other_cards(d, fx, to_us);
        ethernet_turn(d, daemon_now()); /* stores the transfers */
    } else if (!to_us) {
        ethernet_gave_stopped(d, &fx->guest->env);
    }
    if (to_us)
        d->streams->hooks->arrived(d, fx->guest, &fx->peer);
    else
        d->streams->hooks->given(d, &fx->guest->uuid);
    (void)daemon_store_check(d, store_sync(d->store));
}

/* Without this, the guest would be started here although the source has it. */
static void returned(struct daemon *d, const struct handover_effect *fx)
{
    host_owner_set(d, &fx->guest->uuid, &fx->peer, fx->epoch + 1);
    d->streams->hooks->given(d, &fx->guest->uuid);
}

static void end_stream(struct daemon *d, const struct vi_id *id)
{
    struct transit *t = transit_of(d, id, false);
    handover_disk_end(d, id);
    if (!t)
        return;
    if (t->dial)
        net_dial_cancel(t->dial);
    if (t->incoming) /* it may be waiting for a new connection */
        bulk_server_cancel(net_bulk(d), t->incoming);
    file_close_once(&t->fd);
}

/* The decision to give the migration up is on the disk, so the guest belongs to this host again.
 * The owner must change before the guest resumes: otherwise it would be taken for a second copy. */
static void taken_back(struct daemon *d, const struct handover_effect *fx)
{
    const struct guest_owner *o = host_owner_find(d, &fx->guest->uuid);
    if (o && vi_id_equal(&o->host, &fx->peer) && o->epoch == fx->epoch)
        host_owner_set(d, &fx->guest->uuid, &d->me.id, fx->epoch + 1);
    d->streams->hooks->kept(d, fx->guest);
}

/* Notes the times from which the history gets the migration's duration and the guest's pause. */
static void timed(struct daemon *d, const struct handover_effect *fx)
{
    struct transit *t = transit_of(
        d, &fx->id, fx->state == HANDOVER_SOURCE_OFFERED || fx->state == HANDOVER_DEST_ADMITTING);
    const struct hv_guest *g = host_guest(d, &fx->guest->uuid);
    vi_time now = daemon_now();
    if (!t)
        return;
    if (fx->state == HANDOVER_SOURCE_OFFERED || fx->state == HANDOVER_DEST_ADMITTING)
        t->began = now;
    if (fx->state == HANDOVER_SOURCE_MIRRORING && !t->copying.disks_began)
        t->copying.disks_began = now;
    if (fx->state == HANDOVER_SOURCE_STREAMING && t->copying.disks_began) {
        t->copying.disks_took = now - t->copying.disks_began;
        t->copying.disks_kb = g ? host_disk_used_kb(d, g) : 0;
    }
    if (fx->state == HANDOVER_SOURCE_STREAMING && g && g->pauses)
        t->stood_kb = g->current_kb;
    if (!fx->guest->off &&
        fx->state == (t->stood_kb ? HANDOVER_SOURCE_STREAMING : HANDOVER_SOURCE_SUSPENDED))
        t->stopped_at = now;
    if (fx->state != HANDOVER_SOURCE_DESTROYING || !t->stopped_at)
        return;
    if (t->copying.rounds.stopped) /* its suspend and the last round belong to the pause */
        t->stopped_at = t->copying.rounds.began;
    else if (t->copying.rounds.suspended_at)
        t->stopped_at = t->copying.rounds.suspended_at;
    t->pause = now - t->stopped_at;
    if (t->stood_kb)
        host_standstill_measured(d, t->stood_kb, t->pause);
}

static void said_state(struct daemon *d, const struct handover_effect *fx)
{
    const char *peer = net_member_name(d, &fx->peer);
    struct event *ev =
        daemon_event(d, EVENT_OF_HANDOVER, fx->guest->name, "%s %s %s: %s%s%s", fx->guest->name,
                     fx->role == HANDOVER_SOURCE ? "to" : "from", peer,
                     handover_state_text(fx->state), fx->why[0] ? ", " : "", fx->why);
    timed(d, fx);
    daemon_event_done(d, ev);
    if (fx->state == HANDOVER_SOURCE_ACCEPTED)
        handover_tell_progress(d, fx, MIGRATION_BEGINS);
}

static void over(struct daemon *d, const struct handover_effect *fx)
{
    struct transit *t = transit_of(d, &fx->id, false);
    handover_disk_end(d, &fx->id);
    if (fx->guest->saved_len)
        host_saved_changed(d); /* one of the two files is waste now */
    if (fx->role == HANDOVER_DESTINATION)
        prepare(d, fx, false);
    else
        handover_disk_learn(d, fx);
    handover_paces_over(d, fx, t);
    if (fx->role == HANDOVER_SOURCE && !handover_is_superseded(d, fx))
        d->streams->hooks->moved(d, &fx->guest->uuid, &fx->peer, fx->err, fx->why, true);
    else if (fx->role == HANDOVER_DESTINATION && !fx->err)
        d->streams->hooks->came(d, &fx->guest->uuid);
    handover_record_over(d, fx, t);
    if (!fx->err)
        handover_tell_progress(d, fx,
                               fx->role == HANDOVER_SOURCE ? MIGRATION_LEFT : MIGRATION_CAME);
    if (fx->role == HANDOVER_SOURCE && fx->err)
        taken_back(d, fx);
    if (fx->role == HANDOVER_SOURCE && !fx->err)
        (void)host_guests_changed(d); /* the list still has the suspended domain */
    else
        host_look_again(d);
    if (t) {
        keep_figures(d, &fx->id);
        t->over = true;
        t->used = t->dial != NULL;
    }
}

static void perform(struct daemon *d, const struct handover_effect *fx)
{
    switch (fx->kind) {
    case HANDOVER_FX_SEND:
        if (fx->len)
            (void)net_send(d, &fx->peer, MESH_CHANNEL_HANDOVER, fx->data, fx->len);
        break;
    case HANDOVER_FX_PERSIST: persist(d, fx); break;
    case HANDOVER_FX_HV: do_hv(d, fx); break;
    case HANDOVER_FX_ADMIT: handover_admit(d, &fx->id, &fx->peer, fx->guest, daemon_now()); break;
    case HANDOVER_FX_PREPARE: prepare(d, fx, true); break;
    case HANDOVER_FX_UNPREPARE: prepare(d, fx, false); break;
    case HANDOVER_FX_ACTIVATE: transferred(d, fx, true); break;
    case HANDOVER_FX_GIVEN: transferred(d, fx, false); break;
    case HANDOVER_FX_RETURNED: returned(d, fx); break;
    case HANDOVER_FX_END_STREAM: end_stream(d, &fx->id); break;
    case HANDOVER_FX_STATE:
        if (fx->role == HANDOVER_SOURCE && fx->state == HANDOVER_SOURCE_RESUMING)
            taken_back(d, fx);
        handover_frames_follow(d, fx);
        said_state(d, fx);
        break;
    case HANDOVER_FX_OVER:
        handover_frames_follow(d, fx);
        over(d, fx);
        break;
    case HANDOVER_FX_FORGET: daemon_journal_forget(d, &fx->id); break;
    }
}

/* A host of another domain is heard only while it takes part in some environment. */
static bool has_outlived_environment(struct daemon *d, const struct handover_view *v)
{
    if (v->state != HANDOVER_DEST_ABORTED || net_is_member(d, &v->peer))
        return false;

    const struct env *e = envs_by_id(d, &v->guest->env);
    return !e || e->removed;
}

/* Otherwise these would wait for ever, and some would keep their environments on this host. */
static void end_with_unreachable_hosts(struct daemon *d)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && (net_is_revoked(d, &v.peer) || has_outlived_environment(d, &v)))
            step(d, &(struct handover_event){.kind = HANDOVER_EV_REVOKED, .id = v.id});
        else if (handover_is_suspended_in_vain(d, &v))
            step(d, &(struct handover_event){.kind = HANDOVER_EV_CANCEL,
                                             .id = v.id,
                                             .absent = true,
                                             .why = "the destination is absent"});
}

void handover_turn(struct daemon *d, vi_time now)
{
    static struct handover_effect copy;
    static struct handover_guest guest;
    const struct handover_effect *fx;
    if (handovers_deadline(d->handovers) <= now) {
        struct handover_event tick = {.kind = HANDOVER_EV_TICK};
        step(d, &tick);
        end_with_unreachable_hosts(d);
    }
    handover_admit_turn(d, now);
    handover_crowding_turn(d, now);
    handover_rounds_turn(d, now);
    while ((fx = handovers_effect(d->handovers))) {
        copy = *fx;
        if (fx->guest) {
            guest = *fx->guest;
            copy.guest = &guest;
        }
        perform(d, &copy);
    }
    handover_warn(d, now);
    if (!handover_in_downtime(d))
        bulk_free_leftovers(true);
}

vi_time handover_deadline(const struct daemon *d)
{
    vi_time t = host_recovered(d) ? handovers_deadline(d->handovers) : VI_NEVER,
            admit = d->streams->next_admit, rounds = handover_rounds_deadline(d);
    t = rounds < t ? rounds : t;
    if (d->streams->next_crowding)
        t = vi_earlier(t, d->streams->next_crowding);
    return admit && admit < t ? admit : t;
}

void handover_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct handover_event ev = {
        .kind = HANDOVER_EV_MESSAGE, .peer = *from, .data = data, .len = len};
    vi_log(VI_LOG_DEBUG, "handover", "%zu bytes from %s", len, net_member_name(d, from));
    /* Before the journal is read, the core would answer that it doesn't know a handover which is in
     * it, and the other host would act on that. So it stays silent. */
    if (host_recovered(d))
        step(d, &ev);
}

void handover_witnessed(struct daemon *d, const struct handover_event *ev)
{
    (void)handovers_step(d->handovers, daemon_now(), ev);
}

/* ---- opening ---- */

static bool memory_comes(void *d)
{
    return host_memory_comes(d);
}

int handover_open(struct daemon *d, char *why, size_t cap)
{
    struct handover_config c = {.self = d->me.id,
                                .arg = d,
                                .key_of = net_key_of,
                                .fault = daemon_fault,
                                .memory_comes = memory_comes,
                                .allows = d->streams->hooks->allows};
    handover_paces_load(d);
    store_journal_id(d->store, &c.journal);
    memcpy(c.sign_key, d->me.ed_sk, sizeof c.sign_key);
    d->handovers = handovers_new(&c, &d->rng, daemon_now());
    if (!d->handovers)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    return 0;
}

void handover_close(struct daemon *d)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (d->streams->transits[i].used) {
            if (d->streams->transits[i].dial)
                net_dial_cancel(d->streams->transits[i].dial);
            file_close_once(&d->streams->transits[i].fd);
            handover_rounds_stream_ended(&d->streams->transits[i]);
        }
    disk_streams_close(d);
    packing_tidy(d, true);
    bulk_free_leftovers(false);
}

void handover_free(struct daemon *d)
{
    if (d->streams)
        salvage_forget(d, true);
    handovers_free(d->handovers);
    free(d->streams);
}

uint64_t handover_bytes(const struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct transit *t = &d->streams->transits[i];
        if (t->used && vi_id_equal(&t->id, id))
            return t->dial ? net_dial_bytes(t->dial) : t->bytes;
    }
    return 0;
}

void handover_drop_peer(struct daemon *d, const struct vi_id *peer)
{
    bulk_server_drop(net_bulk(d), peer);
    handover_disk_drop_peer(d, peer);
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (d->streams->transits[i].dial && vi_id_equal(&d->streams->transits[i].peer, peer))
            net_dial_cancel(d->streams->transits[i].dial);
}

/* ---- after a restart ---- */

void handover_boot(struct daemon *d)
{
    handovers_set_boot(d->handovers, &host_machine(d)->boot_id);
}

void handover_record(struct daemon *d, const struct vi_id *id, const void *record, size_t len)
{
    struct handover_event ev = {.kind = HANDOVER_EV_RECORD, .id = *id, .data = record, .len = len};
    int err = handovers_step(d->handovers, daemon_now(), &ev);
    if (err)
        daemon_warn(
            d, WARN_GUEST,
            "the migration %s can't be continued from the journal: %s; if `xl list` shows a "
            "suspended guest here, and no other host has it, `xl unpause` lets it run",
            ID_TEXT_OF(id), vi_strerror(err));
}

void handover_records_end(struct daemon *d)
{
    struct handover_event end = {.kind = HANDOVER_EV_RECORDS_END};
    step(d, &end);
}

/* ---- incoming streams ---- */
bool handover_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                      size_t len)
{
    struct vi_id id;
    if (len != VI_ID_SIZE)
        return false;
    memcpy(id.b, purpose, VI_ID_SIZE);
    return handover_expects_stream(d->handovers, &id, peer);
}

int handover_stream(struct daemon *d, const uint8_t *purpose, bulk_done **done, void **done_arg)
{
    struct handover_event ev = {.kind = HANDOVER_EV_ARRIVING};
    struct waiting *w;
    struct handover_view v;
    struct transit *t;
    int sv[2];
    memcpy(ev.id.b, purpose, VI_ID_SIZE);
    t = transit_of(d, &ev.id, true);
    w = wait_for(d, &ev.id);
    if (!t || !w || t->fd >= 0 || bulk_pair(sv)) {
        free(w);
        return -1;
    }
    t->fd = sv[0];
    *done = on_stream_done;
    t->incoming = *done_arg = w;
    if (handover_find(d->handovers, &ev.id, &v))
        packing_let_in(d, v.guest, NULL, w);
    step(d, &ev);
    return sv[1];
}

struct handover_streams *handover_streams_new(const struct handover_hooks *hooks)
{
    struct handover_streams *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->hooks = hooks;
    LIST_INIT(&s->disk_moves);
    LIST_INIT(&s->beginnings);
    LIST_INIT(&s->tried);
    LIST_INIT(&s->salvages);
    return s;
}
