/* The source's side of a handover. See handover.h, and policy/handover/README.md for tables of
 * messages and records.
 *
 *   OFFERED; RESERVE comes → ACCEPTED; READY comes → STREAMING
 *   the guest is suspended: SUSPENDED on disk
 *   RESTORED comes → CHECKING → GO on disk
 *   RUNNING comes → DESTROYING → DONE on disk
 *
 * Everything before GO can be given up. Then ABORTED is written to disk, the guest is resumed, and
 * the destination is told. Neither a full disk nor a silent destination keeps the guest waiting.
 *
 * If the guest has disks, READY leads to MIRRORING on disk, and STREAMING begins when everything is
 * in sync. After SUSPENDED, SYNCING finishes the last writes on both sides. Then SYNCED is said,
 * and COMPLETE leads to CHECKING. If this is given up, the mirror ends before the guest is
 * resumed.
 *
 * A guest that is off has nothing to suspend, resume or destroy. SYNCED stands for its stream,
 * unless it is saved. */
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "policy/handover/internal.h"

static void offer(struct handovers *s, vi_time now, struct handover *h)
{
    bool was_held = h->held;
    if (!handover_passes(s, h, HANDOVER_GATE_OFFER))
        return;
    if (was_held) {
        h->until = now + OFFER_FOR;
        h->retry = RETRY;
    }
    handover_send_offer(s, h);
}

void source_start(struct handovers *s, vi_time now, struct handover *h)
{
    h->until = now + OFFER_FOR;
    handover_enter(s, now, h, HANDOVER_SOURCE_OFFERED, "");
    offer(s, now, h);
    if (h->held)
        h->until = now + HELD_FOR;
}

/* Gives up before anything was streamed. That needs no record, because the destination has only
 * reserved room. */
static void give_up_early(struct handovers *s, vi_time now, struct handover *h,
                          enum handover_state st, const char *why)
{
    handover_send(s, h, MSG_ABORT);
    handover_enter(s, now, h, st, why);
    handover_over(s, now, h, VI_EREFUSED);
}

void source_abort(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    enum wait wait = h->wait;
    switch (h->state) {
    case HANDOVER_SOURCE_OFFERED:
    case HANDOVER_SOURCE_ACCEPTED: give_up_early(s, now, h, HANDOVER_SOURCE_ABORTED, why); break;
    case HANDOVER_SOURCE_MIRRORING:
    case HANDOVER_SOURCE_STREAMING:
    case HANDOVER_SOURCE_SUSPENDED:
    case HANDOVER_SOURCE_SYNCING:
    case HANDOVER_SOURCE_SYNCED:
    case HANDOVER_SOURCE_CHECKING:
        handover_push(s, h, HANDOVER_FX_END_STREAM);
        h->err = VI_ECANCELED;
        h->cut = false;
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING, why);
        /* Wait for the operation that is under way. The end of a suspend tells whether there is
         * something to resume. */
        if (wait == WAIT_HV || wait == WAIT_PERSIST)
            h->wait = wait;
        else
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        break;
    default: /* GO is on the disk, or it is being given up already */ break;
    }
}

static void check(struct handovers *s, vi_time now, struct handover *h)
{
    handover_enter(s, now, h, HANDOVER_SOURCE_CHECKING, NULL);
    handover_hv(s, h, HANDOVER_OP_QUERY);
}

/* If every MEMORY is lost, and the guest is rebooted there, it starts with its present memory
 * target. */
static void accept(struct handovers *s, struct handover *h)
{
    handover_send(s, h, MSG_MEMORY);
    handover_send(s, h, MSG_ACCEPT);
}

/* The destination has room for the disks, and has said which old copies it can use. */
static void reserved(struct handovers *s, vi_time now, struct handover *h, const struct message *m)
{
    if (m->n_bases != h->guest.n_disks)
        return;
    for (unsigned i = 0; i < m->n_bases; i++)
        if (m->bases[i] && vi_id_is_zero(&h->guest.disks[i].since))
            return; /* the source knows no earlier handover, so there can't be an old copy */
    for (unsigned i = 0; i < m->n_bases; i++)
        h->guest.disks[i].base = m->bases[i];
    h->until = now + (h->guest.n_disks ? DISKS_FOR : OFFER_FOR);
    handover_enter(s, now, h, HANDOVER_SOURCE_ACCEPTED, NULL);
    accept(s, h);
}

/* The destination answers ACCEPT with RESERVE while it reclaims memory for the guest. */
static void still_reserved(vi_time now, struct handover *h)
{
    if (now - h->since > RECLAIM_FOR)
        return;
    h->until = now + (h->guest.n_disks ? DISKS_FOR : OFFER_FOR);
    h->retry = RETRY;
}

/* This is written before anything touches the guest or its disks, so that a restart knows what may
 * have begun. */
static void ready_there(struct handovers *s, vi_time now, struct handover *h)
{
    enum handover_state st =
        h->guest.n_disks ? HANDOVER_SOURCE_MIRRORING : HANDOVER_SOURCE_STREAMING;
    handover_enter(s, now, h, st, NULL);
    handover_persist(s, h, st);
}

/* The message doesn't say how much memory the destination's copy has. It is worth asking once more,
 * because MEMORY may have been lost. A destination that doesn't know MEMORY gives the same answer
 * again. */
static bool lacks_figure(struct handover *h, const struct message *m)
{
    if (m->says_came)
        h->came_kb = m->came_kb;
    return !m->says_came && !h->came_kb && !h->asked_memory;
}

static void restored_there(struct handovers *s, vi_time now, struct handover *h,
                           const struct message *m)
{
    h->restored_seen = true;
    if (lacks_figure(h, m) && h->state == HANDOVER_SOURCE_SUSPENDED && h->wait == WAIT_NONE &&
        !h->guest.n_disks) {
        h->asked_memory = true;
        handover_send(s, h, MSG_MEMORY);
        handover_send(s, h, MSG_RENEW); /* the answer is RESTORED */
        return;
    }
    switch (h->state) {
    case HANDOVER_SOURCE_SUSPENDED:
        if (h->wait == WAIT_NONE && !h->guest.n_disks)
            check(s, now, h);
        else if (h->wait == WAIT_NONE && h->restarted)
            source_abort(
                s, now, h,
                "its disks were not complete at the destination when this host was restarted");
        break;
    case HANDOVER_SOURCE_SYNCED:
        if (h->wait == WAIT_NONE)
            handover_send(s, h, MSG_SYNCED);
        break;
    case HANDOVER_SOURCE_GO:
        if (h->wait == WAIT_NONE)
            handover_send(s, h, MSG_GO);
        break;
    case HANDOVER_SOURCE_ABORTED: handover_send(s, h, MSG_ABORT); break;
    default: break;
    }
}

static void complete_there(struct handovers *s, vi_time now, struct handover *h,
                           const struct message *m)
{
    bool waits = h->state == HANDOVER_SOURCE_SYNCED ||
                 (h->state == HANDOVER_SOURCE_SUSPENDED && h->restarted);
    if (!h->guest.n_disks)
        return;
    h->complete = true;
    if (lacks_figure(h, m) && h->state == HANDOVER_SOURCE_SYNCED && h->wait == WAIT_NONE) {
        h->asked_memory = true;
        handover_send(s, h, MSG_MEMORY);
        handover_send(s, h, MSG_SYNCED); /* the answer is COMPLETE */
        return;
    }
    if (waits && h->wait == WAIT_NONE)
        check(s, now, h);
    else if (h->state == HANDOVER_SOURCE_GO && h->wait == WAIT_NONE)
        handover_send(s, h, MSG_GO);
    else if (h->state == HANDOVER_SOURCE_ABORTED)
        handover_send(s, h, MSG_ABORT);
}

static void domain_gone(struct handovers *s, struct handover *h)
{
    if (h->guest.n_disks)
        handover_hv(s, h, HANDOVER_OP_RETIRE);
    else
        handover_persist(s, h, HANDOVER_SOURCE_DONE);
}

/* The guest is the other host's for good. */
static void clear_away(struct handovers *s, struct handover *h)
{
    if (h->guest.off)
        domain_gone(s, h);
    else
        handover_hv(s, h, HANDOVER_OP_DESTROY);
}

void source_let_go(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    h->undecided = false;
    handover_enter(s, now, h, HANDOVER_SOURCE_DESTROYING, why);
    clear_away(s, h);
}

bool source_gives_up(const struct handover *h)
{
    return h->state == HANDOVER_SOURCE_ABORTING || h->state == HANDOVER_SOURCE_RESUMING ||
           h->state == HANDOVER_SOURCE_ABORTED;
}

void source_cut(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    if (source_gives_up(h))
        return;
    source_abort(s, now, h, why);
    h->cut = source_gives_up(h);
}

/* A destination that fails closes its streams before it says why. */
static void add_its_reason(struct handover *h, const char *its)
{
    char why[2 * HANDOVER_WHY + 32];

    if (snprintf(why, sizeof why, "%s; the destination says: %s", h->why, its) >= HANDOVER_WHY)
        snprintf(why, sizeof why, "the destination says: %s", its);
    snprintf(h->why, sizeof h->why, "%.*s", HANDOVER_WHY - 1, why);
    h->cut = false;
}

/* The guest runs here again. */
static void stays(struct handovers *s, vi_time now, struct handover *h)
{
    h->until = now + REASON_FOR;
    handover_enter(s, now, h, HANDOVER_SOURCE_ABORTED, NULL);
    handover_send(s, h, MSG_ABORT);
}

/* The destination will never take the guest. */
static void released(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    int err = h->err ? h->err : VI_ECANCELED;

    h->released = true;
    if (h->state == HANDOVER_SOURCE_ABORTED && h->unwritten)
        handover_report(s, h, err);
    else if (h->state == HANDOVER_SOURCE_ABORTED)
        handover_over(s, now, h, err); /* both sides know it, so the records may be removed */
    else if (h->state == HANDOVER_SOURCE_ABORTING && h->wait == WAIT_NONE)
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
    else
        source_abort(s, now, h, why);
}

/* The destination has given the handover up, so the guest stays here. */
static void aborted_there(struct handovers *s, vi_time now, struct handover *h,
                          const struct message *m)
{
    if (h->cut && source_gives_up(h) && m->why[0])
        add_its_reason(h, m->why);

    if (h->state == HANDOVER_SOURCE_GO) {
        h->cut = false;
        /* The destination wrote this before OWNED, or couldn't unpause the guest. So the guest
         * doesn't run there and never will. */
        h->undecided = false;
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING,
                       m->why[0] ? m->why : "given up by the destination");
        h->err = VI_EREFUSED;
        if (h->wait == WAIT_NONE)
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
    } else
        released(s, now, h, m->why[0] ? m->why : "given up by the destination");
}

void source_overrule(struct handovers *s, vi_time now, struct handover *h, bool keep,
                     const char *why)
{
    bool at_gate = h->state == HANDOVER_SOURCE_RESUMING && h->held;
    if (h->state != HANDOVER_SOURCE_GO && !at_gate) {
        source_abort(s, now, h, why);
    } else if (h->wait == WAIT_NONE && !keep) {
        h->overruled = true;
        source_let_go(s, now, h, why);
    } else if (h->wait == WAIT_NONE && !at_gate) {
        h->err = VI_ECANCELED;
        h->undecided = false;
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING, why);
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
    }
}

/* It promises nothing, so this is the same as if the time were up. After GO it changes nothing. */
static void unable_there(struct handovers *s, vi_time now, struct handover *h,
                         const struct message *m)
{
    char why[HANDOVER_WHY];
    snprintf(why, sizeof why, "the destination can't go on: %.*s", HANDOVER_WHY - 32, m->why);
    source_abort(s, now, h, why);
}

void source_message(struct handovers *s, vi_time now, struct handover *h, const struct message *m)
{
    switch (m->kind) {
    case MSG_REFUSE:
        if (h->state == HANDOVER_SOURCE_OFFERED || h->state == HANDOVER_SOURCE_ACCEPTED) {
            handover_enter(s, now, h, HANDOVER_SOURCE_REFUSED, m->why);
            handover_over(s, now, h, VI_EREFUSED);
        }
        break;
    case MSG_RESERVE:
        if (h->state == HANDOVER_SOURCE_OFFERED)
            reserved(s, now, h, m);
        else if (h->state == HANDOVER_SOURCE_ACCEPTED)
            still_reserved(now, h);
        break;
    case MSG_READY:
        if (h->state == HANDOVER_SOURCE_ACCEPTED)
            ready_there(s, now, h);
        else if (h->state == HANDOVER_SOURCE_ABORTED)
            handover_send(s, h, MSG_ABORT); /* an early one is sent only once */
        break;
    case MSG_RESTORED: restored_there(s, now, h, m); break;
    case MSG_COMPLETE: complete_there(s, now, h, m); break;
    case MSG_RUNNING:
        if (h->state == HANDOVER_SOURCE_GO && h->wait == WAIT_NONE)
            source_let_go(s, now, h, "");
        else if (h->state == HANDOVER_SOURCE_DONE)
            handover_send(s, h, MSG_DONE);
        break;
    case MSG_ASK:
        if (h->state == HANDOVER_SOURCE_GO && h->wait == WAIT_NONE)
            handover_send(s, h, MSG_GO);
        else if (h->state == HANDOVER_SOURCE_ABORTED)
            handover_send(s, h, MSG_ABORT);
        else if (h->state == HANDOVER_SOURCE_DONE)
            handover_send(s, h, MSG_DONE);
        break;
    case MSG_ABORTED: aborted_there(s, now, h, m); break;
    case MSG_UNABLE: unable_there(s, now, h, m); break;
    case MSG_UNKNOWN:
        if (h->state == HANDOVER_SOURCE_GO) {
            h->undecided = true;
            snprintf(h->why, sizeof h->why,
                     "the destination has lost its journal: check whether the guest runs there, "
                     "then use `violin handover resolve`");
        } else
            released(s, now, h, "the destination has no record of this migration");
        break;
    case MSG_LOST:
        /* The guest may have run there for a while. Only a person can say which copy is the true
         * one. */
        if (h->state == HANDOVER_SOURCE_GO) {
            h->undecided = true;
            snprintf(h->why, sizeof h->why,
                     "the destination took the guest over, and its host was restarted before it "
                     "was seen running");
        }
        break;
    default: break;
    }
}

static void given(struct handovers *s, struct handover *h)
{
    struct handover_effect *fx = handover_push(s, h, HANDOVER_FX_GIVEN);

    h->given = true;
    if (fx) {
        fx->len = h->transfer_len;
        memcpy(fx->data, h->transfer, h->transfer_len);
    }
}

static void journalled_go(struct handovers *s, vi_time now, struct handover *h)
{
    given(s, h);
    handover_enter(s, now, h, HANDOVER_SOURCE_GO, NULL);
    handover_send(s, h, MSG_GO);
}

/* Has another handover of this guest taken over its copy? Then an older one must not resume it. */
static bool moves_otherwise(const struct handovers *s, const struct handover *h)
{
    for (unsigned i = 0; i < HANDOVERS_MAX; i++) {
        const struct handover *o = &s->h[i];
        if (o != h && o->used && !o->over && o->role == HANDOVER_SOURCE &&
            vi_id_equal(&o->guest.uuid, &h->guest.uuid) && o->state != HANDOVER_SOURCE_ABORTED &&
            o->state != HANDOVER_SOURCE_RESUMING)
            return true;
    }
    return false;
}

/* SUSPENDED is on the disk. */
static void suspended_here(struct handovers *s, vi_time now, struct handover *h)
{
    h->may_leave = true;
    h->until = now + 2 * SILENT_FOR;
    handover_enter(s, now, h, HANDOVER_SOURCE_SUSPENDED, NULL);
    if (h->guest.n_disks) {
        handover_enter(s, now, h, HANDOVER_SOURCE_SYNCING, NULL);
        handover_hv(s, h, HANDOVER_OP_FINISH);
    } else if (h->restored_seen)
        check(s, now, h);
    else if (!handover_has_memory(&h->guest))
        handover_send(s, h, MSG_SYNCED);
}

/* The mirror ends, and then the guest is resumed, unless another handover has its copy by now. */
static void resuming(struct handovers *s, struct handover *h)
{
    if (!handover_passes(s, h, HANDOVER_GATE_RESUME))
        return;
    if (h->guest.n_disks && !h->disks_done && !moves_otherwise(s, h))
        handover_hv(s, h, HANDOVER_OP_UNMIRROR);
    else
        handover_hv(s, h, HANDOVER_OP_QUERY);
}

void source_resume(struct handovers *s, vi_time now, struct handover *h)
{
    handover_enter(s, now, h, HANDOVER_SOURCE_RESUMING, NULL);
    resuming(s, h);
}

void source_persisted(struct handovers *s, vi_time now, struct handover *h)
{
    switch (h->recorded) {
    case HANDOVER_SOURCE_MIRRORING:
        handover_fault(s, "handover.mirroring.journalled");
        if (h->state == HANDOVER_SOURCE_ABORTING) {
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
            break;
        }
        h->until = now + DISKS_FOR;
        handover_hv(s, h, HANDOVER_OP_MIRROR);
        break;
    case HANDOVER_SOURCE_STREAMING:
        handover_fault(s, "handover.streaming.journalled");
        if (h->state == HANDOVER_SOURCE_ABORTING) {
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
            break;
        }
        /* The destination needs this when the stream comes. The first message may have been lost,
         * or be outdated. */
        handover_send(s, h, MSG_MEMORY);
        if (handover_has_memory(&h->guest))
            handover_hv(s, h, HANDOVER_OP_SUSPEND);
        else
            handover_persist(s, h, HANDOVER_SOURCE_SUSPENDED);
        break;
    case HANDOVER_SOURCE_SUSPENDED:
        handover_fault(s, "handover.suspended.journalled");
        if (h->state == HANDOVER_SOURCE_ABORTING) {
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
            break;
        }
        suspended_here(s, now, h);
        break;
    case HANDOVER_SOURCE_GO:
        handover_fault(s, "handover.go.journalled");
        if (h->state == HANDOVER_SOURCE_ABORTING)
            /* It was given up while GO was being written, and nobody was told of GO. */
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        else
            journalled_go(s, now, h);
        break;
    case HANDOVER_SOURCE_ABORTED:
        handover_fault(s, "handover.aborted.journalled");
        h->unwritten = false;
        if (h->state == HANDOVER_SOURCE_ABORTED)
            break; /* it was resumed without this record */
        source_resume(s, now, h);
        break;
    case HANDOVER_SOURCE_DONE:
        handover_fault(s, "handover.done.journalled");
        handover_enter(s, now, h, HANDOVER_SOURCE_DONE, "");
        handover_send(s, h, MSG_DONE);
        handover_over(s, now, h, 0);
        break;
    default: break;
    }
}

static void write_go(struct handovers *s, vi_time now, struct handover *h)
{
    struct transfer t = {.handover = h->id,
                         .guest = h->guest.uuid,
                         .env = h->guest.env,
                         .from = s->cfg.self,
                         .to = h->peer,
                         .epoch = h->epoch,
                         .n_macs = h->guest.n_macs};
    int n;
    if (!handover_passes(s, h, HANDOVER_GATE_GO))
        return; /* the tick looks again */
    memcpy(t.macs, h->guest.macs, sizeof t.macs);
    n = transfer_sign(&t, s->cfg.sign_key, h->transfer, sizeof h->transfer);
    if (n < 0) {
        source_abort(s, now, h, "the transfer can't be signed");
        return;
    }
    h->transfer_len = (size_t)n;
    h->given = true;
    handover_persist(s, h, HANDOVER_SOURCE_GO);
}

/* Both copies are suspended now. If the guest was given memory while it was copied, these pages are
 * missing at the destination, and it would crash there. */
static bool lacks_memory(const struct handover *h, const struct handover_domain *d, char *why,
                         size_t cap)
{
    if (!h->came_kb || h->came_kb >= d->kb)
        return false;
    snprintf(
        why, cap,
        "%.1f MiB of its memory did not arrive, because it was given memory while it was copied",
        (double)(d->kb - h->came_kb) / 1024);
    return true;
}

static void looked_for_off(struct handovers *s, vi_time now, struct handover *h,
                           const struct handover_domain *d)
{
    if (h->state != HANDOVER_SOURCE_CHECKING)
        handover_hv(s, h, HANDOVER_OP_KEEP);
    else if (d->there || d->mac_taken || d->disk_taken)
        source_abort(s, now, h, HANDOVER_WAS_STARTED);
    else
        write_go(s, now, h);
}

/* Handles the answer to a QUERY. What it means depends on the state. */
static void looked(struct handovers *s, vi_time now, struct handover *h,
                   const struct handover_domain *d)
{
    bool ours = d->there && d->domid == h->domid;
    char why[HANDOVER_WHY];
    if (h->state == HANDOVER_SOURCE_ABORTING) { /* it was given up during the QUERY */
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        return;
    }
    if (!d->known) { /* the tick asks again */
        h->wait = WAIT_NONE;
        return;
    }
    if (h->guest.off && (h->state == HANDOVER_SOURCE_CHECKING || !moves_otherwise(s, h))) {
        looked_for_off(s, now, h, d);
    } else if (h->state == HANDOVER_SOURCE_CHECKING && ours &&
               lacks_memory(h, d, why, sizeof why)) {
        source_abort(s, now, h, why);
    } else if (h->state == HANDOVER_SOURCE_CHECKING) {
        /* After a reboot of this host our copy is gone, and the destination's is the only one. */
        if (h->restarted ? !d->there && !d->mac_taken : ours && d->suspended)
            write_go(s, now, h);
        else
            source_abort(s, now, h, "the guest isn't suspended any more: somebody else changed it");
    } else if (h->state == HANDOVER_SOURCE_RESUMING) {
        if (ours && vi_id_equal(&h->boot, &s->cfg.boot) && !moves_otherwise(s, h) &&
            (d->suspended || (d->running && h->suspending)))
            /* If another handover had the copy until now, the mirror may still be there. */
            handover_hv(s, h,
                        h->guest.n_disks && !h->disks_done ? HANDOVER_OP_UNMIRROR
                                                           : HANDOVER_OP_RESUME);
        else /* it still runs, or somebody ended it: there is nothing to resume */
            stays(s, now, h);
    }
}

static void suspended(struct handovers *s, vi_time now, struct handover *h,
                      const struct handover_event *ev)
{
    if (h->state == HANDOVER_SOURCE_ABORTING || ev->err) {
        if (h->state != HANDOVER_SOURCE_ABORTING)
            handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING,
                           ev->why ? ev->why : "the stream failed");
        else if (ev->err == VI_EAGAIN && ev->why)
            /* The guest's memory was changed. The destination only saw that the stream ended. */
            snprintf(h->why, sizeof h->why, "%s", ev->why);
        h->cut &= ev->err != VI_EAGAIN;
        h->err = VI_EIO;
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        return;
    }
    h->may_leave = !h->guest.n_disks; /* disks are complete there only after SYNCED */
    handover_persist(s, h, HANDOVER_SOURCE_SUSPENDED);
}

/* An operation on the disks has ended. */
static void disks_done(struct handovers *s, vi_time now, struct handover *h,
                       const struct handover_event *ev)
{
    if (h->state == HANDOVER_SOURCE_ABORTING) { /* it was given up meanwhile */
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        return;
    }
    if (ev->err && (h->op == HANDOVER_OP_MIRROR || h->op == HANDOVER_OP_FINISH)) {
        h->err = VI_EIO;
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING,
                       ev->why ? ev->why : "its disks could not be copied");
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        return;
    }
    if (ev->err) { /* the tick asks again */
        h->wait = WAIT_NONE;
        return;
    }
    switch (h->op) {
    case HANDOVER_OP_MIRROR:
        handover_fault(s, "handover.disks.mirrored");
        handover_enter(s, now, h, HANDOVER_SOURCE_STREAMING, NULL);
        handover_persist(s, h, HANDOVER_SOURCE_STREAMING);
        break;
    case HANDOVER_OP_FINISH:
        h->until = now + 2 * SILENT_FOR;
        handover_enter(s, now, h, HANDOVER_SOURCE_SYNCED, NULL);
        handover_send(s, h, MSG_SYNCED);
        break;
    case HANDOVER_OP_UNMIRROR:
        h->disks_done = true;
        handover_hv(s, h, HANDOVER_OP_QUERY);
        break;
    default: /* RETIRE */
        handover_fault(s, "handover.disks.retired");
        handover_persist(s, h, HANDOVER_SOURCE_DONE);
        break;
    }
}

/* Sectors in sync can become fewer for a while, because the guest writes. So only a new maximum
 * counts as progress. */
void source_progress(vi_time now, struct handover *h, uint64_t done, uint64_t compared)
{
    if (h->state == HANDOVER_SOURCE_OFFERED && h->held)
        h->until = now + HELD_FOR;
    if (h->state != HANDOVER_SOURCE_MIRRORING || h->wait != WAIT_HV)
        return;
    h->done = done;
    if (done <= h->most && compared <= h->compared)
        return;
    h->most = done > h->most ? done : h->most;
    h->compared = compared > h->compared ? compared : h->compared;
    h->until = now + DISKS_FOR;
}

void source_hv(struct handovers *s, vi_time now, struct handover *h,
               const struct handover_event *ev)
{
    switch (h->op) {
    case HANDOVER_OP_SUSPEND: suspended(s, now, h, ev); break;
    case HANDOVER_OP_QUERY: looked(s, now, h, &ev->domain); break;
    case HANDOVER_OP_KEEP:
    case HANDOVER_OP_RESUME:
        if (ev->err) {
            /* The tick looks again. While the suspend is still under way, the error is
             * VI_EAGAIN. */
            h->wait = WAIT_NONE;
            if (ev->err == VI_ESTATE && h->suspending) {
                h->suspending = false; /* there was no suspend under way, so look again at once */
                handover_hv(s, h, HANDOVER_OP_QUERY);
            }
            break;
        }
        stays(s, now, h);
        break;
    case HANDOVER_OP_DESTROY:
        if (ev->err && ev->err != VI_ENOTFOUND) {
            h->wait = WAIT_NONE;
            break;
        }
        domain_gone(s, h);
        break;
    case HANDOVER_OP_MIRROR:
    case HANDOVER_OP_FINISH:
    case HANDOVER_OP_UNMIRROR:
    case HANDOVER_OP_RETIRE: disks_done(s, now, h, ev); break;
    default: break;
    }
}

void source_tick(struct handovers *s, vi_time now, struct handover *h)
{
    switch (h->state) {
    case HANDOVER_SOURCE_OFFERED:
    case HANDOVER_SOURCE_ACCEPTED:
        if (now >= h->until)
            give_up_early(s, now, h, HANDOVER_SOURCE_ABORTED,
                          h->held ? "the guest is protected, and its witnesses or the destination "
                                    "do not confirm the migration"
                                  : "the destination does not answer");
        else if (h->state == HANDOVER_SOURCE_OFFERED)
            offer(s, now, h);
        else
            accept(s, h);
        break;
    case HANDOVER_SOURCE_STREAMING: handover_send(s, h, MSG_RENEW); break;
    case HANDOVER_SOURCE_SUSPENDED:
        if (h->restarted)
            handover_send(s, h, MSG_ASK);
        else if (now >= h->until)
            source_abort(s, now, h, "the destination does not say that it has the guest");
        else
            handover_send(s, h, handover_has_memory(&h->guest) ? MSG_RENEW : MSG_SYNCED);
        break;
    case HANDOVER_SOURCE_MIRRORING:
        if (now >= h->until)
            source_abort(s, now, h, "copying its disks makes no progress");
        else
            handover_send(s, h, MSG_RENEW);
        break;
    case HANDOVER_SOURCE_SYNCED:
        if (now >= h->until)
            source_abort(s, now, h,
                         "the destination does not say that its copy of the disks is complete");
        else
            handover_send(s, h, MSG_SYNCED);
        break;
    case HANDOVER_SOURCE_CHECKING: handover_hv(s, h, HANDOVER_OP_QUERY); break;
    case HANDOVER_SOURCE_RESUMING: resuming(s, h); break;
    case HANDOVER_SOURCE_ABORTING: handover_persist(s, h, HANDOVER_SOURCE_ABORTED); break;
    case HANDOVER_SOURCE_GO: handover_send(s, h, MSG_GO); break;
    case HANDOVER_SOURCE_DESTROYING: clear_away(s, h); break;
    case HANDOVER_SOURCE_ABORTED:
        handover_send(s, h, MSG_ABORT);
        if (now >= h->until)
            handover_report(s, h, h->err ? h->err : VI_ECANCELED);
        if (h->unwritten)
            handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        break;
    default: break;
    }
}

/* Continues from the last record after a restart. */
void source_recover(struct handovers *s, vi_time now, struct handover *h)
{
    bool same_boot = vi_id_equal(&h->boot, &s->cfg.boot);
    switch (h->recorded) {
    case HANDOVER_SOURCE_MIRRORING:
    case HANDOVER_SOURCE_STREAMING:
    case HANDOVER_SOURCE_SUSPENDED:
        h->state = h->recorded;
        h->may_leave = h->recorded == HANDOVER_SOURCE_SUSPENDED;
        h->err = VI_ECANCELED;
        /* Our copy was lost with the host. If the destination has a complete one, only that can
         * continue. */
        if (!same_boot && h->recorded == HANDOVER_SOURCE_SUSPENDED && !h->guest.off) {
            h->until = now + 2 * SILENT_FOR;
            h->restarted = true;
            handover_send(s, h, MSG_ASK);
            break;
        }
        /* The suspend may still be under way, and end only now. */
        h->suspending = h->recorded == HANDOVER_SOURCE_STREAMING;
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTING, "the source's peer was restarted");
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
        break;
    case HANDOVER_SOURCE_GO:
        given(s, h); /* the crash may have come before this was done */
        handover_enter(s, now, h, HANDOVER_SOURCE_GO, "asking the destination");
        handover_send(s, h, MSG_GO);
        break;
    case HANDOVER_SOURCE_ABORTED:
        /* The previous process may have known this, but had no time to wait. */
        h->suspending = true;
        source_resume(s, now, h);
        break;
    default: handover_over(s, now, h, 0); break;
    }
}
