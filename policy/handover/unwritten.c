/* What the source does when its journal can't be written. See README.md, "A full journal". */
#include "peer/base/err.h"
#include "policy/handover/internal.h"

/* ABORTED keeps a restart from giving away a copy that is outdated by then. That needs a
 * destination which has all of the guest and still waits. A write that has failed may be on the
 * disk, too. */
static bool may_resume_unwritten(const struct handover *h)
{
    return !h->may_leave || h->released;
}

bool source_not_persisted(struct handovers *s, vi_time now, struct handover *h, const char *why)
{
    enum handover_state first =
        h->guest.n_disks ? HANDOVER_SOURCE_MIRRORING : HANDOVER_SOURCE_STREAMING;

    if (h->given || h->restarted || h->overruled || h->state == HANDOVER_SOURCE_DESTROYING)
        return false;

    if (h->state == first && h->recorded == first) { /* nobody has touched the guest */
        handover_send(s, h, MSG_ABORT);
        handover_enter(s, now, h, HANDOVER_SOURCE_ABORTED, why);
        handover_over(s, now, h, VI_EIO);
    } else if (!source_gives_up(h)) {
        source_abort(s, now, h, why);
        h->err = VI_EIO;
    } else if (h->recorded != HANDOVER_SOURCE_ABORTED) {
        handover_persist(s, h, HANDOVER_SOURCE_ABORTED);
    } else if (h->state == HANDOVER_SOURCE_ABORTING && may_resume_unwritten(h)) {
        h->unwritten = true;
        source_resume(s, now, h);
    } else if (h->state == HANDOVER_SOURCE_ABORTING) {
        handover_send(s, h, MSG_ABORT); /* its answer releases the guest */
    }
    return true;
}
