/* See quiesce.h. Each request is repeated until the guest has answered, or its time is up. */
#include "peer/daemon/host/quiesce.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/host/internal.h"

#define ASK_AGAIN   (50 * VI_MSEC)
#define NOTICE_MOST (5 * VI_SEC) /* an agent that was killed leaves its node behind */
#define FREEZE_MOST (QUIESCE_PREPARING_S * VI_SEC)
#define SECOND_MOST                                                                                \
    ((QUIESCE_LAST_S + QUIESCE_FROZEN_S) * VI_SEC) /* for a guest that has prepared */
#define THAW_MOST (SNAP_WAIT_MOST_S * VI_SEC)      /* a thaw writes, so it waits for the snapshot */

struct quiesce {
    LIST_ENTRY(quiesce) link;
    struct daemon *d;
    struct vi_id guest;
    uint32_t domid, number;

    enum { QUEUED, PREPARING, PREPARED, FREEZING, WAITING, THAWING } phase;
    bool prepares; /* until quiesce_freeze() */
    vi_time until, notice_until, next;
    bool must_thaw; /* the guest's nodes have this request */
    enum consistency is;

    bool asks;
    enum hv_setting asked;
    int answer; /* the latest in this phase, as of quiesce_judge() */
    char detail[QUIESCE_DETAIL], failure[QUIESCE_FAILURE];

    void (*ready)(void *arg);
    void (*done)(void *arg, enum consistency is);
    void *arg;
};

struct quiesce *quiesce_begin(struct daemon *d, const struct vi_id *guest, void (*ready)(void *arg),
                              void *arg)
{
    struct quiesce *q = malloc(sizeof *q);
    if (!q)
        return NULL;

    *q = (struct quiesce){.d = d,
                          .guest = *guest,
                          .number = 1 + vi_rng_below(&d->rng, UINT32_MAX),
                          .until = daemon_now() + FREEZE_MOST,
                          .answer = VI_EAGAIN,
                          .ready = ready,
                          .arg = arg};
    LIST_INSERT_HEAD(&d->host->quiesces, q, link);
    return q;
}

struct quiesce *quiesce_prepare(struct daemon *d, const struct vi_id *guest,
                                void (*ready)(void *arg), void *arg)
{
    struct quiesce *q = quiesce_begin(d, guest, ready, arg);

    if (q)
        q->prepares = true;
    return q;
}

/* A guest that hasn't taken up `prepare` is asked from the beginning. One that has and then
 * doesn't know the request any more has lost its agent. */
void quiesce_freeze(struct quiesce *q)
{
    assert(q->phase == PREPARED);
    bool has_prepared = q->must_thaw && !q->answer;

    q->prepares = false;
    q->phase = has_prepared ? FREEZING : QUEUED;
    q->until = daemon_now() + (has_prepared ? SECOND_MOST : FREEZE_MOST);
    q->next = q->notice_until = 0;
    q->answer = VI_EAGAIN;
}

const char *quiesce_failure(const struct quiesce *q)
{
    return q->failure;
}

enum consistency quiesce_expected(const struct quiesce *q)
{
    return q->is;
}

static bool is_off(const struct quiesce *q)
{
    const struct guest_status s = guest_status(q->d->keeper, &q->guest);

    return s.view.known && !s.view.here && s.state != STATUS_REBOOTING &&
           !(s.kept && s.kept->is.saved.phase); /* its file systems are still mounted */
}

void quiesce_end(struct quiesce *q, void (*done)(void *arg, enum consistency is), void *arg)
{
    if (q->is == CONSISTENCY_OFF && !is_off(q))
        q->is = CONSISTENCY_CRASH;
    q->phase = THAWING;
    q->until = daemon_now() + THAW_MOST;
    q->next = 0;
    q->answer = q->must_thaw ? VI_ETIMEDOUT : 0;
    q->done = done;
    q->arg = arg;
}

/* ---- asking the guest ---- */

static bool is_unanswered(const struct quiesce *q)
{
    return q->answer == VI_EAGAIN || q->answer == VI_ETIMEDOUT;
}

static void on_answer(void *arg, int err, const char *detail)
{
    struct quiesce *q = arg;

    q->asks = false;
    if (q->phase == THAWING && q->asked == HV_SET_FREEZE)
        return;
    q->answer = err;
    snprintf(q->detail, sizeof q->detail, "%s", err ? detail : "");
    q->next = is_unanswered(q) ? daemon_now() + ASK_AGAIN : 0;
}

static void ask(struct quiesce *q, enum hv_setting what)
{
    struct hypervisor *h = host_hypervisor(q->d);
    uint64_t request = q->number | (q->phase == PREPARING ? QUIESCE_ONLY_PREPARES : 0);

    q->asks = true;
    q->asked = what;
    if (h->ops->change(h, q->domid, &q->guest, what, request, on_answer, q))
        on_answer(q, VI_EIO, "the host's root process can't be reached");
}

/* ---- the phases ---- */

static void tell_failure(struct quiesce *q, const char *what)
{
    const struct hv_guest *g = host_guest(q->d, &q->guest);
    if (!g)
        return;

    snprintf(q->failure, sizeof q->failure, "%s %s, so its snapshot is crash-consistent: %s",
             g->name, what, is_unanswered(q) ? "its agent hasn't answered in time" : q->detail);
    daemon_record(q->d, EVENT_OF_GUEST, g->name, "%s", q->failure);
}

static void become_ready(struct quiesce *q, enum consistency is)
{
    q->phase = q->prepares ? PREPARED : WAITING;
    q->next = VI_NEVER;
    q->is = q->prepares ? CONSISTENCY_CRASH : is;
    q->ready(q->arg);
}

static bool has_other_request(const struct quiesce *q)
{
    const struct quiesce *other;

    LIST_FOREACH (other, &q->d->host->quiesces, link)
        if (other != q && other->must_thaw && vi_id_equal(&other->guest, &q->guest))
            return true;
    return false;
}

static void step_queued(struct quiesce *q, vi_time now)
{
    const struct hv_guest *g = host_guest(q->d, &q->guest);

    if (!g || g->state != HV_RUNNING || now >= q->until || q->failure[0]) {
        become_ready(q, is_off(q) ? CONSISTENCY_OFF : CONSISTENCY_CRASH);
    } else if (has_other_request(q)) {
        q->next = now + ASK_AGAIN;
    } else {
        q->phase = q->prepares ? PREPARING : FREEZING;
        q->domid = g->domid;
        q->must_thaw = true;
        q->notice_until = now + NOTICE_MOST;
        ask(q, HV_SET_FREEZE);
    }
}

static void step_freezing(struct quiesce *q, vi_time now)
{
    bool is_ignored = q->answer == VI_ETIMEDOUT && now >= q->notice_until;

    if (is_unanswered(q) && !is_ignored && now < q->until) {
        ask(q, HV_SET_FREEZE);
        return;
    }

    if (is_unanswered(q) || q->answer == VI_EIO)
        tell_failure(q, "hasn't frozen its file systems");
    q->must_thaw = !q->answer || is_unanswered(q);
    become_ready(q, q->answer ? CONSISTENCY_CRASH : CONSISTENCY_FROZEN);
}

static void step_thawing(struct quiesce *q, vi_time now)
{
    bool needs_proof = q->is == CONSISTENCY_FROZEN;

    if (is_unanswered(q) && now < q->until && (needs_proof || q->asked != HV_SET_THAW)) {
        ask(q, HV_SET_THAW);
        return;
    }
    if (needs_proof && q->answer) {
        tell_failure(q, "hasn't stayed frozen long enough");
        q->is = CONSISTENCY_CRASH;
    }

    LIST_REMOVE(q, link);
    if (q->done)
        q->done(q->arg, q->is);
    free(q);
}

void quiesce_turn(struct daemon *d, vi_time now)
{
    for (struct quiesce *q = LIST_FIRST(&d->host->quiesces), *next; q; q = next) {
        next = LIST_NEXT(q, link);
        if (q->asks || now < q->next)
            continue;

        switch (q->phase) {
        case QUEUED: step_queued(q, now); break;
        case PREPARING:
        case FREEZING: step_freezing(q, now); break;
        case PREPARED:
        case WAITING: break;
        case THAWING: step_thawing(q, now); break;
        }
    }
}

vi_time quiesce_deadline(const struct daemon *d)
{
    const struct quiesce *q;
    vi_time first = VI_NEVER;

    LIST_FOREACH (q, &d->host->quiesces, link)
        if (!q->asks && !d->stopping && q->next < first)
            first = q->next;
    return first;
}

void quiesce_free_all(struct daemon *d)
{
    for (struct quiesce *q = LIST_FIRST(&d->host->quiesces), *next; q; q = next) {
        next = LIST_NEXT(q, link);
        free(q);
    }
}
