/* The destination's side of a handover. See handover.h, and policy/handover/README.md for tables of
 * messages and records.
 *
 *   ADMITTING → RESERVED
 *   ACCEPT comes: READY on disk, the stream arrives → RESTORING → RESTORED on disk
 *   GO comes: CHECKING → OWNED on disk → the guest is unpaused and seen running → RUNNING
 *   DONE comes: the handover is forgotten
 *
 * The guest never runs here without GO. From RESTORED on no timer ends the handover. Only an ABORT
 * of the source can, or a person.
 *
 * If the guest has disks, room for them is made before READY is said. After RESTORED, SYNCED leads
 * to COMPLETING, COMPLETE is written to disk, and then GO may come. The disks' copy here is the
 * true one from OWNED on. If the handover is given up before that, the copy is removed.
 *
 * Of a guest that is off, only the record comes, and the file if it is saved. The record is stored
 * where another guest is unpaused. */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/handover/internal.h"

static void activate(struct handovers *s, struct handover *h)
{
    struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_ACTIVATE);
    if (fx) {
        fx->len = h->transfer_len;
        memcpy(fx->data, h->transfer, h->transfer_len);
    }
}

/* This side has given up, and holds nothing any more. The handover ends when the source knows that.
 * If this message is lost, the source asks again. */
static void given_up(struct handovers *s, vi_time now, struct handover *h)
{
    handover_enter(s, now, h, HANDOVER_DEST_ABORTED, NULL);
    handover_send(s, h, MSG_ABORTED);
    if (h->told)
        handover_over(s, now, h, VI_ECANCELED);
}

void dest_offer(struct handovers *s, vi_time now, const struct vi_id *from, const struct message *m)
{
    struct handover *h = handover_place(s);
    if (!h) {
        handover_reply(s, from, &m->id, MSG_REFUSE);
        return;
    }
    memset(h, 0, sizeof *h);
    h->used = true;
    h->id = m->id;
    h->peer = *from;
    h->boot = s->cfg.boot;
    h->role = HANDOVER_DESTINATION;
    h->guest = m->guest;
    h->epoch = m->epoch;
    h->until = now + LEASE;
    handover_enter(s, now, h, HANDOVER_DEST_ADMITTING, "");
    h->wait = WAIT_ADMIT;
    handover_push(s, h, HANDOVER_FX_ADMIT);
}

/* An old copy can be used if the source knows what has changed since then. */
static void agree_on_bases(struct handover *h, const struct vi_id *bases)
{
    for (unsigned i = 0; i < h->guest.n_disks; i++) {
        struct handover_disk *k = &h->guest.disks[i];
        k->base = !vi_id_is_zero(&k->since) && vi_id_equal(&bases[i], &k->since);
    }
}

void dest_admitted(struct handovers *s, vi_time now, struct handover *h,
                   const struct handover_event *ev)
{
    if (h->state != HANDOVER_DEST_ADMITTING)
        return;
    if (ev->err) {
        h->too_early = ev->err == VI_EAGAIN;
        handover_enter(s, now, h, HANDOVER_DEST_ABORTED, ev->why ? ev->why : vi_strerror(ev->err));
        handover_send(s, h, MSG_REFUSE);
        handover_over(s, now, h, ev->err);
        return;
    }
    agree_on_bases(h, ev->bases);
    h->until = now + LEASE;
    handover_enter(s, now, h, HANDOVER_DEST_RESERVED, NULL);
    handover_send(s, h, MSG_RESERVE);
}

/* Ends a handover that has no record yet: only its lease has to be given back. */
static void let_go(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    handover_enter(s, now, h, HANDOVER_DEST_ABORTED, why);
    handover_over(s, now, h, VI_ECANCELED);
}

void dest_abort(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    enum wait wait = h->wait;
    if (h->state == HANDOVER_DEST_CHECKING && wait == WAIT_PERSIST)
        return; /* OWNED is being written: a source that asks now gets RUNNING later */
    switch (h->state) {
    case HANDOVER_DEST_ADMITTING:
    case HANDOVER_DEST_RESERVED: let_go(s, now, h, why); break;
    case HANDOVER_DEST_PREPARING:
    case HANDOVER_DEST_READY:
    case HANDOVER_DEST_RESTORING:
    case HANDOVER_DEST_RESTORED:
    case HANDOVER_DEST_COMPLETING:
    case HANDOVER_DEST_COMPLETE:
    case HANDOVER_DEST_CHECKING:
        handover_push(s, h, HANDOVER_FX_END_STREAM);
        handover_enter(s, now, h, HANDOVER_DEST_ABORTING, why);
        h->undecided = false;
        /* Wait for the operation that is under way, and decide then. */
        if (wait == WAIT_HV || wait == WAIT_PERSIST)
            h->wait = wait;
        else
            handover_persist(s, h, HANDOVER_DEST_ABORTED);
        break;
    default: break;
    }
}

/* If the gate is closed, the tick asks again. */
static void last_step(struct handovers *s, struct handover *h)
{
    if (h->guest.off)
        handover_hv(s, h, HANDOVER_OP_KEEP);
    else if (!h->guest.n_disks || handover_passes(s, h, HANDOVER_GATE_WRITE))
        handover_hv(s, h, HANDOVER_OP_UNPAUSE);
}

/* The disks here must be the true ones before the guest runs on them. */
static void owned(struct handovers *s, struct handover *h)
{
    if (!handover_passes(s, h, HANDOVER_GATE_RUN))
        return; /* the tick asks again */
    activate(s, h);
    if (h->guest.n_disks)
        handover_hv(s, h, HANDOVER_OP_OWN);
    else
        last_step(s, h);
}

/* Removes everything of the guest here, its disks too. */
static void nothing_stays(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->guest.n_disks && !h->disks_done)
        handover_hv(s, h, HANDOVER_OP_DISCARD);
    else
        given_up(s, now, h);
}

void dest_decided(struct handovers *s, vi_time now, struct handover *h, bool keep, const char *why)
{
    if (!keep)
        handover_push(s, h, HANDOVER_FX_RETURNED);
    if (!h->guest.n_disks) {
        let_go(s, now, h, why);
        return;
    }
    h->let_go_then = true;
    h->kept = keep;
    snprintf(h->why, sizeof h->why, "%s", why);
    handover_hv(s, h, keep ? HANDOVER_OP_OWN : HANDOVER_OP_DISCARD);
}

/* The disks are complete when the source has finished and everything that came is on the disk. */
static void synced(struct handovers *s, vi_time now, struct handover *h)
{
    h->synced = true;
    if (h->state == HANDOVER_DEST_RESTORED && h->wait == WAIT_NONE) {
        handover_enter(s, now, h, HANDOVER_DEST_COMPLETING, NULL);
        handover_hv(s, h, HANDOVER_OP_COMPLETE);
    } else if (h->state == HANDOVER_DEST_COMPLETE && h->wait == WAIT_NONE)
        handover_send(s, h, MSG_COMPLETE);
    else if (h->state == HANDOVER_DEST_ABORTED)
        handover_send(s, h, MSG_ABORTED);
}

/* Repeats the message that belongs to the present state. */
static void tell_state(struct handovers *s, struct handover *h)
{
    if (h->wait != WAIT_NONE)
        return;
    if (h->state == HANDOVER_DEST_RESTORED)
        handover_send(s, h, MSG_RESTORED);
    else if (h->state == HANDOVER_DEST_COMPLETE)
        handover_send(s, h, MSG_COMPLETE);
    else if (h->state == HANDOVER_DEST_RUNNING)
        handover_send(s, h, MSG_RUNNING);
    else if (h->state == HANDOVER_DEST_ABORTED)
        handover_send(s, h, MSG_ABORTED);
}

/* No memory comes, so the guest counts as restored as soon as the source has finished. */
static void synced_off(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->state == HANDOVER_DEST_READY && h->wait == WAIT_NONE) {
        handover_enter(s, now, h, HANDOVER_DEST_RESTORING, NULL);
        handover_persist(s, h, HANDOVER_DEST_RESTORED);
    }
    if (h->guest.n_disks)
        synced(s, now, h);
    else
        tell_state(s, h);
}

/* May GO come now? For a guest with disks only when they are complete. */
static bool waits_for_go(const struct handover *h)
{
    return h->state == (h->guest.n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) &&
           h->wait == WAIT_NONE;
}

static void take_go(struct handovers *s, vi_time now, struct handover *h, const struct message *m)
{
    struct transfer t;
    uint8_t pk[32];
    if (transfer_decode(&t, m->transfer, m->transfer_len) ||
        !s->cfg.key_of(s->cfg.arg, &h->peer, pk) ||
        transfer_verify(m->transfer, m->transfer_len, pk) || !vi_id_equal(&t.handover, &h->id) ||
        !vi_id_equal(&t.guest, &h->guest.uuid) || !vi_id_equal(&t.from, &h->peer) ||
        !vi_id_equal(&t.to, &s->cfg.self) || t.epoch != h->epoch ||
        !vi_id_equal(&t.env, &h->guest.env) || t.n_macs != h->guest.n_macs ||
        memcmp(t.macs, h->guest.macs, t.n_macs * sizeof t.macs[0]) != 0)
        return;
    memcpy(h->transfer, m->transfer, m->transfer_len);
    h->transfer_len = m->transfer_len;
    h->undecided = false;
    handover_enter(s, now, h, HANDOVER_DEST_CHECKING, "");
    handover_hv(s, h, HANDOVER_OP_QUERY);
}

/* The source is still working: extends the lease, or repeats the last answer. */
static void renewed(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->state == HANDOVER_DEST_RESERVED)
        h->until = now + LEASE;
    else if (h->state == HANDOVER_DEST_READY && h->wait == WAIT_NONE)
        h->until = now + SILENT_FOR;
    else if (h->state == HANDOVER_DEST_RESTORED && h->wait == WAIT_NONE)
        handover_send(s, h, MSG_RESTORED);
    else if (h->state == HANDOVER_DEST_ABORTED)
        handover_send(s, h, MSG_ABORTED);
}

/* The source has no record of this migration. */
static void unknown_there(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->state == HANDOVER_DEST_RESERVED || h->state == HANDOVER_DEST_READY) {
        dest_abort(s, now, h, "the source has no record of this migration");
    } else if (h->state == HANDOVER_DEST_RESTORED || h->state == HANDOVER_DEST_COMPLETE) {
        h->undecided = true;
        snprintf(h->why, sizeof h->why,
                 "the source has lost its journal: check whether the guest runs there, then use "
                 "`violin handover resolve`");
    } else if (h->state == HANDOVER_DEST_ABORTED)
        handover_over(s, now, h, VI_ECANCELED);
    else if (h->state == HANDOVER_DEST_LOST && !h->guest.n_disks)
        let_go(s, now, h, "the source has no record of this migration");
    else if (h->state == HANDOVER_DEST_LOST)
        /* The disks are here, and perhaps also at the source. So they are neither removed nor
         * used. */
        snprintf(h->why, sizeof h->why,
                 "the source has no record of this migration: check whether it has the guest, then "
                 "use `violin handover resolve`");
    else if (h->state == HANDOVER_DEST_RUNNING) {
        /* the source has forgotten it because it is done */
        handover_enter(s, now, h, HANDOVER_DEST_DONE, "");
        handover_over(s, now, h, 0);
    }
}

/* The source repeats MEMORY and ACCEPT until READY comes. MEMORY has the guest's guarantee, so it
 * is worth waiting for, but the guest can do without it. */
static void accepted(struct handovers *s, vi_time now, struct handover *h)
{
    if (!h->compares && h->bare_accepts++ < BARE_ACCEPTS)
        return;

    if (!h->guest.off && s->cfg.memory_comes && s->cfg.memory_comes(s->cfg.arg)) {
        h->until = now + LEASE;
        handover_send(s, h, MSG_RESERVE);
        return;
    }
    handover_enter(s, now, h, HANDOVER_DEST_PREPARING, NULL);
    handover_push(s, h, HANDOVER_FX_PREPARE);
    handover_persist(s, h, HANDOVER_DEST_READY);
}

void dest_message(struct handovers *s, vi_time now, struct handover *h, const struct message *m)
{
    switch (m->kind) {
    case MSG_OFFER:
        if (h->state == HANDOVER_DEST_RESERVED)
            handover_send(s, h, MSG_RESERVE);
        else if (h->state == HANDOVER_DEST_ABORTED)
            handover_send(s, h, MSG_REFUSE);
        break;
    case MSG_ACCEPT:
        if (h->state == HANDOVER_DEST_RESERVED)
            accepted(s, now, h);
        else if (h->state == HANDOVER_DEST_READY)
            handover_send(s, h, MSG_READY);
        break;
    case MSG_RENEW: renewed(s, now, h); break;
    case MSG_SYNCED:
        if (!handover_has_memory(&h->guest))
            synced_off(s, now, h);
        else if (h->guest.n_disks)
            synced(s, now, h);
        break;
    case MSG_MEMORY:
        h->compares = true;
        h->guest.boot_kb = m->guest.boot_kb;
        h->guest.wanted_kb = m->guest.wanted_kb;
        memcpy(h->guest.options, m->guest.options, sizeof h->guest.options);
        if (h->state == HANDOVER_DEST_RESERVED && h->bare_accepts) /* ACCEPT has overtaken it */
            accepted(s, now, h);
        break;
    case MSG_GO:
        if (waits_for_go(h))
            take_go(s, now, h, m);
        else if (h->state == HANDOVER_DEST_RUNNING)
            handover_send(s, h, MSG_RUNNING);
        else if (h->state == HANDOVER_DEST_LOST && !h->gives_back)
            handover_send(s, h, MSG_LOST);
        else if (h->state == HANDOVER_DEST_ABORTED)
            handover_send(s, h, MSG_ABORTED);
        break;
    case MSG_ABORT:
        h->told = true;
        h->obeys |= h->state != HANDOVER_DEST_ABORTING && h->state != HANDOVER_DEST_ABORTED &&
                    h->state != HANDOVER_DEST_LOST;
        if (h->state == HANDOVER_DEST_ABORTED)
            given_up(s, now, h);
        else if (h->state == HANDOVER_DEST_LOST && h->wait != WAIT_HV && !h->gives_back) {
            handover_push(s, h, HANDOVER_FX_RETURNED);
            nothing_stays(s, now, h);
        } else
            dest_abort(s, now, h, "given up by the source");
        break;
    case MSG_DONE:
        /* The source's copy is gone, so these disks are the only ones, unless witnesses disagree.
         */
        if (h->state == HANDOVER_DEST_LOST && h->wait != WAIT_HV &&
            handover_passes(s, h, HANDOVER_GATE_RUN))
            dest_decided(s, now, h, true, "decided by an operator at the source");
        else if (h->state == HANDOVER_DEST_RUNNING) {
            handover_enter(s, now, h, HANDOVER_DEST_DONE, "");
            handover_over(s, now, h, 0);
        }
        break;
    case MSG_ASK: tell_state(s, h); break;
    case MSG_UNKNOWN: unknown_there(s, now, h); break;
    default: break;
    }
}

/* Does another handover of this guest have a copy here? */
static bool comes_otherwise(const struct handovers *s, const struct handover *h)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *o = &s->h[i];
        if (o != h && o->used && !o->over && o->role == HANDOVER_DESTINATION &&
            vi_id_equal(&o->guest.uuid, &h->guest.uuid) && o->state != HANDOVER_DEST_ABORTED)
            return true;
    }
    return false;
}

/* ABORTED is on the disk, so nothing of the copy may stay. The previous process may have left one
 * that it had no time to record. */
static void clean_up(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->domid)
        handover_hv(s, h, HANDOVER_OP_DESTROY);
    else if (h->recovered && vi_id_equal(&h->boot, &s->cfg.boot) && !comes_otherwise(s, h))
        handover_hv(s, h, HANDOVER_OP_QUERY);
    else
        nothing_stays(s, now, h);
}

/* ---- a guest that can't be unpaused
 *
 * If a device model hangs, its guest stays paused here, and the source's copy stays suspended. So
 * this is tried for ever, at growing intervals. After some failures somebody may also decide that
 * the guest goes back. That is on disk as LOST before the copy here is destroyed, and the source
 * learns it from ABORTED after that. */

static void not_unpaused(struct handovers *s, vi_time now, struct handover *h, const char *reason)
{
    vi_time retry = h->retry;

    h->refusals++;
    if (h->refusals == UNPAUSES)
        h->undecided = true;
    snprintf(h->why, sizeof h->why, "it can't be %s here (%.60s)%s",
             h->guest.off ? "stored" : "unpaused", reason,
             h->undecided ? "; `violin handover resolve ID give-up` gives it back" : "");
    if (h->refusals == 1 || h->refusals == UNPAUSES) /* these are worth a line in the log */
        handover_enter(s, now, h, HANDOVER_DEST_OWNED, NULL);
    h->retry = retry;
    h->next = now + retry;
}

void dest_unpause_decided(struct handovers *s, struct handover *h, bool keep)
{
    h->undecided = false;
    h->refusals = 0;
    h->gives_back = !keep;
    if (h->wait == WAIT_NONE) /* otherwise the tick after it looks */
        handover_hv(s, h, HANDOVER_OP_QUERY);
}

void dest_overrule(struct handovers *s, vi_time now, struct handover *h, bool keep, const char *why)
{
    bool idle = h->wait == WAIT_NONE && !h->persist_failed && !h->gives_back;
    h->told |= !keep; /* the source learns it from the witnesses, if it ever comes back */
    if (h->state == HANDOVER_DEST_LOST && idle) {
        h->undecided = false;
        dest_decided(s, now, h, keep, why);
    } else if (h->state == HANDOVER_DEST_OWNED && idle && !keep) {
        h->undecided = false;
        h->gives_back = true;
        snprintf(h->why, sizeof h->why, "%s", why);
        handover_persist(s, h, HANDOVER_DEST_LOST);
    } else if (!keep) {
        dest_abort(s, now, h, why);
    } else if (waits_for_go(h)) {
        h->undecided = false;
        handover_enter(s, now, h, HANDOVER_DEST_CHECKING, why);
        handover_hv(s, h, HANDOVER_OP_QUERY);
    }
}

/* LOST is on the disk. */
static void give_back(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->domid)
        handover_hv(s, h, HANDOVER_OP_DESTROY);
    else
        nothing_stays(s, now, h);
}

static void begin_to_give_back(struct handovers *s, vi_time now, struct handover *h)
{
    h->disks_done = false; /* they were owned, and are discarded now */
    if (!comes_otherwise(s, h))
        handover_push(s, h, HANDOVER_FX_RETURNED);
    give_back(s, now, h);
}

static void ready(struct handovers *s, vi_time now, struct handover *h)
{
    h->until = now + SILENT_FOR;
    handover_enter(s, now, h, HANDOVER_DEST_READY, NULL);
    handover_send(s, h, MSG_READY);
}

void dest_persisted(struct handovers *s, vi_time now, struct handover *h)
{
    if (h->state == HANDOVER_DEST_ABORTING && h->recorded != HANDOVER_DEST_ABORTED) {
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
        return;
    }
    switch (h->recorded) {
    case HANDOVER_DEST_READY:
        handover_fault(s, "handover.receiving.journalled");
        if (h->guest.n_disks)
            handover_hv(s, h, HANDOVER_OP_MAKE);
        else
            ready(s, now, h);
        break;
    case HANDOVER_DEST_RESTORED:
        handover_fault(s, "handover.restored.journalled");
        handover_enter(s, now, h, HANDOVER_DEST_RESTORED, NULL);
        handover_send(s, h, MSG_RESTORED);
        if (h->synced)
            synced(s, now, h);
        break;
    case HANDOVER_DEST_COMPLETE:
        handover_fault(s, "handover.complete.journalled");
        handover_enter(s, now, h, HANDOVER_DEST_COMPLETE, NULL);
        handover_send(s, h, MSG_COMPLETE);
        break;
    case HANDOVER_DEST_OWNED:
        handover_fault(s, "handover.owned.journalled");
        handover_enter(s, now, h, HANDOVER_DEST_OWNED, NULL);
        owned(s, h);
        break;
    case HANDOVER_DEST_RUNNING:
        handover_fault(s, "handover.running.journalled");
        h->undecided = false;
        handover_enter(s, now, h, HANDOVER_DEST_RUNNING, "");
        handover_send(s, h, MSG_RUNNING);
        break;
    case HANDOVER_DEST_ABORTED:
        handover_fault(s, "handover.dest-aborted.journalled");
        handover_push(s, h, HANDOVER_FX_UNPREPARE);
        clean_up(s, now, h);
        break;
    case HANDOVER_DEST_LOST:
        handover_enter(s, now, h, HANDOVER_DEST_LOST, NULL);
        if (h->gives_back)
            begin_to_give_back(s, now, h);
        break;
    default: break;
    }
}

static void looked_for_off(struct handovers *s, struct handover *h)
{
    if (h->gives_back) {
        snprintf(h->why, sizeof h->why, "decided by an operator: given up here");
        handover_persist(s, h, HANDOVER_DEST_LOST);
    } else if (h->stored)
        handover_persist(s, h, HANDOVER_DEST_RUNNING);
    else
        handover_hv(s, h, HANDOVER_OP_KEEP);
}

static void looked(struct handovers *s, vi_time now, struct handover *h,
                   const struct handover_domain *d)
{
    bool ours = d->there && d->domid == h->domid && !h->guest.off;
    if (h->state == HANDOVER_DEST_ABORTING && h->recorded != HANDOVER_DEST_ABORTED) {
        /* it was given up during the QUERY */
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
        return;
    }
    if (!d->known) {
        h->wait = WAIT_NONE;
        return;
    }
    switch (h->state) {
    case HANDOVER_DEST_CHECKING:
        if (h->guest.off ? !d->there : ours && (d->paused || d->running))
            handover_persist(s, h, HANDOVER_DEST_OWNED);
        else { /* somebody ended the copy here: the guest continues at the source */
            h->domid = ours ? h->domid : 0;
            handover_enter(s, now, h, HANDOVER_DEST_ABORTING,
                           h->guest.off ? HANDOVER_WAS_STARTED : "the received copy is gone");
            handover_persist(s, h, HANDOVER_DEST_ABORTED);
        }
        break;
    case HANDOVER_DEST_OWNED:
        /* This comes first: whatever happens to the guest, these are its disks. */
        if (h->guest.n_disks && !h->disks_done)
            handover_hv(s, h, HANDOVER_OP_OWN);
        else if (h->guest.off)
            looked_for_off(s, h);
        else if (d->there && d->running) {
            /* The domain id is another one if the guest was rebooted meanwhile. */
            h->domid = d->domid;
            handover_persist(s, h, HANDOVER_DEST_RUNNING);
        } else if (h->gives_back && (ours || !d->there)) {
            snprintf(h->why, sizeof h->why, "decided by an operator: given up here");
            handover_persist(s, h, HANDOVER_DEST_LOST);
        } else if (ours && d->paused)
            last_step(s, h);
        else if (d->there && d->paused)
            h->wait = WAIT_NONE; /* it is rebooting, and being built; the tick looks again */
        else { /* the guest is ours, and it ended: the source's copy must not be resumed */
            snprintf(h->why, sizeof h->why, "the guest ended here after it had arrived");
            handover_persist(s, h, HANDOVER_DEST_RUNNING);
        }
        break;
    case HANDOVER_DEST_ABORTING:
        if (d->there && d->incoming && !d->running) {
            h->domid = d->domid;
            handover_hv(s, h, HANDOVER_OP_DESTROY);
        } else
            nothing_stays(s, now, h);
        break;
    default: h->wait = WAIT_NONE; break;
    }
}

static void restored(struct handovers *s, vi_time now, struct handover *h,
                     const struct handover_event *ev)
{
    if (!ev->err) {
        h->domid = ev->domid;
        h->came_kb = ev->domain.kb;
    }
    if (h->state == HANDOVER_DEST_ABORTING)
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
    else if (ev->err) {
        handover_enter(s, now, h, HANDOVER_DEST_ABORTING,
                       ev->why ? ev->why : "the guest could not be built");
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
    } else
        handover_persist(s, h, HANDOVER_DEST_RESTORED);
}

/* An operation on the disks has ended. */
static void disks_done(struct handovers *s, vi_time now, struct handover *h,
                       const struct handover_event *ev)
{
    bool making = h->op == HANDOVER_OP_MAKE || h->op == HANDOVER_OP_COMPLETE;
    if (making && h->state == HANDOVER_DEST_ABORTING) { /* it was given up meanwhile */
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
        return;
    }
    if (making && ev->err) {
        handover_enter(s, now, h, HANDOVER_DEST_ABORTING,
                       ev->why ? ev->why : "its disks could not be received");
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
        return;
    }
    if (ev->err && h->state == HANDOVER_DEST_LOST && !h->gives_back) {
        /* No tick repeats this, so somebody has to decide again. */
        h->undecided = true;
        h->let_go_then = false;
        snprintf(h->why, sizeof h->why, "the decision could not be carried out: %s",
                 ev->why ? ev->why : vi_strerror(ev->err));
        return;
    }
    if (ev->err) /* the tick tries again, or the source's next message does */
        return;
    switch (h->op) {
    case HANDOVER_OP_MAKE:
        handover_fault(s, "handover.disks.made");
        ready(s, now, h);
        break;
    case HANDOVER_OP_COMPLETE: handover_persist(s, h, HANDOVER_DEST_COMPLETE); break;
    case HANDOVER_OP_OWN:
        h->disks_done = true;
        handover_fault(s, "handover.disks.owned");
        if (h->let_go_then)
            let_go(s, now, h, NULL);
        else
            last_step(s, h);
        break;
    default: /* DISCARD */
        h->disks_done = true;
        handover_fault(s, "handover.disks.discarded");
        if (h->let_go_then)
            let_go(s, now, h, NULL);
        else
            given_up(s, now, h);
        break;
    }
}

void dest_hv(struct handovers *s, vi_time now, struct handover *h, const struct handover_event *ev)
{
    switch (h->op) {
    case HANDOVER_OP_RESTORE: restored(s, now, h, ev); break;
    case HANDOVER_OP_QUERY: looked(s, now, h, &ev->domain); break;
    case HANDOVER_OP_KEEP:
    case HANDOVER_OP_UNPAUSE:
        h->stored = h->guest.off && !ev->err;
        if (ev->err)
            not_unpaused(s, now, h, ev->why ? ev->why : vi_strerror(ev->err));
        else
            handover_hv(s, h, HANDOVER_OP_QUERY); /* check that it really runs */
        break;
    case HANDOVER_OP_DESTROY:
        if (ev->err && ev->err != VI_ENOTFOUND) {
            h->wait = WAIT_NONE;
            break;
        }
        h->domid = 0;
        nothing_stays(s, now, h);
        break;
    case HANDOVER_OP_MAKE:
    case HANDOVER_OP_COMPLETE:
    case HANDOVER_OP_OWN:
    case HANDOVER_OP_DISCARD: disks_done(s, now, h, ev); break;
    default: break;
    }
}

void dest_tick(struct handovers *s, vi_time now, struct handover *h)
{
    switch (h->state) {
    case HANDOVER_DEST_RESERVED:
        if (now >= h->until)
            let_go(s, now, h, "the lease ran out");
        else /* an early ABORT is sent only once, and may even overtake its OFFER */
            handover_send(s, h, MSG_ASK);
        break;
    case HANDOVER_DEST_READY:
        if (now >= h->until)
            dest_abort(s, now, h, "the source has not sent the guest");
        else
            handover_send(s, h, MSG_READY);
        break;
    case HANDOVER_DEST_RESTORED: handover_send(s, h, h->recovered ? MSG_ASK : MSG_RESTORED); break;
    case HANDOVER_DEST_COMPLETE: handover_send(s, h, h->recovered ? MSG_ASK : MSG_COMPLETE); break;
    case HANDOVER_DEST_PREPARING: handover_persist(s, h, HANDOVER_DEST_READY); break;
    case HANDOVER_DEST_ABORTING: handover_persist(s, h, HANDOVER_DEST_ABORTED); break;
    case HANDOVER_DEST_CHECKING:
    case HANDOVER_DEST_OWNED:
        if (h->held && h->disks_done)
            last_step(s, h);
        else if (h->held)
            owned(s, h);
        else
            handover_hv(s, h, HANDOVER_OP_QUERY);
        break;
    case HANDOVER_DEST_RUNNING: handover_send(s, h, MSG_RUNNING); break;
    case HANDOVER_DEST_LOST:
        if (h->gives_back)
            give_back(s, now, h);
        else /* ask whether somebody has decided */
            handover_send(s, h, MSG_ASK);
        break;
    case HANDOVER_DEST_RESTORING: /* its record couldn't be written: try again */
        if (h->domid)
            handover_persist(s, h, HANDOVER_DEST_RESTORED);
        break;
    case HANDOVER_DEST_ABORTED: handover_send(s, h, MSG_ABORTED); break;
    default: break;
    }
}

void dest_recover(struct handovers *s, vi_time now, struct handover *h)
{
    /* A guest that is off has lost nothing by a reboot. */
    bool same_boot = h->guest.off || vi_id_equal(&h->boot, &s->cfg.boot);
    h->recovered = true;
    switch (h->recorded) {
    case HANDOVER_DEST_READY:
        /* A partial copy ended with the agent's helper process. If it is still there, it is an
         * incoming domain, which is found by its UUID. */
        handover_enter(s, now, h, HANDOVER_DEST_ABORTING, "the destination's peer was restarted");
        handover_persist(s, h, HANDOVER_DEST_ABORTED);
        break;
    case HANDOVER_DEST_RESTORED:
    case HANDOVER_DEST_COMPLETE:
        if (same_boot) {
            handover_enter(s, now, h, h->recorded, "asking the source");
            handover_push(s, h, HANDOVER_FX_PREPARE);
            handover_send(s, h, MSG_ASK);
        } else {
            h->domid = 0;
            handover_enter(s, now, h, HANDOVER_DEST_ABORTING,
                           "the destination's host was restarted");
            handover_persist(s, h, HANDOVER_DEST_ABORTED);
        }
        break;
    case HANDOVER_DEST_OWNED:
        if (same_boot) {
            handover_push(s, h, HANDOVER_FX_PREPARE);
            handover_enter(s, now, h, HANDOVER_DEST_OWNED, "");
            owned(s, h);
        } else {
            h->undecided = true;
            h->domid = 0;
            handover_enter(
                s, now, h, HANDOVER_DEST_LOST,
                "the host was restarted after it took the guest over, before it was seen running");
            handover_persist(s, h, HANDOVER_DEST_LOST);
        }
        break;
    case HANDOVER_DEST_RUNNING:
        handover_enter(s, now, h, HANDOVER_DEST_RUNNING, "");
        handover_send(s, h, MSG_RUNNING);
        break;
    case HANDOVER_DEST_ABORTED:
        handover_enter(s, now, h, HANDOVER_DEST_ABORTING, NULL);
        if (!same_boot)
            h->domid = 0;
        clean_up(s, now, h);
        break;
    case HANDOVER_DEST_LOST:
        /* Without a restart of the host this was written only to give the guest back. */
        h->gives_back = same_boot;
        h->undecided = !same_boot;
        handover_enter(s, now, h, HANDOVER_DEST_LOST, NULL);
        if (same_boot)
            begin_to_give_back(s, now, h);
        else
            h->domid = 0;
        break;
    default: handover_over(s, now, h, 0); break;
    }
}
