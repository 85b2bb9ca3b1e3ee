/* What both sides of a handover share: distributes events to source.c and dest.c, and manages
 * effects, records and operators' decisions. See handover.h. */
#include "policy/handover/handover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "policy/handover/internal.h"

const char *const handover_fault_points[] = {
    "handover.streaming.journalled", "handover.suspended.journalled", "handover.go.journalled",
    "handover.aborted.journalled", "handover.done.journalled", "handover.receiving.journalled",
    "handover.restored.journalled", "handover.owned.journalled", "handover.running.journalled",
    "handover.dest-aborted.journalled", "handover.stream.arriving", "handover.offer.sent",
    "handover.refuse.sent", "handover.reserve.sent", "handover.accept.sent", "handover.ready.sent",
    "handover.renew.sent", "handover.restored.sent", "handover.go.sent", "handover.running.sent",
    "handover.done.sent", "handover.abort.sent", "handover.aborted.sent", "handover.ask.sent",
    "handover.unknown.sent", "handover.lost.sent",
    /* for guests with disks */
    "handover.mirroring.journalled", "handover.complete.journalled", "handover.synced.sent",
    "handover.complete.sent", "handover.disks.made", "handover.disks.mirrored",
    "handover.disks.owned", "handover.disks.retired", "handover.disks.discarded",
    /* for destinations that understand it */
    "handover.memory.sent",
    /* for an offer in parts */
    "handover.part.sent", "handover.part.arrived", NULL};

const char *handover_state_text(enum handover_state st)
{
    switch (st) {
    case HANDOVER_SOURCE_OFFERED: return "offered";
    case HANDOVER_SOURCE_ACCEPTED: return "accepted";
    case HANDOVER_SOURCE_STREAMING: return "streaming";
    case HANDOVER_SOURCE_SUSPENDED: return "suspended";
    case HANDOVER_SOURCE_CHECKING:
    case HANDOVER_DEST_CHECKING: return "checking";
    case HANDOVER_SOURCE_GO: return "go";
    case HANDOVER_SOURCE_DESTROYING: return "destroying";
    case HANDOVER_SOURCE_DONE:
    case HANDOVER_DEST_DONE: return "done";
    case HANDOVER_SOURCE_ABORTING:
    case HANDOVER_DEST_ABORTING: return "aborting";
    case HANDOVER_SOURCE_RESUMING: return "resuming";
    case HANDOVER_SOURCE_ABORTED:
    case HANDOVER_DEST_ABORTED: return "aborted";
    case HANDOVER_SOURCE_REFUSED: return "refused";
    case HANDOVER_SOURCE_MIRRORING: return "mirroring";
    case HANDOVER_SOURCE_SYNCING: return "syncing";
    case HANDOVER_SOURCE_SYNCED: return "synced";
    case HANDOVER_DEST_ADMITTING: return "admitting";
    case HANDOVER_DEST_RESERVED: return "reserved";
    case HANDOVER_DEST_PREPARING: return "preparing";
    case HANDOVER_DEST_READY: return "ready";
    case HANDOVER_DEST_RESTORING: return "restoring";
    case HANDOVER_DEST_RESTORED: return "restored";
    case HANDOVER_DEST_OWNED: return "owned";
    case HANDOVER_DEST_RUNNING: return "running";
    case HANDOVER_DEST_LOST: return "lost";
    case HANDOVER_DEST_COMPLETING: return "completing";
    case HANDOVER_DEST_COMPLETE: return "complete";
    }
    return "?";
}

/* ---- shared by the machines ---- */

static struct handover *handover_entry(struct handovers *s, const struct vi_id *id)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (s->h[i].used && vi_id_equal(&s->h[i].id, id))
            return &s->h[i];
    return NULL;
}

/* Returns a free place, or else that of the handover that ended first. */
struct handover *handover_place(struct handovers *s)
{
    struct handover *old = NULL;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        struct handover *h = &s->h[i];
        if (!h->used)
            return h;
        if (h->over && (!old || h->since < old->since))
            old = h;
    }
    return old;
}

struct handover_effect *handover_push(struct handovers *s, struct handover *h,
                                      enum handover_effect_kind kind)
{
    struct handover_effect *fx = queue_push(&s->effects, "handover");
    if (!fx)
        return NULL;

    memset(fx, 0, offsetof(struct handover_effect, data));
    fx->kind = kind;
    if (h) {
        fx->id = h->id;
        fx->peer = h->peer;
        fx->role = h->role;
        fx->state = h->state;
        fx->guest = &h->guest;
        fx->domid = h->domid;
        fx->epoch = h->epoch;
        snprintf(fx->why, sizeof fx->why, "%s", h->why);
    }
    return fx;
}

void handover_fault(struct handovers *s, const char *name)
{
    if (s->cfg.fault)
        s->cfg.fault(s->cfg.arg, name);
}

bool handover_passes(struct handovers *s, struct handover *h, enum handover_gate gate)
{
    h->held = s->cfg.allows && !s->cfg.allows(s->cfg.arg, &h->id, &h->guest.uuid, gate);
    return !h->held;
}

void handover_enter(struct handovers *s, vi_time now, struct handover *h, enum handover_state st,
                    const char *why)
{
    struct handover_effect *fx;
    enum handover_state was = h->state;
    h->state = st;
    h->since = now;
    h->wait = WAIT_NONE;
    h->retry = RETRY;
    h->next = now + RETRY;
    if (why)
        snprintf(h->why, sizeof h->why, "%s", why);
    fx = handover_push(s, h, HANDOVER_FX_STATE);
    if (fx)
        fx->was = was;
}

void handover_report(struct handovers *s, struct handover *h, int err)
{
    struct handover_effect *fx = h->reported ? NULL : handover_push(s, h, HANDOVER_FX_OVER);

    h->reported = true;
    if (fx)
        fx->err = err;
}

void handover_over(struct handovers *s, vi_time now, struct handover *h, int err)
{
    if (h->over)
        return;
    h->over = true;
    h->undecided = false;
    h->since = now;
    handover_report(s, h, err);
    if (h->role == HANDOVER_DESTINATION && err)
        handover_push(s, h, HANDOVER_FX_UNPREPARE);
    handover_push(s, h, HANDOVER_FX_FORGET);
}

void handover_persist(struct handovers *s, struct handover *h, enum handover_state record)
{
    struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_PERSIST);
    int n;
    if (!fx)
        return;
    n = handover_record_encode(h, record, fx->data, sizeof fx->data);
    fx->len = n > 0 ? (size_t)n : 0;
    h->recorded = record;
    h->wait = WAIT_PERSIST;
}

void handover_hv(struct handovers *s, struct handover *h, enum handover_op op)
{
    struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_HV);
    bool disks_are_its_own = !h->guest.n_disks || h->disks_done;
    VI_ASSERT(op != HANDOVER_OP_UNPAUSE || (h->state == HANDOVER_DEST_OWNED && disks_are_its_own));
    VI_ASSERT(op != HANDOVER_OP_RESUME ||
              (h->state == HANDOVER_SOURCE_RESUMING && disks_are_its_own));
    if (!fx)
        return;

    fx->op = op;
    h->op = op;
    h->wait = WAIT_HV;
}

/* ---- opening ---- */

struct handovers *handovers_new(const struct handover_config *cfg, struct vi_rng *rng, vi_time now)
{
    struct handovers *s = malloc(sizeof *s);
    (void)now;
    if (!s)
        return NULL;

    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        s->h[i].used = false;
    for (unsigned i = 0; i < GATHERINGS; i++)
        s->gatherings[i].missing = 0;
    memset(&s->effects, 0,
           offsetof(struct handovers, effects.slot) - offsetof(struct handovers, effects));
    s->cfg = *cfg;
    s->rng = rng;
    return s;
}

void handovers_free(struct handovers *s)
{
    free(s);
}

void handovers_set_boot(struct handovers *s, const struct vi_id *boot)
{
    s->cfg.boot = *boot;
}

const struct handover_effect *handovers_effect(struct handovers *s)
{
    return queue_pop(&s->effects);
}

/* Does a tick do anything for this handover? While a mirror is under way, ticks renew the lease and
 * check the progress. */
static bool ticks(const struct handover *h)
{
    return h->used && !h->over &&
           (h->wait == WAIT_NONE || (h->wait == WAIT_HV && h->state == HANDOVER_SOURCE_MIRRORING));
}

vi_time handovers_deadline(const struct handovers *s)
{
    vi_time t = VI_NEVER;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *h = &s->h[i];
        if (h->used && h->over && h->since + SHOWN_FOR + 1 < t)
            t = h->since + SHOWN_FOR + 1;
        if (ticks(h) && h->next < t)
            t = h->next;
    }
    return t;
}

/* ---- events ---- */

/* An aborted handover lasts until its destination answers, and then takes the guest back if that
 * host owns it with the handover's epoch. So a later one must not give it away with the same. */
static uint64_t next_epoch(const struct handovers *s, const struct handover_event *ev)
{
    uint64_t latest = ev->epoch;

    for (const struct handover *h = s->h; h < s->h + HANDOVERS_MAX; h++)
        if (h->used && !h->over && h->role == HANDOVER_SOURCE && h->epoch > latest &&
            vi_id_equal(&h->guest.uuid, &ev->guest->uuid))
            latest = h->epoch;
    return latest + 1;
}

static int start(struct handovers *s, vi_time now, const struct handover_event *ev)
{
    struct handover *h;
    if (ev->guest->description_len + ev->guest->saved_len > HANDOVER_DESCRIPTION ||
        ev->guest->n_macs > TRANSFER_MACS || !handover_disks_ok(ev->guest) ||
        vi_id_equal(&ev->peer, &s->cfg.self))
        return VI_EINVAL;
    if (handover_has_guest(s, &ev->guest->uuid))
        return VI_EEXIST;
    h = handover_place(s);
    if (!h)
        return VI_EFULL;
    memset(h, 0, sizeof *h);
    h->used = true;
    h->id = ev->id;
    h->peer = ev->peer;
    h->boot = s->cfg.boot;
    h->role = HANDOVER_SOURCE;
    h->guest = *ev->guest;
    h->domid = ev->guest->domid;
    h->epoch = next_epoch(s, ev);
    source_start(s, now, h);
    return 0;
}

static void message(struct handovers *s, vi_time now, const struct handover_event *ev)
{
    struct message m;
    struct handover *h;
    if (handover_message_decode(&m, ev->data, ev->len))
        return;
    h = handover_entry(s, &m.id);
    if (h && h->over && h->kept)
        h = NULL; /* the answer ABORTED would let the source's copy continue, on its old disks */
    if (m.kind == MSG_PART && !h && !handover_gather(s, now, &ev->peer, &m))
        return;
    if (m.kind == MSG_PART && m.part == 0)
        m.kind = MSG_OFFER; /* it is repeated, and one answer is enough */
    if (!h) {
        if (m.kind == MSG_OFFER && !handover_has_guest(s, &m.guest.uuid))
            dest_offer(s, now, &ev->peer, &m);
        else if (m.kind == MSG_OFFER)
            handover_reply(s, &ev->peer, &m.id, MSG_REFUSE);
        else if (m.kind == MSG_ABORT || m.kind == MSG_ASK || m.kind == MSG_GO ||
                 m.kind == MSG_RESTORED || m.kind == MSG_RUNNING || m.kind == MSG_ABORTED ||
                 m.kind == MSG_SYNCED || m.kind == MSG_COMPLETE || m.kind == MSG_READY)
            handover_reply(s, &ev->peer, &m.id, MSG_UNKNOWN);
        return;
    }
    if (!vi_id_equal(&h->peer, &ev->peer))
        return; /* only the peer of this handover may send messages for it */
    if (h->over && m.kind == MSG_ABORT && h->role == HANDOVER_DESTINATION &&
        h->state == HANDOVER_DEST_ABORTED) {
        handover_send(s, h, MSG_ABORTED);
        return;
    }
    if (h->role == HANDOVER_SOURCE)
        source_message(s, now, h, &m);
    else
        dest_message(s, now, h, &m);
}

static void persisted(struct handovers *s, vi_time now, struct handover *h, int err,
                      const char *why)
{
    if (h->wait != WAIT_PERSIST)
        return;
    h->wait = WAIT_NONE;
    if (err) { /* nothing was promised */
        why = why ? why : "the journal can't be written";
        h->next = now + RETRY;
        if (h->role == HANDOVER_SOURCE && source_not_persisted(s, now, h, why))
            return;

        snprintf(h->why, sizeof h->why, "%s", why);
        h->persist_failed = true;
        if (h->role == HANDOVER_DESTINATION)
            handover_send(s, h, MSG_UNABLE);
        return;
    }
    h->persist_failed = false;
    if (h->role == HANDOVER_SOURCE)
        source_persisted(s, now, h);
    else
        dest_persisted(s, now, h);
}

/* If a write has failed, the next tick repeats it first. That isn't done for GO and OWNED: the
 * check that allowed them is too old, so it is repeated, too. */
static bool write_again(struct handovers *s, struct handover *h)
{
    if (!h->persist_failed)
        return false;
    if (h->state == HANDOVER_SOURCE_CHECKING || h->state == HANDOVER_DEST_CHECKING) {
        h->persist_failed = false;
        return false;
    }
    handover_persist(s, h, h->recorded);
    return true;
}

static void tick(struct handovers *s, vi_time now)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        struct handover *h = &s->h[i];
        if (h->used && h->over && now - h->since > SHOWN_FOR) {
            h->used = false;
            continue;
        }
        if (!ticks(h) || h->next > now)
            continue;
        if (!write_again(s, h)) {
            if (h->role == HANDOVER_SOURCE)
                source_tick(s, now, h);
            else
                dest_tick(s, now, h);
        }
        h->retry = vi_backoff_next(h->retry, RETRY, RETRY_MOST);
        if (h->state == HANDOVER_SOURCE_STREAMING || h->state == HANDOVER_SOURCE_SUSPENDED ||
            h->state == HANDOVER_SOURCE_MIRRORING)
            h->retry = LEASE_RENEW;
        if (h->state == HANDOVER_SOURCE_SYNCED && h->retry > LEASE_RENEW)
            h->retry = LEASE_RENEW; /* the guest stands still */
        if (h->next <= now)
            h->next = now + h->retry;
        if (h->until > now && h->next > h->until)
            h->next = h->until;
    }
}

static void stream_ended(struct handovers *s, vi_time now, struct handover *h, int err,
                         const char *why)
{
    if (err && h->state == HANDOVER_SOURCE_STREAMING)
        h->cut = true;

    /* Whether the guest's copy is good is reported by suspend and restore. This only has to notice
     * a stream that never reached either of them. It doesn't matter either once the other side has
     * the guest. The disks have streams of their own, which report their failures. */
    if (err && h->role == HANDOVER_SOURCE && !h->restored_seen &&
        (h->state == HANDOVER_SOURCE_SUSPENDED || h->state == HANDOVER_SOURCE_SYNCING ||
         h->state == HANDOVER_SOURCE_SYNCED))
        source_cut(s, now, h, why ? why : "the stream was cut");
}

/* Finds a handover that has ended, but whose records couldn't be removed. */
static struct handover *done_one(struct handovers *s)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (s->h[i].used &&
            (s->h[i].recorded == HANDOVER_SOURCE_DONE || s->h[i].recorded == HANDOVER_DEST_RUNNING))
            return &s->h[i];
    return NULL;
}

static int take_record(struct handovers *s, const struct handover_event *ev)
{
    struct handover *h = handover_entry(s, &ev->id), r;
    memset(&r, 0, sizeof r);
    int err = handover_record_decode(&r, ev->data, ev->len);
    if (err)
        return err;
    if (!h)
        h = handover_place(s);
    if (!h)
        h = done_one(s);
    if (!h)
        return VI_EFULL;
    r.used = true;
    r.id = ev->id;
    *h = r; /* each record is complete, so the last one counts */
    return 0;
}

static void recover(struct handovers *s, vi_time now)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        struct handover *h = &s->h[i];
        if (!h->used)
            continue;
        h->since = now;
        h->retry = RETRY;
        h->next = now + RETRY;
        if (h->role == HANDOVER_SOURCE)
            source_recover(s, now, h);
        else
            dest_recover(s, now, h);
    }
}

/* Nothing but the other host's word ends these states. */
static bool awaits_word(const struct handover *h)
{
    return h->wait == WAIT_NONE &&
           (h->state == HANDOVER_SOURCE_GO || h->state == HANDOVER_DEST_RESTORED ||
            h->state == HANDOVER_DEST_COMPLETE);
}

static void end_unconfirmed(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->over || h->wait != WAIT_NONE || h->unwritten)
        return;

    if (h->state == HANDOVER_SOURCE_ABORTED || h->state == HANDOVER_DEST_ABORTED) {
        handover_over(s, now, h, h->err ? h->err : VI_ECANCELED);
    } else if (h->state == HANDOVER_DEST_RUNNING) {
        handover_enter(s, now, h, HANDOVER_DEST_DONE, "");
        handover_over(s, now, h, 0);
    } else if (awaits_word(h) && !h->undecided) { /* a revoked host may still run the guest */
        h->undecided = true;
        snprintf(h->why, sizeof h->why,
                 "the other host is revoked: check whether the guest runs there, then use `violin "
                 "handover resolve`");
    }
}

/* keep-here: this host's copy is the true one. give-up: the other host's is. */
static int resolve(struct handovers *s, vi_time now, struct handover *h, bool keep, bool absent)
{
    if (h->unwritten)
        return VI_ESTATE;
    if (!h->over && (h->state == HANDOVER_SOURCE_ABORTED || h->state == HANDOVER_DEST_ABORTED)) {
        /* This side has given up. The other one hasn't confirmed it, and may never come back. */
        handover_over(s, now, h, h->err ? h->err : VI_ECANCELED);
        return 0;
    }
    if (!h->over && h->undecided && h->state == HANDOVER_DEST_OWNED) {
        dest_unpause_decided(s, h, keep);
        return 0;
    }
    if (h->over || !(h->undecided || (absent && awaits_word(h))) || h->wait == WAIT_HV)
        return VI_ESTATE;
    if (keep && h->guest.n_disks && h->state == HANDOVER_DEST_RESTORED)
        return VI_ESTATE; /* its disks aren't complete here, so it can't run */
    h->undecided = false;
    if (h->role == HANDOVER_SOURCE) {
        if (keep) {
            h->err = VI_ECANCELED;
            handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING,
                           "decided by an operator: kept here");
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        } else {
            source_let_go(s, now, h, "decided by an operator: given up here");
        }
    } else if (h->state == HANDOVER_DEST_LOST) {
        dest_decided(s, now, h, keep, "decided by an operator");
    } else if (keep) {
        handover_enter(s, now, h, HANDOVER_DEST_CHECKING, "decided by an operator: kept here");
        handover_hv(s, h, HANDOVER_OP_QUERY);
    } else {
        dest_abort(s, now, h, "decided by an operator: given up here");
    }
    return 0;
}

static int on_handover(struct handovers *s, vi_time now, struct handover *h,
                       const struct handover_event *ev)
{
    switch (ev->kind) {
    case HANDOVER_EV_PERSISTED: persisted(s, now, h, ev->err, ev->why); break;
    case HANDOVER_EV_ADMITTED: dest_admitted(s, now, h, ev); break;
    case HANDOVER_EV_HV:
        if (h->wait != WAIT_HV)
            break;
        h->wait = WAIT_NONE;
        h->next = now + RETRY;
        if (h->role == HANDOVER_SOURCE)
            source_hv(s, now, h, ev);
        else
            dest_hv(s, now, h, ev);
        break;
    case HANDOVER_EV_TARGET:
        if (h->role == HANDOVER_SOURCE &&
            (h->state == HANDOVER_SOURCE_OFFERED || h->state == HANDOVER_SOURCE_ACCEPTED ||
             h->state == HANDOVER_SOURCE_MIRRORING))
            h->guest.wanted_kb = ev->kb;
        break;
    case HANDOVER_EV_ARRIVING:
        if (h->state == HANDOVER_DEST_READY && handover_has_memory(&h->guest)) {
            handover_enter(s, now, h, HANDOVER_DEST_RESTORING, NULL);
            handover_hv(s, h, HANDOVER_OP_RESTORE);
            handover_fault(s, "handover.stream.arriving");
        }
        break;
    case HANDOVER_EV_PROGRESS: source_progress(now, h, ev->done, ev->compared); break;
    case HANDOVER_EV_STREAM: stream_ended(s, now, h, ev->err, ev->why); break;
    case HANDOVER_EV_RESOLVE: return resolve(s, now, h, ev->keep, ev->absent);
    case HANDOVER_EV_REVOKED: end_unconfirmed(s, now, h); break;
    case HANDOVER_EV_ALLOWED:
        if (h->held && h->next > now)
            h->next = now;
        break;
    case HANDOVER_EV_OVERRULE:
        if (!h->over && h->role == HANDOVER_SOURCE)
            source_overrule(s, now, h, ev->keep, ev->why);
        else if (!h->over)
            dest_overrule(s, now, h, ev->keep, ev->why);
        break;
    case HANDOVER_EV_CANCEL:
        if (ev->absent && h->restarted)
            break; /* the absent host may have the only copy of its memory */
        if (h->role == HANDOVER_SOURCE && ev->err)
            source_cut(s, now, h, ev->why);
        else if (h->role == HANDOVER_SOURCE)
            source_abort(s, now, h, ev->why ? ev->why : "cancelled");
        else
            dest_abort(s, now, h, ev->why ? ev->why : "cancelled");
        break;
    default: break;
    }
    return 0;
}

int handovers_step(struct handovers *s, vi_time now, const struct handover_event *ev)
{
    struct handover *h;
    switch (ev->kind) {
    case HANDOVER_EV_TICK: tick(s, now); return 0;
    case HANDOVER_EV_START: return start(s, now, ev);
    case HANDOVER_EV_MESSAGE: message(s, now, ev); return 0;
    case HANDOVER_EV_RECORD: return take_record(s, ev);
    case HANDOVER_EV_RECORDS_END: recover(s, now); return 0;
    default: break;
    }
    h = handover_entry(s, &ev->id);
    return h ? on_handover(s, now, h, ev) : VI_ENOTFOUND;
}

/* ---- queries ---- */

static void view(const struct handover *h, struct handover_view *v)
{
    v->id = h->id;
    v->peer = h->peer;
    v->role = h->role;
    v->state = h->state;
    v->guest = &h->guest;
    v->epoch = h->epoch;
    v->since = h->since;
    v->over = h->over;
    v->undecided = h->undecided;
    v->too_early = h->too_early;
    v->done = h->done;
    memcpy(v->why, h->why, sizeof v->why);
}

bool handover_next(const struct handovers *s, unsigned *pos, struct handover_view *out)
{
    while (*pos < HANDOVERS_MAX) {
        const struct handover *h = &s->h[(*pos)++];
        if (h->used) {
            view(h, out);
            return true;
        }
    }
    return false;
}

bool handover_find(const struct handovers *s, const struct vi_id *id, struct handover_view *out)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (s->h[i].used && vi_id_equal(&s->h[i].id, id)) {
            view(&s->h[i], out);
            return true;
        }
    return false;
}

static bool has_guest(const struct handover *h, const struct vi_id *uuid)
{
    return h->used && !h->over && vi_id_equal(&h->guest.uuid, uuid) &&
           h->state != HANDOVER_SOURCE_ABORTED && h->state != HANDOVER_DEST_ABORTED &&
           h->state != HANDOVER_DEST_RUNNING;
}

bool handover_has_guest(const struct handovers *s, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (has_guest(&s->h[i], uuid))
            return true;
    return false;
}

bool handover_has_domain(const struct handovers *s, const struct vi_id *uuid)
{
    for (const struct handover *h = s->h; h < s->h + HANDOVERS_MAX; h++)
        if (has_guest(h, uuid) && h->state != HANDOVER_DEST_PREPARING &&
            (h->state != HANDOVER_DEST_ABORTING || h->domid))
            return true;
    return false;
}

bool handover_sends(const struct handovers *s, const struct vi_id *uuid)
{
    for (const struct handover *h = s->h; h < s->h + HANDOVERS_MAX; h++)
        if (has_guest(h, uuid) && h->role == HANDOVER_SOURCE)
            return true;
    return false;
}

static bool is_ready_for(const struct handovers *s, const struct vi_id *id,
                         const struct vi_id *peer)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (s->h[i].used && vi_id_equal(&s->h[i].id, id) && vi_id_equal(&s->h[i].peer, peer))
            return s->h[i].state == HANDOVER_DEST_READY && s->h[i].wait == WAIT_NONE;
    return false;
}

bool handover_expects_stream(const struct handovers *s, const struct vi_id *id,
                             const struct vi_id *peer)
{
    struct handover_view v;
    return handover_find(s, id, &v) && handover_has_memory(v.guest) && is_ready_for(s, id, peer);
}

static bool is_arriving(const struct handover *h)
{
    return h->used && !h->over && h->role == HANDOVER_DESTINATION &&
           h->state != HANDOVER_DEST_ABORTED && h->state != HANDOVER_DEST_LOST &&
           h->state != HANDOVER_DEST_RUNNING && h->state != HANDOVER_DEST_ADMITTING;
}

bool handover_brings(const struct handovers *s, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (is_arriving(&s->h[i]) && vi_id_equal(&s->h[i].guest.uuid, uuid))
            return true;
    return false;
}

bool handover_expects_disk(const struct handovers *s, const struct vi_id *id,
                           const struct vi_id *peer, unsigned i)
{
    struct handover_view v;
    return handover_find(s, id, &v) && i < v.guest->n_disks && is_ready_for(s, id, peer);
}

bool handover_has_disk(const struct handovers *s, const struct vi_id *disk)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *h = &s->h[i];
        if (!h->used || h->over || h->state == HANDOVER_SOURCE_ABORTED ||
            h->state == HANDOVER_DEST_ABORTED || h->state == HANDOVER_DEST_RUNNING)
            continue;
        for (unsigned k = 0; k < h->guest.n_disks; k++)
            if (vi_id_equal(&h->guest.disks[k].id, disk))
                return true;
    }
    return false;
}

uint64_t handover_promised_sectors(const struct handovers *s)
{
    uint64_t sectors = 0;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *h = &s->h[i];
        for (unsigned k = 0; h->used && !h->over && k < h->guest.n_disks; k++)
            if (h->state == HANDOVER_DEST_RESERVED || h->state == HANDOVER_DEST_PREPARING)
                sectors += h->guest.disks[k].sectors;
    }
    return sectors;
}

unsigned handover_promised(const struct handovers *s, uint64_t *kb, double *pct)
{
    unsigned n = 0;
    *kb = 0;
    *pct = 0;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *h = &s->h[i];
        if (!is_arriving(h))
            continue;
        n++;
        *kb += h->guest.kb;
        *pct += h->guest.pct;
    }
    return n;
}
